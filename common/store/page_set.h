/*
 * page_set.h - a set of page numbers, as a sparse bitmap and a list of the members.
 *
 * Adding and testing take constant time. Clearing and iterating take time in proportion to the members, whatever the
 * size of the database. One thread at a time.
 */
#ifndef GRIZZLY_COMMON_STORE_PAGE_SET_H
#define GRIZZLY_COMMON_STORE_PAGE_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

/* All zero at first. */
struct page_set {
	uint32_t *pages; /* in the order of their addition, until page_set_sort() */
	size_t count, capacity;
	uint8_t **blocks; /* of the bitmap; NULL for a block that has never had a member */
	size_t block_count, block_capacity;
};

void page_set_fini(struct page_set *set);
void page_set_clear(struct page_set *set); /* keeps the memory */

/* Adding a member again does nothing. Returns false if memory is short. */
bool page_set_add(struct page_set *set, uint32_t pgno) MUST_CHECK;
bool page_set_has(const struct page_set *set, uint32_t pgno);

void page_set_sort(struct page_set *set);
/* The position of a member in a sorted set. */
size_t page_set_rank(const struct page_set *set, uint32_t pgno);

#endif
