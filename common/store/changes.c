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
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/wal/page_delta.h"

struct wal_record store_next_record(struct store *s, enum wal_type type)
{
	return (struct wal_record){
	    .type = type,
	    .lsn = s->applied.pos.lsn + 1,
	    .term = s->term,
	    .time_us = record_clock_next(&s->clock, s->applied.time_us, clock_wall_us(), clock_mono_us()),
	    .db_size_pages = s->applied.db_size_pages,
	    .db_checksum = s->applied.db_checksum,
	    .prev_checksum = wal_last_checksum(s->wal)};
}

struct change *change_create(struct store *s, const struct wal_record *r)
{
	struct change *c;

	if (!sums_reserve(&s->sums, r->db_size_pages) || !page_index_reserve(&s->index, r->db_size_pages))
		return NULL;
	c = calloc(1, sizeof(*c) + r->page_count * sizeof(c->versions[0]));
	if (c != NULL)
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
	const uint64_t visible = store_visible_lsn(s), durable = wal_durable_lsn(s->wal);
	const uint64_t oldest = snapshots_oldest_lsn(&s->snapshots), lsn = MIN(visible, MIN(durable, oldest));
	/* snapshots_pin() may show an outdated LSN for a moment, at which nobody reads. */
	return s->recycled != NULL && s->recycled->after.pos.lsn > lsn ? s->recycled->after.pos.lsn : lsn;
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
	for (c = s->recycled == NULL ? s->first : s->recycled->next; c != NULL && c->after.pos.lsn <= settled_lsn;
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
	return store_page_hash(s, pgno, page_index_find(&s->index, pgno, UINT64_MAX));
}

const uint8_t *store_page_before(struct store *s, uint32_t pgno)
{
	const uint8_t *page;

	if (pgno > s->applied.db_size_pages)
		return checksum_zero_page();
	page = store_checked_page(s, pgno, UINT64_MAX, CHECK_UNNOTED);
	if (page == NULL)
		store_mark_damaged(s, pgno, page_index_find(&s->index, pgno, UINT64_MAX));
	return page;
}

struct snapshot_header store_state_after(const struct store *s, const struct change *c)
{
	const struct meta *m = &s->meta;

	if (c != NULL)
		return c->after;
	return (struct snapshot_header){m->checkpoint, m->record_checksum, m->db_checksum, m->db_size_pages,
					m->time_us};
}

struct change *store_find_change(const struct store *s, uint64_t lsn)
{
	struct change *c = s->first;

	while (c != NULL && c->after.pos.lsn != lsn)
		c = c->next;
	return c;
}

enum db_err change_read(struct store *s, struct change *c, const struct wal_record *r, struct errmsg *em)
{
	struct version *v = c->versions;
	struct wal_pages pages;
	struct wal_page page;
	uint8_t *image;
	enum db_err err;

	store_recycle_images(s);
	change_point_into_log(c, r);
	for (wal_pages_begin(&pages, r); wal_pages_next(&pages, &page); v++) {
		v->hash = page.image != NULL ? checksum_page(page.pgno, page.image) : page.hash;
		if (page.image != NULL)
			continue;
		err = images_take(s->images, &image, &v->image_chunk, em);
		if (err != DB_OK)
			return err;
		if (page.pgno > s->applied.db_size_pages || !checksum_copy(image, store_page(s, page.pgno, UINT64_MAX)))
			memset(image, 0, WAL_PAGE_SIZE);
		page_delta_apply(image, page.delta, page.delta_len);
		v->data = image;
	}
	return DB_OK;
}

void change_index(struct store *s, struct change *c, const struct wal_record *r)
{
	c->after =
	    (struct snapshot_header){{r->term, r->lsn}, r->checksum, r->db_checksum, r->db_size_pages, r->time_us};
	for (uint32_t i = 0; i < c->version_count; i++) {
		c->versions[i].lsn = c->after.pos.lsn;
		page_index_push(&s->index, &c->versions[i]);
	}
	pthread_mutex_lock(&s->lock);
	assert(c->after.pos.lsn == s->applied.pos.lsn + 1);
	record_clock_note(&s->clock, s->applied.time_us, c->after.time_us, clock_mono_us());
	if (r->type == WAL_PAGES)
		s->changed_us = r->time_us;
	s->log_bytes += WAL_RECORD_HEADER_SIZE + r->payload_len;
	s->page_bytes += wal_record_size(c->version_count);
	c->log_bytes_end = s->log_bytes;
	c->page_bytes_end = s->page_bytes;
	if (s->last == NULL)
		s->first = c;
	else
		s->last->next = c;
	s->last = c;
	s->applied = c->after;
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
		if (batch->after.pos.lsn < lsn)
			lsn = batch->after.pos.lsn;
	return lsn;
}
