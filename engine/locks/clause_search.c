/* clause_search.c - see clause_search.h. */
#include "engine/locks/clause_search.h"

#include <assert.h>
#include <xxhash.h>

#include "common/base/known_texts.h"
#include "engine/claims/finder/row_values.h"
#include "engine/probe/parameters.h"
#include "engine/query/double_quotes.h"
#include "engine/query/repeatable.h"

#define CACHED_SQL_BYTES_MAX 8192
#define LISTED_BYTES_MAX     ((size_t)256 << 10)

#define TEMPORARY_SQL "SELECT 1 FROM sqlite_temp_schema WHERE type IN ('table', 'view') AND name = %Q COLLATE NOCASE"

/* ---- our own queries */

struct own_query {
	sqlite3_stmt *stmt;
	uint64_t hash; /* 0: it is not cached */
	bool has_quoted_strings;
};

/* The query has parts of the client's text, so the rules for clients hold. It also needs the statement's
 * optimizations, which decide the order of unsorted rows. */
static int compile_query(const struct clause_search *s, struct own_query *q, struct buf *sql)
{
	struct query_conn *c = s->run->on->conn;
	const uint64_t warnings = double_quotes_warnings();
	int rc;

	parameters_finish(sql);
	if (sql->failed)
		return SQLITE_NOMEM;
	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	guard_set_preparing(true);
	rc = sql_open_cached(c->db, &q->stmt, sql_span(sql).p).rc;
	guard_set_preparing(false);
	q->has_quoted_strings = double_quotes_count_own(sql_span(sql).p, warnings) > 0;
	return rc;
}

/* Frees sql. */
static int open_query(const struct clause_search *s, struct own_query *q, struct buf *sql)
{
	struct query_conn *c = s->run->on->conn;
	int rc;

	*q = (struct own_query){0};
	/* The virtual tables of remote rows end with their statement. */
	if (!sql->failed && sql->len <= CACHED_SQL_BYTES_MAX && c->remote == NULL) {
		q->hash = XXH3_64bits(sql->data, sql->len);
		q->stmt = lru_take(claim_finder_statements(c), q->hash);
	}
	rc = q->stmt != NULL ? SQLITE_OK : compile_query(s, q, sql);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	buf_fini(sql);
	for (int i = 1; rc == SQLITE_OK && i <= sqlite3_bind_parameter_count(q->stmt); i++) {
		const struct query_value *v = binder_peek(s->run->binder, s->run->statement, i);

		rc = v != NULL ? bind_value(q->stmt, i, v) : SQLITE_OK;
	}
	return rc;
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
	make_lock(s, claim_row_lock(&row->lock, t, &row->key));
}

/* Lists the table's key, which begins at that position. Call it before read_row(), which converts texts to UTF-8. */
static void put_key(struct clause_search *s, size_t table, sqlite3_stmt *rows, int position)
{
	const int end = position + __builtin_popcountll(s->query.tables[table].table->key);
	struct buf *list = &s->keys[table];

	buf_puts(list, list->len > 0 ? ", (" : "(");
	while (position < end && !list->failed) {
		key_literal_put(list, sqlite3_column_value(rows, position++), s->run->on->conn->db, &s->read_real);
		buf_puts(list, position < end ? ", " : ")");
	}
}

/* Only SKIP LOCKED, which has no other way, pays for the exact literal of a REAL. */
static void list_key(struct clause_search *s, size_t table, sqlite3_stmt *rows, int position)
{
	const int count = __builtin_popcountll(s->query.tables[table].table->key);

	s->lists_keys &= s->keys[table].len <= LISTED_BYTES_MAX;
	for (int i = 0; i < count && s->lists_keys; i++) {
		const int type = sqlite3_column_type(rows, position + i);

		s->lists_keys = type != SQLITE_FLOAT && type != SQLITE_NULL;
	}
	if (s->lists_keys)
		put_key(s, table, rows, position);
}

static int add_lock(struct clause_search *s, const struct claim_table *t, const struct locked_row *row)
{
	claim_set_add_exact(&s->locks, &row->lock.claim);
	return s->hashes_values ? row_lookup_hash(s->run->on->conn, t, &row->key, &s->values) : SQLITE_OK;
}

static void clear_locks(struct clause_search *s)
{
	claim_set_clear(&s->locks);
	s->values = (struct locked_values){0};
}

static bool has_too_many(const struct clause_search *s)
{
	return s->locks.count + s->search->claimant->locks.count > LOCKED_ROWS_MAX;
}

static void lock_whole_tables(struct clause_search *s)
{
	union claim_buffer buffer;

	clear_locks(s);
	s->values.is_incomplete = true;
	s->lists_keys = false;
	for (size_t i = 0; i < s->query.table_count; i++) {
		make_lock(s, row_claim_init(&buffer, CLAIM_LOCK, s->query.tables[i].table->id, 0));
		claim_set_add_exact(&s->locks, &buffer.claim);
	}
}

/* False: out of memory. */
static bool add_hash(const struct clause_search *s, sqlite3_stmt *rows)
{
	uint64_t hash = s->query.tables[0].table->id;

	for (int i = 0; i < first_key_column(s, rows); i++)
		if (!stored_rows_hash_value(&hash, i, sqlite3_column_value(rows, i)))
			return false;
	*s->hash += hash;
	return true;
}

/* In a join, a key of NULLs stands for a missing row. */
static int lock_rows(struct clause_search *s, sqlite3_stmt *rows)
{
	struct locked_row row;
	int rc;

	while ((rc = sqlite3_step(rows)) == SQLITE_ROW) {
		int position = first_key_column(s, rows);

		for (size_t i = 0; i < s->query.table_count; i++) {
			list_key(s, i, rows, position);
			read_row(s, &row, s->query.tables[i].table, rows, &position);
			if (row.nulls == s->query.tables[i].table->key && s->query.has_outer_join)
				continue;
			if ((rc = add_lock(s, s->query.tables[i].table, &row)) != SQLITE_OK)
				return rc;
		}
		if (s->hash != NULL && !add_hash(s, rows))
			return SQLITE_NOMEM;
		if (has_too_many(s)) {
			lock_whole_tables(s);
			return SQLITE_DONE;
		}
	}
	return rc;
}

static int lock_named_tables(struct clause_search *s)
{
	const struct claim_set *reads = claim_finder_named_tables(s->search->finder, s->run->on->conn, s->statement);
	union claim_buffer buffer;

	s->values.is_incomplete = true;
	for (const struct row_claim *c = NULL; (c = claim_set_next(reads, c)) != NULL;) {
		if (c->shape.table == ANY_TABLE)
			return SQLITE_NOMEM;
		make_lock(s, row_claim_copy(&buffer, c, ALL_COLUMNS));
		claim_set_add_exact(&s->locks, &buffer.claim);
	}
	return reads->bytes.failed ? SQLITE_NOMEM : SQLITE_DONE;
}

/* ---- SKIP LOCKED */

/* Lists the row's keys if it is free, and returns whether it is. */
static bool list_if_free(struct clause_search *s, sqlite3_stmt *rows)
{
	int position = first_key_column(s, rows);
	size_t lengths[LOCKED_TABLES_MAX];
	struct locked_row row;

	for (size_t i = 0; i < s->query.table_count; i++) {
		lengths[i] = s->keys[i].len;
		put_key(s, i, rows, position);
		read_row(s, &row, s->query.tables[i].table, rows, &position);
		if (claimant_finds_taken(s->search->claimant, &row.lock.claim)) {
			for (size_t listed = 0; listed <= i; listed++)
				s->keys[listed].len = lengths[listed];
			return false;
		}
	}
	return true;
}

static int pick_row(struct clause_search *s, sqlite3_stmt *rows)
{
	int position = first_key_column(s, rows), rc = SQLITE_OK;
	struct locked_row row;

	for (size_t i = 0; i < s->query.table_count && rc == SQLITE_OK; i++) {
		read_row(s, &row, s->query.tables[i].table, rows, &position);
		if (row.nulls != 0)
			s->query.inexact = INEXACT_NULL;
		rc = add_lock(s, s->query.tables[i].table, &row);
	}
	if (has_too_many(s))
		s->query.inexact = INEXACT_TOO_MANY;
	return rc;
}

static void forget_picks(struct clause_search *s)
{
	clear_locks(s);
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
		if (limit != 0 && list_if_free(s, rows)) {
			if ((rc = pick_row(s, rows)) != SQLITE_OK)
				return rc;
			picked++;
		}
		if (picked == limit || s->query.inexact != NULL)
			return SQLITE_DONE;
	}
	return rc == SQLITE_DONE && seen == candidates ? SQLITE_ROW : rc;
}

void clause_search_put_picks(struct buf *out, const struct clause_search *s)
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
	clause_search_put_picks(&s->search->picks, s);
	if (s->locks.count == 0 && s->search->has_old_snapshot)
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
		clear_locks(s);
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

enum execution_end clause_search_run(struct clause_search *s)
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
	if (s->query.form == KEYS_UNKNOWN && (rc = lock_named_tables(s)) != SQLITE_DONE)
		return executor_fail(s->run, rc);
	return s->policy == LOCK_NOWAIT ? check_nowait(s) : EXECUTION_DONE;
}

enum execution_end clause_search_run_once(struct clause_search *s)
{
	struct buf sql = {0};

	key_query_put(&sql, &s->query, 0);
	return run_query(s, &sql, lock_rows);
}

/* The finder's schema lacks the temporary tables and views, which hide those of the same name. */
static int look_for_temporaries(struct key_query *q, sqlite3 *db)
{
	int rc = SQLITE_OK;

	for (const struct locked_table *t = q->tables; t < q->tables + q->table_count; t++)
		if (!t->is_in_main && sql_query_int(db, &rc, TEMPORARY_SQL, t->table->sql.name) != 0)
			key_query_widen(q, KEYS_UNKNOWN, INEXACT_SOURCE);
	return rc;
}

int clause_search_read(struct clause_search *s, const struct lock_clause *clause)
{
	struct query_conn *c = s->run->on->conn;
	const struct schema_access access = schema_access_begin(c);
	const struct claim_schema *schema;
	int rc = claim_finder_get_schema(s->search->finder, c, &schema);

	if (rc == SQLITE_OK)
		key_query_read(&s->query, s->statement, clause, schema, c->db);
	if (rc == SQLITE_OK && c->scope.temporary)
		rc = look_for_temporaries(&s->query, c->db);
	schema_access_end(c, access);
	return rc;
}

void clause_search_fini(struct clause_search *s)
{
	forget_picks(s);
	buf_fini(&s->locks.bytes);
	sqlite3_finalize(s->read_real);
}
