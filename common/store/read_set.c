/*
 * read_set.c - see read_set.h.
 *
 * A reader asks xFetch for every page but the first, even if the page is in SQLite's cache. FTS5 has a cache of its
 * own, which it drops together with SQLite's. For that reason, db_read() makes a recording connection drop its cache
 * before each transaction.
 */
#include "common/store/read_set.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/store/store_internal.h"
#include "common/store/vfs.h"
#include "common/wal/fast_hash.h"

/* The part of page 1 from the schema version to the application id. */
#define SETTINGS_OFFSET 40
#define SETTINGS_BYTES  32

void read_set_fini(struct read_set *set)
{
	free(set->pages);
	*set = (struct read_set){0};
}

void read_set_record(struct read_set *set, sqlite3 *db)
{
	struct db_file *f = db_file_of(db);

	assert(f != NULL && f->kind == DB_READER);
	f->read_set = set;
	if (set != NULL)
		set->has_counters = false;
}

static uint64_t hash_settings(struct store *s, struct snapshot at)
{
	const uint8_t *page = at.db_size_pages > 0 ? store_checked_page(s, 1, at.lsn, CHECK_IF_DUE) : NULL;

	return page != NULL ? XXH3_64bits(page + SETTINGS_OFFSET, SETTINGS_BYTES) : 0;
}

static uint64_t hash_page(struct store *s, struct snapshot at, uint32_t pgno)
{
	return pgno <= at.db_size_pages ? store_page_hash(s, pgno, page_index_find(&s->index, pgno, at.lsn)) : 0;
}

void read_set_restart(struct db_file *f)
{
	f->read_set->count = 0;
	f->read_set->count_max = READ_SET_PAGES_MAX;
	f->read_set->is_incomplete = false;
	f->read_set->sum = hash_settings(f->store, f->snapshot);
}

void read_set_add(struct db_file *f, uint32_t pgno)
{
	struct read_set *set = f->read_set;
	size_t at;

	if (pgno == 1 || set->is_incomplete)
		return;
	at = array_lower_bound(&pgno, set->pages, set->count, sizeof(pgno), compare_u32);
	if (at < set->count && set->pages[at] == pgno)
		return;
	if (set->count == set->count_max || db_file_has_written(f, pgno) ||
	    !ARRAY_RESERVE(set->pages, set->capacity, set->count + 1)) {
		set->is_incomplete = true;
		return;
	}
	memmove(set->pages + at + 1, set->pages + at, (set->count++ - at) * sizeof(*set->pages));
	set->pages[at] = pgno;
	set->sum += hash_page(f->store, f->snapshot, pgno);
}

void read_set_note_pragma(struct db_file *f, const char *name)
{
	static const char *const counters[] = {"page_count", "freelist_count", "data_version"};

	for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++)
		f->read_set->has_counters |= sqlite3_stricmp(name, counters[i]) == 0;
}

bool read_set_has_changed(const struct read_set *set, sqlite3 *db)
{
	struct db_file *f = db_file_of(db);
	struct snapshot now;
	uint64_t sum;

	assert(f != NULL);
	/* An extension may have left a transaction open, whose pin must stay. */
	if (set->is_incomplete || set->has_counters || set->count == 0 || f->lock != SQLITE_LOCK_NONE)
		return true;
	now = snapshots_pin(&f->store->snapshots, f->pin);
	sum = hash_settings(f->store, now);
	for (size_t i = 0; i < set->count; i++)
		sum += hash_page(f->store, now, set->pages[i]);
	snapshots_unpin(f->pin);
	return sum != set->sum;
}

/* ---- one statement */

int read_set_begin_statement(struct read_set *empty, sqlite3 *db, int64_t schema_version)
{
	struct db_file *f = db_file_of(db);
	int rc = sqlite3_db_cacheflush(db);

	assert(f != NULL && (f->kind == DB_READER || f->kind == DB_TRIAL));
	assert(f->read_set == NULL && empty->count == 0 && f->lock >= SQLITE_LOCK_SHARED);
	empty->sum = (uint64_t)schema_version;
	empty->count_max = READ_SET_STATEMENT_PAGES_MAX;
	if (rc == SQLITE_OK)
		rc = sqlite3_db_release_memory(db); /* The VFS does not see a read from the cache. */
	if (rc == SQLITE_OK)
		f->read_set = empty;
	return rc;
}

void read_set_end_statement(sqlite3 *db)
{
	db_file_of(db)->read_set = NULL;
}

int read_set_check_statement(const struct read_set *set, sqlite3 *db, int64_t schema_version, bool *is_same)
{
	struct db_file *f = db_file_of(db);
	const int rc = sqlite3_db_cacheflush(db);
	uint64_t sum = (uint64_t)schema_version;

	*is_same = false;
	if (rc != SQLITE_OK || set->is_incomplete)
		return rc;
	assert(f != NULL && f->lock >= SQLITE_LOCK_SHARED);
	for (size_t i = 0; i < set->count; i++) {
		if (db_file_has_written(f, set->pages[i]))
			return SQLITE_OK;
		db_file_track_read(f, set->pages[i]); /* This check takes the place of reading the page. */
		sum += hash_page(f->store, db_file_snapshot(f), set->pages[i]);
	}
	*is_same = sum == set->sum;
	return SQLITE_OK;
}
