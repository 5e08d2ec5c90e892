/*
 * integrity.h - page checksums, repair and scrubbing of an open store.
 *
 * Every version of a page has a checksum that never comes from bytes which may have changed: a page in the log gets it
 * when its record is sealed or verified, and a checkpoint moves it to main.sums. So the checksums are right even where
 * the bytes are not. Bytes are verified when they are used. The thread that finds a page damaged asks the other nodes
 * for (page number, checksum), writes the copy in place and goes on. Damage that it cannot repair stays marked, and
 * requests for that page fail at once until store_repair_next() has repaired it.
 *
 * The functions here may be called on any thread. Those that scrub or repair wait for a running checkpoint, for the
 * disk and for other nodes.
 */
#ifndef GRIZZLY_COMMON_STORE_INTEGRITY_H
#define GRIZZLY_COMMON_STORE_INTEGRITY_H

#include "common/base/buf.h"
#include "common/store/store.h"

#define STORE_SCRUB_PAGES 256u /* of one step */

enum store_sums {
	STORE_SUMS_PROVED,  /* their XOR is the database checksum */
	STORE_SUMS_MISSING, /* they are being computed; pages of main.db are used unchecked meanwhile */
	STORE_SUMS_WRONG,   /* computed, and their XOR is wrong: an unknown page is damaged, so main.db is not used */
};

struct store_damage {
	enum store_sums sums;
	uint32_t pages;             /* marked as damaged, and not repaired yet */
	char text[ERRMSG_TEXT_MAX]; /* names a file, and a page if it is known; "": there is no damage */
};
struct store_damage store_get_damage(struct store *s); /* never waits */

/* False while the visible snapshot may have a damaged page that no check would find. */
bool store_is_verifiable(struct store *s);
/* Whether main.db was short, or had another first page than was written, when the store was opened. */
bool store_needs_scrub(struct store *s);
/* Queries verify each page again at its next use. */
void store_forget_checks(struct store *s);
/* The reader db verifies every page at every use: for rows that go into a record. */
void store_check_always(sqlite3 *db);

/* One step towards proved checksums in main.sums. Wrong ones are compared with those of other nodes. Returns the state
 * afterwards. */
enum store_sums store_tend_sums(struct store *s);

/* Reads STORE_SCRUB_PAGES of main.db after page *done from the disk, marks the damaged ones, and moves *done on. Returns
 * the number of pages in main.db. Does nothing, and returns 0, unless the checksums are proved. */
uint32_t store_scrub_pages(struct store *s, uint32_t *done);
enum db_err store_scrub_log(struct store *s, uint64_t *lsn, struct errmsg *em); /* as wal_scrub() */
/* Tries to repair the first marked page after *pgno, and sets *pgno to it. False: there is none. */
bool store_repair_next(struct store *s, uint32_t *pgno);

/* Answers COPY_PAGE and COPY_SUMS. Appends nothing if this store has no such copy. Waits for no other node. */
void store_copy(struct store *s, const struct copy_request *request, struct buf *out);
/* The same for a store in dir that cannot be opened. It has only the pages of main.db. */
void store_copy_unopened(const char *dir, const struct copy_request *request, struct buf *out);

#endif
