/*
 * writer_adoption.c - commits the results of private runs (private_run.c, writer_priv.h).
 *
 * An adoption has a batch of its own, because only the rollback of the whole batch can undo its pages. A refusal
 * changes nothing, and the job is executed again.
 */
#include "master/writer/writer_priv.h"

#include <assert.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "engine/query/feed/capture.h"
#include "master/writer/private_result.h"

#define PRIVATE_RUNS_MAX 3 /* of one job */
#define WAITING_MAX      4 /* results that wait for claims; each may take as much space as a batch */

void writer_count_adoption(struct writer *w, enum adoption_outcome outcome, const char *detail)
{
	w->adoptions_total[outcome]++;
	if (outcome == ADOPTION_BAD_STRUCTURE || outcome == ADOPTION_FAILED)
		log_warn("writer: the pages of a long write are not adopted why=%s: %s", adoption_outcome_name(outcome),
			 detail != NULL ? detail : "");
	else
		log_debug("writer: a long write has the outcome %s %s", adoption_outcome_name(outcome),
			  detail != NULL ? detail : "");
}

/* ---- refusals */

static void drop_result(struct write_job *job)
{
	private_result_free(job->adoption.result);
	job->adoption.result = NULL;
}

/* The next run claims all its tables from the start. That does not stop the holder of the write lock. */
static bool may_succeed_again(const struct job_adoption *a, enum adoption_outcome outcome)
{
	if (outcome == ADOPTION_PAGE_CHANGED || outcome == ADOPTION_SHARED_TABLE || outcome == ADOPTION_SCHEMA_CHANGED)
		return a->hold_us == 0 || a->tables.is_outdated || a->has_released_tables;
	return outcome == ADOPTION_TRANSACTION;
}

/* The run has taken the place of the writer thread in vain, and the next write with this SQL would fare no better. That
 * does not hold after a wait for a transaction, because later ones queue behind the job's claims. */
static void note_spoiled(struct writer *w, const struct write_job *job, enum adoption_outcome outcome)
{
	const struct job_adoption *a = &job->adoption;

	if (a->hold_us == 0 || outcome == ADOPTION_REPEATED)
		return;
	if (a->has_released_tables && may_succeed_again(a, outcome) && a->refusals + 1 < PRIVATE_RUNS_MAX)
		return;
	pthread_mutex_lock(&w->mutex);
	time_slice_note_spoiled(&w->history, job->sql_hash, clock_mono_us());
	pthread_mutex_unlock(&w->mutex);
}

/* Decides how the job is executed next. The caller moves it. */
static void refuse(struct writer *w, struct write_job *job, enum adoption_outcome outcome)
{
	struct job_adoption *a = &job->adoption;

	writer_count_adoption(w, outcome, a->result->why.text);
	if (a->mode == RUN_PRIVATE)
		note_spoiled(w, job, outcome);
	if (a->mode == RUN_IN_PLACE || outcome == ADOPTION_REPEATED || a->result->is_partial) /* Not measured. */
		job->measured_us = job->dry_runs = 0;
	if (a->mode != RUN_IN_PLACE && (++a->refusals == PRIVATE_RUNS_MAX || !may_succeed_again(a, outcome)))
		a->mode = RUN_REFUSED;
	a->has_failed |= outcome == ADOPTION_FAILED;
	a->has_released_tables = false;
	job_undo_commit(job);
	drop_result(job);
}

/* ---- the adoption */

static bool has_room_to_wait(struct writer *w)
{
	unsigned count = 0;

	pthread_mutex_lock(&w->mutex);
	for (const struct write_job *job = w->jobs.in[JOB_AWAITS_CLAIMS].head; job != NULL; job = job->next)
		count += job->adoption.result != NULL;
	pthread_mutex_unlock(&w->mutex);
	return count < WAITING_MAX;
}

/* False: the job waits. Its pages stay valid if its blockers only read, but it has to find its row locks again. */
static bool claim_rows(struct writer *w, struct write_job *job, bool has_applied_pages)
{
	const bool has_locks = job->claimant->locks.count > 0 || job->claimant->locks.polled_table != 0;

	if (job->adoption.is_index) /* It changes no row, and so waits for nobody, like an index built in steps. */
		return true;
	if (claimant_request(job->claimant, STEP_CLAIMS_COMMIT, &job->adoption.result->written_rows) < CLAIMS_WAIT)
		return true;
	job->adoption.has_released_tables = true;
	if (has_applied_pages)
		adoption_cancel(w->options.store);
	if (has_applied_pages || has_locks || !has_room_to_wait(w))
		refuse(w, job, ADOPTION_TRANSACTION);
	writer_await_claims(w, job);
	return false;
}

/* A job that has not held its tables waits for those of others, like any commit. It keeps its pages. */
static bool yields_to_run(struct writer *w, struct write_job *job)
{
	const struct write_job *holder;

	if (job->adoption.is_index ||
	    (holder = writer_find_table_holder(w, &job->adoption.result->written_rows)) == NULL)
		return false;
	job->adoption.hold_us = 0;
	writer_yield_to_run(w, job, holder);
	return true;
}

static bool earlier_reads_hold(struct writer *w, const struct txn_log *log, struct private_result *r)
{
	return query_batch_begin(w->conn, &r->why) == DB_OK && txn_log_still_holds(log, r->unchecked_count, w->conn);
}

/* Checks all that the validation of the pages leaves out. */
static enum adoption_outcome check(struct writer *w, const struct write_job *job, struct private_result *r)
{
	const enum adoption_outcome outcome = r->outcome != ADOPTION_OK ? r->outcome : writer_find_obstacle(w, job);
	const char *id = job_receipt_id(job);

	if (outcome != ADOPTION_OK)
		return outcome;
	if (job->adoption.captures != (w->conn->capture != NULL))
		return ADOPTION_FEED;
	if (claimant_has_failed(job->claimant))
		return ADOPTION_STATEMENT;
	if (id != NULL && !receipts_prove_unused(w->conn, id))
		return ADOPTION_REPEATED;
	if (r->unchecked_count > 0 && !earlier_reads_hold(w, &job->stream->stream->log, r))
		return ADOPTION_REPLAY;
	return side_effects_check(&r->effects, w->conn, &r->why);
}

/* SQLite would prepare statements with the schema from before an adoption, or with that of a dropped one. */
static void reload_schema(struct writer *w)
{
	const int rc = statement_cache_forget_old_schema(w->conn->cache);

	if (rc != SQLITE_OK) /* The next statement meets the same error. */
		log_warn("writer: cannot read the schema: %s", sqlite3_errstr(rc));
}

/* Writes the tables that all jobs share. */
static enum adoption_outcome complete_batch(struct writer *w, const struct write_job *job, struct private_result *r)
{
	struct query_error error;

	reload_schema(w);
	if (side_effects_apply(&r->effects, w->conn, &r->why) != DB_OK)
		return ADOPTION_FAILED;
	if (receipts_keep_deferred(w->conn, job_receipt_id(job), &r->receipt, &error) != QUERY_OK) {
		errmsg_set(&r->why, DB_IO, "%s", error.message);
		return ADOPTION_FAILED;
	}
	if (r->events != NULL)
		capture_adopt(w->conn, r->events);
	conn_state_reset(w->conn);
	return ADOPTION_OK;
}

/* False: the job waits. After a wait the pages come first, because a granted request loses its place in the queue for
 * the claims. If the job had to run again then, it would wait for all who had been waiting for it. */
static bool claim_and_apply(struct writer *w, struct write_job *job, enum adoption_outcome *outcome)
{
	struct private_result *r = job->adoption.result;
	const bool has_waited = job->adoption.has_released_tables;

	if (!has_waited && !claim_rows(w, job, false))
		return false;
	*outcome = adoption_apply(r->pages, &r->why);
	return !has_waited || *outcome != ADOPTION_OK || claim_rows(w, job, true);
}

/* After ADOPTION_OK, the open batch has all changes of the job. */
static enum adoption_outcome begin_batch(struct writer *w, const struct write_job *job, struct private_result *r)
{
	const enum adoption_outcome outcome = writer_begin_batch(w) ? complete_batch(w, job, r) : ADOPTION_FAILED;

	if (outcome == ADOPTION_OK)
		return outcome;
	query_batch_rollback(w->conn);
	writer_set_open(w, false);
	adoption_cancel(w->options.store);
	reload_schema(w);
	return outcome;
}

static void seal(struct writer *w, struct write_job *job, struct private_result *r)
{
	pthread_mutex_lock(&w->mutex);
	time_slice_note_shared(&w->history, job->sql_hash,
			       w->jobs_total != job->adoption.jobs_total || writer_has_ready(w));
	pthread_mutex_unlock(&w->mutex);
	writer_count_adoption(w, ADOPTION_OK, NULL);
	writer_note_change(w, job, w->conn->ids.key_count);
	writer_note_written_tables(w, &r->written_rows);
	writer_note_if_unclaimed(w, job);
	job->answer = r->answer;
	r->answer = (struct buf){0};
	drop_result(job); /* Its snapshot would keep log segments whose space the record may need. */
	writer_move(w, job, JOB_EXECUTED);
	writer_commit_batch(w);
	reload_schema(w);
}

/* As any error that depends on data, it is sent when a batch is committed. */
static void report_error(struct writer *w, struct write_job *job)
{
	job->error = job->adoption.result->error;
	drop_result(job);
	if (!writer_begin_batch(w)) {
		writer_fail(w, job);
		return;
	}
	writer_move(w, job, JOB_EXECUTED);
	writer_commit_batch(w);
}

void writer_adopt(struct writer *w, struct write_job *job)
{
	struct private_result *r = job->adoption.result;
	enum adoption_outcome outcome;

	assert(job->state == JOB_EXECUTING && job->claimant != NULL);
	w->slice = (struct time_slice){.allowed_us = SLICE_UNLIMITED};
	if (clock_mono_ms() >= job->deadline_ms || activity_is_cancelled(job->request->activity)) {
		query_error_set(&job->error, QUERY_TIMEOUT, "the write waited too long and was not executed");
		writer_fail(w, job);
		return;
	}
	writer_seal(w);
	if ((outcome = check(w, job, r)) == ADOPTION_OK && r->error.code != QUERY_OK) {
		report_error(w, job);
		return;
	}
	if (outcome == ADOPTION_OK && (yields_to_run(w, job) || !claim_and_apply(w, job, &outcome)))
		return;
	if (outcome == ADOPTION_OK && (outcome = begin_batch(w, job, r)) == ADOPTION_OK) {
		seal(w, job, r);
		return;
	}
	refuse(w, job, outcome);
	writer_move(w, job, JOB_QUEUED); /* behind the jobs that have waited for its tables */
}
