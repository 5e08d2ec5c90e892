/*
 * changes.c - the records after the checkpoint, their page versions, and the way these leave memory.
 *
 * A change is made by the owner (seal, apply, recovery), stands in the list first..last while its versions are in the
 * page index, and goes to limbo when a checkpoint has copied them to the base file or store_cut() has removed the
 * record. Limbo is freed in batches, by the checkpointer, once nobody who was pinned at the time is left.
 */
#include "common/store/store_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/wal/page_delta.h"

uint64_t store_record_time_us(struct store *s)
{
	return record_clock_next(&s->clock, s->applied.time_us, clock_wall_us(), clock_mono_us());
}

struct change *change_create(const struct wal_record *r)
{
	struct change *c = calloc(1, sizeof(*c) + r->page_count * sizeof(c->versions[0]));

	if (c == NULL)
		return NULL;
	c->pos.term = r->term;
	c->pos.lsn = r->lsn;
	c->checksum = r->checksum;
	c->db_checksum = r->db_checksum;
	c->time_us = r->time_us;
	c->db_size_pages = r->db_size_pages;
	c->version_count = r->page_count;
	return c;
}

static void give_image_back(struct store *s, struct version *v)
{
	if (v->image_chunk == 0)
		return;
	images_give_back(s->images, (uint8_t *)(uintptr_t)v->data, v->image_chunk);
	v->image_chunk = 0;
}

void change_free(struct store *s, struct change *c)
{
	uint32_t i;

	if (c == NULL)
		return;
	for (i = 0; i < c->version_count; i++)
		give_image_back(s, &c->versions[i]);
	free(c);
}

uint64_t store_settled_lsn(struct store *s)
{
	uint64_t lsn = store_visible_lsn(s), durable = wal_durable_lsn(s->wal),
		 oldest = snapshots_oldest_lsn(&s->snapshots);

	if (durable < lsn)
		lsn = durable;
	return oldest < lsn ? oldest : lsn;
}

void store_recycle_images(struct store *s)
{
	const struct change *c;
	struct version *older;
	uint64_t settled_lsn;
	uint32_t i;

	if (pthread_mutex_trylock(&s->checkpoint_lock) != 0)
		return; /* a checkpoint may be writing just these images */
	settled_lsn = store_settled_lsn(s);
	for (c = s->recycled == NULL ? s->first : s->recycled->next; c != NULL && c->pos.lsn <= settled_lsn;
	     c = c->next) {
		for (i = 0; i < c->version_count; i++) {
			older = atomic_load(&c->versions[i].older);
			if (older != NULL)
				give_image_back(s, older);
		}
		s->recycled = c;
	}
	pthread_mutex_unlock(&s->checkpoint_lock);
}

enum db_err change_reserve(struct store *s, const struct change *c)
{
	uint32_t pgno;

	if (!sums_reserve(s->sums, c->db_size_pages))
		return DB_NOMEM;
	/* Pages ascend to db_size_pages at most; a leaf covers thousands of them. */
	for (pgno = 1; pgno <= c->db_size_pages; pgno += PAGE_INDEX_LEAF_PAGES)
		if (page_index_reserve(s->index, pgno) != DB_OK)
			return DB_NOMEM;
	return page_index_reserve(s->index, c->db_size_pages == 0 ? 1 : c->db_size_pages);
}

void change_point_into_log(struct change *c, const struct wal_record *r)
{
	struct wal_pages pages;
	struct wal_page page;
	struct version *v = c->versions;

	for (wal_pages_begin(&pages, r); wal_pages_next(&pages, &page); v++) {
		v->pgno = page.pgno;
		v->delta = page.delta;
		v->delta_len = (uint32_t)page.delta_len;
		if (page.image != NULL)
			v->data = page.image;
	}
}

uint64_t store_hash_before(struct store *s, uint32_t pgno)
{
	if (pgno > s->applied.db_size_pages)
		return 0;
	return store_page_hash(s, pgno, page_index_find(s->index, pgno, UINT64_MAX));
}

const uint8_t *store_page_before(struct store *s, uint32_t pgno)
{
	const uint8_t *page;

	if (pgno > s->applied.db_size_pages)
		return checksum_zero_page();
	page = store_checked_page(s, pgno, UINT64_MAX, CHECK_UNNOTED);
	if (page == NULL)
		store_mark_damaged(s, pgno, page_index_find(s->index, pgno, UINT64_MAX));
	return page;
}

struct applied store_state_after(const struct store *s, const struct change *c)
{
	const struct meta *m = &s->meta;

	if (c == NULL)
		return (struct applied){m->checkpoint.lsn, m->db_checksum, m->time_us, m->db_size_pages};
	return (struct applied){c->pos.lsn, c->db_checksum, c->time_us, c->db_size_pages};
}

/* Makes the image of a page that r holds as a delta. */
static enum db_err make_image(struct store *s, struct version *v, const struct wal_page *page, struct errmsg *em)
{
	uint8_t *image;
	enum db_err err = images_take(s->images, &image, &v->image_chunk, em);

	if (err != DB_OK)
		return err;
	if (page->pgno > s->applied.db_size_pages || !checksum_copy(image, store_page(s, page->pgno, UINT64_MAX)))
		memset(image, 0, WAL_PAGE_SIZE);
	page_delta_apply(image, page->delta, page->delta_len);
	v->data = image;
	v->hash = page->hash;
	return DB_OK;
}

enum db_err change_read(struct store *s, struct change *c, const struct wal_record *r, struct errmsg *em)
{
	struct wal_pages pages;
	struct wal_page page;
	enum db_err err = DB_OK;
	struct version *v = c->versions;

	store_recycle_images(s);
	change_point_into_log(c, r);
	for (wal_pages_begin(&pages, r); err == DB_OK && wal_pages_next(&pages, &page); v++)
		if (page.image == NULL)
			err = make_image(s, v, &page, em);
		else
			v->hash = checksum_page(page.pgno, page.image);
	return err;
}

void change_index(struct store *s, struct change *c, const struct wal_record *r)
{
	uint32_t i;

	for (i = 0; i < c->version_count; i++) {
		c->versions[i].lsn = c->pos.lsn;
		page_index_push(s->index, &c->versions[i]);
	}
	pthread_mutex_lock(&s->lock);
	assert(c->pos.lsn == s->applied.lsn + 1);
	record_clock_note(&s->clock, s->applied.time_us, c->time_us, clock_mono_us());
	s->log_bytes += WAL_RECORD_HEADER_SIZE + r->payload_len;
	s->page_bytes += wal_record_size(c->version_count);
	c->log_bytes_end = s->log_bytes;
	c->page_bytes_end = s->page_bytes;
	if (s->last == NULL)
		s->first = c;
	else
		s->last->next = c;
	s->last = c;
	s->applied.lsn = c->pos.lsn;
	s->applied.db_checksum = c->db_checksum;
	s->applied.time_us = c->time_us;
	s->applied.db_size_pages = c->db_size_pages;
	pthread_mutex_unlock(&s->lock);
}

void limbo_add(struct store *s, struct change *first)
{
	first->limbo_next = NULL;
	first->limbo_epoch = snapshots_retire(&s->snapshots);
	if (s->limbo_last == NULL)
		s->limbo_first = first;
	else
		s->limbo_last->limbo_next = first;
	s->limbo_last = first;
}

void limbo_reclaim(struct store *s)
{
	struct change *batch, *next;

	while ((batch = s->limbo_first) != NULL && snapshots_drained(&s->snapshots, batch->limbo_epoch)) {
		s->limbo_first = batch->limbo_next;
		if (s->limbo_first == NULL)
			s->limbo_last = NULL;
		for (; batch != NULL; batch = next) {
			next = batch->next;
			change_free(s, batch);
		}
	}
}

uint64_t limbo_min_lsn(const struct store *s)
{
	const struct change *batch;
	uint64_t lsn = UINT64_MAX;

	for (batch = s->limbo_first; batch != NULL; batch = batch->limbo_next)
		if (batch->pos.lsn < lsn)
			lsn = batch->pos.lsn;
	return lsn;
}
