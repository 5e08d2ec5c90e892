/*
 * conn_pool.h - the private connections on which a node's transactions stay open between their requests.
 *
 * A private connection sees a snapshot and its own writes, and never commits (store_open_trial()). The pool is a cache:
 * it may evict a transaction at any time between two uses, and the owner then replays its statements. Any thread.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_CONN_POOL_H
#define GRIZZLY_ENGINE_TRANSACTION_CONN_POOL_H

#include "common/store/holds.h"
#include "engine/query/conn.h"

#define CONN_POOL_IDLE_MS 5000
#define CONN_OWNER_GROUP  ((uint64_t)1 << 63) /* set in the owner of a group's transaction; others are streams */

struct conn_pool;

struct pooled_conn {
	struct query_conn *conn;
	bool is_resumed;        /* it is as the owner left it; otherwise it has only run BEGIN */
	bool has_temporaries;   /* no rollback would remove them, so the connection never gets another owner */
	size_t unchecked_count; /* of the transaction's first statements, whose reads may have run elsewhere */

	/* An older snapshot that the owner makes it read. The pool releases it after the rollback. */
	struct store_holds *holds;
	struct store_hold hold;

	/* Private. */
	TAILQ_ENTRY(pooled_conn) listed;
	struct store *entered; /* whose txn_gate.h it has passed; NULL while it is spare */
	uint64_t owner, position, begun_lsn, used_ms, measured_ms;
	size_t bytes, schema_bytes;
};

struct conn_pool_counters {
	uint64_t kept, replays, evictions;
};

/* The pool keeps up to kept_max transactions. NULL: out of memory. */
struct conn_pool *conn_pool_create(struct store *store, const struct query_conn_options *options, size_t kept_max);
void conn_pool_free(struct conn_pool *pool); /* no connection is taken; NULL is fine */

/* Resumes the owner's connection if it was kept at this position, which counts the transaction's statements. Otherwise
 * returns another one, without waiting. NULL: error is set. */
struct pooled_conn *conn_pool_take(struct conn_pool *pool, uint64_t owner, uint64_t position,
				   struct query_error *error);

/* Like conn_pool_take() at position 0, but outside a transaction. */
struct pooled_conn *conn_pool_take_reader(struct conn_pool *pool, uint64_t owner, struct query_error *error);

/* Like conn_pool_take(), but it returns NULL instead of another connection. */
struct pooled_conn *conn_pool_resume(struct conn_pool *pool, uint64_t owner, uint64_t position);

/* Both return a connection whose guard is disarmed. The first leaves its transaction open if there is room. */
void conn_pool_keep(struct conn_pool *pool, struct pooled_conn *p, uint64_t position);
void conn_pool_release(struct conn_pool *pool, struct pooled_conn *p);

void conn_pool_close(struct pooled_conn *p); /* instead, if it cannot be used again */

/* Instead of returning the connection, the owner keeps it, so that it is never evicted. Returns its memory. */
size_t conn_pool_detach(struct pooled_conn *p);
/* Such owners count their memory here, whenever it changes. */
void conn_pool_count_large(struct conn_pool *pool, size_t old_bytes, size_t new_bytes);
size_t conn_pool_large_bytes(const struct conn_pool *pool);

void conn_pool_drop(struct conn_pool *pool, uint64_t owner); /* rolls back its transaction, if it is kept */

/* Evicts transactions that were idle for CONN_POOL_IDLE_MS or began before keep_lsn, and closes unused connections. */
void conn_pool_sweep(struct conn_pool *pool, uint64_t keep_lsn, uint64_t now_ms);

struct conn_pool_counters conn_pool_get_counters(struct conn_pool *pool);

#endif
