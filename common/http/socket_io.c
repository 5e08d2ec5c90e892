/*
 * socket_io.c - writes responses and reads the next request without the bufferevent's help, where that saves system
 * calls.
 *
 * Through the bufferevent a request costs three more: an ioctl() before the read, and two epoll_ctl() because evhttp
 * turns reading and writing off and on. The bufferevent still handles TLS, a connection's first request, and whatever
 * one send() or recv() does not finish.
 */
#include "common/http/internal.h"

#include <sys/socket.h>

#define RECEIVE_BYTES 4096

/* While this event is added the socket stays in the epoll set, whatever evhttp does with its own events. */
static void on_readable(evutil_socket_t fd, short, void *arg)
{
	struct http_conn *c = arg;
	struct evbuffer *input = bufferevent_get_input(c->bev);
	char bytes[RECEIVE_BYTES];
	ssize_t n;
	int rc;

	if (c->state != CONN_READING || c->is_held || (bufferevent_get_enabled(c->bev) & EV_READ) != 0) {
		event_del(c->readable);
		if (c->state == CONN_PENDING && evbuffer_get_length(input) == 0)
			http_conn_enable(c, EV_READ);
		return;
	}
	n = recv(fd, bytes, sizeof(bytes), 0);
	evbuffer_unfreeze(input, 0);
	rc = n > 0 ? evbuffer_add(input, bytes, (size_t)n) : 0;
	evbuffer_freeze(input, 0);
	if (rc != 0)
		http_conn_close(c);
	else if (c->state == CONN_READING)
		http_conn_enable(c, EV_READ); /* the bufferevent reads the rest, or finds the end of the connection */
}

static void await_request(struct http_conn *c)
{
	if (c->state != CONN_READING || c->is_held)
		return;
	if (c->readable == NULL)
		c->readable =
		    event_new(c->worker->base, bufferevent_getfd(c->bev), EV_READ | EV_PERSIST, on_readable, c);
	if (c->readable != NULL && event_add(c->readable, NULL) == 0)
		bufferevent_disable(c->bev, EV_READ);
}

/* Bytes that do not fit the socket's buffer wait for EV_WRITE, where the bufferevent also reports a write error. */
static void write_output(evutil_socket_t fd, struct evbuffer *output)
{
	size_t len = evbuffer_get_length(output);
	ssize_t n;

	if (evbuffer_get_contiguous_space(output) < len)
		evbuffer_write(output, fd);
	else if (len > 0 && (n = send(fd, evbuffer_pullup(output, -1), len, MSG_NOSIGNAL)) > 0)
		evbuffer_drain(output, (size_t)n);
}

void http_conn_flush(struct http_conn *c)
{
	struct evbuffer *output = bufferevent_get_output(c->bev);
	struct http_worker *w = c->worker;

	if (c->ssl != NULL) {
		http_tls_flush(c);
		return;
	}
	evbuffer_unfreeze(output, 1);
	write_output(bufferevent_getfd(c->bev), output);
	evbuffer_freeze(output, 1);
	if (evbuffer_get_length(output) > 0)
		return;
	w->flushing = c;
	bufferevent_trigger(c->bev, EV_WRITE, 0);
	if (w->flushing == c) /* else it has been closed */
		await_request(c);
	w->flushing = NULL;
}
