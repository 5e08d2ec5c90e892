/* writer_run.c - executes jobs, in the open batch or alone, and preempts long ones (see writer_priv.h). */
#include "master/writer/writer_priv.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/timings.h"
#include "engine/locks/locked_rows.h"
#include "engine/query/dump/load.h"

/* A job that needs a page from the disk is restarted later, if it has run for at most YIELD_US. */
#define YIELD_US   1000
#define YIELDS_MAX 8

#define LONG_WRITE_US 100000

/* ---- the open batch */

void writer_move(struct writer *w, struct write_job *job, enum job_state to)
{
	assert(to != JOB_ENDED); /* nobody would deliver it */
	pthread_mutex_lock(&w->mutex);
	job_move(&w->jobs, job, to);
	pthread_mutex_unlock(&w->mutex);
}

struct write_job *writer_take(struct writer *w, enum job_state from, enum job_state to)
{
	struct write_job *job;

	pthread_mutex_lock(&w->mutex);
	job = jobs_take(&w->jobs, from, to);
	pthread_mutex_unlock(&w->mutex);
	return job;
}

void writer_set_open(struct writer *w, bool is_open)
{
	pthread_mutex_lock(&w->mutex);
	w->open = is_open;
	pthread_mutex_unlock(&w->mutex);
}

void writer_fail(struct writer *w, struct write_job *job)
{
	assert(job->state == JOB_EXECUTING);
	pthread_mutex_lock(&w->mutex);
	job_end(&w->jobs, job, WRITE_ERROR);
	writer_unlock(w);
}

void writer_fail_batch(struct writer *w, enum query_code code, const char *message)
{
	struct write_job *job;

	pthread_mutex_lock(&w->mutex);
	w->open = false;
	jobs_wake(&w->jobs, NULL);
	while ((job = w->jobs.in[JOB_EXECUTED].head) != NULL) {
		query_error_set(&job->error, code, "%s", message);
		job_end(&w->jobs, job, WRITE_ERROR);
	}
	writer_unlock(w);
}

/* The open batch has been rolled back: its jobs are executed again. */
static void retry_batch(struct writer *w, enum job_retry retry)
{
	for (struct write_job *job = w->jobs.in[JOB_EXECUTED].head; job != NULL; job = job->next) {
		job->retry = retry;
		job_undo_commit(job);
	}
	pthread_mutex_lock(&w->mutex);
	w->open = false;
	jobs_wake(&w->jobs, NULL); /* the locks that they wait for may have gone with the batch */
	jobs_requeue(&w->jobs);
	pthread_mutex_unlock(&w->mutex);
}

bool writer_use_stores_reason(struct writer *w, struct query_error *error)
{
	struct errmsg why = {0};

	store_last_error(w->options.store, &why);
	return job_use_stores_reason(error, &why);
}

bool writer_begin_batch(struct writer *w)
{
	struct errmsg em = {0};

	assert(!w->open && !writer_has(w, JOB_EXECUTED));
	if (!writer_resume_feed(w))
		return false;
	if (query_batch_begin(w->conn, &em) != DB_OK) {
		log_warn("writer: cannot begin a transaction: %s", em.text);
		return false;
	}
	w->open_lsn = store_tip_lsn(w->options.store) + 1; /* until it is sealed nobody else writes the log */
	w->opened_us = clock_mono_us();
	writer_set_open(w, true);
	return true;
}

void writer_commit_batch(struct writer *w)
{
	struct errmsg em = {0}, why = {0};
	struct batch *batch = calloc(1, sizeof(*batch));
	enum db_err err;

	if (batch == NULL) {
		query_batch_rollback(w->conn);
		writer_fail_batch(w, QUERY_INTERNAL, "out of memory");
		return;
	}
	err = writer_revoke_overwritten(w, &em);
	if (err == DB_OK)
		err = writer_store_clock(w, &em);
	if (err == DB_OK)
		err = query_batch_commit(w->conn, &em);
	store_lift_limit(w->options.store, false);
	if (err == DB_OK) {
		assert(store_tip_lsn(w->options.store) <= w->open_lsn); /* or receipts would lie */
		writer_enqueue_batch(w, batch);
		return;
	}
	free(batch);
	if (store_last_error(w->options.store, &why) != DB_OK) {
		err = why.err;
		em = why;
	}
	if (writer_count(w, JOB_EXECUTED) > 1) {
		retry_batch(w, RETRY_APART);
		return;
	}
	log_set_request_id(writer_count(w, JOB_EXECUTED) == 1 ? w->jobs.in[JOB_EXECUTED].head->trace_id : NULL);
	log_warn("writer: a transaction was refused: %s", em.text);
	log_set_request_id(NULL);
	writer_fail_batch(w, err == DB_TOO_LARGE ? QUERY_TOO_LARGE : QUERY_INTERNAL, em.text);
}

void writer_seal(struct writer *w)
{
	if (w->open)
		writer_commit_batch(w);
}

/* ---- time slices */

/* True if another job waits for the executing one. Mutex held. */
static bool others_wait(const struct writer *w)
{
	return writer_has_ready(w) || writer_has(w, JOB_EXECUTED) || writer_has(w, JOB_AWAITS_LOCK);
}

bool writer_must_preempt(void *arg)
{
	struct writer *w = arg;
	struct time_slice *slice = &w->slice;
	uint64_t elapsed_us = clock_mono_us() - slice->began_us;

	if (w->txn.is_running)
		return writer_txn_must_stop(w);
	if (elapsed_us < slice->window_us && !slice->preempted) {
		pthread_mutex_lock(&w->mutex);
		slice->preempted = slice->has_given_way = writer_has_ready(w);
		pthread_mutex_unlock(&w->mutex);
	}
	if (!slice->is_load &&
	    (slice->preempted || elapsed_us < slice->allowed_us ||
	     !time_slice_is_over(slice->allowed_us, thread_cpu_us() - slice->began_cpu_us, elapsed_us)))
		return slice->preempted;
	if (slice->is_forced && elapsed_us > LONG_WRITE_US)
		return slice->preempted = true;
	pthread_mutex_lock(&w->mutex);
	slice->preempted = slice->is_load ? w->stopping : slice->is_index || others_wait(w);
	pthread_mutex_unlock(&w->mutex);
	return slice->preempted;
}

void writer_defer(struct writer *w, struct write_job *job)
{
	bool is_index = writer_is_index(job);

	writer_plan_private_run(w, job);
	pthread_mutex_lock(&w->mutex);
	w->dry_runs_total += !is_index;
	if (is_index) {
		job_move(&w->jobs, job, JOB_AWAITS_INDEX);
	} else if (w->stopping) {
		job_move(&w->jobs, job, JOB_QUEUED); /* for the next master */
	} else if (!dry_runs_add(w, job)) {
		query_error_set(&job->error, QUERY_OVERLOADED, "too many long writes are waiting; try again later");
		job_end(&w->jobs, job, WRITE_ERROR);
	}
	writer_unlock(w);
}

static enum query_code append_empty_record(struct writer *w, struct write_job *job)
{
	struct errmsg em = {0};

	if (store_append_empty(w->options.store, &em) != DB_OK)
		return query_error_set(&job->error, QUERY_INTERNAL, "%s", em.text);
	return QUERY_OK;
}

/* Refuses a VACUUM that would block others for minutes and then fail. False: job has ended. */
static bool check_vacuum(struct writer *w, struct write_job *job)
{
	struct errmsg em = {0};

	writer_seal(w); /* VACUUM needs that anyway */
	if (store_check_vacuum(w->options.store, &em) == DB_OK)
		return true;
	query_error_set(&job->error, QUERY_TOO_LARGE, "%s", em.text);
	writer_fail(w, job);
	return false;
}

static bool is_long_replay(const struct write_job *job)
{
	return job->stream != NULL && stream_run_replay_us(job->stream) > LONG_WRITE_US;
}

static uint64_t allowed_us(struct writer *w, const struct write_job *job, uint64_t now_us)
{
	if (job_is_measured_replay(job))
		return time_slice_measured_us(stream_run_replay_us(job->stream), 2);
	return job->dry_runs > 0 ? time_slice_measured_us(job->measured_us, job->dry_runs)
				 : time_slice_first_us(&w->history, job->sql_hash, now_us);
}

/* False: job does not run now, and has been moved to another state. */
static bool begin_slice(struct writer *w, struct write_job *job)
{
	uint64_t now_us = clock_mono_us();
	bool defers;

	w->slice = (struct time_slice){.allowed_us = SLICE_UNLIMITED};
	if (now_us / 1000 >= job->deadline_ms) {
		query_error_set(&job->error, QUERY_TIMEOUT, "the write waited too long and was not executed");
		writer_fail(w, job);
		return false;
	}
	if (now_us + job->measured_us >= job->deadline_ms * 1000) {
		query_error_set(&job->error, QUERY_TIMEOUT,
				"the write needs about %" PRIu64
				" ms, which is more than its remaining time; it was not executed",
				job->measured_us / 1000);
		writer_fail(w, job);
		return false;
	}
	if (job->trusted_sql != NULL ||
	    (job->step != NULL && (job->step->kind == STEP_KIND_FINISH || job->step->kind == STEP_KIND_INTAKE)))
		return true;
	if (job->load != NULL || job->feed != FEED_SWITCH_NONE || job->is_empty_record)
		return true;
	if (job->alone && !check_vacuum(w, job))
		return false;
	if (writer_goes_to_index_queue(w, job)) {
		writer_move(w, job, JOB_AWAITS_INDEX);
		return false;
	}
	pthread_mutex_lock(&w->mutex);
	if (job->dry_runs == 0 && writer_has_ready(w) &&
	    writer_shed_if_late(w, job, time_slice_expected_us(&w->history, job->sql_hash, now_us))) {
		writer_unlock(w);
		return false;
	}
	w->slice.allowed_us = allowed_us(w, job, now_us);
	/* No other job should wait for a large transaction in the same batch, or undo it. */
	if (is_long_replay(job))
		job->retry = RETRY_APART;
	/* The next jobs run while the disk reads a page for this one, so the disk reads many pages at a time. */
	w->slice.may_yield = job->yields < YIELDS_MAX && job->stream == NULL && job->step == NULL && !job->alone &&
			     job->retry == RETRY_NONE && writer_has(w, JOB_QUEUED);
	w->slice.is_index = writer_is_index(job);
	/* Clients that write now will write again before an endless write times out. */
	defers = w->slice.allowed_us == 0 && (others_wait(w) || w->in_flight > 0 || w->expected_jobs > 1);
	defers |= writer_starts_privately(w, job, others_wait(w), now_us);
	pthread_mutex_unlock(&w->mutex);
	if (defers)
		writer_defer(w, job);
	return !defers;
}

/* Remembers how long the job took, for the next slice of the same SQL. */
static void end_slice(struct writer *w, struct write_job *job)
{
	uint64_t now_us = clock_mono_us();
	struct slice_run run = {.elapsed_us = now_us - w->slice.began_us};
	enum query_code code = job->error.code;

	if (w->slice.has_given_way && code != QUERY_OK) {
		job->adoption.hold_us = w->slice.allowed_us;
		return;
	}
	if (run.elapsed_us > LONG_WRITE_US && job->trusted_sql == NULL)
		writer_count_obstacle(w, job);
	if (run.elapsed_us < SLICE_MIN_US || job->trusted_sql != NULL || job->load != NULL ||
	    job_is_measured_replay(job))
		return;
	run.cpu_us = thread_cpu_us() - w->slice.began_cpu_us;
	if (w->slice.preempted || run.cpu_us > SLICE_FIRST_US) {
		job->sql_hash = job_hash_sql(job, true);
		w->forms_until_us = now_us + SLICE_NOTED_US;
	}
	pthread_mutex_lock(&w->mutex);
	if (w->slice.preempted && code != QUERY_OK) {
		time_slice_note_preempted(&w->history, run.cpu_us, now_us);
		if (w->slice.allowed_us > SLICE_FIRST_US)
			time_slice_refute_guess(&w->history, job->sql_hash);
	} else if (code != QUERY_TIMEOUT) {
		time_slice_note(&w->history, job->sql_hash, run.cpu_us, now_us);
		time_slice_note_shared(&w->history, job->sql_hash, others_wait(w));
		time_slice_note_elapsed(&w->history, job->sql_hash, run.elapsed_us);
	} else if (run.cpu_us > SLICE_FIRST_US) {
		time_slice_note_timeout(&w->history, job->sql_hash, run, now_us);
	}
	if (run.cpu_us > SLICE_FIRST_US) {
		time_slice_note_long(&w->history, run.cpu_us, now_us);
		time_slice_note_speed(&w->history, run);
	}
	pthread_mutex_unlock(&w->mutex);
}

/* ---- running jobs */

/* True if job failed only because it was interrupted, for other jobs or for the next master. */
static bool was_preempted(struct writer *w, const struct write_job *job)
{
	bool stopping;

	if (job->error.code == QUERY_OK || w->slice.preempted)
		return job->error.code != QUERY_OK;
	pthread_mutex_lock(&w->mutex);
	stopping = w->stopping;
	pthread_mutex_unlock(&w->mutex);
	return stopping;
}

static enum query_code execute_segment(struct writer *w, struct write_job *job, bool *batch_lost)
{
	const bool stops_commits = job->claimant != NULL && is_long_replay(job);
	enum query_code code;

	if (stops_commits)
		claims_set_writer_busy(job->claimant->all, true);
	code = stream_run_write(job->stream, w->conn, &job->error, batch_lost);
	if (stops_commits)
		claims_set_writer_busy(job->claimant->all, false);
	return code;
}

/* Runs the SQL of job and sets its error; ending the job is up to the caller. */
static void execute(struct writer *w, struct write_job *job, bool *batch_lost)
{
	const struct query_request *request = w->stand_in != NULL ? w->stand_in : job->request;
	uint64_t key_count = w->conn->ids.key_count;
	uint32_t yielded_pgno;
	enum query_code code;

	assert(job->state == JOB_EXECUTING && job->error.code == QUERY_OK);
	w->slice.began_us = clock_mono_us();
	w->slice.began_cpu_us = thread_cpu_us();
	if (job->trusted_sql != NULL) {
		if (job->append != NULL)
			code = writer_append_feed(w, job, batch_lost);
		else if (job->wrong_index != NULL)
			code = writer_mark_index(w, job, batch_lost);
		else
			code = query_write_trusted(w->conn, job->trusted_sql, &job->error, batch_lost);
		if (code == QUERY_OK && (code = writer_sign_feed(w, &job->error)) != QUERY_OK)
			*batch_lost = true;
	} else if (job->is_empty_record) {
		code = append_empty_record(w, job);
	} else if (job->feed != FEED_SWITCH_NONE) {
		code = writer_switch_feed(w, job);
	} else if (job->load != NULL) {
		writer_restart_index(w); /* or the build would note every row that changes */
		writer_prepare_load(w, job->load);
		w->slice.is_load = true;
		code = query_load(w->conn, job->load, job->deadline_ms, &job->error);
		w->slice.is_load = false;
	} else {
		w->conn->write_pace = job->dry_runs > 0 ? QUERY_PROVEN : QUERY_BRISK;
		if (w->slice.may_yield)
			store_yield_to_disk(w->options.store, w->slice.began_us + YIELD_US, job->awaited_pgno);
		if (job->step != NULL)
			code = writer_execute_step(w, job, batch_lost);
		else if (job->stream != NULL)
			code = execute_segment(w, job, batch_lost);
		else
			code = query_write(w->conn, request, job->deadline_ms, &job->answer, &job->error, batch_lost);
		yielded_pgno = store_end_yielding(w->options.store);
		if (code != QUERY_OK)
			w->slice.yielded_pgno = yielded_pgno;
		w->slice.preempted = w->slice.preempted || query_write_outgrew_pace(w->conn);
	}
	if (code == QUERY_OK) {
		job->error.code = QUERY_OK;
		job->repeated_lsn = job->trusted_sql == NULL && job->stream == NULL && job->step == NULL && !job->alone
					? w->conn->repeated_lsn
					: 0;
	}
	if (job->step == NULL)
		writer_note_change(w, job, key_count);
	if (w->slice.yielded_pgno == 0)
		end_slice(w, job);
	timings_add(w->options.timings, TIMING_WRITE_EXECUTE, clock_mono_us() - w->slice.began_us);
}

/* VACUUM, loads, START FEED and STOP FEED, which commit by themselves. */
static void run_alone(struct writer *w, struct write_job *job)
{
	struct batch *batch = calloc(1, sizeof(*batch));
	bool may_run = writer_resume_feed(w), batch_lost = false;
	bool moves_rows = job->feed == FEED_SWITCH_NONE && !job->is_empty_record;

	w->open_lsn = store_tip_lsn(w->options.store) + 1;
	writer_note_if_unclaimed(w, job);
	if (batch == NULL || !may_run)
		query_error_set(&job->error, QUERY_INTERNAL, "cannot begin a transaction");
	else
		execute(w, job, &batch_lost);
	writer_use_stores_reason(w, &job->error);
	if (was_preempted(w, job)) {
		free(batch);
		writer_defer(w, job);
	} else if (job->error.code != QUERY_OK && !job_error_depends_on_data(job->error.code)) {
		free(batch);
		writer_fail(w, job);
	} else {
		writer_move(w, job, JOB_EXECUTED);
		writer_enqueue_batch(w, batch);
		if (moves_rows)
			writer_restart_index(w);
	}
}

/* The job was undone because a page for it was not in memory: it runs again after those that wait. */
static void run_later(struct writer *w, struct write_job *job)
{
	job->yields++;
	job->awaited_pgno = w->slice.yielded_pgno;
	writer_move(w, job, JOB_QUEUED);
}

/* The job has caused the rollback of the whole batch: the other jobs are executed again. */
static void lose_batch(struct writer *w, struct write_job *job)
{
	bool by_store = writer_use_stores_reason(w, &job->error);

	query_batch_rollback(w->conn);
	job_undo_commit(job);
	if (w->slice.yielded_pgno != 0) {
		retry_batch(w, RETRY_TOGETHER);
		run_later(w, job);
		return;
	}
	if (was_preempted(w, job)) {
		retry_batch(w, RETRY_TOGETHER);
		writer_defer(w, job);
		return;
	}
	/* Apart, each may fit into a record of its own, and two jobs cannot undo each other for ever. */
	if ((by_store || job->retry != RETRY_NONE) && writer_has(w, JOB_EXECUTED)) {
		writer_move(w, job, JOB_EXECUTED);
		retry_batch(w, RETRY_APART);
		return;
	}
	retry_batch(w, RETRY_TOGETHER);
	if (job->error.code == QUERY_OK)
		query_error_set(&job->error, QUERY_INTERNAL, "the transaction was lost");
	if (job_error_depends_on_data(job->error.code) && writer_begin_batch(w))
		writer_move(w, job, JOB_EXECUTED); /* its error is reported when the others are committed */
	else
		writer_fail(w, job);
}

static void execute_with_locker(struct writer *w, struct write_job *job, bool *batch_lost)
{
	const struct row_locker locker = {locked_rows_hook, job->locker, locked_rows_end_hook};

	w->conn->locker = job->locker != NULL ? &locker : NULL;
	execute(w, job, batch_lost);
	w->conn->locker = NULL;
}

/* Returns the claims of the job's writes, or NULL if it needs none. */
static const struct claim_set *execute_with_claims(struct writer *w, struct write_job *job, bool *batch_lost)
{
	/* An index that is already built does not wait. */
	struct claim_finder *finder = w->stand_in == NULL ? job_begin_claims(job, w->conn) : NULL;

	*batch_lost = !conn_in_transaction(w->conn); /* The finder has failed to read a page. */
	if (!*batch_lost)
		execute_with_locker(w, job, batch_lost);
	return finder != NULL ? claim_finder_end_commit(finder) : NULL;
}

/* As execute(), with a check against claims. False: the job conflicts, and now waits. */
static bool execute_checked(struct writer *w, struct write_job *job, bool *batch_lost)
{
	const struct claim_set *claims = NULL;
	const struct write_job *holder = NULL;
	bool is_claimed = false;

	*batch_lost = query_savepoint_open(w->conn, &job->error) != QUERY_OK;
	if (!*batch_lost)
		claims = execute_with_claims(w, job, batch_lost);
	if (*batch_lost)
		return true;
	if (job->error.code == QUERY_OK && claims != NULL) {
		holder = writer_find_table_holder(w, claims);
		is_claimed =
		    holder != NULL || claimant_request(job->claimant, STEP_CLAIMS_COMMIT, claims) >= CLAIMS_WAIT;
		if (!is_claimed)
			writer_note_written_tables(w, claims);
	}
	*batch_lost = *batch_lost || query_savepoint_close(w->conn, !is_claimed, &job->error) != QUERY_OK;
	if (!is_claimed)
		return true;
	/* SQLite would commit the pages that the rollback to the savepoint has restored. */
	if (*batch_lost || !writer_has(w, JOB_EXECUTED)) {
		query_batch_rollback(w->conn);
		retry_batch(w, RETRY_TOGETHER);
	}
	if (holder != NULL)
		writer_yield_to_run(w, job, holder);
	else
		writer_await_claims(w, job);
	return false;
}

void writer_run_in_batch(struct writer *w, struct write_job *job)
{
	bool batch_lost = false;

	if (!w->open && !writer_begin_batch(w)) {
		query_error_set(&job->error, QUERY_INTERNAL, "cannot begin a transaction");
		writer_fail(w, job);
		return;
	}
	if (writer_has_table_claims(w))
		writer_require_claims(w, job); /* They show which tables it writes. */
	writer_note_if_unclaimed(w, job);
	if (job->claimant == NULL)
		execute_with_locker(w, job, &batch_lost);
	else if (!execute_checked(w, job, &batch_lost))
		return;
	if (job->error.code == QUERY_CONFLICT && job->error.reason == QUERY_REASON_LOCKED && !batch_lost &&
	    writer_await_keys(w, job))
		return;
	if (batch_lost)
		lose_batch(w, job);
	else if (w->slice.yielded_pgno != 0)
		run_later(w, job);
	else if (was_preempted(w, job))
		writer_defer(w, job);
	else if (job->error.code == QUERY_OK || job_error_depends_on_data(job->error.code))
		writer_move(w, job, JOB_EXECUTED);
	else
		writer_fail(w, job);
}

/* True if the open batch must be sealed before job runs: job must be alone, or might roll back jobs that have lost a
 * batch before, or the batch might hide its violation of a foreign key. */
static bool must_seal_before(const struct writer *w, const struct write_job *job)
{
	if (!writer_has(w, JOB_EXECUTED))
		return job->alone;
	return job->alone || job->retry == RETRY_APART || w->conn->may_miscount_violations ||
	       (job->retry == RETRY_NONE && w->jobs.in[JOB_EXECUTED].tail->retry == RETRY_TOGETHER);
}

/* SQLite would commit the pages that a rollback to a savepoint has restored. So an empty batch takes this one's place.
 * It writes a log record only if it must reserve generated ids. */
static void seal_empty(struct writer *w)
{
	struct errmsg em = {0};

	query_batch_rollback(w->conn);
	if (query_batch_begin(w->conn, &em) == DB_OK)
		writer_commit_batch(w);
	else
		writer_fail_batch(w, QUERY_INTERNAL, em.text);
}

void writer_run_job(struct writer *w, struct write_job *job)
{
	bool is_first;

	timings_add(w->options.timings, TIMING_WRITE_WAIT, clock_mono_us() - job->submitted_us);
	assert(w->txn.lock.holder == 0);
	if (job->adoption.result != NULL) {
		writer_adopt(w, job);
		return;
	}
	if (!begin_slice(w, job))
		return;
	if (must_seal_before(w, job))
		writer_seal(w);
	if (job->alone) {
		run_alone(w, job);
		return;
	}
	is_first = !w->open;
	writer_run_in_batch(w, job);
	if (is_first && writer_has(w, JOB_EXECUTED) && w->jobs.in[JOB_EXECUTED].head->keeps_nothing)
		seal_empty(w);
	else if (writer_has(w, JOB_EXECUTED) && w->jobs.in[JOB_EXECUTED].head->retry == RETRY_APART)
		writer_seal(w);
}
