/* rqlite_answer.c - see rqlite_answer.h. Like rqlite, it leaves out zeros and an empty "values". */
#include "gateway/dialects/rqlite_answer.h"

#include <assert.h>
#include <inttypes.h>
#include <sqlite3.h>

#include "common/api/known_messages.h"
#include "common/json/base64.h"
#include "gateway/dialects/rqlite_time.h"

#define BOOLEAN_TYPE "\"boolean\""

/* The previous result stays open until now, because an error may still follow it. */
static void open_result(struct rqlite_answer *a)
{
	buf_puts(a->out, a->result_count++ > 0 ? "},{" : "{");
	a->has_member = false;
}

static void put_key(struct rqlite_answer *a, const char *key)
{
	buf_puts(a->out, a->has_member ? ",\"" : "\"");
	buf_puts(a->out, key);
	buf_puts(a->out, "\":");
	a->has_member = true;
}

static void put_unless_zero(struct rqlite_answer *a, const char *key, int64_t value)
{
	if (value == 0)
		return;
	put_key(a, key);
	json_put_int(a->out, value);
}

static void put_time(struct rqlite_answer *a, uint64_t elapsed_us)
{
	if (!a->request->timings)
		return;
	put_key(a, "time");
	buf_printf(a->out, "%" PRIu64 ".%06u", elapsed_us / 1000000, (unsigned)(elapsed_us % 1000000));
}

/* ---- rows */

static bool is_time_type(struct span type)
{
	return span_is(type, "\"date\"") || span_is(type, "\"datetime\"") || span_is(type, "\"timestamp\"");
}

/* The storage class of a value; "" for NULL. */
static const char *type_of(struct span value)
{
	struct span base64;
	const char *p;

	if (*value.p == '"')
		return "text";
	if (*value.p == 'n')
		return "";
	if (span_is_blob(value, &base64))
		return "blob";
	for (p = value.p; p < value.end; p++)
		if (*p != '-' && (*p < '0' || *p > '9'))
			return "real";
	return "integer";
}

/* The next value of a row, and its key if rows are objects. */
static bool next_value(const struct rqlite_answer *a, struct span *items, struct span *key, struct span *value)
{
	return (!a->request->associative || span_next(items, key)) && span_next(items, value);
}

static void put_item_start(struct rqlite_answer *a, size_t index, struct span key)
{
	if (index > 0)
		buf_put_u8(a->out, ',');
	if (a->request->associative) {
		span_put(a->out, key);
		buf_put_u8(a->out, ':');
	}
}

/* A column without a declared type gets the type of its value in the first row. */
static void put_head(struct rqlite_answer *a, const struct answer_result *result, struct span first_row)
{
	struct span names = span_inside(span_of(&result->columns)), types = span_inside(span_of(&result->types));
	struct span values = span_inside(first_row), name, type, value;
	size_t i;

	if (!a->request->associative) {
		put_key(a, "columns");
		span_put(a->out, span_of(&result->columns));
	}
	put_key(a, "types");
	buf_put_u8(a->out, a->request->associative ? '{' : '[');
	a->types_matter = false;
	for (i = 0; span_next(&names, &name) && span_next(&types, &type); i++) {
		bool has_value = next_value(a, &values, &name, &value);

		put_item_start(a, i, name);
		if (has_value && span_is(type, "\"\""))
			buf_printf(a->out, "\"%s\"", type_of(value));
		else
			span_put(a->out, type);
		a->types_matter = a->types_matter || span_is(type, BOOLEAN_TYPE) || is_time_type(type);
	}
	buf_put_u8(a->out, a->request->associative ? '}' : ']');
}

static void put_byte_array(struct buf *out, struct span base64)
{
	uint8_t bytes[3];
	size_t count, i, total = 0;

	buf_put_u8(out, '[');
	for (; span_len(base64) >= 4 && base64_decode(bytes, &count, base64.p, 4); base64.p += 4) {
		for (i = 0; i < count; i++) {
			buf_puts(out, total++ > 0 ? "," : "");
			json_put_int(out, bytes[i]);
		}
	}
	buf_put_u8(out, ']');
}

/* False: the column's declared type does not change the value, and nothing was appended. */
static bool put_by_type(struct buf *out, struct span value, struct span type)
{
	if (span_is(type, BOOLEAN_TYPE) && strcmp(type_of(value), "integer") == 0) {
		buf_puts(out, *value.p == '0' ? "false" : "true");
		return true;
	}
	return is_time_type(type) && rqlite_time_put(out, value);
}

static void put_value(struct rqlite_answer *a, struct span value)
{
	struct span base64;

	if (!span_is_blob(value, &base64)) {
		span_put_plain(a->out, value);
	} else if (a->request->blob_array) {
		put_byte_array(a->out, base64);
	} else {
		buf_put_u8(a->out, '"');
		span_put(a->out, base64);
		buf_put_u8(a->out, '"');
	}
}

void rqlite_answer_put_row(struct rqlite_answer *a, const struct answer_result *result, struct span row)
{
	struct span values = span_inside(row), types = span_inside(span_of(&result->types)), key = row, type, value;
	size_t i;

	if (a->request->queue)
		return;
	if (!a->in_rows) {
		open_result(a);
		put_head(a, result, row);
		put_key(a, a->request->associative ? "rows" : "values");
	}
	buf_put_u8(a->out, a->in_rows ? ',' : '[');
	a->in_rows = true;
	buf_put_u8(a->out, a->request->associative ? '{' : '[');
	for (i = 0; next_value(a, &values, &key, &value); i++) {
		put_item_start(a, i, key);
		if (!a->types_matter || !span_next(&types, &type) || !put_by_type(a->out, value, type))
			put_value(a, value);
	}
	buf_put_u8(a->out, a->request->associative ? '}' : ']');
}

/* ---- results */

/* Leaves a result open that takes further members. */
static void end_rows(struct rqlite_answer *a)
{
	if (a->in_rows)
		buf_put_u8(a->out, ']');
	else
		open_result(a);
	a->in_rows = false;
}

static void put_no_rows(struct rqlite_answer *a, const struct answer_result *result)
{
	const struct buf no_row = {0};
	bool has_columns = result->columns.len > 0;

	if (has_columns)
		put_head(a, result, span_of(&no_row));
	if (a->request->associative) {
		put_key(a, "rows");
		buf_puts(a->out, has_columns || a->request->endpoint == RQLITE_QUERY ? "[]" : "null");
	}
}

void rqlite_answer_put_result(struct rqlite_answer *a, const struct answer_result *result, uint64_t elapsed_us)
{
	if (a->request->queue)
		return;
	end_rows(a);
	if (result->row_count == 0)
		put_no_rows(a, result);
	put_unless_zero(a, "last_insert_id", result->last_insert_id);
	put_unless_zero(a, "rows_affected", result->rows_affected);
	put_time(a, elapsed_us);
}

/* SQLite's extended result code; SQLITE_OK: the error is none of SQLite's. */
static int sqlite_code_of(const struct query_error *error)
{
	switch (error->code) {
	case QUERY_CONSTRAINT:
		return SQLITE_CONSTRAINT | error->constraint << 8;
	case QUERY_SQL_ERROR:
		return message_is(error->message, MESSAGE_DATATYPE_MISMATCH) ? SQLITE_MISMATCH : SQLITE_ERROR;
	case QUERY_FORBIDDEN:
		return SQLITE_AUTH;
	case QUERY_TOO_LARGE:
		return SQLITE_TOOBIG;
	default:
		return SQLITE_OK;
	}
}

static void put_error_members(struct rqlite_answer *a, const struct query_error *error)
{
	int code = sqlite_code_of(error);

	put_key(a, "error");
	json_put_string(a->out, error->message, strlen(error->message));
	buf_puts(a->out, ",\"error_v2\":{\"message\":");
	json_put_string(a->out, error->message, strlen(error->message));
	if (code != SQLITE_OK)
		buf_printf(a->out, ",\"sqlite\":{\"code\":%d,\"extended_code\":%d}", code & 0xFF, code);
	buf_put_u8(a->out, '}');
	answer_put_error_outcome(a->out, error->outcome_unknown);
}

void rqlite_answer_put_error(struct rqlite_answer *a, const struct query_error *error)
{
	end_rows(a);
	put_error_members(a, error);
}

void rqlite_answer_put_late_error(struct rqlite_answer *a, const struct query_error *error)
{
	if (a->request->queue)
		open_result(a);
	assert(a->result_count > 0 && !a->in_rows);
	put_error_members(a, error);
}

/* ---- the answer */

void rqlite_answer_begin(struct rqlite_answer *a, const struct rqlite_request *request, struct buf *out)
{
	*a = (struct rqlite_answer){.request = request, .out = out};
	buf_puts(out, "{\"results\":[");
}

void rqlite_answer_end(struct rqlite_answer *a, uint64_t lsn, uint64_t elapsed_us)
{
	buf_puts(a->out, a->result_count > 0 ? "}]" : "]");
	a->has_member = true;
	if (a->request->queue)
		put_unless_zero(a, "sequence_number", (int64_t)lsn);
	if (a->request->raft_index)
		put_unless_zero(a, "raft_index", (int64_t)lsn);
	put_time(a, elapsed_us);
	buf_puts(a->out, "}\n");
}
