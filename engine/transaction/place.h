/*
 * place.h - where the next statement of a stream runs.
 *
 * The whole decision, and pure. A stream owns no connection: its statements run in segments, each on a connection that
 * belongs to a thread of the node or to the pool.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_PLACE_H
#define GRIZZLY_ENGINE_TRANSACTION_PLACE_H

#include "engine/transaction/txn_kind.h"

enum place {
	PLACE_READER,       /* an HTTP worker's connection, under a budget */
	PLACE_SLOW_READER,  /* a slow-query thread's, which can send rows as they come */
	PLACE_PRIVATE,      /* a connection of conn_pool.h, on an HTTP worker: nobody else sees its writes */
	PLACE_SLOW_PRIVATE, /* the same on a slow-query thread; the segment itself is in PLACE_PRIVATE */
	PLACE_BATCH,        /* the writer's, in the group commit: no transaction stays open */
	PLACE_LOCK,         /* the writer's, with the write lock */
	PLACE_GUESS,        /* nowhere yet: a read waits for the write lock (guessed_lock.h) */
	PLACE_QUERY,        /* as a request to /query (as_query.h) */
	PLACE_GROUP,        /* in a group of partitions, where partition/transaction/stream.h decides */
	PLACE_CLAIMS,       /* nowhere yet: a parallel transaction waits for claims, or needs a newer snapshot */
	PLACE_FETCH,        /* nowhere yet: another thread fetches the statement's remote rows (remote_steps.h) */
	PLACE_DONE,         /* nowhere: the pipeline has run */
	PLACE_FAILED,       /* nowhere: the request fails, and the stream is closed */
};

/* Where the open transaction is. One that is aborted or lost (health.h) is nowhere. */
enum txn_state {
	TXN_NONE,
	TXN_OPEN,    /* between segments it has only read, on a snapshot that the stream holds */
	TXN_PRIVATE, /* it has written privately, in its log and perhaps on a kept connection */
	TXN_LOCK,    /* it has the write lock, and is open on the writer's connection */
	TXN_GROUP,   /* it is in a group of partitions, and the gateway has its state */
};

struct place_facts {
	enum place here;
	enum txn_state txn;
	enum txn_kind txn_kind; /* of the open transaction, or of the statement that opens one */
	bool has_temporaries;
	bool may_write_privately; /* see private.h */
	bool may_share_batch;     /* its reads can be checked behind the uncommitted writes of others */

	/* The statement, and what follows it in the request. */
	enum sql_kind kind;
	bool writes;        /* known by its text, or since it was prepared; and it is allowed to */
	bool is_for_query;  /* only /query can do it well */
	bool write_follows; /* it or a later one may write */
	bool end_follows;   /* it or a later one may end a transaction */
};

enum place place_of(const struct place_facts *f);

#endif
