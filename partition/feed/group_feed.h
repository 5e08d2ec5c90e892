/*
 * group_feed.h - what the files of the group's change feed share (partition/rebalance/README.md).
 *
 * feed_step.c answers the step `feed`. collector.c has the thread that merges the local feeds in partition 1.
 * feed_requests.c serves clients, and feed_snapshot.c their snapshots. A function with a struct group_io blocks,
 * uses it for its messages and writes, and sets its error.
 */
#ifndef GRIZZLY_PARTITION_FEED_GROUP_FEED_H
#define GRIZZLY_PARTITION_FEED_GROUP_FEED_H

#include "common/partition/merge.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/partition_rules/group.h"
#include "partition/transaction/group_io.h"

#define FEED_WAIT_MS 10000 /* for the merge, if no client's timeout applies */

struct feed_head {
	bool is_group;
	struct feed_position newest;            /* of the local feed */
	uint64_t first_prepared, last_prepared; /* the clocks of the prepared transactions; 0: there is none */
	struct rd rest;                         /* of the answer */
};

/* ---- feed_step.c */

enum query_code feed_step_answer(struct frontend *f, struct query_conn *c, const struct step *step, struct buf *answer,
				 struct query_error *error);
/* Sends the step with the payloads, which are indexed by partition, or NULL. The answers are in io->round. */
enum query_code feed_step_send(struct group_io *io, const struct catalog *catalog, struct partition_set to,
			       struct step step, const struct buf *payloads);
/* The same with each partition's cursor. */
enum query_code feed_step_send_cursors(struct group_io *io, const struct catalog *catalog, struct partition_set to,
				       struct step step, const struct merge *merge);
struct feed_head feed_step_head(const struct group_io *io, unsigned partition);

/* ---- collector.c. Any thread. */

void collector_notify(struct collector *c, unsigned partition);
/* Pins a snapshot in each partition with the id and keep_ms of `pin`, and merges exactly the events up to them. Sets
 * *position to the end of the group's feed then, and *catalog to a reference. */
enum query_code collector_pin(struct collector *c, struct step pin, uint64_t deadline_ms, struct catalog **catalog,
			      struct feed_position *position, struct query_error *error);

/* ---- feed_requests.c */

/* Replaces the reference in *catalog, which may be NULL, by the current one. */
enum query_code group_feed_refresh(struct group_io *io, struct catalog **catalog);
enum query_code group_feed_await(struct group_io *io, uint64_t deadline_ms); /* as group_feed_catch_up() */

#endif
