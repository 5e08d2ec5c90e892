/*
 * snapshot_source.c - see snapshot_copy.h: the sending half of a snapshot's copy.
 *
 * The list of changes behind the pinned LSN stands as long as the pin does: no checkpoint passes it.
 */
#include "common/store/snapshot_copy.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/store/store_internal.h"

struct snapshot_source {
	struct store *s;
	struct pin_slot *pin;
	struct snapshot_header header;
};

/* The record at the pinned LSN: its change is in the list, unless a checkpoint has reached just it. */
void snapshot_source_go_back(struct snapshot_source *src, uint64_t lsn)
{
	struct store *s = src->s;

	pthread_mutex_lock(&s->lock);
	assert(s->meta.checkpoint.lsn <= lsn); /* our pin */
	src->header = store_state_after(s, s->meta.checkpoint.lsn == lsn ? NULL : store_find_change(s, lsn));
	assert(src->header.pos.lsn == lsn);
	pthread_mutex_unlock(&s->lock);
}

enum db_err snapshot_source_open(struct snapshot_source **out, struct store *s, struct errmsg *em)
{
	struct snapshot_source *src = calloc(1, sizeof(*src));
	struct snapshot pinned;

	*out = NULL;
	if (src != NULL)
		src->pin = snapshots_slot_acquire(&s->snapshots);
	if (src == NULL || src->pin == NULL) {
		free(src);
		return errmsg_set(em, DB_NOMEM, "no memory for a snapshot");
	}
	src->s = s;
	pinned = snapshots_pin(&s->snapshots, src->pin);
	snapshot_source_go_back(src, pinned.lsn);
	*out = src;
	return DB_OK;
}

void snapshot_source_close(struct snapshot_source *src)
{
	if (src == NULL)
		return;
	snapshots_slot_release(src->pin);
	free(src);
}

const struct snapshot_header *snapshot_source_header(const struct snapshot_source *src)
{
	return &src->header;
}

const uint8_t *snapshot_source_page(const struct snapshot_source *src, uint32_t pgno)
{
	const uint64_t lsn = src->header.pos.lsn;
	const uint8_t *page;
	uint8_t copy[WAL_PAGE_SIZE];

	assert(pgno >= 1 && pgno <= src->header.db_size_pages);
	page = store_checked_page(src->s, pgno, lsn, CHECK_UNNOTED);
	if (page == NULL && store_repair_page(src->s, pgno, page_index_find(&src->s->index, pgno, lsn), copy))
		page = store_checked_page(src->s, pgno, lsn, CHECK_UNNOTED);
	return page;
}

bool snapshot_source_copy(const struct snapshot_source *src, uint32_t pgno, uint64_t hash, uint8_t *out)
{
	return pgno <= src->header.db_size_pages && checksum_copy(out, store_page(src->s, pgno, src->header.pos.lsn)) &&
	       checksum_page(pgno, out) == hash;
}

void snapshot_source_renew(struct snapshot_source *src)
{
	snapshots_pin_memory(&src->s->snapshots, src->pin); /* the LSN stays pinned */
}

uint64_t snapshot_source_hash(const struct snapshot_source *src, uint32_t pgno)
{
	return store_page_hash(src->s, pgno, page_index_find(&src->s->index, pgno, src->header.pos.lsn));
}

enum db_err snapshot_source_move(struct snapshot_source *src, uint32_t pages, uint8_t *changed, struct errmsg *em)
{
	struct pin_slot *pin = snapshots_slot_acquire(&src->s->snapshots);
	const struct change *c;
	struct snapshot pinned;

	if (pin == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for a snapshot");
	pinned = snapshots_pin(&src->s->snapshots, pin);
	if (pinned.lsn > src->header.pos.lsn) {
		pthread_mutex_lock(&src->s->lock);
		c = store_find_change(src->s, src->header.pos.lsn + 1);
		pthread_mutex_unlock(&src->s->lock); /* after the pinned LSN, the list can be followed without it */
		for (; c != NULL; c = c->after.pos.lsn < pinned.lsn ? c->next : NULL) {
			for (const struct version *v = c->versions; v < c->versions + c->version_count; v++)
				if (v->pgno <= pages)
					changed[(v->pgno - 1) / NBBY] |= (uint8_t)(1u << ((v->pgno - 1) % NBBY));
			src->header = c->after;
		}
	}
	snapshots_slot_release(src->pin);
	src->pin = pin;
	return DB_OK;
}
