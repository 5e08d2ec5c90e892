/* pgno_set.c - see pgno_set.h. */
#include "common/store/pgno_set.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"

#define BLOCK_PAGES 8192u

void pgno_set_fini(struct pgno_set *set)
{
	for (size_t i = 0; i < set->block_count; i++)
		free(set->blocks[i]);
	free(set->blocks);
	free(set->pages);
	*set = (struct pgno_set){0};
}

static uint8_t *byte_of(const struct pgno_set *set, uint32_t pgno)
{
	return &set->blocks[pgno / BLOCK_PAGES][pgno % BLOCK_PAGES / 8];
}

static uint8_t bit_of(uint32_t pgno)
{
	return (uint8_t)(1u << pgno % 8);
}

void pgno_set_clear(struct pgno_set *set)
{
	for (size_t i = 0; i < set->count; i++)
		*byte_of(set, set->pages[i]) = 0;
	set->count = 0;
}

bool pgno_set_has(const struct pgno_set *set, uint32_t pgno)
{
	const size_t block = pgno / BLOCK_PAGES;

	return block < set->block_count && set->blocks[block] != NULL && (*byte_of(set, pgno) & bit_of(pgno)) != 0;
}

static bool reserve_block(struct pgno_set *set, size_t block)
{
	if (!ARRAY_RESERVE(set->blocks, set->block_capacity, block + 1))
		return false;
	while (set->block_count <= block)
		set->blocks[set->block_count++] = NULL;
	if (set->blocks[block] == NULL)
		set->blocks[block] = calloc(BLOCK_PAGES / 8, 1);
	return set->blocks[block] != NULL;
}

bool pgno_set_add(struct pgno_set *set, uint32_t pgno)
{
	if (pgno_set_has(set, pgno))
		return true;
	if (!reserve_block(set, pgno / BLOCK_PAGES) || !ARRAY_RESERVE(set->pages, set->capacity, set->count + 1))
		return false;
	*byte_of(set, pgno) |= bit_of(pgno);
	set->pages[set->count++] = pgno;
	return true;
}

void pgno_set_sort(struct pgno_set *set)
{
	if (set->count > 1)
		qsort(set->pages, set->count, sizeof(*set->pages), compare_u32);
}

size_t pgno_set_rank(const struct pgno_set *set, uint32_t pgno)
{
	const uint32_t *member = bsearch(&pgno, set->pages, set->count, sizeof(*set->pages), compare_u32);

	assert(member != NULL);
	return (size_t)(member - set->pages);
}
