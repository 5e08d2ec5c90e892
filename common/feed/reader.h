/*
 * reader.h - finds positions and stored rows in the change feed's tables.
 *
 *	_grizzly_feed(state, term, floor)     one row; positions below floor are GONE
 *	_grizzly_changes(seq INTEGER PRIMARY KEY, count, lsn, time_us, tag, total, data)
 *
 * A row of _grizzly_changes holds the events from seq to seq + count - 1 (event.h). tag is random for each log record,
 * and total is the size of all `data` up to the end of that record, less capture_uncounted_bytes(). From floor on, lsn
 * and time_us never decrease. The oldest row serves only to verify the position at its end.
 *
 * The state is 'on', 'off', 'private' or 'group'. A private feed records the changes for a move between partitions. For
 * clients it is off. With 'group', _grizzly_changes is the partition's local feed, and clients read these tables of
 * partition 1. Their floor is 0 if they continue the local feed, whose row at the growth is then also their first.
 *
 *	_grizzly_merge(state, floor, lsn, error, sinks)     one row; the state of merge.h, and the LSN of the growth
 *	_grizzly_merged(seq, count, lsn, time_us, tag, total, partition, origin_lsn, continues, data)
 *
 * The other partitions use only `sinks`, a JSON array with the names of partition 1's sinks. It also has
 * FEED_KAFKA_MARK if one of them is Kafka.
 *
 * The caller holds one read transaction around calls that belong together. The functions return INTERNAL if SQLite
 * fails.
 */
#ifndef GRIZZLY_COMMON_FEED_READER_H
#define GRIZZLY_COMMON_FEED_READER_H

#include <sqlite3.h>

#include "common/api/answer.h"

#define FEED_ID_MAX     32
#define FEED_KAFKA_MARK "kafka://" /* No sink can have this name. */

/* The place after the event seq. Its text form, the id, is "seq-tag". */
struct feed_position {
	uint64_t seq;
	uint32_t tag;
	uint64_t lsn;       /* of that event; 0 until the position has been verified */
	unsigned partition; /* these two are as in its row */
	uint64_t origin_lsn;
};

/* Returns the length of the id, which is NUL-terminated. */
size_t feed_id_format(const struct feed_position *p, char out[FEED_ID_MAX]);

/* A position as a client gives it. */
struct feed_after {
	enum { FEED_AFTER_NOW, FEED_AFTER_OLDEST, FEED_AFTER_ID, FEED_AFTER_LSN, FEED_AFTER_TIME } kind;
	uint64_t number; /* the seq, the LSN, or microseconds since 1970 */
	uint32_t tag;
};

/* Parses an id, an LSN, a time (time_text.h), "oldest" or "now". Returns false for any other text. */
bool feed_after_parse(struct feed_after *after, const char *text);

struct feed_row {
	uint64_t seq, count; /* count is 0 if there is no such row */
	uint64_t lsn, time_us, total;
	uint32_t tag;
	size_t len;
	const void *data;    /* valid until the reader's next call; NULL if len exceeds what the caller asked for */
	unsigned partition;  /* where the events happened; 0 outside a group */
	uint64_t origin_lsn; /* in a group's feed, the LSN in that partition; else 0 */
	bool continues;      /* in a group's feed, the row begins inside a transaction */
};

static inline struct feed_position feed_row_end(const struct feed_row *row)
{
	return (struct feed_position){row->seq + row->count - 1, row->tag, row->lsn, row->partition, row->origin_lsn};
}

/* Set db, and zero the rest. */
struct feed_reader {
	sqlite3 *db;
	sqlite3_stmt *state, *row, *self, *merge, *merged_row;
	bool accepts_private, is_local; /* may be set too; either selects the local feed in place of the group's */
	bool is_ahead;                  /* see feed_reader_find() */

	/* As feed_reader_first() has last read them. */
	bool is_private, is_group;
	unsigned partition;  /* this one; 0: there is no other */
	bool is_merged;      /* the rows are those of the group's feed, as is the rest */
	uint64_t growth_lsn; /* the last LSN that names a position */
	char delay[256];     /* why it lacks the events of some partition; else "" */
};

/* Releases the last row. Call it before ending the read transaction, which that row keeps open. */
void feed_reader_release(struct feed_reader *r);
void feed_reader_fini(struct feed_reader *r);

/* Sets *first to the oldest row's seq, or to floor if that is higher. Returns CONFLICT if the feed is off. A feed
 * without rows counts as off, because somebody may have deleted them from a backup. */
enum query_code feed_reader_first(struct feed_reader *r, uint64_t *first, struct query_error *error);
/* Reads the last row that begins at or before seq, with its data if that has at most len_max bytes. */
enum query_code feed_reader_row(struct feed_reader *r, uint64_t seq, size_t len_max, struct feed_row *row,
				struct query_error *error);
/* Reads the rows that end with the oldest and with the newest position, without data. CONFLICT as above. */
enum query_code feed_reader_bounds(struct feed_reader *r, struct feed_row *oldest, struct feed_row *newest,
				   struct query_error *error);

/*
 * Resolves `after`. An LSN or a time gives the last event up to it, so the caller must first wait for that LSN.
 * Returns CONFLICT as above, and GONE if the position is pruned or belongs to another history.
 *
 * r->is_ahead is set with GONE if the id is beyond this node's newest event. Unless the node is up to date, the caller
 * should then wait and try again.
 */
enum query_code feed_reader_find(struct feed_reader *r, const struct feed_after *after, struct feed_position *position,
				 struct query_error *error);

#endif
