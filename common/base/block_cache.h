/*
 * block_cache.h - SQLite's allocator: malloc(), with a small cache of freed blocks in each thread.
 *
 * A statement allocates the same cursors, registers and pages whenever it runs. SQLite's lookaside allocator
 * and glibc cache only blocks of up to about 1 KiB. Allocators have no context argument, so the cache
 * is thread-local. Any thread may free a block. Blocks are aligned to 8 bytes, as SQLite requires.
 */
#ifndef GRIZZLY_COMMON_BASE_BLOCK_CACHE_H
#define GRIZZLY_COMMON_BASE_BLOCK_CACHE_H

#include <stddef.h>
#include <stdint.h>

#define BLOCK_SIZE_STEP       16
#define BLOCK_CACHE_BYTES_MAX ((size_t)128 << 10)

/* A thread caches blocks only between these calls, and never under AddressSanitizer, which must see each free(). */
void block_cache_open(void);
void block_cache_close(void);
/* Frees the thread's cached blocks, which may keep its heap from shrinking. Returns their total size. */
size_t block_cache_flush(void);

/* The size must not be 0. Both return NULL if memory is short, and the old block then stays valid. */
void *block_alloc(size_t size);
void *block_resize(void *block, size_t size);
void block_free(void *block); /* not NULL */

static inline size_t block_rounded_size(size_t size)
{
	return (size + BLOCK_SIZE_STEP - 1) / BLOCK_SIZE_STEP * BLOCK_SIZE_STEP;
}

/* Returns the rounded size, which is stored before the block. */
static inline size_t block_size(const void *block)
{
	return (size_t)((const uint64_t *)block)[-1];
}

#endif
