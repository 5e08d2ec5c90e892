/*
 * slow_pool.c - see slow_pool.h: the threads and the queues.
 *
 * The pool has a thread for each slot and for each suspended read (slow_slots.h). The additional threads start on
 * demand, and end when they have not been needed for a while.
 */
#include "gateway/slow_pool.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "gateway/slow_pool_priv.h"

#define NICE      5       /* halves the p99 of point reads beside four endless ones */
#define LINGER_US 2000000 /* of an additional thread */

static struct slow_job *queue_take(struct job_queue *q)
{
	struct slow_job *job = STAILQ_FIRST(q);

	if (job != NULL)
		STAILQ_REMOVE_HEAD(q, queued);
	return job;
}

/* ---- threads */

/* The next one for t, NULL: none may run now. Mutex held. */
static struct slow_job *take_job(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;
	const bool is_long = !STAILQ_EMPTY(&p->preempted) && slots_admit_long(&p->slots);
	struct slow_job *job;

	if (!is_long && (STAILQ_EMPTY(&p->fresh) || !slots_admit_short(&p->slots)))
		return NULL;
	job = queue_take(is_long ? &p->preempted : &p->fresh);
	assert(job->paused_on == NULL); /* slow_turns_schedule() would have resumed it */
	p->queued--;
	t->form = job->form;
	t->cost_us = 0;
	slow_turns_enter(t, SLOW_RUNNING, is_long);
	slow_turns_schedule(p);
	return job;
}

static enum slow_end work(struct slow_thread *t, struct slow_job *job)
{
	struct errmsg em = {0};
	enum slow_end end;

	t->job = job;
	t->began_us = clock_mono_us();
	t->began_lsn = store_visible_lsn(t->pool->options->store);
	t->sent_bytes = t->blocked_us = 0;
	t->must_stay = job->federated != NULL || job->fill != NULL || (job->reader != NULL && job->reader->asks_others);
	t->has_sent = t->is_broken_off = false;
	slow_turns_begin(t);
	activity_enter(slow_job_activity(job), ACTIVITY_RUNNING);
	end = slow_job_run(t, job);
	if (end == SLOW_RESTARTS)
		activity_enter(slow_job_activity(job), ACTIVITY_WAITING);
	log_set_request_id(NULL);
	if (query_conn_is_spent(t->conn) && slow_job_open_conn(t, &em) != DB_OK)
		log_warn("slow-query thread: cannot open a new connection to the database: %s", em.text);
	return end;
}

/* Mutex held, but not during the work. */
static void run_in_slot(struct slow_thread *t, struct slow_job *job)
{
	struct slow_pool *p = t->pool;
	enum slow_end end;

	pthread_mutex_unlock(&p->mutex);
	end = work(t, job);
	pthread_mutex_lock(&p->mutex);
	slow_turns_enter(t, SLOW_IDLE, false);
	if (end == SLOW_RESTARTS) {
		job->restarts++;
		STAILQ_INSERT_TAIL(&p->preempted, job, queued);
		p->queued++;
	} else if (t->form != 0 && end == SLOW_DONE) {
		read_costs_note_finished(&p->costs, t->form, t->cost_us, clock_mono_us());
	} else if (t->form != 0) {
		read_costs_note_stopped(&p->costs, t->form, t->cost_us, clock_mono_us());
	}
	if (!STAILQ_EMPTY(&p->preempted)) /* Otherwise this thread takes the next job itself. */
		slow_turns_schedule(p);
}

/* Returns false if the thread is to end. Mutex held. */
static bool wait_for_work(struct slow_pool *p)
{
	const uint64_t now_us = clock_mono_us();

	if (p->live_threads > slots_threads_needed(&p->slots) && now_us >= p->threads_needed_us + LINGER_US)
		return false;
	if (p->live_threads > p->slots.long_max + SLOTS_SHORT)
		clock_wait(&p->work, &p->mutex, now_us + LINGER_US);
	else
		pthread_cond_wait(&p->work, &p->mutex);
	return true;
}

static void run_thread(void *arg)
{
	struct slow_thread *t = arg;
	struct slow_pool *p = t->pool;
	struct errmsg em = {0};
	struct query_conn *conn;

	if (t->conn == NULL && slow_job_open_conn(t, &em) != DB_OK)
		log_warn("slow-query thread: cannot open a connection to the database: %s", em.text);
	pthread_mutex_lock(&p->mutex);
	while (t->conn != NULL && !p->stopping) {
		struct slow_job *job = take_job(t);

		if (job != NULL)
			run_in_slot(t, job);
		else if (!wait_for_work(p))
			break;
	}
	conn = t->conn;
	t->conn = NULL;
	t->state = SLOW_ABSENT;
	p->live_threads--;
	pthread_mutex_unlock(&p->mutex);
	query_conn_free(conn);
	memory_shrink_own_heap(); /* The next thread may get another one. */
}

static unsigned threads_max(const struct slow_pool *p)
{
	return p->slots.long_max + SLOTS_SHORT + SLOTS_PAUSED_MAX + SLOTS_BLOCKED_MAX + SLOTS_WAITING_MAX;
}

/* Mutex held. */
static struct slow_thread *find_unused_thread(struct slow_pool *p)
{
	struct slow_thread *t = p->threads;

	assert(p->live_threads < threads_max(p));
	while (t->state != SLOW_ABSENT)
		t++;
	if (t == p->threads + p->thread_count) {
		t->pool = p;
		pthread_cond_init(&t->resumed, NULL);
		p->thread_count++;
	}
	thread_join(&t->thread);
	return t;
}

/* Mutex held. */
static enum db_err start_thread(struct slow_thread *t, int nice, struct errmsg *em)
{
	enum db_err err = thread_start(&t->thread, "slow-query", nice, run_thread, t, em);

	if (err == DB_OK) {
		t->state = SLOW_IDLE;
		t->pool->live_threads++;
	}
	return err;
}

/* The new thread inherits the caller's low priority. */
bool slow_pool_reserve_thread(struct slow_pool *p)
{
	const unsigned needed = slots_threads_needed(&p->slots) + 1;
	const uint64_t now_us = clock_mono_us();
	struct errmsg em = {0};

	if (p->stopping || needed > threads_max(p))
		return false;
	if (p->live_threads <= needed)
		p->threads_needed_us = now_us;
	if (p->live_threads < needed && now_us >= p->next_start_us &&
	    start_thread(find_unused_thread(p), 0, &em) != DB_OK) {
		log_warn("long reads may wait for slow clients: %s", em.text);
		p->next_start_us = now_us + LINGER_US;
	}
	return p->live_threads >= needed;
}

/* ---- jobs that wait */

unsigned slow_pool_count_jobs(struct slow_pool *p)
{
	return atomic_load_explicit(&p->under_way, memory_order_relaxed);
}

bool slow_pool_has_jobs(struct slow_pool *p)
{
	return slow_pool_count_jobs(p) > 0;
}

/* Moves what has expired to *expired. A paused job is resumed instead, and then ends by itself. Mutex held. */
static void take_expired(struct slow_pool *p, struct job_queue *q, struct job_queue *expired)
{
	struct job_queue all = STAILQ_HEAD_INITIALIZER(all);
	const uint64_t now_ms = clock_mono_ms();
	struct slow_job *job;

	STAILQ_CONCAT(&all, q);
	while ((job = queue_take(&all)) != NULL) {
		if (!slow_job_is_expired(job, now_ms)) {
			STAILQ_INSERT_TAIL(q, job, queued);
			continue;
		}
		p->queued--;
		if (job->paused_on != NULL)
			slow_turns_resume(job);
		else
			STAILQ_INSERT_TAIL(expired, job, queued);
	}
}

void slow_pool_expire(struct slow_pool *p)
{
	struct job_queue expired = STAILQ_HEAD_INITIALIZER(expired);
	struct slow_job *job;

	if (!slow_pool_has_jobs(p))
		return;
	pthread_mutex_lock(&p->mutex);
	for (unsigned i = 0; i < p->thread_count; i++)
		if (activity_is_cancelled(p->threads[i].filling))
			p->threads[i].stops_fill = true;
	take_expired(p, &p->preempted, &expired);
	take_expired(p, &p->fresh, &expired);
	slow_turns_schedule(p);
	slow_turns_limit_clients(p);
	pthread_mutex_unlock(&p->mutex);
	while ((job = queue_take(&expired)) != NULL)
		slow_job_answer_expired(p, job);
}

void slow_pool_disconnect_before(struct slow_pool *p, uint64_t keep_lsn)
{
	pthread_mutex_lock(&p->mutex);
	for (const struct slow_thread *t = p->threads; t < p->threads + p->thread_count; t++)
		if (t->awaits_client && t->began_lsn + 1 < keep_lsn)
			http_stream_give_up(t->job->stream);
	pthread_mutex_unlock(&p->mutex);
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
	activity_enter(slow_job_activity(job), ACTIVITY_WAITING);
	slow_shedding_describe(job);
	pthread_mutex_lock(&p->mutex);
	if (!slow_shedding_admits(p, job) || p->queued >= p->queue_max || p->stopping ||
	    (job->fill != NULL && atomic_load(&p->fills_stopped))) {
		err = DB_BUSY;
	} else {
		STAILQ_INSERT_TAIL(&p->fresh, job, queued);
		p->under_way++;
		p->queued++;
		p->fills += job->fill != NULL;
		slow_turns_schedule(p);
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

/* ---- life */

/* Mutex held. */
static void resume_all(struct slow_pool *p)
{
	for (struct slow_thread *t = p->threads; t < p->threads + p->thread_count; t++) {
		if (t->state != SLOW_PAUSED)
			continue;
		STAILQ_REMOVE(&p->preempted, t->job, slow_job, queued);
		p->queued--;
		slow_turns_resume(t->job);
	}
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
	resume_all(p);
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
	*p = (struct slow_pool){&f->options, &f->federation, .queue_max = queue_max};
	p->slots = (struct slow_slots){.long_max = long_max, .suspended_bytes_max = memory_get_limits()->held_bytes};
	STAILQ_INIT(&p->fresh);
	STAILQ_INIT(&p->preempted);
	pthread_mutex_init(&p->mutex, NULL);
	pthread_cond_init(&p->work, NULL);
	pthread_cond_init(&p->no_fills, NULL);
	p->threads = calloc(threads_max(p), sizeof(*p->threads));
	if (p->threads == NULL)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	pthread_mutex_lock(&p->mutex);
	for (i = 0; i < long_max + SLOTS_SHORT && err == DB_OK; i++) {
		struct slow_thread *t = find_unused_thread(p);

		if ((err = slow_job_open_conn(t, em)) == DB_OK)
			err = start_thread(t, NICE, em);
	}
	pthread_mutex_unlock(&p->mutex);
	if (err != DB_OK) {
		slow_pool_free(p);
		return err;
	}
	*out = p;
	return DB_OK;
}

void slow_pool_free(struct slow_pool *p)
{
	struct slow_job *job;
	unsigned i;

	if (p == NULL)
		return;
	pthread_mutex_lock(&p->mutex);
	p->stopping = true;
	resume_all(p);
	pthread_cond_broadcast(&p->work);
	pthread_mutex_unlock(&p->mutex);
	for (i = 0; i < p->thread_count; i++) {
		thread_join(&p->threads[i].thread);
		query_conn_free(p->threads[i].conn);
		pthread_cond_destroy(&p->threads[i].resumed);
	}
	while ((job = queue_take(&p->fresh)) != NULL || (job = queue_take(&p->preempted)) != NULL)
		slow_job_fail(p, job, QUERY_NO_MASTER, "the node is stopping");
	pthread_cond_destroy(&p->no_fills);
	pthread_cond_destroy(&p->work);
	pthread_mutex_destroy(&p->mutex);
	free(p->threads);
	free(p);
}
