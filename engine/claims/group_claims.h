/*
 * group_claims.h - further operations of claims.h, for a transaction that has a claimant in several partitions.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_GROUP_CLAIMS_H
#define GRIZZLY_ENGINE_CLAIMS_GROUP_CLAIMS_H

#include "engine/claims/claims.h"

/* Waits for the open transactions, and keeps new ones waiting. Call it again after the wait, until it returns true. */
bool claimant_widen_scope(struct claimant *c, enum claim_scope scope, uint64_t label);
void claimant_keep_request(struct claimant *c);                /* see scheduler_keep_request() */
uint64_t claimant_get_blocker_label(const struct claimant *c); /* 0: none */

/* From now on every write claims its rows, so that no locker has to wait for writes that were only counted. */
void claims_stay_in_use(struct claims *all);

/* One transaction waits for another, perhaps through single writes in between. */
struct group_wait {
	uint64_t waiter, holder; /* their group_id */
	enum claim_harm harm;    /* the least of those waits */
};

/* visit() is called with the lock held. */
void claims_each_group_wait(struct claims *all, void (*visit)(void *arg, const struct group_wait *wait), void *arg);
/* Ends a wait that is part of a deadlock, unless it has changed meanwhile. */
void claims_end_deadlock(struct claims *all, const struct group_wait *victim);

/* A key or a time follows the transaction's writes, so its commit fails if another has overwritten one of them.
 * unwatched_since_us is the time of that value if it may have lacked its claims since then, or else 0. */
void claimant_order_commit(struct claimant *c, uint64_t unwatched_since_us);

#endif
