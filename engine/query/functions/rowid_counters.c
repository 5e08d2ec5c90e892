/* rowid_counters.c - see rowid_counters.h. A hash table of fixed size, in which a full bucket loses a counter. */
#include "engine/query/functions/rowid_counters.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/array.h"

#define BUCKETS     1021
#define BUCKET_SIZE 8

struct rowid_counters {
	_Atomic uint64_t term;
	_Atomic uint64_t former_term;
	_Atomic uint64_t gap_until_ms;
	_Atomic int64_t gap_size;
	pthread_mutex_t mutex;
	struct rowid_counter buckets[BUCKETS][BUCKET_SIZE];
};

struct rowid_counters *rowid_counters_create(void)
{
	struct rowid_counters *all = calloc(1, sizeof(*all));

	if (all == NULL)
		return NULL;
	pthread_mutex_init(&all->mutex, NULL);
	return all;
}

void rowid_counters_free(struct rowid_counters *all)
{
	if (all == NULL)
		return;
	for (size_t b = 0; b < BUCKETS; b++)
		for (size_t i = 0; i < BUCKET_SIZE && all->buckets[b][i].table != 0; i++)
			rowid_set_clear(&all->buckets[b][i].inserted);
	pthread_mutex_destroy(&all->mutex);
	free(all);
}

uint64_t rowid_counters_hash(const char *table)
{
	uint64_t hash = 0xCBF29CE484222325; /* FNV-1a */

	for (; *table != '\0'; table++)
		hash = (hash ^ (uint64_t)tolower((unsigned char)*table)) * 0x100000001B3;
	return hash;
}

struct rowid_counter *rowid_counters_lock(struct rowid_counters *all, uint64_t table)
{
	struct rowid_counter *bucket = all->buckets[table % BUCKETS];
	size_t evicted = BUCKET_SIZE - 1;
	bool is_full;

	pthread_mutex_lock(&all->mutex);
	for (size_t i = 0; i < BUCKET_SIZE; i++) {
		if (bucket[i].table == table)
			return &bucket[i];
		if (bucket[i].holders == 0 && bucket[i].private_runs == 0)
			evicted = i;
	}
	is_full = bucket[evicted].table != 0; /* Then this table may have lost a counter too. */
	rowid_set_clear(&bucket[evicted].inserted);
	memmove(bucket + 1, bucket, evicted * sizeof(*bucket));
	*bucket = (struct rowid_counter){.table = table, .inserted.has_all = is_full};
	return bucket;
}

void rowid_counters_unlock(struct rowid_counters *all)
{
	pthread_mutex_unlock(&all->mutex);
}

/* No transaction of the former master has keys in a new table, so it gets no gap. */
static void reset(const struct rowid_counters *all, struct rowid_counter *n)
{
	if (n->holders == 0)
		*n = (struct rowid_counter){.table = n->table,
					    .gap_until_ms = all->gap_until_ms,
					    .inserted = n->inserted,
					    .private_end = n->private_end,
					    .private_runs = n->private_runs};
}

void rowid_counters_reset(struct rowid_counters *all, const char *table)
{
	if (table != NULL) {
		struct rowid_counter *n = rowid_counters_lock(all, rowid_counters_hash(table));

		rowid_set_clear(&n->inserted);
		reset(all, n);
		rowid_counters_unlock(all);
		return;
	}
	all->gap_until_ms = 0;
	pthread_mutex_lock(&all->mutex);
	for (size_t b = 0; b < BUCKETS; b++)
		for (size_t i = 0; i < BUCKET_SIZE && all->buckets[b][i].table != 0; i++)
			reset(all, &all->buckets[b][i]);
	pthread_mutex_unlock(&all->mutex);
}

void rowid_counters_begin_gap(struct rowid_counters *all, uint64_t term, uint64_t former_term, uint64_t now_ms)
{
	all->term = term;
	all->former_term = former_term != 0 ? former_term : term - 1;
	if (term < 2)
		return;
	all->gap_size = ROWID_GAP + (int64_t)((term - 2) % ROWID_GAP_SIZES) * ROWID_GAP_STEP;
	all->gap_until_ms = now_ms + ROWID_GAP_MS;
}

bool rowid_counters_have_gap(const struct rowid_counters *all, uint64_t now_ms)
{
	return now_ms < all->gap_until_ms;
}

int64_t rowid_counters_gap_end(const struct rowid_counters *all, struct rowid_counter *n, int64_t largest)
{
	const uint64_t until_ms = all->gap_until_ms;

	if (n->gap_until_ms != until_ms) {
		n->gap_until_ms = until_ms;
		n->gap_end = largest < INT64_MAX / 2 ? largest + all->gap_size : 0;
	}
	return n->gap_end;
}

uint64_t rowid_counters_term(const struct rowid_counters *all)
{
	return all->term;
}

bool rowid_counters_miss_history(const struct rowid_counters *all, const struct rowid_counter *n, int64_t rowid,
				 uint64_t term)
{
	const bool knows_gap = n->gap_end != 0 && n->gap_until_ms == all->gap_until_ms;

	if (knows_gap && rowid > n->gap_end - all->gap_size) /* The table had not reached it when this term began. */
		return false;
	return term == 0 || term < all->former_term;
}

bool rowid_holds_add(struct rowid_holds *holds, struct rowid_counters *all, uint64_t table)
{
	for (size_t i = 0; i < holds->count; i++)
		if (holds->tables[i] == table)
			return true;
	if (!ARRAY_RESERVE(holds->tables, holds->capacity, holds->count + 1))
		return false;
	holds->all = all;
	holds->tables[holds->count++] = table;
	rowid_counters_lock(all, table)->holders++;
	rowid_counters_unlock(all);
	return true;
}

void rowid_holds_abandon(const struct rowid_holds *holds)
{
	for (size_t i = 0; i < holds->count; i++) {
		struct rowid_counter *n = rowid_counters_lock(holds->all, holds->tables[i]);

		n->abandoned = MAX(n->abandoned, n->promised);
		rowid_counters_unlock(holds->all);
	}
}

void rowid_holds_release(struct rowid_holds *holds)
{
	for (size_t i = 0; i < holds->count; i++) {
		struct rowid_counter *n = rowid_counters_lock(holds->all, holds->tables[i]);

		if (n->holders > 0) /* A full bucket may have lost the count. */
			n->holders--;
		if (n->holders == 0)
			n->reserved = n->promised = 0;
		rowid_counters_unlock(holds->all);
	}
	free(holds->tables);
	*holds = (struct rowid_holds){0};
}
