/* cursor.c - see cursor.h. */
#include "common/sql/cursor.h"

#include <string.h>

/* Callers take SQLITE_ERROR for a missing table. SQLite reloads the schema once to look for a name, and returns
 * SQLITE_SCHEMA instead if the schema has changed again by then. */
static int prepare(sqlite3 *db, const char *sql, unsigned flags, sqlite3_stmt **stmt)
{
	int rc = sqlite3_prepare_v3(db, sql, -1, flags, stmt, NULL);

	return rc == SQLITE_SCHEMA && strncmp(sqlite3_errmsg(db), "no such ", 8) == 0 ? SQLITE_ERROR : rc;
}

int sql_prepare(sqlite3 *db, sqlite3_stmt **stmt, char *sql)
{
	int rc = sql != NULL ? SQLITE_OK : SQLITE_NOMEM;

	if (sql != NULL && (*stmt == NULL || strcmp(sqlite3_sql(*stmt), sql) != 0)) {
		sqlite3_finalize(*stmt); /* repeats an old step's error */
		rc = prepare(db, sql, 0, stmt);
	}
	sqlite3_free(sql);
	return rc;
}

struct sql_cursor sql_vopen(sqlite3 *db, const char *format, va_list ap)
{
	struct sql_cursor q = {.owns_stmt = true};

	q.rc = sql_prepare(db, &q.stmt, sqlite3_vmprintf(format, ap));
	return q;
}

struct sql_cursor sql_open(sqlite3 *db, const char *format, ...)
{
	struct sql_cursor q;
	va_list ap;

	va_start(ap, format);
	q = sql_vopen(db, format, ap);
	va_end(ap);
	return q;
}

struct sql_cursor sql_open_cached(sqlite3 *db, sqlite3_stmt **stmt, const char *sql)
{
	int rc = *stmt != NULL ? SQLITE_OK : prepare(db, sql, SQLITE_PREPARE_PERSISTENT, stmt);

	return (struct sql_cursor){.stmt = *stmt, .rc = rc};
}

bool sql_check(struct sql_cursor *q, int rc)
{
	if (q->rc == SQLITE_OK)
		q->rc = rc;
	return q->rc == SQLITE_OK;
}

void sql_bind_int(struct sql_cursor *q, int64_t value)
{
	if (q->rc == SQLITE_OK)
		q->rc = sqlite3_bind_int64(q->stmt, ++q->bound, value);
}

void sql_bind_text(struct sql_cursor *q, const char *text)
{
	if (q->rc == SQLITE_OK)
		q->rc = sqlite3_bind_text(q->stmt, ++q->bound, text, -1, SQLITE_STATIC);
}

void sql_bind_blob(struct sql_cursor *q, const void *bytes, size_t len)
{
	if (q->rc == SQLITE_OK)
		q->rc = sqlite3_bind_blob64(q->stmt, ++q->bound, bytes, len, SQLITE_STATIC);
}

void sql_bind_columns(struct sql_cursor *q, sqlite3_stmt *row, int first, int count)
{
	for (int i = first; i < first + count && q->rc == SQLITE_OK; i++)
		q->rc = sqlite3_bind_value(q->stmt, ++q->bound, sqlite3_column_value(row, i));
}

bool sql_next(struct sql_cursor *q)
{
	int rc = q->rc == SQLITE_OK && q->stmt != NULL ? sqlite3_step(q->stmt) : SQLITE_DONE;

	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		q->rc = rc;
	return rc == SQLITE_ROW;
}

int64_t sql_int(const struct sql_cursor *q, int column)
{
	return sqlite3_column_int64(q->stmt, column);
}

const char *sql_text(struct sql_cursor *q, int column)
{
	const char *text = (const char *)sqlite3_column_text(q->stmt, column);

	if (text == NULL && sqlite3_errcode(sqlite3_db_handle(q->stmt)) == SQLITE_NOMEM)
		sql_check(q, SQLITE_NOMEM);
	return text != NULL ? text : "";
}

char *sql_next_text(struct sql_cursor *q)
{
	const char *text = sql_next(q) && sqlite3_column_type(q->stmt, 0) != SQLITE_NULL ? sql_text(q, 0) : NULL;
	char *copy = NULL;

	if (text != NULL && q->rc == SQLITE_OK && (copy = sqlite3_mprintf("%s", text)) == NULL)
		q->rc = SQLITE_NOMEM;
	return copy;
}

int sql_close(struct sql_cursor *q)
{
	sql_check(q, q->owns_stmt ? sqlite3_finalize(q->stmt) : sqlite3_reset(q->stmt));
	q->stmt = NULL;
	return q->rc;
}

int sql_run(struct sql_cursor *q)
{
	sql_next(q);
	return sql_close(q);
}

/* Sets either *number or *text. */
static void query_value(sqlite3 *db, int *rc, int64_t *number, char **text, const char *format, va_list ap)
{
	struct sql_cursor q;

	if (rc != NULL && *rc != SQLITE_OK)
		return;
	q = sql_vopen(db, format, ap);
	if (text != NULL)
		*text = sql_next_text(&q);
	else if (sql_next(&q))
		*number = sql_int(&q, 0);
	if (sql_close(&q) != SQLITE_OK && rc != NULL)
		*rc = q.rc;
}

int64_t sql_query_int(sqlite3 *db, int *rc, const char *format, ...)
{
	int64_t number = 0;
	va_list ap;

	va_start(ap, format);
	query_value(db, rc, &number, NULL, format, ap);
	va_end(ap);
	return number;
}

char *sql_query_text(sqlite3 *db, int *rc, const char *format, ...)
{
	char *text = NULL;
	va_list ap;

	va_start(ap, format);
	query_value(db, rc, NULL, &text, format, ap);
	va_end(ap);
	return text;
}

int sql_exec(sqlite3 *db, const char *format, ...)
{
	va_list ap;
	char *sql;
	int rc;

	va_start(ap, format);
	sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	rc = sql != NULL ? sqlite3_exec(db, sql, NULL, NULL, NULL) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return rc;
}

void sql_finalize(void *stmt)
{
	sqlite3_finalize(stmt);
}

size_t sql_status(sqlite3 *db, int counter)
{
	int value = 0, highest;

	sqlite3_db_status(db, counter, &value, &highest, false);
	return (size_t)value;
}

bool sql_values_equal(sqlite3_value *a, sqlite3_value *b)
{
	const int type = sqlite3_value_type(a);
	int len;

	if (type != sqlite3_value_type(b))
		return false;
	if (type == SQLITE_INTEGER)
		return sqlite3_value_int64(a) == sqlite3_value_int64(b);
	if (type == SQLITE_FLOAT)
		return sqlite3_value_double(a) == sqlite3_value_double(b);
	if ((len = sqlite3_value_bytes(a)) != sqlite3_value_bytes(b))
		return false;
	if (type == SQLITE_TEXT) /* sqlite3_value_blob() would change its type. */
		return memcmp(sqlite3_value_text(a), sqlite3_value_text(b), (size_t)len) == 0;
	return len == 0 || memcmp(sqlite3_value_blob(a), sqlite3_value_blob(b), (size_t)len) == 0;
}
