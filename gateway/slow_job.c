/* slow_job.c - executes and answers one job of a slow-query pool. */
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/timings.h"
#include "federation/reads/reads.h"
#include "federation/run_here.h"
#include "gateway/slow_pool_priv.h"

#define CHUNK_BYTES ((size_t)64 << 10)

struct activity *slow_job_activity(const struct slow_job *job)
{
	const struct query_request *request = job->fill != NULL ? job->fill->request : job->request;

	return request != NULL ? request->activity : NULL;
}

static bool flush_to_stream(void *arg, struct buf *out)
{
	struct slow_thread *t = arg;

	t->has_sent = true;
	t->is_broken_off = false; /* SQLite went on all the same */
	return slow_turns_send(t, out) == DB_OK;
}

static void free_job(struct slow_pool *p, struct slow_job *job)
{
	p->under_way--;
	if (job->reader != NULL)
		job->reader->free(job->reader);
	federated_request_free(job->federated);
	query_request_free(job->request);
	free(job);
}

/* Takes ownership of db. */
static enum db_err create_conn(struct query_conn **conn, struct slow_thread *t, sqlite3 *db, struct errmsg *em)
{
	const struct query_conn_options options = {.node_id = t->pool->options->node_id,
						   .extensions = t->pool->options->extensions,
						   .statement_cache_max = 32,
						   .snapshot_lsn = store_snapshot_lsn,
						   .checks_indexes = true,
						   .watch_reads = store_watch_reads,
						   .yields = slow_turns_must_break_off,
						   .yields_arg = t};

	return query_conn_create(conn, db, &options, em);
}

/* A request with "as_of" needs a connection whose writes nobody else sees (engine/query/feed/past.h). */
static enum query_outcome read_past(struct slow_thread *t, const struct slow_read *r)
{
	enum query_outcome outcome;
	struct query_conn *conn;
	struct errmsg em = {0};
	sqlite3 *db;

	if (store_open_trial(t->pool->options->store, &db, &em) != DB_OK || create_conn(&conn, t, db, &em) != DB_OK) {
		query_error_set(r->error, QUERY_INTERNAL, "%s", em.text);
		return QUERY_FAILED;
	}
	outcome = query_read(conn, r->request, r->limits, r->sink, r->started_us, r->out, r->error);
	if (outcome == QUERY_FAILED && store_trial_error(db, &em) == DB_TOO_LARGE)
		query_error_set(r->error, QUERY_TOO_LARGE,
				"going back to \"as_of\" changes more pages than store.transaction_bytes_max allows");
	query_conn_free(conn);
	return outcome;
}

static enum query_outcome read_job(struct slow_thread *t, const struct slow_read *r)
{
	if (t->job->reader != NULL)
		return t->job->reader->read(t->job->reader, r);
	if (r->request->as_of[0] != '\0')
		return read_past(t, r);
	if (t->job->federated == NULL)
		return query_read(t->conn, r->request, r->limits, r->sink, r->started_us, r->out, r->error);
	return run_here(t->pool->federation, t->conn, t->job->federated, r->limits, r->sink, r->started_us, r->out,
			r->error);
}

/* Logs an error that only the end of the answer tells, for the beginning was sent. */
static void note_broken(const struct query_error *error)
{
	bool ours = query_code_http_status(error->code) >= 500;

	log_event(ours ? LOG_LEVEL_WARN : LOG_LEVEL_DEBUG, "answer broken off",
		  (const struct log_field[]){{"code", query_code_name(error->code)}, {"why", error->message}},
		  ours ? 2 : 1);
}

/* Runs and answers a read. */
static enum slow_end run_read(struct slow_thread *t, struct slow_job *job)
{
	const struct query_read_limits limits = {.deadline_ms = job->deadline_ms,
						 .result_rows_max = t->pool->options->config->query.result_rows_max,
						 .result_bytes_max = t->pool->options->config->query.result_bytes_max,
						 .cancelled = http_stream_gone(job->stream)};
	const struct query_sink sink = {flush_to_stream, t, CHUNK_BYTES};
	struct query_error error = {.statement = -1};
	struct buf out = {0};
	enum query_outcome outcome =
	    read_job(t, &(struct slow_read){t->conn, job->request, &limits, &sink, job->started_us, &out, &error});

	if (outcome == QUERY_BROKEN) {
		note_broken(&error);
		http_stream_note_failure(job->stream, error.code);
	}
	if (outcome == QUERY_ABANDONED)
		query_error_set(&error, QUERY_TIMEOUT, "the client has gone");
	if (outcome == QUERY_ANSWERED || outcome == QUERY_BROKEN) {
		bool is_sent = !out.failed && (out.len == 0 || slow_turns_send(t, &out) == DB_OK);

		http_stream_end(job->stream, is_sent && outcome == QUERY_ANSWERED);
	} else if (outcome != QUERY_OVER_BUDGET) {
		http_stream_error(job->stream, &error);
	}
	buf_fini(&out);
	if (outcome == QUERY_OVER_BUDGET)
		return SLOW_RESTARTS;
	return outcome == QUERY_ANSWERED ? SLOW_DONE : SLOW_STOPPED;
}

static void call_done(struct http_task *task)
{
	struct slow_fill *fill = CONTAINER_OF(task, struct slow_fill, task);

	fill->done(fill);
}

static void end_fill(struct slow_pool *p, struct slow_job *job)
{
	job->fill->task.run = call_done;
	if (job->fill->worker != NULL)
		http_worker_post(job->fill->worker, &job->fill->task);
	else
		job->fill->done(job->fill);
	free_job(p, job);
	pthread_mutex_lock(&p->mutex);
	if (--p->fills == 0)
		pthread_cond_broadcast(&p->no_fills);
	pthread_mutex_unlock(&p->mutex);
}

static void watch_fill(struct slow_thread *t, struct activity *activity, struct http_stream *lent)
{
	pthread_mutex_lock(&t->pool->mutex);
	t->filling = activity;
	t->lent = lent;
	t->stops_fill = atomic_load(&t->pool->fills_stopped);
	pthread_mutex_unlock(&t->pool->mutex);
}

static void run_fill(struct slow_thread *t, struct slow_job *job)
{
	struct slow_fill *f = job->fill;
	const struct query_read_limits limits = {.deadline_ms = f->deadline_ms, .cancelled = &t->stops_fill};

	watch_fill(t, slow_job_activity(job), NULL);
	f->error.statement = -1;
	if (f->reads != NULL)
		remote_reads_fetch(f->reads, t->conn, &limits);
	else if (query_classify_within(t->conn, f->request, &limits, &f->kind, &f->error) == QUERY_OK)
		request_plan_within(t->conn, f->request, &limits, &f->plan, &f->error);
	watch_fill(t, NULL, NULL);
	end_fill(t->pool, job);
}

bool slow_job_is_expired(const struct slow_job *job, uint64_t now_ms)
{
	return now_ms >= job->deadline_ms || (job->stream != NULL && atomic_load(http_stream_gone(job->stream))) ||
	       activity_is_cancelled(slow_job_activity(job)) || job->is_shed;
}

void slow_job_fail(struct slow_pool *p, struct slow_job *job, enum query_code code, const char *message)
{
	struct query_error error = {.statement = -1};

	query_error_set(&error, code, "%s", message);
	if (job->fill != NULL) {
		job->fill->error = error;
		end_fill(p, job);
		return;
	}
	http_stream_error(job->stream, &error);
	free_job(p, job);
}

void slow_job_answer_expired(struct slow_pool *p, struct slow_job *job)
{
	if (job->is_shed)
		slow_job_fail(p, job, QUERY_OVERLOADED, SLOW_POOL_FULL);
	else
		slow_job_fail(p, job, QUERY_TIMEOUT, "the time ran out while the query waited for other long queries");
}

static enum slow_end run_owners_read(struct slow_thread *t, struct slow_job *job)
{
	const struct query_sink sink = {flush_to_stream, t, CHUNK_BYTES};
	enum slow_end end;
	bool is_done;

	t->must_stay = job->fill->must_stay;
	watch_fill(t, NULL, job->stream);
	is_done = job->fill->read(job->fill, t->conn, &sink);
	watch_fill(t, NULL, NULL);
	if (!is_done && !atomic_load(&t->pool->fills_stopped))
		return SLOW_RESTARTS;
	end = slow_job_is_expired(job, clock_mono_ms()) ? SLOW_STOPPED : SLOW_DONE;
	end_fill(t->pool, job);
	return end;
}

enum slow_end slow_job_run(struct slow_thread *t, struct slow_job *job)
{
	const struct query_request *request = job->fill != NULL ? job->fill->request : job->request;
	enum slow_end end;
	uint64_t ended_us;

	log_set_request_id(request != NULL ? request->trace_id : NULL);
	if (slow_job_is_expired(job, clock_mono_ms())) {
		slow_job_answer_expired(t->pool, job);
		return SLOW_STOPPED;
	}
	if (job->fill != NULL && job->fill->read != NULL)
		return run_owners_read(t, job);
	if (job->fill != NULL) {
		run_fill(t, job);
		return SLOW_DONE;
	}
	if (job->restarts == 0)
		timings_add(t->pool->options->timings, TIMING_SLOW_WAIT, t->began_us - job->started_us);
	if ((end = run_read(t, job)) == SLOW_RESTARTS)
		return end;
	ended_us = clock_mono_us();
	timings_add(t->pool->options->timings, TIMING_SLOW_EXECUTE, ended_us - t->began_us);
	timings_add(t->pool->options->timings, TIMING_SLOW_WHOLE, ended_us - job->started_us);
	slow_log_note(t->pool->options->slow_log, t->conn, job->request, "slow_read", ended_us - job->started_us);
	free_job(t->pool, job);
	return end;
}

enum db_err slow_job_open_conn(struct slow_thread *t, struct errmsg *em)
{
	struct query_conn *conn;
	sqlite3 *db;
	enum db_err err = store_open_reader(t->pool->options->store, &db, em);

	if (err == DB_OK && (err = create_conn(&conn, t, db, em)) == DB_OK) {
		query_conn_free(t->conn);
		t->conn = conn;
	}
	return err;
}
