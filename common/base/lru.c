/* lru.c - see lru.h. */
#include "common/base/lru.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

static void *take_at(struct lru *cache, size_t index)
{
	struct lru_item *item = &cache->items[index];
	void *object = item->object;

	cache->count--;
	memmove(item, item + 1, (cache->count - index) * sizeof(*item));
	return object;
}

void *lru_take(struct lru *cache, uint64_t hash)
{
	for (size_t i = cache->count; i > 0; i--)
		if (cache->items[i - 1].hash == hash)
			return take_at(cache, i - 1);
	return NULL;
}

void lru_put(struct lru *cache, uint64_t hash, void *object)
{
	if (cache->count == cache->max)
		cache->free_object(take_at(cache, 0));
	if (ARRAY_RESERVE(cache->items, cache->capacity, cache->count + 1))
		cache->items[cache->count++] = (struct lru_item){hash, object};
	else
		cache->free_object(object);
}

void lru_clear(struct lru *cache)
{
	while (cache->count > 0)
		cache->free_object(take_at(cache, cache->count - 1));
	free(cache->items);
	cache->items = NULL;
	cache->capacity = 0;
}
