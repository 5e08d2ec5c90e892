/*
 * relocation.h - moves a transaction's pages from its snapshot onto a later state of the database, the tip. Pure, and
 * safe on any bytes.
 *
 * The caller has checked that page 1 and the transaction's dependencies are the same in both. The new database is then
 * the tip, with the transaction's pages under their new numbers, and with the new trunks.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_RELOCATION_H
#define GRIZZLY_COMMON_STORE_ADOPTION_RELOCATION_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/adoption/free_list.h"
#include "common/store/adoption/page_diff.h"

struct relocation {
	/* The input. */
	const struct page_diff *diff;
	const struct db_view *after, *tip;
	/* Returns the same address as after->read(), for an allocated or modified page. It gets after->arg. */
	uint8_t *(*edit)(void *arg, uint32_t pgno);

	/* The result, all zero at first. */
	struct pgno_set numbers; /* numbers.pages[i] replaces diff->allocated.pages[i]. */
	struct new_trunks trunks;
	struct free_list free_list;
	uint32_t size_pages;
};

/* Chooses the numbers, rewrites the pointers and the header in place, and checks the result. After a refusal, the
 * transaction's pages are unusable. */
bool relocation_run(struct relocation *r, struct refusal *why) MUST_CHECK;
/* The new number of a page. Only allocated pages move. */
uint32_t relocation_new_pgno(const struct relocation *r, uint32_t pgno);
void relocation_fini(struct relocation *r);

#endif
