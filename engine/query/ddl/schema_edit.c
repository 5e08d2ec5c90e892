/* schema_edit.c - see schema_edit.h. On the writer's thread. */
#include "engine/query/ddl/schema_edit.h"

#include "engine/query/conn.h"

static char *schema_vask(struct query_conn *c, enum authorizer_phase phase, struct query_error *error,
			 const char *format, va_list ap)
{
	struct sql_cursor q;
	char *value;
	int length_max;

	if (error->code != QUERY_OK)
		return NULL;
	length_max = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX); /* pace.h may have lowered it */
	authorizer_enter(&c->authorizer, phase);
	q = sql_vopen(c->db, format, ap);
	value = sql_next_text(&q);
	conn_close_cursor(c, &q, error);
	sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, length_max);
	return value;
}

enum query_code schema_edit(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;

	error->code = QUERY_OK;
	conn_open_schema(c, true); /* if it failed, so would the statement */
	va_start(ap, format);
	sqlite3_free(schema_vask(c, AUTHORIZER_TRUSTED, error, format, ap));
	va_end(ap);
	conn_open_schema(c, false);
	return error->code;
}

enum query_code schema_renew(struct query_conn *c, struct query_error *error)
{
	int64_t version;

	if (conn_ask(c, "PRAGMA schema_version", NULL, &version, error) != QUERY_OK)
		return error->code;
	return schema_edit(c, error, "PRAGMA schema_version=%d", (int)((unsigned)version + 1));
}

char *schema_ask(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;
	char *value;

	va_start(ap, format);
	value = schema_vask(c, AUTHORIZER_TRUSTED, error, format, ap);
	va_end(ap);
	return value;
}

bool schema_has(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;
	char *value;
	bool has;

	va_start(ap, format);
	value = schema_vask(c, AUTHORIZER_TRUSTED, error, format, ap);
	va_end(ap);
	has = value != NULL;
	sqlite3_free(value);
	return has;
}

void schema_run(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	sqlite3_free(schema_vask(c, AUTHORIZER_TRUSTED, error, format, ap));
	va_end(ap);
}

void schema_run_checked(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	sqlite3_free(schema_vask(c, AUTHORIZER_PREPARE, error, format, ap));
	va_end(ap);
}

void schema_refuse(struct query_conn *c, struct query_error *error, const char *format, ...)
{
	va_list ap;
	char *why;

	va_start(ap, format);
	why = schema_vask(c, AUTHORIZER_TRUSTED, error, format, ap);
	va_end(ap);
	if (why != NULL)
		query_error_set(error, QUERY_FORBIDDEN, "%s", why);
	sqlite3_free(why);
}
