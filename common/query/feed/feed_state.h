/*
 * feed_state.h - the change feed's tables as a whole (common/feed/reader.h): their state, their floor, and pruning.
 *
 * _grizzly_feed also has the columns `cluster` and `lsn`, which master/writer/writer_feed.c writes along with `term`.
 */
#ifndef GRIZZLY_COMMON_QUERY_FEED_FEED_STATE_H
#define GRIZZLY_COMMON_QUERY_FEED_FEED_STATE_H

#include "common/feed/reader.h"
#include "common/feed/retention.h"
#include "common/query/exec.h"

struct feed_state {
	bool has_tables, is_on;
	bool is_private;                /* it is on, but not for clients */
	struct feed_row oldest, newest; /* all zero if the feed is off */
	uint64_t bytes;                 /* of the events after the oldest position */
};

/* Outside a transaction. */
enum query_code feed_state_read(struct query_conn *c, struct feed_state *state, struct query_error *error);

/* In a batch that captures nothing. Creates the tables if necessary, stores the state, appends a `commit` event and
 * raises the floor to it. So every earlier position is GONE, and seq continues to rise. */
enum query_code feed_state_reset(struct query_conn *c, bool is_on, struct query_error *error);

/* In a batch. Sets floor, total and now_us of the pass, and executes it. An SQLite result code. */
int feed_state_prune(struct query_conn *c, struct feed_pruning *pass);

#endif
