/*
 * remote_queue.c - which fetch goes when, and what its end says of the address. On the pool's thread.
 *
 * Each address has a queue and its own memory of failures. A fetch is handed to the http_client only when it may go, so
 * that a queue never runs against an address that has just failed.
 *
 * Invariants: (1) a fetch that was started ends once, with remote_fetch_on_end(); (2) a fetch goes to the http_client
 * only while fewer than max_connections, and one more for each of its levels, of its address are there, not counting
 * those with slow readers, or if it gets a connection of its own; (3) the list of addresses changes under the mutex,
 * only on the pool's thread, and one with fetches or connections stays.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/client/remote_pool_priv.h"
#include "common/http/server.h"

#define SLOW_READER_MS 100
#define LATE_MS        20 /* after so long without a response, a request probably waits for a lock */
#define ABANDONED      "it does not respond, or is not ready"

static void arm(struct event *timer, uint64_t now_ms, uint64_t at_ms)
{
	uint64_t left_ms = at_ms > now_ms ? at_ms - now_ms : 0;
	const struct timeval delay = {(time_t)(left_ms / 1000), (suseconds_t)(left_ms % 1000 * 1000)};

	event_add(timer, &delay); /* fails only when memory is short: then deadlines do what it would have done */
}

/* ---- addresses */

static void on_address_timer(evutil_socket_t fd, short what, void *arg);

static struct remote_address *address_find(struct remote_pool *p, const char *name)
{
	struct remote_address *a;

	TAILQ_FOREACH(a, &p->addresses, listed)
		if (strcmp(a->name, name) == 0)
			return a;
	return NULL;
}

void remote_address_free(struct remote_pool *p, struct remote_address *a)
{
	pthread_mutex_lock(&p->mutex);
	TAILQ_REMOVE(&p->addresses, a, listed);
	pthread_mutex_unlock(&p->mutex);
	p->address_count--;
	event_del(&a->timer);
	free(a);
}

/* (3) Makes room for another: forgets the one that was not asked for longest. */
static void forget_oldest(struct remote_pool *p)
{
	struct remote_address *a, *oldest = NULL;

	TAILQ_FOREACH(a, &p->addresses, listed)
		if (a->connections == 0 && a->in_flight == 0 && a->queued == 0 &&
		    (oldest == NULL || a->asked_ms < oldest->asked_ms))
			oldest = a;
	if (oldest != NULL)
		remote_address_free(p, oldest);
}

struct remote_address *remote_address_get(struct remote_pool *p, const char *name)
{
	struct remote_address *a = address_find(p, name);

	if (a != NULL)
		return a;
	if (p->address_count >= REMOTE_LISTED_MAX)
		forget_oldest(p);
	a = calloc(1, sizeof(*a));
	if (a == NULL)
		return NULL;
	a->pool = p;
	TAILQ_INIT(&a->queue);
	memcpy(a->name, name, strlen(name) + 1); /* remote_fetch_start() has checked its length */
	evtimer_assign(&a->timer, p->base, on_address_timer, a);
	pthread_mutex_lock(&p->mutex);
	TAILQ_INSERT_TAIL(&p->addresses, a, listed);
	pthread_mutex_unlock(&p->mutex);
	p->address_count++;
	return a;
}

void remote_on_connection(void *arg, const char *address, int change)
{
	struct remote_address *a = address_find(arg, address);

	assert(a != NULL); /* (3) */
	a->connections += change;
}

/* The queue goes on in the loop's next turn. */
static void advance_soon(struct remote_address *a)
{
	event_active(&a->timer, EV_TIMEOUT, 0);
}

static void note_answered(struct remote_address *a)
{
	uint64_t since_ms = a->failing_since_ms;

	if (a->backoff.failures == 0)
		return;
	a->backoff = (struct backoff){0};
	a->failing_since_ms = 0;
	log_info("remote: %s answers again after %" PRIu64 " ms", a->name, clock_mono_ms() - since_ms);
	advance_soon(a);
}

static void note_failed(struct remote_address *a, const char *why)
{
	uint64_t now_ms = clock_mono_ms();

	if (!backoff_failed(&a->backoff, now_ms))
		return;
	if (a->failing_since_ms == 0) {
		a->failing_since_ms = now_ms;
		log_warn("remote: %s fails: %s", a->name, why);
	}
	pthread_mutex_lock(&a->pool->mutex);
	snprintf(a->last_error, sizeof(a->last_error), "%s", why);
	pthread_mutex_unlock(&a->pool->mutex);
	advance_soon(a);
}

/* ---- the end of a fetch */

/* (1) Not with the client any more. The reader hears of it. */
static void fetch_end(struct remote_fetch *f, enum db_err err, const struct errmsg *em)
{
	struct remote_pool *p = f->pool;
	bool unsent = f->withdrawn_unsent || (f->request.member && f->place == FETCH_NEW && err == DB_TIMEOUT);

	assert(f->place != FETCH_ENDED);
	f->place = FETCH_ENDED;
	remote_failover_end(f, err);
	if (err != DB_OK && err != DB_CLOSED) {
		p->failures++;
		if (f->at != NULL)
			f->at->failures++;
	}
	remote_fetch_on_end(f, unsent ? DB_UNAVAILABLE : err, em);
	remote_pool_mark_dirty(f);
	remote_fetch_unref(f); /* the dirty list has it still */
}

static void fetch_end_with(struct remote_fetch *f, enum db_err err, const char *why)
{
	struct errmsg em = {0};

	errmsg_set(&em, err, "%s: %s", f->address, why);
	fetch_end(f, err, &em);
}

static void leave_queue(struct remote_fetch *f)
{
	TAILQ_REMOVE(&f->at->queue, f, listed);
	if (!TAILQ_EMPTY(&f->at->queue))
		f->at->first_queued_us = TAILQ_FIRST(&f->at->queue)->queued_us;
	f->at->queued--;
	f->pool->queued--;
	event_del(&f->timer);
}

/* ---- what the client tells */

static void on_head(void *arg, int status, const char *content_type)
{
	struct remote_fetch *f = arg;

	if (remote_failover_rejects(f, status)) {
		f->is_abandoned = true;
		http_call_cancel(f->call);
		return;
	}
	f->has_progressed = true;
	event_del(&f->timer);
	if (status == 200)
		remote_failover_note_cluster(f);
	f->was_resent = http_call_was_resent(f->call);
	note_answered(f->at);
	remote_fetch_on_head(f, status, content_type);
	remote_pool_mark_dirty(f);
}

static void exempt_from_limit(struct remote_fetch *f)
{
	assert(!f->is_exempt);
	f->is_exempt = true;
	f->at->slow_readers++;
	f->pool->slow_readers++;
}

/* Requests of level 0 leave half of these connections to those that they may be waiting for. */
static bool may_own_connection(const struct remote_fetch *f)
{
	const unsigned max = f->pool->options.own_connections_max;

	return f->pool->slow_readers < (f->request.level > 0 ? max : max / 2);
}

/* Before the head of the response, the other node is late. Afterwards the reader may be slow. */
static void on_stall_timer(evutil_socket_t, short, void *arg)
{
	struct remote_fetch *f = arg;

	if (!f->head_known && !may_own_connection(f)) {
		arm(&f->timer, 0, LATE_MS);
		return;
	}
	if (f->head_known && (!remote_fetch_is_paused(f) || f->pool->slow_readers >= f->pool->options.slow_readers_max))
		return;
	exempt_from_limit(f);
	advance_soon(f->at);
}

/* A reader is slow if its buffer is full now, and also a while later. */
static bool on_body(void *arg, const void *bytes, size_t len)
{
	struct remote_fetch *f = arg;
	const bool is_taken = remote_fetch_on_body(f, bytes, len);

	f->has_progressed = true;
	if (!is_taken && f->request.at_once && !f->is_exempt && !evtimer_pending(&f->timer, NULL))
		arm(&f->timer, 0, SLOW_READER_MS);
	return is_taken;
}

static void on_end(void *arg, enum db_err err, const struct errmsg *em)
{
	struct remote_fetch *f = arg;
	struct remote_address *a = f->at;
	struct errmsg abandoned;

	if (f->is_abandoned && (err == DB_CLOSED || err == DB_UNAVAILABLE)) {
		err = errmsg_set(&abandoned, err == DB_CLOSED ? DB_IO : err, "%s: " ABANDONED, f->address);
		em = &abandoned;
	}
	f->call = NULL;
	event_del(&f->timer);
	a->slow_readers -= f->is_exempt;
	f->pool->slow_readers -= f->is_exempt;
	a->in_flight--;
	f->pool->in_flight--;
	if (!f->head_known && (err == DB_UNAVAILABLE || err == DB_IO))
		note_failed(a, em->text);
	else if (!f->head_known && f->is_probe)
		backoff_undecided(&a->backoff);
	fetch_end(f, err, em);
	if (!TAILQ_EMPTY(&a->queue))
		advance_soon(a);
}

/* ---- going, waiting */

/* The other node must not count on time that the request has spent in the queue. */
static enum db_err put_patience(struct remote_fetch *f, struct errmsg *em)
{
	uint64_t now_ms;

	if (f->client_leaves_ms == 0)
		return DB_OK;
	now_ms = clock_mono_ms();
	buf_printf(&f->head, PATIENCE_HEADER ": %" PRIu64 "\r\n",
		   f->client_leaves_ms > now_ms ? f->client_leaves_ms - now_ms : 1);
	return f->head.failed ? errmsg_set(em, DB_NOMEM, "%s: request: out of memory", f->address) : DB_OK;
}

static bool gets_own_connection(const struct remote_fetch *f)
{
	return f->request.wants_own_connection && may_own_connection(f);
}

/* It may go now; it is in no queue. */
static void fetch_go(struct remote_fetch *f)
{
	const struct http_call_handler handler = {.on_head = on_head, .on_body = on_body, .on_end = on_end, .arg = f,
						  .head = f->route.rotation != NULL ? &f->response_head : NULL};
	struct errmsg em = {0};
	enum db_err err = put_patience(f, &em);

	if (err == DB_OK && !remote_failover_put_cluster(f))
		err = errmsg_set(&em, DB_NOMEM, "%s: request: out of memory", f->address);
	if (err == DB_OK)
		err = http_call_start(&f->call, f->pool->client, &f->request, &handler, &em);
	f->has_begun = true;
	if (err != DB_OK) {
		if (f->is_probe)
			backoff_undecided(&f->at->backoff);
		fetch_end(f, err, &em);
		return;
	}
	evtimer_assign(&f->timer, f->pool->base, on_stall_timer, f);
	f->place = FETCH_RUNNING;
	f->at->in_flight++;
	f->pool->in_flight++;
	if (gets_own_connection(f))
		exempt_from_limit(f);
	else if (f->request.may_wait_for_lock)
		arm(&f->timer, 0, LATE_MS);
}

static void fetch_refuse(struct remote_fetch *f)
{
	struct remote_address *a = f->at;
	struct errmsg em = {0};

	f->pool->refusals++;
	pthread_mutex_lock(&f->pool->mutex);
	errmsg_set(&em, DB_UNAVAILABLE, "%s (it has failed for %" PRIu64 " ms and is not asked again at once)",
		   a->last_error, clock_mono_ms() - a->failing_since_ms);
	pthread_mutex_unlock(&f->pool->mutex);
	leave_queue(f);
	fetch_end(f, DB_UNAVAILABLE, &em);
}

/* The address fails: those stay that the next look comes early enough for. While somebody looks all do. */
static void refuse_impatient(struct remote_address *a, uint64_t now_ms)
{
	uint64_t next_ms = a->backoff.until_ms;
	struct remote_fetch *f, *next;

	for (f = TAILQ_FIRST(&a->queue); f != NULL; f = next) {
		next = TAILQ_NEXT(f, listed);
		if (f->request.at_once)
			continue;
		if (f->patient_till_ms == 0)
			f->patient_till_ms = now_ms + REMOTE_PATIENCE_MS;
		if (remote_failover_has_left(f) ||
		    (!a->backoff.probing && (next_ms > f->patient_till_ms || next_ms >= f->request.deadline_ms)))
			fetch_refuse(f);
	}
}

static bool has_room(const struct remote_address *a, const struct remote_fetch *f)
{
	if (gets_own_connection(f))
		return true;
	return a->in_flight - a->slow_readers < a->pool->options.max_connections + f->request.level; /* (2) */
}

/* The address fails, and some do not mind. */
static void let_bold_go(struct remote_address *a)
{
	struct remote_fetch *f, *next;

	for (f = TAILQ_FIRST(&a->queue); f != NULL && has_room(a, f); f = next) {
		next = TAILQ_NEXT(f, listed);
		if (!f->request.at_once)
			continue;
		leave_queue(f);
		fetch_go(f);
	}
}

/* Lets those go that may. */
static void address_advance(struct remote_address *a)
{
	uint64_t now_ms = clock_mono_ms();
	struct remote_fetch *f;

	while ((f = TAILQ_FIRST(&a->queue)) != NULL && has_room(a, f)) {
		if (!backoff_may_go(&a->backoff, now_ms, &f->is_probe)) {
			let_bold_go(a);
			refuse_impatient(a, now_ms);
			if (!TAILQ_EMPTY(&a->queue))
				arm(&a->timer, now_ms, a->backoff.until_ms);
			return;
		}
		pthread_mutex_lock(&a->pool->mutex);
		backlog_note_start(&a->backlog, f->queued_us, clock_mono_us());
		pthread_mutex_unlock(&a->pool->mutex);
		leave_queue(f);
		fetch_go(f);
	}
}

static void on_address_timer(evutil_socket_t, short, void *arg)
{
	address_advance(arg);
}

static void on_deadline(evutil_socket_t, short, void *arg)
{
	struct remote_fetch *f = arg;

	if (f->at->backoff.failures > 0 && !f->request.at_once) {
		fetch_refuse(f);
		return;
	}
	leave_queue(f);
	fetch_end_with(f, DB_TIMEOUT, "no connection became free in time");
}

/* The deeper a request is nested the sooner it goes, for others wait for it; else in the order they came. */
static void insert_in_queue(struct remote_address *a, struct remote_fetch *f)
{
	struct remote_fetch *at = TAILQ_LAST(&a->queue, fetch_list);

	while (at != NULL && at->request.level < f->request.level)
		at = TAILQ_PREV(at, fetch_list, listed);
	if (at != NULL)
		TAILQ_INSERT_AFTER(&a->queue, at, f, listed);
	else
		TAILQ_INSERT_HEAD(&a->queue, f, listed);
}

static void enqueue(struct remote_fetch *f)
{
	struct remote_address *a = f->at;
	uint64_t now_ms = clock_mono_ms();

	evtimer_assign(&f->timer, f->pool->base, on_deadline, f);
	arm(&f->timer, now_ms, f->request.deadline_ms);
	f->place = FETCH_QUEUED;
	f->queued_us = clock_mono_us();
	insert_in_queue(a, f);
	a->first_queued_us = TAILQ_FIRST(&a->queue)->queued_us;
	a->queued++;
	f->pool->queued++;
	f->pool->waited++;
	if (has_room(a, f))
		address_advance(a); /* it fails: may it look, may it wait? */
}

/* The requests that have a connection are ahead too: they wait in the other node's queue. */
bool remote_pool_admits(struct remote_pool *p, const char *address, struct response_due due)
{
	const struct remote_address *a;
	bool admits;

	if (p->queued == 0)
		return true;
	pthread_mutex_lock(&p->mutex);
	a = address_find(p, address);
	admits = a == NULL || a->queued == 0 ||
		 backlog_admits(&a->backlog, a->queued + p->options.max_connections, a->first_queued_us, due,
				clock_mono_us());
	pthread_mutex_unlock(&p->mutex);
	return admits;
}

void remote_fetch_begin(struct remote_fetch *f)
{
	struct remote_pool *p = f->pool;
	struct remote_address *a = remote_address_get(p, f->address);
	const struct remote_fetch *first;

	p->requests++;
	f->at = a;
	if (a == NULL || !remote_failover_begin(f)) {
		fetch_end_with(f, DB_NOMEM, "request: out of memory");
		return;
	}
	a->requests++;
	a->asked_ms = clock_mono_ms();
	first = TAILQ_FIRST(&a->queue);
	if (f->request.deadline_ms <= a->asked_ms)
		fetch_end_with(f, DB_TIMEOUT, "no time left for a request");
	else if (has_room(a, f) &&
		 (first == NULL || first->request.level < f->request.level || gets_own_connection(f)) &&
		 (f->request.at_once || a->backoff.failures == 0))
		fetch_go(f);
	else
		enqueue(f);
}

void remote_fetch_abandon(struct remote_fetch *f)
{
	if (f->place == FETCH_RUNNING) {
		f->is_abandoned = true;
		http_call_withdraw(f->call);
		return;
	}
	leave_queue(f);
	advance_soon(f->at);
	fetch_end_with(f, DB_UNAVAILABLE, ABANDONED);
}

void remote_fetch_cancel(struct remote_fetch *f)
{
	if (f->place == FETCH_QUEUED) {
		leave_queue(f);
		advance_soon(f->at);
	}
	if (f->place == FETCH_RUNNING)
		http_call_cancel(f->call); /* on_end() */
	else if (f->place != FETCH_ENDED)
		fetch_end_with(f, DB_CLOSED, "the request was cancelled");
}
