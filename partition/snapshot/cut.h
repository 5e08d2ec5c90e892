/*
 * cut.h - the router's side of a read over several partitions.
 *
 * A cut is one snapshot in each partition, chosen so that together they show every transaction entirely or not at all,
 * and every write that was acknowledged before the cut began. The partitions keep these snapshots (kept_cuts.h) until
 * the cut is freed. Any node may take a cut. One thread at a time uses it, and blocks for the partitions' responses, so
 * it must be a thread of the federated pool or one of the caller's own, except for the functions of cut_worker.c.
 */
#ifndef GRIZZLY_PARTITION_SNAPSHOT_CUT_H
#define GRIZZLY_PARTITION_SNAPSHOT_CUT_H

#include "engine/query/exec.h"

struct counter_values;
struct cut;
struct front_worker;
struct frontend;

enum cut_flag {
	CUT_SINGLE = 1,    /* serves one request, and covers only its partitions instead of all that are not away */
	CUT_ON_MASTER = 2, /* this node had the lease when each request came, so it need not send messages to itself */
};

/* Sends nothing: the first cut_read() takes the snapshots. Any thread. NULL: memory is short. */
struct cut *cut_create(struct frontend *f, unsigned flags);
/* Lets the partitions release their snapshots, without waiting for them. Any thread. NULL is fine. */
void cut_free(struct cut *cut);

/*
 * As query_read(), for any request that only reads, even if one partition has all its rows. The request is planned on
 * c, a reader of this node; limits->deadline_ms must be set. With request->typed, out gets typed rows.
 *
 * A later read fails with CONFLICT and QUERY_REASON_CUT_GONE if a partition that it needs has lost its snapshot (by a
 * failover, or after query.timeout_max_ms without a read), or if c shows another schema than at the first read.
 * store_read_at() on c prevents the latter.
 */
enum query_outcome cut_read(struct cut *cut, struct query_conn *c, const struct query_request *request,
			    const struct query_read_limits *limits, const struct query_sink *sink, uint64_t started_us,
			    struct buf *out, struct query_error *error);

/* Repeats a typed request's only read with these counters, and returns its results_hash(). 0: it has failed. */
uint64_t cut_hash_read(struct cut *cut, struct query_conn *c, const struct query_request *request,
		       const struct counter_values *counters, const struct query_read_limits *limits,
		       struct query_error *error);

/* Whether an error of cut_read() may depend on the rows. Later reads then get the same snapshots. */
bool cut_error_is_result(const struct query_error *error);
/* Whether a cut_read() has fixed the snapshots. */
bool cut_was_read(const struct cut *cut);
/* The partition's snapshot then has all records up to this one; 0: it has no snapshot. */
uint64_t cut_lsn(const struct cut *cut, unsigned partition);

/* For a backup: takes a cut whose snapshots all have one catalog, and describes it. The partitions keep it for some
 * seconds, for GET /backup. A cluster that has never had a second partition takes no snapshot. */
enum query_code cut_take_for_backup(struct frontend *f, struct query_conn *c, const struct query_read_limits *limits,
				    struct buf *record, struct query_error *error);

/* ---- cut_worker.c: these do not block, and are for an HTTP worker's thread. They only save work. */

struct cut_beginning {
	struct front_worker *worker;
	const struct query_request *request; /* the cut's first read, which must follow unless the cut is freed */
	uint64_t deadline_ms;                /* of that request */
	void (*done)(void *arg);             /* is also called when the worker stops */
	void *arg;
};

/* Asks the partitions for their clocks, before the first read. True: the cut must not be used until done() has been
 * called. False: there is nothing to wait for, and done() is not called. */
bool cut_begin(struct cut *cut, const struct cut_beginning *beginning);
/* Like cut_read(). False: the request needs another partition or another message, is long or fails. It then needs
 * cut_read(), and out is unchanged. */
bool cut_read_briefly(struct cut *cut, struct query_conn *c, const struct query_request *request,
		      const struct query_read_limits *limits, struct buf *out);
/* Like cut_free(), but the worker sends the messages itself. With a NULL worker, it is the same. */
void cut_free_on(struct cut *cut, struct front_worker *w);
bool cut_needs_release(const struct cut *cut); /* whether there would be any messages; any thread */

#endif
