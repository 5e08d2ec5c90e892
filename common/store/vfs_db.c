/*
 * vfs_db.c - see vfs.h: the main database file as SQLite reads and writes it.
 *
 * Readers: SQLITE_LOCK_SHARED pins the visible snapshot, SQLITE_LOCK_NONE releases it; between the two every page is
 * the newest version at or below the snapshot's LSN, and xFetch hands out pointers right into the log or the base file.
 * SQLite notices a new snapshot by the change counter in page 1, which every commit raises.
 *
 * The writer: sees its own overlay over the tip. Its commit point is SQLITE_FCNTL_COMMIT_PHASETWO, not
 * SQLITE_FCNTL_SYNC: in SQLite's pager.c (3.40) a rollback that has to play back its journal ends in SQLITE_FCNTL_SYNC
 * as well; a shrinking transaction truncates the file after SQLITE_FCNTL_SYNC; and a temporary database's first phase
 * can still fail after the main one's. PHASETWO comes once, only for a commit, when all of that is behind. If the seal
 * fails there, the pager enters its error state (hence only codes of the FULL and IOERR family), which discards its
 * cache, and the unlock that follows drops the overlay.
 *
 * A trial (store_open_trial()) writes like the writer, into an overlay of its own over the visible snapshot.
 *
 * A page that is copied for SQLite is always verified, and repaired if need be (integrity.h). xFetch declines a damaged
 * page, so that SQLite asks for a copy.
 *
 * Invariants: (1) SQLite writes whole pages of WAL_PAGE_SIZE only, and only under a reserved lock. (2) Whenever the
 * writer or a trial falls back to SHARED or below, its overlay is empty and its journal is. Only staging.h fills an
 * overlay outside a transaction.
 */
#include "common/store/vfs.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/store/db_header.h"
#include "common/store/read_set.h"
#include "common/store/scratch.h"
#include "common/store/store_internal.h"

/* A trial's cache is empty after each commit. It copies its first pages from the mapping, without a system call. */
#define TRIAL_MAPPED_PAGES 256
#define FETCHES_CHECKED    16 /* So many pages of a transaction are verified however recent their last check is. */
#define UNCHECKED_SHARE    16 /* Unchanged pages may take one part in this many of transaction_bytes_max. */

/* Whether what f commits becomes a record. */
static bool writes_tip(const struct db_file *f)
{
	return f->kind == DB_WRITER || f->kind == DB_HELPER;
}

/* The size of the database that f sees below its own writes: for the writer the tip, for others their snapshot. */
static uint32_t size_below(const struct db_file *f)
{
	return writes_tip(f) ? f->store->applied.db_size_pages : f->snapshot.db_size_pages;
}

static uint32_t size_seen(const struct db_file *f)
{
	return f->overlay != NULL && f->overlay->active ? f->overlay->size_pages : size_below(f);
}

static uint64_t lsn_seen(const struct db_file *f)
{
	return writes_tip(f) ? UINT64_MAX : f->snapshot.lsn;
}

/* The image of a page within its database that f has written itself; NULL: none. */
static const uint8_t *own_page(const struct db_file *f, uint32_t pgno)
{
	const uint8_t *page;

	if (f->overlay == NULL || !f->overlay->active)
		return NULL;
	page = overlay_find(f->overlay, pgno);
	return page == NULL && pgno > f->overlay->low_size_pages ? checksum_zero_page() : page;
}

bool db_file_has_written(const struct db_file *f, uint32_t pgno)
{
	return own_page(f, pgno) != NULL;
}

struct snapshot db_file_snapshot(const struct db_file *f)
{
	return (struct snapshot){lsn_seen(f), size_below(f)};
}

void db_file_track_read(struct db_file *f, uint32_t pgno)
{
	if (f->tracking.is_on && pgno <= f->snapshot.db_size_pages && !pgno_set_add(&f->tracking.reads, pgno))
		f->tracking.lacks_reads = true;
}

/* Whether pages were staged or dropped since f last dropped its cache. */
static bool has_missed_staging(const struct db_file *f)
{
	return writes_tip(f) && f->staging_epoch != f->store->staging.epoch;
}

/* Copies a page of the store. SQLITE_BUSY: store_yield_to_disk() asked for it. */
static int read_stored(struct db_file *f, uint32_t pgno, uint8_t *out)
{
	struct store *s = f->store;
	const struct version *v = page_index_find(&s->index, pgno, lsn_seen(f));

	if (v == NULL && f->kind == DB_WRITER && s->yields_until_us != 0 && pgno != s->awaited_pgno) {
		enum db_err err = base_file_read(&s->base, pgno, false, out);

		if (err == DB_OK && store_page_is_intact(s, pgno, NULL, out))
			return SQLITE_OK;
		if (err == DB_BUSY && clock_mono_us() < s->yields_until_us)
			s->yielded_pgno = pgno;
		s->yields_until_us = 0;
		if (s->yielded_pgno != 0)
			return SQLITE_BUSY;
	}
	if (store_read_page(s, pgno, v, out) || store_repair_page(s, pgno, v, out))
		return SQLITE_OK;
	f->damaged_pgno = atomic_load(&s->sums_state) == STORE_SUMS_WRONG ? 0 : pgno;
	return SQLITE_IOERR_DATA;
}

/* A page for a reader, in place. NULL: it is damaged. */
static const uint8_t *fetch_checked(struct db_file *f, uint32_t pgno)
{
	const bool now = f->checks_always || f->fetches < FETCHES_CHECKED;

	f->fetches += f->fetches < FETCHES_CHECKED;
	return store_checked_page(f->store, pgno, f->snapshot.lsn, now ? CHECK_NOW : CHECK_IF_DUE);
}

static int read_page(struct db_file *f, uint32_t pgno, size_t offset, size_t len, uint8_t *out)
{
	const uint8_t *page = own_page(f, pgno);
	uint8_t whole[WAL_PAGE_SIZE];
	int rc = SQLITE_OK;

	if (f->read_set != NULL)
		read_set_add(f, pgno);
	db_file_track_read(f, pgno);
	if (page == NULL && len == WAL_PAGE_SIZE && (f->kind != DB_TRIAL || f->fetches++ >= TRIAL_MAPPED_PAGES))
		return read_stored(f, pgno, out);
	if (page == NULL) /* such a trial's page, or a part of the header, which every transaction begins with */
		page = store_checked_page(f->store, pgno, lsn_seen(f), CHECK_UNNOTED);
	if (page == NULL) {
		rc = read_stored(f, pgno, whole);
		page = whole;
	}
	if (rc == SQLITE_OK)
		memcpy(out, page + offset, len);
	return rc;
}

static void pin(struct db_file *f)
{
	f->fetches = 0;
	f->has_new_snapshot = true;
	if (writes_tip(f))
		snapshots_pin_memory(&f->store->snapshots, f->pin);
	else
		f->snapshot = snapshots_pin(&f->store->snapshots, f->pin);
	if (f->is_fixed)
		f->snapshot = f->fixed; /* held, or not older than what is pinned: every version it needs is kept */
	if (f->read_set != NULL)
		read_set_restart(f);
	if (f->tracking.is_on) { /* db_read() empties SQLite's cache next. */
		pgno_set_clear(&f->tracking.reads);
		f->tracking.lacks_reads = false;
	}
}

static int db_close(sqlite3_file *file)
{
	struct db_file *f = (struct db_file *)file;

	snapshots_slot_release(f->pin);
	if (f->kind == DB_WRITER) {
		staging_drop(&f->store->staging, f->overlay);
		overlay_reset(f->overlay);
		atomic_store(&f->store->writer_open, false);
	}
	if (f->kind == DB_TRIAL)
		overlay_fini(f->overlay);
	pgno_set_fini(&f->tracking.reads);
	return SQLITE_OK;
}

static int read_pages(struct db_file *f, uint8_t *out, size_t len, uint64_t at)
{
	uint64_t end = (uint64_t)size_seen(f) * WAL_PAGE_SIZE;
	size_t offset, part;
	int rc;

	for (; len > 0 && at < end; out += part, at += part, len -= part) {
		offset = (size_t)(at % WAL_PAGE_SIZE);
		part = WAL_PAGE_SIZE - offset < len ? WAL_PAGE_SIZE - offset : len;
		rc = read_page(f, (uint32_t)(at / WAL_PAGE_SIZE) + 1, offset, part, out);
		if (rc != SQLITE_OK)
			return rc;
	}
	if (len == 0)
		return SQLITE_OK;
	memset(out, 0, len);
	return SQLITE_IOERR_SHORT_READ;
}

static int db_read(sqlite3_file *file, void *out, int len, sqlite3_int64 at)
{
	struct db_file *f = (struct db_file *)file;
	uint8_t *bytes = out;
	int rc, i;

	if (f->lock == SQLITE_LOCK_NONE) { /* the header, when a connection is opened */
		pin(f);
		rc = read_pages(f, out, (size_t)len, (uint64_t)at);
		snapshots_unpin(f->pin);
		return rc;
	}
	if (f->may_read != NULL && !f->may_read(f->may_read_arg) && f->kind == DB_READER)
		return SQLITE_INTERRUPT;
	rc = read_pages(f, out, (size_t)len, (uint64_t)at);
	if (rc != SQLITE_OK || at != DB_HEADER_CHANGE_COUNTER || len >= (int)WAL_PAGE_SIZE)
		return rc;
	/* Records that the writer did not write may repeat a change counter it has seen before (a log tail that was cut
	 * and written anew), and a cache may hold a damaged page from when checksums were missing. Show SQLite a
	 * different counter, so that it gives up its cache. A read set and tracking must also see every page. */
	if ((f->kind == DB_WRITER && f->store->writer_cache_stale) || f->doubts != atomic_load(&f->store->doubts) ||
	    f->read_set != NULL || f->tracking.is_on || has_missed_staging(f)) {
		for (i = 0; i < len; i++)
			bytes[i] = (uint8_t)~bytes[i];
		f->doubts = atomic_load(&f->store->doubts);
		if (f->kind == DB_WRITER)
			f->store->writer_cache_stale = false;
		if (writes_tip(f))
			f->staging_epoch = f->store->staging.epoch;
	}
	return rc;
}

/* A write for which there is no room or which is too large; the reason is kept for store_last_error(). */
static int write_failed(struct db_file *f)
{
	log_warn("store: transaction fails: %s", f->error->text);
	return sqlite_write_error(f->error->err);
}

static void begin_overlay(struct db_file *f)
{
	if (!f->overlay->active)
		overlay_begin(f->overlay, size_below(f));
}

/* SQLite also writes the pages that a rollback to a savepoint has restored. They may be those of another job in the
 * batch, and must not use up the limit. A small overlay takes them unchecked, because the seal drops them. */
static bool may_skip_write(const struct db_file *f, uint32_t pgno, const uint8_t *page)
{
	return (uint64_t)f->overlay->page_count * WAL_PAGE_SIZE >= f->store->transaction_bytes_max / UNCHECKED_SHARE &&
	       writes_tip(f) && own_page(f, pgno) == NULL && store_tip_has_page(f->store, pgno, page);
}

static int db_write(sqlite3_file *file, const void *bytes, int len, sqlite3_int64 at)
{
	struct db_file *f = (struct db_file *)file;
	struct overlay *o = f->overlay;
	uint32_t pgno = (uint32_t)(at / WAL_PAGE_SIZE) + 1;

	if (o == NULL)
		return SQLITE_READONLY;
	if (len != (int)WAL_PAGE_SIZE || at % WAL_PAGE_SIZE != 0 || pgno > PAGE_INDEX_PGNO_MAX) { /* (1) */
		errmsg_set(f->error, DB_INVALID, "a write of %d bytes at %lld: the page size is fixed to %u", len,
			   (long long)at, WAL_PAGE_SIZE);
		return write_failed(f);
	}
	assert(f->lock >= SQLITE_LOCK_RESERVED);
	begin_overlay(f);
	if (may_skip_write(f, pgno, bytes))
		return SQLITE_OK;
	if ((uint64_t)o->page_count * WAL_PAGE_SIZE >= f->store->transaction_bytes_max &&
	    !atomic_load(&f->store->limit_is_lifted) && overlay_find(o, pgno) == NULL) {
		errmsg_set(f->error, DB_TOO_LARGE,
			   "the transaction changes more than %" PRIu64 " bytes of pages, which is the limit: %s",
			   f->store->transaction_bytes_max, STORE_TOO_LARGE_HINT);
		return write_failed(f);
	}
	if (overlay_write(o, pgno, bytes, f->error) != DB_OK)
		return write_failed(f);
	return SQLITE_OK;
}

static int db_truncate(sqlite3_file *file, sqlite3_int64 size)
{
	struct db_file *f = (struct db_file *)file;

	if (f->overlay == NULL)
		return SQLITE_READONLY;
	begin_overlay(f);
	overlay_truncate(f->overlay, (uint32_t)((size + WAL_PAGE_SIZE - 1) / WAL_PAGE_SIZE));
	return SQLITE_OK;
}

int vfs_file_no_op(sqlite3_file *, int)
{
	return SQLITE_OK;
}

static int db_size(sqlite3_file *file, sqlite3_int64 *size)
{
	struct db_file *f = (struct db_file *)file;

	if (f->is_fixed)
		*size = (sqlite3_int64)f->fixed.db_size_pages * WAL_PAGE_SIZE;
	else if (f->lock == SQLITE_LOCK_NONE && !writes_tip(f))
		*size = (sqlite3_int64)snapshots_visible(&f->store->snapshots).db_size_pages * WAL_PAGE_SIZE;
	else
		*size = (sqlite3_int64)size_seen(f) * WAL_PAGE_SIZE;
	return SQLITE_OK;
}

static int db_lock(sqlite3_file *file, int level)
{
	struct db_file *f = (struct db_file *)file;

	if (level > SQLITE_LOCK_SHARED && f->overlay == NULL)
		return SQLITE_READONLY;
	if (f->lock == SQLITE_LOCK_NONE && level >= SQLITE_LOCK_SHARED)
		pin(f);
	if (level > SQLITE_LOCK_SHARED && f->lock <= SQLITE_LOCK_SHARED) { /* a transaction that writes begins */
		if (has_missed_staging(f)) /* A running statement has kept the cache. */
			return SQLITE_BUSY_SNAPSHOT;
		/* a writer and its helper take turns */
		assert(!f->overlay->active || (writes_tip(f) && f->store->staging.is_staged));
		memset(f->error, 0, sizeof(*f->error));
	}
	if (level > f->lock)
		f->lock = level;
	return SQLITE_OK;
}

/* (2): what was written and not sealed is dropped. After a rollback it only repeats the tip; after an error the pager
 * has left its journal as it was, and with the overlay gone there is nothing to play back. */
static void drop_unsealed(struct db_file *f)
{
	if (!f->overlay->active)
		return;
	if (writes_tip(f))
		staging_drop(&f->store->staging, f->overlay);
	overlay_reset(f->overlay);
	if (f->journal != NULL)
		scratch_truncate(f->journal, 0, NULL); /* to 0 cannot fail */
}

static int db_unlock(sqlite3_file *file, int level)
{
	struct db_file *f = (struct db_file *)file;

	if (f->overlay != NULL && level <= SQLITE_LOCK_SHARED && f->lock > SQLITE_LOCK_SHARED)
		drop_unsealed(f);
	if (level == SQLITE_LOCK_NONE && f->lock > SQLITE_LOCK_NONE)
		snapshots_unpin(f->pin);
	if (level < f->lock)
		f->lock = level;
	return SQLITE_OK;
}

int vfs_file_check_lock(sqlite3_file *, int *locked)
{
	*locked = 0; /* there is one writer, and it is not asking about itself */
	return SQLITE_OK;
}

/* PRAGMAs with a value that would undo what the store relies on. */
static int refuse_pragma(const struct db_file *f, char **arg)
{
	static const char *const refused[] = {"journal_mode",        "locking_mode", "page_size",
					      "mmap_size",           "synchronous",  "temp_store_directory",
					      "data_store_directory"};
	size_t i;

	if (!f->configured || arg[2] == NULL)
		return SQLITE_NOTFOUND;
	for (i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
		if (sqlite3_stricmp(arg[1], refused[i]) == 0) {
			arg[0] = sqlite3_mprintf("pragma %s cannot be changed here", refused[i]);
			return SQLITE_ERROR;
		}
	return SQLITE_NOTFOUND;
}

/* The writer's pin would keep the log that it waits for. SQLite holds only copies of its pages, so the pin can go. */
static enum db_err seal(struct db_file *f)
{
	const bool has_new_cookie = staging_before_seal(&f->store->staging, f->overlay);
	enum db_err err = store_seal(f->store);

	for (int waits = 0; err == DB_FULL && waits < WAL_SPACE_WAITS; waits++) {
		bool has_space;

		snapshots_unpin(f->pin);
		has_space = wal_await_space(f->store->wal);
		snapshots_pin_memory(&f->store->snapshots, f->pin);
		if (!has_space)
			break;
		f->store->seal_error = (struct errmsg){0};
		err = store_seal(f->store);
	}
	if (err == DB_OK)
		staging_after_seal(&f->store->staging, has_new_cookie);
	return err;
}

/* The pages that no adoption takes are forgotten when the trial unlocks. */
static void commit_trial(struct db_file *f)
{
	if (!f->overlay->active)
		return;
	f->tracking.has_committed = true;
	if (f->tracking.commit_into != NULL)
		overlay_swap(f->overlay, f->tracking.commit_into);
}

static int db_file_control(sqlite3_file *file, int op, void *arg)
{
	struct db_file *f = (struct db_file *)file;

	switch (op) {
	case SQLITE_FCNTL_COMMIT_PHASETWO:
		f->damaged_pgno = 0;
		if (writes_tip(f) && (f->doubts != atomic_load(&f->store->doubts) ||
				      atomic_load(&f->store->sums_state) == STORE_SUMS_WRONG))
			return SQLITE_IOERR_DATA;
		if (has_missed_staging(f)) /* Pages were staged or cancelled during the transaction. */
			return SQLITE_IOERR_WRITE;
		if (writes_tip(f) && seal(f) != DB_OK)
			return write_failed(f);
		if (f->kind == DB_TRIAL)
			commit_trial(f);
		return SQLITE_OK;
	case SQLITE_FCNTL_LAST_ERRNO:
		*(int *)arg = (int)f->damaged_pgno;
		return SQLITE_OK;
	case SQLITE_FCNTL_PRAGMA:
		if (f->read_set != NULL)
			read_set_note_pragma(f, ((char **)arg)[1]);
		return refuse_pragma(f, arg);
	default:
		return SQLITE_NOTFOUND;
	}
}

static int db_characteristics(sqlite3_file *)
{
	return SQLITE_IOCAP_ATOMIC | SQLITE_IOCAP_SAFE_APPEND | SQLITE_IOCAP_SEQUENTIAL |
	       SQLITE_IOCAP_POWERSAFE_OVERWRITE | SQLITE_IOCAP_UNDELETABLE_WHEN_OPEN;
}

/* A scan of large rows, such as vectors, waits mostly for memory, and the processor does not look ahead across pages.
 * So it is asked for the bytes behind an overflow page or a page with few cells; they need not be mapped. */
static void prefetch_next(struct db_file *f, uint32_t pgno, const uint8_t *page)
{
	enum { TYPE = 0, CELLS = 3, FEW_CELLS = 8, CACHE_LINE = 64 };

	if (pgno == f->fetched_pgno + 1 && (page[TYPE] == 0 || (page[CELLS] == 0 && page[CELLS + 1] <= FEW_CELLS)))
		for (size_t at = 0; at < WAL_PAGE_SIZE; at += CACHE_LINE)
			__builtin_prefetch((const void *)((uintptr_t)page + WAL_PAGE_SIZE + at), 0, 2);
	f->fetched_pgno = pgno;
}

/* Whether main.db ends with this page, now or after a checkpoint. SQLite reads beyond a page even in a sound
 * database (WAL_PAGE_OVERREAD), which there would be a SIGBUS; it gets a copy instead. */
static bool may_end_file(const struct db_file *f, uint32_t pgno)
{
	return pgno == f->snapshot.db_size_pages || pgno == atomic_load(&f->store->base.size_pages);
}

/* The image stays where it is as long as f holds its lock, which outlives every use SQLite makes of the pointer. */
static int db_fetch(sqlite3_file *file, sqlite3_int64 at, int len, void **page)
{
	struct db_file *f = (struct db_file *)file;
	uint32_t pgno = (uint32_t)(at / WAL_PAGE_SIZE) + 1;

	*page = NULL;
	if (f->may_read != NULL && !f->may_read(f->may_read_arg))
		return SQLITE_INTERRUPT;
	if (f->read_set != NULL)
		read_set_add(f, pgno);
	if (f->kind == DB_READER && len == (int)WAL_PAGE_SIZE && at % WAL_PAGE_SIZE == 0 &&
	    pgno <= f->snapshot.db_size_pages && f->lock >= SQLITE_LOCK_SHARED && !may_end_file(f, pgno))
		*page = (void *)(uintptr_t)fetch_checked(f, pgno);
	if (*page != NULL)
		prefetch_next(f, pgno, *page);
	return SQLITE_OK;
}

static int db_unfetch(sqlite3_file *, sqlite3_int64, void *)
{
	return SQLITE_OK;
}

static const sqlite3_io_methods db_methods = {
    .iVersion = 3,
    .xClose = db_close,
    .xRead = db_read,
    .xWrite = db_write,
    .xTruncate = db_truncate,
    .xSync = vfs_file_no_op, /* the log's syncer makes commits durable */
    .xFileSize = db_size,
    .xLock = db_lock,
    .xUnlock = db_unlock,
    .xCheckReservedLock = vfs_file_check_lock,
    .xFileControl = db_file_control,
    .xDeviceCharacteristics = db_characteristics,
    .xFetch = db_fetch,
    .xUnfetch = db_unfetch,
};

int db_file_open(struct db_file *f, struct store *s, enum db_kind kind)
{
	memset(f, 0, sizeof(*f));
	if (kind == DB_WRITER && atomic_exchange(&s->writer_open, true))
		return SQLITE_BUSY;
	f->pin = snapshots_slot_acquire(&s->snapshots);
	if (f->pin == NULL) {
		if (kind == DB_WRITER)
			atomic_store(&s->writer_open, false);
		return SQLITE_NOMEM;
	}
	f->store = s;
	f->kind = kind;
	f->doubts = atomic_load(&s->doubts);
	if (writes_tip(f)) {
		f->overlay = &s->overlay;
		f->error = &s->seal_error;
		f->staging_epoch = s->staging.epoch;
	} else if (kind == DB_TRIAL) {
		overlay_init(&f->own, s->tmp_dir);
		f->overlay = &f->own;
		f->error = &f->own_error;
	}
	f->base.pMethods = &db_methods;
	return SQLITE_OK;
}

struct db_file *db_file_of(sqlite3 *db)
{
	sqlite3_file *file = NULL;

	if (sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) != SQLITE_OK || file == NULL ||
	    file->pMethods != &db_methods)
		return NULL;
	return (struct db_file *)file;
}

struct db_file *db_file_of_journal(const char *name)
{
	sqlite3_file *file = sqlite3_database_file_object(name);

	assert(file != NULL && file->pMethods == &db_methods);
	return (struct db_file *)file;
}
