/* copy_walk.c - see copy_walk.h. */
#include "engine/query/dump/copy_walk.h"

#include "common/api/typed_value.h"
#include "common/sql/copy_steps.h"
#include "engine/query/statistics/statistics.h"

enum query_code copy_walk_fail(struct copy_walk *w, int rc)
{
	if (!w->is_upload || w->source->guard.stop != GUARD_GO || rc == SQLITE_NOMEM)
		return conn_error(w->source, rc, w->error);
	return query_error_set(w->error, QUERY_BAD_REQUEST, "SQLite %s cannot read the file: %s", sqlite3_libversion(),
			       sqlite3_errmsg(w->source->db));
}

static enum query_code walk_local_rows(struct copy_walk *w, const char *select)
{
	struct sql_cursor rows = sql_open(w->source->db, "%s", select);
	const size_t count = (size_t)sqlite3_column_count(rows.stmt);
	struct query_value *values = sqlite3_malloc64(count * sizeof(*values));
	bool is_taken = true;

	while (is_taken && sql_next(&rows)) {
		for (size_t i = 0; i < count; i++)
			if (values == NULL ||
			    !query_value_from_sqlite(&values[i], sqlite3_column_value(rows.stmt, (int)i)))
				rows.rc = SQLITE_NOMEM;
		is_taken = rows.rc == SQLITE_OK && w->on_row(w, values, count);
	}
	sqlite3_free(values);
	return sql_close(&rows) != SQLITE_OK ? copy_walk_fail(w, rows.rc) : is_taken ? QUERY_OK : w->error->code;
}

static enum query_code walk_step(struct copy_walk *w, sqlite3_stmt *step)
{
	const char *name = (const char *)sqlite3_column_text(step, STEP_NAME);
	const char *sql = (const char *)sqlite3_column_text(step, STEP_SQL);
	const char *columns = (const char *)sqlite3_column_text(step, STEP_COLUMNS);
	enum query_code code;

	if (name == NULL || sql == NULL || columns == NULL)
		return query_error_set(w->error, w->is_upload ? QUERY_BAD_REQUEST : QUERY_INTERNAL,
				       "the schema is damaged");
	if (columns[0] == '\0')
		return w->on_statement(w, sql);
	if ((w->into = copy_step_into(name, columns)) == NULL)
		return copy_walk_fail(w, SQLITE_NOMEM);
	w->has_rows = false;
	code = w->group != NULL ? w->group->read_group(w->group->read_arg, sql, w->on_row, w, w->error)
				: walk_local_rows(w, sql);
	sqlite3_free(w->into);
	return code;
}

/* The query of the schema holds the read transaction until the last step is done. */
enum query_code copy_walk(struct copy_walk *w, char *const *tables, size_t count, unsigned options)
{
	struct sql_cursor schema, steps = {.owns_stmt = true};
	bool hides_statistics = false;
	enum query_code code = QUERY_OK;

	authorizer_enter(&w->source->authorizer, AUTHORIZER_TRUSTED);
	schema = sql_open(w->source->db, "SELECT count(*) FROM main.sqlite_schema");
	steps.rc = sql_next(&schema) ? statistics_are_hidden(w->source->db, &hides_statistics) : schema.rc;
	options |= COPY_AT_ONCE | (hides_statistics ? COPY_NO_STATISTICS : 0);
	if (steps.rc == SQLITE_OK)
		steps.rc = sql_prepare(w->source->db, &steps.stmt, copy_steps_query(tables, count, options));
	while (code == QUERY_OK && sql_next(&steps))
		code = walk_step(w, steps.stmt);
	w->source->authorizer.phase = AUTHORIZER_STEP;
	if (sql_close(&steps) != SQLITE_OK)
		code = copy_walk_fail(w, steps.rc);
	sql_close(&schema); /* its error has been reported */
	return code;
}
