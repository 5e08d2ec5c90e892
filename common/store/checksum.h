/*
 * checksum.h - the database checksum: XOR over all pages of a hash of (page number, page bytes).
 *
 * XOR makes it incremental: a record that replaces a page takes the old page's hash out and puts the new one's in. A
 * page of zeros counts as 0, so the lock-byte page (which SQLite never writes) and a page not yet written count for
 * nothing. Any thread.
 */
#ifndef GRIZZLY_COMMON_STORE_CHECKSUM_H
#define GRIZZLY_COMMON_STORE_CHECKSUM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/wal/record.h"

/* SQLite keeps the page that holds byte 2^30 free for file locks: it is never written and never read. */
#define LOCK_BYTE_PGNO ((uint32_t)(((uint64_t)1 << 30) / WAL_PAGE_SIZE) + 1)

/* page: WAL_PAGE_SIZE bytes. XXH3_64 seeded with the page number; 0 for a page of zeros. */
uint64_t checksum_page(uint32_t pgno, const uint8_t *page);

/* The share of count consecutive pages in the database checksum. */
uint64_t checksum_pages(uint32_t first_pgno, const uint8_t *pages, size_t count);
/* Whether page has this checksum. page may lie in a mapping: if the disk does not deliver it, the result is false. */
bool checksum_verify(uint32_t pgno, const uint8_t *page, uint64_t hash);
/* Copies such a page. False: the disk did not deliver it. */
bool checksum_copy(uint8_t *out, const uint8_t *page);

/* A page of zeros that lives as long as the process. */
const uint8_t *checksum_zero_page(void);

#endif
