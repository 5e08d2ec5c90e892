/*
 * scrub.c - see integrity.h: reads the files from the disk to find damage that no request has met, and repairs the
 * marked pages.
 */
#include "common/store/integrity.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/store/store_internal.h"

/* Under checkpoint_lock. A page that an interrupted checkpoint may have written has no known checksum. */
static bool base_page_is_damaged(struct store *s, uint32_t pgno, const uint8_t *page)
{
	return checksum_page(pgno, page) != sums_get(&s->sums, pgno) &&
	       page_index_find(&s->index, pgno, s->meta.intent_lsn) == NULL;
}

/* Under checkpoint_lock. Marks the damaged ones of up to `most` pages after *done. True: there was none. */
static bool check_disk(struct store *s, uint32_t *done, uint32_t most)
{
	uint32_t count, i;
	uint8_t *pages = base_file_read_disk(&s->base, *done + 1, most, &count);
	bool intact = true;

	for (i = 0; i < count; i++)
		if (base_page_is_damaged(s, ++*done, pages + (size_t)i * WAL_PAGE_SIZE)) {
			store_mark_damaged(s, *done, NULL);
			intact = false;
		}
	free(pages);
	return intact;
}

uint32_t store_scrub_pages(struct store *s, uint32_t *done)
{
	uint32_t size = 0;

	pthread_mutex_lock(&s->checkpoint_lock);
	if (s->sums_state == STORE_SUMS_PROVED) {
		size = atomic_load(&s->base.size_pages);
		check_disk(s, done, STORE_SCRUB_PAGES);
		if (*done >= size)
			store_save_sums(s, NULL); /* cheaper than to read and compare it */
	}
	pthread_mutex_unlock(&s->checkpoint_lock);
	return size;
}

enum db_err store_scrub_log(struct store *s, uint64_t *lsn, struct errmsg *em)
{
	enum db_err err;

	pthread_mutex_lock(&s->checkpoint_lock);
	err = wal_scrub(s->wal, lsn, em);
	pthread_mutex_unlock(&s->checkpoint_lock);
	return err;
}

/* Repairs the page in main.db and its visible version. True: only the former is left, and a checkpoint will replace it. */
static bool repair_both(struct store *s, uint32_t pgno, struct pin_slot *pin)
{
	struct snapshot visible;
	const struct version *v;
	uint32_t before = pgno - 1;
	bool base_ok, version_ok;

	pthread_mutex_lock(&s->checkpoint_lock);
	visible = snapshots_pin(&s->snapshots, pin);
	v = page_index_find(&s->index, pgno, visible.lsn);
	base_ok =
	    s->sums_state == STORE_SUMS_PROVED && (check_disk(s, &before, 1) || store_replace_page(s, pgno, NULL));
	version_ok = v == NULL || store_page_is_intact(s, pgno, v, v->data) || store_replace_page(s, pgno, v);
	if (base_ok && version_ok)
		store_mark_repaired(s, pgno);
	snapshots_unpin(pin);
	pthread_mutex_unlock(&s->checkpoint_lock);
	return !base_ok && version_ok && (v != NULL || pgno > visible.db_size_pages);
}

bool store_repair_next(struct store *s, uint32_t *pgno)
{
	struct errmsg em = {0};
	struct pin_slot *pin;

	*pgno = store_next_damaged(s, *pgno);
	if (*pgno == 0 || (pin = snapshots_slot_acquire(&s->snapshots)) == NULL)
		return false;
	if (repair_both(s, *pgno, pin)) {
		if (store_checkpoint(s, 0, &em) == DB_OK)
			repair_both(s, *pgno, pin);
		else
			log_warn("store: %s", em.text);
	}
	snapshots_slot_release(pin);
	return true;
}
