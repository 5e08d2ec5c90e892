/* capture_buffer.c - see capture_buffer.h. */
#include "engine/query/feed/capture_buffer.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/memory.h"

#define MEMORY_BYTES ((size_t)1 << 20)  /* a longer tail moves to the file before the next event */
#define PIECE_BYTES  ((size_t)64 << 10) /* the most that SQLite passes to a VFS at once */

void capture_buffer_fini(struct capture_buffer *b)
{
	if (b->file != NULL && b->file->pMethods != NULL)
		b->file->pMethods->xClose(b->file); /* an error would lose nothing: the file is temporary */
	free(b->file);
	free(b->rows);
	buf_fini(&b->tail);
	*b = (struct capture_buffer){.db = b->db};
}

static int open_file(struct capture_buffer *b)
{
	const int flags = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
			  SQLITE_OPEN_EXCLUSIVE | SQLITE_OPEN_DELETEONCLOSE;
	sqlite3_vfs *vfs = NULL;
	int rc = sqlite3_file_control(b->db, "main", SQLITE_FCNTL_VFS_POINTER, &vfs);

	if (rc != SQLITE_OK)
		return rc;
	if (b->file == NULL && (b->file = calloc(1, (size_t)vfs->szOsFile)) == NULL)
		return SQLITE_NOMEM;
	return vfs->xOpen(vfs, NULL, b->file, flags, NULL);
}

/* Copies the tail to the file at offset, or from there. */
static int copy_tail(struct capture_buffer *b, uint64_t offset, bool writes)
{
	int rc = b->file == NULL || b->file->pMethods == NULL ? open_file(b) : SQLITE_OK;

	for (size_t done = 0; done < b->tail.len && rc == SQLITE_OK; done += PIECE_BYTES) {
		int len = (int)(b->tail.len - done < PIECE_BYTES ? b->tail.len - done : PIECE_BYTES);
		sqlite3_int64 at = (sqlite3_int64)(offset + done);

		rc = writes ? b->file->pMethods->xWrite(b->file, b->tail.data + done, len, at)
			    : b->file->pMethods->xRead(b->file, b->tail.data + done, len, at);
	}
	return rc;
}

static int spill(struct capture_buffer *b)
{
	int rc = copy_tail(b, b->file_bytes, true);

	if (rc == SQLITE_OK) {
		b->file_bytes += b->tail.len;
		b->tail.len = 0;
	}
	return rc;
}

int capture_buffer_begin_event(struct capture_buffer *b, const struct buf *description)
{
	const struct capture_offset end = capture_buffer_end(b);
	int rc;

	memory_meter_allow_bulk(); /* the event of an update adds several copies of its row */
	if (b->row_count == 0 || end.bytes == b->row_end ||
	    end.bytes - b->rows[b->row_count - 1].bytes >= FEED_CHUNK_BYTES) {
		if (b->tail.len >= MEMORY_BYTES && (rc = spill(b)) != SQLITE_OK)
			return rc;
		if (!ARRAY_RESERVE(b->rows, b->row_capacity, b->row_count + 1))
			return SQLITE_NOMEM;
		b->rows[b->row_count++] = end;
		buf_put_u8(&b->tail, FEED_VERSION);
		b->description = NULL;
	}
	if (description != NULL && description != b->description) {
		buf_put(&b->tail, description->data, description->len);
		b->description = description;
	}
	b->events++;
	return SQLITE_OK;
}

void capture_buffer_end_row(struct capture_buffer *b)
{
	b->row_end = capture_buffer_end(b).bytes;
}

void capture_buffer_truncate(struct capture_buffer *b, struct capture_offset end)
{
	assert(end.bytes <= capture_buffer_end(b).bytes);
	if (end.bytes == 0 && (b->file != NULL || b->tail.cap > MEMORY_BYTES))
		capture_buffer_fini(b); /* releases the space of a large transaction */
	if (end.bytes < b->file_bytes)
		b->file_bytes = end.bytes;
	if (end.bytes < b->row_end) /* An earlier row may have been ended there. */
		b->row_end = end.bytes;
	b->tail.len = (size_t)(end.bytes - b->file_bytes);
	b->tail.failed = false;
	b->events = end.events;
	b->description = NULL;
	while (b->row_count > 0 && b->rows[b->row_count - 1].bytes >= end.bytes)
		b->row_count--;
}

int capture_buffer_drain(struct capture_buffer *b, int (*use)(void *arg, const void *data, size_t len, uint64_t events),
			 void *arg)
{
	const struct capture_offset end = capture_buffer_end(b);
	bool is_in_file = b->file_bytes > 0;
	int rc = b->tail.failed ? SQLITE_NOMEM : is_in_file ? spill(b) : SQLITE_OK;

	for (size_t i = 0; i < b->row_count && rc == SQLITE_OK; i++) {
		const struct capture_offset from = b->rows[i], to = i + 1 < b->row_count ? b->rows[i + 1] : end;
		size_t len = (size_t)(to.bytes - from.bytes);

		if (is_in_file) {
			b->tail.len = 0;
			b->tail.len = buf_reserve(&b->tail, len) ? len : 0;
			rc = b->tail.failed ? SQLITE_NOMEM : copy_tail(b, from.bytes, false);
		}
		if (rc == SQLITE_OK)
			rc = use(arg, b->tail.data + (is_in_file ? 0 : from.bytes), len, to.events - from.events);
	}
	capture_buffer_truncate(b, (struct capture_offset){0});
	return rc;
}
