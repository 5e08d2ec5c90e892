/*
 * scheduler_priv.h - the parts of the scheduler. scheduler.c keeps the graph of waits, blockers.c finds its edges,
 * timeouts.c ends waits, snapshots.c compares a request with the latest commits, and own_claims.c with the earlier
 * claims of the same owner. commit_order.c fails the owners whose results contradict the order of commits.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_PRIV_H
#define GRIZZLY_ENGINE_CLAIMS_RULES_SCHEDULER_PRIV_H

#include "engine/claims/rules/history.h"
#include "engine/claims/rules/scheduler.h"

struct scheduler {
	uint64_t last_number, last_ticket;
	struct claim_owners unchecked; /* waiters whose blocker has changed; empty between calls */
	struct claim_owners woken;
	struct claim_owners by_snapshot;   /* by history_from, oldest first */
	struct claim_owners write_lockers; /* the writer gives them the write lock, one at a time */
	struct claim_owners row_lockers;   /* they have been granted a lock that excludes writers */
	bool has_seen_locks;               /* until then, no request needs to look for any */
	uint64_t now_ms, abandoned_ms; /* the latest time that a caller has given; when a holder was last abandoned */
	struct claim_counters counters;
	struct claim_index held, wanted;
	struct write_history history;
	struct intents intents;
};

/* ---- scheduler.c */

/* These queue waiters for scheduler_check_all(), which gives each a blocker or its claims. */
void scheduler_uncheck(struct scheduler *s, struct claim_owner *waiter);
void scheduler_uncheck_dependents(struct scheduler *s, struct claim_owner *o);
void scheduler_check_all(struct scheduler *s);

/* ---- commit_order.c */

void commit_order_keep_key(struct claim_owner *o); /* of its request; o->keys has room */
/* Whether the owner's read would show it that the write has a higher key than the owner has generated. */
bool commit_order_hides(const struct claim_owner *o, const struct row_claim *read, const struct row_claim *write);
/* These two may set next_failure. */
void commit_order_check_read(const struct scheduler *s, struct claim_owner *o, const struct row_claim *read);
void commit_order_mark_passed(struct scheduler *s, struct claim_owner *committer);

/* ---- snapshots.c */

bool snapshot_is_stale(const struct scheduler *s, const struct claim_owner *o); /* for o->asked */

/* ---- own_claims.c */

/* Adds c to o->asked unless the owner holds it, with the claims that follow from it. Learns intents. */
void own_claims_ask(struct scheduler *s, struct claim_owner *o, const struct row_claim *c);
/* These remove all asked claims, or the transient ones, from o->own. The caller frees their entries afterwards. */
void own_claims_drop_asked(struct claim_owner *o);
void own_claims_drop_transient(struct claim_owner *o);
bool own_claims_lock_in(const struct claim_request *r, uint64_t table);

/* ---- blockers.c */

struct wait_edge {
	struct claim_owner *blocker;   /* NULL: there is none */
	const struct row_claim *claim; /* of the waiter; NULL for a wait that concerns no particular rows */
	enum claim_harm harm;
	bool is_for_lock;
	size_t reached; /* others queue only for so many of the waiter's first claims; 0: for all */
};

struct wait_edge blockers_find(const struct scheduler *s, const struct claim_owner *o); /* for o->asked */
struct wait_edge blockers_find_holder(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c,
				      bool is_for_lock);
/* From now on, o does not wait for the blocker unless that would do more harm. False: it cannot pass any more. */
bool blockers_pass(struct claim_owner *o, const struct claim_owner *blocker, enum claim_harm harm);

/* Whether the owner's writes are on their way to the log, so that no deadlock can involve it. */
static inline bool owner_is_committing(const struct claim_owner *o)
{
	return o->step >= STEP_CLAIMS_COMMIT && o->ticket == 0;
}

static inline bool owner_only_reads(const struct claim_owner *o)
{
	return o->is_reader && o->step <= STEP_CLAIMS_STATEMENT && !o->holds_locks && !o->request.has_locks;
}

/* A newer snapshot could fail such a reader, and claims cannot help it any more. */
static inline bool owner_keeps_snapshot(const struct claim_owner *o)
{
	return o->is_passed && owner_only_reads(o);
}

#endif
