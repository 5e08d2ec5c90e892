/*
 * conn.c - one client's connection: what evhttp may see of it, its deadlines, its end.
 *
 * evhttp owns the socket, the bufferevent and the evhttp_connection; this file stands in front of its input. A callback
 * on the input buffer feeds every byte to the framing check (frame.c) while the read watermark (HTTP_HOLD) keeps evhttp
 * waiting; once a whole request lies in the buffer the watermark falls and evhttp parses it in one go, at the end of
 * the same turn of the loop. What evhttp would answer with a page of its own, or wait for without end, is refused here
 * instead: the connection is taken away from evhttp (its callbacks are replaced), told our reason in JSON, and closed.
 *
 * Rules of libevent 2.1.12 this relies on (http.c, bufferevent_sock.c):
 * (1) evhttp_connection_free() calls the close callback first, then frees the requests still queued on the connection
 *     unless they are owned by the user. A request that a handler has is taken off the queue before that when the
 *     client went away (userdone is 0), so it stays ours to free; when we close the connection ourselves we own it
 *     first.
 * (2) While a request is being answered evhttp is in a state in which its read callback exits the process. The
 *     watermark keeps that callback away, so reading may go on, and it must: it is how a vanished client is noticed.
 *     (evhttp stops reading after a body; we start again.) evhttp takes a client that shuts down its sending side for
 *     one that has gone, so departure.c replaces its callbacks until the answer is written. While a pipelined request
 *     waits, (4), they are in force again: reading is off then, so that they do not see such an end.
 * (3) evhttp_send_done(), which ends a reply, runs the request's on-complete callback before it frees the request, and
 *     only then reads on. evhttp_send_reply_end() calls it if neither output nor a last chunk is left.
 * (4) Bytes read ahead (pipelining) that lie in the input when evhttp reads on would be parsed unchecked. So the
 *     on-complete callback takes them out of the buffer and they are put back in the next turn, as if they came then.
 */
#include "common/http/internal.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/base/clock.h"

#define LONG_TURN_MS        20 /* from then on, responses do not wait for the end of the turn */
#define PEEK_VECS           16
#define IO_BYTES_MAX        (256u * 1024u) /* of one connection in one turn of the loop */

void http_conn_end_new(struct http_conn *c)
{
	if (c->is_new)
		atomic_fetch_sub(&c->worker->server->new_connections, 1);
	c->is_new = false;
}

void http_conn_set_state(struct http_conn *c, enum http_conn_state state)
{
	http_conn_end_new(c);
	c->state = state;
	c->since_ms = c->worker->now_ms;
	c->progress_ms = c->since_ms;
	c->output_seen = 0;
}

void http_conn_hold(struct http_conn *c, bool on)
{
	bufferevent_setwatermark(c->bev, EV_READ, on ? HTTP_HOLD : 0, 0);
}

/* Under TLS what was read ahead while reading was off brings no event. evhttp turns reading on again without this,
 * after an answer; but if it was off, there is input that waited, and on_input() hears of it when it is put back. */
void http_conn_enable(struct http_conn *c, short what)
{
	bufferevent_enable(c->bev, what);
	if (c->ssl != NULL)
		http_tls_read_on(c);
}

/* In the loop's next turn, after the other connections. While fresh ones wait for the event in this turn it is coming
 * anyway, and must not be put off: their own events would be first. */
static void wake_later(struct http_worker *w)
{
	static const struct timeval at_once = {0, 0};

	if (!w->accepted)
		event_add(&w->fresh_event, &at_once);
}

static void remove_held(struct http_conn *c)
{
	if (c->is_held)
		TAILQ_REMOVE(&c->worker->held, c, in_held);
	c->is_held = false;
}

static void remove_ready(struct http_conn *c)
{
	if (c->is_ready)
		TAILQ_REMOVE(&c->worker->ready, c, in_ready);
	c->is_ready = false;
}

static void remove_flush(struct http_conn *c)
{
	if (c->is_flush)
		TAILQ_REMOVE(&c->worker->flush, c, in_flush);
	c->is_flush = false;
}

static void conn_free(struct http_conn *c)
{
	struct http_server *s = c->worker->server;

	remove_ready(c);
	remove_flush(c);
	remove_held(c);
	http_spare_remove(c);
	http_conn_end_new(c);
	atomic_fetch_sub(&s->body_bytes, c->body_bytes);
	http_addresses_leave(&s->addresses, c->address);
	http_frame_fini(&c->frame);
	free(c->headers);
	http_upload_free(c->upload);
	if (c->held != NULL)
		evbuffer_free(c->held);
	if (c->readable != NULL)
		event_free(c->readable);
	free(c);
}

/* evhttp's close callback, (1): the connection's end, whoever brought it about. */
static void on_close(struct evhttp_connection *, void *arg)
{
	struct http_conn *c = arg;
	struct http_worker *w = c->worker;

	if (c->ssl != NULL)
		http_tls_shut_down(c);
	/* evhttp calls shutdown() before close(), so the client would see an orderly end before the reset. Connecting
	 * to AF_UNSPEC resets at once; if that fails, SO_LINGER remains. */
	if (c->wrote_bad)
		(void)connect(bufferevent_getfd(c->bev), &(struct sockaddr){.sa_family = AF_UNSPEC},
			      sizeof(struct sockaddr));
	evbuffer_remove_cb_entry(bufferevent_get_input(c->bev), c->input_cb);
	if (c->output_cb != NULL)
		evbuffer_remove_cb_entry(bufferevent_get_output(c->bev), c->output_cb);
	TAILQ_REMOVE(&c->worker->conns, c, entry);
	if (w->parsing == c)
		w->parsing = NULL;
	if (w->flushing == c)
		w->flushing = NULL;
	if (c->req != NULL)
		http_request_client_gone(c->req);
	conn_free(c);
	http_worker_conn_closed(w);
}

void http_conn_set_reset(struct http_conn *c, bool on)
{
	const struct linger linger = {on, 0};

	if (c->wrote_bad != on) /* a failure here leaves an ordinary close */
		setsockopt(bufferevent_getfd(c->bev), SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
	c->wrote_bad = on;
}

void http_conn_close(struct http_conn *c)
{
	if (c->req != NULL)
		evhttp_request_own(c->req->ereq); /* (1) */
	evhttp_connection_free(c->evcon);
}

/* --- Input. --- */

/* evhttp would say this only when no byte of the body has come, and through a callback that may be a stale one. */
static void send_continue(struct http_conn *c)
{
	static const char line[] = "HTTP/1.1 100 Continue\r\n\r\n";

	c->frame.expect_continue = false;
	if (bufferevent_write(c->bev, line, sizeof(line) - 1) != 0 || bufferevent_enable(c->bev, EV_WRITE) != 0)
		http_frame_out_of_memory(&c->frame);
}

static bool awaits_continue(const struct http_frame *f)
{
	return f->expect_continue && f->state > FRAME_HEAD && f->state < FRAME_COMPLETE;
}

static bool is_uploading(const struct http_conn *c)
{
	return c->frame.is_upload && c->frame.state > FRAME_HEAD && c->frame.state != FRAME_BAD;
}

static bool wants_more(const struct http_conn *c)
{
	return c->frame.state != FRAME_COMPLETE && c->frame.state != FRAME_BAD && !is_uploading(c);
}

/* What follows a large body is far to walk to, so what need not be seen is not looked for. */
static void feed_added(struct http_conn *c, struct evbuffer *input, size_t added)
{
	struct evbuffer_iovec vecs[PEEK_VECS];
	struct evbuffer_ptr at;
	size_t done = http_frame_skip(&c->frame, added), offset = evbuffer_get_length(input) - added;
	int i, count;

	while (done < added && wants_more(c)) {
		evbuffer_ptr_set(input, &at, offset + done, EVBUFFER_PTR_SET);
		count = evbuffer_peek(input, (ev_ssize_t)(added - done), &at, vecs, PEEK_VECS);
		for (i = 0; i < count && i < PEEK_VECS; i++) {
			const uint8_t *bytes = vecs[i].iov_base;

			for (size_t used = 0; used < vecs[i].iov_len && wants_more(c);)
				used += http_frame_feed(&c->frame, bytes + used, vecs[i].iov_len - used);
			done += vecs[i].iov_len;
		}
	}
}

/* Bodies are kept in memory until they are answered. Large ones together have a limit, small ones are bounded by the
 * number of connections, so that a crowd of large ones shuts out nobody else. False: there is no room for this one. */
static bool count_body(struct http_conn *c, size_t len)
{
	struct http_server *s = c->worker->server;
	size_t more, before;

	if (len <= HTTP_SMALL_BODY_MAX || len <= c->body_bytes)
		return true;
	more = len - c->body_bytes;
	before = atomic_fetch_add(&s->body_bytes, more);
	c->body_bytes = len;
	return before + more <= s->options.requests_bytes_max;
}

static const char no_room[] = "other requests' bodies take all the memory that http.requests_bytes_max allows";

static void refuse_overload(struct http_conn *c, const char *why)
{
	struct query_error error = {.statement = -1};

	query_error_set(&error, QUERY_OVERLOADED, "%s; try again later", why);
	http_conn_refuse(c, &error);
}

/* One after the other in each step, the connections of a turn share what the step needs of the processor's caches: all
 * are read (and decrypted), then all requests run, then all replies are written. */
static void run_soon(struct http_conn *c)
{
	struct http_worker *w = c->worker;

	if (TAILQ_EMPTY(&w->ready))
		event_active(&w->ready_event, EV_TIMEOUT, 0);
	TAILQ_INSERT_TAIL(&w->ready, c, in_ready);
	c->is_ready = true;
}

/* False: it was refused. */
static bool make_readable(struct http_conn *c)
{
	if (c->frame.rewrite && !http_rewrite(c))
		http_conn_refuse(c, &c->frame.error);
	else if (c->frame.rewrite && !count_body(c, evbuffer_get_length(bufferevent_get_input(c->bev))))
		refuse_overload(c, no_room);
	else if (!http_headers_take(c, bufferevent_get_input(c->bev)))
		refuse_overload(c, "out of memory");
	else if (c->frame.wants_websocket && c->worker->server->options.websocket_refusal != NULL)
		http_conn_refuse_websocket(c);
	else
		return true;
	return false;
}

void http_conn_run_ready(evutil_socket_t fd, short what, void *worker)
{
	struct http_worker *w = worker;
	struct http_conn *c;

	http_worker_begin_turn(w);
	TAILQ_FOREACH(c, &w->held, in_held)
		if (c->ssl == NULL)                           /* under TLS such an end closes it anyway */
			bufferevent_disable(c->bev, EV_READ); /* (2) */
	while ((c = TAILQ_FIRST(&w->ready)) != NULL) {
		remove_ready(c);
		if (!make_readable(c))
			continue;
		w->parsing = c;
		http_conn_hold(c, false);
		bufferevent_trigger(c->bev, EV_READ, 0);
		if (http_turn_ms(&w->turn) >= LONG_TURN_MS && http_turn_is_costly(&w->turn))
			http_conn_flush_all(fd, what, w);
	}
}

static void take_input(struct http_conn *c, struct evbuffer *input, size_t added)
{
	struct http_frame *f = &c->frame;

	if (c->is_held) { /* in order, behind what waits for its turn */
		evbuffer_remove_buffer(input, c->held, evbuffer_get_length(input));
		return;
	}
	if (f->state == FRAME_START && f->skipped == 0 && f->line.len == 0)
		c->since_ms = clock_mono_ms();
	if (!is_uploading(c))
		feed_added(c, input, added);
	if (awaits_continue(f) || (is_uploading(c) && c->upload == NULL))
		http_refuse_early(c, input);
	if (is_uploading(c))
		http_upload_take(c, input);
	if (awaits_continue(f))
		send_continue(c);
	if (f->state == FRAME_BAD) {
		if (!http_refusal_awaits_body(c, input))
			http_conn_refuse(c, &f->error);
	} else if (!count_body(c, evbuffer_get_length(input))) {
		refuse_overload(c, no_room);
	} else if (f->state == FRAME_COMPLETE) {
		if (f->skipped > 0)
			evbuffer_drain(input, f->skipped);
		c->state = CONN_READY;
		run_soon(c);
	}
}

/* Bytes came in: before evhttp hears of them. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg)
{
	struct http_conn *c = arg;

	if (info->n_added == 0)
		return;
	if (c->state == CONN_READY || c->state == CONN_PENDING || c->state == CONN_WRITING) {
		/* The client is a request ahead. Let it wait: what is here already is enough. */
		bufferevent_disable(c->bev, EV_READ);
		return;
	}
	if (c->state == CONN_READING)
		take_input(c, input, info->n_added);
	if (c->ssl != NULL && c->state != CONN_READY) /* the request comes before a last word right behind it */
		http_tls_read_on(c);
}

/* A request has been answered, (3) and (4): get ready for the next before evhttp reads on. */
static void on_reply_sent(struct evhttp_request *, void *arg)
{
	struct http_conn *c = arg;
	struct evbuffer *input = bufferevent_get_input(c->bev);

	http_conn_set_state(c, CONN_READING);
	TAILQ_REMOVE(&c->worker->conns, c, entry);
	TAILQ_INSERT_HEAD(&c->worker->conns, c, entry);
	http_frame_reset(&c->frame);
	c->half_closed = false; /* it will be heard of again */
	c->asked = 0;
	c->is_reused = true;
	if (evbuffer_get_length(input) == 0)
		return;
	if (c->held == NULL)
		c->held = evbuffer_new();
	if (c->held == NULL || evbuffer_remove_buffer(input, c->held, evbuffer_get_length(input)) < 0) {
		evbuffer_drain(input, evbuffer_get_length(input)); /* the client's next request will never be whole */
		return;
	}
	TAILQ_INSERT_TAIL(&c->worker->held, c, in_held);
	c->is_held = true;
	event_active(&c->worker->ready_event, EV_TIMEOUT, 0); /* which turns reading off */
	wake_later(c->worker);
}

/* One request of each that waits now: a reply given at once puts its connection at the end of the queue again. */
void http_conn_run_held(struct http_worker *w)
{
	struct http_conn *c;
	struct evbuffer *input;
	size_t count = 0;

	TAILQ_FOREACH(c, &w->held, in_held)
		count++;
	while (count-- > 0 && (c = TAILQ_FIRST(&w->held)) != NULL) {
		remove_held(c);
		input = bufferevent_get_input(c->bev);
		if (c->ssl == NULL)
			evbuffer_unfreeze(input, 0);
		evbuffer_add_buffer(input, c->held);
		if (c->ssl == NULL)
			evbuffer_freeze(input, 0);
		if (c->ssl == NULL && c->state == CONN_READING)
			http_conn_enable(c, EV_READ);
	}
	if (!TAILQ_EMPTY(&w->held))
		wake_later(w);
}

/* --- Called by request.c and stream.c. --- */

void http_conn_set_pending(struct http_conn *c, struct http_request *req)
{
	assert(c->state == CONN_READY);
	c->worker->parsing = NULL;
	c->req = req;
	req->body_bytes = c->body_bytes;
	c->body_bytes = 0;
	http_conn_set_state(c, CONN_PENDING);
	http_conn_hold(c, true);
	http_conn_watch(c);
	evhttp_request_set_on_complete_cb(req->ereq, on_reply_sent, c);
	if (evbuffer_get_length(bufferevent_get_input(c->bev)) > 0)
		bufferevent_disable(c->bev, EV_READ);
	else if (c->readable == NULL || !event_pending(c->readable, EV_READ, NULL))
		http_conn_enable(c, EV_READ); /* (2); else socket_io.c does it when something comes */
}

void http_conn_set_writing(struct http_conn *c)
{
	c->answered = c->req->ereq;
	c->req = NULL;
	http_conn_set_state(c, CONN_WRITING);
}

/* A reply wakes its client, and where clients share our processors each wake-up pushes somebody aside. So the requests
 * that arrived together are all worked on first and their replies written in one go: half as many context switches
 * under load, nothing lost with a single client. */
void http_conn_flush_soon(struct http_conn *c)
{
	struct http_worker *w = c->worker;

	if (c->is_flush)
		return;
	if (TAILQ_EMPTY(&w->flush))
		event_active(&w->flush_event, EV_TIMEOUT, 0);
	TAILQ_INSERT_HEAD(&w->flush, c, in_flush);
	c->is_flush = true;
}

void http_conn_flush_all(evutil_socket_t, short, void *worker)
{
	struct http_worker *w = worker;
	struct http_conn *c;

	while ((c = TAILQ_FIRST(&w->flush)) != NULL) {
		remove_flush(c);
		http_conn_flush(c);
	}
}

/* --- Birth. --- */

/* Since libevent 2.2, evhttp leaves closing the socket to the bufferevent. Before, it closes the socket itself, and at
 * once, whereas this option would defer that. */
#define SOCKET_OPTIONS (LIBEVENT_VERSION_NUMBER >= 0x02020000 ? BEV_OPT_CLOSE_ON_FREE : 0)

/* evhttp's bufferevent callback: a connection was accepted; evhttp has not made its own object yet. */
struct bufferevent *http_conn_create(struct event_base *base, void *worker)
{
	struct http_worker *w = worker;
	const struct http_options *options = &w->server->options;
	struct http_conn *c = calloc(1, sizeof(*c));

	http_accept_took_one(w);
	http_worker_set_idle(w, false);
	w->accepted = true;
	if (c != NULL) {
		if (options->tls != NULL)
			c->bev = http_tls_bufferevent(c, base, options->tls);
		else
			c->bev = bufferevent_socket_new(base, -1, SOCKET_OPTIONS);
		if (c->bev != NULL)
			c->input_cb = evbuffer_add_cb(bufferevent_get_input(c->bev), on_input, c);
	}
	event_active(&w->fresh_event, EV_TIMEOUT, 0);
	if (c == NULL || c->bev == NULL || c->input_cb == NULL) {
		if (c != NULL && c->bev != NULL)
			bufferevent_free(c->bev);
		free(c);
		return NULL; /* evhttp makes one itself; http_request_arrived() turns its requests away */
	}
	c->worker = w;
	http_frame_init(&c->frame, options->header_bytes_max, options->body_bytes_max);
	c->frame.long_paths = options->long_paths;
	c->frame.uploads = &options->uploads;
	http_conn_set_state(c, CONN_READING);
	c->since_ms = clock_mono_ms();
	http_conn_hold(c, true);
	if (c->ssl == NULL)
		bufferevent_set_max_single_read(c->bev, IO_BYTES_MAX);
	bufferevent_set_max_single_write(c->bev, IO_BYTES_MAX);
	bufferevent_incref(c->bev);
	SLIST_INSERT_HEAD(&w->fresh, c, in_fresh);
	http_count(&w->counts.connections_open);
	http_count(&w->counts.connections_total);
	atomic_fetch_add(&w->server->connections, 1);
	atomic_fetch_add(&w->server->new_connections, 1);
	c->is_new = true;
	return c->bev;
}

/* A flood from one address makes room for itself, or gets only spare connections. */
static void check_address(struct http_conn *c)
{
	struct http_worker *w = c->worker;
	unsigned max = w->server->options.address_connections_max;
	unsigned count;

	c->peer = http_peer_of(bufferevent_getfd(c->bev));
	c->address = http_addresses_enter(&w->server->addresses, &c->peer.any);
	count = http_address_connections(c->address);
	if (max != 0 && count > max && !http_conn_evict(w, c->address))
		http_spare_add(c);
}

/* The accept callback has returned and no event of the new connections has run yet: find their evhttp_connection, which
 * is what evhttp set as its callbacks' argument; NULL when it gave up and freed the bufferevent. */
void http_conn_settle_fresh(struct http_worker *w)
{
	struct bufferevent *bev;
	struct http_conn *c;
	void *evcon;

	while ((c = SLIST_FIRST(&w->fresh)) != NULL) {
		SLIST_REMOVE_HEAD(&w->fresh, in_fresh);
		bev = c->bev;
		bufferevent_getcb(bev, NULL, NULL, NULL, &evcon);
		if (evcon == NULL) {
			evbuffer_remove_cb_entry(bufferevent_get_input(bev), c->input_cb);
			if (c->ssl != NULL)
				http_tls_forget_socket(c);
			bufferevent_decref(bev);
			conn_free(c);
			http_worker_conn_closed(w);
			continue;
		}
		bufferevent_decref(bev);
		c->evcon = evcon;
		evhttp_connection_set_closecb(c->evcon, on_close, c);
		TAILQ_INSERT_HEAD(&c->worker->conns, c, entry);
		check_address(c);
		if (atomic_load(&w->server->connections) > w->server->options.connections_max)
			http_conn_evict(w, NULL);
	}
}
