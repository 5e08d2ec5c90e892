/* truncation.c - see truncation.h. */
#include "engine/query/truncation.h"

#include "common/sql/outline.h"
#include "engine/query/feed/capture.h"

/* A table up to this size is deleted row by row, which gives exact claims and expires no prepared statement. */
#define SMALL_TABLE_ROWS 1000

enum { OPCODE = 1, P2 = 3 }; /* columns of EXPLAIN */

/* SQLite does not truncate a table whose deletion fires a trigger or checks a foreign key. So a program that truncates
 * and has no subprogram is a DELETE that does nothing else. The program does not show the DELETEs that a virtual
 * table runs on its shadow tables. */
static int explain(struct query_conn *c, const struct statement *s, enum truncation *out)
{
	const struct counter_values counters = counters_get(&c->counters);
	struct sql_cursor q = capture_explain_without_hook(c, sqlite3_sql(s->stmt));
	bool clears = false, has_subprogram = false, writes_virtual = false;

	while (sql_next(&q)) {
		clears |= strcmp(sql_text(&q, OPCODE), "Clear") == 0 && sql_int(&q, P2) == 0; /* in `main` */
		has_subprogram |= strcmp(sql_text(&q, OPCODE), "Program") == 0;
		writes_virtual |= strcmp(sql_text(&q, OPCODE), "VUpdate") == 0;
	}
	sql_close(&q);
	counters_set(&c->counters, &counters); /* Explaining a write sets changes() to 0. */
	if (clears)
		*out = has_subprogram ? TRUNCATES_INDIRECTLY : TRUNCATES_TARGET;
	else
		*out = writes_virtual && !has_subprogram ? TRUNCATES_INDIRECTLY : TRUNCATES_NOTHING;
	return q.rc;
}

static int release_if_large(struct query_conn *c, const struct statement *s)
{
	const char *sql = sqlite3_sql(s->stmt);
	const struct sql_outline head = sql_outline_head(sql, sql + strlen(sql));
	char *table = sql_token_name(&head.name);
	int rc = table != NULL ? SQLITE_OK : SQLITE_NOMEM;

	if (sql_query_int(c->db, &rc, "SELECT 1 FROM main.\"%w\" LIMIT 1 OFFSET %d", table, SMALL_TABLE_ROWS)) {
		if (c->row_watch != NULL)
			c->row_watch(c->row_watch_arg, c->db, SQLITE_DROP_TABLE, "main", table, 0, 0);
		capture_release_hook(c);
	}
	sqlite3_free(table);
	return rc;
}

/* The schema may have changed since the statement's last run, so what a watch depends on is never remembered. */
static int begin(struct query_conn *c, struct statement *s)
{
	const int compilation = 1 + sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_REPREPARE, false);
	const bool may_hide_rows = c->row_watch == NULL || c->row_watch_arg == c->inexact_watch;
	int rc;

	if (s->deletes_all || (may_hide_rows && s->truncation_checked != compilation)) {
		if ((rc = statement_cache_forget_old_schema(c->cache)) != SQLITE_OK ||
		    (rc = explain(c, s, &s->truncation)) != SQLITE_OK)
			return rc;
		s->truncation_checked = compilation;
	}
	if (s->deletes_all && s->truncation == TRUNCATES_TARGET)
		return release_if_large(c, s);
	if (may_hide_rows && s->truncation == TRUNCATES_INDIRECTLY) {
		c->has_hidden_rows = true;
		capture_release_hook(c);
	}
	return SQLITE_OK;
}

int truncation_begin(struct query_conn *c, struct statement *s)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	int rc;

	if (!capture_can_release_hook(c) || !conn_in_transaction(c))
		return SQLITE_OK;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	rc = begin(c, s);
	c->authorizer.phase = phase;
	return rc;
}

void truncation_end(struct query_conn *c)
{
	capture_watch_rows(c, c->row_watch, c->row_watch_arg);
}
