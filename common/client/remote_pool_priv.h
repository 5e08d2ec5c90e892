/*
 * remote_pool_priv.h - what remote_pool.c (the pool's thread), remote_queue.c (which fetch goes when) and
 * remote_fetch.c (a fetch: its copy of the request, its buffer, its reader) share.
 *
 * A fetch is referred to by its reader, by the pool from start to end, and by the inbox while it is in it; the last one
 * frees it. Each member says who may touch it.
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_POOL_PRIV_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_POOL_PRIV_H

#include <event2/event_struct.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/base/buf.h"
#include "common/base/thread.h"
#include "common/file/spill.h"
#include "common/client/address_health.h"
#include "common/client/backoff.h"
#include "common/client/http_client.h"
#include "common/client/remote_pool.h"
#include "common/client/remote_route.h"
#include "common/http/response.h"

/* What a reader asks of the pool; or-ed when several wait. */
enum remote_post { REMOTE_POST_START = 1, REMOTE_POST_RESUME = 2, REMOTE_POST_CANCEL = 4, REMOTE_POST_WITHDRAW = 8 };

enum fetch_place { FETCH_NEW, FETCH_QUEUED, FETCH_RUNNING, FETCH_ENDED };

struct remote_address;

struct remote_fetch {
	struct remote_pool *pool;
	atomic_uint refs;

	/* The request; not changed after the start. */
	struct remote_request request; /* its address, route, head and body point to these copies */
	struct remote_route route;
	char address[REMOTE_ADDRESS_MAX];
	struct buf head;           /* the pool's thread completes it */
	uint64_t client_leaves_ms; /* 0: unknown */
	void *body;
	struct spill mapped_body; /* in the place of body */

	/* Under the pool's mutex. */
	STAILQ_ENTRY(remote_fetch) in_inbox;
	unsigned posted; /* enum remote_post or-ed; not 0: it is in the inbox */

	/* The pool's thread. */
	enum fetch_place place;
	struct remote_address *at;        /* FETCH_QUEUED, FETCH_RUNNING */
	TAILQ_ENTRY(remote_fetch) listed; /* in its address's queue */
	STAILQ_ENTRY(remote_fetch) in_dirty;
	bool is_dirty;            /* the reader is to be told */
	struct http_call *call;   /* FETCH_RUNNING */
	struct event timer;       /* FETCH_QUEUED: its deadline; FETCH_RUNNING: see on_body() */
	bool is_exempt;           /* from max_connections: it has a slow reader or a connection of its own */
	uint64_t queued_us;       /* FETCH_QUEUED: since when */
	uint64_t patient_till_ms; /* an address that fails is waited for so long; 0: it has not waited yet */
	bool is_probe;            /* it went to look whether its address still fails */
	struct buf response_head; /* only with a rotation */
	bool names_cluster;       /* the request does */
	bool was_resent; /* set before head_known, after which the reader may read it */
	atomic_bool has_begun; /* a call was started for it; any thread */
	bool withdrawn_unsent;
	struct event check;  /* for remote_failover.c, like the next three */
	uint64_t heard_ms;   /* about when it began, or last received a byte */
	bool has_progressed; /* since the last check */
	bool is_abandoned;   /* its call is being cancelled in favour of another address */

	/* Under mutex: from the pool's thread to the reader. */
	pthread_mutex_t mutex;
	pthread_cond_t changed; /* notify has returned */
	bool head_known, ended; /* the pool's thread reads them without the mutex */
	int status;
	char content_type[RESPONSE_TYPE_SIZE]; /* not changed once head_known */
	struct buf in;      /* what came and the reader has not taken */
	bool paused;        /* in is full: the connection waits for REMOTE_POST_RESUME */
	enum db_err err;    /* once ended */
	struct errmsg why;
	bool wants;     /* the reader got DB_BUSY and is to be notified */
	bool notifying; /* in notify */

	/* The reader's. */
	struct buf out; /* taken from in as a whole */
	size_t out_at;
};

TAILQ_HEAD(fetch_list, remote_fetch);

struct remote_address {
	TAILQ_ENTRY(remote_address) listed;
	char name[REMOTE_ADDRESS_MAX];
	struct remote_pool *pool;
	struct fetch_list queue;
	unsigned slow_readers; /* of in_flight */
	struct backoff backoff;
	struct address_health health;
	int probe_status;
	struct event timer;  /* the queue may go on: the next look, or at once */
	/* Changed on the pool's thread, read by any. */
	atomic_uint_fast64_t connections, in_flight, queued, requests, failures;
	atomic_uint_fast64_t asked_ms, failing_since_ms; /* clock_mono_ms(); 0: it does not fail */
	char last_error[ERRMSG_TEXT_MAX];                /* under the pool's mutex */
	struct backlog backlog;                          /* of the queue; likewise */
	atomic_uint_fast64_t first_queued_us;            /* of the queue's first fetch */
};

struct remote_pool {
	struct remote_pool_options options;
	struct thread thread;
	pthread_mutex_t mutex; /* inbox, posted of each fetch, the list of addresses, their last_error */
	STAILQ_HEAD(, remote_fetch) inbox;
	atomic_bool quit;
	int wake_fd;

	/* The pool's thread. */
	struct event_base *base;
	struct event wake, flush;
	struct http_client *client;
	TAILQ_HEAD(, remote_address) addresses;
	unsigned address_count;
	unsigned slow_readers;
	STAILQ_HEAD(, remote_fetch) dirty; /* their readers are to be told */

	/* Any thread. */
	atomic_uint fetches; /* that exist */
	atomic_uint_fast64_t requests, failures, refusals, waited, in_flight, queued;
};

/* ---- remote_fetch.c, for the pool's thread */

/* The reader is not told yet: remote_fetch_flush(). */
void remote_fetch_on_head(struct remote_fetch *f, int status, const char *content_type);
/* False: nothing was taken, because the buffer is full or memory is short. REMOTE_POST_RESUME goes on. */
bool remote_fetch_on_body(void *fetch, const void *bytes, size_t len);
void remote_fetch_on_end(struct remote_fetch *f, enum db_err err, const struct errmsg *em);
void remote_fetch_flush(struct remote_fetch *f); /* tells the reader that something came */
void remote_fetch_unref(struct remote_fetch *f);

/* ---- remote_pool.c, for any thread */

/* Passes a request to the pool's thread. */
void remote_pool_post(struct remote_pool *p, struct remote_fetch *f, enum remote_post what);

/* ---- remote_pool.c, for the pool's thread */

void remote_pool_mark_dirty(struct remote_fetch *f); /* its reader is told at the end of this turn */

/* ---- remote_queue.c, for the pool's thread */

void remote_fetch_begin(struct remote_fetch *f); /* it goes, or waits for its turn */
void remote_fetch_cancel(struct remote_fetch *f);
void remote_on_connection(void *pool, const char *address, int change); /* http_client_options.on_connection */
struct remote_address *remote_address_get(struct remote_pool *p, const char *name); /* NULL: out of memory */
void remote_address_free(struct remote_pool *p, struct remote_address *a);
void remote_fetch_abandon(struct remote_fetch *f); /* it ends with DB_UNAVAILABLE if it was not sent, else DB_IO */

/* ---- remote_failover.c, for the pool's thread. These ignore a fetch without spare addresses. */

bool remote_failover_begin(struct remote_fetch *f); /* false: out of memory */
/* These two keep the requests in the cluster that has responded first. False: out of memory. */
bool remote_failover_put_cluster(struct remote_fetch *f);
void remote_failover_note_cluster(struct remote_fetch *f);
/* Notes the status of a response. True: drop the response, because another address may serve the request. */
bool remote_failover_rejects(struct remote_fetch *f, int status);
/* Whether another try of a queued fetch would go to another address. */
bool remote_failover_has_left(const struct remote_fetch *f);
void remote_failover_end(struct remote_fetch *f, enum db_err err);

#endif
