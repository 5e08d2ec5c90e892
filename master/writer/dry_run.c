/*
 * dry_run.c - runs long writes concurrently with the writer, to measure whether and when they finish.
 *
 * Each dry run has a connection of its own over the visible snapshot (store_open_trial()), and is always rolled back.
 * It has a low priority, so that endless jobs take little from others. When more jobs wait than there are threads, each
 * gets a time slice (time_slice.h). The same threads execute private runs (private_run.c). Those for which others may
 * wait have the normal priority.
 */
#include "master/writer/writer_priv.h"

#include <assert.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "engine/query/feed/capture.h"
#include "engine/query/feed/feed_state.h"
#include "master/writer/private_result.h"
#include "partition/participant/steps.h"

#define NICE 10 /* this work may be for nothing */
/* A private run needs up to 1.7 times the CPU time of a dry run. On a busy machine, this gives it twice the share. */
#define PRIVATE_NICE 7

/* Called while a job runs. Takes no lock, because a thread of low priority may lose the CPU while it holds one. */
bool dry_run_must_preempt(void *thread)
{
	struct dry_run_thread *t = thread;

	if (t->writer->dry_runs.stopping ||
	    (t->writer->dry_runs.others_wait && thread_cpu_us() - t->began_cpu_us >= t->allowed_us))
		t->preempted = true;
	return t->preempted;
}

/* A dry run captures events as the writer does, because that takes a large part of a write's time. */
static enum query_code capture_if_on(struct query_conn *conn, struct query_error *error)
{
	struct feed_state state;
	enum query_code code = feed_state_read(conn, &state, error);

	return code == QUERY_OK && state.is_on ? capture_start(conn, NULL, NULL, error) : code;
}

static enum query_code write_job(struct query_conn *conn, const struct write_job *job, struct buf *answer,
				 struct query_error *error)
{
	struct locks locks = {.db = conn->db};
	struct step_run run = {conn, &locks, job->step, job->request, job->deadline_ms, .out = answer};
	enum query_code code;
	bool lost = false;

	if (job->stream != NULL)
		return stream_run_write(job->stream, conn, error, &lost);
	if (job->step == NULL)
		return query_write(conn, job->request, job->deadline_ms, answer, error, &lost);
	code = steps_execute(&run, error, &lost);
	locks_fini(&locks);
	return code;
}

enum query_code dry_run_write(struct query_conn *conn, const struct write_job *job, struct buf *answer,
			      struct query_error *error)
{
	struct errmsg em = {0};

	if (write_job(conn, job, answer, error) == QUERY_OK)
		error->code = QUERY_OK;
	else if (store_trial_error(conn->db, &em) != DB_OK)
		job_use_stores_reason(error, &em);
	return error->code;
}

struct query_conn *dry_run_connect(const struct writer *w, bool (*yields)(void *arg), void *arg,
				   struct query_error *error)
{
	const struct query_conn_options options = {.statement_cache_max = 32, .yields = yields, .yields_arg = arg};
	struct query_conn *conn = NULL;
	struct errmsg em = {0};
	sqlite3 *db;

	if (store_open_trial(w->options.store, &db, &em) == DB_OK && writer_connect(w, &conn, db, options, &em) == DB_OK)
		return conn;
	query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	query_conn_free(conn);
	return NULL;
}

/* Runs the job as the writer would, and undoes it. */
static void execute(struct dry_run_thread *t, const struct write_job *job, struct query_error *error)
{
	struct query_conn *conn = dry_run_connect(t->writer, dry_run_must_preempt, t, error);
	struct errmsg em = {0};
	struct buf answer = {0};

	if (conn != NULL && capture_if_on(conn, error) == QUERY_OK) {
		if (job->alone || query_batch_begin(conn, &em) == DB_OK)
			dry_run_write(conn, job, &answer, error);
		else
			query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	}
	buf_fini(&answer);
	query_conn_free(conn);
}

/* An error in a dry run is final, because it depends on committed data only. The exception is a job with a request_id:
 * it may repeat a job that is not committed yet, which only the writer thread can see. A job that has met a lock waits
 * in the writer. */
static void finish(const struct dry_run_thread *t, struct write_job *job, uint64_t began_us)
{
	struct writer *w = t->writer;
	const uint64_t now_us = clock_mono_us();
	const struct slice_run run = {job->measured_us, now_us - began_us};
	enum query_code code = job->error.code;
	/* The text COMMIT says nothing about the time of the next one. */
	const bool is_commit = job->adoption.mode != RUN_UNDECIDED && job->stream != NULL &&
			       job->stream->start.state.txn == TXN_PRIVATE;
	const bool is_partial = job->adoption.result != NULL && job->adoption.result->is_partial;

	/* With a known time, the next index would be built on the writer thread. */
	if (code == QUERY_OK && !is_commit && !is_partial && !job->adoption.is_index) {
		time_slice_note(&w->history, job->sql_hash, run.cpu_us, now_us);
		w->history.dry_run = run;
		if (job->adoption.mode == RUN_PRIVATE)
			time_slice_note_elapsed(&w->history, job->sql_hash, run.elapsed_us);
	} else if (code == QUERY_TIMEOUT && !is_commit) {
		time_slice_note_timeout(&w->history, job->sql_hash, run, now_us);
	}
	if (code != QUERY_OK && job->error.reason != QUERY_REASON_LOCKED &&
	    !(job->request->request_id != NULL && job_error_depends_on_data(code))) {
		job_end(&w->jobs, job, WRITE_ERROR);
		return;
	}
	if (code != QUERY_OK)
		job->adoption.mode = RUN_REFUSED;
	job->retry = RETRY_APART; /* no other job should wait for it in the same batch */
	job_move(&w->jobs, job, JOB_MEASURED);
}

static void execute_job(struct dry_run_thread *t)
{
	struct write_job *job = t->job;
	struct query_error error = {.statement = -1};

	log_set_request_id(job->trace_id);
	t->collect_us = 0;
	t->began_cpu_us = thread_cpu_us();
	if (job->adoption.mode == RUN_PRIVATE || job->adoption.mode == RUN_IN_PLACE)
		t->has_tables = private_run_execute(t, job, &error);
	else
		execute(t, job, &error);
	log_set_request_id(NULL);
	job->error = error;
	job->measured_us = thread_cpu_us() - t->began_cpu_us - t->collect_us; /* The writer would not collect. */
}

static void run_helper(void *thread)
{
	memory_meter_favor();
	execute_job(thread);
	memory_shrink_own_heap();
}

/* A thread cannot raise its priority again, so it leaves work of low priority to a helper. */
static void execute_at_priority(struct dry_run_thread *t)
{
	const struct job_adoption *a = &t->job->adoption;
	const bool is_awaited = a->mode == RUN_IN_PLACE || (a->mode == RUN_PRIVATE && a->hold_us > 0);
	const int nice = a->mode == RUN_PRIVATE ? PRIVATE_NICE : NICE;
	struct thread helper = {0};
	struct errmsg em = {0};

	if (is_awaited) {
		execute_job(t);
	} else if (thread_start(&helper, "write-trial", nice, run_helper, t, &em) == DB_OK) {
		thread_join(&helper);
	} else {
		log_warn("writer: a long write runs at the normal priority: %s", em.text);
		execute_job(t);
	}
}

/* Called and left with the mutex held. */
static void run_job(struct dry_run_thread *t, struct write_job *job)
{
	struct writer *w = t->writer;
	struct job_adoption *a = &job->adoption;
	const bool has_slice = a->hold_us != SLICE_UNLIMITED;
	const uint64_t measured_us = job->measured_us;

	a->began_us = clock_mono_us();
	a->jobs_total = w->jobs_total;
	t->job = job;
	t->preempted = false;
	t->has_tables = true;
	t->allowed_us = MAX(time_slice_background_us(job->dry_runs), has_slice ? a->hold_us : 0);
	job->dry_runs++;
	pthread_mutex_unlock(&w->mutex);
	execute_at_priority(t);
	pthread_mutex_lock(&w->mutex);
	if (!t->has_tables) {
		job->dry_runs--; /* It has measured nothing. */
		job->measured_us = measured_us;
		writer_await_tables(w, job, writer_find_conflicting_run(w, job));
	} else if (a->is_index && job->error.code != QUERY_OK &&
		   (t->preempted || !job_error_depends_on_data(job->error.code))) {
		job_move(&w->jobs, job, JOB_AWAITS_INDEX);
	} else if (t->preempted && job->error.code != QUERY_OK) {
		a->hold_us = has_slice ? 0 : a->hold_us;
		job_move(&w->jobs, job, JOB_AWAITS_DRY_RUN);
	} else {
		finish(t, job, a->began_us);
	}
	pthread_cond_signal(&w->work);
}

/* Called and left with the mutex held. */
static void run_or_shed(struct dry_run_thread *t, struct write_job *job)
{
	struct writer *w = t->writer;
	const uint64_t needed_us = time_slice_expected_dry_us(&w->history, writer_count(w, JOB_MEASURED));

	if (job->dry_runs > 0 || !w->dry_runs.others_wait || !writer_shed_if_late(w, job, needed_us))
		run_job(t, job);
	assert(job->state != JOB_DRY_RUN);
	if (!writer_has(w, JOB_ENDED))
		return;
	writer_unlock(w);
	pthread_mutex_lock(&w->mutex);
}

/* A private run must not lose its work to a job that an idle thread is about to take. Mutex held. */
static void note_waiters(struct writer *w)
{
	const unsigned idle = DRY_RUN_THREADS - writer_count(w, JOB_DRY_RUN);

	w->dry_runs.others_wait = writer_count(w, JOB_AWAITS_DRY_RUN) > idle;
}

static void run_thread(void *arg)
{
	struct dry_run_thread *t = arg;
	struct writer *w = t->writer;
	struct write_job *job;

	memory_meter_favor();
	pthread_mutex_lock(&w->mutex);
	while (!w->dry_runs.stopping) {
		job = jobs_take(&w->jobs, JOB_AWAITS_DRY_RUN, JOB_DRY_RUN);
		note_waiters(w);
		if (job != NULL)
			run_or_shed(t, job);
		else
			pthread_cond_wait(&w->dry_runs.work, &w->mutex);
	}
	pthread_mutex_unlock(&w->mutex);
	memory_trim(); /* No other thread can shrink this one's heap. */
}

/* The threads start with the first dry run, so that a promotion does not wait for them. False: no thread runs. */
static bool start_threads(struct writer *w)
{
	bool any = false;

	for (struct dry_run_thread *t = w->dry_runs.threads; t < w->dry_runs.threads + DRY_RUN_THREADS; t++) {
		struct errmsg em = {0};

		if (!t->thread.started && thread_start(&t->thread, "write-trial", 0, run_thread, t, &em) != DB_OK)
			log_warn("writer: %s", em.text);
		any = any || t->thread.started;
	}
	return any;
}

bool dry_runs_have_idle_thread(const struct writer *w)
{
	return writer_count(w, JOB_DRY_RUN) + writer_count(w, JOB_AWAITS_DRY_RUN) < DRY_RUN_THREADS;
}

bool dry_runs_add(struct writer *w, struct write_job *job)
{
	assert(!w->dry_runs.stopping);
	if (!writer_admits_dry_run(w, job) || !start_threads(w))
		return false;
	job_move(&w->jobs, job, JOB_AWAITS_DRY_RUN);
	note_waiters(w);
	pthread_cond_signal(&w->dry_runs.work);
	return true;
}

void dry_runs_stop(struct writer *w)
{
	pthread_mutex_lock(&w->mutex);
	w->dry_runs.stopping = true;
	pthread_cond_broadcast(&w->dry_runs.work);
	pthread_mutex_unlock(&w->mutex);
	for (unsigned i = 0; i < DRY_RUN_THREADS; i++)
		thread_join(&w->dry_runs.threads[i].thread);
}
