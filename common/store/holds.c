/* holds.c - see holds.h. */
#include "common/store/holds.h"

#include <assert.h>
#include <stdlib.h>

#include "common/store/db_header.h"
#include "common/store/store_internal.h"
#include "common/store/vfs.h"

struct store_holds {
	struct store *store;
	pthread_mutex_t mutex; /* guards what follows */
	struct pin_slot *slot;
	TAILQ_HEAD(hold_list, store_hold) held; /* oldest first */
};

struct store_holds *store_holds_create(struct store *s)
{
	struct store_holds *h = calloc(1, sizeof(*h));

	if (h == NULL || (h->slot = snapshots_slot_acquire(&s->snapshots)) == NULL) {
		free(h);
		return NULL;
	}
	h->store = s;
	pthread_mutex_init(&h->mutex, NULL);
	TAILQ_INIT(&h->held);
	return h;
}

void store_holds_free(struct store_holds *h)
{
	if (h == NULL)
		return;
	assert(TAILQ_EMPTY(&h->held));
	snapshots_slot_release(h->slot);
	pthread_mutex_destroy(&h->mutex);
	free(h);
}

static void keep_oldest(struct store_holds *h)
{
	snapshots_keep_lsn(h->slot, TAILQ_EMPTY(&h->held) ? UINT64_MAX : TAILQ_FIRST(&h->held)->snapshot.lsn);
}

void store_hold(struct store_holds *h, struct store_hold *hold)
{
	txn_gate_enter(h->store);
	pthread_mutex_lock(&h->mutex);
	hold->snapshot = TAILQ_EMPTY(&h->held) ? snapshots_pin(&h->store->snapshots, h->slot)
					       : snapshots_visible(&h->store->snapshots);
	hold->is_held = true;
	TAILQ_INSERT_TAIL(&h->held, hold, listed);
	keep_oldest(h);
	pthread_mutex_unlock(&h->mutex);
}

bool store_hold_is_outdated(struct store_holds *h, const struct store_hold *hold)
{
	return hold->is_held && hold->snapshot.lsn < store_visible_lsn(h->store);
}

bool store_hold_is_at_tip(struct store_holds *h, const struct store_hold *hold)
{
	return hold->is_held && hold->snapshot.lsn == store_tip_lsn(h->store);
}

bool store_hold_at(struct store_holds *h, struct store_hold *hold, uint64_t lsn)
{
	struct store_hold *older;
	const uint8_t *first;

	pthread_mutex_lock(&h->mutex);
	assert(TAILQ_FIRST(&h->held)->snapshot.lsn <= lsn && lsn <= store_visible_lsn(h->store));
	snapshots_pin_memory(&h->store->snapshots, h->slot);
	first = store_checked_page(h->store, 1, lsn, CHECK_IF_DUE);
	if (first != NULL) {
		*hold =
		    (struct store_hold){.is_held = true, .snapshot = {lsn, load_u32be(first + DB_HEADER_SIZE_PAGES)}};
		for (older = TAILQ_LAST(&h->held, hold_list); older->snapshot.lsn > lsn;)
			older = TAILQ_PREV(older, hold_list, listed);
		TAILQ_INSERT_AFTER(&h->held, older, hold, listed);
	}
	keep_oldest(h);
	pthread_mutex_unlock(&h->mutex);
	if (first != NULL)
		txn_gate_enter(h->store);
	return first != NULL;
}

void store_release(struct store_holds *h, struct store_hold *hold)
{
	if (!hold->is_held)
		return;
	pthread_mutex_lock(&h->mutex);
	hold->is_held = false;
	txn_gate_leave(h->store);
	TAILQ_REMOVE(&h->held, hold, listed);
	keep_oldest(h);
	pthread_mutex_unlock(&h->mutex);
}

void store_read_at(sqlite3 *db, const struct store_hold *hold)
{
	struct db_file *f = db_file_of(db);

	f->is_fixed = hold != NULL;
	if (hold != NULL)
		f->fixed = hold->snapshot;
}

struct store_hold store_get_read_hold(sqlite3 *db)
{
	const struct db_file *f = db_file_of(db);

	return (struct store_hold){.is_held = f->is_fixed, .snapshot = f->fixed};
}

enum db_err store_open_reader_beside(sqlite3 *trial, sqlite3 **out, struct errmsg *em)
{
	const struct db_file *f = db_file_of(trial);

	assert(f->kind == DB_TRIAL && f->lock >= SQLITE_LOCK_SHARED);
	return vfs_connect(f->store->vfs, DB_READER, &f->snapshot, out, em);
}
