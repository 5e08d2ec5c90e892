/*
 * tunnel_hub.c - the thread of tunnels, and the gates that it serves: see tunnel.h.
 *
 * Everything of a hub is under its mutex, which the thread holds but for its sleep in epoll_wait(). That is none while
 * bytes flow, so that whoever else wants the mutex might never find it free. Therefore all go through a turnstile, the
 * thread too: `turn` first, then `mutex`, never the other way round. The thread gives `turn` back as soon as it has the
 * mutex; who took it meanwhile comes next. See tunnels_enter().
 *
 * Strangers' handshakes cost the thread far more than members' bytes, a signature each. So of each turn's events those
 * of members come first, then at most STRANGERS_TURN of the others; epoll tells the rest again, see take_turn().
 */
#include "common/wire/tunnel.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/wake.h"
#include "common/wire/tunnel_priv.h"

#define TICK_MS        100 /* between two looks at deadlines, while there are any */
#define EVENTS_MAX     256 /* a turn sees all: two full gates, and members */
#define STRANGERS_TURN 4   /* gates' and handshakes' events of a turn */

/* Takes the hub, waiting for one turn of its thread at the most. */
static void tunnels_enter(struct tunnels *hub)
{
	pthread_mutex_lock(&hub->turn);
	pthread_mutex_lock(&hub->mutex);
}

static void tunnels_leave(struct tunnels *hub)
{
	pthread_mutex_unlock(&hub->mutex);
	pthread_mutex_unlock(&hub->turn);
}

/* ---- the thread */

/* Ends what is overdue. Returns how long the loop may sleep. */
static int look_at_deadlines(struct tunnels *hub)
{
	uint64_t now_ms = clock_mono_ms();
	struct tunnel_gate *g;
	struct tunnel *t, *next;
	int sleep_ms = -1;

	for (t = LIST_FIRST(&hub->tunnels); t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		if (t->deadline_ms != 0 && t->deadline_ms <= now_ms)
			tunnel_on_deadline(t);
	}
	LIST_FOREACH(t, &hub->tunnels, entry)
		if (t->deadline_ms != 0)
			sleep_ms = TICK_MS;
	LIST_FOREACH(g, &hub->gates, entry) {
		if (g->paused_ms != 0 && g->paused_ms <= now_ms)
			g->paused_ms = tunnel_await(hub, &g->end, EPOLLIN) ? 0 : now_ms + TICK_MS;
		if (g->paused_ms != 0)
			sleep_ms = TICK_MS;
	}
	return sleep_ms;
}

/* After a turn: its events may name what died. */
static void free_dead(struct tunnels *hub)
{
	struct tunnel_gate *g;
	struct tunnel *t;

	while ((t = LIST_FIRST(&hub->dead)) != NULL) {
		LIST_REMOVE(t, entry);
		tunnel_free(t);
	}
	while ((g = LIST_FIRST(&hub->dead_gates)) != NULL) {
		LIST_REMOVE(g, entry);
		free(g);
	}
}

/* Whether an event is that of somebody who has not proved to be a member. */
static bool is_strangers(const struct tunnel_end *end)
{
	if (end->kind == TUNNEL_END_GATE)
		return true;
	return end->kind != TUNNEL_END_WAKE && ((const struct tunnel *)end->owner)->state == TUNNEL_HANDSHAKE;
}

static void on_event(struct tunnels *hub, const struct epoll_event *event)
{
	struct tunnel_end *end = event->data.ptr;

	if (end->kind == TUNNEL_END_GATE)
		tunnel_gate_on_event(end->owner);
	else if (end->kind == TUNNEL_END_WAKE)
		wake_clear(hub->wake.fd);
	else
		tunnel_on_event(end->owner, end, event->events);
}

/* Who is a stranger is asked before anything is done: a handshake that begins meanwhile has had its turn. Nor do the
 * same strangers come first in each turn: epoll tells those who never fall silent in one order again and again. */
static void take_turn(struct tunnels *hub, const struct epoll_event *events, int count)
{
	bool strangers[EVENTS_MAX];
	int i, at, first, taken = 0;

	for (i = 0; i < count; i++)
		strangers[i] = is_strangers(events[i].data.ptr);
	for (i = 0; i < count && !hub->stopping; i++)
		if (!strangers[i])
			on_event(hub, &events[i]);
	first = hub->first_stranger;
	for (i = 0; i < count && taken < STRANGERS_TURN && !hub->stopping; i++) {
		at = (first + i) % count;
		if (!strangers[at])
			continue;
		on_event(hub, &events[at]);
		hub->first_stranger = at + 1;
		taken++;
	}
}

static void run(void *arg)
{
	struct tunnels *hub = arg;
	struct epoll_event events[EVENTS_MAX];
	int count, sleep_ms = -1;

	for (;;) {
		count = epoll_wait(hub->epoll_fd, events, EVENTS_MAX, sleep_ms);
		tunnels_enter(hub);
		pthread_mutex_unlock(&hub->turn);
		take_turn(hub, events, count);
		free_dead(hub);
		sleep_ms = look_at_deadlines(hub);
		if (hub->stopping)
			break;
		pthread_mutex_unlock(&hub->mutex);
	}
	pthread_mutex_unlock(&hub->mutex);
}

/* ---- gates, on the caller's thread */

/* Ends a gate and its connections; the thread frees it, or who has ended that. Under the hub's mutex. */
static void tunnel_gate_retire(struct tunnel_gate *g)
{
	struct tunnels *hub = g->hub;
	struct tunnel *t, *next;

	for (t = LIST_FIRST(&hub->tunnels); t != NULL; t = next) {
		next = LIST_NEXT(t, entry);
		if (t->gate == g)
			tunnel_bury(t);
	}
	if (!g->inward)
		unlink(g->path);
	tunnel_close_end(hub, &g->end);
	LIST_REMOVE(g, entry);
	LIST_INSERT_HEAD(&hub->dead_gates, g, entry);
	g->dead = true;
}

/* address: the TCP side, path: the local one; inward: the first is listened at. */
static enum db_err make_gate(struct tunnel_gate **out, struct tunnels *hub, bool inward, const char *address,
			     const char *path, struct errmsg *em)
{
	struct tunnel_gate *g = calloc(1, sizeof(*g));
	struct endpoint net, local;
	enum db_err err;

	*out = NULL;
	if (g == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = endpoint_resolve(&net, address, true, inward, em);
	if (err == DB_OK)
		err = endpoint_file(&local, path, em);
	if (err == DB_OK) {
		g->hub = hub;
		g->inward = inward;
		g->end = (struct tunnel_end){TUNNEL_END_GATE, -1, 0, g};
		snprintf(g->name, sizeof(g->name), "%s", address);
		memcpy(g->path, path, strlen(path) + 1);
		g->peer = inward ? local : net;
		err = endpoint_listen(&g->end.fd, inward ? &net : &local, inward ? g->name : g->path, em);
	}
	if (err != DB_OK) {
		free(g);
		return err;
	}
	tunnels_enter(hub);
	LIST_INSERT_HEAD(&hub->gates, g, entry);
	if (tunnel_await(hub, &g->end, EPOLLIN)) {
		*out = g;
	} else {
		err = errmsg_set(em, DB_NOMEM, "cannot wait for connections at %s", inward ? g->name : g->path);
		tunnel_gate_retire(g);
	}
	tunnels_leave(hub);
	return err;
}

enum db_err tunnel_listen(struct tunnel_gate **out, struct tunnels *t, const char *address, const char *path,
			  struct errmsg *em)
{
	return make_gate(out, t, true, address, path, em);
}

enum db_err tunnel_dial(struct tunnel_gate **out, struct tunnels *t, const char *path, const char *address,
			struct errmsg *em)
{
	return make_gate(out, t, false, address, path, em);
}

void tunnel_close(struct tunnel_gate *g)
{
	struct tunnels *hub;

	if (g == NULL)
		return;
	hub = g->hub;
	tunnels_enter(hub);
	tunnel_gate_retire(g);
	tunnels_leave(hub);
	wake_up(hub->wake.fd); /* to free it */
}

void tunnel_get_failure(struct tunnel_gate *g, char *out, size_t size)
{
	tunnels_enter(g->hub);
	snprintf(out, size, "%s", g->failure);
	tunnels_leave(g->hub);
}

bool tunnel_is_connected(struct tunnel_gate *g)
{
	const struct tunnel *t;
	bool connected = false;

	tunnels_enter(g->hub);
	LIST_FOREACH(t, &g->hub->tunnels, entry)
		connected = connected || (t->gate == g && (t->state == TUNNEL_HANDSHAKE || t->state == TUNNEL_OPEN));
	tunnels_leave(g->hub);
	return connected;
}

uint16_t tunnel_port(const struct tunnel_gate *g)
{
	return endpoint_port(g->end.fd);
}

/* ---- life */

enum db_err tunnels_create(struct tunnels **out, struct tls_members *tls, struct errmsg *em)
{
	struct tunnels *hub = calloc(1, sizeof(*hub));
	enum db_err err = DB_OK;

	*out = NULL;
	if (hub == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	hub->tls = tls;
	hub->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	hub->wake = (struct tunnel_end){TUNNEL_END_WAKE, wake_create(), 0, NULL};
	pthread_mutex_init(&hub->turn, NULL);
	pthread_mutex_init(&hub->mutex, NULL);
	if (hub->epoll_fd < 0 || hub->wake.fd < 0)
		err = errmsg_errno(em, errno, "cannot set up the links' tunnels");
	if (err == DB_OK && !tunnel_await(hub, &hub->wake, EPOLLIN))
		err = errmsg_set(em, DB_NOMEM, "cannot set up the links' tunnels: out of memory");
	if (err == DB_OK)
		err = thread_start(&hub->thread, "tunnels", 0, run, hub, em);
	if (err == DB_OK)
		*out = hub;
	else
		tunnels_free(hub);
	return err;
}

void tunnels_free(struct tunnels *hub)
{
	if (hub == NULL)
		return;
	tunnels_enter(hub);
	hub->stopping = true;
	tunnels_leave(hub);
	if (hub->thread.started)
		wake_up(hub->wake.fd);
	thread_join(&hub->thread);
	while (!LIST_EMPTY(&hub->gates))
		tunnel_gate_retire(LIST_FIRST(&hub->gates));
	free_dead(hub);
	if (hub->epoll_fd >= 0)
		close(hub->epoll_fd);
	if (hub->wake.fd >= 0)
		close(hub->wake.fd);
	pthread_mutex_destroy(&hub->mutex);
	pthread_mutex_destroy(&hub->turn);
	free(hub);
}
