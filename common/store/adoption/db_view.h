/*
 * db_view.h - one state of an SQLite database, as the pure parts of an adoption read it.
 *
 * The caller supplies the pages, so these parts know nothing about the store, and work with every page size.
 */
#ifndef GRIZZLY_COMMON_STORE_ADOPTION_DB_VIEW_H
#define GRIZZLY_COMMON_STORE_ADOPTION_DB_VIEW_H

#include <stdbool.h>
#include <stdint.h>

#include "common/store/adoption/refusal.h"
#include "common/store/db_header.h"

/* An overflow page begins with a page number. Up to this size its first byte is therefore 0 or 1, which tells it from a
 * b-tree page. With pages of 4 KiB, the limit is 128 GiB. */
#define DB_VIEW_PAGES_MAX ((1u << 25) - 1)

#define PGNO_BYTES 4u

struct page_format {
	uint32_t page_size;      /* a power of two from 512 to 65536 */
	uint32_t reserved_bytes; /* at the end of each page */
};

struct db_view {
	struct page_format format;
	uint32_t size_pages;
	/* Returns a page from 1 to size_pages, which must stay at its address. NULL means that it is damaged. */
	const uint8_t *(*read)(void *arg, uint32_t pgno);
	void *arg;
	const uint8_t *first; /* page 1, set by db_view_open() */
};

static inline uint32_t page_format_usable_size(struct page_format format)
{
	return format.page_size - format.reserved_bytes;
}

/* SQLite never uses the page that begins at 1 GiB. */
static inline uint32_t page_format_lock_byte_pgno(struct page_format format)
{
	return (1u << 30) / format.page_size + 1;
}

/* Reads page 1. Refuses a database that differs from its description in the view, or that cannot be adopted. */
bool db_view_open(struct db_view *v, struct refusal *why) MUST_CHECK;

/* Checks that a pointer may lead to this page. None leads to page 1. */
bool db_view_check_pointer(const struct db_view *v, uint32_t pgno, struct refusal *why) MUST_CHECK;
const uint8_t *db_view_page(const struct db_view *v, uint32_t pgno, struct refusal *why);

/* Whether page 1 is the same in both, apart from the counters, the size and the free list. */
bool db_view_has_same_first_page(const struct db_view *a, const struct db_view *b);

#endif
