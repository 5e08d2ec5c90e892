/* step_answer.c - see step_answer.h. */
#include "engine/hrana/step_answer.h"

#include <math.h>
#include <string.h>

#include "common/base/clock.h"

#define USUAL_BYTES 1000
#define NO_REPLAY   ",\"replay\":false"

void step_answer_init(struct step_answer *a, const struct pipeline *pipeline)
{
	*a = (struct step_answer){.pipeline = pipeline};
	if (buf_reserve(&a->out, USUAL_BYTES) && pipeline->form < FORM_CURSOR)
		buf_puts(&a->out, "{\"results\":[");
}

void step_answer_fini(struct step_answer *a)
{
	buf_fini(&a->out);
	buf_fini(&a->replay_value);
	buf_fini(&a->warning);
}

struct answer_mark step_answer_mark(const struct step_answer *a)
{
	return (struct answer_mark){a->sent_bytes + a->out.len, a->rows};
}

bool step_answer_take_back(struct step_answer *a, struct answer_mark mark)
{
	if (mark.bytes < a->sent_bytes)
		return false;
	a->out.len = (size_t)(mark.bytes - a->sent_bytes);
	a->rows = mark.rows;
	return true;
}

/* ---- pieces */

static void put_text(struct buf *out, const char *text)
{
	if (text == NULL)
		buf_puts(out, "null");
	else
		json_put_string(out, text, strlen(text));
}

static void begin_error(struct buf *out, const char *code, const char *message, bool outcome_unknown)
{
	buf_puts(out, "{\"message\":");
	put_text(out, message != NULL ? message : "out of memory");
	buf_puts(out, ",\"code\":");
	put_text(out, code);
	answer_put_error_outcome(out, outcome_unknown);
}

static void put_step_error(struct buf *out, const struct pipeline_step *s)
{
	begin_error(out, s->error_code, s->error_message, s->outcome_unknown);
	/* Clients need none of the other reasons for a step. */
	if (s->reason == QUERY_REASON_REQUEST_ID || s->reason >= QUERY_REASON_KEY_REUSED)
		answer_put_error_reason(out, s->reason);
	answer_put_error_offset(out, s->error_position);
	answer_put_error_constraint(out, s->constraint);
	if (s->needs_no_replay)
		buf_puts(out, NO_REPLAY);
	buf_puts(out, "}");
}

static void put_columns(struct buf *out, const struct result_columns *columns)
{
	size_t i;

	buf_puts(out, "[");
	for (i = 0; i < columns->count; i++) {
		buf_puts(out, i > 0 ? ",{\"name\":" : "{\"name\":");
		put_text(out, columns->name(columns->from, i));
		if (columns->type != NULL) {
			buf_puts(out, ",\"decltype\":");
			put_text(out, columns->type(columns->from, i));
		}
		buf_puts(out, "}");
	}
	buf_puts(out, "]");
}

/* The comma before a step that is not the first of its list. */
static void separate(struct step_answer *a, size_t step)
{
	const struct pipeline_step *s = &a->pipeline->steps[step];

	if (step > (s->kind == STEP_OF_BATCH ? s->batch + 1 : 0))
		buf_puts(&a->out, ",");
}

static void begin_response(struct step_answer *a, size_t step)
{
	separate(a, step);
	buf_puts(&a->out, "{\"type\":\"ok\",\"response\":{\"type\":\"");
	buf_puts(&a->out, step_kind_name(a->pipeline->steps[step].kind));
	buf_puts(&a->out, "\"");
}

/* Begins a response, up to the value of its "result". */
static void begin_response_result(struct step_answer *a, size_t step)
{
	if (!pipeline_is_v1(a->pipeline))
		begin_response(a, step);
	buf_puts(&a->out, pipeline_is_v1(a->pipeline) ? "{\"result\":" : ",\"result\":");
}

static void end_response(struct step_answer *a)
{
	buf_puts(&a->out, pipeline_is_v1(a->pipeline) ? "}\n" : "}}");
}

/* ---- results */

void step_answer_begin_result(struct step_answer *a, size_t step, const struct result_columns *columns)
{
	a->rows_before = a->rows;
	if (pipeline_is_cursor(a->pipeline)) {
		buf_printf(&a->out, "{\"type\":\"step_begin\",\"step\":%zu,\"cols\":", step - 1);
	} else if (a->pipeline->steps[step].kind == STEP_EXECUTE) {
		begin_response_result(a, step);
		buf_puts(&a->out, "{\"cols\":");
	} else {
		separate(a, step);
		buf_puts(&a->out, "{\"cols\":");
	}
	put_columns(&a->out, columns);
	buf_puts(&a->out, pipeline_is_cursor(a->pipeline) ? "}\n" : ",\"rows\":[");
}

void step_answer_begin_row(struct step_answer *a)
{
	const bool is_first = a->rows++ == a->rows_before;

	if (a->pipeline->wants_plain_rows)
		buf_put_u8(&a->out, '[');
	else if (pipeline_is_cursor(a->pipeline))
		buf_puts(&a->out, "{\"type\":\"row\",\"row\":[");
	else
		buf_puts(&a->out, is_first ? "[" : ",[");
}

static void put_plain_value(struct buf *out, const struct query_value *v)
{
	if (v->type == QUERY_REAL && isinf(v->real))
		buf_puts(out, v->real > 0 ? "1e999" : "-1e999");
	else
		json_put_value(out, v);
}

static void put_tagged_value(struct buf *out, const struct query_value *v)
{
	switch (v->type) {
	case QUERY_NULL:
		buf_puts(out, "{\"type\":\"null\"");
		break;
	case QUERY_INTEGER:
		buf_puts(out, "{\"type\":\"integer\",\"value\":\"");
		json_put_int(out, v->integer);
		buf_puts(out, "\"");
		break;
	case QUERY_REAL:
		buf_puts(out, "{\"type\":\"float\",\"value\":");
		put_plain_value(out, v);
		break;
	case QUERY_TEXT:
		buf_puts(out, "{\"type\":\"text\",\"value\":");
		json_put_string(out, v->data.bytes, v->data.len);
		break;
	case QUERY_BLOB:
		buf_puts(out, "{\"type\":\"blob\",\"base64\":");
		json_put_base64(out, v->data.bytes, v->data.len);
		break;
	}
	buf_puts(out, "}");
}

void step_answer_end_row(struct step_answer *a)
{
	if (a->pipeline->wants_plain_rows)
		buf_puts(&a->out, "]\n");
	else
		buf_puts(&a->out, pipeline_is_cursor(a->pipeline) ? "]}\n" : "]");
}

void step_answer_put_row(struct step_answer *a, const struct query_value *values, size_t count)
{
	step_answer_begin_row(a);
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buf_put_u8(&a->out, ',');
		if (a->pipeline->wants_plain_rows)
			put_plain_value(&a->out, &values[i]);
		else
			put_tagged_value(&a->out, &values[i]);
	}
	step_answer_end_row(a);
}

/* Hrana 3 requires these members, and PHP's turso-client-http needs them on /v2. */
static void put_statistics(struct step_answer *a, int64_t changes)
{
	uint64_t elapsed_us = clock_mono_us() - a->started_us;

	buf_puts(&a->out, ",\"rows_read\":");
	json_put_int(&a->out, (int64_t)(a->rows - a->rows_before));
	buf_puts(&a->out, ",\"rows_written\":");
	json_put_int(&a->out, changes);
	buf_puts(&a->out, ",\"query_duration_ms\":");
	json_put_int(&a->out, (int64_t)(elapsed_us / 1000));
	buf_puts(&a->out, ".");
	for (unsigned unit = 100; unit > 0; unit /= 10)
		buf_put_u8(&a->out, (uint8_t)('0' + elapsed_us / unit % 10));
}

/* Appends a member unless its text is empty, and clears the text. */
static void put_optional(struct step_answer *a, const char *key, struct buf *text)
{
	if (text->len > 0) {
		buf_printf(&a->out, ",\"%s\":", key);
		json_put_string(&a->out, (const char *)text->data, text->len);
	}
	a->out.failed |= text->failed;
	text->len = 0;
}

void step_answer_end_result(struct step_answer *a, size_t step, int64_t changes, const int64_t *last_rowid)
{
	a->last_rows = changes > 0 ? (uint64_t)changes : a->rows - a->rows_before;
	buf_puts(&a->out, pipeline_is_cursor(a->pipeline) ? "{\"type\":\"step_end\"" : "]");
	buf_puts(&a->out, ",\"affected_row_count\":");
	json_put_int(&a->out, changes);
	if (a->pipeline->form < FORM_CURSOR)
		put_statistics(a, changes);
	if (a->needs_no_replay)
		buf_puts(&a->out, NO_REPLAY);
	a->needs_no_replay = false;
	put_optional(a, "replay", &a->replay_value);
	put_optional(a, "warning", &a->warning);
	if (last_rowid == NULL) {
		buf_puts(&a->out, ",\"last_insert_rowid\":null}");
	} else {
		buf_puts(&a->out, ",\"last_insert_rowid\":\"");
		json_put_int(&a->out, *last_rowid);
		buf_puts(&a->out, "\"}");
	}
	if (pipeline_is_cursor(a->pipeline))
		buf_puts(&a->out, "\n");
	else if (a->pipeline->steps[step].kind == STEP_EXECUTE)
		end_response(a);
}

void step_answer_put_description(struct step_answer *a, size_t step, const struct description *d)
{
	begin_response(a, step);
	buf_puts(&a->out, ",\"result\":{\"params\":");
	put_columns(&a->out, &d->params);
	buf_puts(&a->out, ",\"cols\":");
	put_columns(&a->out, &d->columns);
	buf_printf(&a->out, ",\"is_explain\":%s,\"is_readonly\":%s}}}", d->is_explain ? "true" : "false",
		   d->is_readonly ? "true" : "false");
}

/* ---- steps without a result */

static void end_batch(struct step_answer *a, size_t end)
{
	const struct pipeline_step *steps = a->pipeline->steps;
	size_t i;

	buf_puts(&a->out, "],\"step_errors\":[");
	for (i = steps[end].batch + 1; i < end; i++) {
		separate(a, i);
		if (steps[i].outcome == STEP_FAILED)
			put_step_error(&a->out, &steps[i]);
		else
			buf_puts(&a->out, "null");
	}
	buf_puts(&a->out, "]}");
	end_response(a);
}

void step_answer_put_outcome(struct step_answer *a, size_t step, bool is_autocommit)
{
	const struct pipeline_step *s = &a->pipeline->steps[step];

	if (pipeline_is_cursor(a->pipeline)) {
		if (s->outcome != STEP_FAILED)
			return;
		buf_printf(&a->out, "{\"type\":\"step_error\",\"step\":%zu,\"error\":", step - 1);
		put_step_error(&a->out, s);
		buf_puts(&a->out, "}\n");
	} else if (s->kind == STEP_BATCH_END) {
		end_batch(a, step);
	} else if (s->kind == STEP_OF_BATCH) {
		separate(a, step);
		buf_puts(&a->out, "null");
	} else if (s->kind == STEP_BATCH) {
		begin_response_result(a, step);
		buf_puts(&a->out, "{\"step_results\":[");
	} else if (pipeline_is_v1(a->pipeline)) {
		if (s->outcome == STEP_FAILED)
			put_step_error(&a->out, s);
	} else if (s->outcome == STEP_FAILED) {
		separate(a, step);
		buf_puts(&a->out, "{\"type\":\"error\",\"error\":");
		put_step_error(&a->out, s);
		buf_puts(&a->out, "}");
	} else {
		begin_response(a, step);
		if (s->kind == STEP_GET_AUTOCOMMIT)
			buf_puts(&a->out, is_autocommit ? ",\"is_autocommit\":true" : ",\"is_autocommit\":false");
		end_response(a);
	}
}

/* ---- ends */

void step_answer_put_baton(struct step_answer *a, const char *baton, unsigned bucket)
{
	struct buf lines = {0};

	if (pipeline_is_v1(a->pipeline))
		return;
	if (pipeline_is_cursor(a->pipeline)) {
		lines = a->out;
		a->out = (struct buf){.failed = lines.failed};
	}
	buf_puts(&a->out, pipeline_is_cursor(a->pipeline) ? "{\"baton\":" : "],\"baton\":");
	put_text(&a->out, baton);
	buf_puts(&a->out, ",\"base_url\":null");
	if (bucket != 0)
		buf_printf(&a->out, ",\"" DECIDER_BUCKET_MEMBER "\":%u", bucket);
	buf_puts(&a->out, "}\n");
	buf_put(&a->out, lines.data, lines.len);
	buf_fini(&lines);
}

void step_answer_end_cursor(struct step_answer *a)
{
	buf_puts(&a->out, "{\"type\":\"replication_index\",\"replication_index\":null}\n");
}

const char *step_answer_code_of(const struct query_error *error)
{
	return error->code == QUERY_STREAM_EXPIRED && error->outcome_unknown ? "STREAM_NOT_FOUND"
									     : query_code_name(error->code);
}

void step_answer_put_cursor_error(struct buf *out, const struct query_error *error)
{
	buf_puts(out, "{\"type\":\"error\",\"error\":");
	begin_error(out, step_answer_code_of(error), error->message, error->outcome_unknown);
	buf_puts(out, "}}\n");
}
