/* locked_rows.c - see locked_rows.h. */
#include "engine/locks/locked_rows.h"

#include <assert.h>
#include <xxhash.h>

#include "common/base/known_texts.h"
#include "common/sql/statement_kind.h"
#include "engine/claims/finder/row_values.h"
#include "engine/locks/key_query.h"
#include "engine/probe/parameters.h"
#include "engine/query/repeatable.h"

#define CACHED_SQL_BYTES_MAX 8192

/* The search for the rows of one clause. */
struct clause_search {
	struct statement_run *run;
	struct lock_search *search;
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
};

/* The query has parts of the client's text, so the rules for clients hold. Frees sql. */
static int open_query(const struct clause_search *s, struct own_query *q, struct buf *sql)
{
	struct query_conn *c = s->run->on->conn;
	int rc = SQLITE_NOMEM;

	*q = (struct own_query){0};
	parameters_finish(sql);
	if (!sql->failed) {
		q->hash = sql->len <= CACHED_SQL_BYTES_MAX ? XXH3_64bits(sql->data, sql->len) : 0;
		q->stmt = q->hash != 0 ? lru_take(claim_finder_statements(c), q->hash) : NULL;
		authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
		guard_set_preparing(true);
		rc = sql_open_cached(c->db, &q->stmt, text_of(sql).p).rc;
		guard_set_preparing(false);
		authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	}
	buf_fini(sql);
	for (int i = 1; rc == SQLITE_OK && i <= sqlite3_bind_parameter_count(q->stmt); i++) {
		const struct query_value *v = binder_peek(s->run->binder, s->run->statement, i);

		rc = v != NULL ? bind_value(q->stmt, i, v) : SQLITE_OK;
	}
	return rc;
}

/* Both calls repeat the last step's error. */
static void close_query(const struct clause_search *s, const struct own_query *q)
{
	if (q->hash == 0 || q->stmt == NULL) {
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

	while ((rc = sqlite3_step(rows)) == SQLITE_ROW) {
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
	struct query_statement text = {.sql = sqlite3_sql(r->statement->stmt),
				       .params = r->binder->params,
				       .param_count = r->binder->count - r->binder->taken};
	const struct claim_set *reads;
	union claim_buffer buffer;

	text.sql_len = strlen(text.sql);
	if (r->binder->taken > 0)
		text.params += r->binder->taken;
	claim_finder_begin_statement(s->search->finder, r->on->conn, &text, r->statement, false);
	reads = claim_finder_end_statement(s->search->finder, false);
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
	for (; (rc = sqlite3_step(rows)) == SQLITE_ROW; seen++) {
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
	s->search->is_empty_poll = s->locks.count == 0;
	if (s->search->is_empty_poll && s->search->has_old_snapshot)
		s->search->claimant->locks.polled_table = s->query.tables[0].table->id;
	return s->search->picks.failed ? SQLITE_NOMEM : rc;
}

/* ---- a clause */

static int look_for_aggregate(struct clause_search *s, sqlite3_stmt *test)
{
	const int rc = sqlite3_step(test);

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

	if (rc == SQLITE_ERROR && s->run->on->conn->guard.stop == GUARD_GO)
		key_query_widen(&s->query, KEYS_UNKNOWN, INEXACT_CORRELATED);
	else if (rc != SQLITE_OK || (rc = use(s, q.stmt)) != SQLITE_DONE)
		end = executor_fail(s->run, rc);
	close_query(s, &q);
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
	key_query_put(&sql, &s->query, skips ? sqlite3_bind_parameter_count(s->run->statement->stmt) + 1 : 0);
	return run_query(s, &sql, skips ? pick_rows : lock_rows);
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
	if (s->query.form == KEYS_UNKNOWN && (rc = lock_all_reads(s)) != SQLITE_DONE)
		return executor_fail(s->run, rc);
	return s->policy == LOCK_NOWAIT ? check_nowait(s) : EXECUTION_DONE;
}

/* The client's budget does not pay for reading the schema. */
static int read_query(struct clause_search *s, struct sql_lexer statement, const struct lock_clause *clause)
{
	struct query_conn *c = s->run->on->conn;
	const bool was_armed = c->guard.armed;
	const struct claim_schema *schema;
	int rc;

	c->guard.armed = false;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	if ((rc = claim_finder_get_schema(s->search->finder, c, &schema)) == SQLITE_OK)
		key_query_read(&s->query, statement, clause, schema, c->db);
	c->authorizer.phase = AUTHORIZER_STEP;
	c->guard.armed = was_armed;
	return rc;
}

static enum execution_end search_clause(struct statement_run *r, struct lock_search *search, struct sql_lexer statement,
					const struct lock_clause *clause)
{
	struct clause_search s = {.run = r, .search = search, .policy = clause->policy};
	const int rc = read_query(&s, statement, clause);
	const enum execution_end end = rc == SQLITE_OK ? find_locks(&s) : executor_fail(r, rc);

	if (end == EXECUTION_DONE)
		claim_set_add_all(&search->claimant->locks, &s.locks);
	forget_picks(&s);
	buf_fini(&s.locks.bytes);
	return end;
}

/* ---- a statement */

static const char *main_statement_of(struct sql_lexer l)
{
	l.p = sql_skip_blank(l.p, l.end);
	sql_take_with(&l);
	return sql_skip_space(l.p, l.end);
}

static enum execution_end search_old_picks(struct statement_run *r, struct lock_search *search,
					   struct sql_lexer statement, struct lock_clause clause)
{
	struct buf restricted = {0};
	enum execution_end end;

	buf_put(&search->picks, search->old_picks.data, search->old_picks.len);
	key_query_put_restricted(&restricted, statement, clause.select, &search->picks);
	if (restricted.failed || search->picks.failed) {
		end = executor_fail(r, SQLITE_NOMEM);
	} else {
		clause.select = text_of(&restricted).p + (clause.select - statement.p);
		end = search_clause(r, search, text_of(&restricted), &clause);
		search->is_empty_poll = search->claimant->locks.count == 0;
	}
	buf_fini(&restricted);
	return end;
}

/* The parameters of the text have numbers, because the key queries omit and repeat parts of it. */
static enum execution_end search_clauses(struct statement_run *r, struct lock_search *search, struct sql_lexer text)
{
	struct lock_clauses clauses;
	enum execution_end end = EXECUTION_DONE;
	struct buf plain = {0};

	if (!sql_find_lock_clauses(&clauses, text.p, text.end) && !r->statement->dml)
		clauses.at[clauses.count++] = (struct lock_clause){.select = main_statement_of(text)};
	sql_put_without_locks(&plain, text.p, text.end);
	if (plain.failed)
		end = executor_fail(r, SQLITE_NOMEM);
	for (struct lock_clause *c = clauses.at; c < clauses.at + clauses.count && end == EXECUTION_DONE; c++) {
		const bool has_old_picks = c->policy == LOCK_SKIP && search->old_picks.len > 0;

		c->select = text_of(&plain).p + (c->select - text.p);
		if (search->is_advisory || search->is_replay)
			c->policy = LOCK_WAIT;
		if (has_old_picks)
			end = search_old_picks(r, search, text_of(&plain), *c);
		else
			end = search_clause(r, search, text_of(&plain), c);
	}
	buf_fini(&plain);
	return end;
}

static void restrict_to_picks(struct lock_search *search, const struct query_statement *plain)
{
	const struct sql_lexer text = {plain->sql, plain->sql + plain->sql_len};
	const struct query_statement *given = search->statement;
	struct lock_clauses clauses;
	const char *select;

	sql_find_lock_clauses(&clauses, given->sql, given->sql + given->sql_len);
	select = text.p + (lock_clauses_find(&clauses, LOCK_SKIP)->select - given->sql);
	search->is_empty_poll &= select == main_statement_of(text);
	key_query_put_restricted(&search->restricted, text, select, &search->picks);
	buf_put_u8(&search->restricted, '\0');
	search->restricted.len -= !search->restricted.failed;
}

static enum execution_end search_statement(struct statement_run *r, struct lock_search *search)
{
	enum execution_end end;
	struct buf numbered = {0};

	parameters_number(&numbered, r->statement->stmt, search->statement->sql, search->statement->sql_len);
	numbered.len -= !numbered.failed; /* the NUL */
	if (search->is_advisory && !numbered.failed)
		sql_uncomment_locks((char *)numbered.data, text_of(&numbered).end);
	end = numbered.failed ? executor_fail(r, SQLITE_NOMEM) : search_clauses(r, search, text_of(&numbered));
	buf_fini(&numbered);
	if (end != EXECUTION_DONE)
		return end;
	if (search->picks.len > 0)
		restrict_to_picks(search, r->text);
	search->is_complete = !search->restricted.failed && !search->claimant->locks.bytes.failed;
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
	const enum execution_end end = locked_rows_find(r, &search);

	*restricted = search.restricted;
	buf_fini(&search.picks);
	return end;
}
