/*
 * rows_json.c - see rows_form.h: answers as JSON, which are errors and what is answered to writes.
 *
 * Both are bounded in size, so they are parsed when they have come whole. A write is asked for in our client's format,
 * and the text between the status and the LSN of its answer is passed on as it is. Nodes go on answering writes with
 * JSON: a receipt keeps that text, and whoever sends the write again gets it (engine/query/idempotency/receipts.h).
 */
#include <stdio.h>
#include <string.h>

#include "common/json/json_reader.h"
#include "engine/rows/rows_form.h"

#define ERROR_BYTES_MAX   ((size_t)64 << 10)
#define WRITTEN_BYTES_MAX ((size_t)65 << 20) /* 64 MiB of rows (query_conn_options), and what stands around them */
#define BEFORE_RESULTS    "{\"status\":\"ok\","
#define BEHIND_RESULTS    ",\"lsn\":"

static bool key_is(const struct json_reader *j, const char *key)
{
	return strcmp(j->key, key) == 0;
}

/* A member of the object that one statement's result is. */
static void take_result_member(struct rows_reader *r, struct json_reader *j)
{
	if (key_is(j, "row_count") && j->value.type == JSON_INTEGER)
		r->rows += (uint64_t)j->value.integer;
	else
		json_reader_skip(j);
}

static void take_results(struct rows_reader *r, struct json_reader *j)
{
	while (json_reader_next(j)) {
		if (j->value.type != JSON_OBJECT)
			json_reader_refuse(j, "a result is not an object");
		while (json_reader_next(j))
			take_result_member(r, j);
	}
}

/* The LSN and all behind it is replaced by our own end of the answer. */
static void take_lsn(struct rows_reader *r, struct json_reader *j)
{
	const size_t before = sizeof(BEFORE_RESULTS) - 1, behind = sizeof(BEHIND_RESULTS) - 1;

	if (j->from <= before + behind || memcmp(r->in.data, BEFORE_RESULTS, before) != 0 ||
	    memcmp(r->in.data + j->from - behind, BEHIND_RESULTS, behind) != 0)
		return; /* it is no answer to a write */
	r->written_from = before;
	r->written_to = j->from - behind;
	r->lsn = (uint64_t)j->value.integer;
}

/* True: the answer is an error. */
static bool take_answer(struct rows_reader *r, struct json_reader *j)
{
	bool is_error = false;

	while (json_reader_next(j)) {
		bool is_text = j->value.type == JSON_STRING;

		if (key_is(j, "status") && is_text)
			is_error = strcmp(j->value.text, "error") == 0;
		else if (is_text)
			query_error_read_member(&r->error, j->key, j->value.text, j->value.len);
		else if (key_is(j, "statement") && j->value.type == JSON_INTEGER)
			r->error.statement = (int)j->value.integer;
		else if (key_is(j, "lsn") && j->value.type == JSON_INTEGER)
			take_lsn(r, j);
		else if (key_is(j, "results") && j->value.type == JSON_ARRAY)
			take_results(r, j);
		else
			take_result_member(r, j);
	}
	return is_error;
}

enum rows_event rows_json_next(struct rows_reader *r)
{
	enum rows_event event;
	struct json_reader j;
	char why[40];
	bool is_error;

	if (r->in.len > (r->options.writes ? WRITTEN_BYTES_MAX : ERROR_BYTES_MAX))
		return rows_broken(r, "it is JSON, and too long");
	if (!r->finished)
		return ROWS_MORE;
	if (r->in.len == 0) {
		snprintf(why, sizeof(why), "HTTP %d without a body", r->http_status);
		return rows_broken(r, why);
	}
	r->error.code = QUERY_INTERNAL; /* of an error that names none */
	json_reader_init(&j, r->in.data, r->in.len);
	if (json_reader_next(&j) && j.value.type != JSON_OBJECT)
		json_reader_refuse(&j, "it is not an object");
	is_error = take_answer(r, &j);
	if (j.error.err == DB_NOMEM)
		event = rows_no_memory(r);
	else if (j.error.err != DB_OK)
		event = rows_broken(r, j.error.text);
	else if (!is_error && (!r->options.writes || r->written_to == 0))
		event = rows_broken(r, "it is JSON, and neither an error nor an answer to a write");
	else
		event = rows_ended(r, is_error);
	json_reader_fini(&j);
	return event;
}
