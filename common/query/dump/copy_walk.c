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
	char *into = copy_step_into(table, columns);
	struct sql_cursor rows = {.rc = into != NULL ? SQLITE_OK : SQLITE_NOMEM};
	enum query_code code = QUERY_OK;

	if (into != NULL && w->on_table != NULL)
		code = w->on_table(w, into, select);
	else if (into != NULL)
		rows = sql_open(w->source->db, "%s", select);
	for (bool is_first = true; code == QUERY_OK && sql_next(&rows); is_first = false)
		code = w->on_row(w, into, rows.stmt, is_first);
	sqlite3_free(into);
	return sql_close(&rows) == SQLITE_OK ? code : copy_walk_fail(w, rows.rc);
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
	struct sql_cursor steps = {.owns_stmt = true};
	enum query_code code = QUERY_OK;

	authorizer_enter(&w->source->authorizer, AUTHORIZER_TRUSTED);
	steps.rc = sql_prepare(w->source->db, &steps.stmt, copy_steps_query(tables, count, options | COPY_AT_ONCE));
	while (code == QUERY_OK && sql_next(&steps))
		code = walk_step(w, steps.stmt);
	w->source->authorizer.phase = AUTHORIZER_STEP;
	return sql_close(&steps) == SQLITE_OK ? code : copy_walk_fail(w, steps.rc);
}
