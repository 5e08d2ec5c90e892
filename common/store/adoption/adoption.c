/*
 * adoption.c - see adoption.h. This file connects the pure parts, page_diff.c and relocation.c, to the store.
 *
 * An adoption takes over the trial's pin. Until adoption_free(), no checkpoint passes the snapshot, so the page index
 * has every version that was written since, and every page that a view has returned stays at its address.
 */
#include "common/store/adoption/adoption.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/store/adoption/relocation.h"
#include "common/store/adoption/root_marks.h"
#include "common/store/store_internal.h"
#include "common/store/vfs.h"

struct adoption {
	struct store *store;
	struct pin_slot *pin;
	struct snapshot snapshot;
	uint32_t doubts;      /* store.doubts when the trial began */
	struct overlay pages; /* the trial's, until they are staged */
	struct db_view before, after;
	struct page_diff diff;
	struct ready_deltas deltas;
	bool is_applied;
};

static struct db_file *file_of_trial(sqlite3 *trial)
{
	struct db_file *f = db_file_of(trial);

	assert(f != NULL && f->kind == DB_TRIAL);
	return f;
}

void adoption_track_reads(sqlite3 *trial)
{
	struct db_file *f = file_of_trial(trial);

	f->tracking.is_on = true;
	f->tracking.lacks_reads = true; /* until its next transaction begins */
}

bool adoption_has_read(sqlite3 *trial, uint32_t pgno)
{
	return pgno_set_has(&file_of_trial(trial)->tracking.reads, pgno);
}

static enum adoption_outcome report(const struct refusal *why, struct errmsg *em)
{
	assert(why->outcome != ADOPTION_OK);
	if (em != NULL)
		*em = why->em;
	return why->outcome;
}

/* ---- the three states of the database */

static const uint8_t *read_before(void *arg, uint32_t pgno)
{
	const struct adoption *a = arg;

	if (pgno > a->snapshot.db_size_pages)
		return checksum_zero_page();
	return store_checked_page(a->store, pgno, a->snapshot.lsn, CHECK_UNNOTED);
}

static uint8_t *edit_after(void *arg, uint32_t pgno)
{
	struct adoption *a = arg;

	return overlay_find(&a->pages, pgno);
}

static const uint8_t *read_after(void *arg, uint32_t pgno)
{
	const uint8_t *page = edit_after(arg, pgno);

	return page != NULL ? page : read_before(arg, pgno);
}

static const uint8_t *read_tip(void *arg, uint32_t pgno)
{
	const struct adoption *a = arg;

	return store_page_before(a->store, pgno);
}

static bool open_view(struct db_view *v, struct adoption *a, const uint8_t *(*read)(void *arg, uint32_t pgno),
		      uint32_t size_pages, struct refusal *why)
{
	const uint8_t *first = read(a, 1);

	*v = (struct db_view){.format.page_size = WAL_PAGE_SIZE, .size_pages = size_pages, .read = read, .arg = a};
	if (first != NULL)
		v->format.reserved_bytes = first[DB_HEADER_RESERVED_BYTES];
	return db_view_open(v, why);
}

/* ---- preparing, on the trial's thread */

static bool check_sql(sqlite3 *trial, int rc, struct refusal *why)
{
	if (rc == SQLITE_OK)
		return true;
	if (store_trial_error(trial, &why->em) != DB_OK)
		return refuse_for_error(why);
	return refuse(why, ADOPTION_FAILED, "the transaction cannot commit: %s",
		      sqlite3_errcode(trial) != SQLITE_OK ? sqlite3_errmsg(trial) : sqlite3_errstr(rc));
}

static bool open_snapshot(struct adoption *a, sqlite3 *trial, struct refusal *why)
{
	const struct db_file *f = file_of_trial(trial);

	if (sqlite3_get_autocommit(trial) || f->lock == SQLITE_LOCK_NONE)
		return refuse(why, ADOPTION_FAILED, "the connection has no open transaction");
	if (f->tracking.has_committed)
		return refuse(why, ADOPTION_FAILED, "the connection has discarded an earlier commit");
	a->store = f->store;
	a->snapshot = f->snapshot;
	a->doubts = f->doubts;
	return open_view(&a->before, a, read_before, a->snapshot.db_size_pages, why);
}

static bool mark_new_roots(const struct adoption *a, sqlite3 *trial, struct refusal *why)
{
	struct schema_roots old = {0};
	const bool ok =
	    schema_roots_read(&old, &a->before, why) && check_sql(trial, root_marks_add(trial, &old.roots), why);

	schema_roots_fini(&old);
	return ok;
}

static void swap_pins(struct adoption *a, struct db_file *f)
{
	struct pin_slot *pin = a->pin;

	a->pin = f->pin;
	f->pin = pin;
}

/* Only a real COMMIT checks deferred constraints, and makes virtual tables write what they have buffered. It would also
 * unpin the snapshot, so the trial gets an idle slot in exchange for its own. */
static bool commit_trial(struct adoption *a, sqlite3 *trial, struct refusal *why)
{
	struct db_file *f = file_of_trial(trial);
	int rc;

	a->pin = snapshots_slot_acquire(&a->store->snapshots);
	if (a->pin == NULL)
		return refuse_for_memory(why);
	swap_pins(a, f);
	f->tracking.commit_into = &a->pages;
	rc = sqlite3_exec(trial, "COMMIT", NULL, NULL, NULL);
	f->tracking.commit_into = NULL;
	if (f->lock == SQLITE_LOCK_NONE)
		return check_sql(trial, rc, why);
	swap_pins(a, f);
	return check_sql(trial, rc, why) && refuse(why, ADOPTION_FAILED, "a statement is still running");
}

static bool compute_diff(struct adoption *a, const struct db_tracking *tracking, const struct adoption_options *options,
			 struct refusal *why)
{
	struct pgno_set written = {0};
	const struct page_txn txn = {.before = &a->before,
				     .after = &a->after,
				     .written = &written,
				     .read = &tracking->reads,
				     .exempt_root = options->exempt_root};
	bool ok;

	if (!tracking->is_on || tracking->lacks_reads)
		return refuse(why, ADOPTION_FAILED, "the pages that the transaction has read are not known");
	if (!a->pages.active) /* The transaction has only read. */
		overlay_begin(&a->pages, a->snapshot.db_size_pages);
	ok = open_view(&a->after, a, read_after, a->pages.size_pages, why);
	for (uint32_t i = 0; ok && i < a->pages.page_count; i++)
		ok = collect_page(&written, a->pages.pgnos[i], why);
	ok = ok && page_diff_compute(&a->diff, &txn, why);
	pgno_set_fini(&written);
	return ok;
}

static uint32_t pgno_if_adopted(const void *diff, uint32_t pgno)
{
	return page_diff_has_image(diff, pgno) ? pgno : 0;
}

/* Drops the free, exempt and unchanged pages. That may move page 1, so the view is opened again. */
static bool drop_other_pages(struct adoption *a, struct refusal *why)
{
	if (overlay_find(&a->pages, 1) == NULL && overlay_write(&a->pages, 1, a->before.first, &why->em) != DB_OK)
		return refuse_for_error(why);
	overlay_renumber(&a->pages, pgno_if_adopted, &a->diff);
	assert(a->pages.page_count == a->diff.allocated.count + a->diff.modified.count);
	return db_view_open(&a->after, why);
}

/* A page without a delta is stored whole, so a failure here is no reason to refuse. */
static void make_deltas(struct adoption *a)
{
	a->deltas.images = a->store->images;
	for (size_t i = 0; i < a->diff.modified.count; i++) {
		const uint32_t pgno = a->diff.modified.pages[i];
		const uint8_t *old = read_before(a, pgno);

		if (old == NULL || !ready_deltas_add(&a->deltas, pgno, old, read_after(a, pgno)))
			return;
	}
}

enum adoption_outcome adoption_prepare(struct adoption **out, sqlite3 *trial, const struct adoption_options *options,
				       struct errmsg *em)
{
	const struct db_file *f = file_of_trial(trial);
	struct adoption *a = calloc(1, sizeof(*a));
	struct refusal why = {0};

	*out = NULL;
	if (a == NULL) {
		refuse_for_memory(&why);
		return report(&why, em);
	}
	overlay_init(&a->pages, f->store->tmp_dir);
	if (!open_snapshot(a, trial, &why) || !mark_new_roots(a, trial, &why) || !commit_trial(a, trial, &why) ||
	    !compute_diff(a, &f->tracking, options, &why) || !drop_other_pages(a, &why)) {
		adoption_free(a);
		return report(&why, em);
	}
	make_deltas(a);
	*out = a;
	return ADOPTION_OK;
}

/* ---- applying, on the owner's thread */

static bool check_snapshot(const struct adoption *a, struct refusal *why)
{
	struct store *s = a->store;

	if (snapshots_oldest_lsn(&s->snapshots) > a->snapshot.lsn)
		return refuse(why, ADOPTION_FAILED, "the transaction's snapshot is no longer held");
	if (a->doubts != atomic_load(&s->doubts) || atomic_load(&s->sums_state) == STORE_SUMS_WRONG ||
	    a->snapshot.lsn < atomic_load(&s->proved_lsn))
		return refuse(why, ADOPTION_FAILED, "the transaction may have read a damaged page");
	return true;
}

/* A newer version may have the old bytes again. A damaged page counts as changed. */
static bool is_unchanged(struct adoption *a, uint32_t pgno)
{
	const struct version *newest = page_index_find(&a->store->index, pgno, UINT64_MAX);
	const uint8_t *before, *now;

	if (pgno > a->store->applied.db_size_pages)
		return false;
	if (newest == NULL || newest->lsn <= a->snapshot.lsn)
		return true;
	before = read_before(a, pgno);
	now = read_tip(a, pgno);
	return before != NULL && now != NULL && memcmp(before, now, WAL_PAGE_SIZE) == 0;
}

static bool validate(struct adoption *a, const struct db_view *tip, struct refusal *why)
{
	if (!db_view_has_same_first_page(&a->before, tip))
		return refuse(why, ADOPTION_SCHEMA_CHANGED, "another write has changed the schema or the header");
	for (size_t i = 0; i < a->diff.dependencies.count; i++) {
		const uint32_t pgno = a->diff.dependencies.pages[i];

		if (!is_unchanged(a, pgno))
			return refuse(why, ADOPTION_PAGE_CHANGED, "another write has changed page %u", pgno);
	}
	return true;
}

static uint32_t relocated_pgno(const void *relocation, uint32_t pgno)
{
	return relocation_new_pgno(relocation, pgno);
}

/* Makes the trial's overlay one that lies over the tip. */
static bool move_overlay(struct adoption *a, const struct relocation *r, struct refusal *why)
{
	overlay_renumber(&a->pages, relocated_pgno, r);
	a->pages.low_size_pages = r->tip->size_pages;
	a->pages.size_pages = r->size_pages;
	for (size_t i = 0; i < r->trunks.count; i++) {
		const uint8_t *image = r->trunks.images + i * WAL_PAGE_SIZE;

		assert(overlay_find(&a->pages, r->trunks.pgnos[i]) == NULL);
		if (overlay_write(&a->pages, r->trunks.pgnos[i], image, &why->em) != DB_OK)
			return refuse_for_error(why);
	}
	return true;
}

/* The trial has kept to the limit, but the new trunks can exceed it. */
static bool check_size(const struct adoption *a, struct refusal *why)
{
	const uint64_t limit = a->store->transaction_bytes_max;

	if ((uint64_t)a->pages.page_count * WAL_PAGE_SIZE <= limit)
		return true;
	errmsg_set(&why->em, DB_TOO_LARGE, "the transaction changes more than %" PRIu64 " bytes of pages", limit);
	return refuse_for_error(why);
}

static bool changes_nothing(const struct adoption *a)
{
	return a->pages.page_count == 1 && db_view_has_same_first_page(&a->before, &a->after);
}

static bool stage(struct adoption *a, const struct db_view *tip, struct refusal *why)
{
	struct relocation r = {.diff = &a->diff, .after = &a->after, .tip = tip, .edit = edit_after};
	const bool ok = relocation_run(&r, why) && move_overlay(a, &r, why) && check_size(a, why);

	if (ok)
		staging_begin(&a->store->staging, &a->store->overlay, &a->pages, &a->deltas,
			      load_u32be(tip->first + DB_HEADER_SCHEMA_COOKIE));
	relocation_fini(&r);
	return ok;
}

enum adoption_outcome adoption_apply(struct adoption *a, struct errmsg *em)
{
	struct refusal why = {0};
	struct db_view tip;

	assert(!a->is_applied && !a->store->overlay.active);
	a->is_applied = true;
	if (!check_snapshot(a, &why) || !open_view(&tip, a, read_tip, a->store->applied.db_size_pages, &why) ||
	    !validate(a, &tip, &why))
		return report(&why, em);
	return changes_nothing(a) || stage(a, &tip, &why) ? ADOPTION_OK : report(&why, em);
}

void adoption_cancel(struct store *s)
{
	staging_drop(&s->staging, &s->overlay);
}

void adoption_free(struct adoption *a)
{
	if (a == NULL)
		return;
	page_diff_fini(&a->diff);
	ready_deltas_fini(&a->deltas);
	overlay_fini(&a->pages);
	snapshots_slot_release(a->pin);
	free(a);
}
