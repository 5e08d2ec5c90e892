/* locked_rows.c - see locked_rows.h. */
#include "engine/locks/locked_rows.h"

#include <assert.h>

#include "common/base/clock.h"
#include "common/sql/result_names.h"
#include "common/store/store.h"
#include "engine/locks/clause_search.h"
#include "engine/locks/row_proof.h"
#include "engine/locks/tie_breakers.h"
#include "engine/probe/parameters.h"

/* The client's statement while its clauses are searched. */
struct statement_search {
	struct statement_run *run;
	struct lock_search *search;
	struct buf text; /* with the clauses that are left */
	bool is_rewritten, has_ties, lists_keys, has_proof;
};

/* A temporary table may hide one whose key the tie breakers would name. */
static int add_tie_breakers(struct statement_search *all)
{
	struct query_conn *c = all->run->on->conn;
	struct tie_context context = {.db = c->db, .is_advisory = all->search->is_advisory};
	const struct schema_access access = schema_access_begin(c);
	const int rc = claim_finder_get_schema(all->search->finder, c, &context.schema);
	struct buf ordered = {0};

	if (rc == SQLITE_OK)
		all->has_ties = !tie_breakers_add(&ordered, sql_span(&all->text), &context);
	schema_access_end(c, access);
	if (c->scope.temporary) {
		all->has_ties |= ordered.len != all->text.len;
		buf_fini(&ordered);
	} else {
		all->is_rewritten = ordered.len != all->text.len;
		buf_fini(&all->text);
		all->text = ordered;
	}
	return all->text.failed ? SQLITE_NOMEM : rc;
}

static bool can_be_restricted(const struct clause_search *s)
{
	const struct key_query *q = &s->query;

	if (!s->lists_keys || q->table_count == 0 || q->form != KEYS_OF_RESULT || q->inexact != NULL)
		return false;
	return clause_is_empty(q->limit) || (!sql_has_token(q->limit.p, q->limit.end, "OFFSET") &&
					     memchr(q->limit.p, ',', (size_t)(q->limit.end - q->limit.p)) == NULL);
}

/* SQLite must not choose another index for the keys, because that would change the order of the rows. */
static void put_locked_keys(struct buf *out, const struct clause_search *s)
{
	buf_puts(out, FILTER_BEGIN);
	clause_search_put_picks(out, s);
	buf_puts(out, FILTER_END);
}

static enum execution_end search_clause(struct statement_search *all, struct sql_lexer statement,
					struct lock_clause clause)
{
	struct lock_search *search = all->search;
	struct clause_search s = {.run = all->run, .search = search, .statement = statement};
	const bool skips = clause.policy == LOCK_SKIP && !search->is_advisory;
	enum execution_end end;
	int rc;

	if (search->is_advisory || search->is_replay)
		clause.policy = LOCK_WAIT;
	s.policy = clause.policy;
	s.lists_keys = all->lists_keys || all->has_proof;
	s.hashes_values = search->wants_keys && !search->is_advisory;
	rc = clause_search_read(&s, &clause);
	if (all->has_ties && !skips)
		key_query_widen(&s.query, KEYS_UNKNOWN, NULL);
	end = rc == SQLITE_OK ? clause_search_run(&s) : executor_fail(s.run, rc);
	if (skips)
		search->is_empty_poll = s.query.is_main && search->picks.len > 0 && s.locks.count == 0;
	if (end == EXECUTION_DONE)
		claim_set_add_all(&search->claimant->locks, &s.locks);
	search->values.hash += s.values.hash;
	search->values.is_incomplete |= s.values.is_incomplete;
	if (end == EXECUTION_DONE && all->lists_keys && !skips && can_be_restricted(&s))
		put_locked_keys(&search->locked_keys, &s);
	all->has_proof = all->has_proof && end == EXECUTION_DONE && row_proof_add(&search->proof, &s);
	clause_search_fini(&s);
	return end;
}

static enum execution_end search_old_picks(struct statement_search *all, struct sql_lexer statement,
					   struct lock_clause clause)
{
	struct lock_search *search = all->search;
	struct buf restricted = {0};
	enum execution_end end;

	buf_put(&search->picks, search->old_picks.data, search->old_picks.len);
	key_query_put_restricted(&restricted, statement, clause.select, &search->picks);
	if (restricted.failed) {
		end = executor_fail(all->run, SQLITE_NOMEM);
	} else {
		clause.select = sql_span(&restricted).p + (clause.select - statement.p);
		end = search_clause(all, sql_span(&restricted), clause);
	}
	buf_fini(&restricted);
	return end;
}

/* The parameters get numbers, because the key queries omit and repeat parts of the text. */
static enum execution_end search_next_clause(struct statement_search *all)
{
	struct buf numbered = {0}, plain = {0};
	struct lock_clauses clauses;
	enum execution_end end;

	parameters_number(&numbered, all->run->statement->stmt, sql_span(&all->text).p, all->text.len);
	numbered.len -= !numbered.failed; /* the NUL */
	if (!numbered.failed)
		sql_put_without_locks(&plain, sql_span(&numbered).p, sql_span(&numbered).end);
	if (numbered.failed || plain.failed) {
		end = executor_fail(all->run, SQLITE_NOMEM);
	} else {
		struct lock_clause clause;

		sql_find_lock_clauses(&clauses, sql_span(&numbered).p, sql_span(&numbered).end);
		clause = lock_clauses_next(&clauses);
		clause.select = sql_span(&plain).p + (clause.select - sql_span(&numbered).p);
		if ((clause.policy == LOCK_SKIP || all->lists_keys) && all->search->old_picks.len > 0)
			end = search_old_picks(all, sql_span(&plain), clause);
		else
			end = search_clause(all, sql_span(&plain), clause);
	}
	buf_fini(&numbered);
	buf_fini(&plain);
	return end;
}

static void remove_clause(struct statement_search *all, struct lock_clause clause, bool has_picked)
{
	struct buf restricted = {0};

	memset(all->text.data + (clause.text.p - sql_span(&all->text).p), ' ',
	       (size_t)(clause.text.end - clause.text.p));
	if (!has_picked)
		return;
	key_query_put_restricted(&restricted, sql_span(&all->text), clause.select, &all->search->picks);
	buf_fini(&all->text);
	all->text = restricted;
	all->is_rewritten = true;
}

static enum execution_end search_clauses(struct statement_search *all)
{
	const int rc = add_tie_breakers(all);
	struct lock_clauses clauses;

	if (rc != SQLITE_OK)
		return executor_fail(all->run, rc);
	while (!all->text.failed && sql_find_lock_clauses(&clauses, sql_span(&all->text).p, sql_span(&all->text).end)) {
		const size_t picks_len = all->search->picks.len;
		enum execution_end end;

		all->lists_keys &= clauses.count == 1;
		if ((end = search_next_clause(all)) != EXECUTION_DONE)
			return end;
		remove_clause(all, lock_clauses_next(&clauses), all->search->picks.len > picks_len);
	}
	return EXECUTION_DONE;
}

/* The prepared text may go on after the statement: see locked_text_make(). */
static void put_rewritten(struct buf *out, const struct statement_search *all)
{
	const struct query_statement *prepared = all->run->text;
	const size_t given_len = all->search->statement->sql_len;

	buf_put(out, all->text.data, all->text.len);
	buf_put(out, prepared->sql + given_len, prepared->sql_len - given_len);
	buf_text(out);
}

static enum execution_end search_statement(struct statement_run *r, struct lock_search *search)
{
	const struct sql_lexer text = {search->statement->sql, search->statement->sql + search->statement->sql_len};
	struct statement_search all = {.run = r, .search = search, .lists_keys = search->wants_keys};
	enum execution_end end = EXECUTION_DONE;
	bool lacks_memory;

	all.has_proof =
	    search->wants_keys && !r->statement->writes && !search->is_replay && row_proof_is_useful(search->statement);
	buf_clear(&search->proof.queries);
	sql_put_with_result_names(&all.text, text);
	if (!all.text.failed && (!search->is_advisory || sql_spell_advisory_locks(&all.text, r->statement->dml)))
		end = search_clauses(&all);
	if (end == EXECUTION_DONE && all.has_proof)
		end = row_proof_run(r, search);
	else
		buf_clear(&search->proof.queries);
	if (end == EXECUTION_DONE && all.is_rewritten)
		put_rewritten(&search->restricted, &all);
	lacks_memory = all.text.failed || search->restricted.failed || search->locked_keys.failed ||
		       search->claimant->locks.bytes.failed;
	buf_fini(&all.text);
	if (end != EXECUTION_DONE)
		return end;
	if (lacks_memory)
		return executor_fail(r, SQLITE_NOMEM);
	if (search->has_old_values && (search->values.is_incomplete || search->values.hash != search->old_values)) {
		claimant_fail_replay(search->claimant);
		return EXECUTION_WAITS;
	}
	search->is_complete = true;
	return EXECUTION_DONE;
}

enum execution_end locked_rows_admit(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	struct binder trial = *r->binder;

	assert(r->is_admitted);
	if (binder_bind(&trial, c, r->statement, r->error) != QUERY_OK) {
		r->code = execution_code_of(r->error->code);
		return r->code != NULL ? EXECUTION_FAILED : EXECUTION_FATAL;
	}
	if (pace_enter(&c->pace, r->statement))
		return EXECUTION_DONE;
	query_error_set(r->error, QUERY_TIMEOUT, CONN_NOT_HERE);
	return EXECUTION_OVER_BUDGET;
}

enum execution_end locked_rows_find(struct statement_run *r, struct lock_search *search)
{
	enum execution_end end;

	buf_clear(&search->picks);
	buf_clear(&search->locked_keys);
	buf_clear(&search->restricted);
	search->is_complete = search->is_empty_poll = false;
	search->values = (struct locked_values){0};
	if (search->finder == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	if (sqlite3_stmt_isexplain(r->statement->stmt) != 0)
		return EXECUTION_DONE;
	if ((end = locked_rows_admit(r)) != EXECUTION_DONE)
		return end;
	return search->proof.is_old ? row_proof_run(r, search) : search_statement(r, search);
}

void lock_search_fini(struct lock_search *search)
{
	buf_fini(&search->old_picks);
	buf_fini(&search->proof.queries);
	buf_fini(&search->picks);
	buf_fini(&search->locked_keys);
	buf_fini(&search->restricted);
}

enum execution_end locked_rows_hook(void *arg, struct statement_run *r, const struct query_statement *given,
				    struct buf *restricted)
{
	struct claimant *claimant = arg;
	struct lock_search search = {
	    .statement = given, .finder = claim_finder_for_locks(r->on->conn, claimant->all), .claimant = claimant};
	enum execution_end end;

	store_stop_clock(clock_wall_us()); /* The key queries and the statement must see the same time. */
	end = locked_rows_find(r, &search);
	*restricted = search.restricted;
	buf_fini(&search.picks);
	return end;
}

void locked_rows_end_hook(void)
{
	store_stop_clock(0);
}
