/*
 * commit.h - the router's side of the commit protocol: which step goes to which partition next.
 *
 * A transaction is a series of attempts, each with its own id. The caller starts a round, sends every step that
 * txn_commit_next() returns, and reports each reply, until txn_commit_is_idle(). Pure: no I/O and no clock.
 *
 * Invariants: (1) A step waits for a lock only if the attempt can hold none in that partition or a higher one, so there
 * is no deadlock. With keeps_locks it may always wait, and deadlocks.c ends the deadlocks.
 * (2) Once `decide` may have run, only the decider's stored outcome ends the attempt.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_COMMIT_H
#define GRIZZLY_PARTITION_TRANSACTION_COMMIT_H

#include "common/partition/step.h"

enum txn_round { ROUND_IDLE, ROUND_OPENING, ROUND_PREPARING, ROUND_DECIDING, ROUND_RESOLVING, ROUND_FINISHING };

enum txn_outcome {
	ATTEMPT_OPEN,      /* the attempt goes on; after a round of `open`, `cause` is OK or a statement's error */
	ATTEMPT_COMMITTED, /* the client may be told at once, before the `finish` steps are answered */
	ATTEMPT_RETRY,     /* aborted, but a new attempt may succeed */
	ATTEMPT_ABORTED,   /* `cause` says why: FAILED, STALE, CHANGED or REPEATED */
	ATTEMPT_UNKNOWN,   /* the decider has not replied; the partitions ask it for the outcome themselves */
};

/* Zero-initialise it. The caller only reads the fields. */
struct txn_commit {
	struct txn_id id;
	enum txn_round phase;
	enum txn_outcome outcome;
	enum step_status cause; /* the most important refusal of the round */
	struct query_error error;
	unsigned culprit; /* the partition that sent it */

	unsigned decider;
	struct partition_set participants;
	struct partition_set held;            /* may have locks of this attempt */
	struct partition_set unsent, awaited; /* the steps of this phase */
	bool is_lockless;   /* the rounds of `open` take no locks; the caller sets it before the first */
	bool keeps_locks;   /* `open` waits for any lock instead of ending the attempt; the caller sets it too */
	bool is_ordered;    /* an earlier attempt met a lock */
	bool is_sequential; /* the phase sends one step at a time, in ascending order */
	bool in_doubt;      /* a copy of `decide` may have run unseen */
	bool has_copied_hash;
	uint64_t copied_hash, stamp, horizon_us;
	uint64_t exact_hash; /* the caller sends it with `decide` (exact_hash.h) */
};

struct decider_facts {
	struct partition_set partitions; /* those that take part */
	unsigned home;                   /* the owner of the first key that the transaction names; 0: none */
	bool relies_on_claims;           /* so it takes its key locks only in the commit */
	bool uses_ordinary_tables;
	bool is_repeatable; /* a copy of the request may reach any router, also one of release 0.8.0 */
};

/* The partition that should decide; 0: any. */
unsigned txn_commit_choose_decider(const struct decider_facts *facts);

/* Begins an attempt, whose id is above every horizon that the earlier ones have met. */
void txn_commit_begin(struct txn_commit *c, uint64_t wall_us, uint64_t random);

/* Each starts a round of an idle attempt whose outcome is ATTEMPT_OPEN. */
void txn_commit_open(struct txn_commit *c, struct partition_set partitions);
void txn_commit_decide(struct txn_commit *c, struct partition_set partitions, unsigned decider); /* one of them */
void txn_commit_abort(struct txn_commit *c);

/* Returns the partition for the next step, or 0 if none is due. It sets all that the protocol decides, but neither
 * claim nor statements. An `open` step in ROUND_PREPARING only takes locks, and needs no statements. */
unsigned txn_commit_next(struct txn_commit *c, struct step *step);
/* Takes the only reply to a step. If none came, it is FAILED, with error.outcome_unknown unless it was never sent. */
void txn_commit_on_reply(struct txn_commit *c, unsigned partition, const struct step_reply *reply);
/* The caller has sent that partition an `open` step of its own, which does not wait. */
void txn_commit_add_holder(struct txn_commit *c, unsigned partition);

static inline bool txn_commit_is_idle(const struct txn_commit *c)
{
	return c->phase == ROUND_IDLE;
}

#endif
