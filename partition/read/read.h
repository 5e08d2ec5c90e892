/*
 * read.h - runs SELECTs over several partitions, with the results that one SQLite database with all rows would return.
 *
 * It runs on a federated slow-query thread, which blocks for the partitions' responses. The caller decides which state
 * the partitions show: a cut, or an open transaction.
 */
#ifndef GRIZZLY_PARTITION_READ_READ_H
#define GRIZZLY_PARTITION_READ_READ_H

#include "federation/federation.h"
#include "partition/plan/plan.h"

struct remote_asker;

struct group_reader {
	const struct federation *federation;
	struct planner *planner;
	struct remote_asker *asker; /* has the deadline, and counts the requests for "remote" */
	/* The partitions that may be asked: those of the statements' plans, or at least one. Copied tables are read from
	 * this partition if it is among them. */
	struct partition_set partitions;
	/* Appends the encoded step (step.h) that precedes the /query body in each POST /partition to that partition. */
	void (*put_step)(void *arg, unsigned partition, struct buf *out);
	void *arg;
	bool (*read_here)(void *arg, const struct buf *body, struct buf *out); /* as in struct remote_group */
	uint64_t time_us;      /* 'now' for the SQL that runs here, which the steps must carry too; 0: any */
	uint64_t lowest_lsn;   /* of the snapshot that the lowest of the partitions reads; 0: unknown */
	bool *asks_once;       /* unless NULL, is set to whether each partition gets at most one more request */
	struct id_stock **ids; /* only for rewrite_write.h */
	size_t later_count;    /* likewise: the statements that follow in a stream's batch */
	bool *takes_ids;       /* likewise: is set if a row gets an id that another partition may have generated */
	unsigned id_partition; /* likewise: preferred for generated keys; 0: this one */
	struct rd old_ids;     /* likewise: of u64, those that the rows had before the client's replay */
	struct buf *new_ids;   /* likewise: gets the generated ones; may be NULL */
	/* Likewise: replaces put_step() in a request for generated ids that are not partition keys. */
	void (*put_id_step)(void *arg, unsigned partition, struct buf *out);
};

/* As query_read(), for a request whose statements only read. With request->typed, out gets typed rows. If a partition
 * refuses with QUERY_REASON_STALE_CATALOG or QUERY_REASON_CUT_GONE, *error keeps that reason. */
enum query_outcome group_read(const struct group_reader *reader, const struct query_request *request,
			      const struct query_read_limits *limits, const struct query_sink *sink,
			      uint64_t started_us, struct buf *out, struct query_error *error);

/* Takes one step of a plan. sql is borrowed, and need not end with a NUL. */
typedef void group_step_fn(void *arg, const char *way, struct partition_set partitions, const char *sql, size_t len);

/* For EXPLAIN PARTITIONS of a statement with PLAN_READ: passes each SELECT that the partitions would get to `step`, and
 * then the one that this partition would run on their rows. It asks no partition. */
enum query_code group_explain(struct planner *planner, const struct statement_plan *plan, group_step_fn *step,
			      void *arg, struct query_error *error);

#endif
