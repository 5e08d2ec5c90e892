/*
 * array.h - arrays that grow.
 *
 * An array is a pointer and a size_t capacity, both zero at first. Its owner counts the items and calls free().
 *
 *	if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1))
 *		return errmsg_set(em, DB_NOMEM, "out of memory");
 *	list->items[list->count++] = item;
 */
#ifndef GRIZZLY_COMMON_BASE_ARRAY_H
#define GRIZZLY_COMMON_BASE_ARRAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

/* Makes room for count items by raising the capacity as often as needed. The items may move, and new ones are not
 * initialised. Returns false and changes nothing if memory is short or the size would overflow. */
#define ARRAY_RESERVE(items, capacity, count) array_reserve(&(items), &(capacity), (count), sizeof(*(items)))

/* The capacity after that. It doubles up to 16 MiB and then grows by an eighth, since memory limits count all of it. */
size_t array_grown_capacity(size_t capacity, size_t count, size_t item_size);

/* The slow path of ARRAY_RESERVE(). items_address is the address of the array's pointer. */
bool array_grow(void *items_address, size_t *capacity, size_t count, size_t item_size) MUST_CHECK;

static inline MUST_CHECK bool array_reserve(void *items_address, size_t *capacity, size_t count, size_t item_size)
{
	return count <= *capacity || array_grow(items_address, capacity, count, item_size);
}

/* For qsort() and bsearch(). They also compare structs whose first member is the number. */
static inline int compare_u64(const void *left, const void *right)
{
	const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

	return (a > b) - (a < b);
}

static inline int compare_u32(const void *left, const void *right)
{
	const uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;

	return (a > b) - (a < b);
}

/* Like bsearch(), but returns the index of the first item that is not below key, or count. */
static inline size_t array_lower_bound(const void *key, const void *items, size_t count, size_t item_size,
				       int (*compare)(const void *key, const void *item))
{
	size_t low = 0, high = count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (compare(key, (const char *)items + middle * item_size) > 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

#endif
