/* free_list.c - see free_list.h. */
#include "common/store/adoption/free_list.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Offsets in a trunk. */
#define NEXT_TRUNK_AT 0u
#define LEAF_COUNT_AT 4u
#define LEAVES_AT     8u

#define UNUSED_LEAF_SLOTS 6u /* SQLite leaves these empty, because versions before 3.6.0 reject a fuller trunk. */

static uint32_t leaf_slots(struct page_format format)
{
	return (page_format_usable_size(format) - LEAVES_AT) / PGNO_BYTES;
}

struct free_list free_list_of(const struct db_view *v)
{
	return (struct free_list){.first_trunk = load_u32be(v->first + DB_HEADER_FIRST_TRUNK),
				  .page_count = load_u32be(v->first + DB_HEADER_FREE_PAGES)};
}

static bool take_page(const struct db_view *v, uint32_t pgno, struct pgno_set *pages, struct refusal *why)
{
	return db_view_check_pointer(v, pgno, why) && collect_page_once(pages, pgno, why);
}

static bool take_trunk(struct free_list *list, const struct db_view *v, struct pgno_set *pages, struct refusal *why)
{
	const uint8_t *trunk = db_view_page(v, list->first_trunk, why);
	uint32_t leaf_count;

	if (trunk == NULL || !take_page(v, list->first_trunk, pages, why))
		return false;
	leaf_count = load_u32be(trunk + LEAF_COUNT_AT);
	if (leaf_count > leaf_slots(v->format) || leaf_count >= list->page_count)
		return refuse(why, ADOPTION_BAD_STRUCTURE, "the free list has too many pages in trunk %u",
			      list->first_trunk);
	for (uint32_t i = 0; i < leaf_count; i++)
		if (!take_page(v, load_u32be(trunk + LEAVES_AT + i * PGNO_BYTES), pages, why))
			return false;
	list->first_trunk = load_u32be(trunk + NEXT_TRUNK_AT);
	list->page_count -= leaf_count + 1;
	return true;
}

bool free_list_take(struct free_list *list, const struct db_view *v, size_t wanted, struct pgno_set *pages,
		    struct refusal *why)
{
	while (list->first_trunk != 0 && pages->count < wanted)
		if (!take_trunk(list, v, pages, why))
			return false;
	if ((list->first_trunk == 0) != (list->page_count == 0))
		return refuse(why, ADOPTION_BAD_STRUCTURE,
			      "the free list does not have the length that the header says");
	return true;
}

bool free_list_collect(const struct db_view *v, struct pgno_set *pages, struct refusal *why)
{
	struct free_list list = free_list_of(v);

	return free_list_take(&list, v, SIZE_MAX, pages, why);
}

/* The last of the pages becomes the trunk, because SQLite allocates a trunk after its leaves. */
static void prepend_trunk(struct free_list *list, const uint32_t *pages, uint32_t count, uint8_t *image)
{
	const uint32_t leaf_count = count - 1;

	store_u32be(image + NEXT_TRUNK_AT, list->first_trunk);
	store_u32be(image + LEAF_COUNT_AT, leaf_count);
	for (uint32_t i = 0; i < leaf_count; i++)
		store_u32be(image + LEAVES_AT + i * PGNO_BYTES, pages[i]);
	list->first_trunk = pages[leaf_count];
	list->page_count += count;
}

bool free_list_prepend(struct free_list *list, struct page_format format, const struct pgno_set *pages,
		       struct new_trunks *trunks, struct refusal *why)
{
	const size_t pages_per_trunk = 1 + leaf_slots(format) - UNUSED_LEAF_SLOTS;
	const size_t trunk_count = howmany(pages->count, pages_per_trunk);

	assert(trunks->count == 0);
	if (trunk_count == 0)
		return true;
	trunks->pgnos = calloc(trunk_count, sizeof(*trunks->pgnos));
	trunks->images = calloc(trunk_count, format.page_size);
	if (trunks->pgnos == NULL || trunks->images == NULL)
		return refuse_for_memory(why);
	/* Only the trunk that ends up first can have room left, and SQLite adds leaves only to that one. */
	for (size_t left = pages->count; left > 0; trunks->count++) {
		const size_t count = MIN(left, pages_per_trunk);

		left -= count;
		prepend_trunk(list, pages->pages + left, (uint32_t)count,
			      trunks->images + trunks->count * format.page_size);
		trunks->pgnos[trunks->count] = list->first_trunk;
	}
	return true;
}

void new_trunks_fini(struct new_trunks *trunks)
{
	free(trunks->pgnos);
	free(trunks->images);
	*trunks = (struct new_trunks){0};
}
