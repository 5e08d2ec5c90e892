/*
 * sink_snapshot.h - a sink's snapshot. It keeps the unconfirmed lines, so that they can be sent again in any size.
 *
 * Its read transaction lasts over many batches, and holds back checkpoints. So it has a deadline, which a confirmed
 * batch extends only while the log has room.
 */
#ifndef GRIZZLY_NODE_SINKS_SINK_SNAPSHOT_H
#define GRIZZLY_NODE_SINKS_SINK_SNAPSHOT_H

#include "common/feed/snapshot.h"
#include "node/sinks/sink.h"

/* All zero while there is no snapshot. */
struct sink_snapshot {
	struct feed_lines after; /* the feed continues here */
	uint64_t deadline_ms;    /* the caller ends the snapshot then */
	bool has_progress;       /* a batch has been confirmed */

	/* Private. */
	const struct sink_node *node;
	sqlite3 *db;
	struct feed_snapshot *source;
	struct feed_group_rows *group;
	bool is_read; /* text has the last line */
	struct buf text;
	size_t confirmed_len; /* of text */
	uint64_t start_log_bytes;
};

/* Copies the filter and the format from options. Call sink_snapshot_end() after any error. */
enum query_code sink_snapshot_begin(struct sink_snapshot *s, const struct sink_node *node,
				    const struct feed_lines *options, struct query_error *error);
/* Appends the first unconfirmed lines: up to len_max bytes, or one larger line. */
enum query_code sink_snapshot_read(struct sink_snapshot *s, struct buf *batch, size_t len_max, bool *is_last,
				   struct query_error *error);
void sink_snapshot_confirm(struct sink_snapshot *s, size_t len);
void sink_snapshot_end(struct sink_snapshot *s);

#endif
