/*
 * retention.h - decides which stored rows of the change feed are pruned, and when.
 *
 * A row is pruned when the next row is also beyond keep_s, keep_bytes or the floor. So the oldest row only marks the
 * oldest position, the newest row always stays, and a transaction that is larger than keep_bytes stays until keep_bytes
 * have followed it. Pure.
 */
#ifndef GRIZZLY_COMMON_FEED_RETENTION_H
#define GRIZZLY_COMMON_FEED_RETENTION_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* The settings, which a reload changes while the writer reads them. */
struct feed_settings {
	uint64_t recovered_term; /* not a setting: that of ARCHIVE_MARK_RECOVERED when the node started */
	atomic_uint_fast64_t keep_bytes, keep_s;
	atomic_bool has_kafka_sink;
	atomic_uint_fast64_t merged_seq; /* not a setting: the group's feed has the local events up to this one */
};

/* The last term of which `recover` may have given up events, or 0. A mark that is not before the master's term was left
 * by another cluster. */
static inline uint64_t feed_lost_term(const struct feed_settings *s, uint64_t term)
{
	return s->recovered_term < term ? s->recovered_term : 0;
}

struct feed_retention {
	uint64_t keep_bytes, keep_s;
};

/* One pass over the rows, from the oldest on. Set the first part, and zero the rest. */
struct feed_pruning {
	struct feed_retention retention;
	uint64_t floor, total; /* of _grizzly_feed, and of the newest row */
	uint64_t unmerged_seq; /* if not 0, the group's feed still needs the events from this one on */
	uint64_t now_us;
	uint64_t budget_bytes; /* the pass ends when it has freed this much */

	uint64_t keep_seq; /* the rows before this one are pruned */
	uint64_t freed_bytes, kept_len;
	bool has_backlog; /* the pass ended because it reached its budget */
};

struct feed_row;

/* Examines the next row. Returns false when the pass has ended. */
bool feed_pruning_take(struct feed_pruning *p, const struct feed_row *row);
/* Adds a batch's events to *added_bytes, and returns that batch's pruning budget, which may be 0. */
uint64_t feed_pruning_budget(uint64_t *added_bytes, uint64_t batch_bytes);
/* The time between two passes that do not depend on writes. */
uint64_t feed_pruning_interval_us(const struct feed_retention *retention, bool has_backlog);

#endif
