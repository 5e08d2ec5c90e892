/*
 * addresses.c - how many connections each client address has, over all workers of a server. Any thread.
 *
 * An address is kept while it has a connection. An IPv6 client has its /64 for an address. A connection whose address is
 * not known (memory, no IP socket) belongs to none: NULL, which every function takes and counts as 0.
 */
#include "common/http/internal.h"

#include <stdlib.h>
#include <xxhash.h>

struct http_address {
	LIST_ENTRY(http_address) chained;
	struct throttle_address key;
	uint64_t hash;
	atomic_uint connections; /* written under the table's lock */
};

struct http_address *http_addresses_enter(struct http_addresses *t, const struct sockaddr *address)
{
	struct throttle_address key;
	struct http_address *a;
	uint64_t hash;
	size_t chain;

	if (!throttle_address_of(&key, address))
		return NULL;
	hash = XXH3_64bits_withSeed(&key, sizeof(key), t->seed);
	chain = hash % HTTP_ADDRESS_CHAINS;
	pthread_mutex_lock(&t->lock);
	LIST_FOREACH(a, &t->chains[chain], chained)
		if (memcmp(&a->key, &key, sizeof(key)) == 0)
			break;
	if (a == NULL && (a = calloc(1, sizeof(*a))) != NULL) {
		a->key = key;
		a->hash = hash;
		LIST_INSERT_HEAD(&t->chains[chain], a, chained);
	}
	if (a != NULL)
		atomic_fetch_add(&a->connections, 1);
	pthread_mutex_unlock(&t->lock);
	return a;
}

void http_addresses_leave(struct http_addresses *t, struct http_address *a)
{
	if (a == NULL)
		return;
	pthread_mutex_lock(&t->lock);
	if (atomic_fetch_sub(&a->connections, 1) == 1) {
		LIST_REMOVE(a, chained);
		free(a);
	}
	pthread_mutex_unlock(&t->lock);
}

uint64_t http_address_hash(const struct http_address *a)
{
	return a == NULL ? 0 : a->hash;
}

unsigned http_address_connections(const struct http_address *a)
{
	return a == NULL ? 0 : atomic_load(&a->connections);
}
