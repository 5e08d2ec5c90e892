/*
 * sums.h - the checksum of each page of main.db, in memory and in the file main.sums.
 *
 * The file has mix(checksum_page()) + n for page n at byte 8 * (n - 1), little-endian, and no header: its entries are
 * proved by the database checksum (proof.c). That is an XOR, so without the mixing (sums.c) it would miss swapped
 * entries, and the same bit flipped in two.
 *
 * Only the copy in memory is used while the store is open, so a damaged file is simply made again.
 *
 * Entries are atomic; any thread may read them. reserve: the store's owner. load, save: under checkpoint_lock.
 */
#ifndef GRIZZLY_COMMON_STORE_SUMS_H
#define GRIZZLY_COMMON_STORE_SUMS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/store/page_index.h"

#define SUMS_LEAF_PAGES  ((uint32_t)1 << 14)
#define SUMS_BLOCK_PAGES 512u /* entries in 4 KiB of the file */

struct sums_leaf {
	_Atomic uint64_t hash[SUMS_LEAF_PAGES];
	_Atomic uint32_t checked[SUMS_LEAF_PAGES]; /* when a query last verified the page: see repair.c */
	_Atomic uint8_t damage[SUMS_LEAF_PAGES];   /* likewise; these bytes take no memory while they are 0 */
};

/* All zero at first. */
struct sums {
	struct sums_leaf *_Atomic leaves[PAGE_INDEX_PGNO_MAX / SUMS_LEAF_PAGES];
};

/* A field of a page that was reserved. */
#define SUMS_AT(sums, field, pgno)                                                                                     \
	(&atomic_load_explicit(&(sums)->leaves[((pgno)-1) / SUMS_LEAF_PAGES], memory_order_acquire)                    \
	      ->field[((pgno)-1) % SUMS_LEAF_PAGES])

static inline uint64_t sums_get(const struct sums *s, uint32_t pgno)
{
	return atomic_load_explicit(SUMS_AT(s, hash, pgno), memory_order_relaxed);
}

static inline void sums_set(struct sums *s, uint32_t pgno, uint64_t hash)
{
	atomic_store_explicit(SUMS_AT(s, hash, pgno), hash, memory_order_relaxed);
}

void sums_fini(struct sums *s);
/* Makes room for the pages up to size_pages; new entries are 0. False: out of memory. */
bool sums_reserve(struct sums *s, uint32_t size_pages);
bool sums_has(const struct sums *s, uint32_t pgno); /* whether it was reserved */

/* Reads up to size_pages entries from dir. False: the file is missing, unreadable or shorter. */
bool sums_load(struct sums *s, const char *dir, uint32_t size_pages);

/* Writes the file of a database of size_pages, durably. blocks: one flag for each SUMS_BLOCK_PAGES entries, true if they
 * have changed; NULL: all have. DB_FULL, DB_IO. */
enum db_err sums_save(struct sums *s, const char *dir, uint32_t size_pages, const bool *blocks, struct errmsg *em);

#endif
