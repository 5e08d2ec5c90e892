/* reply.c - see reply.h. */
#include "shell/client/reply.h"

#include <errno.h>
#include <stdlib.h>

static bool end_result(struct reply *r)
{
	bool was_open = r->in_result;

	r->in_result = false;
	return !was_open || r->sink.end(r->sink.arg, 0);
}

static bool begin_result(struct reply *r)
{
	size_t count = rows_reader_column_count(r->typed);
	const char **names = calloc(count + 1, sizeof(*names));
	bool ok = names != NULL && end_result(r);

	for (size_t i = 0; ok && i < count; i++)
		names[i] = rows_reader_column_name(r->typed, i);
	r->in_result = true;
	ok = ok && (count == 0 || r->sink.columns(r->sink.arg, names, count));
	free(names);
	return ok;
}

/* Delivers all typed rows that have come. */
static bool drain(struct reply *r)
{
	for (bool ok = true; ok;) {
		r->last_event = rows_reader_next(r->typed, r->error);
		if (r->last_event == ROWS_ROW)
			ok = r->sink.row(r->sink.arg, rows_reader_values(r->typed), rows_reader_column_count(r->typed));
		else if (r->last_event == ROWS_RESULT)
			ok = begin_result(r);
		else
			return r->last_event == ROWS_MORE || (r->last_event == ROWS_DONE && end_result(r));
	}
	return false;
}

static bool on_body(struct exchange *x, const void *bytes, size_t len)
{
	struct reply *r = x->arg;

	if (r->file != NULL && x->http_status == 200) {
		if (fwrite(bytes, 1, len, r->file) == len)
			return true;
		query_error_set(&r->json.error, QUERY_INTERNAL, "cannot write: %s", strerror(errno));
		return false;
	}
	if (x->content_type == NULL || strcmp(x->content_type, TYPED_ROWS_TYPE) != 0)
		return json_answer_feed(&r->json, bytes, len);
	if (r->typed == NULL &&
	    rows_reader_create(&r->typed, (int)x->http_status, x->content_type, NULL, NULL) != DB_OK)
		return false;
	return rows_reader_feed(r->typed, bytes, len) == DB_OK && drain(r);
}

static bool finish(struct reply *r)
{
	if (r->typed == NULL)
		return r->file != NULL || (r->json.framer.is_complete && r->json.recognized);
	rows_reader_finish(r->typed);
	return drain(r);
}

/* Proxies send JSON with a code too. */
static bool has_own_error(const struct json_answer *a, long http_status)
{
	return a->error.code != QUERY_OK &&
	       (http_status == 200 || (a->has_error_status && query_code_http_status(a->error.code) == http_status));
}

/* A proxy's 502 or 504 can have exactly our format. A node's own looks the same if a proxy has removed the header. */
static bool may_be_from_proxy(const struct exchange *x)
{
	return (x->http_status == 502 || x->http_status == 504) && !x->has_request_id;
}

/* The proxy may have forwarded the request before it sent this error, so no status proves that nothing was executed. */
static enum reply_end judge_foreign(const struct exchange *x, struct query_error *error)
{
	if (x->http_status == 413 || x->http_status == 429)
		query_error_set(error, QUERY_REMOTE_ERROR, "a proxy at %s refuses %s (HTTP status %ld)", x->url,
				x->http_status == 413 ? "so large a request" : "so many requests", x->http_status);
	else
		query_error_set(error, QUERY_REMOTE_ERROR, "%s does not answer like Grizzly (HTTP status %ld)", x->url,
				x->http_status);
	return x->http_status >= 500 || x->http_status == 408 || x->http_status == 429 ? REPLY_LOST : REPLY_FOREIGN;
}

static enum reply_end judge(struct reply *r, const struct exchange *x, enum exchange_end end)
{
	if (end == EXCHANGE_INTERRUPTED) {
		query_error_set(r->error, QUERY_TIMEOUT, "interrupted");
		return REPLY_INTERRUPTED;
	}
	if (has_own_error(&r->json, x->http_status)) {
		*r->error = r->json.error;
		r->may_be_from_proxy = may_be_from_proxy(x);
		return REPLY_REFUSED;
	}
	if (end == EXCHANGE_WHOLE && x->http_status == 200 && finish(r))
		return REPLY_OK;
	if (r->last_event == ROWS_REFUSED)
		return REPLY_REFUSED;
	if (end == EXCHANGE_NOT_SENT || end == EXCHANGE_BROKEN) {
		query_error_set(r->error, QUERY_REMOTE_ERROR, "cannot reach %s: %s", x->url, x->why.text);
		return end == EXCHANGE_BROKEN ? REPLY_LOST : REPLY_NOT_SENT;
	}
	return judge_foreign(x, r->error);
}

enum reply_end reply_fetch(struct reply *r, struct connection *c, struct exchange *x, struct query_error *error)
{
	enum reply_end end;

	r->error = error;
	r->json.sink = &r->sink;
	x->on_body = on_body;
	x->arg = r;
	end = judge(r, x, exchange_run(c, x));
	r->lsn = r->last_event == ROWS_DONE ? rows_reader_lsn(r->typed) : r->json.lsn;
	rows_reader_free(r->typed);
	json_answer_fini(&r->json);
	return end;
}

bool reply_error_is_temporary(const struct query_error *error)
{
	return error->code == QUERY_NO_MASTER || error->code == QUERY_NO_QUORUM || error->code == QUERY_OVERLOADED ||
	       (error->outcome_unknown && error->code != QUERY_INTERNAL);
}
