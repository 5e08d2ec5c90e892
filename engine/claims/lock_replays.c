/* lock_replays.c - see claims.h: keeps the table of grants, and checks replays of locks against it. */
#include "engine/claims/claims_priv.h"

#include <sys/param.h>

#include "common/base/clock.h"

/* Replays are expected for so long after a promotion, and after each sign of a lost transaction. */
#define NEW_TERM_MS 10000
#define LOSS_MS     60000

#define GUESSES_MS 5000 /* after a promotion; a driver can need 3 s to notice a lost host */

/* ---- with the mutex held */

bool claims_await_replays(const struct claims *all)
{
	return clock_coarse_ms() < all->replays_until_ms;
}

bool claimant_passes_replay_check(struct claimant *c)
{
	if (!c->is_replaying || !lock_grants_find_other(&c->all->grants, &c->locks, &c->replayed, c->is_read_committed))
		return true;
	claimant_fail_replay(c);
	return false;
}

/* A replay only repeats the uses that its transaction has made before. */
void claimant_note_grant(struct claimant *c, const struct claim_set *set)
{
	if (c->locks.count > 0)
		lock_grants_add(&c->all->grants, &c->locks, &c->receipt, clock_wall_us());
	if (set != NULL && !c->serves_replay && !c->is_replaying)
		lock_grants_add_uses(&c->all->grants, set, c->receipt.holder, claims_await_replays(c->all));
}

void claimant_note_counted_write(struct claimant *c)
{
	claimant_note_grant(c, NULL);
	lock_grants_add_unknown_use(&c->all->grants);
	lock_grants_add_unknown_write(&c->all->grants, clock_wall_us());
}

void claimant_check_old_write(struct claimant *c, const struct row_claim *write, uint64_t since_us,
			      bool may_be_outdated)
{
	if (lock_grants_find_write(&c->all->grants, write, since_us, may_be_outdated ? c->all->wait_ms * 1000 : 0))
		scheduler_fail_overwritten(&c->owner);
}

static void expect_replays(struct claims *all, uint64_t for_ms)
{
	all->replays_until_ms = MAX(all->replays_until_ms, clock_coarse_ms() + for_ms);
	all->in_use_until_ms = MAX(all->in_use_until_ms, all->replays_until_ms);
}

/* ---- for any caller */

void claims_begin_term(struct claims *all, uint64_t term, struct previous_master previous)
{
	pthread_mutex_lock(&all->mutex);
	all->unclaimed_lsn = 0; /* That record may have been truncated. */
	lock_grants_begin_term(&all->grants, term, previous, clock_wall_us());
	if (previous.term != 0) {
		expect_replays(all, NEW_TERM_MS);
		all->guesses_until_ms = clock_coarse_ms() + GUESSES_MS;
	}
	pthread_mutex_unlock(&all->mutex);
}

void claims_expect_replays(struct claims *all)
{
	pthread_mutex_lock(&all->mutex);
	lock_grants_note_loss(&all->grants);
	expect_replays(all, LOSS_MS);
	pthread_mutex_unlock(&all->mutex);
}

uint64_t claims_get_term(struct claims *all)
{
	uint64_t term;

	pthread_mutex_lock(&all->mutex);
	term = all->grants.term;
	pthread_mutex_unlock(&all->mutex);
	return term;
}

bool claimant_must_watch_write(const struct claimant *c)
{
	struct claims *all = c->all;
	bool must_watch;

	pthread_mutex_lock(&all->mutex);
	must_watch = scheduler_has_other_locker(all->scheduler, &c->owner) ||
		     (c->has_write_lock && scheduler_has_other_ordered_values(all->scheduler, &c->owner)) ||
		     (c->role >= CLAIMANT_WRITE && claims_await_replays(all));
	if (!must_watch) {
		lock_grants_add_unknown_use(&all->grants);
		lock_grants_add_unknown_write(&all->grants, clock_wall_us());
	}
	pthread_mutex_unlock(&all->mutex);
	return must_watch;
}

void claimant_begin_replay(struct claimant *c, const struct lock_receipt *old)
{
	c->is_replaying = true;
	c->replayed = *old;
	if (c->receipt.holder == 0)
		c->receipt.holder = old->holder;
}

void claimant_end_replay(struct claimant *c)
{
	c->is_replaying = false;
}

void claimant_fail_replay(struct claimant *c)
{
	c->failure = FAILURE_LOST;
	claim_set_clear(&c->locks);
}

bool claimant_check_replay(struct claimant *c)
{
	bool is_valid;

	pthread_mutex_lock(&c->all->mutex);
	is_valid = claimant_passes_replay_check(c);
	pthread_mutex_unlock(&c->all->mutex);
	return is_valid;
}
