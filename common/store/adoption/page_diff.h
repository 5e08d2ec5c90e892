/*
 * page_diff.h - classifies the pages that a transaction has changed, and checks their pointers. Pure, and safe on any
 * bytes.
 *
 * In a sound database, exactly one pointer leads to each page in use, and none to a free page. The transaction keeps
 * that true if the pointers that it adds lead exactly to the pages that it allocates, and those that it removes lead
 * exactly to the pages that it frees. Checking this needs only the changed pages. It also shows that the parser has
 * found every pointer that a relocation must rewrite.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_PAGE_DIFF_H
#define GRIZZLY_COMMON_STORE_ADOPTION_PAGE_DIFF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/store/adoption/db_view.h"
#include "common/store/adoption/schema_roots.h"

/* A transaction, as its pages show it. */
struct page_txn {
	const struct db_view *before, *after;
	const struct pgno_set *written; /* includes every page whose bytes differ */
	const struct pgno_set *read;
	uint32_t exempt_root; /* as in adoption_options */
};

/* All zero at first. */
struct page_diff {
	struct pgno_set allocated; /* in use only after the transaction; sorted */
	struct pgno_set freed;     /* in use only before it */
	struct pgno_set modified;  /* in use before and after it, with other bytes; sorted; always has page 1 */
	struct pgno_set referrers; /* the allocated and modified pages that point to an allocated page */
	/* The pages in use before the transaction that it has read, written or freed, and those of the schema. Page 1
	 * is left out, because every commit changes it. */
	struct pgno_set dependencies;
	struct schema_roots schema; /* after the transaction */
};

bool page_diff_compute(struct page_diff *d, const struct page_txn *txn, struct refusal *why) MUST_CHECK;
/* Whether the page is allocated or modified. Only these pages are adopted. */
bool page_diff_has_image(const struct page_diff *d, uint32_t pgno);
void page_diff_fini(struct page_diff *d);

#endif
