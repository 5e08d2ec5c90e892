/* cancel_keys.c - see cancel_keys.h. The mutex is taken before those of the activities. */
#include "gateway/hrana/cancel_keys.h"

#include <assert.h>
#include <pthread.h>
#include <string.h>
#include <xxhash.h>

uint64_t cancel_key_of(const char *text, const char *token)
{
	uint64_t key;

	if (text == NULL || !query_request_id_ok(text, strlen(text)))
		return 0;
	key = XXH3_64bits_withSeed(text, strlen(text), XXH3_64bits(token, strlen(token)));
	return key != 0 ? key : 1;
}

static bool is_cancelled(const struct cancel_bucket *b, uint64_t key)
{
	for (size_t i = 0; i < CANCEL_KEYS_PER_BUCKET; i++)
		if (b->cancelled[i] == key)
			return true;
	return false;
}

bool cancel_keys_enter(struct cancel_keys *all, struct cancellable *c, uint64_t activity_id)
{
	struct cancel_bucket *b = &all->buckets[c->key % CANCEL_BUCKETS];
	bool may_run;

	if (c->key == 0)
		return true;
	pthread_mutex_lock(&all->mutex);
	may_run = !is_cancelled(b, c->key);
	if (may_run && !c->is_listed) {
		c->activity_id = activity_id;
		c->is_listed = true;
		LIST_INSERT_HEAD(&b->running, c, listed);
	}
	pthread_mutex_unlock(&all->mutex);
	return may_run;
}

void cancel_keys_leave(struct cancel_keys *all, struct cancellable *c)
{
	if (!c->is_listed)
		return;
	pthread_mutex_lock(&all->mutex);
	LIST_REMOVE(c, listed);
	c->is_listed = false;
	pthread_mutex_unlock(&all->mutex);
}

bool cancel_keys_cancel(struct cancel_keys *all, uint64_t key, struct activities *activities)
{
	struct cancel_bucket *b = &all->buckets[key % CANCEL_BUCKETS];
	const struct cancellable *c;
	bool have_left = true;

	assert(key != 0);
	pthread_mutex_lock(&all->mutex);
	if (!is_cancelled(b, key))
		b->cancelled[b->cancelled_count++ % CANCEL_KEYS_PER_BUCKET] = key;
	LIST_FOREACH(c, &b->running, listed) {
		if (c->key == key) {
			activities_cancel(activities, c->activity_id, true, true);
			have_left = false;
		}
	}
	pthread_mutex_unlock(&all->mutex);
	return have_left;
}
