/*
 * http_client.h - the asynchronous HTTP client, for requests to other nodes. http_blocking.h is the blocking one.
 *
 * It runs on the libevent loop of the thread that created it, callbacks included, and keeps its connections open. A
 * call starts at once; remote_pool.h adds queues. The pool's thread has a client, and so has each HTTP worker.
 */
#ifndef GRIZZLY_COMMON_CLIENT_HTTP_CLIENT_H
#define GRIZZLY_COMMON_CLIENT_HTTP_CLIENT_H

#include <event2/event.h>
#include <stdatomic.h>

#include "common/client/client_tls.h"
#include "common/client/remote_request.h"

struct http_client;
struct http_call;

struct http_client_options {
	uint64_t connect_timeout_ms;               /* 0: 1000 */
	uint64_t idle_timeout_ms;                  /* an unused connection is closed; 0: 45000 */
	unsigned keepalive_s;                      /* see struct transport */
	uint64_t per_address_max, connections_max; /* limit the connections, unless the first is 0 */
	/* Told of each connection that is opened (+1, made or not) and closed (-1), the last ones by
	 * http_client_free(). May be NULL. */
	void (*on_connection)(void *arg, const char *address, int change);
	void *arg;
	/* Fills *tls, which is all zero, for a call to address; member: see struct remote_request. NULL: never
	 * TLS. */
	void (*tls_of)(const void *arg, const char *address, bool member, struct client_tls *tls);
	const void *tls_arg;
	bool has_fixed_tls; /* tls_of() is called only for a new connection */
};

struct http_client_counters {
	atomic_uint_fast64_t connections_open, connections_opened_total, reused_total;
	atomic_uint_fast64_t resent_total; /* repeatable ones whose kept connection had been closed */
};

enum db_err http_client_create(struct http_client **out, struct event_base *base,
			       const struct http_client_options *options, struct errmsg *em);
void http_client_free(struct http_client *c); /* NULL is fine; calls under way end with DB_CLOSED */
const struct http_client_counters *http_client_counters(const struct http_client *c); /* for any thread */

struct http_call_handler {
	/* The status line and headers have come (the final ones). content_type is borrowed, "" when absent. NULL: not
	 * told. */
	void (*on_head)(void *arg, int status, const char *content_type);
	/* A piece of the body. Return false to pause: nothing more comes until http_call_resume(), and the same piece
	 * is offered again. */
	bool (*on_body)(void *arg, const void *bytes, size_t len);
	/* Exactly once, last: DB_OK (whole answer came, whatever its status), DB_UNAVAILABLE (refused, unresolved or
	 * broken before the request was sent: safe to try again), DB_IO (broken later: the outcome is unknown),
	 * DB_TIMEOUT (DB_UNAVAILABLE if nothing was sent to a member), DB_CLOSED. The call is gone afterwards. */
	void (*on_end)(void *arg, enum db_err err, const struct errmsg *em);
	void *arg;
	int *status;      /* receives the status, unless it is NULL */
	struct buf *body; /* without on_body, it collects the body, and fails beyond body_max; NULL: that is dropped */
	size_t body_max;
	struct buf *head;      /* collects the lines of the final head, unless it is NULL */
	bool *is_tls_mismatch; /* is set before on_end, as in struct transport; may be NULL */
};

/* These two pass a part of a response to a handler. */
void http_handler_head(const struct http_call_handler *h, int status, const char *content_type);
bool http_handler_body(const struct http_call_handler *h, const void *bytes, size_t len);

/* DB_OK: *call lives until on_end has been called. Otherwise nothing was started and on_end is not called. DB_BUSY:
 * the limits allow no further connection. */
enum db_err http_call_start(struct http_call **call, struct http_client *c, const struct remote_request *request,
			    const struct http_call_handler *handler, struct errmsg *em);
void http_call_resume(struct http_call *call);
bool http_call_was_sent(const struct http_call *call);   /* false: certainly no byte of it, so far */
bool http_call_was_resent(const struct http_call *call); /* a kept connection broke after it was sent */
void http_call_cancel(struct http_call *call);           /* on_end is called with DB_CLOSED before this returns */
/* Gives up on a silent address. on_end is called soon, with DB_UNAVAILABLE if nothing was sent, else DB_CLOSED. */
void http_call_withdraw(struct http_call *call);

#endif
