/*
 * http_client.c - see http_client.h.
 *
 * The client is our own, because a read with one hop took 1.2 times the CPU time with libevent's evhttp_connection, and
 * nearly 3 times with libcurl on a thread. A struct http_call is a connection, together with its request if it has one.
 *
 * Invariants: (1) on_end is called exactly once for each started call, and nothing after it. (2) A call counts as sent
 * from just before its first byte is written. From then on it never ends with DB_UNAVAILABLE, and it is sent a second
 * time only if it is repeatable. Only a server that refuses the TLS handshake afterwards makes it unsent again.
 */
#include "common/client/http_client.h"

#include <assert.h>
#include <event2/event_struct.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/client/remote_route.h"
#include "common/client/transport.h"
#include "common/http/response.h"

#define COPIED_BYTES_MAX 16384 /* a body up to this size is written together with the head */
#define TURN_CALLS_MAX   8     /* reads or writes of one connection in one turn of the loop */

struct exchange {
	struct http_call_handler handler; /* without on_end, the connection is idle or closed */
	const char *body;                 /* follows `out`; borrowed */
	size_t body_len, written;         /* `written` counts both */
	bool member, sent, resent, is_withdrawn;
	bool was_refused; /* a server has refused a TLS handshake */
	bool may_resend; /* it is repeatable, its connection was a kept one, and no byte has come */
	struct http_response response;
	size_t start, end; /* of the unread bytes in `in` */
	size_t piece;      /* so many of them are body that on_body has not taken yet */
};

struct http_call {
	LIST_ENTRY(http_call) listed; /* the last one that became idle is first */
	struct http_client *client;
	char address[REMOTE_ADDRESS_MAX];
	struct transport transport;
	struct event output;  /* for connecting, then for writing */
	struct event input;   /* also notices that the peer closes an idle connection */
	struct event resumed; /* goes on reading in the loop's next turn */
	struct event timer;   /* the deadline, or the end of the idle time */
	bool in_handler;      /* on_head or on_body is running, so deliver() frees a cancelled call */
	struct exchange x;
	struct buf out;
	char in[]; /* RESPONSE_HEAD_BYTES_MAX */
};

struct http_client {
	struct event_base *base;
	struct http_client_options options;
	LIST_HEAD(, http_call) calls;
	struct lookups lookups;
	struct client_contexts contexts;
	bool closing;
	struct http_client_counters counters;
};

static void on_input(evutil_socket_t fd, short what, void *arg);
static void connect_soon(struct http_call *call);

static bool arm(struct event *e, uint64_t ms)
{
	return event_add(e, &(struct timeval){(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)}) == 0;
}

static bool is_running(const struct http_call *call)
{
	return call->x.handler.on_end != NULL;
}

/* ---- the end of a call */

static void count_connection(const struct http_call *call, int change)
{
	struct http_client *c = call->client;

	c->counters.connections_open += change;
	if (c->options.on_connection != NULL)
		c->options.on_connection(c->options.arg, call->address, change);
}

static void disconnect(struct http_call *call)
{
	event_del(&call->output);
	event_del(&call->input);
	event_del(&call->resumed);
	transport_close(&call->transport);
}

static void call_close(struct http_call *call)
{
	disconnect(call);
	event_del(&call->timer);
	LIST_REMOVE(call, listed);
	count_connection(call, -1);
	buf_fini(&call->out);
	if (!call->in_handler)
		free(call);
}

/* (1) The connection is kept if the request and the response were whole, and nothing follows them. */
static void call_end(struct http_call *call, enum db_err err, const char *why)
{
	struct exchange *x = &call->x;
	const struct http_call_handler handler = x->handler;
	struct errmsg em = {0};

	assert(is_running(call) && (err != DB_UNAVAILABLE || !x->sent));
	x->handler.on_end = NULL;
	if (handler.is_tls_mismatch != NULL)
		*handler.is_tls_mismatch = call->transport.is_tls_mismatch;
	if (err != DB_OK)
		errmsg_set(&em, err, "%s: %s", call->address, why);
	if (err == DB_OK && x->written == call->out.len + x->body_len && x->start == x->end &&
	    !x->response.frame.close && !x->response.ends_at_close &&
	    arm(&call->timer, call->client->options.idle_timeout_ms)) {
		event_del(&call->resumed);
		LIST_REMOVE(call, listed);
		LIST_INSERT_HEAD(&call->client->calls, call, listed);
	} else {
		call_close(call);
	}
	handler.on_end(handler.arg, err, &em);
}

/* The idle connections to the same address would probably fail too, as when a name has moved to another host. */
static void call_fail(struct http_call *call, enum db_err err, const char *why)
{
	for (struct http_call *other = LIST_FIRST(&call->client->calls), *next; other != NULL; other = next) {
		next = LIST_NEXT(other, listed);
		if (!is_running(other) && strcmp(other->address, call->address) == 0)
			call_close(other);
	}
	call_end(call, call->x.sent || err == DB_TIMEOUT ? err : DB_UNAVAILABLE, why); /* (2) */
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	struct http_call *call = arg;

	if (!is_running(call))
		call_close(call);
	else if (call->x.is_withdrawn)
		call_fail(call, DB_CLOSED, "the request was cancelled");
	else if (call->x.member && !call->x.sent)
		call_fail(call, DB_UNAVAILABLE, "no connection in time");
	else
		call_fail(call, DB_TIMEOUT, "no whole answer in time");
}

/* ---- connecting and writing */

/* on_input() reports a failure, because the server may have sent a response before it closed the connection. */
static void on_writable(evutil_socket_t fd, short, void *arg)
{
	struct http_call *call = arg;
	struct exchange *x = &call->x;
	const size_t first = call->out.len, all = first + x->body_len;
	enum db_err err = DB_OK;

	x->sent = true; /* (2) */
	while (err == DB_OK && x->written < first)
		err = transport_write(&call->transport, call->out.data + x->written, first - x->written, &x->written);
	for (int writes = 0; err == DB_OK && x->written < all && writes < TURN_CALLS_MAX; writes++)
		err = transport_write(&call->transport, x->body + (x->written - first), all - x->written, &x->written);
	if (x->written < all && ((err != DB_OK && err != DB_BUSY) || event_add(&call->output, NULL) != 0))
		shutdown(fd, SHUT_RD);
}

/* The server has refused the handshake. Connects once more, with our certificate if it was missing, or else without. */
static void on_refusal(struct http_call *call, const char *why)
{
	const struct transport *t = &call->transport;
	struct exchange *x = &call->x;

	x->sent = x->resent; /* (2) */
	if (!client_tls_note_refusal(&t->tls, t->ssl) || x->was_refused) {
		call_fail(call, DB_IO, why);
		return;
	}
	x->was_refused = true;
	x->written = 0;
	disconnect(call);
	connect_soon(call);
}

static void on_connecting(evutil_socket_t, short what, void *arg)
{
	struct http_call *call = arg;
	struct event_base *base = call->client->base;
	struct transport *t = &call->transport;
	struct errmsg em = {DB_NOMEM, "out of memory"};
	struct transport_wait wait;
	enum db_err err = t->lookup != NULL ? transport_connect(t, what == EV_TIMEOUT, &wait, &em) : DB_NOMEM;

	if (err == DB_BUSY) {
		event_assign(&call->output, base, wait.fd, wait.what, on_connecting, call);
		if (arm(&call->output, wait.ms))
			return;
	} else if (err == DB_UNAVAILABLE) {
		on_refusal(call, em.text);
		return;
	} else if (err == DB_OK) {
		call->client->counters.connections_opened_total++;
		event_assign(&call->output, base, t->fd, EV_WRITE, on_writable, call);
		event_assign(&call->input, base, t->fd, EV_READ | EV_PERSIST, on_input, call);
		if (event_add(&call->input, NULL) == 0) {
			on_writable(t->fd, EV_WRITE, call);
			return;
		}
	}
	call_fail(call, DB_IO, em.text);
}

static void connect_soon(struct http_call *call)
{
	struct http_client *c = call->client;

	call->transport.lookup = lookup_start(&c->lookups, call->address, &call->transport.renewal);
	call->transport.deadline_ms = clock_mono_ms() + c->options.connect_timeout_ms;
	event_assign(&call->output, c->base, -1, 0, on_connecting, call);
	event_active(&call->output, EV_WRITE, 0);
}

/* ---- reading */

void http_handler_head(const struct http_call_handler *h, int status, const char *content_type)
{
	if (h->status != NULL)
		*h->status = status;
	if (h->on_head != NULL)
		h->on_head(h->arg, status, content_type);
}

bool http_handler_body(const struct http_call_handler *h, const void *bytes, size_t len)
{
	if (h->on_body != NULL)
		return h->on_body(h->arg, bytes, len);
	if (h->body != NULL) {
		h->body->failed |= len > h->body_max - h->body->len;
		buf_put(h->body, bytes, len);
	}
	return true;
}

/* Calls on_body if there is a piece, and otherwise on_head. False: the handler has paused or cancelled the call. */
static bool deliver(struct http_call *call)
{
	struct exchange *x = &call->x;
	bool taken = true;

	call->in_handler = true;
	if (x->piece > 0)
		taken = http_handler_body(&x->handler, call->in + x->start, x->piece);
	else
		http_handler_head(&x->handler, x->response.status, x->response.content_type);
	call->in_handler = false;
	if (!is_running(call)) {
		free(call);
		return false;
	}
	if (taken) {
		x->start += x->piece;
		x->piece = 0;
	} else {
		event_del(&call->input);
	}
	return taken;
}

/* The status is 0 again after an interim response. */
static void collect_head_line(struct exchange *x, const char *line, size_t len)
{
	if (x->response.status == 0)
		buf_clear(x->handler.head);
	else if (x->response.frame.state == FRAME_HEAD)
		buf_put(x->handler.head, line, len);
}

/* Hands out what has been read. True: the call needs more bytes. */
static bool parse(struct http_call *call)
{
	struct exchange *x = &call->x;

	while (x->piece == 0 || deliver(call)) {
		size_t used;
		enum response_part part =
		    http_response_take(&x->response, call->in + x->start, x->end - x->start, &used);

		if (part == RESPONSE_MORE)
			return true;
		if (part == RESPONSE_DONE || part == RESPONSE_BAD) {
			call_end(call, part == RESPONSE_DONE ? DB_OK : DB_IO, "the answer is not valid HTTP");
			break;
		}
		if (part == RESPONSE_LINE && x->handler.head != NULL)
			collect_head_line(x, call->in + x->start, used);
		if (part == RESPONSE_BODY)
			x->piece = used;
		else
			x->start += used;
		if (part == RESPONSE_HEAD && !deliver(call))
			break;
	}
	return false;
}

/* True: bytes have come. */
static bool receive(struct http_call *call)
{
	struct exchange *x = &call->x;
	struct errmsg em;
	enum db_err err;

	memmove(call->in, call->in + x->start, x->end -= x->start);
	x->start = 0;
	err = transport_read(&call->transport, call->in + x->end, RESPONSE_HEAD_BYTES_MAX - x->end, &x->end, &em);
	if (err == DB_BUSY)
		return false;
	if (err == DB_OK) {
		x->may_resend = false;
	} else if (err == DB_CLOSED && x->response.ends_at_close) {
		call_end(call, DB_OK, "");
	} else if (err == DB_UNAVAILABLE) {
		on_refusal(call, em.text);
	} else if (x->may_resend) {
		x->may_resend = false;
		x->resent = true;
		x->written = 0;
		call->client->counters.resent_total++;
		disconnect(call);
		connect_soon(call);
	} else {
		call_fail(call, DB_IO, em.text);
	}
	return err == DB_OK;
}

static void on_input(evutil_socket_t, short what, void *arg)
{
	struct http_call *call = arg;

	if (!is_running(call)) {
		call_close(call);
		return;
	}
	if (what == EV_TIMEOUT && event_add(&call->input, NULL) != 0) {
		call_fail(call, DB_IO, "out of memory");
		return;
	}
	event_del(&call->resumed);
	for (int reads = 0; parse(call); reads++)
		if ((reads >= TURN_CALLS_MAX && arm(&call->resumed, 0)) || !receive(call))
			return;
}

/* ---- calls */

/* Returns an idle connection that is still open. If there is none, *is_full says whether the limits forbid another. */
static struct http_call *find_idle(struct http_client *c, const char *address, bool *is_full)
{
	unsigned busy = 0;

	for (struct http_call *call = LIST_FIRST(&c->calls), *next; call != NULL; call = next) {
		next = LIST_NEXT(call, listed);
		if (strcmp(call->address, address) != 0)
			continue;
		if (is_running(call))
			busy++;
		else if (transport_is_quiet(&call->transport)) /* otherwise a write would have an unknown outcome */
			return call;
		else
			call_close(call);
	}
	*is_full = c->options.per_address_max != 0 &&
		   (busy >= c->options.per_address_max || c->counters.connections_open >= c->options.connections_max);
	return NULL;
}

static struct http_call *call_create(struct http_client *c, const char *address, const struct client_tls *tls)
{
	struct http_call *call = malloc(sizeof(*call) + RESPONSE_HEAD_BYTES_MAX);

	if (call == NULL)
		return NULL;
	*call = (struct http_call){.client = c, .transport = {.tls = *tls, .contexts = &c->contexts, .fd = -1}};
	call->transport.keepalive_s = c->options.keepalive_s;
	strcpy(call->address, address);
	evtimer_assign(&call->input, c->base, on_input, call);
	evtimer_assign(&call->resumed, c->base, on_input, call);
	evtimer_assign(&call->timer, c->base, on_timer, call);
	LIST_INSERT_HEAD(&c->calls, call, listed);
	count_connection(call, 1);
	connect_soon(call);
	return call;
}

/* A connection is reused only if its peer was verified in the way that this request demands. */
static struct http_call *take_connection(struct http_client *c, const struct remote_request *r, bool *is_full)
{
	struct http_call *call = find_idle(c, r->address, is_full);
	struct client_tls tls = {0};

	if (*is_full || (call != NULL && c->options.has_fixed_tls))
		return call;
	if (r->route != NULL)
		tls = r->route->tls;
	else if (c->options.tls_of != NULL)
		c->options.tls_of(c->options.tls_arg, r->address, r->member, &tls);
	if (call != NULL && tls.on == call->transport.tls.on && tls.ca_file == call->transport.tls.ca_file) {
		call->transport.tls.cluster_id = tls.cluster_id;
		return call;
	}
	if (call != NULL)
		call_close(call);
	return call_create(c, r->address, &tls);
}

static bool put_request(struct http_call *call, const struct remote_request *r)
{
	buf_clear(&call->out);
	if (r->head != NULL)
		buf_put(&call->out, r->head->data, r->head->len);
	else
		remote_request_put_head(&call->out, r);
	remote_request_end_head(&call->out, call->transport.tls.cluster_id);
	call->x = (struct exchange){.body = r->body, .member = r->member};
	if (r->head != NULL && r->body_len > COPIED_BYTES_MAX)
		call->x.body_len = r->body_len;
	else
		buf_put(&call->out, r->body, r->body_len);
	return !call->out.failed;
}

enum db_err http_call_start(struct http_call **out, struct http_client *c, const struct remote_request *request,
			    const struct http_call_handler *handler, struct errmsg *em)
{
	const uint64_t now_ms = clock_mono_ms();
	struct http_call *call;
	bool is_full = false;

	*out = NULL;
	if (c->closing)
		return errmsg_set(em, DB_CLOSED, "the HTTP client is closing");
	if (request->head == NULL && remote_request_check(request, false, em) != DB_OK)
		return DB_INVALID;
	if (request->deadline_ms <= now_ms)
		return errmsg_set(em, DB_TIMEOUT, "%s: no time left for a request", request->address);
	call = take_connection(c, request, &is_full);
	if (call == NULL || !put_request(call, request) || !arm(&call->timer, request->deadline_ms - now_ms)) {
		if (call != NULL)
			call_close(call);
		return is_full ? DB_BUSY : errmsg_set(em, DB_NOMEM, "%s: request: out of memory", request->address);
	}
	call->x.handler = *handler;
	if (call->transport.fd != -1) {
		c->counters.reused_total++;
		call->x.may_resend = request->is_read || request->body == NULL;
		on_writable(call->transport.fd, EV_WRITE, call);
	}
	*out = call;
	return DB_OK;
}

void http_call_resume(struct http_call *call)
{
	if (call->x.piece > 0)
		event_active(&call->resumed, EV_TIMEOUT, 0);
}

bool http_call_was_sent(const struct http_call *call)
{
	return call->x.sent;
}

bool http_call_was_resent(const struct http_call *call)
{
	return call->x.resent;
}

void http_call_cancel(struct http_call *call)
{
	call_end(call, DB_CLOSED, "the request was cancelled");
}

void http_call_withdraw(struct http_call *call)
{
	call->x.is_withdrawn = true;
	event_active(&call->timer, EV_TIMEOUT, 0);
}

/* ---- the client */

enum db_err http_client_create(struct http_client **out, struct event_base *base,
			       const struct http_client_options *options, struct errmsg *em)
{
	struct http_client *c = *out = calloc(1, sizeof(*c));

	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "HTTP client: out of memory");
	c->base = base;
	c->options = *options;
	if (c->options.connect_timeout_ms == 0)
		c->options.connect_timeout_ms = 1000;
	if (c->options.idle_timeout_ms == 0)
		c->options.idle_timeout_ms = 45000; /* a server closes after 60 s, which must not meet a request */
	return DB_OK;
}

void http_client_free(struct http_client *c)
{
	struct http_call *call;

	if (c == NULL)
		return;
	c->closing = true;
	while ((call = LIST_FIRST(&c->calls)) != NULL)
		if (is_running(call))
			call_end(call, DB_CLOSED, "the HTTP client is closing");
		else
			call_close(call);
	lookups_fini(&c->lookups);
	client_contexts_fini(&c->contexts);
	free(c);
}

const struct http_client_counters *http_client_counters(const struct http_client *c)
{
	return &c->counters;
}
