/* cut_priv.h - the state of a cut, for cut.c and cut_worker.c. */
#ifndef GRIZZLY_PARTITION_SNAPSHOT_CUT_PRIV_H
#define GRIZZLY_PARTITION_SNAPSHOT_CUT_PRIV_H

#include "gateway/destinations.h"
#include "partition/router/kept_cuts.h"
#include "partition/snapshot/cut.h"

/* The replies to the steps `clock` that an HTTP worker has sent. */
struct early_clocks {
	struct partition_set answered;
	uint64_t rows[PARTITIONS_MAX + 1][CUT_COLUMNS];
	uint64_t began_us, waited_us;
	unsigned pending;
	void (*done)(void *arg);
	void *arg;
};

/* These are all zero unless the cut is shared (shared_cut.c). */
struct cut_terms {
	uint64_t keep_ms;
	struct partition_set left_out; /* unless the first read needs them */
};

struct cut {
	struct frontend *frontend;
	bool is_single, is_on_master;
	struct cut_terms terms;
	struct catalog *catalog; /* NULL: the cut is not taken */
	struct txn_id id;
	uint64_t stamp, keep_ms, renewed_ms;
	struct partition_set holders;       /* may keep a snapshot */
	struct partition_set members;       /* keep their snapshot of the cut */
	struct partition_set with_prepared; /* may have prepared transactions in that snapshot */
	struct partition_claim resolved;    /* the members have the outcomes for these keys; never `all` */
	uint64_t lsns[PARTITIONS_MAX + 1];  /* see cut_lsn() */
	bool is_whole, was_read;
	struct early_clocks *early; /* not NULL: cut_begin() has run, and no read yet */
	struct slow_fill release;
};

/* These are in cut.c. */

/* Gives the cut its id, its catalog and its members. needed: the partitions of its first read. */
void cut_open(struct cut *cut, const struct catalog *catalog, struct partition_set needed, uint64_t deadline_ms);
/* Fixes the snapshots of a new cut as the first cut_read() of that request would, but reads nothing. */
enum query_code cut_take(struct cut *cut, struct query_conn *c, const struct query_request *request,
			 const struct query_read_limits *limits, struct query_error *error);
/* Adds the keys and the partitions of all statements. Sets *needs_router if no partition can run them as they are. */
enum query_code cut_plan(struct planner *planner, const struct query_request *request, struct partition_claim *claim,
			 struct partition_set *needed, bool *needs_router, struct query_error *error);
/* A step of the cut for one partition, without keys. */
struct step cut_make_step(const struct cut *cut, enum step_kind kind, enum auth_role role, unsigned partition);
/* Whether the reply to `clock` comes from an old copy of the partition. */
bool cut_row_is_outdated(const struct cut *cut, const uint64_t row[CUT_COLUMNS]);
bool cut_has_new_keys(const struct cut *cut, const struct partition_claim *claim); /* beyond `resolved` */
bool cut_needs_renewal(const struct cut *cut);
/* brief_read() at this partition's snapshot of the cut. */
bool cut_read_own_snapshot(const struct cut *cut, struct query_conn *c, const struct query_request *request,
			   const struct query_read_limits *limits, struct buf *out);

#endif
