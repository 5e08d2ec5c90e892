/* slow_turns.c - suspends and resumes the reads of a slow-query pool, as slow_slots.h decides. */
#include <assert.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "engine/query/functions/guard.h"
#include "gateway/slow_pool_priv.h"
#include "master/writer/time_slice.h"

#define FIRST_TURN_US 20000
#define CHECK_US      2000  /* Reading a thread's CPU time is a system call. */
#define OVERRUN_US    50000 /* for a read to reach a point at which it can pause */
#define STALL_MS_MAX  30000 /* a client that takes nothing for so long is cut off */
#define STALL_MS_MIN  1000  /* also when the time is up: the end that says so is to be sent */

/* ---- slots */

static unsigned *counter_of(struct slow_thread *t)
{
	struct slow_slots *s = &t->pool->slots;

	if (t->state == SLOW_RUNNING)
		return t->is_long ? &s->long_running : &s->short_running;
	if (t->state == SLOW_WAITING)
		return &s->waiting;
	assert(t->state == SLOW_PAUSED || t->state == SLOW_BLOCKED);
	return t->state == SLOW_PAUSED ? &s->paused : &s->blocked;
}

void slow_turns_enter(struct slow_thread *t, enum slow_state state, bool is_long)
{
	slow_shedding_charge(t);
	t->pool->slots.suspended_bytes -= t->suspended_bytes;
	t->suspended_bytes = 0;
	if (t->state != SLOW_IDLE) {
		assert(*counter_of(t) > 0);
		*counter_of(t) -= 1;
	}
	t->state = state;
	t->is_long = is_long;
	if (t->state != SLOW_IDLE)
		*counter_of(t) += 1;
}

void slow_turns_resume(struct slow_job *job)
{
	struct slow_thread *t = job->paused_on;

	job->paused_on = NULL;
	slow_turns_enter(t, SLOW_RUNNING, true);
	pthread_cond_signal(&t->resumed);
}

void slow_turns_schedule(struct slow_pool *p)
{
	struct slow_job *job;

	while ((job = STAILQ_FIRST(&p->preempted)) != NULL && job->paused_on != NULL && slots_admit_long(&p->slots)) {
		STAILQ_REMOVE_HEAD(&p->preempted, queued);
		p->queued--;
		slow_turns_resume(job);
	}
	if ((job != NULL && slots_admit_long(&p->slots)) || (!STAILQ_EMPTY(&p->fresh) && slots_admit_short(&p->slots)))
		pthread_cond_signal(&p->work);
}

/* The thread itself calls it, with the mutex. */
static void suspend(struct slow_thread *t, enum slow_state state, size_t bytes)
{
	slow_turns_enter(t, state, t->is_long);
	t->suspended_bytes = bytes;
	t->pool->slots.suspended_bytes += t->suspended_bytes;
	slow_turns_schedule(t->pool);
}

/* ---- turns */

/* A turn grows with each restart, so that every read ends that can. */
void slow_turns_begin(struct slow_thread *t)
{
	const uint64_t turn_us = t->is_long ? time_slice_background_us(MAX(t->job->restarts, 1)) : FIRST_TURN_US;

	t->turn_end_cpu_us = thread_cpu_us() + turn_us;
	t->next_check_us = clock_mono_us() + turn_us;
}

/* Mutex held. The job's activity is listed already, so activity_enter() takes no lock. */
static void pause_until_resumed(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;

	activity_enter(slow_job_activity(t->job), ACTIVITY_WAITING);
	t->job->paused_on = t;
	STAILQ_INSERT_TAIL(&p->preempted, t->job, queued);
	p->queued++;
	suspend(t, SLOW_PAUSED, memory_meter_reserved());
	while (t->state == SLOW_PAUSED)
		pthread_cond_wait(&t->resumed, &p->mutex);
	activity_enter(slow_job_activity(t->job), ACTIVITY_RUNNING);
}

/* A job without a stream does not pause, because the pool would not learn that its client has gone. */
static void end_turn(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;
	struct turn_end read = {.is_long = t->is_long,
				.can_pause = !t->must_stay && t->job->stream != NULL && !guard_is_in_allocator(),
				.can_restart = !t->must_stay && !t->has_sent,
				.bytes = memory_meter_reserved()};
	enum turn_action action;

	/* A thread of low priority may lose the CPU while it has the mutex, which the HTTP workers need. */
	if (t->is_long && p->under_way <= p->slots.long_max)
		return;
	pthread_mutex_lock(&p->mutex);
	read.others_wait = !STAILQ_EMPTY(&p->preempted);
	if (slots_end_turn(&p->slots, read) == TURN_PAUSE)
		read.can_pause = !p->fills_stopped && slow_pool_reserve_thread(p);
	action = slots_end_turn(&p->slots, read);
	if (action == TURN_PAUSE) {
		pause_until_resumed(t);
	} else if (action == TURN_BECOME_LONG) {
		slow_turns_enter(t, SLOW_RUNNING, true);
		slow_turns_schedule(p);
	}
	pthread_mutex_unlock(&p->mutex);
	t->is_broken_off = action == TURN_RESTART || (t->job->is_shed && read.can_restart);
	if (action == TURN_PAUSE || action == TURN_BECOME_LONG)
		slow_turns_begin(t);
}

bool slow_turns_must_break_off(void *thread)
{
	struct slow_thread *t = thread;
	const uint64_t now_us = clock_mono_us();
	uint64_t cpu_us;

	if (t->job->fill != NULL && atomic_load(&t->pool->fills_stopped))
		return true;
	if (t->is_broken_off || now_us < t->next_check_us)
		return t->is_broken_off;
	cpu_us = thread_cpu_us();
	if (cpu_us < t->turn_end_cpu_us) {
		t->next_check_us = now_us + MAX(t->turn_end_cpu_us - cpu_us, CHECK_US);
	} else if (!guard_is_in_allocator() || cpu_us >= t->turn_end_cpu_us + OVERRUN_US) {
		t->turn_end_cpu_us = cpu_us;
		t->next_check_us = now_us + CHECK_US;
		end_turn(t);
	}
	return t->is_broken_off;
}

/* ---- other clusters */

/* Mutex held. */
static struct slow_thread *find_own_thread(struct slow_pool *p)
{
	for (struct slow_thread *t = p->threads; t < p->threads + p->thread_count; t++)
		if (t->state != SLOW_ABSENT && pthread_equal(t->thread.id, pthread_self()))
			return t;
	return NULL;
}

/* The read continues even if no slot is free, because the reads in the slots may need its connections. */
void slow_pool_set_waiting(void *pool, bool is_waiting, size_t row_bytes)
{
	const size_t bytes = memory_meter_reserved() + row_bytes;
	struct slow_pool *p = pool;
	struct slow_thread *t;

	pthread_mutex_lock(&p->mutex);
	t = find_own_thread(p);
	if (t != NULL && !is_waiting)
		slow_turns_enter(t, SLOW_RUNNING, t->is_long);
	else if (t != NULL && slots_admit_waiting(&p->slots, bytes) && slow_pool_reserve_thread(p))
		suspend(t, SLOW_WAITING, bytes);
	pthread_mutex_unlock(&p->mutex);
}

/* ---- clients */

static void begin_blocking(struct slow_thread *t)
{
	struct slow_pool *p = t->pool;

	t->blocked_since_us = clock_mono_us();
	activity_set_awaits_client(slow_job_activity(t->job), true);
	pthread_mutex_lock(&p->mutex);
	t->awaits_client = true;
	if (slots_admit_blocked(&p->slots, memory_meter_reserved()) && slow_pool_reserve_thread(p))
		suspend(t, SLOW_BLOCKED, memory_meter_reserved());
	pthread_mutex_unlock(&p->mutex);
}

/* The read finishes its turn even if no slot is free. Otherwise a fast client would queue for every piece, and a router
 * could wait for routers that need its connections. */
static void end_blocking(struct slow_thread *t)
{
	pthread_mutex_lock(&t->pool->mutex);
	t->awaits_client = false;
	slow_turns_enter(t, SLOW_RUNNING, t->is_long);
	pthread_mutex_unlock(&t->pool->mutex);
	activity_set_awaits_client(slow_job_activity(t->job), false);
	t->blocked_us += clock_mono_us() - t->blocked_since_us;
}

/* A client that stalls keeps the thread for about the query's own time at most. */
enum db_err slow_turns_send(struct slow_thread *t, struct buf *out)
{
	const struct slow_job *job = t->job;
	const uint64_t now_ms = clock_mono_ms(), left_ms = job->deadline_ms > now_ms ? job->deadline_ms - now_ms : 0;
	enum db_err err;

	t->sent_bytes += out->len;
	err = http_stream_offer(job->stream, out);
	if (err != DB_BUSY)
		return err;
	begin_blocking(t);
	err = http_stream_await_room(job->stream, MIN(MAX(left_ms, STALL_MS_MIN), STALL_MS_MAX));
	end_blocking(t);
	return err;
}

void slow_turns_limit_clients(struct slow_pool *p)
{
	const uint64_t now_us = clock_mono_us();
	const struct slow_thread *newest = NULL;
	unsigned slow = 0;

	if (p->slots.blocked <= SLOTS_SLOW_CLIENTS_MAX && p->queued == 0)
		return;
	for (const struct slow_thread *t = p->threads; t < p->threads + p->thread_count; t++) {
		if (!t->awaits_client ||
		    !slots_client_is_slow(t->sent_bytes, t->blocked_us + now_us - t->blocked_since_us))
			continue;
		if (t->state == SLOW_RUNNING && p->queued > 0)
			http_stream_give_up(t->job->stream);
		slow++;
		if (newest == NULL || t->began_us > newest->began_us)
			newest = t;
	}
	if (slow > SLOTS_SLOW_CLIENTS_MAX)
		http_stream_give_up(newest->job->stream);
}
