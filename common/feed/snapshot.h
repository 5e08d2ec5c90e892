/*
 * snapshot.h - the whole database as lines of the feed, a piece at a time.
 *
 * The order is `snapshot`, the `schema` of tables, indexes and views, the rows as `insert`, the `schema` of triggers,
 * and `position`. Only that last line has an id, and the feed continues after it without a gap.
 */
#ifndef GRIZZLY_COMMON_FEED_SNAPSHOT_H
#define GRIZZLY_COMMON_FEED_SNAPSHOT_H

#include "common/feed/lines.h"

#define FEED_SNAPSHOT_CHUNK_BYTES (16 << 10) /* of stored rows, if each repeats its table's description */

struct feed_snapshot;

/* Supplies the partitioned tables for a group's feed. The calls block, except for free(). */
struct feed_group_rows {
	bool (*begin_table)(struct feed_group_rows *g, const char *name); /* false: it is not partitioned */
	/* Appends a description and a chunk of inserts, or nothing at the end of the table. */
	enum query_code (*read)(struct feed_group_rows *g, struct buf *data, struct query_error *error);
	void (*keep)(struct feed_group_rows *g, bool is_needed); /* renews or releases the partitions' snapshots */
	void (*free)(struct feed_group_rows *g);
	struct feed_position position;
};

/* db is inside a read transaction at lsn, which stays open until feed_snapshot_free(); its authorizer allows
 * everything. lines is borrowed for its options, and is started at the snapshot's position. Returns CONFLICT if the
 * feed is off. group is borrowed, and NULL unless the feed is a group's. */
enum query_code feed_snapshot_create(struct feed_snapshot **out, sqlite3 *db, uint64_t lsn, struct feed_lines *lines,
				     struct feed_group_rows *group, struct query_error *error);
void feed_snapshot_free(struct feed_snapshot *s); /* NULL is fine */

/* Appends whole lines, and sets *is_done after the last one. len_max is 128 KiB or more, and out grows beyond it only
 * if it was empty and one row is larger. */
enum query_code feed_snapshot_read(struct feed_snapshot *s, struct buf *out, size_t len_max, bool *is_done,
				   struct query_error *error);

#endif
