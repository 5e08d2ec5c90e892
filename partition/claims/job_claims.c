/* job_claims.c - see job_claims.h. */
#include "partition/claims/job_claims.h"

#include <sys/param.h>

#include "common/base/clock.h"

#define DAY_MS 86400000

/* ---- any step */

/* A step in a bundle has no activity. */
uint64_t job_claims_label(const struct write_job *job)
{
	return job->request->activity != NULL ? activity_id(job->request->activity) : job->step->id.random;
}

static bool block(struct step_reply *reply, uint64_t blocker)
{
	reply->status = STEP_STATUS_BLOCKED;
	reply->error = (struct query_error){.statement = -1};
	reply->claims = (struct claims_reply){.is_present = true, .blocker = blocker};
	return false;
}

static bool refuse(struct step_reply *reply, enum claim_failure failure)
{
	reply->status = STEP_STATUS_REFUSED;
	reply->claims.is_present = true;
	claim_failure_explain(failure, &reply->error);
	if (reply->error.reason == QUERY_REASON_NONE) /* The router would try again. */
		reply->error.reason = QUERY_REASON_LOCK_LOST;
	return false;
}

/* The job's own deadline may be that of a bundle. */
bool job_claims_are_granted(const struct write_job *job, struct step_reply *reply)
{
	const uint64_t deadline_ms = MAX(job->deadline_ms, clock_mono_ms() + MIN(job->step->timeout_ms, DAY_MS));
	struct group_claimant *g = job->part;

	g->was_blocked = true;
	if (claimant_await(&g->claimant, &(struct claim_wait){group_claimant_wake, g, NULL, deadline_ms}))
		return block(reply, claimant_get_blocker_label(&g->claimant));
	if (claimant_has_failed(&g->claimant))
		return refuse(reply, g->claimant.failure);
	if (g->keeps_request)
		claimant_keep_request(&g->claimant);
	g->was_blocked = g->keeps_request = false;
	return true;
}

static enum claim_scope scope_of(const struct step *step)
{
	if (step->claim_flags & CLAIM_FLAG_ALL_ROWS)
		return SCOPE_ALL_ROWS;
	return step->claim_flags & CLAIM_FLAG_SCHEMA ? SCOPE_SCHEMA : SCOPE_ROWS;
}

static bool admit(const struct write_job *job, struct step_reply *reply)
{
	struct group_claimant *g = job->part;

	if (g != NULL && g->was_blocked && !job_claims_are_granted(job, reply))
		return false;
	if (job->step->claim_flags & CLAIM_FLAG_HAS_LOCKS && (g == NULL || !claimant_holds_locks(&g->claimant)))
		return refuse(reply, FAILURE_LOST);
	if (g == NULL || g->claimant.group_id == 0)
		return true;
	while (!claimant_widen_scope(&g->claimant, scope_of(job->step), job_claims_label(job)))
		if (!job_claims_are_granted(job, reply))
			return false;
	if (g->claimant.scope == SCOPE_ALL_ROWS)
		claimant_set_turn(&g->claimant, CLAIM_ALL_ROWS_WAIT_MS);
	return true;
}

bool job_claims_take(struct frontend *f, struct write_job *job, enum claimant_need need, struct step_reply *reply)
{
	switch (group_claimant_take(f->claimants, job->step, need, job_claims_label(job), &job->part)) {
	case TAKING_DONE:
		return admit(job, reply);
	case TAKING_PREPARED: /* The step is repeated, and changes nothing. */
		return job->step->kind != STEP_KIND_EXECUTE || block(reply, 0);
	case TAKING_BUSY:
		return block(reply, 0);
	default:
		reply->status = STEP_STATUS_FAILED;
		query_error_set_memory(&reply->error);
		return false;
	}
}

/* ---- in the writer */

static void answer(struct write_job *job, const struct step_reply *reply)
{
	buf_clear(&job->answer);
	step_reply_encode_head(&job->answer, reply);
	job->error = (struct query_error){.statement = -1};
	job->outcome = job->answer.failed ? WRITE_ERROR : WRITE_DONE;
	if (job->answer.failed)
		query_error_set_memory(&job->error);
}

static bool reserves_rowids(const struct step *step)
{
	for (size_t i = 0; i < step->statement_count; i++)
		if (step->statements[i].may_reserve && step->statements[i].wants_result)
			return true;
	return false;
}

/* Returns the time of the step's STEP_ORDERED_SQL, or 0. */
static uint64_t ordered_time(const struct step *step)
{
	for (size_t i = 0; i < step->statement_count; i++)
		if (step->statements[i].is_trusted && strcmp(step->statements[i].statement.sql, STEP_ORDERED_SQL) == 0)
			return step->statements[i].time_us;
	return 0;
}

static void order_commit(const struct write_job *job)
{
	struct group_claimant *g = job->part;
	const uint64_t time_us = ordered_time(job->step);

	if (time_us == 0)
		return;
	claimant_begin_write(&g->claimant, job_claims_label(job));
	if (claimant_is_counted(&g->claimant))
		claimant_stop_counting(&g->claimant, job_claims_label(job));
	claimant_order_commit(&g->claimant, g->was_unwatched || !g->has_run ? time_us : 0);
}

static enum claimant_need need_of(const struct step *step)
{
	if (reserves_rowids(step) || scope_of(step) != SCOPE_ROWS || ordered_time(step) != 0)
		return CLAIMANT_ALWAYS;
	return step->kind != STEP_KIND_OPEN ? CLAIMANT_FOR_WRITE : CLAIMANT_IF_KNOWN;
}

bool job_claims_begin_write(struct frontend *f, struct write_job *job)
{
	const struct step *step = job->step;
	struct step_reply reply = {0};
	struct claimant *claimant;

	if (step->kind > STEP_KIND_DECIDE || step->query != NULL)
		return true;
	if (!job_claims_take(f, job, need_of(step), &reply)) {
		answer(job, &reply);
		return false;
	}
	if (job->part == NULL)
		return true;
	claimant = &job->part->claimant;
	job->rowids = reserves_rowids(step) ? &job->part->rowids : NULL;
	job->watched_end = job->part->watched_end;
	order_commit(job);
	if (step->kind == STEP_KIND_OPEN || !claimant_begin_write(claimant, job_claims_label(job)))
		return true;
	claimant->passes_claims = claimant->scope != SCOPE_ROWS; /* It has waited for the others already. */
	claimant->serves_replay = false;
	claimant->only_prepares = step->kind == STEP_KIND_PREPARE;
	job->claimant = claimant;
	job->returns_if_blocked = claimant->group_id != 0;
	job->blocks_others = claimant_blocks_others(claimant);
	return true;
}

static void answer_blocked(struct write_job *job)
{
	struct step_reply reply = {0};

	if (job_claims_are_granted(job, &reply)) {
		block(&reply, 0);
		group_claimant_wake(job->part);
	}
	answer(job, &reply);
}

static bool may_have_status(const struct write_job *job, enum step_status status)
{
	return job->outcome == WRITE_DONE ? step_reply_get_status(&job->answer) == status : job->error.outcome_unknown;
}

void job_claims_end_write(struct frontend *f, struct write_job *job)
{
	const struct step *step = job->step;
	struct group_claimant *g = job->part;

	if (step->kind == STEP_KIND_FINISH && job->outcome == WRITE_DONE)
		group_claimants_note_finish(f->claimants, step->id, step->commits);
	if (g == NULL)
		return;
	if (job->is_blocked)
		answer_blocked(job);
	if (step->kind == STEP_KIND_PREPARE && job->claimant != NULL && may_have_status(job, STEP_STATUS_OK)) {
		group_claimant_return_prepared(g, step->id);
	} else if (claimant_is_counted(&g->claimant) ||
		   (step->kind == STEP_KIND_DECIDE && may_have_status(job, STEP_STATUS_COMMITTED))) {
		group_claimant_return(g, true);
	} else {
		claimant_undo_commit(&g->claimant);
		group_claimant_return(g, false);
	}
	job->part = NULL;
	job->claimant = NULL;
}
