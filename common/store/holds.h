/*
 * holds.h - snapshots that are kept while no connection reads them, for transactions that span requests.
 *
 * However many are held, they take one slot of snapshots.h: that of the oldest. Like a reader, a hold keeps checkpoints
 * back. Any thread.
 */
#ifndef GRIZZLY_COMMON_STORE_HOLDS_H
#define GRIZZLY_COMMON_STORE_HOLDS_H

#include <sys/queue.h>

#include "common/store/snapshots.h"
#include "common/store/store.h"

struct store_holds;

/* All zero: not held. */
struct store_hold {
	bool is_held;
	struct snapshot snapshot;
	TAILQ_ENTRY(store_hold) listed; /* private */
};

struct store_holds *store_holds_create(struct store *s); /* NULL: out of memory */
void store_holds_free(struct store_holds *h);            /* all are released; NULL is fine */

void store_hold(struct store_holds *h, struct store_hold *hold);                   /* the visible snapshot */
void store_release(struct store_holds *h, struct store_hold *hold);                /* not held is fine */
bool store_hold_is_outdated(struct store_holds *h, const struct store_hold *hold); /* false if it is not held */
bool store_hold_is_at_tip(struct store_holds *h, const struct store_hold *hold);   /* no record follows it */
/* Holds the snapshot at lsn, which lies between one that h holds and the visible one. False: its first page is
 * damaged. */
bool store_hold_at(struct store_holds *h, struct store_hold *hold, uint64_t lsn);

/* From its next transaction on, db, a reader or a trial, sees the held snapshot; NULL: the visible one again. */
void store_read_at(sqlite3 *db, const struct store_hold *hold);
/* A copy of the hold that db was last given, only for store_read_at(). It is not held if db sees the visible snapshot. */
struct store_hold store_get_read_hold(sqlite3 *db);
/* Opens a reader of the snapshot on which a trial's transaction has begun. Close it before that transaction ends. */
enum db_err store_open_reader_beside(sqlite3 *trial, sqlite3 **out, struct errmsg *em);

#endif
