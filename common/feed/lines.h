/*
 * lines.h - writes the change feed as JSON lines or as server-sent events (docs/reference/change-events.md).
 *
 * A feed_lines is one consumer's position, filter and format. It holds no snapshot and no connection between calls.
 */
#ifndef GRIZZLY_COMMON_FEED_LINES_H
#define GRIZZLY_COMMON_FEED_LINES_H

#include "common/auth/table_roles.h"
#include "common/feed/event.h"
#include "common/feed/reader.h"

/* Zero-initialise it, set the options, and call feed_lines_start(). It owns no memory, so a copy can repeat a read. */
struct feed_lines {
	const char *const *tables;     /* borrowed; the rows of other tables are skipped */
	size_t table_count;            /* 0 selects all tables */
	const struct table_role *role; /* borrowed; so are the rows on which it lacks select. NULL: all are allowed */
	uint64_t role_hash;            /* of that right, for comparing copies that outlive the role */
	bool integer_texts;
	bool is_event_stream;
	bool has_topics;    /* for Kafka: "truncate" names a table to empty, lines have "time", keys have marks */
	uint32_t attempt;   /* unless it is 0, it is a suffix of each id; for the position of a sink's snapshot */
	size_t row_len_max; /* feed_lines_read() stops before a larger stored row; 0 means no limit */
	uint64_t last_lsn;  /* feed_lines_read() ignores later log records; 0 means no limit */

	struct feed_position position; /* after the last event that was written or skipped */
	uint64_t keys_done;            /* the rows in the next event's `keys` (event.h) that were written or skipped */
	uint64_t snapshot_time_us;     /* of the last event before a snapshot */
	bool owes_commit;              /* the current transaction's commit must be written, whatever the filter */
	bool is_new;                   /* no event has been seen since feed_lines_start() */
	bool is_at_end;                /* the last read reached the newest event */
	size_t stopped_at_len;         /* the size of the row at which row_len_max stopped the last read; else 0 */
};

/* position comes from feed_reader_find(). */
void feed_lines_start(struct feed_lines *l, const struct feed_position *position);
bool feed_lines_selects(const struct feed_lines *l, const struct query_value *table);
/* BAD_REQUEST: a name in the filter can give no rows. A plain name that does not exist passes, because its table may
 * come later. */
enum query_code feed_lines_check_tables(const struct feed_lines *l, sqlite3 *db, struct query_error *error);

/*
 * Appends the events after the position, and advances it. out grows to at most len_max bytes, unless it was empty and
 * one event is larger. A call also stops after it has scanned about len_max stored bytes, so it may append nothing
 * without being at the end. Errors are those of feed_reader_find(), and GONE at an ALTER that omits rows which this
 * consumer needs, and REMOTE_ERROR at the end of a group's feed that lacks a partition.
 * The lines before an error stay in out. The reader is released.
 */
enum query_code feed_lines_read(struct feed_lines *l, struct feed_reader *r, struct buf *out, size_t len_max,
				struct query_error *error);
/* Appends the events in `data` without seq and id, as a snapshot has them. */
enum query_code feed_lines_put_data(const struct feed_lines *l, struct buf *out, const void *data, size_t len,
				    uint64_t lsn, struct query_error *error);
void feed_lines_put_position(const struct feed_lines *l, struct buf *out);
void feed_lines_put_snapshot(const struct feed_lines *l, struct buf *out, uint64_t lsn);
void feed_lines_put_truncate(const struct feed_lines *l, struct buf *out, const struct query_value *table,
			     uint64_t lsn);

#endif
