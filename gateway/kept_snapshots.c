/* kept_snapshots.c - see kept_snapshots.h. */
#include "gateway/kept_snapshots.h"

#include <assert.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <sys/param.h>

#define WEIGHT_MAX            1024
#define TOKEN_WEIGHT_MAX      256
#define PARTITIONS_PER_WEIGHT 4

LIST_HEAD(snapshot_list, kept_snapshot);

struct kept_snapshots {
	struct store_holds *holds;
	void (*free_cut)(struct cut *cut);
	pthread_mutex_t mutex; /* guards what follows, and each expires_ms */
	struct snapshot_list list;
	struct kept_snapshot_counters counters;
};

/* ---- with the mutex */

static struct kept_snapshot *find(const struct kept_snapshots *k, struct snapshot_key key)
{
	struct kept_snapshot *s;

	LIST_FOREACH(s, &k->list, listed)
		if (s->key.id == key.id && s->key.token_hash == key.token_hash)
			break;
	return s;
}

/* Each partition holds the group snapshots of all nodes. So a node of a large group keeps fewer, to leave room for the
 * group's own reads. */
static unsigned weight_of(unsigned partitions)
{
	return howmany(partitions, PARTITIONS_PER_WEIGHT);
}

static bool has_room(const struct kept_snapshots *k, const struct snapshot_demand *demand)
{
	unsigned total = weight_of(demand->partitions), of_token = total;
	const struct kept_snapshot *s;

	LIST_FOREACH(s, &k->list, listed) {
		total += weight_of(s->partitions);
		if (s->key.token_hash == demand->key.token_hash)
			of_token += weight_of(s->partitions);
	}
	return total <= WEIGHT_MAX && of_token <= TOKEN_WEIGHT_MAX;
}

static struct kept_snapshot *add(struct kept_snapshots *k, const struct snapshot_demand *demand)
{
	struct kept_snapshot *s = has_room(k, demand) ? malloc(sizeof(*s)) : NULL;

	if (s == NULL) {
		k->counters.refused++;
		return NULL;
	}
	*s = (struct kept_snapshot){.all = k, .key = demand->key, .partitions = demand->partitions, .refs = 1};
	while (s->tag == 0)
		sqlite3_randomness(sizeof(s->tag), &s->tag);
	if (s->partitions == 1)
		store_hold(k->holds, &s->hold);
	LIST_INSERT_HEAD(&k->list, s, listed);
	k->counters.kept++;
	return s;
}

/* The caller returns the list's reference after unlocking, because freeing a cut takes other locks. */
static void unlist(struct kept_snapshots *k, struct kept_snapshot *s)
{
	assert(k->counters.kept > 0);
	LIST_REMOVE(s, listed);
	k->counters.kept--;
}

/* ---- readers */

struct kept_snapshot *kept_snapshots_borrow(struct kept_snapshots *k, const struct snapshot_demand *demand)
{
	struct kept_snapshot *s;

	assert(demand->partitions > 0);
	pthread_mutex_lock(&k->mutex);
	s = find(k, demand->key);
	if (s == NULL && demand->creates)
		s = add(k, demand);
	if (s != NULL && s->partitions != demand->partitions)
		s = NULL;
	if (s != NULL) {
		s->expires_ms = MAX(s->expires_ms, demand->deadline_ms);
		s->refs++;
	}
	pthread_mutex_unlock(&k->mutex);
	return s;
}

void kept_snapshot_return(struct kept_snapshot *s)
{
	if (s == NULL || atomic_fetch_sub(&s->refs, 1) > 1)
		return;
	store_release(s->all->holds, &s->hold);
	if (s->cut != NULL)
		s->all->free_cut(s->cut);
	free(s);
}

/* ---- life */

void kept_snapshots_release(struct kept_snapshots *k, struct snapshot_key key)
{
	struct kept_snapshot *s;

	pthread_mutex_lock(&k->mutex);
	s = find(k, key);
	if (s != NULL)
		unlist(k, s);
	pthread_mutex_unlock(&k->mutex);
	kept_snapshot_return(s);
}

void kept_snapshots_sweep(struct kept_snapshots *k, uint64_t keep_lsn, uint64_t now_ms)
{
	struct snapshot_list swept = LIST_HEAD_INITIALIZER(swept);
	struct kept_snapshot *s, *next;

	pthread_mutex_lock(&k->mutex);
	for (s = LIST_FIRST(&k->list); s != NULL; s = next) {
		next = LIST_NEXT(s, listed);
		if (now_ms >= s->expires_ms || (s->hold.is_held && s->hold.snapshot.lsn < keep_lsn)) {
			unlist(k, s);
			LIST_INSERT_HEAD(&swept, s, listed);
		}
	}
	pthread_mutex_unlock(&k->mutex);
	for (s = LIST_FIRST(&swept); s != NULL; s = next) {
		next = LIST_NEXT(s, listed);
		kept_snapshot_return(s);
	}
}

struct kept_snapshot_counters kept_snapshots_get_counters(struct kept_snapshots *k)
{
	struct kept_snapshot_counters counters;

	pthread_mutex_lock(&k->mutex);
	counters = k->counters;
	pthread_mutex_unlock(&k->mutex);
	return counters;
}

struct kept_snapshots *kept_snapshots_create(struct store *store, void (*free_cut)(struct cut *cut))
{
	struct kept_snapshots *k = calloc(1, sizeof(*k));

	if (k == NULL || (k->holds = store_holds_create(store)) == NULL) {
		free(k);
		return NULL;
	}
	k->free_cut = free_cut;
	pthread_mutex_init(&k->mutex, NULL);
	return k;
}

void kept_snapshots_free(struct kept_snapshots *k)
{
	if (k == NULL)
		return;
	kept_snapshots_sweep(k, 0, UINT64_MAX);
	store_holds_free(k->holds);
	pthread_mutex_destroy(&k->mutex);
	free(k);
}
