/*
 * stream.c - a long answer: pieces cross from the producer's thread to the worker's, and no faster than the client
 * reads.
 *
 * The producer appends pieces under the lock and posts the stream's one task; the worker hands them to evhttp as chunks
 * and tells the producer what still waits in the socket's output buffer. The stream is freed by the worker, in the
 * task's last run after the producer called http_stream_end() or http_stream_error(); the producer never touches it
 * after that.
 *
 * A producer that lives on the worker's own loop does not block but is called back, by the same task; for it alone the
 * worker posts the task itself. Once the producer has ended the stream nobody posts any more: the task that is then on
 * its way is the one that frees.
 *
 * A stream to an HTTP/1.0 client has no chunks: the closing of the connection ends it, and so one that breaks off is
 * ended with a reset.
 */
#include "common/http/internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/memory.h"

#define CANCEL_CHECK_US 25000 /* a cancel does not wake a producer that waits for its client */

struct piece {
	STAILQ_ENTRY(piece) entry;
	uint8_t *bytes;
	size_t len;
};

STAILQ_HEAD(pieces, piece);

enum stream_end { STREAM_OPEN, STREAM_WHOLE, STREAM_BROKEN, STREAM_ERROR };

struct http_stream {
	struct http_task task;
	struct http_worker *worker;
	struct http_request *req; /* the worker's; its `gone` is anybody's */
	struct evbuffer *chunk;   /* the worker's */
	int status;
	bool (*retry)(struct http_request *req, const struct query_error *error);
	bool has_length;      /* Content-Length was announced */
	pthread_mutex_t lock; /* guards what follows */
	pthread_cond_t room;
	struct pieces pieces;
	size_t queued;        /* bytes in pieces */
	size_t in_output;     /* bytes that wait for the socket */
	size_t room_bytes;    /* a producer on the worker's loop is called back when no more than this waits */
	size_t taken;         /* bytes taken since progress_ms */
	uint64_t progress_ms; /* when the client took something, or there was nothing to take */
	bool posted;          /* task is on its way */
	bool stalled;         /* the producer gave up on the client */
	bool client_gone;
	bool wants_room; /* the producer on the worker's loop was told DB_BUSY */
	bool wants_gone; /* it was not told yet that the client has gone */
	void (*wakeup)(void *arg);
	void *wakeup_arg;
	enum stream_end end;
	struct query_error error; /* STREAM_ERROR */
	enum query_code failure;  /* the producer's, until it ends the stream */
	char content_type[];
};

static void free_pieces(struct pieces *pieces)
{
	struct piece *piece;

	while ((piece = STAILQ_FIRST(pieces)) != NULL) {
		STAILQ_REMOVE_HEAD(pieces, entry);
		http_free_response(piece->bytes, piece->len, NULL);
		free(piece);
	}
}

/* The server is not freed while a producer may still call (http_server_free()). */
static void count_stream(struct http_server *s, int change)
{
	pthread_mutex_lock(&s->accept_lock);
	s->streams += change;
	pthread_cond_broadcast(&s->accept_cond);
	pthread_mutex_unlock(&s->accept_lock);
}

static void stream_free(struct http_stream *st)
{
	count_stream(st->worker->server, -1);
	free_pieces(&st->pieces);
	pthread_cond_destroy(&st->room);
	pthread_mutex_destroy(&st->lock);
	evbuffer_free(st->chunk);
	free(st);
}

/* Lock held. Whether the producer on the worker's loop is to be called. */
static bool wakeup_is_due(const struct http_stream *st)
{
	if (st->wakeup == NULL || st->end != STREAM_OPEN)
		return false;
	if (st->client_gone)
		return st->wants_gone;
	return st->wants_room && st->queued + st->in_output <= st->room_bytes;
}

/* Lock held, on the worker's thread. The call comes from the loop, not from inside whoever told us. */
static void post_wakeup(struct http_stream *st)
{
	if (st->posted || !wakeup_is_due(st))
		return;
	st->posted = true;
	http_worker_post(st->worker, &st->task);
}

/* --- The worker's side. --- */

void http_stream_client_gone(struct http_stream *st)
{
	pthread_mutex_lock(&st->lock);
	st->client_gone = true;
	st->in_output = 0;
	pthread_cond_signal(&st->room);
	post_wakeup(st);
	pthread_mutex_unlock(&st->lock);
}

void http_stream_note_progress(struct http_stream *st)
{
	pthread_mutex_lock(&st->lock);
	st->progress_ms = clock_mono_ms();
	pthread_mutex_unlock(&st->lock);
}

/* A pause looks to the producer like a full output buffer. */
void http_stream_pause(struct http_stream *st, bool paused)
{
	pthread_mutex_lock(&st->lock);
	st->in_output = paused ? HTTP_STREAM_PENDING_MAX + 1 : 0;
	st->progress_ms = clock_mono_ms();
	pthread_cond_signal(&st->room);
	post_wakeup(st);
	pthread_mutex_unlock(&st->lock);
}

/* Callback on the connection's output buffer: it grew or the socket took something. */
static void http_stream_on_output(struct evbuffer *output, const struct evbuffer_cb_info *info, void *stream)
{
	struct http_stream *st = stream;

	pthread_mutex_lock(&st->lock);
	st->in_output = evbuffer_get_length(output);
	st->taken += info->n_deleted;
	if (st->taken >= HTTP_STREAM_TAKE_MIN || st->in_output == 0 || info->orig_size == 0) {
		st->progress_ms = clock_mono_ms();
		st->taken = 0;
	}
	if (info->n_deleted > 0 && st->queued + st->in_output <= HTTP_STREAM_PENDING_MAX)
		pthread_cond_signal(&st->room);
	post_wakeup(st);
	pthread_mutex_unlock(&st->lock);
}

static void start(struct http_stream *st)
{
	struct http_request *req = st->req;
	struct http_conn *c = req->conn;
	struct http_lent lent;

	st->req->has_begun = true;
	st->req->is_chunked = !c->frame.version_1_0 && req->method != HTTP_HEAD && !st->has_length;
	http_conn_set_reset(c, c->frame.version_1_0); /* until the whole response is written */
	if (c->frame.version_1_0) /* or evhttp would promise to keep the connection, and a Content-Length of 0 */
		evhttp_remove_header(evhttp_request_get_input_headers(req->ereq), "Connection");
	http_request_put_headers(req, st->status, st->content_type, &lent);
	c->output_cb = evbuffer_add_cb(bufferevent_get_output(c->bev), http_stream_on_output, st);
	evhttp_send_reply_start(req->ereq, st->status, NULL);
	http_conn_head_written(c);
	http_request_take_headers_back(req->ereq, &lent);
}

/* Returns false if memory ran out; the caller then still owns bytes. */
static bool put_chunk(struct http_stream *st, const void *bytes, size_t len, http_release release, void *arg)
{
	if (!st->req->has_begun)
		start(st);
	if (evbuffer_add_reference(st->chunk, bytes, len, release, arg) != 0)
		return false;
	evhttp_send_reply_chunk(st->req->ereq, st->chunk);
	st->req->conn->asked = 0;
	evbuffer_drain(st->chunk, evbuffer_get_length(st->chunk)); /* evhttp leaves it there after a HEAD */
	return true;
}

/* False when memory is short: the stream cannot go on, and pieces are left. */
static bool send_pieces(struct http_stream *st, struct pieces *pieces)
{
	struct piece *piece;

	if (st->req->parent != NULL) {
		STAILQ_FOREACH(piece, pieces, entry) {
			st->req->has_begun = true;
			http_subrequest_deliver(st->req, st->content_type, piece->bytes, piece->len);
		}
		return true;
	}
	while ((piece = STAILQ_FIRST(pieces)) != NULL) {
		if (!put_chunk(st, piece->bytes, piece->len, http_free_response, NULL))
			return false;
		STAILQ_REMOVE_HEAD(pieces, entry);
		free(piece);
	}
	if (st->req->has_begun) {
		http_conn_watch(st->req->conn);
		http_conn_flush(st->req->conn);
	}
	return true;
}

static void detach(struct http_stream *st)
{
	struct http_conn *c = st->req->conn;

	if (c->output_cb != NULL)
		evbuffer_remove_cb_entry(bufferevent_get_output(c->bev), c->output_cb);
	c->output_cb = NULL;
	st->req->stream = NULL;
}

static void finish_whole(struct http_stream *st)
{
	struct http_conn *c = st->req->conn;

	if (!st->req->has_begun)
		start(st);
	if (st->worker->draining) /* Close the connection, or it would delay the stop. */
		http_reply_add_header(st->req, "Connection", "close");
	detach(st);
	http_conn_set_writing(c);
	if (st->req->is_chunked)
		evhttp_send_reply_end(st->req->ereq); /* adds the last chunk */
	http_request_forget(st->req);
	http_conn_watch(c);
	http_conn_flush(c);
}

static void finish_broken(struct http_stream *st)
{
	struct http_conn *c = st->req->conn;

	if (!st->req->has_begun) {
		http_conn_close(c);
		http_request_drop(st->req);
		return;
	}
	detach(st);
	http_request_forget(st->req);
	http_conn_end_output(c, c->frame.version_1_0);
}

static void finish(struct http_stream *st, enum stream_end end)
{
	struct http_request *req = st->req;

	http_request_note_failure(req, st->failure);
	if (req->parent != NULL && (end != STREAM_ERROR || st->req->has_begun)) {
		http_subrequest_end(req, end == STREAM_WHOLE);
	} else if (req->parent == NULL && req->conn == NULL) {
		http_request_drop(req);
	} else if (end == STREAM_ERROR && !st->req->has_begun) {
		evhttp_remove_header(evhttp_request_get_output_headers(req->ereq), "Content-Length");
		req->stream = NULL;
		if (st->retry == NULL || st->worker->draining || !st->retry(req, &st->error))
			http_reply_error(req, &st->error);
	} else if (end == STREAM_WHOLE) {
		finish_whole(st);
	} else {
		if (end == STREAM_ERROR)
			http_trace_failed(req, &st->error);
		if (req->failure == QUERY_OK)
			req->failure = end == STREAM_ERROR ? st->error.code : QUERY_INTERNAL;
		finish_broken(st);
	}
	stream_free(st);
}

static const struct query_error not_read = {.code = QUERY_TIMEOUT,
					    .message = "the client does not read its answer: the connection is closed"};

static void run_stream(struct http_task *task)
{
	struct http_stream *st = CONTAINER_OF(task, struct http_stream, task);
	struct pieces pieces = STAILQ_HEAD_INITIALIZER(pieces);
	const struct piece *piece;
	enum stream_end end;
	bool stalled, wake;

	pthread_mutex_lock(&st->lock);
	st->posted = false;
	STAILQ_CONCAT(&pieces, &st->pieces);
	end = st->end;
	stalled = st->stalled;
	pthread_mutex_unlock(&st->lock);

	if (st->req->conn != NULL && !send_pieces(st, &pieces))
		http_conn_close(st->req->conn); /* no memory */
	free_pieces(&pieces);
	if (stalled && st->req->conn != NULL) {
		http_trace_failed(st->req, &not_read);
		http_conn_close(st->req->conn);
	}

	/* Only now are the pieces out of the count: until here they were counted twice rather than not at all. */
	pthread_mutex_lock(&st->lock);
	st->queued = 0;
	STAILQ_FOREACH(piece, &st->pieces, entry)
		st->queued += piece->len;
	if (st->queued + st->in_output <= HTTP_STREAM_PENDING_MAX)
		pthread_cond_signal(&st->room);
	wake = wakeup_is_due(st);
	if (wake) {
		st->wants_room = false;
		st->wants_gone = !st->client_gone;
	}
	pthread_mutex_unlock(&st->lock);
	if (end != STREAM_OPEN)
		finish(st, end);
	else if (wake)
		st->wakeup(st->wakeup_arg); /* may end the stream: that posts the task again */
}

enum db_err http_stream_create(struct http_stream **out, struct http_request *req, int status, const char *content_type)
{
	struct http_stream *st = calloc(1, sizeof(*st) + strlen(content_type) + 1);

	*out = NULL;
	if (st == NULL || (st->chunk = evbuffer_new()) == NULL) {
		free(st);
		return DB_NOMEM;
	}
	strcpy(st->content_type, content_type);
	pthread_mutex_init(&st->lock, NULL);
	pthread_cond_init(&st->room, NULL);
	st->task.run = run_stream;
	st->worker = req->worker;
	st->req = req;
	st->status = status;
	st->room_bytes = HTTP_STREAM_PENDING_MAX / 2;
	st->has_length = evhttp_find_header(evhttp_request_get_output_headers(req->ereq), "Content-Length") != NULL;
	STAILQ_INIT(&st->pieces);
	st->client_gone = req->conn == NULL;
	st->progress_ms = clock_mono_ms();
	req->stream = st;
	count_stream(st->worker->server, 1);
	*out = st;
	return DB_OK;
}

/* --- The producer's side. --- */

/* Lock held on entry, released on return: st may be freed by the worker as soon as it is. */
static void post_and_unlock(struct http_stream *st)
{
	struct http_worker *w = st->worker;
	bool post = !st->posted;

	st->posted = true;
	pthread_mutex_unlock(&st->lock);
	if (post)
		http_worker_post(w, &st->task);
}

/* Lock held. Why no more is taken, if so. Giving up ends the connection, so the client's going does not hide it. */
static enum db_err refusal(const struct http_stream *st)
{
	if (st->stalled)
		return DB_TIMEOUT;
	return st->client_gone ? DB_CLOSED : DB_OK;
}

/* Takes b's content for the worker, however much waits already. */
static enum db_err hand_over(struct http_stream *st, struct buf *b)
{
	enum db_err err = b->failed ? DB_NOMEM : DB_OK;
	struct piece *piece;

	if (err != DB_OK || b->len == 0) { /* an empty chunk would end the answer */
		buf_fini(b);
		return err;
	}
	piece = calloc(1, sizeof(*piece));
	pthread_mutex_lock(&st->lock);
	err = piece != NULL ? refusal(st) : DB_NOMEM;
	if (err != DB_OK) {
		pthread_mutex_unlock(&st->lock);
		buf_fini(b);
		free(piece);
		return err;
	}
	if (st->queued + st->in_output == 0)
		st->progress_ms = clock_mono_ms();
	piece->bytes = buf_take(b, &piece->len);
	STAILQ_INSERT_TAIL(&st->pieces, piece, entry);
	memory_hold_response(piece->len);
	st->queued += piece->len;
	post_and_unlock(st);
	return DB_OK;
}

enum db_err http_stream_offer(struct http_stream *st, struct buf *b)
{
	bool is_empty = b->len == 0;
	enum db_err err = hand_over(st, b);

	if (err != DB_OK || is_empty)
		return err;
	pthread_mutex_lock(&st->lock);
	err = st->queued + st->in_output > HTTP_STREAM_PENDING_MAX ? DB_BUSY : refusal(st);
	pthread_mutex_unlock(&st->lock);
	return err;
}

enum db_err http_stream_await_room(struct http_stream *st, uint64_t stall_ms)
{
	enum db_err err;

	assert(!http_worker_is_self(st->worker)); /* it would wait for itself */
	pthread_mutex_lock(&st->lock);
	while ((err = refusal(st)) == DB_OK && st->queued + st->in_output > HTTP_STREAM_PENDING_MAX && !st->req->gone) {
		if (clock_mono_ms() >= st->progress_ms + stall_ms) {
			st->stalled = true;
			post_and_unlock(st);
			return DB_TIMEOUT;
		}
		clock_wait(&st->room, &st->lock, clock_mono_us() + CANCEL_CHECK_US);
	}
	pthread_mutex_unlock(&st->lock);
	return err;
}

enum db_err http_stream_write(struct http_stream *st, struct buf *b, uint64_t stall_ms)
{
	enum db_err err = http_stream_offer(st, b);

	return err == DB_BUSY ? http_stream_await_room(st, stall_ms) : err;
}

void http_stream_give_up(struct http_stream *st)
{
	pthread_mutex_lock(&st->lock);
	st->stalled = true;
	pthread_cond_signal(&st->room);
	post_and_unlock(st);
}

enum db_err http_stream_try_write(struct http_stream *st, const void *bytes, size_t len)
{
	enum db_err err = DB_OK;
	uint8_t *copy;

	assert(http_worker_is_self(st->worker));
	pthread_mutex_lock(&st->lock);
	if (st->client_gone) {
		err = DB_CLOSED;
	} else if (st->queued + st->in_output > HTTP_STREAM_PENDING_MAX) {
		st->wants_room = true;
		err = DB_BUSY;
	}
	pthread_mutex_unlock(&st->lock);
	if (err != DB_OK || len == 0)
		return err;
	copy = malloc(len);
	if (copy == NULL)
		return DB_NOMEM;
	return hand_over(st, &(struct buf){.data = memcpy(copy, bytes, len), .len = len, .cap = len});
}

enum db_err http_stream_put(struct http_stream *st, struct buf *b)
{
	enum db_err err = hand_over(st, b);

	return err == DB_OK ? http_stream_try_write(st, NULL, 0) : err;
}

enum db_err http_stream_send(struct http_stream *st, const void *bytes, size_t len, http_release release, void *arg)
{
	struct http_conn *c = st->req->conn;
	bool is_busy;

	assert(http_worker_is_self(st->worker) && st->req->parent == NULL && len > 0);
	if (c == NULL || !put_chunk(st, bytes, len, release, arg)) {
		release(bytes, len, arg);
		return c == NULL ? DB_CLOSED : DB_NOMEM;
	}
	http_conn_watch(c);
	http_conn_flush(c);
	if (st->req->conn == NULL)
		return DB_CLOSED;
	pthread_mutex_lock(&st->lock);
	st->room_bytes = 0;
	is_busy = st->wants_room = st->in_output > 0;
	pthread_mutex_unlock(&st->lock);
	if (!is_busy && c->ssl == NULL)
		bufferevent_disable(c->bev, EV_WRITE); /* This saves two calls of epoll_ctl() and a wake-up. */
	return is_busy ? DB_BUSY : DB_OK;
}

void http_stream_set_wakeup(struct http_stream *st, void (*wakeup)(void *arg), void *arg)
{
	assert(http_worker_is_self(st->worker));
	pthread_mutex_lock(&st->lock);
	st->wakeup = wakeup;
	st->wakeup_arg = arg;
	st->wants_gone = true;
	post_wakeup(st);
	pthread_mutex_unlock(&st->lock);
}

uint64_t http_stream_stalled_ms(struct http_stream *st)
{
	uint64_t stalled_ms = 0;

	pthread_mutex_lock(&st->lock);
	if (st->queued + st->in_output > 0 && !st->client_gone)
		stalled_ms = clock_mono_ms() - st->progress_ms;
	pthread_mutex_unlock(&st->lock);
	return stalled_ms;
}

static void end_with(struct http_stream *st, enum stream_end end)
{
	pthread_mutex_lock(&st->lock);
	st->end = end;
	post_and_unlock(st);
}

void http_stream_end(struct http_stream *st, bool whole)
{
	static const struct query_error broken = {QUERY_INTERNAL, .statement = -1};
	struct activity *a = &st->req->activity;

	activity_end(a, whole || a->state == ACTIVITY_FORWARDED ? NULL : &broken);
	end_with(st, whole ? STREAM_WHOLE : STREAM_BROKEN);
}

void http_stream_note_failure(struct http_stream *st, enum query_code code)
{
	st->failure = query_code_graver(st->failure, code);
}

uint64_t http_stream_client(const struct http_stream *st)
{
	return st->req->conn != NULL ? http_client_of(st->req->conn) : 0;
}

void http_stream_set_status(struct http_stream *st, int status)
{
	st->status = status;
}

void http_stream_set_retry(struct http_stream *st,
			   bool (*retry)(struct http_request *req, const struct query_error *error))
{
	st->retry = retry;
}

void http_stream_error(struct http_stream *st, const struct query_error *error)
{
	st->error = *activity_error(&st->req->activity, error);
	activity_end(&st->req->activity, &st->error);
	end_with(st, STREAM_ERROR);
}

const atomic_bool *http_stream_gone(const struct http_stream *st)
{
	return &st->req->gone;
}
