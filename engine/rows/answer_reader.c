/*
 * answer_reader.c - see answer_reader.h.
 *
 * The keys of a result are the same whether it stands in "results" or in the answer itself, so the reader treats the
 * answer as one flat list of members, in which a closing brace ends a result.
 */
#include "engine/rows/answer_reader.h"

#include <stdlib.h>

#include "common/json/json_reader.h"

/* ---- values */

bool span_is_blob(struct span value, struct span *base64)
{
	struct span members = span_inside(value), key;

	if (*value.p != '{' || !span_next(&members, &key) || !span_is(key, "\"$blob\"") || !span_next(&members, base64))
		return false;
	*base64 = span_inside(*base64);
	return true;
}

void span_put_plain(struct buf *out, struct span value)
{
	if (span_is(value, "{\"$real\":\"inf\"}"))
		buf_puts(out, "1e999");
	else if (span_is(value, "{\"$real\":\"-inf\"}"))
		buf_puts(out, "-1e999");
	else
		span_put(out, value);
}

/* ---- members of the answer */

static int64_t integer_of(struct span value)
{
	char digits[24] = "";

	if (span_len(value) < sizeof(digits))
		memcpy(digits, value.p, span_len(value));
	return strtoll(digits, NULL, 10);
}

/* The response is this node's, so only its key reports an unknown outcome. The message may quote a table's name.
 * A NUL follows the key. */
static void take_error_member(struct query_error *error, struct span key, struct span value)
{
	struct json_reader json;
	bool outcome_unknown = error->outcome_unknown || (span_is(key, "outcome") && span_is(value, "\"unknown\""));

	json_reader_init(&json, value.p, span_len(value));
	if (json_reader_next(&json) && json.value.type == JSON_STRING)
		query_error_read_member(error, key.p, json.value.text, json.value.len);
	error->outcome_unknown = outcome_unknown;
	json_reader_fini(&json);
}

static void take_member(struct answer_reader *r, struct span key, struct span value)
{
	if (span_is(key, "row_count") || span_is(key, "rows_affected"))
		r->result_is_whole = true;
	if (span_is(key, "columns"))
		span_put(&r->result.columns, value);
	else if (span_is(key, "types"))
		span_put(&r->result.types, value);
	else if (span_is(key, "rows_affected"))
		r->result.rows_affected = r->result.total_changes = integer_of(value);
	else if (span_is(key, "total_changes"))
		r->result.total_changes = integer_of(value);
	else if (span_is(key, "inserts_zero"))
		r->result.inserts_zero = true;
	else if (span_is(key, "last_insert_id"))
		r->result.last_insert_id = integer_of(value);
	else if (span_is(key, "lsn"))
		r->lsn = (uint64_t)integer_of(value);
	else if (span_is(key, "status"))
		r->is_ok = span_is(value, "\"ok\"");
	else if (span_is(key, "statement"))
		r->error.statement = (int)integer_of(value);
	else if (span_is(key, "offset"))
		r->error.position = (unsigned)integer_of(value) + 1;
	else if (*value.p == '"' && !span_is(key, "node"))
		take_error_member(&r->error, key, value);
}

static void end_result(struct answer_reader *r)
{
	struct answer_result *result = &r->result;

	if (r->handler->on_result != NULL)
		r->handler->on_result(r->arg, result);
	r->result_is_whole = false;
	buf_clear(&result->columns);
	buf_clear(&result->types);
	*result =
	    (struct answer_result){.index = result->index + 1, .columns = result->columns, .types = result->types};
}

bool answer_enters(const char *key, bool is_element, char bracket)
{
	if (is_element)
		return bracket == '{' && strcmp(key, "results") == 0;
	if (bracket == '[')
		return strcmp(key, "results") == 0 || strcmp(key, "rows") == 0;
	return strcmp(key, "response") == 0 || strcmp(key, "result") == 0 || strcmp(key, "error") == 0;
}

static bool is_out_of_memory(const struct answer_reader *r)
{
	return r->framer.partial.failed || r->result.columns.failed || r->result.types.failed;
}

/* ---- the reader */

void answer_reader_init(struct answer_reader *r, const struct answer_handler *handler, void *arg)
{
	*r = (struct answer_reader){.error = {.statement = -1}, .handler = handler, .arg = arg};
}

void answer_reader_fini(struct answer_reader *r)
{
	json_framer_fini(&r->framer);
	buf_fini(&r->result.columns);
	buf_fini(&r->result.types);
}

void answer_reader_feed(struct answer_reader *r, const void *bytes, size_t len)
{
	struct span piece = {bytes, (const char *)bytes + len}, value;
	enum json_frame frame;

	while (!is_out_of_memory(r) &&
	       (frame = json_framer_next(&r->framer, answer_enters, &piece, &value)) > JSON_FRAME_INVALID) {
		const char *key = r->framer.key;

		if (frame == JSON_FRAME_MEMBER) {
			take_member(r, (struct span){key, key + strlen(key)}, value);
		} else if (frame == JSON_FRAME_ELEMENT && strcmp(key, "rows") == 0) {
			if (r->handler->on_row != NULL)
				r->handler->on_row(r->arg, &r->result, value);
			r->result.row_count++;
		} else if (frame == JSON_FRAME_OBJECT_END && r->result_is_whole && r->error.code == QUERY_OK) {
			end_result(r);
		}
	}
}

void answer_reader_finish(struct answer_reader *r, bool whole)
{
	if (is_out_of_memory(r))
		query_error_set(&r->error, QUERY_INTERNAL, "out of memory for the answer");
	else if (r->error.code == QUERY_OK && !(whole && r->framer.is_complete && r->is_ok))
		query_error_set(&r->error, QUERY_REMOTE_ERROR, "the answer broke off; a write may have been committed");
	else
		return;
	r->error.outcome_unknown = !r->only_reads;
}
