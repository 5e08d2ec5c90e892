/* array.c - see array.h. */
#include "common/base/array.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define CAPACITY_MIN       4
#define DOUBLING_BYTES_MAX ((size_t)16 << 20)

size_t array_grown_capacity(size_t capacity, size_t count, size_t item_size)
{
	size_t grown = capacity > CAPACITY_MIN ? capacity : CAPACITY_MIN;

	while (grown < count)
		grown += grown * item_size < DOUBLING_BYTES_MAX ? grown : grown / 8 + 1;
	return grown;
}

bool array_grow(void *items_address, size_t *capacity, size_t count, size_t item_size)
{
	size_t grown;
	void *items, *moved;

	assert(count > *capacity && item_size > 0);
	if (count > PTRDIFF_MAX / CAPACITY_MIN / item_size) /* grown stays at or below CAPACITY_MIN * count */
		return false;
	grown = array_grown_capacity(*capacity, count, item_size);
	memcpy(&items, items_address, sizeof(items)); /* the pointer may have any type */
	moved = realloc(items, grown * item_size);
	if (moved == NULL)
		return false;
	memcpy(items_address, &moved, sizeof(moved));
	*capacity = grown;
	/* cppcheck-suppress memleak ; memcpy() has stored the pointer */
	return true;
}
