/* sql_value.c - see sql_value.h. */
#include "common/api/sql_value.h"

#include "common/sql/literal.h"

/* An empty value may have a null pointer, which SQLite would bind as NULL. */
static const char *bytes_of(const struct query_value *v)
{
	return v->data.len > 0 ? v->data.bytes : "";
}

int bind_value(sqlite3_stmt *stmt, int index, const struct query_value *v)
{
	switch (v->type) {
	case QUERY_INTEGER:
		return sqlite3_bind_int64(stmt, index, v->integer);
	case QUERY_REAL:
		return sqlite3_bind_double(stmt, index, v->real);
	case QUERY_TEXT:
		return sqlite3_bind_text64(stmt, index, bytes_of(v), v->data.len, SQLITE_STATIC, SQLITE_UTF8);
	case QUERY_BLOB:
		return sqlite3_bind_blob64(stmt, index, bytes_of(v), v->data.len, SQLITE_STATIC);
	case QUERY_NULL:
		break;
	}
	return sqlite3_bind_null(stmt, index);
}

void sql_bind_values(struct sql_cursor *q, const struct query_value *values, size_t count)
{
	for (size_t i = 0; i < count && q->rc == SQLITE_OK; i++)
		q->rc = bind_value(q->stmt, ++q->bound, &values[i]);
}

void sql_put_value(struct buf *out, const struct query_value *v, char prefix, sqlite3_stmt *read_real)
{
	if (v->type == QUERY_NULL)
		buf_puts(out, "NULL");
	else if (v->type == QUERY_INTEGER)
		json_put_int(out, v->integer);
	else if (v->type == QUERY_REAL)
		sql_put_real(out, v->real, read_real);
	else if (v->type == QUERY_TEXT)
		sql_put_text(out, bytes_of(v), v->data.len, prefix);
	else
		sql_put_blob(out, bytes_of(v), v->data.len, prefix);
}
