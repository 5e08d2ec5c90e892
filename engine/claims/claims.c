/* claims.c - see claims.h. */
#include "engine/claims/claims.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/integer.h"

/* Writes go on claiming for so long after the last transaction, so that the next one need not wait for all of them. */
#define IN_USE_MS 10000
#define CHECK_MS  10

/* Tests set this variable to a percentage, to show that no result depends on claims. */
#define DROP_VARIABLE "GRIZZLY_TEST_DROP_CLAIMS"

struct claims {
	uint64_t wait_ms, drop_percent;

	pthread_mutex_t mutex; /* guards what follows, and each claimant's owner and wait */
	struct scheduler *scheduler;
	size_t transactions, counted;
	TAILQ_HEAD(, claimant) waiting;
	uint64_t in_use_until_ms, next_check_ms, abandoned_ms;
	struct claimant for_counted; /* claims everything in their place, from the first transaction on */
	unsigned drop_seed;
};

/* Mutex held. Returns the wait, whose wake is NULL if there was none. */
static struct claim_wait take_wait(struct claimant *c)
{
	const struct claim_wait wait = c->wait;

	if (wait.wake != NULL)
		TAILQ_REMOVE(&c->all->waiting, c, listed);
	c->wait.wake = NULL;
	return wait;
}

static void unlock(struct claims *all)
{
	struct claim_owner *woken;

	while ((woken = scheduler_take_woken(all->scheduler)) != NULL) {
		const struct claim_wait wait = take_wait(CONTAINER_OF(woken, struct claimant, owner));

		if (wait.wake != NULL)
			wait.wake(wait.arg);
	}
	pthread_mutex_unlock(&all->mutex);
}

/* ---- requests */

static void join_as_transaction(struct claims *all, struct claimant *c, uint64_t label)
{
	if (all->counted > 0 && all->for_counted.role == CLAIMANT_ABSENT) {
		assert(all->transactions == 0); /* So the request is granted. */
		all->for_counted.role = CLAIMANT_WRITE;
		scheduler_join(all->scheduler, &all->for_counted.owner, 0);
		scheduler_request(all->scheduler, &all->for_counted.owner, STEP_CLAIMS_LOCK, NULL, clock_mono_ms());
	}
	all->transactions++;
	c->role = CLAIMANT_TRANSACTION;
	scheduler_join(all->scheduler, &c->owner, label);
}

bool claimant_begin_snapshot(struct claimant *c, uint64_t label)
{
	struct claims *all = c->all;
	bool is_granted;

	pthread_mutex_lock(&all->mutex);
	if (c->role == CLAIMANT_ABSENT)
		join_as_transaction(all, c, label);
	assert(c->role == CLAIMANT_TRANSACTION);
	is_granted = c->owner.has_snapshot || scheduler_request(all->scheduler, &c->owner, STEP_CLAIMS_BEGIN, NULL,
								clock_mono_ms()) == CLAIMS_GRANTED;
	if (is_granted)
		scheduler_note_snapshot(all->scheduler, &c->owner);
	unlock(all);
	return is_granted;
}

bool claimant_begin_write(struct claimant *c, uint64_t label)
{
	struct claims *all = c->all;

	if (c->role != CLAIMANT_ABSENT)
		return c->role != CLAIMANT_COUNTED;
	pthread_mutex_lock(&all->mutex);
	if (all->transactions > 0 || all->for_counted.role != CLAIMANT_ABSENT ||
	    clock_coarse_ms() < all->in_use_until_ms) {
		c->role = CLAIMANT_WRITE;
		scheduler_join(all->scheduler, &c->owner, label);
	} else {
		c->role = CLAIMANT_COUNTED;
		all->counted++;
	}
	pthread_mutex_unlock(&all->mutex);
	return c->role == CLAIMANT_WRITE;
}

bool claimant_claim_everything(struct claimant *c, uint64_t label)
{
	return !claimant_begin_write(c, label) || claimant_request(c, STEP_CLAIMS_LOCK, NULL) == CLAIMS_GRANTED;
}

void claimant_note_activity(struct claimant *c)
{
	struct claimant *holder = c->role == CLAIMANT_COUNTED ? &c->all->for_counted : c;

	pthread_mutex_lock(&c->all->mutex);
	if (holder->role != CLAIMANT_ABSENT)
		scheduler_note_activity(&holder->owner, clock_mono_ms());
	pthread_mutex_unlock(&c->all->mutex);
}

bool claimant_blocks_others(const struct claimant *c)
{
	bool blocks;

	if (!claimant_is_transaction(c))
		return false;
	pthread_mutex_lock(&c->all->mutex);
	blocks = scheduler_blocks_others(&c->owner);
	pthread_mutex_unlock(&c->all->mutex);
	return blocks;
}

enum claim_verdict claimant_request(struct claimant *c, enum claim_step step, const struct claim_set *set)
{
	const uint64_t now_ms = clock_mono_ms();
	const struct claim_set none = {0};
	struct claims *all = c->all;
	enum claim_verdict verdict;

	assert(c->role >= CLAIMANT_WRITE);
	pthread_mutex_lock(&all->mutex);
	if (set != NULL && (uint64_t)rand_r(&all->drop_seed) % 100 < all->drop_percent)
		set = &none;
	verdict = scheduler_request(all->scheduler, &c->owner, step, set, now_ms);
	unlock(all);
	return verdict;
}

void claimant_release(struct claimant *c)
{
	struct claims *all = c->all;

	if (c->role == CLAIMANT_ABSENT)
		return;
	pthread_mutex_lock(&all->mutex);
	assert(c->wait.wake == NULL);
	if (c->role != CLAIMANT_COUNTED) {
		scheduler_leave(all->scheduler, &c->owner);
	} else if (--all->counted == 0 && all->for_counted.role != CLAIMANT_ABSENT) {
		scheduler_leave(all->scheduler, &all->for_counted.owner);
		all->for_counted.role = CLAIMANT_ABSENT;
	}
	if (c->role == CLAIMANT_TRANSACTION && --all->transactions == 0)
		all->in_use_until_ms = clock_coarse_ms() + IN_USE_MS;
	unlock(all);
	c->role = CLAIMANT_ABSENT;
}

/* ---- waits */

static void show_blocker(const struct claimant *c)
{
	if (c->wait.activity != NULL)
		c->wait.activity->awaited = scheduler_blocker_label(c->all->scheduler, &c->owner);
}

bool claimant_await(struct claimant *c, const struct claim_wait *wait)
{
	bool waits;

	pthread_mutex_lock(&c->all->mutex);
	waits = c->owner.verdict == CLAIMS_WAIT;
	if (waits) {
		c->wait = *wait;
		TAILQ_INSERT_TAIL(&c->all->waiting, c, listed);
		show_blocker(c);
	}
	pthread_mutex_unlock(&c->all->mutex);
	return waits;
}

bool claimant_cancel_wait(struct claimant *c)
{
	bool was_waiting;

	pthread_mutex_lock(&c->all->mutex);
	was_waiting = take_wait(c).wake != NULL;
	pthread_mutex_unlock(&c->all->mutex);
	return was_waiting;
}

/* Only a parallel transaction may miss its deadline because of claims. Other writes keep half of their time.
 * The transactions behind an abandoned holder get more time, or they would all go on at once and conflict. */
static bool is_overdue(const struct claimant *c, uint64_t now_ms)
{
	const uint64_t since_ms = c->owner.asked_ms, wait_ms = c->all->wait_ms;

	if (c->role != CLAIMANT_TRANSACTION)
		return now_ms >= since_ms + wait_ms || now_ms >= (since_ms + c->wait.deadline_ms) / 2;
	return now_ms >= since_ms + wait_ms + (c->all->abandoned_ms > since_ms ? wait_ms / 4 : 0);
}

void claims_check_waits(struct claims *all)
{
	const uint64_t now_ms = clock_mono_ms();
	struct claimant *c;

	pthread_mutex_lock(&all->mutex);
	if (now_ms < all->next_check_ms) {
		unlock(all);
		return;
	}
	all->next_check_ms = now_ms + CHECK_MS;
	TAILQ_FOREACH(c, &all->waiting, listed) {
		if (c->owner.verdict == CLAIMS_WAIT && is_overdue(c, now_ms) &&
		    scheduler_time_out(all->scheduler, &c->owner, now_ms - MIN(all->wait_ms, now_ms)))
			all->abandoned_ms = now_ms;
		if (c->owner.verdict == CLAIMS_WAIT)
			show_blocker(c);
	}
	unlock(all);
}

bool claimant_is_stale(const struct claimant *c)
{
	assert(c->owner.verdict != CLAIMS_WAIT); /* So no other thread changes it. */
	return c->owner.verdict == CLAIMS_STALE;
}

/* ---- the whole */

struct intent claims_get_intent(struct claims *all, uint64_t form)
{
	struct intent intent;

	pthread_mutex_lock(&all->mutex);
	intent = scheduler_intent(all->scheduler, form);
	pthread_mutex_unlock(&all->mutex);
	return intent;
}

struct claim_counters claims_get_counters(struct claims *all)
{
	struct claim_counters counters;

	pthread_mutex_lock(&all->mutex);
	counters = scheduler_counters(all->scheduler);
	pthread_mutex_unlock(&all->mutex);
	return counters;
}

struct claims *claims_create(uint64_t wait_ms)
{
	struct claims *all = calloc(1, sizeof(*all));

	if (all == NULL || (all->scheduler = scheduler_create()) == NULL) {
		free(all);
		return NULL;
	}
	all->wait_ms = wait_ms;
	TAILQ_INIT(&all->waiting);
	all->drop_percent = integer_or_zero(getenv(DROP_VARIABLE), 100);
	pthread_mutex_init(&all->mutex, NULL);
	return all;
}

void claims_free(struct claims *all)
{
	if (all == NULL)
		return;
	assert(all->transactions == 0 && all->counted == 0);
	scheduler_free(all->scheduler);
	pthread_mutex_destroy(&all->mutex);
	free(all);
}
