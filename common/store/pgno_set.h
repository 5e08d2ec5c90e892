/*
 * pgno_set.h - a set of page numbers, as a sparse bitmap and a list of the members.
 *
 * Adding and testing take constant time. Clearing and iterating take time in proportion to the members, whatever the
 * size of the database. One thread at a time.
 */
#ifndef GRIZZLY_COMMON_STORE_PGNO_SET_H
#define GRIZZLY_COMMON_STORE_PGNO_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

/* All zero at first. */
struct pgno_set {
	uint32_t *pages; /* in the order of their addition, until pgno_set_sort() */
	size_t count, capacity;
	uint8_t **blocks; /* of the bitmap; NULL for a block that has never had a member */
	size_t block_count, block_capacity;
};

void pgno_set_fini(struct pgno_set *set);
void pgno_set_clear(struct pgno_set *set); /* keeps the memory */

/* Adding a member again does nothing. Returns false if memory is short. */
bool pgno_set_add(struct pgno_set *set, uint32_t pgno) MUST_CHECK;
bool pgno_set_has(const struct pgno_set *set, uint32_t pgno);

void pgno_set_sort(struct pgno_set *set);
/* The position of a member in a sorted set. */
size_t pgno_set_rank(const struct pgno_set *set, uint32_t pgno);

#endif
