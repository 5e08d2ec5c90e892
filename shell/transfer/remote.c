/* remote.c - see remote.h. */
#include "shell/transfer/remote.h"

#include <sqlite3.h>

enum db_err remote_error(enum shell_status status, const struct query_error *error, struct errmsg *em)
{
	if (status == SHELL_OK || em->err != DB_OK)
		return em->err;
	if (status == SHELL_INTERRUPTED)
		return errmsg_set(em, DB_CLOSED, "interrupted");
	if (status == SHELL_UNREACHABLE)
		return errmsg_set(em, DB_UNAVAILABLE, "%s", error->message);
	return errmsg_set(em, error->code == QUERY_CONFLICT ? DB_BUSY : DB_INVALID, "%s", error->message);
}

enum shell_status remote_report(const char *subject, const struct errmsg *em)
{
	if (em->err == DB_OK)
		return SHELL_OK;
	if (interrupt_pending())
		return shell_report(SHELL_INTERRUPTED, "%s: interrupted", subject);
	return shell_report(em->err == DB_UNAVAILABLE ? SHELL_UNREACHABLE : SHELL_FAILED, "%s: %s", subject, em->text);
}

static void query(struct client *c, const struct result_sink *sink, struct errmsg *em, const char *fmt, va_list args)
{
	char *sql = sqlite3_vmprintf(fmt, args);
	struct query_error error;

	if (sql == NULL)
		errmsg_set(em, DB_NOMEM, "out of memory");
	else if (em->err == DB_OK)
		remote_error(client_sql(c, sql, strlen(sql), sink, &error), &error, em);
	sqlite3_free(sql);
}

enum db_err remote_query(struct client *c, const struct result_sink *sink, struct errmsg *em, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	query(c, sink, em, fmt, args);
	va_end(args);
	return em->err;
}

static bool take_integer(void *arg, const struct query_value *values, size_t count)
{
	if (count > 0 && values[0].type == QUERY_INTEGER)
		*(int64_t *)arg = values[0].integer;
	return true;
}

int64_t remote_integer(struct client *c, struct errmsg *em, const char *fmt, ...)
{
	int64_t value = 0;
	va_list args;

	va_start(args, fmt);
	query(c, &(struct result_sink){.row = take_integer, .arg = &value}, em, fmt, args);
	va_end(args);
	return value;
}

bool remote_exists(struct client *c, const char *name, struct errmsg *em)
{
	return remote_integer(c, em, "SELECT 1 FROM sqlite_schema WHERE type <> 'trigger' AND name = %Q COLLATE NOCASE",
			      name) != 0;
}

enum shell_status remote_read_integer(struct client *c, const char *sql, int64_t *value, struct query_error *error)
{
	return client_sql(c, sql, strlen(sql), &(struct result_sink){.row = take_integer, .arg = value}, error);
}

bool remote_is_empty(struct client *c, const char *table, struct errmsg *em)
{
	struct query_error error;
	enum shell_status status;
	int64_t has_rows = 0;
	char *sql;

	if (em->err != DB_OK)
		return false;
	if ((sql = sqlite3_mprintf("SELECT 1 FROM \"%w\" LIMIT 1", table)) == NULL) {
		errmsg_set(em, DB_NOMEM, "out of memory");
		return false;
	}
	status = remote_read_integer(c, sql, &has_rows, &error);
	sqlite3_free(sql);
	if (status == SHELL_FAILED && (error.code == QUERY_FORBIDDEN || error.code == QUERY_SQL_ERROR))
		return false;
	return remote_error(status, &error, em) == DB_OK && has_rows == 0;
}

size_t remote_bytes(const struct query_value *values, size_t count)
{
	size_t bytes = 0;

	for (size_t i = 0; i < count; i++)
		bytes += values[i].type == QUERY_TEXT || values[i].type == QUERY_BLOB ? values[i].data.len : 0;
	return bytes;
}
