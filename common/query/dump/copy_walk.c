/* copy_walk.c - see copy_walk.h. */
#include "common/query/dump/copy_walk.h"

#include "common/sql/copy_steps.h"

enum query_code copy_walk_fail(struct copy_walk *w, int rc)
{
	if (!w->is_upload || w->source->guard.stop != GUARD_GO || rc == SQLITE_NOMEM)
		return conn_error(w->source, rc, w->error);
	return query_error_set(w->error, QUERY_BAD_REQUEST, "SQLite %s cannot read the file: %s", sqlite3_libversion(),
			       sqlite3_errmsg(w->source->db));
}

static enum query_code walk_rows(struct copy_walk *w, const char *table, const char *select, const char *columns)
{
	bool has_rowid = strstr(columns, "_rowid_,") == columns;
	char *into = sqlite3_mprintf(has_rowid ? "\"%w\"(%s) VALUES(" : "\"%w\" VALUES(", table, columns);
	enum query_code code = QUERY_OK;
	sqlite3_stmt *rows = NULL;
	int rc = into != NULL ? SQLITE_DONE : SQLITE_NOMEM;

	if (into != NULL && w->on_table != NULL)
		code = w->on_table(w, into, select);
	else if (into != NULL)
		rc = sqlite3_prepare_v2(w->source->db, select, -1, &rows, NULL);
	for (bool is_first = true; rows != NULL && code == QUERY_OK && (rc = sqlite3_step(rows)) == SQLITE_ROW;
	     is_first = false)
		code = w->on_row(w, into, rows, is_first);
	if (code == QUERY_OK && rc != SQLITE_DONE)
		code = copy_walk_fail(w, rc);
	sqlite3_finalize(rows); /* returns rc again */
	sqlite3_free(into);
	return code;
}

static enum query_code walk_step(struct copy_walk *w, sqlite3_stmt *step)
{
	const char *name = (const char *)sqlite3_column_text(step, STEP_NAME);
	const char *sql = (const char *)sqlite3_column_text(step, STEP_SQL);
	const char *columns = (const char *)sqlite3_column_text(step, STEP_COLUMNS);

	if (name == NULL || sql == NULL || columns == NULL)
		return query_error_set(w->error, w->is_upload ? QUERY_BAD_REQUEST : QUERY_INTERNAL,
				       "the schema is damaged");
	return columns[0] != '\0' ? walk_rows(w, name, sql, columns) : w->on_statement(w, sql);
}

/* The query of the steps holds the read transaction until its last row is done. */
enum query_code copy_walk(struct copy_walk *w, char *const *tables, size_t count, unsigned options)
{
	char *query = copy_steps_query(tables, count, options | COPY_AT_ONCE);
	enum query_code code = QUERY_OK;
	sqlite3_stmt *steps = NULL;
	int rc;

	authorizer_enter(&w->source->authorizer, AUTHORIZER_TRUSTED);
	rc = query != NULL ? sqlite3_prepare_v2(w->source->db, query, -1, &steps, NULL) : SQLITE_NOMEM;
	while (steps != NULL && code == QUERY_OK && (rc = sqlite3_step(steps)) == SQLITE_ROW)
		code = walk_step(w, steps);
	if (code == QUERY_OK && rc != SQLITE_DONE)
		code = copy_walk_fail(w, rc);
	sqlite3_finalize(steps); /* returns rc again */
	sqlite3_free(query);
	w->source->authorizer.phase = AUTHORIZER_STEP;
	return code;
}
