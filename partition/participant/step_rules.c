/* step_rules.c - see step_rules.h. */
#include "partition/participant/step_rules.h"

#include <assert.h>
#include <sys/param.h>

#include "common/base/planted.h"

static bool is_forgotten(const struct step *step, const struct txn_facts *txn)
{
	return txn->stored == STORED_NOTHING && step->id.time_us <= txn->horizon_us && !PLANTED(BUG_STEP_NO_HORIZON);
}

static struct step_verdict reply_only(enum step_status status, const struct txn_facts *txn)
{
	return (struct step_verdict){.status = status, .stamp = txn->clock};
}

static struct step_verdict abort_with(enum step_status status)
{
	return (struct step_verdict){.status = status, .stores = STORED_ABORTED};
}

/* A stamp above the clock was stored by this very record, whose clock may still rise. */
static struct step_verdict committed(const struct txn_facts *txn)
{
	return (struct step_verdict){.status = STEP_STATUS_COMMITTED,
				     .stamp = txn->stamp,
				     .clock = {.at_least = txn->stamp, .is_stamp = txn->stamp > txn->clock}};
}

static struct step_clock next_clock(const struct txn_facts *txn, uint64_t stamp, bool is_stamp)
{
	return (struct step_clock){.at_least = MAX(txn->clock + 1, stamp),
				   .is_stamp = is_stamp && !PLANTED(BUG_STEP_EARLY_STAMP)};
}

struct step_verdict step_refuse(const struct step *step, const struct step_facts *facts, enum step_status status)
{
	const struct txn_facts *txn = &facts->txn;
	bool is_undecided = txn->stored == STORED_OPEN || (txn->stored == STORED_NOTHING && !is_forgotten(step, txn));
	struct step_verdict v = reply_only(status, txn);

	assert(step->kind != STEP_KIND_FINISH && step->kind != STEP_KIND_RESOLVE);
	assert(status != STEP_STATUS_OK && status != STEP_STATUS_COMMITTED);
	if (step->kind == STEP_KIND_DECIDE && is_undecided)
		return abort_with(status);
	/* A lockless `open` runs even if another transaction holds its keys, so it must not take them. */
	if (step->kind == STEP_KIND_OPEN && step->flags & STEP_FLAG_LOCKLESS)
		return v;
	/* The client of a stream learns the error and goes on, so the keys that caused it must stay locked. */
	if (step->kind == STEP_KIND_OPEN && is_undecided && status == STEP_STATUS_FAILED)
		v.stores = STORED_OPEN;
	return v;
}

/* No other partition compares such a commit with its clock. If it raised this one's, each transaction of an ORM would
 * make the next group snapshot write a record in every other partition. A stamp of 0 would mean "aborted". */
static bool keeps_clock(const struct step *step, const struct txn_facts *txn)
{
	return step->kind == STEP_KIND_DECIDE && partition_set_count(step->participants) == 1 && step->claim.ordinary &&
	       !step->claim.all && step->claim.count == 0 && txn->clock > 0;
}

/* `open`, `prepare`, `decide` and `run`, once the id and the receipt allow them. */
static struct step_verdict judge_statements(const struct step *step, const struct step_facts *facts)
{
	const struct txn_facts *txn = &facts->txn;
	bool takes_locks = step->kind == STEP_KIND_OPEN || step->kind == STEP_KIND_PREPARE;
	struct step_verdict v = {.runs = true, .keeps = !takes_locks, .stamp = txn->clock};

	if (facts->is_stale)
		return step_refuse(step, facts, STEP_STATUS_STALE);
	if (step->kind == STEP_KIND_OPEN && step->flags & STEP_FLAG_LOCKLESS) /* It only asks for generated ids. */
		return v;
	if ((facts->is_locked && !(step->kind == STEP_KIND_DECIDE && PLANTED(BUG_STEP_DECIDE_IGNORES_LOCKS))) ||
	    (facts->is_wanted && takes_locks && txn->stored == STORED_NOTHING)) {
		if (step->may_wait)
			return (struct step_verdict){.waits = true};
		return step_refuse(step, facts, STEP_STATUS_LOCKED);
	}
	if (step->kind == STEP_KIND_RUN) {
		v.clock.at_least = step->stamp;
	} else if (step->kind == STEP_KIND_OPEN) {
		v.stores = STORED_OPEN;
	} else if (keeps_clock(step, txn)) {
		v.stores = STORED_COMMITTED;
		v.status = STEP_STATUS_COMMITTED;
	} else {
		v.clock = next_clock(txn, step->stamp, true);
		v.clock.is_outcome = v.keeps && v.clock.is_stamp;
		v.stamp = v.clock.at_least;
		v.stores = v.keeps ? STORED_COMMITTED : STORED_PREPARED;
		v.status = v.keeps ? STEP_STATUS_COMMITTED : STEP_STATUS_OK;
	}
	return v;
}

static struct step_verdict judge_attempt(const struct step *step, const struct step_facts *facts)
{
	const struct txn_facts *txn = &facts->txn;

	assert(step->kind == STEP_KIND_OPEN || step->kind == STEP_KIND_PREPARE || step->kind == STEP_KIND_DECIDE);
	if (txn->stored == STORED_COMMITTED)
		return committed(txn);
	if (facts->has_receipt)
		return step_refuse(step, facts, STEP_STATUS_REPEATED);
	if (txn->stored == STORED_ABORTED && !PLANTED(BUG_STEP_OUTCOME_NO_FENCE)) /* (1) */
		return reply_only(STEP_STATUS_ABORTED, txn);
	if (is_forgotten(step, txn))
		return reply_only(STEP_STATUS_FORGOTTEN, txn);
	if (txn->stored != STORED_PREPARED)
		return judge_statements(step, facts);
	/* (2) A second `prepare` runs for its results only. The first one may be in this very record. */
	if (step->kind == STEP_KIND_PREPARE)
		return (struct step_verdict){.runs = true, .stamp = txn->clock, .clock = {txn->clock, true, false}};
	return reply_only(STEP_STATUS_LOCKED, txn);
}

static struct step_verdict judge_finish(const struct step *step, const struct txn_facts *txn)
{
	if (txn->stored == STORED_COMMITTED || txn->stored == STORED_ABORTED || is_forgotten(step, txn))
		return reply_only(STEP_STATUS_OK, txn);
	if (!step->commits)
		return abort_with(STEP_STATUS_OK);
	if (txn->stored != STORED_PREPARED)
		return reply_only(STEP_STATUS_ABORTED, txn);
	return (struct step_verdict){.runs = true,
				     .keeps = true,
				     .stores = STORED_COMMITTED,
				     .stamp = step->stamp,
				     .clock =
					 next_clock(txn, PLANTED(BUG_STEP_FINISH_NO_STAMP) ? 0 : step->stamp, false)};
}

static struct step_verdict judge_resolve(const struct step *step, const struct step_facts *facts)
{
	const struct txn_facts *txn = &facts->txn;

	if (step->id.time_us == 0 && step->id.random == 0)
		return reply_only(facts->has_receipt ? STEP_STATUS_REPEATED : STEP_STATUS_OK, txn);
	if (txn->stored == STORED_COMMITTED)
		return committed(txn);
	if (txn->stored == STORED_PREPARED) /* (2) */
		return reply_only(STEP_STATUS_OK, txn);
	if (is_forgotten(step, txn))
		return reply_only(STEP_STATUS_FORGOTTEN, txn);
	if (txn->stored == STORED_ABORTED || PLANTED(BUG_STEP_RESOLVE_STORES_NOTHING))
		return reply_only(STEP_STATUS_ABORTED, txn);
	return abort_with(STEP_STATUS_ABORTED);
}

static struct step_verdict judge_by_kind(const struct step *step, const struct step_facts *facts)
{
	switch (step->kind) {
	case STEP_KIND_RUN:
		return judge_statements(step, facts);
	case STEP_KIND_FINISH:
		return judge_finish(step, &facts->txn);
	case STEP_KIND_RESOLVE:
		return judge_resolve(step, facts);
	default:
		return judge_attempt(step, facts);
	}
}

/* The invariants of step_rules.h hold for any step and any facts. */
static void check_transition(const struct step *step, const struct txn_facts *txn, const struct step_verdict *v)
{
	/* (1) */
	assert(txn->stored != STORED_COMMITTED && !is_forgotten(step, txn));
	assert(txn->stored != STORED_ABORTED || PLANTED(BUG_STEP_OUTCOME_NO_FENCE));
	/* (2) */
	assert(txn->stored != STORED_PREPARED || step->kind == STEP_KIND_FINISH);
	assert(v->stores != STORED_COMMITTED || step->kind == STEP_KIND_DECIDE ||
	       (txn->stored == STORED_PREPARED && step->commits));
	/* (3). The sum wraps, as in next_clock(), if the stored clock has the largest value. */
	assert(v->stores == STORED_OPEN || v->stores == STORED_ABORTED || keeps_clock(step, txn) ||
	       v->clock.at_least >= txn->clock + 1);
}

struct step_verdict step_judge(const struct step *step, const struct step_facts *facts)
{
	const struct step_verdict v = judge_by_kind(step, facts);

	assert(!v.waits || (step->may_wait && !v.runs && v.stores == STORED_NOTHING));
	assert(step->kind == STEP_KIND_RUN || (v.runs && v.keeps) == (v.stores == STORED_COMMITTED));
	assert(!v.clock.is_outcome || (step->kind == STEP_KIND_DECIDE && v.stores == STORED_COMMITTED));
	if (v.stores != STORED_NOTHING)
		check_transition(step, &facts->txn, &v);
	return v;
}
