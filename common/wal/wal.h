/*
 * wal.h - the write-ahead log: segments of records on disk, appended by one thread, read by many.
 *
 * Files: <dir>/<first lsn, 20 digits>.wal, each options.segment_size_bytes long (longer when one record needs it),
 * zero-filled or recycled before use so that fdatasync never has to grow a file, and mmapped for reading.
 * A segment starts with a 64-byte header (common/wal/segment.h: among others its first LSN, the prev_checksum of its
 * first record, a random salt); then frames, each 16 bytes + record, 8-aligned:
 *
 *   frame: synced_lsn u64   highest LSN this node had fdatasynced when the frame was written
 *          guard u64        XXH3_64, seeded with the segment's salt, over synced_lsn and the record's checksum
 *          record           common/wal/record.h, the canonical bytes
 *
 * synced_lsn is what tells a torn tail from corruption. Several records may be written before one fdatasync, and a
 * power cut may keep the later one and lose the earlier. So at recovery, when the record at LSN n is bad: if any intact
 * frame with lsn > n says synced_lsn >= n, record n had been durable and is now damaged: DB_CORRUPT. Otherwise n was
 * never acknowledged: the log is cut before n. A right guard is evidence enough, whatever became of the record behind
 * it, and a segment's header tells likewise what was durable when it was begun. The frame is local; only the record is
 * streamed.
 *
 * A damaged record is replaced in place by another node's copy where there is one (refetch.c). So is a torn one, which
 * cannot be told from a damaged last record. No reader gets a damaged record.
 *
 * Invariants: (1) LSNs are dense. (2) A record's prev_checksum is the checksum of the record before. (3) durable_lsn
 * never exceeds last_lsn and only grows, except by wal_cut(). (4) Nothing is written below durable_lsn, except
 * by a repair.
 * Threads: one appender (append, cut), one syncer (sync), any number of readers, one trimmer; the log locks inside.
 */
#ifndef GRIZZLY_COMMON_WAL_WAL_H
#define GRIZZLY_COMMON_WAL_WAL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/pulse.h"
#include "common/wal/record.h"
#include "common/wal/repair.h"

#define WAL_SEGMENT_SIZE_DEFAULT ((size_t)16 << 20)
#define WAL_SEGMENT_SIZE_MIN     ((size_t)64 << 10)

struct wal;

/* The seam for tests: asked before each operation that changes a file or syncs one. 0: go ahead; an errno value: the
 * operation fails with it instead. For WAL_OP_WRITE *len is the number of bytes to write and may be lowered, together
 * with an error: so many bytes reach the file first (a torn write). len is NULL for the others. name is the file's,
 * within the directory ("." for WAL_OP_SYNC_DIR). Called on whichever thread does the operation. */
enum wal_op { WAL_OP_CREATE, WAL_OP_WRITE, WAL_OP_SYNC, WAL_OP_RENAME, WAL_OP_UNLINK, WAL_OP_SYNC_DIR, WAL_OP_READ };
struct wal_faults {
	int (*before)(void *ctx, enum wal_op op, const char *name, size_t *len);
	void *ctx;
};

struct wal_options {
	const char *dir;           /* exists; borrowed during wal_open() only */
	size_t segment_size_bytes; /* >= WAL_SEGMENT_SIZE_MIN */
	struct wal_pos base;       /* the last record already in the base file; {0, 0} for a new database */
	uint64_t base_checksum;    /* that record's checksum; 0 for a new database */
	uint64_t low_space_bytes;  /* no new file when less than that would be left free on the disk; 0: no mark */
	const struct wal_faults *faults; /* NULL outside of tests; copied */
	struct disk_pulse *pulse;        /* told of what waits for the disk; outlives the log; NULL: nobody watches */
	struct repair_io repair;
	uint64_t known_lsn; /* others know that the log was durable up to here, so a bad record up to it is not torn */
};

/* Opens and recovers: finds the last intact record, cuts a torn tail (erased on disk), and holds every record from the
 * oldest segment kept. A log that ends below base, or at base.lsn with another record, starts anew at base.lsn + 1; one
 * that ends with the base's record continues there, its records still readable.
 * Only what lies from base's segment on is verified, and takes time; a record may become the base only when it is
 * durable. Older segments are verified, each as a whole, when somebody first reads from them: damage there is an error
 * of that read, and of no other.
 * DB_CORRUPT: from base's segment on a damaged record that had been durable, or a hole; or a log that does not join
 * base. DB_FULL, DB_IO, DB_NOMEM: as they say. On error *out is NULL. All records found count as durable (they are
 * synced before this returns). */
enum db_err wal_open(struct wal **out, const struct wal_options *options, struct errmsg *em);
void wal_close(struct wal *w); /* NULL is fine; unmaps and closes; readers must have ended */

/* The last record appended, {base} when there is none after it; the same for its checksum. */
struct wal_pos wal_last(struct wal *w);
uint64_t wal_last_checksum(struct wal *w);
uint64_t wal_durable_lsn(struct wal *w);
/* Oldest LSN that can still be read; last + 1 when the log holds nothing. */
uint64_t wal_first_lsn(struct wal *w);
/* Bytes of the files, spare ones included. */
uint64_t wal_size_bytes(struct wal *w);

/* Appends one record given in pieces whose concatenation is its canonical bytes (header first), and checks that lsn and
 * prev_checksum continue the log and term does not go back (DB_INVALID otherwise). The record's own checksum must be
 * right already: it is not computed again. DB_FULL also when the log would have to grow below the low-space mark; a
 * record without payload may, for without it a new master could not begin its term. On DB_OK *out is the decoded record
 * whose payload lies in the mmapped segment (see wal_trim() for how long). DB_FULL, DB_IO, DB_NOMEM: nothing changed,
 * the log is as before and may be appended to later. */
enum db_err wal_append(struct wal *w, const struct iovec *pieces, int piece_count, struct wal_record *out,
		       struct errmsg *em);

/* Appends a record that arrives over time, without a temporary copy. Call it for each piece of the payload, in order;
 * *r is the decoded header. The last piece verifies the record, appends it and sets r->payload. Until then the record
 * has no frame, so readers and recovery ignore it and the caller may abandon it. DB_CORRUPT: the record is damaged.
 * Other errors are those of wal_append(), and the piece may then be repeated. */
enum db_err wal_append_piece(struct wal *w, struct wal_record *r, uint64_t offset, const uint8_t *piece, size_t len,
			     struct errmsg *em);

/* fdatasyncs everything appended before the call; *durable_lsn says how far that is (NULL is allowed). A failure is
 * final: the log refuses every later append and sync with DB_IO, for what the kernel holds can no longer be trusted. */
enum db_err wal_sync(struct wal *w, uint64_t *durable_lsn, struct errmsg *em);

/* Removes every record after keep_lsn (>= wal_first_lsn() - 1), durably, and erases its bytes. The appender calls it;
 * the caller makes sure that nobody reads those records. A cut happens wholly or, when it is interrupted before its
 * intent is on disk, not at all. DB_INVALID: keep_lsn is outside the log or below base. DB_FULL, DB_IO, DB_NOMEM:
 * nothing was cut, or the log refuses all later writes and the next wal_open() finishes the cut. */
enum db_err wal_cut(struct wal *w, uint64_t keep_lsn, struct errmsg *em);

/* Term, checksum and place of one record. DB_NOTFOUND: outside first..last. DB_CORRUPT: the record is damaged, or,
 * below the base that the log was opened with, one before it in its segment. DB_NOMEM: a segment read for the first
 * time could not be indexed. The payload pointer stays valid until wal_trim() passes lsn and no cursor holds its
 * segment, or wal_cut() removes it. */
enum db_err wal_read(struct wal *w, uint64_t lsn, struct wal_record *out, struct errmsg *em);
/* The same without computing the record's checksum: for a record that was verified a moment ago. */
enum db_err wal_peek(struct wal *w, uint64_t lsn, struct wal_record *out, struct errmsg *em);

/* Term and checksum of a record. If it cannot be read, as the one before the oldest, its successor tells the checksum,
 * and *term is the successor's. Errors as wal_read(). */
enum db_err wal_describe(struct wal *w, uint64_t lsn, uint64_t *term, uint64_t *checksum, struct errmsg *em);

/* Whether a reader has met a damaged record since the last call. */
bool wal_take_damage(struct wal *w);
/* Whether the file system has refused a write for lack of space since the last call. */
bool wal_take_full(struct wal *w);
/* Reads the durable records of the first segment from *lsn on from the disk, repairs them, and moves *lsn behind that
 * segment. No cut may run meanwhile. DB_NOTFOUND: no segment is left. DB_CORRUPT: damage remains. */
enum db_err wal_scrub(struct wal *w, uint64_t *lsn, struct errmsg *em);
/* Writes a page's right bytes over `place`, a damaged page in record lsn. The caller keeps the record from being cut or
 * trimmed. Not synced: if the repair is lost, the damage is found again. */
enum db_err wal_patch_page(struct wal *w, uint64_t lsn, const uint8_t *place, const uint8_t *page, struct errmsg *em);
/* Answers COPY_RECORD from the files in path, whether or not that log is open. Appends nothing if they lack the record.
 */
void wal_copy_record(const char *path, uint64_t lsn, uint64_t offset, struct buf *out);

/* The canonical bytes of a record that wal_read(), wal_cursor_next() or wal_append() gave: header and payload are
 * contiguous in the segment. Returns the start, *len the length. */
const uint8_t *wal_record_bytes(const struct wal_record *r, size_t *len);

/* Drops whole segments whose every record is < keep_lsn; they become spares (at most a few, the rest is unlinked). A
 * segment that a cursor holds stays until the cursor leaves it. */
void wal_trim(struct wal *w, uint64_t keep_lsn);

/* Removes spares until at most `keep` are left. The trimmer calls it. */
void wal_drop_spares(struct wal *w, size_t keep);
size_t wal_spare_count(struct wal *w);
/* Whether somebody has deleted the file to which records are appended. */
bool wal_is_deleted(struct wal *w);
/* The bytes of the segments that hold lsn and all later records. The last segment always counts. */
uint64_t wal_bytes_from(struct wal *w, uint64_t lsn);
/* The first LSN of the oldest of those segments. */
uint64_t wal_segment_first_lsn(struct wal *w, uint64_t lsn);
/* Whether the last segment is larger than usual, and a record without payload would begin a new one. */
bool wal_can_end_large_segment(struct wal *w);

/* The free bytes of the log's disk above the low-space mark. */
uint64_t wal_room_bytes(const struct wal *w);
/* After wal_append() has failed with DB_FULL, the appender waits here while old log is removed from the disk
 * (common/file/space.h). True: another attempt may succeed. On a disk that stays full, it soon returns false at once. */
bool wal_await_space(struct wal *w);
#define WAL_SPACE_WAITS 4 /* for one record, because other nodes on the disk may take the space first */

/* The oldest LSN such that the segments from its own on have at most so many bytes; that of the last segment when even
 * that one is larger. For a limit in bytes to be told to wal_trim(). */
uint64_t wal_lsn_within(struct wal *w, uint64_t bytes);

/* Gives back the memory that reading took in segments whose every record is < below_lsn. They stay mapped, every
 * pointer stays valid, and the next look takes them from the page cache. Any thread. */
void wal_release(struct wal *w, uint64_t below_lsn);

/* Prepares the next segment ahead of need (zero-fills one spare when there is none). Slow: not on the appender's
 * thread. DB_OK also when there was nothing to do. */
enum db_err wal_prepare(struct wal *w, struct errmsg *em);

/* A reader of consecutive records that keeps its current segment from being trimmed. One thread each. */
struct wal_cursor;
enum db_err wal_cursor_create(struct wal_cursor **out, struct wal *w, uint64_t next_lsn, struct errmsg *em);
void wal_cursor_free(struct wal_cursor *c); /* NULL is fine; before wal_close() */
/* The record at the cursor, which then moves on. DB_NOTFOUND: not appended yet. DB_GAP: trimmed away already.
 * DB_CORRUPT, DB_NOMEM: as wal_read(); the cursor stays. The record is valid until the next call on this cursor. */
enum db_err wal_cursor_next(struct wal_cursor *c, struct wal_record *out, struct errmsg *em);
/* A place outside the log is no error yet: wal_cursor_next() will say so. */
void wal_cursor_seek(struct wal_cursor *c, uint64_t next_lsn);

/* The oldest LSN that the cursor keeps from being trimmed; UINT64_MAX: none. On the cursor's thread. */
uint64_t wal_cursor_held_lsn(struct wal_cursor *c);

/* History of terms, oldest first: each entry is the first LSN known of a term. Fills at most max entries with the
 * newest ones and returns how many. Entry 0 may start at base.lsn when the term's true start was trimmed, or behind
 * damage in an old segment that hides the terms before. */
size_t wal_terms(struct wal *w, struct wal_pos *out, size_t max);

#endif
