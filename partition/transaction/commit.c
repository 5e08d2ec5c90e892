/* commit.c - see commit.h. */
#include "partition/transaction/commit.h"

#include <assert.h>

#include "common/base/planted.h"
#include "common/partition/exact_hash.h"

static bool is_empty(struct partition_set s)
{
	return (s.bits[0] | s.bits[1]) == 0;
}

unsigned txn_commit_choose_decider(const struct decider_facts *facts)
{
	unsigned highest = 0;

	if (!facts->relies_on_claims || (facts->is_repeatable && !PLANTED(BUG_TXN_REPEAT_MOVES_DECIDER)))
		return facts->home;
	/* Only a prepared part keeps its key locks beyond its record, and all ordinary tables share one. */
	if (facts->uses_ordinary_tables)
		return 1;
	if (PLANTED(BUG_TXN_HOME_DECIDES))
		return facts->home;
	/* `decide` comes last, so only in the highest partition may it wait for a lock (1) instead of ending the attempt. */
	for (unsigned p = 0; (p = partition_set_next(facts->partitions, p)) != 0;)
		highest = p;
	return highest;
}

void txn_commit_begin(struct txn_commit *c, uint64_t wall_us, uint64_t random)
{
	/* The margin keeps the id above a horizon that advances with a clock ahead of ours. */
	uint64_t least_us = c->horizon_us > 0 ? c->horizon_us + 30000000 : 0;

	assert(c->phase == ROUND_IDLE);
	assert(c->outcome != ATTEMPT_OPEN || is_empty(c->held)); /* Nothing would release those locks. */
	*c = (struct txn_commit){.id = {wall_us > least_us ? wall_us : least_us, random},
				 .keeps_locks = c->keeps_locks,
				 .is_ordered = c->is_ordered,
				 .horizon_us = c->horizon_us};
}

/* ---- phases */

static void enter(struct txn_commit *c, enum txn_round phase, struct partition_set partitions)
{
	assert(is_empty(c->unsent) && is_empty(c->awaited));
	c->phase = is_empty(partitions) ? ROUND_IDLE : phase;
	c->unsent = partitions;
}

static void finish(struct txn_commit *c, enum txn_outcome outcome)
{
	assert(c->outcome == ATTEMPT_OPEN);
	assert(outcome != ATTEMPT_COMMITTED || c->phase == ROUND_DECIDING || c->phase == ROUND_RESOLVING);
	c->outcome = outcome;
	c->is_sequential = false;
	enter(c, ROUND_FINISHING, c->held);
}

/* The attempt can no longer commit. */
static void give_up(struct txn_commit *c)
{
	bool retries = c->cause == STEP_STATUS_LOCKED || c->cause == STEP_STATUS_ABORTED ||
		       c->cause == STEP_STATUS_BLOCKED || c->cause == STEP_STATUS_FORGOTTEN ||
		       (c->cause == STEP_STATUS_FAILED && c->in_doubt);

	if (c->cause == STEP_STATUS_REFUSED)
		c->cause = STEP_STATUS_FAILED;
	c->is_ordered |= retries && !c->is_lockless;
	finish(c, retries ? ATTEMPT_RETRY : ATTEMPT_ABORTED);
}

/* Whether a step for one of these partitions could wait for locks, if it went alone (1). */
static bool could_wait(const struct txn_commit *c, struct partition_set partitions)
{
	for (unsigned p = 0; (p = partition_set_next(partitions, p)) != 0;)
		if (partition_set_next(c->held, p - 1) == 0)
			return true;
	return false;
}

/* An attempt may need several rounds for its locks: one that reserves rowids locks the lowest partition first. If the
 * next round were not sequential too, every attempt would fail at the same lock, and nobody would wait for it. */
static void begin_round(struct txn_commit *c, struct partition_set partitions)
{
	assert(c->phase == ROUND_IDLE && c->outcome == ATTEMPT_OPEN);
	assert(!c->in_doubt); /* (2) */
	c->cause = STEP_STATUS_OK;
	c->is_sequential = c->is_ordered && could_wait(c, partitions);
}

void txn_commit_open(struct txn_commit *c, struct partition_set partitions)
{
	begin_round(c, partitions);
	c->is_sequential |= c->keeps_locks;
	enter(c, ROUND_OPENING, partitions);
}

void txn_commit_decide(struct txn_commit *c, struct partition_set partitions, unsigned decider)
{
	assert(partition_set_has(partitions, decider));
	begin_round(c, partitions);
	c->is_lockless = false;
	c->decider = decider;
	c->participants = partitions = partition_set_union(partitions, c->held);
	if (!c->is_sequential || partition_set_next(partitions, decider) == 0)
		partition_set_remove(&partitions, decider); /* `decide` takes its locks */
	if (is_empty(partitions))
		enter(c, ROUND_DECIDING, partition_set_of(decider));
	else
		enter(c, ROUND_PREPARING, partitions);
}

void txn_commit_abort(struct txn_commit *c)
{
	assert(c->phase == ROUND_IDLE && c->outcome == ATTEMPT_OPEN);
	assert(!c->in_doubt); /* (2) */
	c->is_ordered = true;
	finish(c, ATTEMPT_ABORTED);
}

void txn_commit_add_holder(struct txn_commit *c, unsigned partition)
{
	assert(c->outcome == ATTEMPT_OPEN && (c->phase == ROUND_IDLE || c->phase == ROUND_OPENING));
	partition_set_add(&c->held, partition);
}

/* Whether every participant but the decider has accepted its `prepare`. */
static bool all_are_prepared(const struct txn_commit *c)
{
	const struct partition_set ready = partition_set_union(c->held, partition_set_of(c->decider));

	return c->cause == STEP_STATUS_OK &&
	       partition_set_count(partition_set_union(ready, c->participants)) == partition_set_count(ready);
}

unsigned txn_commit_next(struct txn_commit *c, struct step *step)
{
	static const enum step_kind kinds[] = {[ROUND_OPENING] = STEP_KIND_OPEN,
					       [ROUND_PREPARING] = STEP_KIND_PREPARE,
					       [ROUND_DECIDING] = STEP_KIND_DECIDE,
					       [ROUND_RESOLVING] = STEP_KIND_RESOLVE,
					       [ROUND_FINISHING] = STEP_KIND_FINISH};
	unsigned p = partition_set_next(c->unsent, 0);
	bool is_alone, skips_decider;

	if (p == 0 || (c->is_sequential && !is_empty(c->awaited)))
		return 0;
	assert(c->phase != ROUND_IDLE && !partition_set_has(c->awaited, p));
	assert((c->phase == ROUND_FINISHING) == (c->outcome != ATTEMPT_OPEN));
	assert(c->phase != ROUND_DECIDING || (p == c->decider && all_are_prepared(c)));
	partition_set_remove(&c->unsent, p);
	is_alone = is_empty(c->awaited) && (c->is_sequential || is_empty(c->unsent));
	/* If this step meets a lock, the lower decider probably will too, and cannot wait: waiting here is in vain.
	 * That is not so with keeps_locks. Such a transaction mostly meets a prepared part that is about to end. If that has
	 * the same decider, it holds no lock there. Otherwise the next attempt is ordered, as without this wait. */
	skips_decider =
	    c->phase == ROUND_PREPARING && c->decider < p && !partition_set_has(c->held, c->decider) && !c->keeps_locks;
	step->kind = c->phase == ROUND_PREPARING && p == c->decider ? STEP_KIND_OPEN : kinds[c->phase];
	step->id = c->id;
	step->decider = c->decider;
	step->participants = c->participants;
	step->may_wait = (is_alone && !skips_decider && partition_set_next(c->held, p - 1) == 0) ||
			 (c->keeps_locks && c->phase == ROUND_OPENING) || PLANTED(BUG_TXN_WAITS_OUT_OF_ORDER);
	step->commits = c->outcome == ATTEMPT_COMMITTED;
	step->stamp = c->phase == ROUND_DECIDING || step->commits ? c->stamp : 0;
	step->has_copied_hash = c->phase == ROUND_DECIDING && c->has_copied_hash;
	step->copied_hash = c->copied_hash;
	partition_set_add(&c->awaited, p);
	return p;
}

/* ---- replies */

static bool is_statements_error(enum step_status status, const struct query_error *error)
{
	return status == STEP_STATUS_FAILED && error->statement >= 0 && !error->outcome_unknown;
}

/* A statement's error counts only if every partition has run its statements. */
static int importance(enum step_status status, const struct query_error *error)
{
	switch (status) {
	case STEP_STATUS_OK:
		return 0;
	case STEP_STATUS_CHANGED:
		return 2;
	case STEP_STATUS_STALE:
		return 4;
	case STEP_STATUS_FAILED:
		return is_statements_error(status, error) ? 1 : 5;
	case STEP_STATUS_REPEATED:
		return 6;
	default:
		return 3;
	}
}

static void note_refusal(struct txn_commit *c, unsigned partition, enum step_status status,
			 const struct query_error *error)
{
	int more = importance(status, error) - importance(c->cause, &c->error);

	if (more > 0 || (more == 0 && error->statement < c->error.statement)) {
		c->cause = status;
		c->error = *error;
		c->culprit = partition;
	}
}

static void on_prepared(struct txn_commit *c, unsigned partition, const struct step_reply *reply)
{
	const uint64_t exact_hash = exact_hash_of_reply(reply);
	struct query_error error;

	if (reply->stamp > c->stamp && !PLANTED(BUG_TXN_IGNORES_STAMPS))
		c->stamp = reply->stamp;
	if (c->has_copied_hash && c->copied_hash != reply->copied_hash) {
		query_error_set(&error, QUERY_FORBIDDEN, "%s", STEP_COPIES_DIFFER);
		note_refusal(c, partition, STEP_STATUS_FAILED, &error);
	} else if (exact_hashes_differ(c->exact_hash, exact_hash)) {
		query_error_set(&error, QUERY_FORBIDDEN, "%s", EXACT_HASH_DIFFERS);
		note_refusal(c, partition, STEP_STATUS_FAILED, &error);
	}
	if (exact_hash != 0)
		c->exact_hash = exact_hash;
	c->has_copied_hash = true;
	c->copied_hash = reply->copied_hash;
}

/* The reply to `open` or `prepare`. */
static void on_locked(struct txn_commit *c, unsigned partition, const struct step_reply *reply)
{
	bool took_nothing = reply->status == STEP_STATUS_LOCKED || reply->status == STEP_STATUS_STALE ||
			    reply->status == STEP_STATUS_BLOCKED || reply->error.reason == QUERY_REASON_ROW_LOCKED ||
			    (reply->status == STEP_STATUS_FAILED && reply->error.code == QUERY_REMOTE_ERROR);

	if (!c->is_lockless && (!took_nothing || reply->error.outcome_unknown))
		partition_set_add(&c->held, partition);
	if (reply->status != STEP_STATUS_OK) {
		note_refusal(c, partition, reply->status, &reply->error);
		c->unsent = (struct partition_set){0};
	} else if (c->phase == ROUND_PREPARING && partition != c->decider) {
		on_prepared(c, partition, reply);
	}
	if (!is_empty(c->unsent) || !is_empty(c->awaited))
		return;
	if (c->phase == ROUND_OPENING && importance(c->cause, &c->error) <= 1)
		c->phase = ROUND_IDLE;
	else if (c->cause == STEP_STATUS_OK)
		enter(c, ROUND_DECIDING, partition_set_of(c->decider));
	else
		give_up(c);
}

/* The reply to `decide` or `resolve`. A decider stores "aborted" before it refuses, so its refusal is final. Only
 * one because of claims stores nothing, and a duplicate of the step may get it although the other copy commits. */
static void on_decided(struct txn_commit *c, const struct step_reply *reply)
{
	enum step_status status = reply->status;
	bool is_decide = c->phase == ROUND_DECIDING;
	bool is_for_claims = status == STEP_STATUS_BLOCKED || status == STEP_STATUS_REFUSED;
	bool is_final = status != STEP_STATUS_FAILED && !is_for_claims;

	assert(is_decide || (c->phase == ROUND_RESOLVING && c->in_doubt));
	if (is_decide && status != STEP_STATUS_COMMITTED) {
		c->in_doubt = reply->error.outcome_unknown || is_for_claims;
		note_refusal(c, c->decider, status, &reply->error);
	}
	if (is_final)
		partition_set_remove(&c->held, c->decider);
	if (status == STEP_STATUS_COMMITTED) {
		c->stamp = reply->stamp;
		finish(c, ATTEMPT_COMMITTED);
	} else if (status == STEP_STATUS_FORGOTTEN && c->in_doubt) {
		finish(c, ATTEMPT_UNKNOWN);
	} else if (is_final || !c->in_doubt || PLANTED(BUG_TXN_TRUSTS_REFUSAL)) {
		give_up(c);
	} else if (is_decide) {
		enter(c, ROUND_RESOLVING, partition_set_of(c->decider));
	} else {
		c->outcome = ATTEMPT_UNKNOWN;
		c->phase = ROUND_IDLE;
	}
}

void txn_commit_on_reply(struct txn_commit *c, unsigned partition, const struct step_reply *reply)
{
	assert(partition_set_has(c->awaited, partition));
	partition_set_remove(&c->awaited, partition);
	if (reply->status == STEP_STATUS_FORGOTTEN && reply->horizon_us > c->horizon_us)
		c->horizon_us = reply->horizon_us;
	if (c->phase == ROUND_OPENING || c->phase == ROUND_PREPARING)
		on_locked(c, partition, reply);
	else if (c->phase != ROUND_FINISHING)
		on_decided(c, reply);
	else if (is_empty(c->unsent) && is_empty(c->awaited))
		c->phase = ROUND_IDLE; /* A partition that has missed its `finish` asks the decider. */
}
