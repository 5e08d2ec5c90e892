/*
 * slow_pool.c - see slow_pool.h.
 *
 * Reads without end must not keep out short ones, so THREADS_MORE threads are for short ones alone. Each read counts as
 * short until it has used FIRST_US of processor time, and then as long. When long_max long reads are
 * running already, it is broken off and waits for its next turn, which is longer (time_slice.h) and begins the read anew. A
 * read whose first rows were sent cannot begin anew, and goes on.
 */
#include "gateway/slow_pool.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/base/timings.h"
#include "federation/fill_here.h"
#include "federation/run_here.h"
#include "gateway/front_request.h"
#include "master/writer/time_slice.h"

#define CHUNK_BYTES  ((size_t)64 << 10)
#define FIRST_US     20000
#define NICE         5     /* halves the p99 of point reads beside four endless ones */
#define THREADS_MORE 2     /* for short reads */
#define STALL_MS_MAX 30000 /* a client that takes nothing for so long is cut off */
#define STALL_MS_MIN 1000  /* also when the time is up: the end that says so is to be sent */

struct slow_job {
	STAILQ_ENTRY(slow_job) queued;
	struct query_request *request;
	struct federated_request *federated; /* NULL: names no tables of other nodes */
	struct slow_reader *reader;          /* NULL: the request runs as it is */
	struct http_stream *stream;          /* NULL: a fill that sends nothing */
	struct slow_fill *fill;
	struct partition_claim claim; /* the request's plan is gone, and a read needs only the version */
	uint64_t started_us;
	uint64_t deadline_ms;
	unsigned turns; /* that were broken off */
};

STAILQ_HEAD(job_queue, slow_job);

struct slow_thread {
	struct slow_pool *pool;
	struct thread thread;
	struct query_conn *conn;
	struct http_stream *lent; /* by the fill that runs; under the pool's mutex */
	struct activity *filling; /* of run_fill(); likewise */
	atomic_bool stops_fill;   /* that is cancelled, or the pool stops */
	/* Of the job that it works at; the thread's own: */
	struct slow_job *job;
	uint64_t began_us, began_cpu_us;
	bool is_long;   /* it is one of the pool's long_running */
	bool must_stay; /* the beginning of the answer was sent, or other nodes were asked */
	bool is_broken_off;
};

struct slow_pool {
	const struct frontend_options *options;
	struct federation *federation;
	unsigned long_max, queue_max;
	struct slow_thread *threads;
	unsigned thread_count;
	pthread_mutex_t mutex; /* guards everything below */
	pthread_cond_t work;
	struct job_queue fresh, broken_off;
	atomic_uint under_way;      /* submitted, not answered; these are read without the mutex, too */
	atomic_uint queued;         /* in both of them */
	atomic_uint broken_off_now; /* in the second one */
	atomic_uint long_running;   /* <= long_max */
	bool stopping;
	atomic_uint fills; /* submitted, not done */
	pthread_cond_t no_fills;
	atomic_bool fills_stopped; /* read without the mutex, too */
};

static struct activity *activity_of(const struct slow_job *job)
{
	const struct query_request *request = job->fill != NULL ? job->fill->request : job->request;

	return request != NULL ? request->activity : NULL;
}

/* ---- short and long ones */

static struct slow_job *queue_take(struct job_queue *q)
{
	struct slow_job *job = STAILQ_FIRST(q);

	if (job != NULL)
		STAILQ_REMOVE_HEAD(q, queued);
	return job;
}

/* Counts t's read as a long one, if one more may run. */
static bool become_long(struct slow_thread *t)
{
	atomic_uint *running = &t->pool->long_running;
	unsigned count = atomic_load(running);

	while (!t->is_long && count < t->pool->long_max)
		t->is_long = atomic_compare_exchange_weak(running, &count, count + 1);
	return t->is_long;
}

/* Called while a read runs. Takes no lock: a thread that submits must not wait for one that has lost the processor. */
static bool must_break_off(void *arg)
{
	struct slow_thread *t = arg;
	uint64_t turn_us = t->is_long ? time_slice_background_us(t->job->turns) : FIRST_US;

	if (t->job->fill != NULL && atomic_load(&t->pool->fills_stopped))
		return true;
	if (t->is_broken_off || clock_mono_us() - t->began_us < turn_us || thread_cpu_us() - t->began_cpu_us < turn_us)
		return t->is_broken_off;
	t->is_broken_off = (t->is_long ? atomic_load(&t->pool->broken_off_now) > 0 : !become_long(t)) && !t->must_stay;
	return t->is_broken_off;
}

/* ---- answers */

/* A client that stalls does not keep the thread longer than the query's own time, about. */
static enum db_err send_piece(struct slow_job *job, struct buf *out)
{
	uint64_t now_ms = clock_mono_ms(), left_ms = job->deadline_ms > now_ms ? job->deadline_ms - now_ms : 0;

	return http_stream_write(job->stream, out, MIN(MAX(left_ms, STALL_MS_MIN), STALL_MS_MAX));
}

static bool flush_to_stream(void *arg, struct buf *out)
{
	struct slow_thread *t = arg;

	t->must_stay = true;
	t->is_broken_off = false; /* SQLite went on all the same */
	return send_piece(t->job, out) == DB_OK;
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
						   .yields = must_break_off,
						   .yields_arg = t};
	enum db_err err = query_conn_create(conn, db, &options, em);

	if (err != DB_OK)
		sqlite3_close(db);
	return err;
}

/* A request with "as_of" needs a connection whose writes nobody else sees (common/query/feed/past.h). */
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

/* Runs and answers a read. False: it was broken off, nothing was sent. */
static bool run_read(struct slow_thread *t, struct slow_job *job)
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

	if (outcome == QUERY_BROKEN)
		note_broken(&error);
	if (outcome == QUERY_ABANDONED)
		query_error_set(&error, QUERY_TIMEOUT, "the client has gone");
	if (outcome == QUERY_ANSWERED || outcome == QUERY_BROKEN) {
		bool is_sent = !out.failed && (out.len == 0 || send_piece(job, &out) == DB_OK);

		http_stream_end(job->stream, is_sent && outcome == QUERY_ANSWERED);
	} else if (outcome != QUERY_OVER_BUDGET) {
		http_stream_error(job->stream, &error);
	}
	buf_fini(&out);
	return outcome != QUERY_OVER_BUDGET;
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

	watch_fill(t, activity_of(job), NULL);
	f->error.statement = -1;
	if (f->federated != NULL)
		fill_here(t->pool->federation, t->conn, f->federated, &limits, &f->filled, &f->remote, &f->error);
	else if (query_classify_within(t->conn, f->request, &limits, &f->kind, &f->error) == QUERY_OK)
		request_plan_within(t->conn, f->request, &limits, &f->plan, &f->error);
	watch_fill(t, NULL, NULL);
	end_fill(t->pool, job);
}

static bool is_expired(const struct slow_job *job, uint64_t now_ms)
{
	return now_ms >= job->deadline_ms || (job->stream != NULL && atomic_load(http_stream_gone(job->stream))) ||
	       activity_is_cancelled(activity_of(job));
}

static void answer_expired(struct slow_pool *p, struct slow_job *job)
{
	struct query_error error = {.statement = -1};

	query_error_set(&error, QUERY_TIMEOUT, "the time ran out while the query waited for other long queries");
	if (job->fill != NULL) {
		job->fill->error = error;
		end_fill(p, job);
		return;
	}
	http_stream_error(job->stream, &error);
	free_job(p, job);
}

/* The others have their turn first. */
static void wait_for_next_turn(struct slow_pool *p, struct slow_job *job)
{
	job->turns++;
	activity_enter(activity_of(job), ACTIVITY_WAITING);
	pthread_mutex_lock(&p->mutex);
	STAILQ_INSERT_TAIL(&p->broken_off, job, queued);
	p->queued++;
	p->broken_off_now++;
	pthread_cond_signal(&p->work);
	pthread_mutex_unlock(&p->mutex);
}

static void run_owners_read(struct slow_thread *t, struct slow_job *job)
{
	const struct query_sink sink = {flush_to_stream, t, CHUNK_BYTES};
	bool is_done;

	t->must_stay = job->fill->must_stay;
	watch_fill(t, NULL, job->stream);
	is_done = job->fill->read(job->fill, t->conn, &sink);
	watch_fill(t, NULL, NULL);
	if (is_done || atomic_load(&t->pool->fills_stopped))
		end_fill(t->pool, job);
	else
		wait_for_next_turn(t->pool, job);
}

static void run_job(struct slow_thread *t, struct slow_job *job)
{
	const struct query_request *request = job->fill != NULL ? job->fill->request : job->request;
	uint64_t ended_us;

	log_set_request_id(request != NULL ? request->trace_id : NULL);
	if (is_expired(job, clock_mono_ms())) {
		answer_expired(t->pool, job);
		return;
	}
	if (job->fill != NULL) {
		if (job->fill->read != NULL)
			run_owners_read(t, job);
		else
			run_fill(t, job);
		return;
	}
	if (job->turns == 0)
		timings_add(t->pool->options->timings, TIMING_SLOW_WAIT, t->began_us - job->started_us);
	if (!run_read(t, job)) {
		wait_for_next_turn(t->pool, job);
		return;
	}
	ended_us = clock_mono_us();
	timings_add(t->pool->options->timings, TIMING_SLOW_EXECUTE, ended_us - t->began_us);
	timings_add(t->pool->options->timings, TIMING_SLOW_WHOLE, ended_us - job->started_us);
	slow_log_note(t->pool->options->slow_log, t->conn, job->request, "slow_read", ended_us - job->started_us);
	free_job(t->pool, job);
}

/* The next one for t, NULL: none may run now. Mutex held. */
static struct slow_job *take_job(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;
	struct slow_job *job = queue_take(&p->fresh);

	if (job == NULL && !STAILQ_EMPTY(&p->broken_off) && become_long(t)) {
		job = queue_take(&p->broken_off);
		p->broken_off_now--;
	}
	if (job != NULL)
		p->queued--;
	return job;
}

/* Gives t a connection, in place of the one that it has. On error it keeps that one. */
static enum db_err open_conn(struct slow_thread *t, struct errmsg *em)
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

static void work(struct slow_thread *t, struct slow_job *job)
{
	struct errmsg em = {0};

	t->job = job;
	t->began_us = clock_mono_us();
	t->began_cpu_us = thread_cpu_us();
	t->must_stay = job->federated != NULL || job->fill != NULL || (job->reader != NULL && job->reader->asks_others);
	t->is_broken_off = false;
	activity_enter(activity_of(job), ACTIVITY_RUNNING);
	run_job(t, job);
	log_set_request_id(NULL);
	if (query_conn_is_spent(t->conn) && open_conn(t, &em) != DB_OK)
		log_warn("slow-query thread: cannot open a new connection to the database: %s", em.text);
	if (t->is_long)
		t->pool->long_running--;
	t->is_long = false;
}

static void run_thread(void *arg)
{
	struct slow_thread *t = arg;
	struct slow_pool *p = t->pool;
	struct slow_job *job;

	pthread_mutex_lock(&p->mutex);
	while (!p->stopping) {
		job = take_job(t);
		if (job == NULL) {
			pthread_cond_wait(&p->work, &p->mutex);
			continue;
		}
		pthread_mutex_unlock(&p->mutex);
		work(t, job);
		pthread_mutex_lock(&p->mutex);
		if (!STAILQ_EMPTY(&p->broken_off)) /* one more long read may run, on this thread or an idle one */
			pthread_cond_signal(&p->work);
	}
	pthread_mutex_unlock(&p->mutex);
}

bool slow_pool_has_jobs(struct slow_pool *p)
{
	return atomic_load_explicit(&p->under_way, memory_order_relaxed) > 0;
}

/* Moves what has expired to *expired; how many there were. Mutex held. */
static unsigned take_expired(struct job_queue *q, uint64_t now_ms, struct job_queue *expired)
{
	struct job_queue all = STAILQ_HEAD_INITIALIZER(all);
	struct slow_job *job;
	unsigned count = 0;

	STAILQ_CONCAT(&all, q);
	while ((job = queue_take(&all)) != NULL) {
		if (is_expired(job, now_ms)) {
			STAILQ_INSERT_TAIL(expired, job, queued);
			count++;
		} else {
			STAILQ_INSERT_TAIL(q, job, queued);
		}
	}
	return count;
}

void slow_pool_expire(struct slow_pool *p)
{
	struct job_queue expired = STAILQ_HEAD_INITIALIZER(expired);
	struct slow_job *job;
	uint64_t now_ms = clock_mono_ms();
	unsigned broken_off;

	if (atomic_load(&p->queued) == 0 && atomic_load(&p->fills) == 0)
		return;
	pthread_mutex_lock(&p->mutex);
	for (unsigned i = 0; i < p->thread_count; i++)
		if (activity_is_cancelled(p->threads[i].filling))
			p->threads[i].stops_fill = true;
	broken_off = take_expired(&p->broken_off, now_ms, &expired);
	p->broken_off_now -= broken_off;
	p->queued -= broken_off + take_expired(&p->fresh, now_ms, &expired);
	pthread_mutex_unlock(&p->mutex);
	while ((job = queue_take(&expired)) != NULL)
		answer_expired(p, job);
}

static enum db_err submit(struct slow_pool *p, struct slow_job given)
{
	struct slow_job *job = malloc(sizeof(*job));
	enum db_err err = DB_OK;

	if (job == NULL)
		return DB_NOMEM;
	*job = given;
	if (job->request != NULL && job->request->claim != NULL) {
		job->claim.version = job->request->claim->version;
		job->request->claim = &job->claim;
	}
	activity_enter(activity_of(job), ACTIVITY_WAITING);
	pthread_mutex_lock(&p->mutex);
	if (p->queued >= p->queue_max || p->stopping || (job->fill != NULL && atomic_load(&p->fills_stopped))) {
		err = DB_BUSY;
	} else {
		STAILQ_INSERT_TAIL(&p->fresh, job, queued);
		p->under_way++;
		p->queued++;
		p->fills += job->fill != NULL;
		pthread_cond_signal(&p->work);
	}
	pthread_mutex_unlock(&p->mutex);
	if (err != DB_OK)
		free(job);
	return err;
}

enum db_err slow_pool_submit(struct slow_pool *p, struct query_request *request, struct federated_request *federated,
			     struct slow_reader *reader, struct http_stream *stream, uint64_t started_us,
			     uint64_t deadline_ms)
{
	return submit(p, (struct slow_job){.request = request,
					   .federated = federated,
					   .reader = reader,
					   .stream = stream,
					   .started_us = started_us,
					   .deadline_ms = deadline_ms});
}

enum db_err slow_pool_submit_fill(struct slow_pool *p, struct slow_fill *fill)
{
	return submit(p, (struct slow_job){.fill = fill, .stream = fill->stream, .deadline_ms = fill->deadline_ms});
}

void slow_pool_stop_fills(struct slow_pool *p)
{
	unsigned i;

	if (p == NULL)
		return;
	atomic_store(&p->fills_stopped, true);
	pthread_mutex_lock(&p->mutex);
	for (i = 0; i < p->thread_count; i++) {
		p->threads[i].stops_fill = true;
		if (p->threads[i].lent != NULL)
			http_stream_give_up(p->threads[i].lent);
	}
	while (p->fills > 0)
		pthread_cond_wait(&p->no_fills, &p->mutex);
	pthread_mutex_unlock(&p->mutex);
}

enum db_err slow_pool_create(struct slow_pool **out, const struct frontend *f, unsigned long_max, unsigned queue_max,
			     struct errmsg *em)
{
	struct slow_pool *p = calloc(1, sizeof(*p));
	enum db_err err = DB_OK;
	unsigned i;

	*out = NULL;
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	*p = (struct slow_pool){&f->options, f->federation, .long_max = long_max, .queue_max = queue_max};
	STAILQ_INIT(&p->fresh);
	STAILQ_INIT(&p->broken_off);
	pthread_mutex_init(&p->mutex, NULL);
	pthread_cond_init(&p->work, NULL);
	pthread_cond_init(&p->no_fills, NULL);
	p->threads = calloc(long_max + THREADS_MORE, sizeof(*p->threads));
	if (p->threads == NULL)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (i = 0; i < long_max + THREADS_MORE && err == DB_OK; i++) {
		p->threads[i].pool = p;
		p->thread_count = i + 1;
		if ((err = open_conn(&p->threads[i], em)) == DB_OK)
			err = thread_start(&p->threads[i].thread, "slow-query", NICE, run_thread, &p->threads[i], em);
	}
	if (err != DB_OK) {
		slow_pool_free(p);
		return err;
	}
	*out = p;
	return DB_OK;
}

void slow_pool_free(struct slow_pool *p)
{
	const struct query_error error = {.code = QUERY_NO_MASTER, .statement = -1, .message = "the node is stopping"};
	struct slow_job *job;
	unsigned i;

	if (p == NULL)
		return;
	pthread_mutex_lock(&p->mutex);
	p->stopping = true;
	pthread_cond_broadcast(&p->work);
	pthread_mutex_unlock(&p->mutex);
	for (i = 0; i < p->thread_count; i++) {
		thread_join(&p->threads[i].thread);
		query_conn_free(p->threads[i].conn);
	}
	while ((job = queue_take(&p->fresh)) != NULL || (job = queue_take(&p->broken_off)) != NULL) {
		http_stream_error(job->stream, &error);
		free_job(p, job);
	}
	pthread_cond_destroy(&p->no_fills);
	pthread_cond_destroy(&p->work);
	pthread_mutex_destroy(&p->mutex);
	free(p->threads);
	free(p);
}
