/* hrana.c - see hrana.h: a request's arrival, its stream, and its answer. */
#include "gateway/hrana/hrana.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "gateway/parsed_size.h"

#define CONCURRENT_PREFIX "/concurrent/"

#define STREAM_GONE                                                                                                    \
	"the stream has expired, and its transaction was undone: it was idle for too long, the master has changed, "   \
	"or the baton was used before. Its temporary tables and stored SQL are gone; send ROLLBACK to go on"

static struct streams *streams_of(const struct hrana *h)
{
	return h->req->worker->frontend->streams;
}

static const char *content_type_of(const struct hrana *h)
{
	return pipeline_is_cursor(&h->pipeline) ? "application/x-ndjson" : "application/json";
}

/* ---- arrival */

/* NULL: out of memory. */
static struct hrana *hrana_create(struct http_request *http)
{
	const char *timeout_ms = http_request_header(http, FORWARDED_TIMEOUT_HEADER);
	struct front_request *req = calloc(1, sizeof(*req));
	struct query_request *query = calloc(1, sizeof(*query));
	struct hrana *h = calloc(1, sizeof(*h));

	if (req == NULL || query == NULL || h == NULL) {
		free(req);
		free(query);
		free(h);
		return NULL;
	}
	front_request_init(req, http, timeout_ms != NULL ? strtoull(timeout_ms, NULL, 10) : 0);
	req->kind = REQUEST_STREAM;
	req->query = query;
	req->hrana = h;
	query->role = http_request_limited_role(http);
	front_request_begin_activity(req);
	query->statements = h->samples;
	snprintf(query->trace_id, sizeof(query->trace_id), "%s", http_request_id(http));
	h->req = req;
	return h;
}

static enum pipeline_form form_of(const char *path)
{
	if (strstr(path, "/v2/") != NULL)
		return FORM_V2_PIPELINE;
	if (strstr(path, "/v1/") != NULL)
		return strstr(path, "/batch") != NULL ? FORM_V1_BATCH : FORM_V1_EXECUTE;
	return strstr(path, "/cursor") != NULL ? FORM_CURSOR : FORM_V3_PIPELINE;
}

void frontend_on_hrana(void *arg, struct http_request *http)
{
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	const struct cluster_config *config = frontend_get_options(w->frontend)->config;
	const struct query_request_limits limits = {config->query.sql_length_max, config->query.statements_max};
	const char *path = http_request_path(http);
	struct hrana *h = hrana_create(http);
	struct query_error error;
	size_t len;
	const void *body = http_request_body(http, &len);

	(void)arg;
	if (h == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	h->all_concurrent = strncmp(path, CONCURRENT_PREFIX, strlen(CONCURRENT_PREFIX)) == 0;
	parsed_size_begin();
	if (parsed_size_end(http, false, pipeline_parse(&h->pipeline, body, len, form_of(path), &limits, &error),
			    &error) != QUERY_OK) {
		front_request_fail_with(h->req, &error);
		return;
	}
	h->baton = baton_parse(h->pipeline.baton);
	if (h->req->query->role >= baton_role_needed(&h->baton)) {
		front_request_dispatch(h->req);
		return;
	}
	query_error_set_role(&error, "a PRAGMA of this stream", baton_role_needed(&h->baton), h->req->query->role);
	front_request_fail_with(h->req, &error);
}

/* ---- the stream */

static void end_run(struct hrana *h)
{
	h->req->query->statement_count = 0;
	stream_run_fini(&h->run);
	if (h->stream != NULL) {
		stream_txn_free(h->stream->in_group, h->req->worker);
		h->stream->in_group = NULL;
	}
	streams_close(streams_of(h), h->stream);
	h->stream = NULL;
	if (h->is_in_gate)
		h->req->worker->frontend->options.gate->open--;
	h->is_in_gate = false;
}

void hrana_free(struct hrana *h)
{
	if (h == NULL)
		return;
	end_run(h);
	if (!h->has_started && h->baton.id != NULL) /* its transaction must not go on without this request */
		streams_close_id(streams_of(h), h->baton.id);
	pipeline_fini(&h->pipeline);
	free(h);
}

/* libSQL's Rust driver closes the stream with a statement that was prepared before BEGIN. That rolls the transaction
 * back, and after a success the program would go on outside it. */
static void refuse_accidental_close(struct hrana *h)
{
	struct pipeline_step *steps = h->pipeline.steps;

	if (h->stream->stream.state.txn != TXN_NONE && pipeline_is_closing_statement(&h->pipeline) &&
	    !sql_is_control(steps[1].text.kind))
		steps[1].refusal = "this request closes the stream inside its transaction, which is undone: prepare "
				   "the statement after BEGIN";
}

static void begin_run(struct hrana *h, bool refuses_all)
{
	const struct cluster_config *config = frontend_get_options(h->req->worker->frontend)->config;
	struct query_request *query = h->req->query;
	const struct run_options options = {.role = query->role,
					    .activity = query->activity,
					    .all_concurrent = h->all_concurrent,
					    .loss = &h->loss,
					    .refuses_all = refuses_all,
					    .limits = {.ops_max = config->query.inline_ops,
						       .deadline_ms = h->req->deadline_ms,
						       .cancelled = query->cancelled,
						       .result_rows_max = config->query.result_rows_max,
						       .result_bytes_max = config->query.result_bytes_max}};
	size_t i;

	if (h->stream == NULL) {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
		return;
	}
	stream_run_init(&h->run, &h->stream->stream, &h->pipeline, &options);
	refuse_accidental_close(h);
	for (i = 0; i < h->pipeline.step_count && query->statement_count < HRANA_SAMPLES_MAX; i++)
		if (step_executes(&h->pipeline.steps[i]))
			h->samples[query->statement_count++] = h->pipeline.steps[i].statement;
	activity_set_sql(query->activity, h->samples, query->statement_count);
	h->timing = TIMING_READ_WHOLE;
	hrana_go_on(h);
}

/* False: the request would begin a transaction during a switchover. */
static bool enter_gate(struct hrana *h)
{
	struct txn_gate *gate = h->req->worker->frontend->options.gate;
	bool continues = h->baton.id != NULL && (h->baton.state.lost & LOST_TRANSACTION);

	if (!continues && !pipeline_needs_one_master(&h->pipeline))
		return true;
	h->is_in_gate = true;
	gate->open++;
	return continues || !gate->is_closed;
}

static void park(struct hrana *h)
{
	activity_set_sql(h->req->query->activity, NULL, 0);
	end_run(h);
	park_request(h->req);
}

void hrana_start(struct front_request *req, uint64_t term)
{
	struct hrana *h = req->hrana;
	const char *token = http_request_bearer(req->http);
	enum db_err err = DB_NOTFOUND;

	if (!enter_gate(h)) {
		park(h);
		return;
	}
	h->has_started = true;
	if (h->baton.id != NULL)
		err = streams_take(streams_of(h), h->baton.id, token, term, &h->stream);
	if (err == DB_OK && h->stream->stream.state.txn != TXN_NONE)
		req->query->activity->transaction = h->stream->listing.id;
	if (err == DB_OK)
		req->query->activity->attempt = h->stream->listing.attempt;
	if (err == DB_CLOSED)
		query_error_set(&h->loss, QUERY_CANCELLED, ACTIVITY_CANCELLED "; send ROLLBACK to go on");
	if (err == DB_NOTFOUND || err == DB_CLOSED) {
		h->baton.id = NULL;
		h->stream = streams_open(streams_of(h), token, term, &h->baton.state);
	}
	if (h->stream != NULL && h->stream->stream.state.lost != 0 && h->loss.code == QUERY_OK)
		query_error_set(&h->loss, QUERY_STREAM_EXPIRED, STREAM_GONE);
	if (err != DB_BUSY)
		begin_run(h, false);
	else if (clock_mono_ms() < req->deadline_ms)
		park(h);
	else
		hrana_fail(h, QUERY_TIMEOUT, "the stream's cursor was not read to its end");
}

/* ---- the answer */

bool hrana_open_reply(struct hrana *h)
{
	return h->reply != NULL || http_stream_create(&h->reply, h->req->http, 200, content_type_of(h)) == DB_OK;
}

/* False: the master would have to keep the stream, and cannot. Clients of /v2 take a null baton for a closed stream. */
static bool put_baton(struct hrana *h)
{
	char text[BATON_SIZE];
	bool has_baton;

	if (stream_run_needs_stream(&h->run) && !streams_give_id(streams_of(h), h->stream))
		return false;
	has_baton = !h->run.at.state.is_closed &&
		    (baton_format(text, &h->run, h->stream->id) || h->pipeline.form == FORM_V2_PIPELINE);
	step_answer_put_baton(&h->run.answer, has_baton ? text : NULL);
	return true;
}

bool hrana_prepare_piece(struct hrana *h)
{
	h->has_sent = h->has_sent || !pipeline_is_cursor(&h->pipeline) || put_baton(h);
	return h->has_sent;
}

static bool send_last(struct hrana *h, struct buf *piece)
{
	enum db_err err = http_stream_put(h->reply, piece);

	return err == DB_OK || err == DB_BUSY;
}

void hrana_finish(struct hrana *h)
{
	struct front_request *req = h->req;
	struct front_counts *counts = &req->worker->counts;
	int status = h->pipeline.form == FORM_V1_EXECUTE && h->pipeline.steps[0].outcome == STEP_FAILED ? 400 : 200;

	if (!(pipeline_is_cursor(&h->pipeline) && h->has_sent) && !put_baton(h)) {
		hrana_fail(h, QUERY_OVERLOADED, "too many streams are open (query.streams_max), or they are too large");
		return;
	}
	if (h->timing == TIMING_WRITE_WHOLE)
		front_count(&counts->writes);
	else
		front_count(h->timing == TIMING_SLOW_WHOLE ? &counts->reads_slow : &counts->reads_here);
	front_request_note(req, h->timing);
	if (h->stream->stream.state.txn != TXN_NONE)
		streams_describe(h->stream, req->query->activity, h->run.has_begun);
	activity_end(req->query->activity, NULL);
	/* A client that has left without its baton cannot come back for its transaction. */
	if (h->stream->id[0] != '\0' &&
	    (h->reply != NULL || !atomic_load(http_request_gone(req->http)) || req->query->activity->cancelled)) {
		streams_keep(streams_of(h), h->stream);
		h->stream = NULL;
	}
	if (h->reply != NULL && status != 200)
		http_stream_set_status(h->reply, status);
	if (h->reply != NULL)
		http_stream_end(h->reply, send_last(h, &h->run.answer.out));
	else
		http_reply(req->http, status, content_type_of(h), &h->run.answer.out);
	front_request_free(req);
}

/* ---- failures */

/* The beginning of the answer was sent. A cursor has a line for an error; a pipeline can only break off. */
static void break_off(struct hrana *h, const struct query_error *error)
{
	struct buf line = {0};

	step_answer_put_cursor_error(&line, error);
	http_stream_end(h->reply, pipeline_is_cursor(&h->pipeline) && send_last(h, &line));
	buf_fini(&line);
}

static bool is_master(const struct hrana *h)
{
	const struct roles_view view = role_view(&frontend_get_options(h->req->worker->frontend)->role);

	return view.role == WIRE_ROLE_MASTER && view.lease_until_us > clock_boot_us();
}

/* After NO_MASTER a forwarding node tries again. A request without a baton has no connection to lose. */
static bool is_loss(const struct hrana *h, enum query_code code)
{
	if (code == QUERY_STREAM_EXPIRED || code == QUERY_CANCELLED)
		return !pipeline_is_v1(&h->pipeline);
	return h->pipeline.baton != NULL && (code == QUERY_REMOTE_ERROR || (code == QUERY_NO_QUORUM && !is_master(h)) ||
					     (code == QUERY_NO_MASTER && !h->req->is_forwarded));
}

bool hrana_report_loss(struct hrana *h, const struct query_error *error)
{
	if (h == NULL || h->has_sent || !is_loss(h, error->code))
		return false;
	h->loss = *error;
	activity_end(h->req->query->activity, error);
	if (!error->outcome_unknown && error->code != QUERY_CANCELLED && (h->baton.state.lost & LOST_TRANSACTION))
		h->loss.code = QUERY_STREAM_EXPIRED;
	end_run(h);
	h->has_written = error->outcome_unknown; /* in case this run fails too */
	h->stream = streams_open(streams_of(h), "", 0, &h->baton.state);
	begin_run(h, true);
	return true;
}

/* The request runs again without the lost state, perhaps on another master, unless it would only lose the lock again. */
static bool runs_again(const struct hrana *h)
{
	return !h->has_written && h->reply == NULL &&
	       (h->baton.id != NULL || !is_master(h) || h->req->worker->frontend->options.gate->is_closed);
}

void hrana_fail_with(struct hrana *h, const struct query_error *failure)
{
	const struct query_error *cause = activity_error(h->req->query->activity, failure);
	enum query_code code = cause->code;
	struct query_error error;

	if ((h->baton.state.lost & LOST_TRANSACTION) && (cause->outcome_unknown || h->has_written) &&
	    !pipeline_may_commit(&h->pipeline, &h->baton)) {
		h->has_written = false;
		hrana_fail(h, code, "the transaction was undone, and the writes that it has read are not confirmed");
		return;
	}
	if (code == QUERY_STREAM_EXPIRED && runs_again(h)) {
		h->loss = *cause;
		park(h);
		return;
	}
	/* After these two codes, nodes and clients send a request again. */
	if (h->has_written && (code == QUERY_NO_MASTER || code == QUERY_STREAM_EXPIRED))
		code = QUERY_NO_QUORUM;
	query_error_set(&error, code, "%s%s", cause->message,
			h->has_written ? "; earlier statements of this request may have been committed" : "");
	error.outcome_unknown = cause->outcome_unknown || h->has_written;
	error.reason = cause->reason;
	if (h->stream != NULL)
		stream_run_note(&h->run, code);
	activity_end(h->req->query->activity, &error);
	if (hrana_report_loss(h, &error))
		return;
	end_run(h);
	if (h->has_sent)
		break_off(h, &error);
	else if (h->reply != NULL)
		http_stream_error(h->reply, &error);
	else
		http_reply_error(h->req->http, &error);
	front_request_free(h->req);
}

void hrana_fail(struct hrana *h, enum query_code code, const char *message)
{
	struct query_error error;

	query_error_set(&error, code, "%s", message);
	hrana_fail_with(h, &error);
}
