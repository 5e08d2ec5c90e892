/* lru.h - a small cache of objects by a hash. An object is taken out while it is in use, so nothing evicts it then. */
#ifndef GRIZZLY_COMMON_BASE_LRU_H
#define GRIZZLY_COMMON_BASE_LRU_H

#include <stddef.h>
#include <stdint.h>

/* Set the first two fields, and zero the rest. Searches are linear, so `max` should be a few hundred at most. */
struct lru {
	size_t max;
	void (*free_object)(void *object);
	struct lru_item {
		uint64_t hash;
		void *object;
	} * items; /* least recently used first */
	size_t count, capacity;
};

void *lru_take(struct lru *cache, uint64_t hash);             /* NULL: there is none */
void lru_put(struct lru *cache, uint64_t hash, void *object); /* may free this object or another */
void lru_clear(struct lru *cache);                            /* frees all its memory */

#endif
