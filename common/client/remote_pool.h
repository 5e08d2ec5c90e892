/*
 * remote_pool.h - requests to other nodes, for the whole process: one limit of connections, one memory of who fails.
 *
 * A thread with an event loop and one http_client (http_client.h). Any other thread starts fetches, reads
 * their responses without blocking, and is notified when more has arrived. A fetch has one reader at a time. Several
 * run concurrently, at most max_connections of one address; further ones queue, in order, within their deadline.
 *
 * An answer is read no faster than its reader takes it: a fetch keeps at most REMOTE_FETCH_BUFFER bytes (and a piece as
 * the network brought it), then its connection waits. If the request is `at_once`, a connection that keeps waiting no
 * longer counts towards max_connections, so that slow clients do not take them all. Nor does that of a request
 * that `wants_own_connection`, or `may_wait_for_lock` and is late, up to own_connections_max.
 *
 * An address that cannot be reached, or whose connection breaks before an answer's head, is left alone for 50 ms,
 * doubling to 5 s with each further failure (backoff.h); then one request goes and looks, and the others follow when it
 * is answered. The request that found the failure out ends with it. Those that come meanwhile wait for the next look,
 * if it is near enough: at most REMOTE_PATIENCE_MS away, and before their deadline. So requests ride out another
 * cluster's change of master, while those to a node that has long been dead fail at once, with the last look's reason:
 * DB_UNAVAILABLE.
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_POOL_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_POOL_H

#include "common/base/backlog.h"
#include "common/client/remote_request.h"

struct http_client_options;
struct remote_access;

#define REMOTE_FETCH_BUFFER ((size_t)256 << 10)
#define REMOTE_PATIENCE_MS  2000
#define REMOTE_LISTED_MAX   64  /* addresses that remote_pool_get_addresses() tells of */

struct remote_pool;
struct remote_fetch;

struct remote_pool_options {
	unsigned max_connections;           /* per address; 0: 10 */
	uint64_t connect_timeout_ms;        /* 0: 1000 */
	uint64_t idle_timeout_ms;           /* an unused connection is closed; 0: 45000 */
	unsigned slow_readers_max;          /* of all addresses together */
	unsigned own_connections_max;       /* likewise; they also count as slow readers */
	const struct remote_access *access; /* borrowed, outlives the pool: who is asked with TLS; NULL: nobody */
};

/* Errors: DB_NOMEM, DB_IO. */
enum db_err remote_pool_create(struct remote_pool **out, const struct remote_pool_options *options, struct errmsg *em);
/* Every fetch has been freed before. NULL is fine. */
void remote_pool_free(struct remote_pool *p);
/* The options for a client that connects as the pool does. Any thread. */
struct http_client_options remote_pool_client_options(const struct remote_pool *p);

struct remote_pool_counters {
	uint64_t requests_total; /* fetches started */
	uint64_t failures_total; /* those that ended without a whole answer, and were not given up by their reader */
	uint64_t retries_total;  /* reads sent again because a kept connection had been closed */
	uint64_t backoff_refusals_total; /* failures without a try: the address failed just before */
	uint64_t waited_total;           /* had to wait for a connection, or for an address that fails */
	uint64_t connections_opened_total;
	uint64_t reused_total; /* sent on a connection that was open already */
	uint64_t connections_open, in_flight, queued;
};
/* Any thread. */
struct remote_pool_counters remote_pool_get_counters(const struct remote_pool *p);

/* An address asked in the last ten minutes, or being asked. */
struct remote_pool_address {
	char address[REMOTE_ADDRESS_MAX];
	uint64_t connections, in_flight, queued;
	uint64_t requests_total, failures_total; /* since it is listed */
	uint64_t asked_ms;                       /* so long ago */
	bool failing;
	uint64_t failing_ms;              /* for how long; 0 unless failing */
	char last_error[ERRMSG_TEXT_MAX]; /* of the last look that failed; "": none has */
};
/* Any thread. Returns how many, at most max. */
size_t remote_pool_get_addresses(struct remote_pool *p, struct remote_pool_address *out, size_t max);

/* False: a request to that address would wait for a connection until its response is useless. Any thread. */
bool remote_pool_admits(struct remote_pool *p, const char *address, struct response_due due);

/* Returns at once; what goes wrong later is the reader's to hear. Errors: DB_TIMEOUT (no time is left), DB_NOMEM,
 * DB_INVALID (address, token or header malformed). */
enum db_err remote_fetch_start(struct remote_fetch **out, struct remote_pool *p, const struct remote_request *r,
			       struct errmsg *em);
/*
 * Returns the head of the response. content_type is "" when absent and lives as long as the fetch. Errors: DB_BUSY (not
 * yet; notify will be called), DB_UNAVAILABLE (not sent: refused, unresolved, or left alone after failures), DB_IO
 * (broke later: the outcome is unknown), DB_TIMEOUT, DB_CLOSED (withdrawn), DB_NOMEM.
 */
enum db_err remote_fetch_try_head(struct remote_fetch *f, int *status, const char **content_type, struct errmsg *em);
/* After the head: whether it answers a second copy of the request, because a kept connection broke. */
bool remote_fetch_was_resent(const struct remote_fetch *f);
bool remote_fetch_is_queued(const struct remote_fetch *f); /* it has not had a connection yet */
/* Whether its buffer is full, so that the server must wait. */
bool remote_fetch_is_paused(struct remote_fetch *f);
/* *got is 0 when the response is complete. The errors are the same, and follow all the bytes that came before them. */
enum db_err remote_fetch_try_read(struct remote_fetch *f, void *bytes, size_t max, size_t *got, struct errmsg *em);
void remote_fetch_unread(struct remote_fetch *f, size_t len); /* gives back the bytes of the last read */
/* Ends it soon, and lets the reader know whether it was sent: DB_UNAVAILABLE if not, else DB_CLOSED. */
void remote_fetch_withdraw(struct remote_fetch *f);
/* Gives up what is under way, without waiting for it. Not from notify. NULL is fine. */
void remote_fetch_free(struct remote_fetch *f);

#endif
