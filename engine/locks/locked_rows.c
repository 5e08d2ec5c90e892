/* locked_rows.c - see locked_rows.h. */
#include "engine/locks/locked_rows.h"

#include <assert.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/store/store.h"
#include "engine/claims/finder/row_values.h"
#include "engine/locks/tie_breakers.h"
#include "engine/probe/parameters.h"
#include "engine/query/double_quotes.h"
#include "engine/query/repeatable.h"

#define CACHED_SQL_BYTES_MAX 8192

/* The search for the rows of one clause. */
struct clause_search {
	struct statement_run *run;
	struct lock_search *search;
	struct sql_lexer statement; /* without clauses, and with numbered parameters */
	enum lock_policy policy;
	struct key_query query;
	struct claim_set locks;
	struct buf keys[LOCKED_TABLES_MAX]; /* of SKIP LOCKED: a list of SQL literals for each table */
};

static struct sql_lexer text_of(const struct buf *b)
{
	return (struct sql_lexer){(const char *)b->data, (const char *)b->data + b->len};
}

/* ---- our own queries */

struct own_query {
	sqlite3_stmt *stmt;
	uint64_t hash; /* 0: it is not cached */
	bool has_quoted_strings;
};

/* The query has parts of the client's text, so the rules for clients hold. It also needs the statement's
 * optimizations, which decide the order of unsorted rows. Frees sql. */
static int open_query(const struct clause_search *s, struct own_query *q, struct buf *sql)
{
	struct query_conn *c = s->run->on->conn;
	const unsigned risks = s->run->statement->distinct_risks;
	const uint64_t warnings = double_quotes_warnings();
	int rc = SQLITE_NOMEM;

	*q = (struct own_query){0};
	parameters_finish(sql);
	if (!sql->failed) {
		q->hash = sql->len <= CACHED_SQL_BYTES_MAX ? XXH3_64bits_withSeed(sql->data, sql->len, risks) : 0;
		q->stmt = q->hash != 0 ? lru_take(claim_finder_statements(c), q->hash) : NULL;
		authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
		guard_set_preparing(true);
		distinct_switch_begin(&c->authorizer.distinct, s->statement.p, s->statement.end);
		rc = sql_open_cached(c->db, &q->stmt, text_of(sql).p).rc;
		distinct_switch_end(&c->authorizer.distinct);
		guard_set_preparing(false);
		q->has_quoted_strings = double_quotes_count_own(text_of(sql).p, warnings) > 0;
		authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	}
	buf_fini(sql);
	for (int i = 1; rc == SQLITE_OK && i <= sqlite3_bind_parameter_count(q->stmt); i++) {
		const struct query_value *v = binder_peek(s->run->binder, s->run->statement, i);

		rc = v != NULL ? bind_value(q->stmt, i, v) : SQLITE_OK;
	}
	return rc;
}

static int step_query(const struct clause_search *s, sqlite3_stmt *stmt)
{
	const struct statement query = {.stmt = stmt, .distinct_risks = s->run->statement->distinct_risks};

	return distinct_switch_step(s->run->on->conn, &query, s->run->on->may_write);
}

/* Both calls repeat the last step's error. Only a compilation reveals quoted strings, so such a query is not kept. */
static void close_query(const struct clause_search *s, const struct own_query *q)
{
	if (q->hash == 0 || q->stmt == NULL || q->has_quoted_strings) {
		sqlite3_finalize(q->stmt);
		return;
	}
	sqlite3_reset(q->stmt);
	sqlite3_clear_bindings(q->stmt);
	lru_put(claim_finder_statements(s->run->on->conn), q->hash, q->stmt);
}

/* ---- locks */

static void make_lock(const struct clause_search *s, struct row_claim *c)
{
	c->shape.kind = s->search->is_advisory ? CLAIM_ADVISORY_LOCK : CLAIM_LOCK;
	c->shape.columns = c->form = 0;
	c->no_wait = s->policy != LOCK_WAIT;
}

/* The row of one table in the key query's current row. */
struct locked_row {
	struct row_values key;
	uint64_t nulls;
	union claim_buffer lock;
};

static int first_key_column(const struct clause_search *s, sqlite3_stmt *rows)
{
	return sqlite3_column_count(rows) - s->query.key_count;
}

/* Moves *position past the key. If memory is short for a value, the lock gets wider. */
static void read_row(const struct clause_search *s, struct locked_row *row, const struct claim_table *t,
		     sqlite3_stmt *rows, int *position)
{
	row->key.known = row->nulls = 0;
	for (uint64_t left = t->key; left != 0; ++*position) {
		const int column = columns_take(&left);

		if (sqlite3_column_type(rows, *position) == SQLITE_NULL)
			row->nulls |= COLUMN_BIT(column);
		row_values_set(&row->key, column, sqlite3_column_value(rows, *position));
	}
	make_lock(s, row_claim_init(&row->lock, CLAIM_LOCK, t->id, 0));
	claim_pin_row(&row->lock.claim, t, &row->key, t->key);
	row->lock.claim.key = t->key;
}

static bool has_too_many(const struct clause_search *s)
{
	return s->locks.count + s->search->claimant->locks.count > LOCKED_ROWS_MAX;
}

static void lock_whole_tables(struct clause_search *s)
{
	union claim_buffer buffer;

	claim_set_clear(&s->locks);
	for (size_t i = 0; i < s->query.table_count; i++) {
		make_lock(s, row_claim_init(&buffer, CLAIM_LOCK, s->query.tables[i].table->id, 0));
		claim_set_add_exact(&s->locks, &buffer.claim);
	}
}

/* In a join, a key of NULLs stands for a missing row. */
static int lock_rows(struct clause_search *s, sqlite3_stmt *rows)
{
	struct locked_row row;
	int rc;

	while ((rc = step_query(s, rows)) == SQLITE_ROW) {
		int position = first_key_column(s, rows);

		for (size_t i = 0; i < s->query.table_count; i++) {
			read_row(s, &row, s->query.tables[i].table, rows, &position);
			if (row.nulls != s->query.tables[i].table->key || !s->query.has_outer_join)
				claim_set_add_exact(&s->locks, &row.lock.claim);
		}
		if (has_too_many(s)) {
			lock_whole_tables(s);
			return SQLITE_DONE;
		}
	}
	return rc;
}

static int lock_all_reads(struct clause_search *s)
{
	const struct statement_run *r = s->run;
	struct query_statement text = {.sql = s->statement.p,
				       .sql_len = (size_t)(s->statement.end - s->statement.p),
				       .params = r->binder->params,
				       .param_count = r->binder->count - r->binder->taken};
	const struct claim_set *reads;
	union claim_buffer buffer;

	if (r->binder->taken > 0)
		text.params += r->binder->taken;
	reads = claim_finder_find_locked_reads(s->search->finder, r->on->conn, &text, r->statement);
	for (const struct row_claim *c = NULL; (c = claim_set_next(reads, c)) != NULL;) {
		if (c->shape.table == ANY_TABLE)
			return SQLITE_NOMEM;
		if (c->shape.kind != CLAIM_READ)
			continue;
		make_lock(s, row_claim_copy(&buffer, c, ALL_COLUMNS));
		claim_set_add_exact(&s->locks, &buffer.claim);
	}
	if (r->on->conn->guard.stop != GUARD_GO)
		return SQLITE_INTERRUPT;
	return reads->bytes.failed ? SQLITE_NOMEM : SQLITE_DONE;
}

/* ---- SKIP LOCKED */

static bool is_free(const struct clause_search *s, sqlite3_stmt *rows)
{
	int position = first_key_column(s, rows);
	struct locked_row row;

	for (size_t i = 0; i < s->query.table_count; i++) {
		read_row(s, &row, s->query.tables[i].table, rows, &position);
		if (claimant_finds_taken(s->search->claimant, &row.lock.claim))
			return false;
	}
	return true;
}

static void put_key(struct buf *list, const struct row_values *key, uint64_t columns)
{
	list->failed |= key->known != columns;
	buf_puts(list, list->len > 0 ? ", (" : "(");
	while (columns != 0 && !list->failed) {
		sql_put_value(list, &key->at[columns_take(&columns)], 'x', NULL);
		buf_puts(list, columns != 0 ? ", " : ")");
	}
}

static void pick_row(struct clause_search *s, sqlite3_stmt *rows)
{
	int position = first_key_column(s, rows);
	struct locked_row row;

	for (size_t i = 0; i < s->query.table_count; i++) {
		read_row(s, &row, s->query.tables[i].table, rows, &position);
		if (row.nulls != 0)
			s->query.inexact = INEXACT_NULL;
		claim_set_add_exact(&s->locks, &row.lock.claim);
		put_key(&s->keys[i], &row.key, s->query.tables[i].table->key);
	}
	if (has_too_many(s))
		s->query.inexact = INEXACT_TOO_MANY;
}

static void forget_picks(struct clause_search *s)
{
	claim_set_clear(&s->locks);
	for (size_t i = 0; i < s->query.table_count; i++)
		buf_fini(&s->keys[i]);
}

/* SQLITE_ROW: it needs more candidates. */
static int pick_among(struct clause_search *s, sqlite3_stmt *rows, int64_t candidates)
{
	int64_t seen = 0, picked = 0;
	int rc;

	forget_picks(s);
	sqlite3_reset(rows); /* An earlier round has had no error. */
	if ((rc = sqlite3_bind_int64(rows, sqlite3_bind_parameter_count(rows), candidates)) != SQLITE_OK)
		return rc;
	for (; (rc = step_query(s, rows)) == SQLITE_ROW; seen++) {
		const int64_t limit = sqlite3_column_int64(rows, first_key_column(s, rows) - 1);

		if (sqlite3_column_type(rows, first_key_column(s, rows) - 1) == SQLITE_NULL)
			s->query.inexact = INEXACT_OFFSET;
		if (limit != 0 && is_free(s, rows)) {
			pick_row(s, rows);
			picked++;
		}
		if (picked == limit || s->query.inexact != NULL)
			return SQLITE_DONE;
	}
	return rc == SQLITE_DONE && seen == candidates ? SQLITE_ROW : rc;
}

static void put_picks(struct buf *out, const struct clause_search *s)
{
	if (s->locks.count == 0)
		buf_puts(out, NO_PICKS);
	for (size_t i = 0; i < s->query.table_count && s->locks.count > 0; i++) {
		buf_puts(out, i > 0 ? " AND " : "");
		key_query_put_in(out, &s->query.tables[i], &s->keys[i]);
	}
}

static int pick_rows(struct clause_search *s, sqlite3_stmt *rows)
{
	int rc = SQLITE_ROW;

	for (int64_t candidates = FIRST_CANDIDATES; rc == SQLITE_ROW; candidates *= CANDIDATES_GROWTH)
		rc = pick_among(s, rows, candidates);
	if (rc != SQLITE_DONE || s->query.inexact != NULL)
		return rc;
	put_picks(&s->search->picks, s);
	if (s->locks.count == 0 && s->search->has_old_snapshot)
		s->search->claimant->locks.polled_table = s->query.tables[0].table->id;
	return s->search->picks.failed ? SQLITE_NOMEM : rc;
}

/* ---- a clause */

static int look_for_aggregate(struct clause_search *s, sqlite3_stmt *test)
{
	const int rc = step_query(s, test);

	if (rc == SQLITE_ROW)
		key_query_widen(&s->query, KEYS_OF_MATCHES, INEXACT_AGGREGATE);
	return rc == SQLITE_ROW ? SQLITE_DONE : rc;
}

/* The statement is valid, so a query cannot be prepared only if it needs names from a part that it lacks. */
static enum execution_end run_query(struct clause_search *s, struct buf *sql,
				    int (*use)(struct clause_search *s, sqlite3_stmt *rows))
{
	enum execution_end end = EXECUTION_DONE;
	struct own_query q;
	int rc = open_query(s, &q, sql);

	if ((rc == SQLITE_ERROR && s->run->on->conn->guard.stop == GUARD_GO) ||
	    (q.has_quoted_strings &&
	     key_query_may_lack_name(&s->query, s->policy, s->run->statement->quoted_strings > 0)))
		key_query_widen(&s->query, KEYS_UNKNOWN, INEXACT_CORRELATED);
	else if (rc != SQLITE_OK || (rc = use(s, q.stmt)) != SQLITE_DONE)
		end = executor_fail(s->run, rc);
	close_query(s, &q);
	return end;
}

/* The tape shows whether a key query has drawn a random value, wherever the call is. */
static enum execution_end lock_found_rows(struct clause_search *s)
{
	struct query_conn *c = s->run->on->conn;
	enum execution_end end = EXECUTION_DONE;

	assert(c->random == NULL);
	while (end == EXECUTION_DONE && s->query.form != KEYS_UNKNOWN) {
		struct random_tape tape = {.is_replayed = true}; /* so it records nothing */
		struct buf sql = {0};

		key_query_put(&sql, &s->query, 0);
		c->random = &tape;
		end = run_query(s, &sql, lock_rows);
		c->random = NULL;
		if (tape.read == 0)
			break;
		claim_set_clear(&s->locks);
		key_query_widen_for_random(&s->query);
	}
	return end;
}

static enum execution_end run_key_query(struct clause_search *s)
{
	const bool skips = s->policy == LOCK_SKIP;
	enum execution_end end = EXECUTION_DONE;
	struct buf sql = {0};

	if (s->query.form == KEYS_OF_RESULT && key_query_put_aggregate_test(&sql, &s->query))
		end = run_query(s, &sql, look_for_aggregate);
	if (end != EXECUTION_DONE || s->query.form == KEYS_UNKNOWN || (skips && s->query.inexact != NULL))
		return end;
	if (!skips)
		return lock_found_rows(s);
	key_query_put(&sql, &s->query, sqlite3_bind_parameter_count(s->run->statement->stmt) + 1);
	return run_query(s, &sql, pick_rows);
}

void locked_rows_explain_nowait(struct query_error *error, const char *cause)
{
	query_error_set(error, QUERY_CONFLICT, NOWAIT_FAILED "%s", cause);
	error->reason = QUERY_REASON_ROW_LOCKED;
}

static enum execution_end check_nowait(const struct clause_search *s)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(&s->locks, c)) != NULL;) {
		if (claimant_finds_taken(s->search->claimant, c)) {
			locked_rows_explain_nowait(s->run->error,
						   "another transaction has locked or changed one of the rows");
			s->run->code = "SQLITE_BUSY";
			return EXECUTION_FAILED;
		}
	}
	return EXECUTION_DONE;
}

static enum execution_end find_locks(struct clause_search *s)
{
	struct query_error refusal;
	enum execution_end end;
	int rc;

	if (s->policy == LOCK_SKIP && s->search->picks.len > 0)
		s->query.inexact = INEXACT_SECOND;
	if (statement_is_volatile(s->run->on->conn, s->run->statement))
		key_query_widen(&s->query, KEYS_UNKNOWN, INEXACT_VOLATILE);
	if (s->query.table_count > 0 && (end = run_key_query(s)) != EXECUTION_DONE)
		return end;
	if (key_query_is_refused(&s->query, s->policy, s->search->is_advisory, &refusal))
		return executor_refuse(s->run, "SQLITE_ERROR", refusal.message);
	if (s->query.follows_write && s->policy != LOCK_SKIP)
		lock_whole_tables(s);
	if (s->query.form == KEYS_UNKNOWN && (rc = lock_all_reads(s)) != SQLITE_DONE)
		return executor_fail(s->run, rc);
	return s->policy == LOCK_NOWAIT ? check_nowait(s) : EXECUTION_DONE;
}

/* ---- a statement */

/* The client's statement while its clauses are searched. */
struct statement_search {
	struct statement_run *run;
	struct lock_search *search;
	struct buf text; /* with the clauses that are left */
	bool is_rewritten, has_ties;
};

/* The client's budget does not pay for reading the schema. Returns the argument for leave_schema(). */
static bool enter_schema(struct query_conn *c)
{
	const bool was_armed = c->guard.armed;

	c->guard.armed = false;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	return was_armed;
}

static void leave_schema(struct query_conn *c, bool was_armed)
{
	c->authorizer.phase = AUTHORIZER_STEP;
	c->guard.armed = was_armed;
}

/* A temporary table may hide one whose key the tie breakers would name. */
static int add_tie_breakers(struct statement_search *all)
{
	struct query_conn *c = all->run->on->conn;
	struct tie_context context = {.db = c->db, .is_advisory = all->search->is_advisory};
	const bool was_armed = enter_schema(c);
	const int rc = claim_finder_get_schema(all->search->finder, c, &context.schema);
	struct buf ordered = {0};

	if (rc == SQLITE_OK)
		all->has_ties = !tie_breakers_add(&ordered, text_of(&all->text), &context);
	leave_schema(c, was_armed);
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

static int read_query(struct clause_search *s, const struct lock_clause *clause)
{
	struct query_conn *c = s->run->on->conn;
	const bool was_armed = enter_schema(c);
	const struct claim_schema *schema;
	const int rc = claim_finder_get_schema(s->search->finder, c, &schema);

	if (rc == SQLITE_OK)
		key_query_read(&s->query, s->statement, clause, schema, c->db);
	leave_schema(c, was_armed);
	return rc;
}

static enum execution_end search_clause(const struct statement_search *all, struct sql_lexer statement,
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
	rc = read_query(&s, &clause);
	if (all->has_ties && !skips)
		key_query_widen(&s.query, KEYS_UNKNOWN, NULL);
	end = rc == SQLITE_OK ? find_locks(&s) : executor_fail(s.run, rc);
	if (skips)
		search->is_empty_poll = s.query.is_main && search->picks.len > 0 && s.locks.count == 0;
	if (end == EXECUTION_DONE)
		claim_set_add_all(&search->claimant->locks, &s.locks);
	forget_picks(&s);
	buf_fini(&s.locks.bytes);
	return end;
}

static enum execution_end search_old_picks(const struct statement_search *all, struct sql_lexer statement,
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
		clause.select = text_of(&restricted).p + (clause.select - statement.p);
		end = search_clause(all, text_of(&restricted), clause);
	}
	buf_fini(&restricted);
	return end;
}

/* The parameters get numbers, because the key queries omit and repeat parts of the text. */
static enum execution_end search_next_clause(const struct statement_search *all)
{
	struct buf numbered = {0}, plain = {0};
	struct lock_clauses clauses;
	enum execution_end end;

	parameters_number(&numbered, all->run->statement->stmt, text_of(&all->text).p, all->text.len);
	numbered.len -= !numbered.failed; /* the NUL */
	if (!numbered.failed)
		sql_put_without_locks(&plain, text_of(&numbered).p, text_of(&numbered).end);
	if (numbered.failed || plain.failed) {
		end = executor_fail(all->run, SQLITE_NOMEM);
	} else {
		struct lock_clause clause;

		sql_find_lock_clauses(&clauses, text_of(&numbered).p, text_of(&numbered).end);
		clause = lock_clauses_next(&clauses);
		clause.select = text_of(&plain).p + (clause.select - text_of(&numbered).p);
		if (clause.policy == LOCK_SKIP && all->search->old_picks.len > 0)
			end = search_old_picks(all, text_of(&plain), clause);
		else
			end = search_clause(all, text_of(&plain), clause);
	}
	buf_fini(&numbered);
	buf_fini(&plain);
	return end;
}

static void remove_clause(struct statement_search *all, struct lock_clause clause, bool has_picked)
{
	struct buf restricted = {0};

	memset(all->text.data + (clause.text.p - text_of(&all->text).p), ' ',
	       (size_t)(clause.text.end - clause.text.p));
	if (!has_picked)
		return;
	key_query_put_restricted(&restricted, text_of(&all->text), clause.select, &all->search->picks);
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
	while (!all->text.failed && sql_find_lock_clauses(&clauses, text_of(&all->text).p, text_of(&all->text).end)) {
		const size_t picks_len = all->search->picks.len;
		const enum execution_end end = search_next_clause(all);

		if (end != EXECUTION_DONE)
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
	buf_put_u8(out, '\0');
	out->len -= !out->failed;
}

static enum execution_end search_statement(struct statement_run *r, struct lock_search *search)
{
	struct statement_search all = {.run = r, .search = search};
	enum execution_end end = EXECUTION_DONE;
	bool lacks_memory;

	buf_put(&all.text, search->statement->sql, search->statement->sql_len);
	if (!all.text.failed && (!search->is_advisory || sql_spell_advisory_locks(&all.text, r->statement->dml)))
		end = search_clauses(&all);
	if (end == EXECUTION_DONE && all.is_rewritten)
		put_rewritten(&search->restricted, &all);
	lacks_memory = all.text.failed || search->restricted.failed || search->claimant->locks.bytes.failed;
	buf_fini(&all.text);
	if (end != EXECUTION_DONE)
		return end;
	search->is_complete = !lacks_memory;
	return search->is_complete ? EXECUTION_DONE : executor_fail(r, SQLITE_NOMEM);
}

enum execution_end locked_rows_find(struct statement_run *r, struct lock_search *search)
{
	struct query_conn *c = r->on->conn;
	struct binder trial = *r->binder;

	assert(r->is_admitted);
	buf_clear(&search->picks);
	buf_clear(&search->restricted);
	search->is_complete = search->is_empty_poll = false;
	if (search->finder == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	if (sqlite3_stmt_isexplain(r->statement->stmt) != 0)
		return EXECUTION_DONE;
	if (binder_bind(&trial, c, r->statement, r->error) != QUERY_OK) {
		r->code = execution_code_of(r->error->code);
		return r->code != NULL ? EXECUTION_FAILED : EXECUTION_FATAL;
	}
	if (pace_enter(&c->pace, r->statement))
		return search_statement(r, search);
	query_error_set(r->error, QUERY_TIMEOUT, CONN_NOT_HERE);
	return EXECUTION_OVER_BUDGET;
}

void lock_search_fini(struct lock_search *search)
{
	buf_fini(&search->old_picks);
	buf_fini(&search->picks);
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
