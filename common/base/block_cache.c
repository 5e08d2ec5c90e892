/* block_cache.c - see block_cache.h. */
#include "common/base/block_cache.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define CACHED_SIZE_MAX 4608 /* a page with SQLite's headers */
#define LIST_COUNT      (CACHED_SIZE_MAX / BLOCK_SIZE_STEP + 1)

struct cached_block {
	struct cached_block *next;
};

static _Thread_local struct {
	size_t size_max; /* 0: the cache is closed */
	size_t bytes;
	struct cached_block *lists[LIST_COUNT]; /* one for each size */
} cache;

static uint64_t *header_of(void *block)
{
	return (uint64_t *)block - 1;
}

static void *init_block(uint64_t *header, size_t size)
{
	if (header == NULL)
		return NULL;
	*header = size;
	return header + 1;
}

void block_cache_open(void)
{
#ifndef __SANITIZE_ADDRESS__
	cache.size_max = CACHED_SIZE_MAX;
#endif
}

void block_cache_close(void)
{
	block_cache_flush();
	cache.size_max = 0;
}

size_t block_cache_flush(void)
{
	const size_t bytes = cache.bytes;

	for (size_t i = 0; i < LIST_COUNT; i++) {
		while (cache.lists[i] != NULL) {
			struct cached_block *block = cache.lists[i];

			cache.lists[i] = block->next;
			cache.bytes -= block_size(block);
			free(header_of(block));
		}
	}
	assert(cache.bytes == 0);
	return bytes;
}

void *block_alloc(size_t size)
{
	struct cached_block *block;

	size = block_rounded_size(size);
	assert(size > 0);
	if (size > CACHED_SIZE_MAX || (block = cache.lists[size / BLOCK_SIZE_STEP]) == NULL)
		return init_block(malloc(sizeof(uint64_t) + size), size);
	cache.lists[size / BLOCK_SIZE_STEP] = block->next;
	cache.bytes -= size;
	return block;
}

/* A full cache starts again empty, so that sizes which are no longer used cannot occupy it. */
void block_free(void *block)
{
	const size_t size = block_size(block);
	struct cached_block *cached = block;

	if (size > cache.size_max) {
		free(header_of(block));
		return;
	}
	cached->next = cache.lists[size / BLOCK_SIZE_STEP];
	cache.lists[size / BLOCK_SIZE_STEP] = cached;
	cache.bytes += size;
	if (cache.bytes > BLOCK_CACHE_BYTES_MAX)
		block_cache_flush();
}

void *block_resize(void *block, size_t size)
{
	void *moved;

	size = block_rounded_size(size);
	if (size > CACHED_SIZE_MAX)
		return init_block(realloc(header_of(block), sizeof(uint64_t) + size), size);
	if ((moved = block_alloc(size)) == NULL)
		return NULL;
	memcpy(moved, block, MIN(size, block_size(block)));
	block_free(block);
	return moved;
}
