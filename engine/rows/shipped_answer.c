/* shipped_answer.c - see shipped_answer.h. */
#include "engine/rows/shipped_answer.h"

#include <string.h>

#define OK_FIRST "{\"status\":\"ok\","

void shipped_answer_init(struct shipped_answer *a, const struct query_request *query, size_t statements, bool writes)
{
	*a = (struct shipped_answer){.end = ROWS_MORE,
				     .format = query->format,
				     .integer_texts = query->integer_texts,
				     .writes = writes,
				     .has_results = query->from_statements || statements > 1,
				     .statements = statements};
	if (a->format != QUERY_NDJSON)
		buf_puts(&a->out, OK_FIRST);
	a->whole = a->out.len;
}

void shipped_answer_fini(struct shipped_answer *a)
{
	rows_reader_free(a->reader);
	result_shape_fini(&a->shape);
	buf_fini(&a->out);
}

static void break_answer(struct shipped_answer *a, enum query_code code, const char *why)
{
	a->end = ROWS_BROKEN;
	query_error_set(&a->error, code, "%s", why);
}

void shipped_answer_begin(struct shipped_answer *a, int http_status, const char *content_type)
{
	const struct rows_reader_options options = {.writes = a->writes};
	struct errmsg em = {0};
	enum db_err err = rows_reader_create(&a->reader, http_status, content_type, &options, &em);

	if (err != DB_OK)
		break_answer(a, err == DB_NOMEM ? QUERY_INTERNAL : QUERY_REMOTE_ERROR, em.text);
}

void shipped_answer_feed(struct shipped_answer *a, const void *bytes, size_t len)
{
	(void)rows_reader_feed(a->reader, bytes, len); /* out of memory: rows_reader_next() says so */
}

/* ---- what is read becomes JSON */

static void end_result(struct shipped_answer *a)
{
	if (!a->in_result || a->format == QUERY_NDJSON)
		return;
	buf_puts(&a->out, "],\"row_count\":");
	json_put_int(&a->out, (int64_t)a->rows);
	buf_puts(&a->out, a->has_results ? "}" : "");
}

static void begin_result(struct shipped_answer *a)
{
	end_result(a);
	result_shape_fini(&a->shape);
	if (!rows_reader_make_shape(a->reader, a->format, &a->shape))
		a->out.failed = true;
	a->shape.integer_texts = a->integer_texts;
	if (a->format != QUERY_NDJSON) {
		if (a->has_results)
			buf_puts(&a->out, a->in_result ? ",{" : "\"results\":[{");
		buf_put(&a->out, a->shape.head.data, a->shape.head.len);
	}
	a->in_result = true;
	a->rows = 0;
}

static void end_answer(struct shipped_answer *a)
{
	const char *written;
	size_t len;

	a->end = ROWS_DONE;
	if (a->writes) {
		written = rows_reader_written(a->reader, &len);
		buf_put(&a->out, written, len);
		return;
	}
	end_result(a);
	if (a->has_results && a->format != QUERY_NDJSON)
		buf_puts(&a->out, "]");
	a->in_result = a->out.failed; /* then its end is missing */
}

static void take_event(struct shipped_answer *a, enum rows_event event)
{
	size_t results = rows_reader_result_count(a->reader);

	if (!a->writes && (results > a->statements || (event == ROWS_DONE && results < a->statements)))
		break_answer(a, QUERY_REMOTE_ERROR,
			     "its answer is damaged: it does not have one result for each statement");
	else if (event == ROWS_RESULT)
		begin_result(a);
	else if (event == ROWS_ROW)
		result_put_values(&a->out, &a->shape, a->format, a->rows++, rows_reader_values(a->reader));
	else if (event == ROWS_DONE)
		end_answer(a);
	else
		a->end = event;
	if (a->out.failed)
		break_answer(a, QUERY_INTERNAL, "out of memory for its answer");
	else
		a->whole = a->out.len;
}

bool shipped_answer_read(struct shipped_answer *a, size_t enough)
{
	enum rows_event event;
	bool some = false;

	while (a->reader != NULL && a->end == ROWS_MORE && a->out.len <= enough) {
		event = rows_reader_next(a->reader, &a->error);
		if (event == ROWS_MORE)
			break;
		take_event(a, event);
		some = true;
	}
	return some;
}

/* ---- what is sent */

void shipped_answer_put_status_last(struct shipped_answer *a)
{
	const size_t cut = sizeof(OK_FIRST) - 2; /* all but a brace */

	if (a->format == QUERY_NDJSON || a->out.failed)
		return;
	a->out.len -= cut;
	a->whole -= cut;
	memmove(a->out.data, a->out.data + cut, a->out.len);
	a->out.data[0] = '{';
}

void shipped_answer_sent(struct shipped_answer *a)
{
	buf_clear(&a->out);
	a->whole = 0;
}

void shipped_answer_break_off(struct shipped_answer *a, const struct query_error *error)
{
	a->out.failed = false;
	a->out.len = a->whole;
	if (a->format == QUERY_NDJSON) {
		answer_put_error(&a->out, error);
		return;
	}
	if (a->in_result)
		buf_puts(&a->out, a->has_results ? "]}]" : "]");
	buf_puts(&a->out, ",");
	answer_put_error_fields(&a->out, error);
	buf_puts(&a->out, "}\n");
}
