/* refusal.c - see refusal.h. */
#include "supervisor/daemon/refusal.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <openssl/err.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/auth/tls.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/http/cors.h"
#include "common/api/answer.h"
#include "common/http/libsql_errors.h"
#include "console/assets.h"

struct refused_client {
	struct refusal *owner;
	struct bufferevent *bev;
	SSL *ssl; /* the bufferevent's; NULL: without TLS */
	bool answered;
	bool ended; /* it sends nothing more */
	LIST_ENTRY(refused_client) entry;
};

static void client_free(struct refused_client *c)
{
	struct refusal *r = c->owner;

	LIST_REMOVE(c, entry);
	r->count--;
	bufferevent_free(c->bev);
	free(c);
}

/* A browser's EventSource gives up for good on any status but 200, so it gets the error as an event. */
static bool wants_events(const char *head, size_t len)
{
	static const char changes[] = "GET /changes", watch[] = "GET /watch", type[] = "text/event-stream";

	return head != NULL && memmem(head, len, type, sizeof(type) - 1) != NULL &&
	       (memcmp(head, changes, sizeof(changes) - 1) == 0 || memcmp(head, watch, sizeof(watch) - 1) == 0);
}

/* The head lies at the beginning of the input, or what there is of it. */
static void answer(struct refused_client *c, size_t head_len)
{
	const struct config_cors *cors = &c->owner->env->config.http.cors;
	const char *head = (const char *)evbuffer_pullup(bufferevent_get_input(c->bev), (ev_ssize_t)head_len);
	char message[CLUSTER_REASON_MAX + 64];
	struct buf out = {0}, body = {0};
	bool is_event = wants_events(head, head_len);

	c->answered = true;
	snprintf(message, sizeof(message), "there is no master at the moment; the request was not executed: %s",
		 c->owner->reason);
	buf_puts(&body, is_event ? "retry: 1000\ndata: " : "");
	buf_puts(&body, "{\"status\":\"error\",\"code\":\"NO_MASTER\",\"message\":");
	json_put_string(&body, message, strlen(message));
	buf_puts(&body, is_event ? "}\n\n" : "}\n");
	libsql_error_complete_unparsed(&body, head, head_len);
	if (head == NULL || !(http_cors_put_preflight(&out, cors, head, head_len) ||
			      console_put_asset_response(&out, head, head_len))) {
		buf_puts(&out, is_event
				   ? "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n"
				   : "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n");
		buf_printf(&out, "Retry-After: 1\r\nConnection: close\r\nContent-Length: %zu\r\n", body.len);
		http_cors_put_lines(&out, cors, head, head == NULL ? 0 : head_len);
		buf_puts(&out, "\r\n");
		if (head == NULL || head_len < 5 || memcmp(head, "HEAD ", 5) != 0)
			buf_put(&out, body.data, body.len);
	}
	if (out.failed || body.failed || evbuffer_add(bufferevent_get_output(c->bev), out.data, out.len) != 0)
		log_error("no memory to refuse a client");
	buf_fini(&out);
	buf_fini(&body);
}

/* The length that the headers announce; 0 when they do not, or when the client awaits 100 Continue. */
static size_t body_length(struct evbuffer *in, size_t header_len)
{
	static const char name[] = "content-length:", expect[] = "100-continue\r\n";
	const char *at = (const char *)evbuffer_pullup(in, (ev_ssize_t)header_len);
	const char *end = at + header_len;
	unsigned long long v = 0;

	if (at == NULL || memmem(at, header_len, expect, sizeof(expect) - 1) != NULL)
		return 0;
	while ((at = memchr(at, '\n', (size_t)(end - at))) != NULL) {
		at++;
		if ((size_t)(end - at) < sizeof(name) || strncasecmp(at, name, sizeof(name) - 1) != 0)
			continue;
		for (at += sizeof(name) - 1; at < end && *at == ' '; at++)
			;
		for (; at < end && *at >= '0' && *at <= '9' && v <= REFUSAL_BYTES_MAX; at++)
			v = v * 10 + (unsigned long long)(*at - '0');
		break;
	}
	return v < REFUSAL_BYTES_MAX ? (size_t)v : REFUSAL_BYTES_MAX;
}

/* Answers when the whole request has arrived: closing earlier would reset the connection, and the answer with it. */
static void on_read(struct bufferevent *bev, void *arg)
{
	struct refused_client *c = arg;
	struct evbuffer *in = bufferevent_get_input(bev);
	struct evbuffer_ptr end = evbuffer_search(in, "\r\n\r\n", 4, NULL);
	size_t have = evbuffer_get_length(in);

	if (c->answered)
		evbuffer_drain(in, have);
	else if (end.pos >= 0 ? have >= (size_t)end.pos + 4 + body_length(in, (size_t)end.pos + 2)
			      : have >= REFUSAL_BYTES_MAX)
		answer(c, end.pos >= 0 ? (size_t)end.pos + 4 : have);
	else if (have >= 2 * REFUSAL_BYTES_MAX)
		client_free(c);
}

/* The answer was sent: closes our end, and waits a moment for the client to close its own. */
static void on_written(struct bufferevent *bev, void *arg)
{
	struct refused_client *c = arg;

	if (!c->answered)
		return;
	if (c->ssl != NULL)
		SSL_shutdown(c->ssl);
	ERR_clear_error();
	if (c->ended || shutdown(bufferevent_getfd(bev), SHUT_WR) != 0)
		client_free(c);
}

/* A client that has closed its sending side, or sends nothing more, may still wait for its answer. */
static void on_end(struct bufferevent *bev, short what, void *arg)
{
	struct refused_client *c = arg;

	if ((what & BEV_EVENT_CONNECTED) != 0)
		return; /* of TLS */
	c->ended = (what & BEV_EVENT_READING) != 0 && (what & BEV_EVENT_ERROR) == 0 && c->answered &&
		   evbuffer_get_length(bufferevent_get_output(bev)) > 0;
	if (!c->ended || bufferevent_enable(bev, EV_WRITE) != 0)
		client_free(c);
}

static struct bufferevent *open_client(struct refused_client *c, int fd)
{
	struct event_base *base = c->owner->env->base;
	struct bufferevent *bev;

	if (!config_has_tls(&c->owner->env->config))
		return bufferevent_socket_new(base, fd, BEV_OPT_CLOSE_ON_FREE);
	c->ssl = c->owner->tls == NULL ? NULL : tls_server_accept(c->owner->tls);
	if (c->ssl == NULL)
		return NULL;
	bev = bufferevent_openssl_socket_new(base, fd, c->ssl, BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
	if (bev == NULL)
		SSL_free(c->ssl);
	return bev;
}

static void admit(struct refusal *r, int fd)
{
	const struct timeval limit = {REFUSAL_MS / 1000, REFUSAL_MS % 1000 * 1000};
	struct refused_client *c = calloc(1, sizeof(*c));

	if (c != NULL) {
		c->owner = r;
		c->bev = open_client(c, fd);
	}
	if (c == NULL || c->bev == NULL) {
		log_error("no memory to refuse a client");
		close(fd);
		free(c);
		return;
	}
	LIST_INSERT_HEAD(&r->clients, c, entry);
	r->count++;
	bufferevent_setcb(c->bev, on_read, on_written, on_end, c);
	bufferevent_set_timeouts(c->bev, &limit, &limit);
	if (bufferevent_enable(c->bev, EV_READ | EV_WRITE) != 0)
		client_free(c);
}

/* Whether no node accepts at the endpoint. On one host only the master does; with several hosts replicas do, too. */
static bool is_unattended(const struct cluster *c)
{
	const struct cluster_view view = cluster_view(c);

	if (!members_name_hosts(cluster_members(c)))
		return view.master == CLUSTER_NOBODY;
	for (unsigned n = 0; n < view.node_count; n++) {
		const struct cluster_node_view node = cluster_node_view(c, n, clock_mono_ms());

		if (node.local && node.running && node.answered)
			return false;
	}
	return true;
}

static void on_connection(void *arg)
{
	struct refusal *r = arg;
	int fd;

	while (r->count < REFUSAL_CONNECTIONS_MAX && is_unattended(r->env->cluster)) {
		fd = accept4(r->env->endpoint_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0 && (errno == EAGAIN || errno == ECONNABORTED || errno == EINTR))
			return;
		if (fd < 0) {
			log_warn("cannot accept at the endpoint: %s", strerror(errno));
			break;
		}
		admit(r, fd);
	}
	loop_event_cancel(&r->accept_event); /* else it would fire again at once; refusal_update() adds it later */
}

/* False: clients keep waiting, as they could not be answered. */
static bool has_tls_ready(struct refusal *r)
{
	struct errmsg em = {0};

	if (!config_has_tls(&r->env->config) || r->tls != NULL)
		return true;
	if (!r->tls_tried && tls_server_create_late(&r->tls, &r->env->config, &em) != DB_OK)
		log_error("clients cannot be told that there is no master: %s", em.text);
	r->tls_tried = true;
	return r->tls != NULL;
}

void refusal_update(struct refusal *r, const char *reason, uint64_t now_ms)
{
	if (!is_unattended(r->env->cluster))
		r->absent_ms = 0;
	else if (r->absent_ms == 0)
		r->absent_ms = now_ms;
	if (!cluster_view(r->env->cluster).outdated &&
	    (r->absent_ms == 0 || now_ms - r->absent_ms < REFUSAL_AFTER_MS)) {
		loop_event_cancel(&r->accept_event);
		tls_server_free(r->tls);
		r->tls = NULL;
		r->tls_tried = false;
		return;
	}
	if (!has_tls_ready(r))
		return;
	snprintf(r->reason, sizeof(r->reason), "%s", reason);
	if (r->count < REFUSAL_CONNECTIONS_MAX && loop_event_add(&r->accept_event, 0, NULL) != DB_OK)
		log_error("no memory to refuse a client");
}

void refusal_init(struct refusal *r, struct supervisor_env *env)
{
	*r = (struct refusal){.env = env};
	loop_event_init(&r->accept_event, env->base, env->endpoint_fd, EV_READ | EV_PERSIST, on_connection, r);
}

void refusal_fini(struct refusal *r)
{
	while (!LIST_EMPTY(&r->clients))
		client_free(LIST_FIRST(&r->clients));
	loop_event_cancel(&r->accept_event);
	tls_server_free(r->tls);
}
