/* dry_run.c - see dry_run.h. */
#include "master/writer/dry_run.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/thread.h"
#include "common/query/feed/capture.h"
#include "common/query/feed/feed_state.h"
#include "common/rows/grizzly_rows.h"
#include "common/transaction/stream.h"
#include "master/writer/time_slice.h"
#include "partition/participant/steps.h"

#define NICE    10 /* this work may be for nothing */
#define THREADS 2  /* each may need as much memory and scratch space as the writer */

struct dry_run_thread {
	struct dry_runs *all;
	struct thread thread;
	/* Of the running job; only this thread uses them. */
	uint64_t began_cpu_us, allowed_us;
	bool preempted;
};

struct dry_runs {
	struct dry_run_options options;
	struct dry_run_thread threads[THREADS];
	pthread_cond_t work;
	atomic_bool others_wait; /* a job is JOB_AWAITS_DRY_RUN, or was until it timed out; read without the mutex */
	atomic_bool stopping;    /* likewise */
};

/* Called while a job runs. Takes no lock, because a thread of low priority may lose the CPU while it holds one. */
static bool must_preempt(void *arg)
{
	struct dry_run_thread *t = arg;

	if (t->all->stopping || (t->all->others_wait && thread_cpu_us() - t->began_cpu_us >= t->allowed_us))
		t->preempted = true;
	return t->preempted;
}

static enum db_err connect(struct dry_run_thread *t, sqlite3 **db, struct query_conn **conn, struct errmsg *em)
{
	const struct writer_options *options = t->all->options.writer;
	const struct query_conn_options conn_options = {.node_id = options->node_id,
							.extensions = options->extensions,
							.receipts = options->receipts,
							.event_bytes_max = store_transaction_bytes_max(options->store),
							.statement_cache_max = 32,
							.yields = must_preempt,
							.yields_arg = t};
	enum db_err err = store_open_trial(options->store, db, em);

	if (err != DB_OK)
		return err;
	err = query_conn_create(conn, *db, &conn_options, em);
	if (err != DB_OK) {
		sqlite3_close(*db);
		return err;
	}
	(*conn)->rebuilds.recent = &(*t->all->options.writer_conn)->rebuilds.own_recent;
	if (grizzly_rows_register(*db) == SQLITE_OK) /* a query_conn keeps none of the modules before */
		return DB_OK;
	query_conn_free(*conn);
	return errmsg_set(em, DB_NOMEM, "out of memory");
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

/* Runs the job as the writer would, and undoes it. */
static void execute(struct dry_run_thread *t, const struct write_job *job, struct query_error *error)
{
	struct query_conn *conn;
	struct errmsg em = {0};
	struct buf answer = {0};
	sqlite3 *db;

	if (connect(t, &db, &conn, &em) != DB_OK) {
		query_error_set(error, QUERY_INTERNAL, "%s", em.text);
		return;
	}
	if (capture_if_on(conn, error) != QUERY_OK) {
		query_conn_free(conn);
		return;
	}
	if (!job->alone && query_batch_begin(conn, &em) != DB_OK)
		query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	else if (write_job(conn, job, &answer, error) == QUERY_OK)
		error->code = QUERY_OK;
	else if (store_trial_error(db, &em) != DB_OK)
		job_use_stores_reason(error, &em);
	buf_fini(&answer);
	query_conn_free(conn);
}

/* Called and left with the mutex held. */
static void run_job(struct dry_run_thread *t, struct write_job *job)
{
	const struct dry_run_options *options = &t->all->options;
	struct query_error error = {.statement = -1};
	struct write_job *ended;

	pthread_mutex_unlock(options->mutex);
	log_set_request_id(job->trace_id);
	t->preempted = false;
	t->allowed_us = time_slice_background_us(job->dry_runs++);
	t->began_cpu_us = thread_cpu_us();
	execute(t, job, &error);
	log_set_request_id(NULL);
	job->error = error;
	job->measured_us = thread_cpu_us() - t->began_cpu_us;
	pthread_mutex_lock(options->mutex);
	if (t->preempted && error.code != QUERY_OK)
		job_move(options->jobs, job, JOB_AWAITS_DRY_RUN);
	else
		options->finished(options->arg, job);
	assert(job->state != JOB_DRY_RUN);
	if ((ended = jobs_take_ended(options->jobs)) == NULL)
		return;
	pthread_mutex_unlock(options->mutex);
	jobs_deliver(ended);
	pthread_mutex_lock(options->mutex);
}

static void run_thread(void *arg)
{
	struct dry_run_thread *t = arg;
	struct dry_runs *d = t->all;
	struct write_job *job;

	memory_meter_favor();
	pthread_mutex_lock(d->options.mutex);
	while (!d->stopping) {
		job = jobs_take(d->options.jobs, JOB_AWAITS_DRY_RUN, JOB_DRY_RUN);
		d->others_wait = d->options.jobs->in[JOB_AWAITS_DRY_RUN].count > 0;
		if (job != NULL)
			run_job(t, job);
		else
			pthread_cond_wait(&d->work, d->options.mutex);
	}
	pthread_mutex_unlock(d->options.mutex);
}

/* The threads start with the first dry run, so that a promotion does not wait for them. False: no thread runs. */
static bool start_threads(struct dry_runs *d)
{
	bool any = false;

	for (struct dry_run_thread *t = d->threads; t < d->threads + THREADS; t++) {
		struct errmsg em = {0};

		if (!t->thread.started && thread_start(&t->thread, "write-trial", NICE, run_thread, t, &em) != DB_OK)
			log_warn("writer: %s", em.text);
		any = any || t->thread.started;
	}
	return any;
}

bool dry_runs_add(struct dry_runs *d, struct write_job *job)
{
	assert(!d->stopping);
	if (d->options.jobs->in[JOB_AWAITS_DRY_RUN].count > d->options.writer->queue_max / 4 || !start_threads(d))
		return false;
	job_move(d->options.jobs, job, JOB_AWAITS_DRY_RUN);
	d->others_wait = true;
	pthread_cond_signal(&d->work);
	return true;
}

enum db_err dry_runs_create(struct dry_runs **out, const struct dry_run_options *options, struct errmsg *em)
{
	struct dry_runs *d = calloc(1, sizeof(*d));

	*out = d;
	if (d == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	d->options = *options;
	for (unsigned i = 0; i < THREADS; i++)
		d->threads[i].all = d;
	pthread_cond_init(&d->work, NULL);
	return DB_OK;
}

void dry_runs_stop(struct dry_runs *d)
{
	pthread_mutex_lock(d->options.mutex);
	d->stopping = true;
	pthread_cond_broadcast(&d->work);
	pthread_mutex_unlock(d->options.mutex);
	for (unsigned i = 0; i < THREADS; i++)
		thread_join(&d->threads[i].thread);
}

void dry_runs_free(struct dry_runs *d)
{
	if (d == NULL)
		return;
	pthread_cond_destroy(&d->work);
	free(d);
}
