/* stale_indexes.c - see stale_indexes.h. */
#include "engine/query/stale_indexes/stale_indexes.h"

#include "engine/query/step.h"

int stale_indexes_refresh(struct query_conn *c)
{
	struct stale_indexes *x = &c->indexes;
	const enum authorizer_phase phase = c->authorizer.phase;
	const bool is_armed = c->guard.armed;
	struct sql_cursor q;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	c->guard.armed = false; /* or a small budget would never let a large schema be read */
	q = sql_open_cached(c->db, &x->version_stmt, "PRAGMA schema_version");
	if (sql_next(&q)) {
		int version = (int)sql_int(&q, 0);

		if (!x->is_cached || version != x->schema_version) {
			int length_max = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX); /* pace.h */

			q.rc = computed_indexes_read(&x->list, c->db);
			sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, length_max);
			/* After a rollback, the same version may stand for another schema. */
			x->is_cached = q.rc == SQLITE_OK && sqlite3_txn_state(c->db, "main") != SQLITE_TXN_WRITE;
		}
		x->schema_version = version;
		x->data_version = conn_data_version(c);
	}
	sql_close(&q);
	c->guard.armed = is_armed;
	c->authorizer.phase = phase;
	return q.rc;
}

static void describe(const struct computed_index *x, struct query_error *error)
{
	if (x->state == COMPUTED_FAILED && x->kind == COMPUTED_FULL_TEXT) {
		query_error_set(
		    error, QUERY_SQL_ERROR,
		    "full-text table \"%.100s\" is stale: rebuild or refill it, and then run REINDEX on it. "
		    "The master could not: %.200s",
		    x->name, x->error);
		return;
	}
	if (x->state == COMPUTED_FAILED) {
		query_error_set(
		    error, QUERY_SQL_ERROR,
		    "index \"%.100s\" is stale: drop it, correct the rows and create it again. Rebuilding it "
		    "failed: %.200s",
		    x->name, x->error);
		return;
	}
	if (x->kind == COMPUTED_FULL_TEXT)
		query_error_set(error, QUERY_OVERLOADED,
				"full-text table \"%.100s\" is unusable until the master has checked it", x->name);
	else if (x->kind == COMPUTED_PLAIN)
		query_error_set(error, QUERY_OVERLOADED,
				"index \"%.100s\" is wrong, and unusable until the master has rebuilt it", x->name);
	else
		query_error_set(error, QUERY_OVERLOADED,
				"index \"%.100s\" is unusable on this node until a master has rebuilt it with %s on %s",
				x->name, x->libraries.text, functions_architecture().text);
	error->reason = QUERY_REASON_STALE_INDEX;
}

bool stale_indexes_find(struct query_conn *c, struct query_error *error)
{
	const struct computed_indexes *list = &c->indexes.list;

	if (stale_indexes_refresh(c) != SQLITE_OK || list->stale_count == 0)
		return false;
	error->reason = QUERY_REASON_NONE;
	for (size_t i = 0; i < list->count && error->reason == QUERY_REASON_NONE; i++)
		if (computed_index_is_stale(&list->items[i]))
			describe(&list->items[i], error);
	return true;
}

/* A program does not name its virtual tables, so any of them counts as a full-text table that awaits its check. */
static const struct computed_index *find_unchecked_full_text(const struct computed_indexes *list)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->items[i].kind == COMPUTED_FULL_TEXT && list->items[i].state == COMPUTED_FOREIGN)
			return &list->items[i];
	return NULL;
}

/* Returns the stale index that a row of EXPLAIN opens, or NULL. DDL may write one, because REINDEX does. */
static const struct computed_index *opened_by(const struct stale_indexes *indexes, sqlite3_stmt *row, bool is_dml)
{
	const char *opcode = (const char *)sqlite3_column_text(row, 1);

	if (sqlite3_stricmp(opcode, "VOpen") == 0 || sqlite3_stricmp(opcode, "VUpdate") == 0)
		return find_unchecked_full_text(&indexes->list);
	if (sqlite3_column_int(row, 4) != 0 ||
	    (sqlite3_stricmp(opcode, "OpenRead") != 0 && sqlite3_stricmp(opcode, "ReopenIdx") != 0 &&
	     (!is_dml || sqlite3_stricmp(opcode, "OpenWrite") != 0)))
		return NULL;
	for (size_t i = 0; i < indexes->list.count; i++) {
		const struct computed_index *x = &indexes->list.items[i];

		if (x->root_page == (uint32_t)sqlite3_column_int(row, 3) && x->state != COMPUTED_USABLE &&
		    (x->state != COMPUTED_UNRECORDED || !indexes->has_run_ddl))
			return x;
	}
	return NULL;
}

static int check_program(struct query_conn *c, const char *sql, bool is_dml)
{
	struct sql_cursor q =
	    sql != NULL ? sql_open(c->db, "EXPLAIN %s", sql) : (struct sql_cursor){.rc = SQLITE_NOMEM};
	const struct computed_index *x = NULL;

	while (x == NULL && sql_next(&q))
		x = opened_by(&c->indexes, q.stmt, is_dml);
	if (sql_close(&q) != SQLITE_OK || x == NULL)
		return q.rc;
	describe(x, &c->refusal);
	return STEP_REFUSED;
}

/* The values of parameters decide whether SQLite uses a partial index. So the text is also checked with them. */
static int check_statement(struct query_conn *c, const struct statement *s)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	int rc;

	if (c->indexes.list.stale_count == 0)
		return SQLITE_OK;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	rc = check_program(c, sqlite3_sql(s->stmt), s->dml);
	if (rc == SQLITE_OK && sqlite3_bind_parameter_count(s->stmt) > 0) {
		char *expanded = sqlite3_expanded_sql(s->stmt);

		rc = check_program(c, expanded, s->dml);
		sqlite3_free(expanded);
		if (rc != SQLITE_OK && rc != STEP_REFUSED && c->guard.stop == GUARD_GO &&
		    stale_indexes_find(c, &c->refusal))
			rc = STEP_REFUSED; /* that text is too long or invalid, so the plan is unknown */
	}
	c->authorizer.phase = phase;
	return rc;
}

/* The first step chooses the snapshot, so the check follows it. */
static int step_read(struct query_conn *c, const struct statement *s)
{
	struct stale_indexes *x = &c->indexes;

	for (;;) {
		int stepped = sqlite3_step(s->stmt), rc = SQLITE_OK;

		x->read_lsn = 0;
		if (stepped != SQLITE_ROW && stepped != SQLITE_DONE)
			return stepped;
		if (!x->is_cached || x->data_version != conn_data_version(c)) {
			const unsigned data_version = conn_data_version(c);
			const int schema_version = x->schema_version;

			/* A statement without rows has released its snapshot, so the list may be of a later one. */
			if (sqlite3_txn_state(c->db, "main") == SQLITE_TXN_NONE)
				x->read_lsn = conn_snapshot_lsn(c);
			rc = stale_indexes_refresh(c);
			if (rc == SQLITE_OK && x->data_version != data_version && x->schema_version != schema_version &&
			    stepped == SQLITE_DONE)
				continue;
		}
		if (rc == SQLITE_OK)
			rc = check_statement(c, s);
		return rc == SQLITE_OK ? stepped : rc;
	}
}

/* Only the writer's connection checks writes, because no other commits them. */
int stale_indexes_step(struct query_conn *c, const struct statement *s, bool may_write)
{
	int rc;

	if (sqlite3_stmt_busy(s->stmt) || !(s->reads || s->dml))
		return sqlite3_step(s->stmt);
	if (c->options.checks_indexes && !may_write)
		return step_read(c, s);
	if (c->libraries.has_stale &&
	    ((rc = stale_indexes_refresh(c)) != SQLITE_OK || (rc = check_statement(c, s)) != SQLITE_OK))
		return rc;
	return sqlite3_step(s->stmt);
}

void stale_indexes_fini(struct stale_indexes *indexes)
{
	sqlite3_finalize(indexes->version_stmt);
	computed_indexes_fini(&indexes->list);
}
