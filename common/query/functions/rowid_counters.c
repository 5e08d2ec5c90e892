/* rowid_counters.c - see rowid_counters.h. A hash table of fixed size, in which a full bucket loses a counter. */
#include "common/query/functions/rowid_counters.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define BUCKETS     1021
#define BUCKET_SIZE 8

struct rowid_counters {
	pthread_mutex_t mutex;
	struct rowid_counter buckets[BUCKETS][BUCKET_SIZE];
};

struct rowid_counters *rowid_counters_create(void)
{
	struct rowid_counters *all = calloc(1, sizeof(*all));

	if (all != NULL)
		pthread_mutex_init(&all->mutex, NULL);
	return all;
}

void rowid_counters_free(struct rowid_counters *all)
{
	if (all != NULL)
		pthread_mutex_destroy(&all->mutex);
	free(all);
}

struct rowid_counter *rowid_counters_lock(struct rowid_counters *all, const char *table)
{
	struct rowid_counter *bucket;
	uint64_t hash = 0xCBF29CE484222325; /* FNV-1a */

	for (; *table != '\0'; table++)
		hash = (hash ^ (uint64_t)tolower((unsigned char)*table)) * 0x100000001B3;
	bucket = all->buckets[hash % BUCKETS];
	pthread_mutex_lock(&all->mutex);
	for (size_t i = 0; i < BUCKET_SIZE; i++)
		if (bucket[i].table == hash)
			return &bucket[i];
	memmove(bucket + 1, bucket, (BUCKET_SIZE - 1) * sizeof(*bucket));
	*bucket = (struct rowid_counter){.table = hash};
	return bucket;
}

void rowid_counters_unlock(struct rowid_counters *all)
{
	pthread_mutex_unlock(&all->mutex);
}

void rowid_counters_reset(struct rowid_counters *all, const char *table)
{
	*rowid_counters_lock(all, table != NULL ? table : "") = (struct rowid_counter){0};
	if (table == NULL)
		memset(all->buckets, 0, sizeof(all->buckets));
	rowid_counters_unlock(all);
}
