/* test_block_cache.c - blocks keep their contents, and a thread caches a bounded amount of them. */
#include "common/base/block_cache.h"

#include <string.h>

#include "tests/unit/unit.h"

#define SIZE_COUNT 5000 /* beyond the largest that is cached */

static bool is_filled(const uint8_t *block, size_t size, uint8_t value)
{
	return block[0] == value && memcmp(block, block + 1, size - 1) == 0;
}

UNIT_TEST(blocks_of_all_sizes_keep_their_contents_when_resized)
{
	void *blocks[SIZE_COUNT];

	block_cache_open();
	for (size_t size = 1; size < SIZE_COUNT; size++)
		blocks[size] = memset(block_alloc(size), (uint8_t)size, size);
	for (size_t size = 1; size < SIZE_COUNT; size++)
		blocks[size] = block_resize(blocks[size], SIZE_COUNT - size);
	for (size_t size = 1; size < SIZE_COUNT; size++) {
		const size_t new_size = SIZE_COUNT - size;

		UNIT_EQ((uintptr_t)blocks[size] % 8, 0);
		UNIT_EQ(block_size(blocks[size]), block_rounded_size(new_size));
		CU_ASSERT(is_filled(blocks[size], size < new_size ? size : new_size, (uint8_t)size));
		block_free(blocks[size]);
	}
	CU_ASSERT(block_cache_flush() <= BLOCK_CACHE_BYTES_MAX);
	block_cache_close();
}

UNIT_TEST(a_closed_cache_keeps_no_block)
{
	block_cache_open();
	block_free(block_alloc(100));
	block_cache_close();
	block_free(block_alloc(200));
	UNIT_EQ(block_cache_flush(), 0);
}

#ifndef __SANITIZE_ADDRESS__
UNIT_TEST(a_freed_block_serves_all_sizes_that_round_to_its_own)
{
	block_cache_open();
	for (size_t size = 4096; size > 4096 - BLOCK_SIZE_STEP; size--)
		block_free(block_alloc(size));
	UNIT_EQ(block_cache_flush(), 4096);
	block_cache_close();
}
#endif
