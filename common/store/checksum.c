/* checksum.c - see checksum.h. */
#include "common/store/checksum.h"

#include <string.h>

#include "common/file/mapped.h"
#include "common/wal/fast_hash.h"

static const uint8_t zero_page[WAL_PAGE_SIZE];

static bool page_is_zero(const uint8_t *page)
{
	/* Nearly every page differs within its first bytes; the comparison with itself shifted by one is only paid for
	 * pages that are zero so far. */
	return page[0] == 0 && memcmp(page, page + 1, WAL_PAGE_SIZE - 1) == 0;
}

uint64_t checksum_page(uint32_t pgno, const uint8_t *page)
{
	if (page_is_zero(page))
		return 0;
	return XXH3_64bits_withSeed(page, WAL_PAGE_SIZE, pgno);
}

uint64_t checksum_pages(uint32_t first_pgno, const uint8_t *pages, size_t count)
{
	uint64_t checksum = 0;

	for (size_t i = 0; i < count; i++)
		checksum ^= checksum_page(first_pgno + (uint32_t)i, pages + i * WAL_PAGE_SIZE);
	return checksum;
}

struct expected_page {
	uint32_t pgno;
	const uint8_t *page;
	uint64_t hash;
};

static bool has_hash(const void *arg)
{
	const struct expected_page *e = arg;

	return checksum_page(e->pgno, e->page) == e->hash;
}

bool checksum_verify(uint32_t pgno, const uint8_t *page, uint64_t hash)
{
	return mapped_try(has_hash, &(struct expected_page){pgno, page, hash});
}

bool checksum_copy(uint8_t *out, const uint8_t *page)
{
	return mapped_copy(out, page, WAL_PAGE_SIZE);
}

const uint8_t *checksum_zero_page(void)
{
	return zero_page;
}
