/*
 * execute_claims.c - see execute_claims.h.
 *
 * A transaction without CLAIM_FLAG_STATEMENTS has locked all keys, or is a single request. Its statements take no claims,
 * but they take row locks, and its writes wait for those of others.
 */
#include "partition/claims/execute_claims.h"

#include <sys/param.h>

#include "engine/transaction/conn_pool.h"
#include "gateway/hrana/hrana.h"
#include "engine/transaction/txn_log.h"

static bool claims_statements(const struct step *step)
{
	return step->claim_flags & CLAIM_FLAG_STATEMENTS;
}

/* Otherwise a long transaction beside other writers would take quadratic time. */
static void count_replay(struct group_claimant *g, const struct step *step)
{
	g->replayed += step->statement_count;
	if (claims_statements(step) && txn_replays_are_many(g->replayed, step->statement_count))
		claimant_claim_tables(&g->claimant);
}

/* A worker waits for DDL or a move before it takes its next job, or these would never find all rows unlocked. */
static bool begin_snapshot(struct frontend *f, const struct write_job *job, struct step_reply *reply)
{
	const struct step *step = job->step;
	const struct step_statement *locking = step_find_locking(step);
	struct group_claimant *g = job->part;

	g->claimant.has_key_locks = !(step->flags & STEP_FLAG_LOCKLESS);
	g->claimant.will_lock = locking != NULL && locking->locks;
	g->claimant.passes_claims =
	    step->claim_flags & CLAIM_FLAG_HAS_BEGUN || (!claims_statements(step) && !g->claimant.will_lock);
	while (!claimant_begin_snapshot(&g->claimant, job_claims_label(job)))
		if (!job_claims_are_granted(job, reply))
			return false;
	count_replay(g, step);
	g->snapshot_finishes = group_claimants_count_finishes(f->claimants);
	return true;
}

/* A transaction that has had a connection here, but no claimant, has begun under the previous master. */
static enum arrival arrival_of(const struct step *step, const struct group_claimant *g)
{
	if (step->replay.flags & REPLAY_FLAG_IS_REPLAY)
		return ARRIVAL_REPLAY;
	if (step_find_locking(step) != NULL)
		return ARRIVAL_LOCKS;
	if (g->has_run || !claims_statements(step))
		return ARRIVAL_OTHER;
	return step->connection != 0 ? ARRIVAL_REPLAY : ARRIVAL_CLAIMS;
}

/* The step keeps some of its time limit. */
static bool awaits_head_start(struct frontend *f, const struct write_job *job)
{
	return !hrana_note_arrival(f, job->part->term, arrival_of(job->step, job->part)) &&
	       job->step->timeout_ms > HEAD_START_LOCKS_MS;
}

bool execute_claims_begin(struct frontend *f, struct write_job *job, struct step_reply *reply)
{
	const struct step *step = job->step;
	const struct step_statement *locking = step_find_locking(step);

	if (step->claimant == 0 || (step->query != NULL && !claims_statements(step)))
		return true;
	/* A locker under key locks would lose them while it waits for writes that were only counted. */
	if (locking != NULL && locking->locks && !claims_statements(step))
		claims_stay_in_use(f->claims);
	if (!job_claims_take(f, job, CLAIMANT_ALWAYS, reply))
		return false;
	if (job->part == NULL)
		return true;
	if (awaits_head_start(f, job)) {
		job->part->is_delayed = true;
		reply->status = STEP_STATUS_BLOCKED;
		return false;
	}
	if (!job->part->has_run && !step->starts_over && claims_statements(step)) { /* Its claims have expired. */
		conn_pool_drop(f->conns, step->connection | CONN_OWNER_GROUP);
		reply->status = STEP_STATUS_EVICTED;
		return false;
	}
	if ((step->starts_over || !job->part->has_run) && !begin_snapshot(f, job, reply))
		return false;
	if (!claims_statements(step)) /* It may make no request. */
		claimant_note_activity(&job->part->claimant);
	job->part->claimant.passes_claims = !claims_statements(step) || step->is_nowait;
	return true;
}

/* The finder of a worker must never see an uncommitted schema. After DDL only the commit checks the writes. */
struct step_claims execute_claims_for(const struct write_job *job, struct query_conn *own, struct query_conn *c)
{
	const struct step *step = job->step;
	struct group_claimant *g = job->part;
	struct step_claims claims = {0};

	if (g == NULL)
		return claims;
	claims.rowids = &g->rowids;
	claims.claimant = &g->claimant;
	claims.next_index = g->next_index;
	claims.watched_end = g->watched_end;
	claims.higher_tables = g->higher_tables;
	claims.only_of_writes = !claims_statements(step) || step->is_nowait;
	if (step->claim_flags & CLAIM_FLAG_OWN_SCHEMA) {
		claims.lock_finder = claim_finder_for_locks(c, g->claimant.all);
		return claims;
	}
	claims.lock_finder = claim_finder_of(own, g->claimant.all);
	if (claims_statements(step) || claimant_finds_other_locker(&g->claimant))
		claims.finder = claims.lock_finder;
	return claims;
}

enum step_status execute_claims_await_prepared(const struct write_job *job, struct txn_id holder,
					       struct step_reply *reply)
{
	if (!claims_statements(job->step))
		return STEP_STATUS_LOCKED;
	reply->claims.blocker = holder.random;
	return group_claimant_await_finish(job->part, holder) ? STEP_STATUS_BLOCKED : STEP_STATUS_EVICTED;
}

/* The earlier statements or queries run again, and their requests would replace the one that has waited. */
enum step_status execute_claims_await(const struct write_job *job, const struct step_claims *claims,
				      struct step_reply *reply)
{
	job->part->keeps_request = claims->count > 1 || job->step->query != NULL;
	return job_claims_are_granted(job, reply) ? STEP_STATUS_EVICTED : reply->status;
}

static bool leaves_writes_unwatched(const struct step *step, const struct group_claimant *g)
{
	for (size_t i = 0; !g->has_run && i < step->statement_count; i++)
		if (step->statements[i].shown != 0) /* It has run under a claimant that is lost. */
			return true;
	return step->replay.flags & REPLAY_FLAG_IS_REPLAY || step->claim_flags & CLAIM_FLAG_OWN_SCHEMA ||
	       !claims_statements(step);
}

void execute_claims_end(struct write_job *job, const struct step_claims *claims, struct step_reply *reply)
{
	struct group_claimant *g = job->part;

	reply->claims.is_present = job->step->claimant != 0;
	if (g == NULL)
		return;
	g->was_unwatched |= leaves_writes_unwatched(job->step, g);
	g->has_run |= claims->claimant != NULL;
	g->higher_tables |= claims->higher_tables;
	if (claims->count > 0 && job->step->flags & STEP_FLAG_LOCKLESS)
		g->watched_end = MAX(g->watched_end, claims->last_index + 1);
	if (claims->count > 0)
		g->next_index = MAX(g->next_index, claims->last_index + (reply->connection != 0));
	reply->claims.holds_locks = claimant_holds_locks(&g->claimant);
	rd_init(&reply->claims.restricted, claims->restricted.data, claims->restricted.len);
	reply->claims.replay = (struct step_replay){.flags = claims->uses_values ? REPLAY_FLAG_USES_VALUES : 0,
						    .rowid_term = claims->rowid_term,
						    .receipt = {claims->receipt.data, claims->receipt.len}};
	group_claimant_return(g, false);
	job->part = NULL;
}
