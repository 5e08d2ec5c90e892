/*
 * slow_pool.h - threads for reads that would hold up an event loop.
 *
 * Each thread has a reader connection of its own and streams its answer with back-pressure. A bounded queue feeds them;
 * when it is full the client is told so (OVERLOADED) instead of waiting without end. The queue also counts as full for
 * a read that would end after its client has left. A job with a stream is submitted by that stream's worker.
 */
#ifndef GRIZZLY_GATEWAY_SLOW_POOL_H
#define GRIZZLY_GATEWAY_SLOW_POOL_H

#include <stdbool.h>
#include <stdint.h>

#include "common/api/request.h"
#include "common/base/err.h"
#include "common/http/server.h"
#include "engine/query/exec.h"
#include "federation/federation.h"
#include "federation/plan/federated_request.h"
#include "partition/plan/request_plan.h"

#define SLOW_POOL_FULL "too many long queries are running; try again later"

struct frontend;
struct slow_pool;

/* Borrows f. At most long_max long reads run at a time; there are a few more threads for short ones. */
enum db_err slow_pool_create(struct slow_pool **out, const struct frontend *f, unsigned long_max, unsigned queue_max,
			     struct errmsg *em);
/* Jobs under way are cancelled and answered, waiting ones too. NULL is fine. */
void slow_pool_free(struct slow_pool *p);

/* The arguments of query_read(). */
struct slow_read {
	struct query_conn *conn;
	const struct query_request *request;
	const struct query_read_limits *limits;
	const struct query_sink *sink;
	uint64_t started_us;
	struct buf *out;
	struct query_error *error;
};

/* Runs a request in place of query_read(). */
struct slow_reader {
	enum query_outcome (*read)(struct slow_reader *r, const struct slow_read *job);
	void (*free)(struct slow_reader *r); /* any thread, after the response; also if read() was never called */
	bool asks_others;                    /* so it is never broken off and begun again */
	uint32_t snapshot_tag;               /* of the kept snapshot that it reads; 0: none */
};

/* Runs request (of kind READ) and answers through stream. federated: its references to other nodes' tables, NULL: it
 * has none. reader may be NULL. DB_OK: takes all four. DB_BUSY: the queue is full, they stay the caller's. started_us
 * and deadline_ms: common/base/clock.h. */
enum db_err slow_pool_submit(struct slow_pool *p, struct query_request *request, struct federated_request *federated,
			     struct slow_reader *reader, struct http_stream *stream, uint64_t started_us,
			     uint64_t deadline_ms);
/* Of a request that goes on elsewhere, the part that takes long: fetching the remote rows of a write or a
 * transaction, finding out what the request does (query_classify_within()), or a stream's reads. In its owner's hands but
 * between slow_pool_submit_fill() and done(). */
struct slow_fill {
	struct remote_reads *reads;                /* borrowed; NULL: `request` is classified */
	const struct query_request *request;       /* borrowed; may be NULL with `read` */
	enum query_kind kind;                      /* what it is, unless error.code says why that is not known */
	struct request_plan *plan;                 /* likewise, in a group; the owner's to free */
	uint64_t deadline_ms;
	void (*done)(struct slow_fill *f); /* no lock held; the pool's last access */
	struct http_worker *worker;        /* calls done(); NULL: any thread does */
	struct http_task task;
	/* Not NULL: it is called instead, with a sink that writes to stream, which stays the owner's to end. False: it
	 * has given way to other reads, and is to be called again. */
	bool (*read)(struct slow_fill *f, struct query_conn *c, const struct query_sink *sink);
	bool must_stay; /* `read` asks other nodes, so it never has to give way */
	bool may_be_shed; /* if it would end after its client has left; it then fails with OVERLOADED */
	struct http_stream *stream;
	struct query_error error;
};

/* DB_OK: done() follows. DB_BUSY: the queue is full; DB_NOMEM. */
enum db_err slow_pool_submit_fill(struct slow_pool *p, struct slow_fill *fill);
/* Takes no more fills, ends those there are, and returns when the last done() has, or is posted to its worker. */
void slow_pool_stop_fills(struct slow_pool *p);

/* Whether jobs are under way, each of which may wait for a thread. While they are, slow_pool_expire() is to be called
 * now and then: it answers those that have waited beyond their deadline and drops those whose client has gone. Any
 * thread. */
bool slow_pool_has_jobs(struct slow_pool *p);
void slow_pool_expire(struct slow_pool *p);
unsigned slow_pool_count_jobs(struct slow_pool *p); /* that wait or run; any thread */
/* For struct remote_waiter: the calling thread has no slot while it waits for another cluster. It does nothing on a
 * thread of another pool. */
void slow_pool_set_waiting(void *pool, bool is_waiting, size_t row_bytes);
/* Disconnects the clients for which a read waits with a snapshot before keep_lsn. Any thread. */
void slow_pool_disconnect_before(struct slow_pool *p, uint64_t keep_lsn);

#endif
