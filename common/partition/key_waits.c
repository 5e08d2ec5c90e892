/* key_waits.c - see key_waits.h. */
#include "common/partition/key_waits.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"

void key_waits_put(struct buf *answer, const struct step *waiting, uint64_t holder)
{
	buf_put_u64le(answer, waiting->id.time_us);
	buf_put_u64le(answer, waiting->id.random);
	buf_put_u64le(answer, holder);
	buf_put_u8(answer, (uint8_t)waiting->flags);
}

void key_waits_put_claim(struct buf *answer, uint64_t waiter, uint64_t holder, unsigned harm)
{
	key_waits_put(answer, &(struct step){.id.random = waiter, .flags = harm}, holder);
}

bool key_waits_read(struct key_waits *w, unsigned partition, struct rd answer)
{
	while (answer.left > 0) {
		struct key_wait wait = {.partition = partition};

		wait.id.time_us = rd_u64le(&answer);
		wait.id.random = rd_u64le(&answer);
		wait.holder = rd_u64le(&answer);
		wait.flags = rd_u8(&answer);
		if (answer.bad || !ARRAY_RESERVE(w->items, w->capacity, w->count + 1))
			return false;
		w->items[w->count++] = wait;
	}
	return true;
}

static int compare_ids(const void *a, const void *b)
{
	const struct key_wait *x = a, *y = b;

	return (x->id.random > y->id.random) - (x->id.random < y->id.random);
}

static int compare_waits(const void *a, const void *b)
{
	const struct key_wait *x = a, *y = b;

	return x->id.random != y->id.random ? compare_ids(a, b) : (int)x->partition - (int)y->partition;
}

static void sort_and_keep_first(struct key_waits *w)
{
	size_t kept = 1;

	qsort(w->items, w->count, sizeof(*w->items), compare_waits);
	for (size_t i = 1; i < w->count; i++)
		if (compare_ids(&w->items[i], &w->items[kept - 1]) != 0)
			w->items[kept++] = w->items[i];
	w->count = kept;
}

/* NULL: the holder does not wait. */
static struct key_wait *holder_of(const struct key_waits *w, const struct key_wait *wait)
{
	const struct key_wait wanted = {.id.random = wait->holder};

	return bsearch(&wanted, w->items, w->count, sizeof(wanted), compare_ids);
}

/* The transaction of a step with neither bit has given way often enough. */
static int harm_of(const struct key_waits *w, const struct key_wait *wait)
{
	if (w->are_for_claims)
		return wait->flags;
	return (wait->flags & STEP_FLAG_GIVES_WAY ? 0 : 2) + (wait->flags & STEP_FLAG_KEEPS_LOCKS ? 0 : 1);
}

static bool is_better_victim(const struct key_waits *w, const struct key_wait *a, const struct key_wait *b)
{
	if (harm_of(w, a) != harm_of(w, b))
		return harm_of(w, a) < harm_of(w, b);
	return a->id.time_us != b->id.time_us ? a->id.time_us > b->id.time_us : a->id.random > b->id.random;
}

static void mark_victim(const struct key_waits *w, struct key_wait *on_cycle)
{
	struct key_wait *victim = on_cycle;

	for (struct key_wait *at = holder_of(w, on_cycle); at != on_cycle; at = holder_of(w, at)) {
		assert(at != NULL && !at->is_victim);
		if (is_better_victim(w, at, victim))
			victim = at;
	}
	victim->is_victim = true;
}

void key_waits_choose_victims(struct key_waits *w)
{
	if (w->count > 0)
		sort_and_keep_first(w);
	for (size_t walk = 1; walk <= w->count; walk++) {
		struct key_wait *at = &w->items[walk - 1];

		for (; at != NULL && at->walk == 0; at = holder_of(w, at))
			at->walk = walk;
		if (at != NULL && at->walk == walk)
			mark_victim(w, at);
	}
}
