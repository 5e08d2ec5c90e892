/*
 * claims.h - a master's claims, which make writes and the transactions of /parallel/ wait for each other.
 *
 * rules/ decides who waits, and finder/ finds the claims of SQL. This file adds the lock and the clock. While nobody
 * uses /parallel/, writes are only counted, and the first transaction waits until those have ended.
 *
 * Any thread, but one at a time for each claimant.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_CLAIMS_H
#define GRIZZLY_ENGINE_CLAIMS_CLAIMS_H

#include "common/api/activity.h"
#include "engine/claims/rules/scheduler.h"

struct claims;

struct claim_wait {
	void (*wake)(void *arg); /* when the wait is over: on any thread, with the lock held */
	void *arg;
	struct activity *activity; /* its `awaited` gets the blocker's label, or 0 if that has none; may be NULL */
	uint64_t deadline_ms;      /* of the request */
};

/* A stream or a write request. All zero at first, except for `all`. */
struct claimant {
	struct claims *all;

	/* Private. */
	enum { CLAIMANT_ABSENT, CLAIMANT_COUNTED, CLAIMANT_WRITE, CLAIMANT_TRANSACTION } role;
	struct claim_owner owner;
	struct claim_wait wait; /* without wake, it is not listed */
	TAILQ_ENTRY(claimant) listed;
};

/* wait_ms limits each wait. NULL: out of memory. */
struct claims *claims_create(uint64_t wait_ms);
void claims_free(struct claims *all); /* every claimant is released; NULL is fine */
struct claim_counters claims_get_counters(struct claims *all);
struct intent claims_get_intent(struct claims *all, uint64_t form);

/* A label is an id of SHOW QUERIES. After false or CLAIMS_WAIT, call claimant_await(), and then ask again. */

/* Before a parallel transaction takes a snapshot. */
bool claimant_begin_snapshot(struct claimant *c, uint64_t label);
/* Before a job goes to the writer. Returns whether the job must claim its writes. */
bool claimant_begin_write(struct claimant *c, uint64_t label);
/* Before writes that claim nothing themselves, such as those under the write lock. */
bool claimant_claim_everything(struct claimant *c, uint64_t label);
void claimant_note_activity(struct claimant *c); /* before each further write of that kind */
enum claim_verdict claimant_request(struct claimant *c, enum claim_step step, const struct claim_set *set);
/* The transaction or write has ended, and its commit is visible. Does nothing if it has not begun. */
void claimant_release(struct claimant *c);

static inline bool claimant_is_transaction(const struct claimant *c)
{
	return c->role == CLAIMANT_TRANSACTION;
}

/* ---- waits */

bool claimant_await(struct claimant *c, const struct claim_wait *wait); /* false: the wait is over already */
/* Withdraws the call of wake(); the claimant must be released next. False: it has been called. */
bool claimant_cancel_wait(struct claimant *c);
/* Ends the waits that have lasted too long. Call it every few milliseconds while anybody waits. */
void claims_check_waits(struct claims *all);
/* Whether anybody waits for its claims. */
bool claimant_blocks_others(const struct claimant *c);
/* After the wait: whether the transaction needs a new snapshot. */
bool claimant_is_stale(const struct claimant *c);

#endif
