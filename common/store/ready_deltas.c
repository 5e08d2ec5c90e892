/* ready_deltas.c - see ready_deltas.h. */
#include "common/store/ready_deltas.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/store/checksum.h"
#include "common/wal/page_delta.h"

bool ready_deltas_add(struct ready_deltas *d, uint32_t pgno, const uint8_t *old, const uint8_t *page)
{
	struct ready_delta item = {.pgno = pgno, .at = d->bytes.len};
	uint8_t delta[PAGE_DELTA_MAX];

	assert(d->count == 0 || d->items[d->count - 1].pgno < pgno);
	if (d->count == READY_DELTAS_MAX)
		return false;
	if (!page_delta_make(old, page, delta, &item.len))
		return true;
	buf_put(&d->bytes, delta, item.len);
	if (d->bytes.failed || !ARRAY_RESERVE(d->items, d->capacity, d->count + 1) ||
	    images_take(d->images, &item.image, &item.image_chunk, NULL) != DB_OK)
		return false;
	memcpy(item.image, page, WAL_PAGE_SIZE);
	item.old_hash = checksum_page(pgno, old);
	d->items[d->count++] = item;
	return true;
}

bool ready_deltas_take(struct ready_deltas *d, uint32_t pgno, uint64_t old_hash, const uint8_t *page,
		       struct ready_delta *out)
{
	struct ready_delta *item =
	    d->count > 0 ? bsearch(&pgno, d->items, d->count, sizeof(*d->items), compare_u32) : NULL;

	if (item == NULL || item->image == NULL || item->old_hash != old_hash ||
	    memcmp(item->image, page, WAL_PAGE_SIZE) != 0)
		return false;
	*out = *item;
	item->image = NULL;
	return true;
}

void ready_deltas_fini(struct ready_deltas *d)
{
	for (size_t i = 0; i < d->count; i++)
		if (d->items[i].image != NULL)
			images_give_back(d->images, d->items[i].image, d->items[i].image_chunk);
	free(d->items);
	buf_fini(&d->bytes);
	*d = (struct ready_deltas){0};
}
