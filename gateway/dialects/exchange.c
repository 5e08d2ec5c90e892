/*
 * exchange.c - see exchange.h.
 *
 * An exchange waits for one thing at a time: its subrequest, its posted task, or room in the client's stream.
 */
#include "gateway/dialects/exchange.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "gateway/frontend.h"

#define JSON_TYPE   "application/json"
#define PIECE_BYTES ((size_t)64 << 10) /* a longer answer is streamed */
#define STALL_MS    30000              /* a client that takes nothing of a stream for so long is cut off */

struct exchange {
	struct http_request *http;
	struct translation *t;
	struct http_request *sub; /* NULL: none is under way */
	struct buf query;         /* its body */
	struct answer_reader reader;
	struct http_task task;
	struct http_stream *stream; /* NULL: nothing was sent yet */
	struct event *stall_timer;  /* exists with the stream */
	struct query_error refusal; /* set if the translation needed too much memory */
	bool is_full;               /* the stream has no room */
	bool waits_for_room;        /* before the next subrequest */
};

static void go_on(struct exchange *x);

static bool is_abandoned(const struct exchange *x)
{
	return x->t->out.failed || atomic_load(http_request_gone(x->http));
}

/* ---- the client's answer */

/* The client takes again, or has gone. */
static void on_wakeup(void *arg)
{
	struct exchange *x = arg;

	x->is_full = false;
	if (x->sub != NULL)
		http_subrequest_pause(x->sub, false);
	else if (x->waits_for_room)
		go_on(x);
}

static void on_stall_timer(evutil_socket_t, short, void *arg)
{
	struct exchange *x = arg;

	if (http_stream_stalled_ms(x->stream) >= STALL_MS)
		http_stream_give_up(x->stream);
}

static bool open_stream(struct exchange *x)
{
	const struct timeval second = {1, 0};

	x->stall_timer = event_new(http_worker_base(http_request_worker(x->http)), -1, EV_PERSIST, on_stall_timer, x);
	if (x->stall_timer == NULL || http_stream_create(&x->stream, x->http, 200, JSON_TYPE) != DB_OK)
		return false;
	http_stream_set_wakeup(x->stream, on_wakeup, x);
	x->t->has_sent = true;
	return event_add(x->stall_timer, &second) == 0;
}

/* The unsent part of the answer, ready to be sent. */
static struct buf *outgoing(struct exchange *x)
{
	if (x->t->indenter.width > 0)
		indenter_rewrite(&x->t->indenter, &x->t->out);
	return &x->t->out;
}

static void send_piece(struct exchange *x)
{
	enum db_err err = DB_NOMEM;

	if (!outgoing(x)->failed && (x->stream != NULL || open_stream(x)))
		err = http_stream_put(x->stream, &x->t->out);
	x->is_full = err == DB_BUSY;
	x->t->out.failed = err != DB_OK && err != DB_BUSY;
}

static void send_if_long(struct exchange *x)
{
	if (x->t->out.len >= PIECE_BYTES && !is_abandoned(x))
		send_piece(x);
}

static void finish(struct exchange *x)
{
	struct translation *t = x->t;

	if (x->stream == NULL && x->refusal.code != QUERY_OK) {
		http_reply_error(x->http, &x->refusal);
	} else if (x->stream == NULL) {
		http_reply(x->http, t->status, JSON_TYPE, outgoing(x));
	} else {
		send_piece(x);
		http_stream_end(x->stream, !is_abandoned(x));
	}
	if (x->stall_timer != NULL)
		event_free(x->stall_timer);
	t->dialect->destroy(t);
	buf_fini(&x->query);
	free(x);
}

/* ---- subrequests */

static void note_time(struct exchange *x)
{
	x->t->elapsed_us = clock_mono_us() - http_request_started_us(x->http);
}

static void on_body(void *arg, const void *bytes, size_t len)
{
	struct exchange *x = arg;

	note_time(x);
	memory_meter_start(NULL); /* a blob as an indented array of numbers is 30 times as large */
	answer_reader_feed(&x->reader, bytes, len);
	send_if_long(x);
	if (memory_meter_excess() != MEMORY_WITHIN_LIMITS) {
		query_error_set_memory(&x->refusal);
		x->refusal.outcome_unknown = !x->reader.only_reads;
		buf_fini(&x->t->out);
		x->t->out.failed = true;
	}
	memory_meter_stop();
	if (x->t->has_enough || is_abandoned(x))
		http_subrequest_cancel(x->sub);
	else
		http_subrequest_pause(x->sub, x->is_full);
}

/* An error does not reach the client if the dialect has cancelled the subrequest, or runs its statements again. */
static void note_failure(struct exchange *x, enum query_code code)
{
	const bool runs_again =
	    x->t->is_tentative && query_code_http_status(code) <= query_code_http_status(QUERY_TOO_LARGE);

	if (!x->t->has_enough && !is_abandoned(x) && !runs_again)
		http_request_note_failure(x->http, code);
}

static void on_end(void *arg, bool whole)
{
	struct exchange *x = arg;

	x->sub = NULL;
	note_time(x);
	answer_reader_finish(&x->reader, whole);
	note_failure(x, x->reader.error.code);
	x->t->dialect->on_end(x->t, &x->reader.error, x->reader.lsn);
	answer_reader_fini(&x->reader);
	if (x->t->is_done || is_abandoned(x)) {
		finish(x);
		return;
	}
	send_if_long(x);
	http_worker_post(http_request_worker(x->http), &x->task); /* the worker's other clients come first */
}

static void ask(struct exchange *x)
{
	const struct http_subrequest_handler handler = {on_body, on_end, .arg = x};
	struct translation *t = x->t;

	buf_clear(&x->query);
	t->dialect->put_query(t, &x->query);
	if (!x->query.failed)
		x->sub = http_subrequest_create(x->http, x->query.data, x->query.len, t->role_max, &handler);
	if (x->sub == NULL) {
		t->out.failed = true;
		finish(x);
		return;
	}
	answer_reader_init(&x->reader, &t->dialect->answer, t);
	x->reader.only_reads = t->role_max == AUTH_READ || t->only_reads;
	http_request_activity(x->sub)->is_tentative = t->is_tentative;
	frontend_on_query(x->sub);
}

static void go_on(struct exchange *x)
{
	log_set_request_id(http_request_id(x->http));
	x->waits_for_room = x->is_full;
	if (x->t->is_done || is_abandoned(x))
		finish(x);
	else if (!x->is_full)
		ask(x);
}

static void on_task(struct http_task *task)
{
	go_on(CONTAINER_OF(task, struct exchange, task));
}

void exchange_start(struct http_request *http, struct translation *t)
{
	struct exchange *x = t != NULL ? calloc(1, sizeof(*x)) : NULL;

	if (x == NULL) {
		if (t != NULL)
			t->dialect->destroy(t);
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	x->http = http;
	x->t = t;
	x->task.run = on_task;
	go_on(x);
}
