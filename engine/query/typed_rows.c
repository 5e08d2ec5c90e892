/* typed_rows.c - see typed_rows.h. The row function is the hottest code of a read that another node asked for. */
#include "engine/query/typed_rows.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/query/result_shape.h"

/* "q=0", "q=0.0": refused. */
static bool is_refused(const char *params, const char *end)
{
	const char *q = params;

	while (q < end && (q = memchr(q, ';', (size_t)(end - q))) != NULL) {
		for (q++; q < end && (*q == ' ' || *q == '\t');)
			q++;
		if (end - q > 2 && (*q == 'q' || *q == 'Q') && q[1] == '=')
			return strtod(q + 2, NULL) <= 0;
	}
	return false;
}

bool typed_rows_accepted(const char *accept)
{
	const size_t len = sizeof(TYPED_ROWS_TYPE) - 1;
	const char *end;

	for (; accept != NULL && *accept != '\0'; accept = *end == ',' ? end + 1 : end) {
		accept += strspn(accept, " \t");
		end = strchrnul(accept, ',');
		if (strncasecmp(accept, TYPED_ROWS_TYPE, len) == 0 && strchr(",; \t", accept[len]) != NULL &&
		    !is_refused(accept + len, end))
			return true;
	}
	return false;
}

int typed_rows_put_row(struct buf *out, sqlite3_stmt *stmt, size_t columns)
{
	struct query_value v = {0};
	size_t i, bytes = 0;

	buf_put_u8(out, TYPED_ROWS_ROW);
	for (i = 0; i < columns; i++) {
		int rc = result_next_value(&v, stmt, (int)i, &bytes);

		if (rc != SQLITE_OK)
			return rc;
		typed_value_put(out, &v);
	}
	return SQLITE_OK;
}

void typed_rows_put_values(struct buf *out, const struct query_value *values, size_t columns)
{
	buf_put_u8(out, TYPED_ROWS_ROW);
	for (size_t i = 0; i < columns; i++)
		typed_value_put(out, &values[i]);
}

void typed_rows_put_magic(struct buf *out)
{
	buf_put(out, TYPED_ROWS_MAGIC, TYPED_ROWS_MAGIC_LEN);
}

/* Folded as in result_shape.c. */
static void put_type(struct buf *out, const char *type)
{
	size_t len = type != NULL ? strlen(type) : 0, i;

	typed_bytes_put(out, type, len);
	for (i = out->len - len; !out->failed && i < out->len; i++)
		if (out->data[i] >= 'A' && out->data[i] <= 'Z')
			out->data[i] = (uint8_t)(out->data[i] - 'A' + 'a');
}

bool typed_rows_put_columns(struct buf *out, sqlite3_stmt *stmt, bool qualifies)
{
	int columns = sqlite3_column_count(stmt), i;
	struct buf qualified = {0};
	const char *name = "";

	buf_put_u8(out, TYPED_ROWS_COLUMNS);
	typed_number_put(out, (uint64_t)columns);
	for (i = 0; i < columns && (name = result_column_name(stmt, i, qualifies ? &qualified : NULL)) != NULL; i++)
		typed_bytes_put(out, name, strlen(name));
	buf_fini(&qualified);
	for (i = 0; i < columns; i++)
		put_type(out, sqlite3_column_decltype(stmt, i));
	return name != NULL;
}

void typed_rows_put_result_end(struct buf *out, uint64_t rows)
{
	buf_put_u8(out, TYPED_ROWS_RESULT_END);
	typed_number_put(out, rows);
}

void typed_rows_put_end(struct buf *out, uint64_t results, uint64_t lsn)
{
	buf_put_u8(out, TYPED_ROWS_END);
	typed_number_put(out, results);
	typed_number_put(out, lsn);
}

void typed_rows_put_error(struct buf *out, const struct query_error *error)
{
	const char *code = query_code_name(error->code);

	buf_put_u8(out, TYPED_ROWS_ERROR);
	typed_bytes_put(out, code, strlen(code));
	typed_bytes_put(out, error->message, strnlen(error->message, sizeof(error->message)));
	typed_number_put(out, error->statement >= 0 ? (uint64_t)error->statement + 1 : 0);
}

size_t typed_rows_skip_columns(struct rd *in)
{
	uint64_t columns;

	in->bad |= rd_u8(in) != TYPED_ROWS_COLUMNS;
	columns = typed_number_read(in);
	for (uint64_t i = 0; i / 2 < columns && !in->bad; i++)
		rd_bytes(in, (size_t)typed_number_read(in));
	return in->bad ? 0 : (size_t)columns;
}

static void pack(sqlite3_context *context, int argc, sqlite3_value **argv)
{
	struct buf out = {0};
	struct query_value v;

	for (int i = 0; i < argc && !out.failed; i++) {
		out.failed = !query_value_from_sqlite(&v, argv[i]);
		typed_value_put(&out, &v);
	}
	if (out.failed)
		sqlite3_result_error_nomem(context);
	else
		sqlite3_result_blob64(context, out.data, out.len, SQLITE_TRANSIENT);
	buf_fini(&out);
}

int typed_rows_install(sqlite3 *db)
{
	return sqlite3_create_function(db, TYPED_ROWS_PACK_FUNCTION, -1, SQLITE_UTF8 | SQLITE_DIRECTONLY, NULL, pack,
				       NULL, NULL);
}
