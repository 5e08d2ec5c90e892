/*
 * direct_conn.c - see direct_conn.h.
 *
 * A request is written with one send(). If that takes only a part, the connection is closed, so the other side never
 * executes the request. After the status line, a response is framed like a request, so frame.h checks it.
 */
#include "gateway/forward/direct_conn.h"

#include <errno.h>
#include <event2/util.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/client/remote_access.h"
#include "common/http/frame.h"
#include "common/json/number.h"
#include "gateway/front_request.h"

#define BUFFER_BYTES     16384 /* bounds the request, and each line of the response's head */
#define IDLE_MS          10000
#define POOL_FACTOR      4  /* a worker has at most so many times remote.max_connections to an address */
#define DESCRIPTOR_SHARE 32 /* all workers together use at most one in so many of the process's descriptors */

struct direct_conn {
	LIST_ENTRY(direct_conn) listed; /* in the worker's list; the last one released is first */
	struct front_worker *worker;
	char address[REMOTE_ADDRESS_MAX];
	int fd;
	struct event *readable, *timer;
	void (*notify)(void *arg); /* NULL: the connection is idle */
	void *notify_arg;
	bool is_awaited; /* the reader has got DB_BUSY */
	enum db_err err; /* ends the request */
	const char *why;
	int status; /* 0 until the status line has come */
	char content_type[64];
	struct http_frame frame;
	size_t start, end; /* of the unread bytes */
	char buffer[BUFFER_BYTES];
};

/* ---- connections */

static void conn_close(struct direct_conn *c)
{
	LIST_REMOVE(c, listed);
	if (c->readable != NULL)
		event_free(c->readable);
	if (c->timer != NULL)
		event_free(c->timer);
	close(c->fd);
	http_frame_fini(&c->frame);
	free(c);
}

void direct_conn_close_idle(struct front_worker *w, const char *address)
{
	for (struct direct_conn *c = LIST_FIRST(&w->direct_conns), *next; c != NULL; c = next) {
		next = LIST_NEXT(c, listed);
		if (c->notify == NULL && (address == NULL || strcmp(c->address, address) == 0))
			conn_close(c);
	}
}

static enum db_err fail(struct direct_conn *c, enum db_err err, const char *why)
{
	if (c->err == DB_OK) {
		c->err = err;
		c->why = why;
	}
	return c->err;
}

static bool start_timer(struct direct_conn *c, uint64_t ms)
{
	return evtimer_add(c->timer, &((struct timeval){(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)})) == 0;
}

static void on_event(evutil_socket_t fd, short what, void *arg)
{
	struct direct_conn *c = arg;

	(void)fd;
	if (c->notify == NULL) {
		conn_close(c);
		return;
	}
	if ((what & EV_TIMEOUT) != 0)
		fail(c, DB_TIMEOUT, "no whole answer in time");
	if (c->is_awaited) {
		c->is_awaited = false;
		c->notify(c->notify_arg);
	} else {
		event_del(c->readable); /* the reader has paused */
	}
}

static bool has_room(const struct front_worker *w, const char *address)
{
	const struct cluster_config *config = frontend_get_options(w->frontend)->config;
	const struct direct_conn *c;
	unsigned all = 0, same = 0;
	struct rlimit limit;

	LIST_FOREACH(c, &w->direct_conns, listed) {
		all++;
		same += strcmp(c->address, address) == 0;
	}
	return same < POOL_FACTOR * config->remote.max_connections && getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
	       all < limit.rlim_cur / DESCRIPTOR_SHARE / config->http.workers;
}

void direct_conn_open(struct front_worker *w, const char *address)
{
	struct event_base *base = http_worker_base(w->worker);
	struct sockaddr_storage to;
	struct client_tls tls;
	struct direct_conn *c;
	int len = sizeof(to), fd;

	if (evutil_parse_sockaddr_port(address, (struct sockaddr *)&to, &len) != 0 || !has_room(w, address))
		return;
	remote_access_tls(frontend_get_options(w->frontend)->access, address, false, &tls);
	if (tls.on || tls.cluster_id != NULL ||
	    (fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) == -1)
		return;
	if ((c = calloc(1, sizeof(*c))) == NULL) {
		close(fd);
		return;
	}
	c->worker = w;
	c->fd = fd;
	snprintf(c->address, sizeof(c->address), "%s", address);
	http_frame_init(&c->frame, BUFFER_BYTES, SIZE_MAX);
	LIST_INSERT_HEAD(&w->direct_conns, c, listed);
	c->readable = event_new(base, fd, EV_READ | EV_PERSIST, on_event, c);
	c->timer = evtimer_new(base, on_event, c);
	if (c->readable == NULL || c->timer == NULL ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) != 0 ||
	    (connect(fd, (struct sockaddr *)&to, (socklen_t)len) != 0 && errno != EINPROGRESS) ||
	    event_add(c->readable, NULL) != 0 || !start_timer(c, IDLE_MS))
		conn_close(c);
}

void direct_conn_release(struct direct_conn *c)
{
	if (c->err != DB_OK) /* the others would probably fail in the same way */
		direct_conn_close_idle(c->worker, c->address);
	if (c->err != DB_OK || c->frame.state != FRAME_COMPLETE || c->frame.close || c->start < c->end ||
	    event_add(c->readable, NULL) != 0 || !start_timer(c, IDLE_MS)) {
		conn_close(c);
		return;
	}
	c->notify = NULL;
	LIST_REMOVE(c, listed);
	LIST_INSERT_HEAD(&c->worker->direct_conns, c, listed);
}

void direct_conn_withdraw(struct direct_conn *c)
{
	fail(c, DB_CLOSED, "the request was cancelled");
	event_active(c->timer, EV_TIMEOUT, 0);
}

/* ---- the request */

/* These two return NULL if `at` is NULL, if the buffer is full, or if the text would end its line. */
static char *put(struct direct_conn *c, char *at, const void *bytes, size_t len)
{
	return at != NULL && len <= (size_t)(c->buffer + BUFFER_BYTES - at) ? mempcpy(at, bytes, len) : NULL;
}

static char *put_text(struct direct_conn *c, char *at, const char *before, const char *text)
{
	size_t len = strcspn(text, "\r\n");

	return text[len] == '\0' ? put(c, put(c, at, before, strlen(before)), text, len) : NULL;
}

/* Returns the length, or 0 if the request is one for the pool. As with libcurl, a header without a value is omitted. */
static size_t put_request(struct direct_conn *c, const struct remote_request *r)
{
	char length[24], *at = put_text(c, c->buffer, "POST ", r->path);

	length[number_put_uint(length, r->body_len)] = '\0';
	at = put_text(c, at, " HTTP/1.1\r\nHost: ", c->address);
	at = put_text(c, at, "\r\nAuthorization: Bearer ", r->token);
	at = put_text(c, at, "\r\nContent-Length: ", length);
	for (const char *const *header = r->headers; *header != NULL; header++)
		if ((*header)[strlen(*header) - 1] != ':')
			at = put_text(c, at, "\r\n", *header);
	at = put(c, put(c, at, "\r\n\r\n", 4), r->body, r->body_len);
	return at != NULL ? (size_t)(at - c->buffer) : 0;
}

/* The loop may not have seen yet that the other side has closed it. A write would then have an unknown outcome. */
static bool is_open(const struct direct_conn *c)
{
	return recv(c->fd, &(char){0}, 1, MSG_PEEK) == -1 && errno == EAGAIN;
}

struct direct_conn *direct_conn_send(struct front_worker *w, const struct remote_request *request)
{
	uint64_t now_ms = clock_mono_ms();
	struct direct_conn *c;
	ssize_t sent = 0;
	size_t len;

	LIST_FOREACH(c, &w->direct_conns, listed)
		if (c->notify == NULL && strcmp(c->address, request->address) == 0)
			break;
	if (c == NULL || request->deadline_ms <= now_ms || (len = put_request(c, request)) == 0)
		return NULL;
	if (is_open(c) && start_timer(c, request->deadline_ms - now_ms))
		sent = send(c->fd, c->buffer, len, MSG_NOSIGNAL);
	if (sent != (ssize_t)len) {
		if (sent != -1 || errno != EAGAIN || !start_timer(c, IDLE_MS)) /* otherwise it is still connecting */
			conn_close(c);
		return NULL;
	}
	c->notify = request->notify;
	c->notify_arg = request->notify_arg;
	c->is_awaited = true;
	c->status = 0;
	c->content_type[0] = '\0';
	c->start = c->end = 0;
	http_frame_reset(&c->frame);
	return c;
}

/* ---- the response */

static enum db_err receive(struct direct_conn *c)
{
	ssize_t n;

	if (c->err != DB_OK)
		return c->err;
	memmove(c->buffer, c->buffer + c->start, c->end -= c->start);
	c->start = 0;
	if ((n = recv(c->fd, c->buffer + c->end, BUFFER_BYTES - c->end, 0)) > 0) {
		c->end += (size_t)n;
		return DB_OK;
	}
	if (n == 0 || errno != EAGAIN)
		return fail(c, DB_IO, "the connection was closed before the whole answer came");
	c->is_awaited = true;
	return event_add(c->readable, NULL) == 0 ? DB_BUSY : fail(c, DB_IO, "out of memory");
}

static void take_status(struct direct_conn *c, const char *line, size_t len)
{
	if (len > 12 && strncmp(line, "HTTP/1.", 7) == 0 && strspn(line + 9, "0123456789") == 3)
		c->status = atoi(line + 9);
	c->frame.state = c->status >= 100 ? FRAME_HEAD : FRAME_BAD;
	c->frame.lines = 1;
	c->frame.has_host = true;
	c->frame.close = c->status >= 200 && line[7] == '0';
}

/* Takes a line of the head or of the chunks' framing, or receives more bytes. */
static enum db_err take_line(struct direct_conn *c)
{
	static const char type[] = "Content-Type: ";
	const char *line = c->buffer + c->start, *end = memchr(line, '\n', c->end - c->start);
	size_t len;

	if (end == NULL)
		return receive(c);
	len = (size_t)(end - line) + 1;
	c->start += len;
	if (c->frame.state == FRAME_HEAD && strncasecmp(line, type, strlen(type)) == 0)
		*(char *)mempcpy(c->content_type, line + strlen(type),
				 MIN(strcspn(line + strlen(type), "\r\n"), sizeof(c->content_type) - 1)) = '\0';
	if (c->status == 0)
		take_status(c, line, len);
	else
		http_frame_feed(&c->frame, line, len);
	if (c->status < 200 && c->frame.state == FRAME_COMPLETE) { /* an interim response, as from a proxy */
		c->status = 0;
		http_frame_reset(&c->frame);
	}
	if (c->frame.state == FRAME_BAD || (c->frame.state > FRAME_HEAD && !c->frame.has_length && !c->frame.chunked))
		return fail(c, DB_IO, "the answer is not HTTP with a length or in chunks");
	return DB_OK;
}

static enum db_err report(const struct direct_conn *c, enum db_err err, struct errmsg *em)
{
	return err == DB_OK || err == DB_BUSY ? err : errmsg_set(em, err, "%s: %s", c->address, c->why);
}

enum db_err direct_conn_try_head(struct direct_conn *c, int *status, const char **content_type, struct errmsg *em)
{
	enum db_err err = DB_OK;

	while (err == DB_OK && c->frame.state <= FRAME_HEAD)
		err = take_line(c);
	*status = c->status;
	*content_type = c->content_type;
	return report(c, err, em);
}

enum db_err direct_conn_try_read(struct direct_conn *c, void *bytes, size_t max, size_t *got, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (*got = 0; err == DB_OK && *got == 0 && c->frame.state != FRAME_COMPLETE;) {
		if (c->start == c->end)
			err = receive(c);
		else if ((*got = http_frame_skip(&c->frame, MIN(max, c->end - c->start))) == 0)
			err = take_line(c);
	}
	memcpy(bytes, c->buffer + c->start, *got);
	c->start += *got;
	return report(c, err, em);
}
