/*
 * capture_buffer.h - holds the events of the open batch, already divided into the rows of _grizzly_changes.
 *
 * The newest bytes are in memory. Older ones go to a temporary file of the connection's VFS, which on a node is a
 * scratch file of the store. Functions that can fail return SQLite's result codes.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_BUFFER_H
#define GRIZZLY_ENGINE_QUERY_FEED_CAPTURE_BUFFER_H

#include "common/feed/event.h"

struct capture_offset {
	uint64_t bytes, events;
};

/* Set db, and zero the rest. */
struct capture_buffer {
	sqlite3 *db;
	struct buf tail; /* the bytes that follow those in the file; the caller appends entries here */
	sqlite3_file *file;
	uint64_t file_bytes, events;
	struct capture_offset *rows; /* where each row begins */
	size_t row_count, row_capacity;
	uint64_t row_end;              /* an event at this offset begins a new row */
	const struct buf *description; /* the last one in the current row; NULL: unknown */
};

void capture_buffer_fini(struct capture_buffer *b); /* b can be used again */

static inline struct capture_offset capture_buffer_end(const struct capture_buffer *b)
{
	return (struct capture_offset){b->file_bytes + b->tail.len, b->events};
}

/* Counts an event, which the caller then appends to b->tail. For an event of a row, description is the table's entry;
 * it is appended first if necessary. Otherwise it is NULL. */
int capture_buffer_begin_event(struct capture_buffer *b, const struct buf *description);
void capture_buffer_end_row(struct capture_buffer *b); /* the next event begins a new one */
/* Discards everything after an earlier capture_buffer_end(). */
void capture_buffer_truncate(struct capture_buffer *b, struct capture_offset end);

/* Calls use() with each row's data and number of events, until it fails. The buffer is empty afterwards. */
int capture_buffer_drain(struct capture_buffer *b, int (*use)(void *arg, const void *data, size_t len, uint64_t events),
			 void *arg);

#endif
