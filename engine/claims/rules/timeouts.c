/* timeouts.c - see scheduler.h: the rules that depend on how long an owner has waited. */
#include "engine/claims/rules/scheduler_priv.h"

#include <assert.h>
#include <sys/param.h>

#include "common/base/container.h"

/* A transaction is slow after either of these parts of turn_ms. Both grow while the write lock is awaited, so that its
 * waiter gets through a steady stream of such transactions. */
#define IDLE_SHARE 100
#define OPEN_SHARE 5

#define READER_SHARE    10 /* of turn_ms: others wait so long for an idle reader that is not likely to write */
#define MIGRATION_TURNS 3

/* ---- passing the holders of ordinary claims */

struct timeout {
	struct claim_search search;
	struct scheduler *scheduler;
	struct claim_owner *waiter;
	uint64_t idle_since_ms;
	bool has_abandoned;
};

static void abandon(struct scheduler *s, struct claim_owner *holder)
{
	holder->is_abandoned = true;
	scheduler_uncheck_dependents(s, holder);
}

/* A write should not wait one turn for such a holder's key locks, and then another for its claims. */
static bool has_expired_key_locks(const struct claim_owner *holder, uint64_t turn_ms, uint64_t now_ms)
{
	return holder->has_key_locks && holder->ticket == 0 && !owner_is_committing(holder) &&
	       holder->active_ms + MAX(turn_ms, holder->turn_ms) <= now_ms;
}

static bool is_idle_reader(struct scheduler *s, const struct claim_owner *holder, uint64_t turn_ms)
{
	if (!owner_only_reads(holder) || holder->ticket != 0 ||
	    holder->active_ms + MAX(turn_ms / READER_SHARE, holder->turn_ms) > s->now_ms)
		return false;
	if (holder->last_read == 0)
		return !holder->announces_write;
	return !intents_usually_writes(&s->intents, holder->last_read, holder->announces_write);
}

/* The waiter will not wait for the same holder at its next step, as far as it can remember them. */
static enum claim_visit pass_holder(struct claim_search *search, const struct claim_entry *e)
{
	struct timeout *t = CONTAINER_OF(search, struct timeout, search);
	struct claim_owner *holder = e->owner;

	if (holder == t->waiter || holder->is_abandoned || !row_claims_conflict(search->claim, e->claim))
		return VISIT_NEXT;
	if (holder->ticket == 0 && holder->active_ms <= t->idle_since_ms) {
		t->has_abandoned = true;
		abandon(t->scheduler, holder);
	} else {
		blockers_pass(t->waiter, holder, HARM_COMMIT);
	}
	return VISIT_NEXT;
}

bool scheduler_time_out(struct scheduler *s, struct claim_owner *o, uint64_t idle_since_ms)
{
	struct timeout t = {.search.visit = pass_holder, .scheduler = s, .waiter = o, .idle_since_ms = idle_since_ms};

	assert(o->verdict == CLAIMS_WAIT);
	s->counters.timeouts++;
	o->has_timed_out = true;
	scheduler_uncheck(s, o);
	for (const struct claim_entry *e = o->asked; e != NULL; e = e->next) {
		t.search.claim = e->claim;
		claim_index_find(&s->held, &t.search);
	}
	scheduler_check_all(s);
	assert(o->verdict != CLAIMS_WAIT || o->waits_for_lock);
	return t.has_abandoned;
}

/* A wait behind other waiters moves whenever theirs does. */
static void follow_queue(struct claim_owner *o)
{
	o->awaited_turn_ms = MAX(o->blocker->turn_ms, o->blocker->blocker != NULL ? o->blocker->awaited_turn_ms : 0);
	if (o->harm == HARM_QUEUE)
		o->moved_ms = MAX(o->moved_ms, o->blocker->moved_ms);
}

/* Only a parallel transaction may miss its deadline because of ordinary claims. Other writes keep half of their time.
 * The transactions behind an abandoned holder get more time, or they would all go on at once and conflict. */
static uint64_t end_of_wait(const struct scheduler *s, const struct claim_owner *o, const struct wait_limits *limits)
{
	const uint64_t since_ms = MAX(o->asked_ms, o->lock_wait_ms), half_ms = (since_ms + limits->deadline_ms) / 2;
	const uint64_t turn_ms = MAX(limits->turn_ms, o->awaited_turn_ms);
	const uint64_t earliest_ms = since_ms + turn_ms + (s->abandoned_ms > since_ms ? turn_ms / 4 : 0);

	/* If it passes the holder of a row lock and then needs that row, it fails. */
	if (limits->is_migration && o->request.writes_schema && scheduler_has_other_locker(s, o))
		return MIN(since_ms + MIGRATION_TURNS * MAX(turn_ms, o->turn_ms), half_ms);
	if (!limits->is_transaction)
		return MIN(since_ms + turn_ms, half_ms);
	return o->request.writes_schema ? earliest_ms : MAX(earliest_ms, MIN(o->moved_ms + turn_ms, half_ms));
}

/* ---- a waiter that claims everything */

struct slow_search {
	struct claim_search search;
	const struct claim_owner *waiter;
	uint64_t now_ms, turn_ms;
};

static enum claim_visit visit_transaction(struct claim_search *search, const struct claim_entry *e)
{
	const struct slow_search *slow = CONTAINER_OF(search, struct slow_search, search);
	const uint64_t patient_ms = slow->now_ms - (slow->now_ms - slow->waiter->asked_ms) / 4;
	const struct claim_owner *holder = e->owner;

	if (holder == slow->waiter || (holder->is_abandoned && !slow->waiter->waits_for_lock))
		return VISIT_NEXT;
	if (holder->active_ms + slow->turn_ms / IDLE_SHARE <= patient_ms ||
	    holder->began_ms + slow->turn_ms / OPEN_SHARE <= patient_ms)
		return VISIT_FOUND;
	return VISIT_NEXT;
}

static bool has_slow_blocker(const struct scheduler *s, const struct claim_owner *o, uint64_t turn_ms)
{
	union claim_buffer buffer;
	struct slow_search slow = {
	    {row_claim_init(&buffer, CLAIM_WRITE, SCHEMA_TABLE, ALL_COLUMNS), true, .visit = visit_transaction},
	    o,
	    s->now_ms,
	    turn_ms};

	return claim_index_find(&s->held, &slow.search) != NULL;
}

/* Just before its timeout it stops new transactions again, so that it passes only the slow ones. */
static void yield_if_blocked(struct scheduler *s, struct claim_owner *o, uint64_t turn_ms, uint64_t end_ms)
{
	const bool had_yielded = o->yields;

	o->yields = (o->waits_for_lock || s->now_ms + turn_ms / IDLE_SHARE < end_ms) && has_slow_blocker(s, o, turn_ms);
	if (o->yields && !had_yielded)
		scheduler_uncheck_dependents(s, o);
}

bool scheduler_blocks_lockers(const struct claim_owner *holder)
{
	const struct claim_owner *waiter;

	TAILQ_FOREACH(waiter, &holder->dependents, listed)
		if (waiter->waits_for_lock && waiter->harm != HARM_QUEUE)
			return holder->has_write_lock;
	return false;
}

void scheduler_check_wait(struct scheduler *s, struct claim_owner *o, const struct wait_limits *limits, uint64_t now_ms)
{
	const uint64_t turn_ago_ms = now_ms - MIN(limits->turn_ms, now_ms);
	uint64_t end_ms;

	assert(o->verdict == CLAIMS_WAIT);
	s->now_ms = MAX(s->now_ms, now_ms);
	if (o->waits_for_lock || (limits->is_writer_busy && limits->is_transaction))
		o->lock_wait_ms = now_ms;
	while (!o->waits_for_lock && is_idle_reader(s, o->blocker, limits->turn_ms)) {
		abandon(s, o->blocker);
		scheduler_check_all(s);
		if (o->verdict != CLAIMS_WAIT)
			return;
	}
	follow_queue(o);
	end_ms = end_of_wait(s, o, limits);
	if (!o->waits_for_lock && has_expired_key_locks(o->blocker, limits->turn_ms, now_ms)) {
		abandon(s, o->blocker);
	} else if (!o->waits_for_lock && now_ms >= end_ms) {
		if (scheduler_time_out(s, o, turn_ago_ms))
			s->abandoned_ms = now_ms;
	} else if (o->request.writes_schema) {
		yield_if_blocked(s, o, limits->turn_ms, end_ms);
	}
	scheduler_check_all(s);
}
