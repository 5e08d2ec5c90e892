/*
 * apply.c - records that another node wrote: appended, applied, or cut off again.
 *
 * Everything here is the owner's, the walreceiver of a replica. A record is input from outside:
 * whatever is wrong with it is an error, never an assert.
 */
#include "common/store/store_internal.h"

#include <assert.h>
#include <inttypes.h>

#include "common/base/log.h"

/* Pages of (low, high] that a record must hold when it grows the database from low to high pages. */
static uint32_t pages_added(uint32_t low, uint32_t high)
{
	if (high <= low)
		return 0;
	return high - low - (low < LOCK_BYTE_PGNO && LOCK_BYTE_PGNO <= high);
}

/* Checks that a record can be applied to a database of size_pages. It does not verify the record's own checksum. */
static enum db_err check_record(const struct wal_record *r, uint32_t size_pages, struct errmsg *em)
{
	uint32_t i, added = 0, pgno;

	if (r->db_size_pages > PAGE_INDEX_PGNO_MAX)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": a database of %u pages", r->lsn,
				  r->db_size_pages);
	if (r->type != WAL_PAGES && (r->page_count != 0 || r->db_size_pages != size_pages))
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": a term start that changes pages", r->lsn);
	for (i = r->page_count; i > 0; i--) {
		pgno = wal_record_pgno(r, i - 1);
		if (pgno == LOCK_BYTE_PGNO)
			return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": holds the lock-byte page", r->lsn);
		added += pgno > size_pages;
	}
	if (added != pages_added(size_pages, r->db_size_pages))
		return errmsg_set(em, DB_CORRUPT,
				  "record %" PRIu64 ": grows the database from %u to %u pages with %u pages", r->lsn,
				  size_pages, r->db_size_pages, added);
	return DB_OK;
}

static bool begins_run(const struct wal_record *r, uint32_t i)
{
	const uint32_t last = i + BASE_FILE_RUN_PAGES - 1;

	return last < r->page_count && wal_record_pgno(r, last) - wal_record_pgno(r, i) == last - i;
}

/* While the record is synced the disk reads what applying it will look at: the pages that its deltas start from,
 * and the others only while their checksums must be computed. */
static void prefetch_old_pages(struct store *s, const struct wal_record *r)
{
	const bool has_sums = atomic_load(&s->sums_state) == STORE_SUMS_PROVED;
	struct wal_pages pages;
	struct wal_page page;
	uint32_t run_end = 0;

	snapshots_pin_memory(&s->snapshots, s->owner_pin);
	wal_pages_begin(&pages, r);
	for (uint32_t i = 0; wal_pages_next(&pages, &page); i++) {
		if (i < run_end)
			continue;
		if (page.image == NULL && begins_run(r, i)) {
			base_file_prefetch_run(&s->base, page.pgno);
			run_end = i + BASE_FILE_RUN_PAGES;
		} else if (page.image == NULL || (!has_sums && i < STORE_PREFETCH_PAGES)) {
			store_prefetch(s, page.pgno);
		}
	}
	snapshots_unpin(s->owner_pin);
}

enum db_err store_append_record(struct store *s, const uint8_t *bytes, size_t len, struct errmsg *em)
{
	struct wal_record r, appended;
	struct iovec piece;
	struct wal_pos tip = wal_last(s->wal);
	struct errmsg why = {0};
	enum db_err err;

	if (wal_record_decode(&r, bytes, len, &why) != DB_OK)
		return errmsg_set(em, DB_CORRUPT, "not a record: %s", why.text);
	if (len != WAL_RECORD_HEADER_SIZE + r.payload_len)
		return errmsg_set(em, DB_CORRUPT, "record %" PRIu64 ": %zu bytes, %" PRIu64 " expected", r.lsn, len,
				  WAL_RECORD_HEADER_SIZE + r.payload_len);
	if (r.lsn != tip.lsn + 1)
		return errmsg_set(em, DB_GAP, "record %" PRIu64 " does not follow %" PRIu64, r.lsn, tip.lsn);
	if (r.prev_checksum != wal_last_checksum(s->wal))
		return errmsg_set(em, DB_GAP, "record %" PRIu64 " follows another record %" PRIu64 " than ours", r.lsn,
				  tip.lsn);
	if (r.term < tip.term)
		return errmsg_set(em, DB_STALE_TERM, "record %" PRIu64 " is of term %" PRIu64 ", ours of %" PRIu64,
				  r.lsn, r.term, tip.term);
	piece = (struct iovec){.iov_base = (void *)(uintptr_t)bytes, .iov_len = len};
	err = wal_append(s->wal, &piece, 1, &appended, em);
	for (int waits = 0; err == DB_FULL && waits < WAL_SPACE_WAITS && wal_await_space(s->wal); waits++)
		err = wal_append(s->wal, &piece, 1, &appended, em);
	if (err != DB_OK)
		return err;
	atomic_store(&s->tip_lsn, r.lsn);
	prefetch_old_pages(s, &appended);
	return DB_OK;
}

static enum db_err append_payload(struct store *s, uint64_t offset, const uint8_t *piece, size_t len, struct errmsg *em)
{
	struct wal_record r = s->incoming;
	enum db_err err = wal_append_piece(s->wal, &r, offset, piece, len, em);

	for (int waits = 0; err == DB_FULL && waits < WAL_SPACE_WAITS && wal_await_space(s->wal); waits++)
		err = wal_append_piece(s->wal, &r, offset, piece, len, em);
	if (err == DB_OK && r.payload != NULL) {
		atomic_store(&s->tip_lsn, r.lsn);
		prefetch_old_pages(s, &r);
	}
	return err;
}

enum db_err store_append_piece(struct store *s, uint64_t offset, const uint8_t *piece, size_t len, struct errmsg *em)
{
	struct wal_record header;
	enum db_err err;

	if (offset >= WAL_RECORD_HEADER_SIZE)
		return append_payload(s, offset - WAL_RECORD_HEADER_SIZE, piece, len, em);
	if (offset > 0 || len < WAL_RECORD_HEADER_SIZE)
		return errmsg_set(em, DB_CORRUPT, "the first piece of a record lacks a part of the header");
	err = wal_record_decode_header(&header, piece, em);
	if (err != DB_OK)
		return err;
	s->incoming = header;
	return append_payload(s, 0, piece + WAL_RECORD_HEADER_SIZE, len - WAL_RECORD_HEADER_SIZE, em);
}

/* The database checksum after c, by our own checksums of the pages that it replaces. */
static uint64_t checksum_after(struct store *s, const struct change *c, uint32_t size_pages)
{
	uint64_t checksum = s->applied.db_checksum;
	uint32_t i, pgno;

	for (i = 0; i < c->version_count; i++)
		checksum ^= c->versions[i].hash ^ store_hash_before(s, c->versions[i].pgno);
	for (pgno = size_pages + 1; pgno <= s->applied.db_size_pages; pgno++)
		checksum ^= store_hash_before(s, pgno);
	return checksum;
}

/* False: the record was built on other pages than ours. An image that is wrong because of our own page is repaired. */
static bool fits(struct store *s, const struct change *c, const struct wal_record *r)
{
	const struct version *v;

	if (checksum_after(s, c, r->db_size_pages) != r->db_checksum)
		return false;
	for (v = c->versions; v < c->versions + c->version_count; v++) {
		if (v->delta == NULL || checksum_page(v->pgno, v->data) == v->hash)
			continue;
		if (store_page_before(s, v->pgno) != NULL)
			return false;
		store_repair_image(s, v);
	}
	return true;
}

static enum db_err refuse(struct store *s, uint64_t lsn, struct errmsg *em)
{
	return errmsg_set(em, DB_DIVERGED, "it refuses record %" PRIu64 ", whose checksums do not fit its pages: %s", lsn,
			  atomic_load(&s->sums_state) == STORE_SUMS_PROVED
			      ? "these are intact, so the master's database is damaged"
			      : "it checks these first");
}

enum db_err store_index_record(struct store *s, uint64_t lsn, bool is_recovery, struct errmsg *em)
{
	struct wal_record r;
	struct change *c;
	enum db_err err = wal_read(s->wal, lsn, &r, em);

	if (err == DB_OK)
		err = check_record(&r, s->applied.db_size_pages, em);
	if (err != DB_OK)
		return err;
	c = change_create(s, &r);
	err =
	    c == NULL ? errmsg_set(em, DB_NOMEM, "no memory to apply record %" PRIu64, lsn) : change_read(s, c, &r, em);
	if (err == DB_OK && !is_recovery && !fits(s, c, &r))
		err = refuse(s, lsn, em);
	if (err == DB_OK)
		change_index(s, c, &r);
	else
		change_free(s, c);
	return err;
}

enum db_err store_apply(struct store *s, uint64_t lsn, struct errmsg *em)
{
	struct errmsg cut = {0};
	enum db_err err = DB_OK;

	if (lsn > store_tip_lsn(s))
		return errmsg_set(em, DB_INVALID, "record %" PRIu64 " cannot be applied, the log ends at %" PRIu64, lsn,
				  store_tip_lsn(s));
	snapshots_pin_memory(&s->snapshots, s->owner_pin);
	while (s->applied.pos.lsn < lsn && (err = store_index_record(s, s->applied.pos.lsn + 1, false, em)) == DB_OK)
		s->writer_cache_stale = true;
	snapshots_unpin(s->owner_pin);
	if (err != DB_OK && store_cut(s, s->applied.pos.lsn, &cut) != DB_OK)
		log_error("store: %s", cut.text);
	return err;
}

/* Takes the changes after keep_lsn out of the list and the index. Under checkpoint_lock. */
static void unindex_after(struct store *s, uint64_t keep_lsn)
{
	struct change *keep = NULL, *c, *cut;
	uint32_t i;

	pthread_mutex_lock(&s->lock);
	for (c = s->first; c != NULL && c->after.pos.lsn <= keep_lsn; c = c->next)
		keep = c;
	cut = c;
	if (keep == NULL)
		s->first = NULL;
	else
		keep->next = NULL;
	s->last = keep;
	s->applied = store_state_after(s, keep);
	s->log_bytes = keep == NULL ? atomic_load(&s->checkpoint_log_bytes) : keep->log_bytes_end;
	s->page_bytes = keep == NULL ? atomic_load(&s->checkpoint_page_bytes) : keep->page_bytes_end;
	pthread_mutex_unlock(&s->lock);
	for (c = cut; c != NULL; c = c->next)
		for (i = 0; i < c->version_count; i++)
			page_index_drop_after(&s->index, c->versions[i].pgno, keep_lsn);
	if (cut != NULL)
		limbo_add(s, cut);
}

enum db_err store_cut(struct store *s, uint64_t keep_lsn, struct errmsg *em)
{
	enum db_err err = DB_OK;

	assert(!s->overlay.active);
	if (keep_lsn < store_visible_lsn(s))
		return errmsg_set(em, DB_INVALID,
				  "cannot cut to %" PRIu64 ": everything up to %" PRIu64 " is committed", keep_lsn,
				  store_visible_lsn(s));
	if (keep_lsn >= store_tip_lsn(s))
		return DB_OK;
	pthread_mutex_lock(&s->checkpoint_lock);
	pthread_mutex_lock(&s->copy_lock);
	/* Readers only step over versions that they must not see, and never look at the images: the log may be cut
	 * while these versions wait in limbo. */
	if (keep_lsn < s->applied.pos.lsn)
		unindex_after(s, keep_lsn);
	err = wal_cut(s->wal, keep_lsn, em);
	atomic_store(&s->tip_lsn, wal_last(s->wal).lsn);
	pthread_mutex_unlock(&s->copy_lock);
	if (keep_lsn < atomic_load(&s->proved_lsn))
		store_prove_sums(s);
	s->writer_cache_stale = true;
	limbo_reclaim(s);
	pthread_mutex_unlock(&s->checkpoint_lock);
	log_info("store cut to %" PRIu64 ": %s", keep_lsn, db_err_text(err));
	return err;
}

static enum db_err append_without_pages(struct store *s, enum wal_type type, uint64_t *lsn, struct errmsg *em)
{
	struct wal_record r, appended;
	uint8_t header[WAL_RECORD_HEADER_SIZE];
	struct change *c;
	enum db_err err;

	assert(!s->overlay.active);
	if (store_tip_lsn(s) != s->applied.pos.lsn)
		return errmsg_set(em, DB_INVALID, "records after %" PRIu64 " wait to be applied", s->applied.pos.lsn);
	r = store_next_record(s, type);
	r.checksum = wal_record_checksum(&r, NULL, 0);
	wal_record_encode_header(&r, header);
	c = change_create(s, &r);
	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for a log record");
	err = wal_append(s->wal, &(struct iovec){header, sizeof(header)}, 1, &appended, em);
	if (err != DB_OK) {
		change_free(s, c);
		return err;
	}
	change_index(s, c, &appended);
	atomic_store(&s->tip_lsn, r.lsn);
	*lsn = r.lsn;
	return DB_OK;
}

enum db_err store_append_term_start(struct store *s, uint64_t *lsn, struct errmsg *em)
{
	pthread_mutex_lock(&s->lock);
	s->overtaken_lsn = 0; /* what a replica was told; from now on it is this term's */
	pthread_mutex_unlock(&s->lock);
	return append_without_pages(s, WAL_TERM_START, lsn, em);
}

enum db_err store_append_empty(struct store *s, struct errmsg *em)
{
	uint64_t lsn;
	enum db_err err = append_without_pages(s, WAL_PAGES, &lsn, em);

	if (err == DB_OK)
		store_publish_overtaken(s);
	return err;
}
