/*
 * snapshot_copy.h - a whole database from one node to another, at one LSN.
 *
 * The source pins the visible snapshot and hands out its pages; the target writes those that it cannot take from the
 * old store or from an earlier attempt into a new store beside the old one, checks the database checksum, and swaps the
 * two directories in one rename. After that the log of the new store begins at header.pos.lsn + 1: the sender must keep
 * its own log from there on until the receiver has joined.
 *
 * The target does not ask whether the copy is older than what it replaces: whoever puts an older one there must see to
 * it that the node does not count as a holder of records that it acknowledged before, until it has them again.
 *
 * A copy may move to a newer LSN while it is made, so that neither log nor checkpoints wait for it any longer. Then the
 * pages that have changed between are sent again.
 *
 * A source belongs to one thread at a time; while it is open no checkpoint passes its LSN. A target that was given an
 * open store holds a source of it until it is complete or freed.
 */
#ifndef GRIZZLY_COMMON_STORE_SNAPSHOT_COPY_H
#define GRIZZLY_COMMON_STORE_SNAPSHOT_COPY_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/store/store.h"
#include "common/wal/record.h"

struct snapshot_header {
	struct wal_pos pos;
	uint64_t record_checksum; /* of the record at pos; 0 when pos is {0, 0} */
	uint64_t db_checksum;
	uint32_t db_size_pages;
	uint64_t time_us; /* wall clock in the record at pos; 0: not known */
};

struct snapshot_source;

/* Pins the visible snapshot. DB_NOMEM. On error *out is NULL. */
enum db_err snapshot_source_open(struct snapshot_source **out, struct store *s, struct errmsg *em);
/* Makes a new source show the snapshot at lsn instead, which the caller holds (holds.h) until it closes the source. */
void snapshot_source_go_back(struct snapshot_source *src, uint64_t lsn);
void snapshot_source_close(struct snapshot_source *src); /* NULL is fine; before store_close() */
const struct snapshot_header *snapshot_source_header(const struct snapshot_source *src);
/* The verified image of pgno (1..db_size_pages), borrowed until the source is closed, moved or renewed. NULL: it is
 * damaged, and no other node has sent a copy. */
const uint8_t *snapshot_source_page(const struct snapshot_source *src, uint32_t pgno);
/* Copies the page if it is there and has this hash. */
bool snapshot_source_copy(const struct snapshot_source *src, uint32_t pgno, uint64_t hash, uint8_t *out);
/* Gives back the images handed out so far. As long as they are held, the log is kept that they lie in, also where
 * checkpoints have passed it. */
void snapshot_source_renew(struct snapshot_source *src);
/* That page's part of the database checksum. */
uint64_t snapshot_source_hash(const struct snapshot_source *src, uint32_t pgno);
/* Pins what is visible now instead, and sets bit (n - 1) % 8 of changed[(n - 1) / 8] for each page n up to `pages` that
 * has changed between. DB_NOMEM: all is as it was. */
enum db_err snapshot_source_move(struct snapshot_source *src, uint32_t pages, uint8_t *changed, struct errmsg *em);

struct snapshot_target;

/* Starts a store in "<dir>.incoming"; pages that an earlier attempt left there may be used again. old: the open store
 * in dir, whose pages may be used as well; NULL: none. header is input from outside: DB_CORRUPT when it makes no sense.
 * DB_INVALID: dir belongs to another cluster. */
enum db_err snapshot_target_create(struct snapshot_target **out, const char *dir, const struct snapshot_header *header,
				   const uint8_t cluster_id[16], struct store *old, struct errmsg *em);
/* Takes the pages first_pgno.. over whose hashes (count of 8 bytes, little-endian) are those of pages we have, and sets
 * bit i % 8 of want[i / 8] for each of the others. The hash is 64 bits of XXH3, which an accident does not forge and
 * the check of the whole database would not catch if it did. DB_CORRUPT: beyond the end. DB_FULL, DB_IO. */
enum db_err snapshot_target_compare(struct snapshot_target *t, uint32_t first_pgno, uint32_t count,
				    const uint8_t *hashes, uint8_t *want, struct errmsg *em);
/* The pages that come from here on are of this header's LSN. Those that have changed since the one before come again,
 * and replace what is there. DB_CORRUPT: as above. DB_INVALID: that LSN is older. After an error the copy is of no use.
 */
enum db_err snapshot_target_move(struct snapshot_target *t, const struct snapshot_header *header, struct errmsg *em);
/* Neighbouring pages, len a multiple of WAL_PAGE_SIZE. DB_GAP: we have one of them, and the copy was never moved.
 * DB_CORRUPT: beyond the end. DB_FULL, DB_IO. */
enum db_err snapshot_target_write(struct snapshot_target *t, uint32_t first_pgno, const uint8_t *bytes, size_t len,
				  struct errmsg *em);
/* Instead of snapshot_target_write(), if the caller has put the database at "<dir>.incoming/main.db" before it created
 * the target: accepts count pages, which it has read from there. */
void snapshot_target_accept(struct snapshot_target *t, uint32_t first_pgno, const uint8_t *bytes, uint32_t count);
/* How many pages are neither taken over nor written yet. */
uint32_t snapshot_target_missing(const struct snapshot_target *t);
/* How many have been replaced since it last moved. */
uint32_t snapshot_target_replaced(const struct snapshot_target *t);
/* Checks the copy and makes it durable: a store of its own, beside dir, which may still be open and is not looked at
 * any more. DB_CORRUPT: pages are missing or the checksum is wrong. */
enum db_err snapshot_target_complete(struct snapshot_target *t, struct errmsg *em);
/* Takes a small file of dir over into the copy, durably; DB_OK also when there is none. */
enum db_err snapshot_target_keep(struct snapshot_target *t, const char *name, struct errmsg *em);
/* Completes the copy, puts it in the place of dir, whose store must be closed (DB_BUSY otherwise), and removes what was
 * there. On any error dir is as it was, unless only the last sync of the directory's name failed (DB_IO); the target
 * still has to be freed. */
enum db_err snapshot_target_finish(struct snapshot_target *t, struct errmsg *em);
uint64_t snapshot_target_lsn(const struct snapshot_target *t); /* of the record that it stands for */
void snapshot_target_free(struct snapshot_target *t); /* NULL is fine; an unfinished copy stays for the next attempt */
/* Removes what an earlier attempt to replace dir left beside it, if anything. */
enum db_err snapshot_target_discard(const char *dir, struct errmsg *em);

#endif
