/*
 * checkpoint.c - the log's committed pages go to the base file, and old records go away.
 *
 * Runs on the checkpointer's thread under checkpoint_lock. The target is the lowest of: the visible LSN, the oldest
 * pinned snapshot, and what this node has synced. Each page with versions up to the target gets the newest of them
 * written to the base file; then those versions leave the index.
 *
 * Why nobody sees a page change under them: a page that is written has a version v <= target. A reader at snapshot
 * S >= target finds a version at or above v in the index, not the base page; a reader at S < target does not exist, and
 * none can appear, for new ones pin visible_lsn >= target. After the versions are unlinked, readers find the base page,
 * which says the same by then. Likewise for the tail that is cut off: a page at or below S's size that has no version
 * up to S was never cut (seal.c (1)).
 *
 * Crash safety: meta says the intent before the first write and the new checkpoint after the sync; in between, the log
 * still holds every record after the old checkpoint, and recovery starts at the intent (meta.h). If anything fails here
 * the old checkpoint stands and the next attempt writes at least the same pages again. main.sums is written between the
 * base file and meta. A damaged version that this node cannot make again is written as it is, under the checksum that
 * it should have, and stays a damaged page. No other node is asked, because they may have overwritten that version, and
 * the waits would keep the scrubber from fetching the newer one.
 */
#include "common/store/pgno_set.h"
#include "common/store/store_internal.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/file/space.h"
#include "common/wal/file.h"

struct checkpoint {
	struct store *s;
	uint64_t target_lsn;
	struct change *first; /* the changes first..target become part of the base file */
	struct change *target;
	struct base_write *writes; /* one per page, ascending */
	size_t write_count;
	bool *sum_blocks; /* of main.sums, for sums_save() */
};

/* Walks without the lock: the links up to a visible record were set before it became visible. */
static void find_changes(struct checkpoint *cp)
{
	struct store *s = cp->s;

	pthread_mutex_lock(&s->lock);
	cp->first = s->first;
	pthread_mutex_unlock(&s->lock);
	for (cp->target = cp->first; cp->target->after.pos.lsn < cp->target_lsn; cp->target = cp->target->next)
		;
	assert(cp->target->after.pos.lsn == cp->target_lsn);
}

static void add_write(struct checkpoint *cp, const struct version *v)
{
	if (!store_page_is_intact(cp->s, v->pgno, v, v->data) && !store_repair_locally(cp->s, v))
		log_debug("store: checkpoints the damaged page %u", v->pgno);
	cp->writes[cp->write_count++] = (struct base_write){.pgno = v->pgno, .data = v->data};
}

/* The newest version up to the target of every page that has one and still exists then. */
static enum db_err collect_writes(struct checkpoint *cp, struct errmsg *em)
{
	const uint32_t size_pages = cp->target->after.db_size_pages;
	struct pgno_set changed = {0};
	bool ok = true;

	for (const struct change *c = cp->first; c != NULL; c = c == cp->target ? NULL : c->next)
		for (uint32_t i = 0; i < c->version_count && ok; i++)
			ok = c->versions[i].pgno > size_pages || pgno_set_add(&changed, c->versions[i].pgno);
	pgno_set_sort(&changed);
	cp->writes = malloc((changed.count + 1) * sizeof(*cp->writes));
	cp->sum_blocks = calloc(size_pages / SUMS_BLOCK_PAGES + 1, sizeof(*cp->sum_blocks));
	ok = ok && cp->writes != NULL && cp->sum_blocks != NULL;
	for (size_t i = 0; i < changed.count && ok; i++)
		add_write(cp, page_index_find(&cp->s->index, changed.pages[i], cp->target_lsn));
	pgno_set_fini(&changed);
	return ok ? DB_OK : errmsg_set(em, DB_NOMEM, "no memory for a checkpoint");
}

/* Takes all the space or none. Otherwise the nodes on one disk could each take a part, and none could finish and trim its
 * log. Other errors, as of a file system without fallocate(), are left to the writes. */
static enum db_err reserve_growth(const struct checkpoint *cp, struct errmsg *em)
{
	const struct base_file *base = &cp->s->base;
	const off_t size = (off_t)cp->target->after.db_size_pages * WAL_PAGE_SIZE;
	struct stat st;
	int failed;

	if (fstat(base->fd, &st) != 0)
		return errmsg_errno(em, errno, "cannot stat \"%s\"", base->path);
	if (size <= st.st_size || fallocate(base->fd, FALLOC_FL_KEEP_SIZE, st.st_size, size - st.st_size) == 0 ||
	    !space_is_lacking(errno))
		return DB_OK;
	failed = errno;
	if (ftruncate(base->fd, st.st_size) != 0)
		return errmsg_errno(em, errno, "cannot release the space behind \"%s\"", base->path);
	return errmsg_errno(em, failed, "cannot extend \"%s\"", base->path);
}

static enum db_err write_intent(struct checkpoint *cp, struct errmsg *em)
{
	struct store *s = cp->s;
	struct meta m = s->meta;

	assert(cp->target_lsn >= m.intent_lsn); /* no snapshot below an earlier intent can be pinned any more */
	if (cp->target_lsn == m.intent_lsn)
		return DB_OK;
	meta_set_intent(&m, &cp->target->after);
	return store_write_meta(s, &m, em);
}

/* In portions: see WAL_PORTION_BYTES. The last one is left to the sync. */
static enum db_err write_pages(struct base_file *base, const struct base_write *pages, size_t count, struct errmsg *em)
{
	const size_t portion = WAL_PORTION_BYTES / WAL_PAGE_SIZE;
	enum db_err err = DB_OK;

	for (; count > portion && err == DB_OK; pages += portion, count -= portion) {
		uint32_t span = pages[portion].pgno - pages[0].pgno;

		err = base_file_write(base, pages, portion, em);
		if (err == DB_OK)
			err = base_file_write_begin(base, pages[0].pgno, span, em);
		if (err == DB_OK)
			err = base_file_write_wait(base, pages[0].pgno, span, em);
	}
	return err == DB_OK ? base_file_write(base, pages, count, em) : err;
}

/* No reader can reach these pages of the base file before their versions leave the index. */
static void set_sums(struct checkpoint *cp, uint32_t old_size_pages)
{
	struct store *s = cp->s;
	uint32_t pgno;
	size_t i;

	for (i = 0; i < cp->write_count; i++) {
		pgno = cp->writes[i].pgno;
		sums_set(&s->sums, pgno, store_sum_at(s, pgno, cp->target_lsn));
		atomic_store_explicit(SUMS_AT(&s->sums, checked, pgno), 0, memory_order_relaxed);
		cp->sum_blocks[(pgno - 1) / SUMS_BLOCK_PAGES] = true;
	}
	for (pgno = cp->target->after.db_size_pages + 1; pgno <= old_size_pages; pgno++)
		sums_set(&s->sums, pgno, 0);
}

static enum db_err write_base(struct checkpoint *cp, struct errmsg *em)
{
	struct store *s = cp->s;
	enum db_err err;

	set_sums(cp, atomic_load(&s->base.size_pages));
	err = write_pages(&s->base, cp->writes, cp->write_count, em);
	if (err == DB_OK)
		err = base_file_resize(&s->base, cp->target->after.db_size_pages, em);
	if (err == DB_OK)
		err = base_file_sync(&s->base, em);
	if (err == DB_OK)
		store_save_sums(s, cp->sum_blocks);
	return err;
}

static enum db_err write_meta(struct checkpoint *cp, struct errmsg *em)
{
	struct store *s = cp->s;
	const struct change *c = cp->target;
	struct meta m = s->meta;

	meta_set_checkpoint(&m, &c->after);
	m.page1_hash =
	    c->after.db_size_pages == 0 ? 0 : store_page_hash(s, 1, page_index_find(&s->index, 1, c->after.pos.lsn));
	return store_write_meta(s, &m, em);
}

/* The versions are in the base file: out of the index with them, and into limbo until their readers have left. */
static void retire_versions(struct checkpoint *cp)
{
	struct store *s = cp->s;
	const struct change *c;
	uint32_t i;

	atomic_store(&s->checkpoint_lsn, cp->target_lsn);
	atomic_store(&s->checkpoint_log_bytes, cp->target->log_bytes_end);
	atomic_store(&s->checkpoint_page_bytes, cp->target->page_bytes_end);
	for (c = cp->first; c != NULL; c = c == cp->target ? NULL : c->next)
		for (i = 0; i < c->version_count; i++)
			page_index_drop_upto(&s->index, c->versions[i].pgno, cp->target_lsn);
	if (s->recycled != NULL && s->recycled->after.pos.lsn <= cp->target_lsn)
		s->recycled = NULL;
	pthread_mutex_lock(&s->lock);
	s->first = cp->target->next;
	if (s->last == cp->target)
		s->last = NULL;
	if (s->committed == cp->target)
		s->committed = NULL;
	cp->target->next = NULL;
	pthread_mutex_unlock(&s->lock);
	limbo_add(s, cp->first);
}

/* What neither recovery, nor walsenders, nor anybody who was pinned before versions were retired can still need. */
static void trim_log(struct store *s, uint64_t keep_lsn)
{
	uint64_t limbo;

	limbo_reclaim(s);
	limbo = limbo_min_lsn(s);
	wal_trim(s->wal, MIN(MIN(keep_lsn, limbo), s->meta.checkpoint.lsn + 1));
	/* Of the rest, the database no longer reads what the base file holds; it must not fill the memory for that. */
	wal_release(s->wal, s->meta.checkpoint.lsn + 1);
}

static enum db_err advance(struct checkpoint *cp, struct errmsg *em)
{
	enum db_err err;

	find_changes(cp);
	err = reserve_growth(cp, em);
	if (err == DB_OK)
		err = collect_writes(cp, em);
	if (err == DB_OK)
		err = write_intent(cp, em);
	if (err == DB_OK)
		err = write_base(cp, em);
	if (err == DB_OK)
		err = write_meta(cp, em);
	if (err == DB_OK) {
		log_debug("store checkpoint_lsn=%" PRIu64 " pages=%zu", cp->target_lsn, cp->write_count);
		retire_versions(cp);
	}
	free(cp->writes);
	free(cp->sum_blocks);
	return err;
}

uint64_t store_checkpoint_backlog(struct store *s)
{
	return atomic_load(&s->visible_page_bytes) - atomic_load(&s->checkpoint_page_bytes);
}

int64_t store_checkpoint_growth(struct store *s)
{
	int64_t pages = snapshots_visible(&s->snapshots).db_size_pages;

	pthread_mutex_lock(&s->lock);
	pages -= s->meta.db_size_pages;
	pthread_mutex_unlock(&s->lock);
	return pages * WAL_PAGE_SIZE;
}

void store_trim(struct store *s, uint64_t keep_lsn)
{
	pthread_mutex_lock(&s->checkpoint_lock);
	trim_log(s, keep_lsn);
	pthread_mutex_unlock(&s->checkpoint_lock);
}

bool store_checkpoint_due(struct store *s)
{
	return store_checkpoint_backlog(s) >= s->checkpoint_bytes;
}

enum db_err store_checkpoint(struct store *s, uint64_t keep_lsn, struct errmsg *em)
{
	struct checkpoint cp = {.s = s};
	enum db_err err = DB_OK;

	pthread_mutex_lock(&s->checkpoint_lock);
	cp.target_lsn = store_settled_lsn(s);
	if (cp.target_lsn > s->meta.checkpoint.lsn)
		err = advance(&cp, em);
	if (err == DB_OK)
		trim_log(s, keep_lsn);
	pthread_mutex_unlock(&s->checkpoint_lock);
	return err;
}
