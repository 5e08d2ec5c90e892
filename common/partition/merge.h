/*
 * merge.h - merges the local feeds of the partitions into the group's feed. Pure; it accepts any input.
 *
 * Invariants: (1) Each partition's events keep their order, and no transaction interrupts another. (2) A transaction
 * that locks the whole group begins with a barrier in each feed, and passes once all have reached it. So a
 * key's events stay in order when it moves. (3) Its parts become one transaction, in which a schema event follows the
 * earlier rows of all members. (4) Only partition 1 supplies the schema and the tables that are not partitioned.
 * (5) Its rows follow the order of its statements, but a partitioned table's delete passes as early as it can. So a
 * primary key that changes its partition is deleted before it is inserted, even within one statement.
 */
#ifndef GRIZZLY_COMMON_PARTITION_MERGE_H
#define GRIZZLY_COMMON_PARTITION_MERGE_H

#include "common/feed/event.h"
#include "common/feed/reader.h"
#include "common/partition/claim.h"

struct merge_source {
	struct feed_position cursor; /* after the last event that was merged; seq 0: before the oldest */
	uint64_t total;              /* of that event's row; 0: unknown */
	bool has_next;               /* its next event waits for other partitions, so it needs no input */

	/* Private. */
	bool is_in_barrier;
	bool is_empty; /* it had no buckets at that barrier, so its part is not needed once it has been removed */
	struct buf input;
	struct rd rows;
	struct feed_row row; /* its seq advances with the decoder */
	struct feed_decoder decoder;
	struct rd description;
};

/* Zero-initialise it. */
struct merge {
	struct merge_source sources[PARTITIONS_MAX + 1];
	unsigned open;   /* the partition whose transaction is partly merged, or 0 */
	bool has_events; /* that transaction has output */
};

void merge_fini(struct merge *m); /* m can be used again */
/* The stored state is everything but the input. */
void merge_save(const struct merge *m, struct buf *state);
void merge_load(struct merge *m, struct rd in);

/* The format of the input and the output. The second returns false at the end. */
void merge_put_row(struct buf *out, const struct feed_row *row);
bool merge_read_row(struct rd *in, struct feed_row *row);

/* Copies stored rows for a source without has_next. The first one contains the event after the cursor. */
void merge_supply(struct merge_source *s, struct rd rows);
/* Merges until input is missing or out exceeds len_max, and appends rows without seq and tag. Their total is the
 * number of bytes that they add for retention. Returns false if the input is malformed, or memory is short. */
bool merge_run(struct merge *m, struct partition_set members, struct buf *out, size_t len_max);

#endif
