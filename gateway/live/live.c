/*
 * live.c - see live.h. The live responses of one HTTP worker form a group, which only that worker's thread uses.
 *
 * A commit starts a round, which polls each response. Sending to many clients after every commit would take the
 * processor from the writes, so rounds are throttled: each adds to a delay, and the next round waits only for the part
 * of it that exceeds BURST_US. A single commit is thus sent at once, and under load one round sends many.
 */
#include "gateway/live/live.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "gateway/live/admission.h"

#define TICK_MS       100
#define KEEP_ALIVE_MS 2000
#define SLICE_US      1000 /* Polling yields to the worker's other requests after this time. */

#define DELAY_SENT_US   1000 /* a round adds this for each response that has sent since the previous round */
#define DELAY_SILENT_US 100  /* for each other one */
#define DELAY_FREE_US   (4 * DELAY_SENT_US)
#define DELAY_COMMIT_US 20000 /* the most that a round adds per commit, so less frequent commits never wait */
#define DELAY_MAX_US    50000
#define BURST_US        100000

TAILQ_HEAD(live_list, live);

struct live_group {
	struct front_worker *worker;
	struct live_list all, queue;
	struct event tick, throttle, resume;
	uint64_t lsn;          /* of the latest round */
	uint64_t delay_end_us; /* when the accumulated delay ends */
	struct admission_readiness readiness;
};

static void arm(struct event *timer, uint64_t after_us)
{
	const struct timeval after = {(time_t)(after_us / 1000000), (suseconds_t)(after_us % 1000000)};

	if (event_add(timer, &after) != 0)
		log_error("cannot add a timer: followers and live queries may be delayed");
}

/* ---- polling */

static bool is_due(struct live *l)
{
	const struct live_group *g = l->group;
	uint64_t now_ms;

	if (l->is_on_thread || l->stream == NULL)
		return !l->is_on_thread; /* It is due to be freed. */
	l->is_admitted = l->is_admitted || (g->readiness.not_ready_ms == 0 && g->lsn >= l->min_lsn);
	if (!l->is_admitted || l->is_blocked || l->wants_thread || (!l->wants_poll && l->seen_lsn >= g->lsn))
		return false;
	if (l->not_before_ms == 0 || (now_ms = clock_mono_ms()) >= l->not_before_ms)
		return true;
	arm(&l->timer, (l->not_before_ms - now_ms) * 1000);
	return false;
}

static void enqueue_if_due(struct live *l)
{
	if (l->is_queued || !is_due(l))
		return;
	if (TAILQ_EMPTY(&l->group->queue))
		arm(&l->group->resume, 0);
	TAILQ_INSERT_TAIL(&l->group->queue, l, queued);
	l->is_queued = l->wants_poll = true;
	l->seen_lsn = l->group->lsn;
}

static void release(struct live *l)
{
	event_del(&l->timer);
	free(l->token);
	l->kind->free(l);
}

static void submit(struct live *l)
{
	if (l->stream == NULL || !l->wants_thread || l->is_on_thread)
		return;
	/* If the pool's queue is full, the next tick tries again. */
	l->is_on_thread = slow_pool_submit_fill(l->pool, &l->fill) == DB_OK;
}

/* False: the response has ended. */
static bool keeps_rights(struct live *l)
{
	struct query_error error;

	if (admission_roles_have_changed(l) && admission_check_rights(l, &error) != QUERY_OK)
		live_end(l, &error);
	return l->stream != NULL;
}

static void run_queue(struct live_group *g, uint64_t until_us)
{
	struct live *l;

	while ((l = TAILQ_FIRST(&g->queue)) != NULL && clock_mono_us() < until_us) {
		if (l->stream != NULL && is_due(l) && keeps_rights(l)) {
			l->wants_poll = false;
			l->kind->poll(l);
			submit(l);
		}
		TAILQ_REMOVE(&g->queue, l, queued);
		l->is_queued = false;
		if (l->stream != NULL || l->is_on_thread) {
			enqueue_if_due(l);
			continue;
		}
		TAILQ_REMOVE(&g->all, l, listed);
		release(l);
	}
	if (l != NULL)
		arm(&g->resume, 0);
	else
		event_del(&g->resume);
}

static void start_round(struct live_group *g)
{
	uint64_t now_us = clock_mono_us(), delay_us = 0, limit_us, lsn;
	bool is_throttled = g->delay_end_us > now_us + BURST_US;
	struct live *l;

	/* Either the thread that moves the visible LSN sees the flag, or this one sees the new LSN. */
	atomic_store(&g->worker->live_waits, !is_throttled && !TAILQ_EMPTY(&g->all));
	if (!TAILQ_EMPTY(&g->all))
		role_note_reader(&frontend_get_options(g->worker->frontend)->role);
	if (is_throttled) {
		arm(&g->throttle, g->delay_end_us - now_us - BURST_US);
		return;
	}
	lsn = front_visible_lsn(g->worker);
	if (lsn == g->lsn)
		return;
	limit_us = MIN((lsn - g->lsn) * DELAY_COMMIT_US, DELAY_MAX_US);
	g->lsn = lsn;
	TAILQ_FOREACH(l, &g->all, listed) {
		delay_us += l->has_sent ? DELAY_SENT_US : DELAY_SILENT_US;
		l->has_sent = false;
		enqueue_if_due(l);
	}
	if (delay_us > DELAY_FREE_US)
		g->delay_end_us = MAX(g->delay_end_us, now_us) + MIN(delay_us - DELAY_FREE_US, limit_us);
}

/* The callback of the group's timers `throttle` and `resume`. */
static void on_resume(evutil_socket_t, short, void *arg)
{
	start_round(arg);
	run_queue(arg, clock_mono_us() + SLICE_US);
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	enqueue_if_due(arg);
}

void live_again(struct live *l)
{
	l->wants_poll = true;
	enqueue_if_due(l);
}

/* ---- slow-query threads */

void live_run_slowly(struct live *l)
{
	l->wants_thread = true;
	l->has_run = false;
}

static bool on_thread(struct slow_fill *fill, struct query_conn *c, const struct query_sink *)
{
	struct live *l = CONTAINER_OF(fill, struct live, fill);

	l->has_run = atomic_load(&l->is_ended) || l->kind->run_slowly(l, c);
	return l->has_run;
}

static void on_back_from_thread(struct slow_fill *fill)
{
	struct live *l = CONTAINER_OF(fill, struct live, fill);

	l->is_on_thread = false;
	l->wants_thread = !l->has_run; /* The pool drops its jobs when the node stops. */
	live_again(l);
}

/* ---- output */

/* The field `retry` becomes part of the first event. Without it, a browser waits 3 s before it reconnects. */
static void begin_response(struct live *l)
{
	struct buf field = {0};

	l->has_begun = true;
	l->deadline_ms = 0;
	http_request_audit(l->http, l->query, NULL);
	if (l->is_event_source) {
		buf_puts(&field, "retry: 1000\n");
		live_send(l, &field);
	}
}

void live_send_shared(struct live *l, const void *bytes, size_t len, http_release release_bytes, void *arg)
{
	enum db_err err;

	if (l->stream == NULL) {
		release_bytes(bytes, len, arg);
		return;
	}
	if (!l->has_begun)
		begin_response(l);
	err = http_stream_send(l->stream, bytes, len, release_bytes, arg);
	if (err == DB_NOMEM)
		http_stream_give_up(l->stream); /* on_wakeup() follows, as it does for DB_CLOSED */
	l->has_sent = true;
	l->is_blocked = err != DB_OK;
	l->sent_ms = clock_mono_ms();
}

void live_send(struct live *l, struct buf *b)
{
	bool failed = b->failed;
	size_t len = 0;
	uint8_t *bytes = buf_take(b, &len);

	buf_fini(b);
	memory_hold_response(len);
	if (bytes != NULL)
		live_send_shared(l, bytes, len, http_free_response, NULL);
	else if (failed && l->stream != NULL)
		http_stream_give_up(l->stream);
}

/* EventSource never reconnects after a status other than 200, so it gets temporary errors as an event. */
static bool is_error_an_event(const struct live *l, const struct query_error *error)
{
	return l->has_begun ||
	       (l->is_event_source && (query_code_http_status(error->code) > 500 || error->code == QUERY_OVERLOADED));
}

static void end_stream(struct live *l, const struct query_error *error)
{
	struct buf line = {0};

	/* The token of a client that has gone cannot be checked again, which is no denial. */
	if (error != NULL && query_code_is_denial(error->code) && !atomic_load(http_stream_gone(l->stream)))
		http_request_audit(l->http, l->query, error);
	if (error != NULL && !is_error_an_event(l, error)) {
		http_stream_error(l->stream, error);
		return;
	}
	if (error != NULL) {
		if (error->code == QUERY_INTERNAL)
			log_error("the response to %s has failed: %s", http_request_path(l->http), error->message);
		http_stream_note_failure(l->stream, error->code);
		buf_puts(&line, l->is_sse ? "data: " : "");
		answer_put_error(&line, error);
		buf_puts(&line, l->is_sse ? "\n" : "");
		live_send(l, &line);
	}
	http_stream_end(l->stream, true);
}

void live_end(struct live *l, const struct query_error *error)
{
	if (l->stream == NULL)
		return;
	end_stream(l, error);
	l->stream = NULL;
	atomic_store(&l->is_ended, true);
	atomic_fetch_sub(&l->worker->frontend->live_counts[l->kind->counted_as], 1);
	enqueue_if_due(l);
}

static void on_wakeup(void *arg)
{
	struct live *l = arg;

	l->is_blocked = false;
	if (atomic_load(http_stream_gone(l->stream)))
		live_end(l, NULL);
	else
		enqueue_if_due(l);
}

/* ---- periodic checks */

enum query_code live_check_member(const struct live *l, struct query_error *error)
{
	const struct query_error *refusal = &l->group->readiness.membership;

	return refusal->code == QUERY_OK ? QUERY_OK : (*error = *refusal).code;
}

static void keep_alive(struct live *l)
{
	struct buf line = {0};

	if (l->kind->keep_alive == NULL) {
		buf_puts(&line, "\n");
		live_send(l, &line);
	} else if (!l->wants_thread) {
		l->kind->keep_alive(l);
	}
}

static void on_tick(evutil_socket_t, short, void *arg)
{
	struct live_group *g = arg;
	uint64_t now_ms = clock_mono_ms();
	struct query_error error;
	struct live *l;

	admission_update_readiness(&g->readiness, g->worker, now_ms);
	TAILQ_FOREACH(l, &g->all, listed) {
		if (l->stream == NULL)
			continue;
		if (admission_check(l, &g->readiness, now_ms, &error) != QUERY_OK)
			live_end(l, &error);
		else if (l->has_begun && !l->is_blocked && now_ms >= l->sent_ms + KEEP_ALIVE_MS)
			keep_alive(l);
		l->wants_poll |= admission_roles_have_changed(l) || g->readiness.membership.code != QUERY_OK;
		l->wants_poll |= live_is_time_again(l, now_ms);
		submit(l);
		enqueue_if_due(l);
	}
	if (!TAILQ_EMPTY(&g->all))
		arm(&g->tick, TICK_MS * 1000);
}

/* ---- the group */

static const struct query_error stopping = {
    .code = QUERY_NO_MASTER, .statement = -1, .message = "the node is stopping"};

static void look_after(struct front_worker *w)
{
	struct live_group *g = w->live;
	struct live *l;

	if (!w->stopping && !atomic_load(&w->frontend->stopping)) {
		on_resume(-1, 0, g);
		return;
	}
	TAILQ_FOREACH(l, &g->all, listed) {
		if (l->stream != NULL && l->is_blocked)
			http_stream_give_up(l->stream); /* The node does not wait for a slow client. */
		live_end(l, &stopping);
	}
	run_queue(g, UINT64_MAX);
	if (!w->stopping)
		return;
	assert(TAILQ_EMPTY(&g->all)); /* frontend_finish() has waited for the slow-query threads */
	event_del(&g->tick);
	event_del(&g->throttle);
	event_del(&g->resume);
	w->live = NULL;
	free(g);
}

/* NULL: out of memory. */
static struct live_group *group_of(struct front_worker *w)
{
	struct event_base *base = http_worker_base(w->worker);
	struct live_group *g = w->live;

	if (g != NULL || (g = calloc(1, sizeof(*g))) == NULL)
		return g;
	g->worker = w;
	TAILQ_INIT(&g->all);
	TAILQ_INIT(&g->queue);
	evtimer_assign(&g->tick, base, on_tick, g);
	evtimer_assign(&g->throttle, base, on_resume, g);
	evtimer_assign(&g->resume, base, on_resume, g);
	w->live = g;
	w->look_after_live = look_after;
	return g;
}

/* ---- starting */

static void join_group(struct live *l)
{
	struct frontend *f = l->worker->frontend;
	struct live_group *g = l->group;
	struct query_error error;

	if (!evtimer_pending(&g->tick, NULL)) {
		g->readiness.not_ready_ms = 0;
		arm(&g->tick, TICK_MS * 1000);
	}
	TAILQ_INSERT_TAIL(&g->all, l, listed);
	atomic_fetch_add(&f->live_counts[l->kind->counted_as], 1);
	if (admission_check_rights(l, &error) != QUERY_OK || admission_check_count(f, &error) != QUERY_OK) {
		live_end(l, &error);
		return;
	}
	http_stream_set_wakeup(l->stream, on_wakeup, l);
	admission_update_readiness(&g->readiness, g->worker, clock_mono_ms());
	if (atomic_load(&f->stopping))
		live_end(l, &stopping);
	start_round(g);
	enqueue_if_due(l);
}

void live_start(struct live *l, const struct live_kind *kind, struct http_request *http,
		const struct live_options *options)
{
	const char *accept = http_request_header(http, "Accept"), *token;
	struct front_request timing;

	front_request_init(&timing, http, options->timeout_ms);
	l->kind = kind;
	l->worker = timing.worker;
	evtimer_assign(&l->timer, http_worker_base(l->worker->worker), on_timer, l);
	token = admission_authorize(http, options);
	if (token == NULL) {
		release(l);
		return;
	}
	l->http = http;
	l->role = auth_grant_sql_role(http_request_grant(http));
	l->pool = l->worker->frontend->slow_pool;
	l->is_sse = accept != NULL && strcasestr(accept, "text/event-stream") != NULL;
	l->has_url_token = options->url_token != NULL;
	l->is_event_source = l->is_sse && l->has_url_token;
	l->min_lsn = options->min_lsn;
	l->deadline_ms = timing.deadline_ms;
	l->timeout_ms = timing.deadline_ms - timing.started_us / 1000;
	l->wants_poll = true;
	l->fill = (struct slow_fill){
	    .deadline_ms = UINT64_MAX, .read = on_thread, .worker = l->worker->worker, .done = on_back_from_thread};
	l->token = strdup(token);
	l->group = group_of(l->worker);
	http_reply_add_header(http, "Cache-Control", "no-store");
	http_reply_add_header(http, "X-Accel-Buffering", "no"); /* for nginx */
	if (l->token != NULL && l->group != NULL &&
	    http_stream_create(&l->stream, http, 200, l->is_sse ? "text/event-stream" : "application/x-ndjson") ==
		DB_OK) {
		join_group(l);
		return;
	}
	http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
	release(l);
}
