/*
 * snapshot.h - the whole database as lines of the feed, a piece at a time.
 *
 * The order is `snapshot`, the `schema` of tables, indexes and views, the rows as `insert`, the `schema` of triggers,
 * and `position`. Only that last line has an id, and the feed continues after it without a gap.
 */
#ifndef GRIZZLY_COMMON_FEED_SNAPSHOT_H
#define GRIZZLY_COMMON_FEED_SNAPSHOT_H

#include "common/feed/lines.h"

struct feed_snapshot;

/* db is inside a read transaction at lsn, which stays open until feed_snapshot_free(); its authorizer allows
 * everything. lines is borrowed for its options, and is started at the snapshot's position. Returns CONFLICT if the
 * feed is off. */
enum query_code feed_snapshot_create(struct feed_snapshot **out, sqlite3 *db, uint64_t lsn, struct feed_lines *lines,
				     struct query_error *error);
void feed_snapshot_free(struct feed_snapshot *s); /* NULL is fine */

/* Appends whole lines, and sets *is_done after the last one. len_max is 128 KiB or more, and out grows beyond it only
 * if it was empty and one row is larger. */
enum query_code feed_snapshot_read(struct feed_snapshot *s, struct buf *out, size_t len_max, bool *is_done,
				   struct query_error *error);

#endif
