/* libsql_batch.c - see libsql_batch.h. A blob is {"base64":"…"}: without padding in answers, with or without in requests.
 */
#include "gateway/dialects/libsql_batch.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/api/request_options.h"
#include "gateway/dialects/entries.h"

struct batch {
	struct translation t;
	struct entries entries;
	size_t next;  /* the first entry without a result */
	bool in_rows; /* its result has begun */
};

/* ---- the request */

static void put_blob_param(struct buf *out, const struct json_value *base64)
{
	size_t len;

	buf_puts(out, "{\"$blob\":");
	json_put_string(out, base64->text, base64->len);
	if (out->failed)
		return;
	out->len--; /* the padding goes before the closing quote */
	for (len = base64->len; len % 4 != 0; len++)
		buf_put_u8(out, '=');
	buf_puts(out, "\"}");
}

static void put_param(struct buf *out, struct json_reader *json)
{
	if (json->value.type != JSON_OBJECT && json->value.type != JSON_ARRAY) {
		buf_put(out, json->text + json->from, json->to - json->from);
		return;
	}
	if (json->value.type == JSON_OBJECT && json_reader_next(json) && strcmp(json->key, "base64") == 0 &&
	    json->value.type == JSON_STRING) {
		put_blob_param(out, &json->value);
		if (!json_reader_next(json))
			return;
	}
	json_reader_refuse(json, "a parameter must be a number, a string, a boolean, null or {\"base64\": \"...\"}");
}

static void put_params(struct buf *out, struct json_reader *json)
{
	bool named = json->value.type == JSON_OBJECT;
	size_t count;

	buf_put_u8(out, named ? '{' : '[');
	for (count = 0; json_reader_next(json); count++) {
		if (count > 0)
			buf_put_u8(out, ',');
		if (named) {
			json_put_string(out, json->key, json->key_len);
			buf_put_u8(out, ':');
		}
		put_param(out, json);
	}
	buf_put_u8(out, named ? '}' : ']');
}

static void read_entry(struct entries *entries, struct json_reader *json)
{
	bool is_object = json->value.type == JSON_OBJECT;
	struct json_value sql = json->value;
	struct buf params = {0};

	while (is_object && json_reader_next(json)) {
		if (strcmp(json->key, "q") == 0)
			sql = json->value;
		if (strcmp(json->key, "params") != 0)
			json_reader_skip(json);
		else if (json->value.type == JSON_ARRAY || json->value.type == JSON_OBJECT)
			put_params(&params, json);
		else if (json->value.type != JSON_NULL)
			json_reader_refuse(json, "\"params\" must be an array or an object");
	}
	if (sql.type == JSON_STRING)
		entries_add(entries, sql.text, sql.len, params.len > 0 ? &params : NULL, NULL);
	else
		json_reader_refuse(json, "a statement is a string, or an object with the string \"q\"");
	entries->text.failed |= params.failed;
	buf_fini(&params);
}

static enum query_code read_body(struct entries *entries, const void *body, size_t len, struct query_error *error)
{
	struct json_reader json;
	enum query_code code;

	json_reader_init(&json, body, len);
	if (json_reader_next(&json) && json.value.type != JSON_OBJECT)
		json_reader_refuse(&json, "expected an object with \"statements\"");
	while (json_reader_next(&json)) {
		if (strcmp(json.key, "statements") == 0 && json.value.type == JSON_ARRAY) {
			while (json_reader_next(&json))
				read_entry(entries, &json);
		} else if (strcmp(json.key, "sql") == 0) {
			json_reader_refuse(&json, "send a request with \"sql\" to /query");
		} else if (strcmp(json.key, "as_of") == 0) {
			json_reader_refuse(&json, OPTIONS_NO_AS_OF);
		} else {
			json_reader_skip(&json);
		}
	}
	code = entries_check(entries, &json.error, error);
	json_reader_fini(&json);
	return code;
}

static void put_query(void *arg, struct buf *body)
{
	const struct batch *b = arg;

	entries_put_query(&b->entries, body, 0, b->entries.count);
	buf_put_u8(body, '}');
}

/* ---- the answer */

/* Begins the result unless it has begun. False: it is of a statement in the middle of an entry, and is not shown. */
static bool open_result(struct batch *b, const struct answer_result *result)
{
	struct buf *out = &b->t.out;

	if (b->next == b->entries.count || result->index != entries_last_statement(&b->entries, 0, b->next))
		return false;
	if (!b->in_rows) {
		buf_puts(out, b->next > 0 ? "," : "[");
		buf_puts(out, "{\"results\":{\"columns\":[");
		span_put(out, span_inside(span_of(&result->columns)));
		buf_puts(out, "],\"rows\":[");
	}
	b->in_rows = true;
	return true;
}

static void put_value(struct buf *out, struct span value)
{
	struct span base64;

	if (!span_is_blob(value, &base64)) {
		span_put_plain(out, value);
		return;
	}
	while (base64.end > base64.p && base64.end[-1] == '=')
		base64.end--;
	buf_puts(out, "{\"base64\":\"");
	span_put(out, base64);
	buf_puts(out, "\"}");
}

static void on_row(void *arg, const struct answer_result *result, struct span row)
{
	struct batch *b = arg;
	struct span values = span_inside(row), value;
	const char *comma;

	if (!open_result(b, result))
		return;
	buf_puts(&b->t.out, result->row_count > 0 ? ",[" : "[");
	for (comma = ""; span_next(&values, &value); comma = ",") {
		buf_puts(&b->t.out, comma);
		put_value(&b->t.out, value);
	}
	buf_put_u8(&b->t.out, ']');
}

static void on_result(void *arg, const struct answer_result *result)
{
	struct batch *b = arg;

	if (!open_result(b, result))
		return;
	buf_printf(&b->t.out, "],\"rows_read\":%" PRIu64 ",\"rows_written\":%" PRId64 "}}", result->row_count,
		   result->rows_affected);
	b->in_rows = false;
	b->next++;
}

/* In an answer whose beginning has been sent, the error is part of the last result. */
static void fail(struct batch *b, const struct query_error *error)
{
	if (!b->t.has_sent) {
		translation_refuse(&b->t, error);
		return;
	}
	buf_puts(&b->t.out, b->in_rows ? "]},\"error\":" : ",{\"error\":");
	json_put_string(&b->t.out, error->message, strlen(error->message));
	answer_put_error_outcome(&b->t.out, error->outcome_unknown);
	buf_puts(&b->t.out, "}]\n");
}

static void on_end(void *arg, const struct query_error *error, uint64_t)
{
	struct batch *b = arg;

	b->t.is_done = true;
	if (error->code != QUERY_OK)
		fail(b, error);
	else if (b->next < b->entries.count)
		fail(b, &translation_lacks_result);
	else
		buf_puts(&b->t.out, "]\n");
}

/* ---- life */

static void destroy(void *arg)
{
	struct batch *b = arg;

	entries_fini(&b->entries);
	buf_fini(&b->t.out);
	free(b);
}

struct translation *libsql_batch_translate(const void *body, size_t len, size_t statements_max)
{
	static const struct dialect dialect = {put_query, {on_row, on_result}, on_end, destroy};
	struct batch *b = calloc(1, sizeof(*b));
	struct query_error error;

	if (b == NULL)
		return NULL;
	b->t = (struct translation){.dialect = &dialect, .role_max = AUTH_ADMIN, .status = 200};
	b->entries.statements_max = statements_max;
	if (read_body(&b->entries, body, len, &error) != QUERY_OK)
		translation_refuse(&b->t, &error);
	b->t.only_reads = !b->entries.may_write;
	return &b->t;
}
