/*
 * free_list.h - reads and rebuilds SQLite's list of free pages. Pure, and safe on any bytes.
 *
 * The list is a chain of trunk pages, each of which has the numbers of some leaf pages. The bytes of a leaf mean
 * nothing: SQLite need not write a page that it frees, and does not read one that it allocates.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_FREE_LIST_H
#define GRIZZLY_COMMON_STORE_ADOPTION_FREE_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/store/adoption/db_view.h"

struct free_list {
	uint32_t first_trunk; /* 0 if the list is empty */
	uint32_t page_count;  /* trunks and leaves */
};

/* The trunk pages that must be written. All zero at first. */
struct new_trunks {
	uint32_t *pgnos;
	uint8_t *images; /* one page for each */
	size_t count;
};

struct free_list free_list_of(const struct db_view *v);

/* Moves whole trunks with their leaves from the front of the list into a set, until the set has at least `wanted` pages
 * or the list is empty. */
bool free_list_take(struct free_list *list, const struct db_view *v, size_t wanted, struct pgno_set *pages,
		    struct refusal *why) MUST_CHECK;
/* Fills an empty set with all free pages. */
bool free_list_collect(const struct db_view *v, struct pgno_set *pages, struct refusal *why) MUST_CHECK;

/* Puts a sorted set of pages at the front of the list, the lowest first. */
bool free_list_prepend(struct free_list *list, struct page_format format, const struct pgno_set *pages,
		       struct new_trunks *trunks, struct refusal *why) MUST_CHECK;
void new_trunks_fini(struct new_trunks *trunks);

#endif
