/*
 * sweep.c - closes connections: useless ones to make room for others, and those whose time is up.
 *
 * Deadlines are kept by one look at all connections of a worker now and then (worker.c says why).
 */
#include "common/http/internal.h"

#include <linux/tcp.h>

#include "common/http/sweep.h"

#define EVICT_LOOKS 64    /* connections looked at to find one to close */
#define TLS_REST_MS 1000u /* idle for longer, a connection keeps no buffers of TLS */

bool http_conn_is_idle(const struct http_conn *c)
{
	return c->state == CONN_READING && !c->is_held && c->frame.state == FRAME_START && c->frame.line.len == 0;
}

/* Whether the connection may be closed to make room: it has no request, has not sent all of one, or was refused, and
 * that for HTTP_EVICT_MS, as a client may be about to use it again. */
static bool is_of_no_use(const struct http_conn *c)
{
	if (c->state != CONN_LINGER && (c->state != CONN_READING || c->is_held))
		return false;
	return c->worker->now_ms >= c->since_ms + HTTP_EVICT_MS;
}

/* The connection to close for a new one, looked for among those that have been of no use for the longest: one of the
 * address with the most connections, and of these rather an idle one than one that is sending. NULL: there is none. */
struct http_conn *http_conn_find_useless(struct http_worker *w, const struct http_address *address)
{
	struct http_conn *c, *best = NULL;
	unsigned looked = 0, count, best_count = 0;

	TAILQ_FOREACH_REVERSE(c, &w->conns, http_conns, entry) {
		if (looked++ >= EVICT_LOOKS && best != NULL && (address == NULL || http_conn_is_idle(best)))
			break;
		if (!is_of_no_use(c) || (address != NULL && (c->address != address || c->is_spare)))
			continue;
		count = address == NULL ? http_address_connections(c->address) : 0;
		if (best == NULL || count > best_count ||
		    (count == best_count && http_conn_is_idle(c) && !http_conn_is_idle(best))) {
			best = c;
			best_count = count;
		}
	}
	return best;
}

bool http_conn_evict(struct http_worker *w, const struct http_address *address)
{
	struct http_conn *c = http_conn_find_useless(w, address);

	if (c == NULL)
		return false;
	http_count(&w->counts.connections_evicted_total);
	http_conn_close(c);
	return true;
}

void http_worker_close_idle(struct http_worker *w, uint64_t idle_ms)
{
	for (struct http_conn *c = TAILQ_FIRST(&w->conns), *next; c != NULL; c = next) {
		char byte;

		next = TAILQ_NEXT(c, entry);
		if (http_conn_is_idle(c) && w->now_ms >= c->since_ms + idle_ms &&
		    recv(bufferevent_getfd(c->bev), &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0)
			http_conn_close(c);
	}
}

bool http_server_has_new_connections(const struct http_server *s)
{
	return s->new_connections > 0;
}

/* --- Deadlines. --- */

static void sweep_reading(struct http_conn *c, uint64_t now_ms)
{
	const struct http_options *options = &c->worker->server->options;
	struct query_error error = {.statement = -1};

	if (now_ms >= c->since_ms + HTTP_NEW_MS)
		http_conn_end_new(c);
	if (c->ssl != NULL && !http_tls_is_open(c)) {
		if (now_ms > c->since_ms && now_ms - c->since_ms >= options->request_timeout_ms)
			http_conn_close(c);
	} else if (http_spare_recheck(c) && now_ms >= c->since_ms + HTTP_SPARE_MS) {
		http_spare_refusal(c->worker, &error);
		http_conn_refuse(c, &error);
	} else if (http_conn_is_idle(c)) {
		if (now_ms - c->since_ms >= options->idle_timeout_ms)
			http_conn_close(c);
		else if (c->ssl != NULL && now_ms > c->since_ms + TLS_REST_MS)
			http_tls_rest(c);
	} else if (now_ms > c->since_ms && now_ms - c->since_ms >= options->request_timeout_ms) {
		query_error_set(&error, QUERY_TIMEOUT, "the request did not arrive within %llu ms",
				(unsigned long long)options->request_timeout_ms);
		http_conn_refuse(c, c->frame.state == FRAME_BAD ? &c->frame.error : &error);
	}
}

/* Whether the client has taken `bytes` since this was last so. The output need not have shrunk: a socket accepts more
 * only when a third of its buffer is free, which can be over a megabyte. Some sandboxes report no acknowledged bytes. */
static bool has_taken(struct http_conn *c, uint64_t bytes)
{
	uint64_t taken = c->ssl != NULL ? http_tls_written(c) : 0;
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);

	if (evbuffer_get_length(bufferevent_get_output(c->bev)) == 0)
		return false;
	if (getsockopt(bufferevent_getfd(c->bev), IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_bytes_acked > 0)
		taken = info.tcpi_bytes_acked;
	if (taken < c->taken_seen + bytes)
		return false;
	c->taken_seen = taken;
	return true;
}

/* A client that takes nothing of its answer is given as long as one that asks nothing; and a few bytes are nothing. */
static void sweep_writing(struct http_conn *c, uint64_t now_ms)
{
	size_t waiting = evbuffer_get_length(bufferevent_get_output(c->bev));

	if (waiting > c->output_seen || waiting + HTTP_TAKE_MIN <= c->output_seen || has_taken(c, HTTP_TAKE_MIN)) {
		c->output_seen = waiting;
		c->progress_ms = now_ms;
	} else if (now_ms - c->progress_ms >= c->worker->server->options.idle_timeout_ms) {
		http_conn_close(c);
	}
}

void http_conn_sweep(struct http_worker *w)
{
	struct http_conn *c, *next;

	for (c = TAILQ_FIRST(&w->conns); c != NULL; c = next) {
		next = TAILQ_NEXT(c, entry);
		switch (c->state) {
		case CONN_READING:
			sweep_reading(c, w->now_ms);
			break;
		case CONN_WRITING:
		case CONN_REFUSED:
			sweep_writing(c, w->now_ms);
			break;
		case CONN_PENDING: /* a handler's time is its own affair */
			if (c->req != NULL && c->req->stream != NULL && has_taken(c, HTTP_STREAM_TAKE_MIN))
				http_stream_note_progress(c->req->stream);
			http_conn_look_after(c);
			break;
		case CONN_LINGER:
			if (w->now_ms - c->since_ms >= HTTP_LINGER_MS)
				http_conn_close(c);
			break;
		default:
			break;
		}
	}
}
