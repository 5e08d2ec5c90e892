/*
 * remote_pool.c - the pool's thread and its loop, and how others reach it.
 *
 * Readers post to the inbox (a list under the pool's mutex, and an eventfd that wakes the loop). Everything else
 * happens on the pool's thread; remote_queue.c decides there which fetch goes when.
 *
 * The pool wakes a reader at the end of a loop's turn, not for each piece of its answer: one wake-up for all bytes that
 * were read from the socket in that turn.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/wake.h"
#include "common/client/remote_access.h"
#include "common/client/remote_pool_priv.h"

#define LISTED_MS (10 * 60 * 1000)

/* ---- posting */

void remote_pool_post(struct remote_pool *p, struct remote_fetch *f, enum remote_post what)
{
	bool first;

	pthread_mutex_lock(&p->mutex);
	first = STAILQ_EMPTY(&p->inbox);
	if (f->posted == 0) {
		atomic_fetch_add(&f->refs, 1);
		STAILQ_INSERT_TAIL(&p->inbox, f, in_inbox);
	}
	f->posted |= what;
	pthread_mutex_unlock(&p->mutex);
	if (first)
		wake_up(p->wake_fd);
}

/* ---- telling readers */

void remote_pool_mark_dirty(struct remote_fetch *f)
{
	struct remote_pool *p = f->pool;

	if (f->is_dirty)
		return;
	f->is_dirty = true;
	atomic_fetch_add(&f->refs, 1);
	STAILQ_INSERT_TAIL(&p->dirty, f, in_dirty);
	event_active(&p->flush, EV_TIMEOUT, 0);
}

static void flush_dirty(struct remote_pool *p)
{
	struct remote_fetch *f;

	while ((f = STAILQ_FIRST(&p->dirty)) != NULL) {
		STAILQ_REMOVE_HEAD(&p->dirty, in_dirty);
		f->is_dirty = false;
		remote_fetch_flush(f);
		remote_fetch_unref(f);
	}
}

static void on_flush(evutil_socket_t, short, void *arg)
{
	flush_dirty(arg);
}

/* ---- the loop */

static void serve(struct remote_fetch *f, unsigned posted)
{
	if ((posted & REMOTE_POST_WITHDRAW) != 0)
		f->withdrawn_unsent = f->call == NULL || !http_call_was_sent(f->call);
	if ((posted & (REMOTE_POST_CANCEL | REMOTE_POST_WITHDRAW)) != 0)
		remote_fetch_cancel(f);
	else if ((posted & REMOTE_POST_START) != 0)
		remote_fetch_begin(f);
	else if (f->call != NULL)
		http_call_resume(f->call);
	remote_fetch_unref(f); /* the inbox's */
}

/* Serves what was posted. */
static void run_inbox(struct remote_pool *p)
{
	struct remote_fetch *f;

	pthread_mutex_lock(&p->mutex);
	while ((f = STAILQ_FIRST(&p->inbox)) != NULL) {
		unsigned posted = f->posted;

		STAILQ_REMOVE_HEAD(&p->inbox, in_inbox);
		f->posted = 0;
		pthread_mutex_unlock(&p->mutex);
		serve(f, posted);
		pthread_mutex_lock(&p->mutex);
	}
	pthread_mutex_unlock(&p->mutex);
}

static void on_wake(evutil_socket_t fd, short, void *arg)
{
	struct remote_pool *p = arg;

	wake_clear(fd); /* before the inbox is emptied: a post in between wakes again */
	run_inbox(p);
	if (atomic_load(&p->quit))
		event_base_loopbreak(p->base);
}

static void run(void *arg)
{
	struct remote_pool *p = arg;

	event_base_loop(p->base, EVLOOP_NO_EXIT_ON_EMPTY);
}

/* ---- life */

struct http_client_options remote_pool_client_options(const struct remote_pool *p)
{
	return (struct http_client_options){.connect_timeout_ms = p->options.connect_timeout_ms,
					    .idle_timeout_ms = p->options.idle_timeout_ms,
					    .tls_of = p->options.access != NULL ? remote_access_tls : NULL,
					    .tls_arg = p->options.access};
}

static enum db_err create_loop(struct remote_pool *p, struct errmsg *em)
{
	struct http_client_options client = remote_pool_client_options(p);

	client.on_connection = remote_on_connection;
	client.arg = p;
	p->wake_fd = wake_create();
	if (p->wake_fd == -1)
		return errmsg_errno(em, errno, "eventfd");
	p->base = event_base_new();
	if (p->base == NULL)
		return errmsg_set(em, DB_NOMEM, "remote pool: out of memory");
	event_assign(&p->wake, p->base, p->wake_fd, EV_READ | EV_PERSIST, on_wake, p);
	event_assign(&p->flush, p->base, -1, 0, on_flush, p);
	if (event_add(&p->wake, NULL) != 0)
		return errmsg_set(em, DB_NOMEM, "remote pool: out of memory");
	return http_client_create(&p->client, p->base, &client, em);
}

enum db_err remote_pool_create(struct remote_pool **out, const struct remote_pool_options *options, struct errmsg *em)
{
	struct remote_pool *p = calloc(1, sizeof(*p));
	enum db_err err;

	*out = NULL;
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "remote pool: out of memory");
	p->options = *options;
	if (p->options.max_connections == 0)
		p->options.max_connections = 10;
	pthread_mutex_init(&p->mutex, NULL);
	STAILQ_INIT(&p->inbox);
	STAILQ_INIT(&p->dirty);
	TAILQ_INIT(&p->addresses);
	err = create_loop(p, em);
	if (err == DB_OK)
		err = thread_start(&p->thread, "remote-pool", 0, run, p, em);
	if (err != DB_OK) {
		remote_pool_free(p);
		return err;
	}
	*out = p;
	return DB_OK;
}

void remote_pool_free(struct remote_pool *p)
{
	struct remote_address *a;

	if (p == NULL)
		return;
	if (p->thread.started) {
		atomic_store(&p->quit, true);
		wake_up(p->wake_fd);
		thread_join(&p->thread);
		run_inbox(p); /* what was posted when the loop had ended */
		flush_dirty(p);
	}
	assert(atomic_load(&p->fetches) == 0);
	http_client_free(p->client); /* closes connections, which are counted in their addresses */
	while ((a = TAILQ_FIRST(&p->addresses)) != NULL)
		remote_address_free(p, a);
	if (p->base != NULL)
		event_base_free(p->base); /* which deletes the events */
	if (p->wake_fd != -1)
		close(p->wake_fd);
	pthread_mutex_destroy(&p->mutex);
	free(p);
}

/* ---- figures */

struct remote_pool_counters remote_pool_get_counters(const struct remote_pool *p)
{
	const struct http_client_counters *client = http_client_counters(p->client);

	return (struct remote_pool_counters){.requests_total = atomic_load(&p->requests),
					     .failures_total = atomic_load(&p->failures),
					     .retries_total = client->resent_total,
					     .backoff_refusals_total = atomic_load(&p->refusals),
					     .waited_total = atomic_load(&p->waited),
					     .connections_opened_total = client->connections_opened_total,
					     .reused_total = client->reused_total,
					     .connections_open = client->connections_open,
					     .in_flight = atomic_load(&p->in_flight),
					     .queued = atomic_load(&p->queued)};
}

static bool is_listed(const struct remote_address *a, uint64_t now_ms)
{
	return a->connections > 0 || a->in_flight > 0 || a->queued > 0 || now_ms < a->asked_ms + LISTED_MS;
}

/* The pool's thread may have set it a moment after we looked at the clock. */
static uint64_t ms_since(uint64_t then_ms, uint64_t now_ms)
{
	return now_ms > then_ms ? now_ms - then_ms : 0;
}

static void fill_address(struct remote_pool_address *out, const struct remote_address *a, uint64_t now_ms)
{
	uint64_t since_ms = atomic_load(&a->failing_since_ms);

	memcpy(out->address, a->name, sizeof(out->address));
	out->connections = atomic_load(&a->connections);
	out->in_flight = atomic_load(&a->in_flight);
	out->queued = atomic_load(&a->queued);
	out->requests_total = atomic_load(&a->requests);
	out->failures_total = atomic_load(&a->failures);
	out->asked_ms = ms_since(atomic_load(&a->asked_ms), now_ms);
	out->failing = since_ms != 0;
	out->failing_ms = since_ms != 0 ? ms_since(since_ms, now_ms) : 0;
	memcpy(out->last_error, a->last_error, sizeof(out->last_error));
}

size_t remote_pool_get_addresses(struct remote_pool *p, struct remote_pool_address *out, size_t max)
{
	struct remote_address *a;
	size_t count = 0;
	uint64_t now_ms;

	pthread_mutex_lock(&p->mutex);
	now_ms = clock_mono_ms();
	TAILQ_FOREACH(a, &p->addresses, listed)
		if (count < max && is_listed(a, now_ms))
			fill_address(&out[count++], a, now_ms);
	pthread_mutex_unlock(&p->mutex);
	return count;
}
