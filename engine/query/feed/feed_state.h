/*
 * feed_state.h - the change feed's tables as a whole (common/feed/reader.h): their state, their floor, and pruning.
 *
 * _grizzly_feed also has the columns `cluster` and `lsn`, which master/writer/writer_feed.c writes along with `term`.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FEED_FEED_STATE_H
#define GRIZZLY_ENGINE_QUERY_FEED_FEED_STATE_H

#include "common/feed/reader.h"
#include "common/feed/retention.h"
#include "engine/query/exec.h"

struct feed_state {
	bool has_tables, is_on;
	bool is_private;                /* it is on, but not for clients */
	bool is_group;                  /* it is part of the group's feed */
	struct feed_row oldest, newest; /* all zero if the feed is off */
	uint64_t bytes;                 /* of the events after the oldest position */
};

/* Outside a transaction. The first reads the local feed, and the second the one that clients see. */
enum query_code feed_state_read(struct query_conn *c, struct feed_state *state, struct query_error *error);
enum query_code feed_state_read_public(struct query_conn *c, struct feed_state *state, struct query_error *error);

/* In a batch that captures nothing. Creates the tables if necessary, stores the state, appends a `commit` event and
 * raises the floor to it. So every earlier position is GONE, and seq continues to rise. */
enum query_code feed_state_reset(struct query_conn *c, bool is_on, struct query_error *error);

/* In a batch. Sets floor, total and now_us of the pass, and executes it. An SQLite result code. */
int feed_state_prune(struct query_conn *c, struct feed_pruning *pass);

/* ---- the group's feed */

/* In a batch, while the feed is on. continues is its newest row if its positions stay valid, and else NULL. */
enum query_code feed_state_join_group(struct query_conn *c, const struct feed_row *continues,
				      struct query_error *error);
/* Replaces *state by the stored one of merge.h, which is empty before the merge has begun. The text of *delay is
 * the stored error, or empty; delay may be NULL. */
enum query_code feed_state_read_merge(struct query_conn *c, struct buf *state, struct errmsg *delay,
				      struct query_error *error);

struct feed_append {
	const struct buf *old_state; /* CONFLICT unless this one is stored */
	struct buf state, rows;      /* of merge.h */
	const char *error;           /* for feed_reader.delay, or NULL */
	uint64_t floor;              /* if not 0, all positions become GONE, and seq continues at least here */
};

/* In a batch, which the caller rolls back after any error but CONFLICT. */
enum query_code feed_state_append(struct query_conn *c, const struct feed_append *a, struct query_error *error);

#endif
