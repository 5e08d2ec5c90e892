/*
 * writer_admission.c - refuses a job that would wait for too long (see writer_priv.h).
 *
 * An accepted job keeps its place even if its client leaves. If it ran later, it could overwrite the write that the
 * client has sent next.
 */
#include "master/writer/writer_priv.h"

#include "common/base/clock.h"

#define OVERLOAD_US 10000000 /* an overload counts as over when no long write has been late for so long */

unsigned writer_waiting_count(const struct writer *w)
{
	return writer_count(w, JOB_QUEUED) + writer_count(w, JOB_AWAITS_LOCK) + writer_count(w, JOB_AWAITS_CLAIMS) +
	       writer_count(w, JOB_AWAITS_TABLES);
}

static bool ends_a_wait(const struct write_job *job)
{
	if (job->blocks_others || (job->step != NULL && step_frees_waiters(job->step)))
		return true;
	return job->has_lock || (job->claimant != NULL && claimant_is_transaction(job->claimant)) ||
	       (job->step != NULL && (job->step->kind == STEP_KIND_FINISH || job->step->kind == STEP_KIND_RESOLVE));
}

static struct response_due due_of(const struct write_job *job, uint64_t now_us)
{
	const struct response_due due = activity_due(job->request->activity, job->deadline_ms);

	return job->step != NULL ? step_due(job->step->kind, due, now_us / 1000) : due;
}

/* The holder's next request needs a connection, which the jobs that wait for it must not take. */
static bool crowds_out_holder(const struct writer *w)
{
	const unsigned max = w->options.lock_waiters_max;

	return max > 0 &&
	       (w->txn.lock.holder != 0 || writer_has(w, JOB_AWAITS_KEYS) || writer_has(w, JOB_AWAITS_CLAIMS)) &&
	       writer_waiting_count(w) + writer_count(w, JOB_AWAITS_KEYS) >= max;
}

bool writer_admits(const struct writer *w, const struct write_job *job)
{
	const struct job_list *queue = &w->jobs.in[JOB_QUEUED];
	struct response_due due;

	if (ends_a_wait(job) || (job->lock_holder != 0 && job->lock_holder == w->txn.lock.holder))
		return true;
	if (writer_waiting_count(w) + writer_count(w, JOB_MEASURED) >= w->options.queue_max)
		return false;
	if (job->trusted_sql != NULL)
		return true;
	if (job->step == NULL && crowds_out_holder(w))
		return false;
	due = due_of(job, job->submitted_us);
	/* Nothing tells how long the holder will take, so only a client that keeps leaving early is refused. */
	if (writer_is_lock_in_way(w, job))
		due = (struct response_due){.leaves_ms = due.leaves_ms};
	return queue->head == NULL ||
	       backlog_admits(&w->backlogs.queue, queue->count, queue->head->submitted_us, due, job->submitted_us);
}

bool writer_admits_dry_run(const struct writer *w, const struct write_job *job)
{
	const struct write_job *oldest = w->jobs.in[JOB_MEASURED].head;
	const uint64_t now_us = clock_mono_us();
	/* Long writes differ too much to refuse a client who waits now. writer_shed_if_late() decides later. */
	const struct response_due due = {.leaves_ms = due_of(job, now_us).leaves_ms};
	const unsigned ahead =
	    writer_count(w, JOB_AWAITS_DRY_RUN) + writer_count(w, JOB_DRY_RUN) + writer_count(w, JOB_MEASURED);

	if (writer_count(w, JOB_AWAITS_DRY_RUN) > w->options.queue_max / 4)
		return false;
	if (oldest == NULL)
		oldest = w->jobs.in[JOB_AWAITS_DRY_RUN].head;
	return oldest == NULL || job->dry_runs > 0 ||
	       backlog_admits(&w->backlogs.dry_runs, ahead, oldest->submitted_us, due, now_us);
}

/* If every job started just before its deadline, the writer would be busy all the time and finish none. The estimate
 * may be wrong, so it only counts for a job that has lost a quarter of its time, after another one was late. */
bool writer_shed_if_late(struct writer *w, struct write_job *job, uint64_t needed_us)
{
	uint64_t now_us, deadline_us;

	if (needed_us == 0 || w->history.late_us == 0 || ends_a_wait(job))
		return false;
	now_us = clock_mono_us();
	if (now_us > w->history.late_us + OVERLOAD_US)
		return false;
	deadline_us = due_of(job, now_us).deadline_ms * 1000;
	if (deadline_us <= now_us || now_us - job->submitted_us < (deadline_us - job->submitted_us) / 4 ||
	    now_us + needed_us + needed_us / 2 < deadline_us)
		return false;
	w->history.late_us = now_us;
	query_error_set(&job->error, QUERY_OVERLOADED,
			"too many long writes are waiting, and this one would end too late; try again later");
	job_end(&w->jobs, job, WRITE_ERROR);
	return true;
}

/* A job that runs again has not been waiting in the queue all the time. */
struct write_job *writer_start_next(struct writer *w, enum job_state from, uint64_t now_us)
{
	struct write_job *job = jobs_take(&w->jobs, from, JOB_EXECUTING);

	if (from == JOB_MEASURED)
		backlog_note_start(&w->backlogs.dry_runs, job->submitted_us, now_us);
	else if (!job->has_started)
		backlog_note_start(&w->backlogs.queue, job->submitted_us, now_us);
	job->has_started = true;
	return job;
}
