/*
 * worker.c - one worker: a thread, its event loop, its inbox and its clock.
 *
 * Invariants: (1) nothing of a worker but its inbox, counters and the fields named so in internal.h is touched by
 * another thread, which is why its event_base has no locks. (2) A task posted is a task run: what waits at the end is
 * run before the thread ends.
 *
 * Deadlines are kept by one coarse sweep over all connections, not by a timer per request: adding and deleting timers
 * in the hot path costs more than the sweep, and a deadline that is met a quarter late harms nobody.
 */
#include "common/http/internal.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"

#define SWEEP_MS_MIN 10u
#define SWEEP_MS_MAX 250u
#define SWEEP_MS_IDLE 1000u /* without connections */

bool http_worker_is_self(const struct http_worker *w)
{
	return pthread_equal(pthread_self(), w->self) != 0;
}

void http_worker_post(struct http_worker *w, struct http_task *task)
{
	static const struct timeval at_once = {0, 0};

	if (!http_worker_is_self(w)) {
		http_inbox_post(&w->inbox, task);
		return;
	}
	/* A timer of zero runs in the next turn of the loop, after sockets have had theirs. */
	task->next = NULL;
	if (w->local_first == NULL)
		event_add(&w->local_event, &at_once);
	*w->local_last = task;
	w->local_last = &task->next;
}

static size_t run_local(struct http_worker *w)
{
	struct http_task *first = w->local_first;

	w->local_first = NULL;
	w->local_last = &w->local_first;
	return http_tasks_run(first);
}

static void on_inbox(evutil_socket_t, short, void *arg)
{
	struct http_worker *w = arg;

	http_inbox_run(&w->inbox);
}

static void on_local(evutil_socket_t, short, void *arg)
{
	run_local(arg);
}

static void on_fresh(evutil_socket_t, short, void *arg)
{
	struct http_worker *w = arg;

	http_conn_settle_fresh(w);
	if (w->accepted) {
		w->accepted = false;
		http_accept_after(w);
	}
	http_conn_run_held(w);
}

void http_worker_set_idle(struct http_worker *w, bool is_idle)
{
	uint64_t quarter_ms = MIN(w->server->options.request_timeout_ms, w->server->options.idle_timeout_ms) / 4;
	uint64_t ms = is_idle ? SWEEP_MS_IDLE : MAX(SWEEP_MS_MIN, MIN(quarter_ms, SWEEP_MS_MAX));

	if (is_idle == w->is_idle)
		return;
	w->now_ms = clock_mono_ms();
	if (event_add(&w->sweep_event, &(struct timeval){(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)}) == 0)
		w->is_idle = is_idle; /* otherwise the next sweep tries again */
}

static void on_sweep(evutil_socket_t, short, void *arg)
{
	struct http_worker *w = arg;

	w->now_ms = clock_mono_ms();
	http_conn_sweep(w);
	http_accept_make_room(w);
	http_accept_show(w); /* a listener whose accept() failed tries again */
	http_worker_set_idle(w, TAILQ_EMPTY(&w->conns) && SLIST_EMPTY(&w->fresh));
}

static void note_if_drained(struct http_worker *w)
{
	if (!w->draining || !TAILQ_EMPTY(&w->conns) || !SLIST_EMPTY(&w->fresh))
		return;
	pthread_mutex_lock(&w->server->accept_lock);
	w->drained = true;
	pthread_cond_broadcast(&w->server->accept_cond);
	pthread_mutex_unlock(&w->server->accept_lock);
}

static void run_drain(struct http_task *task)
{
	struct http_worker *w = CONTAINER_OF(task, struct http_worker, drain_task);

	w->draining = true;
	http_conn_settle_fresh(w);
	for (struct http_conn *c = TAILQ_FIRST(&w->conns), *next; c != NULL; c = next) {
		next = TAILQ_NEXT(c, entry);
		if (http_conn_is_idle(c) || c->state == CONN_LINGER)
			http_conn_close(c);
	}
	note_if_drained(w);
	http_delayed_answer_until(w, UINT64_MAX);
}

static void run_close(struct http_task *task)
{
	struct http_worker *w = CONTAINER_OF(task, struct http_worker, close_task);

	w->draining = true;
	http_conn_settle_fresh(w);
	while (!TAILQ_EMPTY(&w->conns))
		http_conn_close(TAILQ_FIRST(&w->conns));
	http_delayed_answer_until(w, UINT64_MAX); /* whose clients have just gone */
}

static void run_quit(struct http_task *task)
{
	struct http_worker *w = CONTAINER_OF(task, struct http_worker, quit_task);

	event_base_loopbreak(w->base);
}

/* The changelist nets out what evhttp turns off and on again within one turn of the loop: most requests then need no
 * epoll_ctl at all. It asks that no descriptor of the base be a dup() of another of it, and none is. */
static enum db_err create_loop(struct http_worker *w, struct errmsg *em)
{
	struct event_config *config = event_config_new();

	if (config == NULL)
		return errmsg_set(em, DB_NOMEM, "event loop of an HTTP worker: out of memory");
	event_config_set_flag(config, EVENT_BASE_FLAG_EPOLL_USE_CHANGELIST);
	event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
	w->base = event_base_new_with_config(config);
	event_config_free(config);
	if (w->base == NULL)
		return errmsg_set(em, DB_IO, "cannot create an event loop");
	w->http = evhttp_new(w->base);
	if (w->http == NULL)
		return errmsg_set(em, DB_NOMEM, "cannot create an evhttp");
	/* Every method: a request that evhttp refuses by itself gets an HTML page, one refused by us our JSON. */
	evhttp_set_allowed_methods(w->http, UINT16_MAX);
	evhttp_set_default_content_type(w->http, NULL); /* It does not see that of lend_common_headers(). */
	evhttp_set_bevcb(w->http, http_conn_create, w);
	evhttp_set_gencb(w->http, http_request_arrived, w);
	event_assign(&w->inbox_event, w->base, w->inbox.fd, EV_READ | EV_PERSIST, on_inbox, w);
	event_assign(&w->sweep_event, w->base, -1, EV_PERSIST, on_sweep, w);
	evtimer_assign(&w->local_event, w->base, on_local, w);
	evtimer_assign(&w->fresh_event, w->base, on_fresh, w);
	evtimer_assign(&w->ready_event, w->base, http_conn_run_ready, w);
	evtimer_assign(&w->flush_event, w->base, http_conn_flush_all, w);
	evtimer_assign(&w->delayed_event, w->base, http_delayed_due, w);
	http_accept_init(w);
	http_worker_set_idle(w, true);
	if (event_add(&w->inbox_event, NULL) != 0 || !w->is_idle)
		return errmsg_set(em, DB_IO, "cannot add the events of an HTTP worker");
	return DB_OK;
}

/* Tells http_worker_start() how starting went. */
static void report_start(struct http_worker *w, enum db_err err)
{
	pthread_mutex_lock(&w->server->accept_lock);
	w->start_err = err;
	w->started = true;
	pthread_cond_broadcast(&w->server->accept_cond);
	pthread_mutex_unlock(&w->server->accept_lock);
}

static void worker_main(void *arg)
{
	struct http_worker *w = arg;
	const struct http_options *options = &w->server->options;
	enum db_err err;

	w->self = pthread_self();
	if (pthread_getcpuclockid(w->self, &w->cpu_clock) != 0)
		err = errmsg_set(&w->start_em, DB_IO, "an HTTP worker has no CPU clock");
	else
		err = create_loop(w, &w->start_em);
	if (err == DB_OK && options->worker_start != NULL)
		err = options->worker_start(options->arg, w, &w->data, &w->start_em);
	report_start(w, err);
	if (err != DB_OK)
		goto free_loop;
	event_base_dispatch(w->base);
	run_close(&w->close_task);
	while (http_inbox_run(&w->inbox) + run_local(w) > 0)
		; /* (2) */
	if (options->worker_stop != NULL)
		options->worker_stop(options->arg, w, w->data);
	while (http_inbox_run(&w->inbox) + run_local(w) > 0)
		;
free_loop:
	memset(w->listeners, 0, sizeof(w->listeners)); /* evhttp frees them */
	if (w->http != NULL)
		evhttp_free(w->http);
	if (w->base != NULL)
		event_base_free(w->base); /* which deletes the events */
}

enum db_err http_worker_start(struct http_worker *w, struct http_server *s, unsigned index, struct errmsg *em)
{
	enum db_err err;

	w->server = s;
	w->index = index;
	w->local_last = &w->local_first;
	TAILQ_INIT(&w->conns);
	TAILQ_INIT(&w->held);
	TAILQ_INIT(&w->ready);
	TAILQ_INIT(&w->flush);
	TAILQ_INIT(&w->spare);
	w->drain_task.run = run_drain;
	w->close_task.run = run_close;
	w->quit_task.run = run_quit;
	err = http_inbox_init(&w->inbox, em);
	if (err != DB_OK)
		return err;
	err = thread_start(&w->thread, "http-worker", 0, worker_main, w, em);
	if (err != DB_OK) {
		http_inbox_fini(&w->inbox);
		return err;
	}
	pthread_mutex_lock(&s->accept_lock);
	while (!w->started)
		pthread_cond_wait(&s->accept_cond, &s->accept_lock);
	err = w->start_err;
	pthread_mutex_unlock(&s->accept_lock);
	if (err == DB_OK)
		return DB_OK;
	http_worker_join(w);
	if (em != NULL)
		*em = w->start_em;
	return err;
}

void http_worker_join(struct http_worker *w)
{
	thread_join(&w->thread);
	while (http_inbox_run(&w->inbox) > 0)
		; /* (2), for whatever came after the thread's own last look */
	http_inbox_fini(&w->inbox);
}

void http_worker_conn_closed(struct http_worker *w)
{
	http_uncount(&w->counts.connections_open);
	atomic_fetch_sub(&w->server->connections, 1);
	http_accept_slot_freed(w->server);
	note_if_drained(w);
}

void *http_worker_data(const struct http_worker *w)
{
	return w->data;
}

struct event_base *http_worker_base(const struct http_worker *w)
{
	return w->base;
}

void http_worker_begin_turn(struct http_worker *w)
{
	w->last_turn = w->turn;
	w->turn = (struct http_turn){0};
	w->extra_accepts = 0;
}
