/* schema_edit.c - see schema_edit.h. On the writer's thread. */
#include "common/query/ddl/schema_edit.h"

#include "common/query/conn.h"

enum query_code schema_edit(struct query_conn *c, const char *statement, const char *name, const char *sql,
			    struct query_error *error)
{
	enum query_code code = QUERY_OK;
	sqlite3_stmt *stmt = NULL;
	int rc = conn_open_schema(c, true);

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	if (rc == SQLITE_OK)
		rc = sqlite3_prepare_v2(c->db, statement, -1, &stmt, NULL);
	if (rc == SQLITE_OK && name != NULL)
		rc = sqlite3_bind_text(stmt, 1, name, -1, SQLITE_STATIC);
	if (rc == SQLITE_OK && sql != NULL)
		rc = sqlite3_bind_text(stmt, 2, sql, -1, SQLITE_STATIC);
	if (rc == SQLITE_OK)
		rc = sqlite3_step(stmt);
	if (rc != SQLITE_OK && rc != SQLITE_DONE)
		code = conn_error(c, rc, error);
	sqlite3_finalize(stmt); /* returns rc again */
	c->authorizer.phase = AUTHORIZER_STEP;
	conn_open_schema(c, false); /* as it was */
	return code;
}

enum query_code schema_renew(struct query_conn *c, struct query_error *error)
{
	int64_t version;
	char set[64];

	if (conn_ask(c, "PRAGMA schema_version", NULL, &version, error) != QUERY_OK)
		return error->code;
	sqlite3_snprintf(sizeof(set), set, "PRAGMA schema_version=%d", (int)((unsigned)version + 1));
	return schema_edit(c, set, NULL, NULL, error);
}

bool schema_has_table(struct query_conn *c, const char *schema, const char *table)
{
	return sqlite3_table_column_metadata(c->db, schema, table, NULL, NULL, NULL, NULL, NULL, NULL) == SQLITE_OK;
}

char *schema_vask(struct query_conn *c, enum authorizer_phase phase, struct query_error *error, const char *format,
		  va_list ap)
{
	sqlite3_stmt *stmt = NULL;
	char *sql, *value = NULL;
	int rc, length_max;

	if (error->code != QUERY_OK)
		return NULL;
	sql = sqlite3_vmprintf(format, ap);
	length_max = sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, QUERY_VALUE_BYTES_MAX); /* pace.h may have lowered it */
	authorizer_enter(&c->authorizer, phase);
	rc = sql != NULL ? sqlite3_prepare_v2(c->db, sql, -1, &stmt, NULL) : SQLITE_NOMEM;
	if (rc == SQLITE_OK)
		rc = sqlite3_step(stmt);
	if (rc == SQLITE_ROW && sqlite3_column_type(stmt, 0) != SQLITE_NULL &&
	    (value = sqlite3_mprintf("%s", sqlite3_column_text(stmt, 0))) == NULL)
		rc = SQLITE_NOMEM;
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		conn_error(c, rc, error);
	sqlite3_finalize(stmt); /* returns rc again */
	c->authorizer.phase = AUTHORIZER_STEP;
	sqlite3_limit(c->db, SQLITE_LIMIT_LENGTH, length_max);
	sqlite3_free(sql);
	return value;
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
