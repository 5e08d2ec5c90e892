/*
 * departure.c - finds out whether the client of a request that is being answered is still connected.
 *
 * A client that shuts down its sending side and waits for its answer (nc -N) looks just like one that has closed its
 * socket, until something is sent: then the host of the closed socket answers with a reset. So after the end of a
 * client's side we send single bytes, at growing intervals, that the answer contains anyway: the first ones of
 * "HTTP/1.1 " before the answer has begun, zeros before the next chunk's size later. The rest of the answer follows
 * them. Answers in another form (HTTP/1.0, with a Content-Length) are not probed between their pieces; the next piece
 * shows it.
 *
 * Under TLS the end of the client's side ends the connection (RFC 5246 7.2.1).
 *
 * evhttp takes the end of a client's side for the end of the connection, so its callbacks are replaced from a request's
 * arrival until its answer is written.
 */
#include "common/http/internal.h"

#include <errno.h>
#include <linux/sockios.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "common/base/clock.h"

#define ASK_AFTER_MS 250u
#define ZEROS_MAX    8u /* some clients keep a chunk's size in 16 digits */

/* If a closed socket has or gets input, the kernel resets it and drops the part of the response that it has not sent. */
static bool needs_lingering_close(struct http_conn *c)
{
	const char *connection = evhttp_find_header(evhttp_request_get_output_headers(c->answered), "Connection");
	bool closes = connection != NULL ? strcmp(connection, "close") == 0 : c->frame.version_1_0;
	int unsent = 0;

	return closes && (ioctl(bufferevent_getfd(c->bev), SIOCOUTQNSD, &unsent) != 0 || unsent > 0);
}

/* Every whole response ends here. Under TLS a call may be a late one for earlier output (tls.c, rule 7). evhttp's own
 * write callback would end a response on such a call, so it is never left in place. */
static void on_written(struct bufferevent *bev, void *arg)
{
	struct http_conn *c = arg;
	bufferevent_data_cb read_cb;
	bufferevent_event_cb event_cb;

	if (c->state != CONN_WRITING || evbuffer_get_length(bufferevent_get_output(bev)) > 0)
		return;
	http_conn_set_reset(c, false);
	if (c->has_unread_body || needs_lingering_close(c)) {
		http_conn_end_output(c, false);
		return;
	}
	evhttp_send_reply_end(c->answered); /* may free c; libevent keeps bev until this callback returns */
	bufferevent_getcb(bev, &read_cb, NULL, &event_cb, &arg);
	bufferevent_setcb(bev, read_cb, NULL, event_cb, arg);
}

static bool ask(struct http_conn *c);

static void on_event(struct bufferevent *, short what, void *arg)
{
	struct http_conn *c = arg;

	if ((what & BEV_EVENT_CONNECTED) != 0)
		return;
	if (c->req != NULL) /* A client that only shuts down its sending side does so at once, which does not count. */
		http_client_wait_ends(c->req, true);
	if ((what & BEV_EVENT_EOF) == 0 || c->ssl != NULL) {
		http_conn_close(c);
		return;
	}
	if (c->half_closed)
		return;
	c->half_closed = true;
	c->silent_ms = clock_mono_ms();
	c->ask_ms = c->silent_ms + ASK_AFTER_MS;
	/* A client that has waited this long has probably given up, and its read takes time from others. */
	if (c->req == NULL || c->silent_ms < c->req->started_us / 1000 + ASK_AFTER_MS)
		return;
	if (ask(c))
		http_conn_look_after(c);
	else
		http_conn_close(c);
}

void http_conn_watch(struct http_conn *c)
{
	bufferevent_setcb(c->bev, NULL, on_written, on_event, c);
}

/* The next byte of the answer that is known already; NUL: none. */
static char next_byte(const struct http_conn *c)
{
	const char *begin = c->frame.version_1_0 ? "HTTP/1.0 " : "HTTP/1.1 ";

	if (!c->req->has_begun)
		return begin[c->asked];
	return c->req->is_chunked && c->asked < ZEROS_MAX ? '0' : '\0';
}

/* Sends that byte. False: the client has gone. */
static bool ask(struct http_conn *c)
{
	char byte = next_byte(c);
	ssize_t n;

	if (byte == '\0' || evbuffer_get_length(bufferevent_get_output(c->bev)) > 0)
		return true;
	n = send(bufferevent_getfd(c->bev), &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	c->asked += n == 1;
	return n == 1 || errno == EAGAIN || errno == EINTR;
}

void http_conn_look_after(struct http_conn *c)
{
	uint64_t now_ms = c->worker->now_ms;
	socklen_t len = sizeof(int);
	int error = 0;

	if (!c->half_closed)
		return;
	if (getsockopt(bufferevent_getfd(c->bev), SOL_SOCKET, SO_ERROR, &error, &len) != 0 || error != 0) {
		http_conn_close(c);
	} else if (now_ms >= c->ask_ms) {
		c->ask_ms = now_ms + (now_ms - c->silent_ms);
		if (!ask(c))
			http_conn_close(c);
	}
}

void http_conn_head_written(struct http_conn *c)
{
	struct evbuffer *output = bufferevent_get_output(c->bev);

	if (c->asked == 0)
		return;
	evbuffer_unfreeze(output, 1);
	evbuffer_drain(output, c->asked);
	evbuffer_freeze(output, 1);
	c->asked = 0;
}
