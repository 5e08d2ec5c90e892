/*
 * link_pull.c - PULL, the messages of all peers that push to us: see link.h.
 *
 * One thread per link reads the peers' sockets and calls on_message. The protocol is that of NNG's pipelines
 * (pipeline_in.h): a peer may be a PUSH socket of NNG's.
 *
 * At an nng:// address a PULL socket of libnng listens instead. Its messages are handled in NNG's callback, which saves
 * a wake-up for each.
 *
 * The event's number is that of a seat, so that an event of a connection that has just been closed finds its seat free,
 * or a socket that has nothing to read.
 *
 * The lane for urgent messages is a second link without doors. It gets its connections from the first.
 */
#include "common/wire/link.h"

#include <errno.h>
#include <nng/protocol/pipeline0/pull.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/wire/endpoint.h"
#include "common/wire/libnng.h"
#include "common/wire/link_priv.h"
#include "common/wire/pipeline_in.h"

#define DOORS_MAX  2
#define DOOR_SEAT  LINK_PIPES_MAX          /* events of the doors have the numbers from here on */
#define WAKE_SEAT  (DOOR_SEAT + DOORS_MAX) /* link_pull_free(), or arrivals */
#define EVENTS_MAX 16
#define REST_MS    100 /* without descriptors or memory nobody is let in for so long */

struct pull_door {
	int fd;
	bool ipc;
	char url[LINK_URL_MAX];
};

struct pull_peer {
	int fd;            /* -1: the seat is free */
	bool spoke;        /* it has brought something of use */
	uint64_t since_ms; /* the last time it did; or when it came */
	bool urgent;       /* it has brought an urgent message */
	struct pipeline_in in;
};

struct link_pull {
	link_message_fn on_message;
	void *arg;
	int epoll_fd, wake_fd;
	struct thread thread;
	_Atomic uint64_t active_ms; /* when bytes last came; UINT64_MAX: they are being handled */
	uint64_t rest_ms;         /* the thread's: until then the doors are not looked at; 0: they are */
	bool logged;              /* the thread's: that nobody can be let in */
	atomic_size_t door_count; /* the thread looks after so many */
	struct pull_door doors[DOORS_MAX];
	struct pull_peer peers[LINK_PIPES_MAX]; /* the thread's */
	_Atomic(link_urgent_fn) is_urgent;      /* NULL: no message is */
	_Atomic(link_drained_fn) on_drained;    /* NULL: none */
	bool undrained;                         /* the thread's: on_drained is due */
	atomic_size_t partial_bytes;
	struct link_pull *lane;                 /* the thread's; NULL: none yet */
	pthread_mutex_t mutex;                  /* guards the arrivals */
	size_t arrival_count;
	struct pull_peer arrivals[LINK_PIPES_MAX]; /* of a lane: connections that have no seat yet */
	struct libnng_listener *nng;               /* NULL: no nng:// address */
	_Atomic uint64_t nng_active_ms; /* as active_ms */
	pthread_mutex_t delivering;     /* held during on_message, for one message at a time from both kinds */
	_Atomic enum link_kind kind;
};

static bool watch(struct link_pull *p, int op, int fd, uint32_t seat, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.u32 = seat};

	return epoll_ctl(p->epoll_fd, op, fd, &event) == 0;
}

/* ---- messages */

static void tell_drained(struct link_pull *p)
{
	link_drained_fn on_drained = atomic_load(&p->on_drained);

	if (on_drained == NULL)
		return;
	pthread_mutex_lock(&p->delivering);
	on_drained(p->arg);
	pthread_mutex_unlock(&p->delivering);
}

static void dismiss(struct pull_peer *peer)
{
	close(peer->fd); /* which ends its events, too */
	pipeline_in_fini(&peer->in);
	*peer = (struct pull_peer){.fd = -1};
}

static bool deliver(struct link_pull *p, enum link_kind kind, bool urgent, const void *body, size_t len)
{
	bool valid;

	if (urgent)
		return p->on_message(p->arg, body, len);
	pthread_mutex_lock(&p->delivering);
	valid = p->on_message(p->arg, body, len);
	if (valid)
		atomic_store_explicit(&p->kind, kind, memory_order_relaxed);
	pthread_mutex_unlock(&p->delivering);
	return valid;
}

static void on_nng_message(void *arg)
{
	struct link_pull *p = arg;
	link_urgent_fn is_urgent = atomic_load(&p->is_urgent);
	nng_aio *aio = libnng_listener_aio(p->nng);
	nng_msg *msg = nng_aio_get_msg(aio);
	bool urgent;

	if (nng_aio_result(aio) != 0)
		return;
	urgent = is_urgent != NULL && is_urgent(nng_msg_body(msg), nng_msg_len(msg));
	if (!urgent)
		atomic_store_explicit(&p->nng_active_ms, UINT64_MAX, memory_order_relaxed);
	if (!deliver(p, LINK_LIBNNG, urgent, nng_msg_body(msg), nng_msg_len(msg)))
		libnng_listener_dismiss_peers(p->nng);
	if (!urgent) {
		tell_drained(p);
		atomic_store_explicit(&p->nng_active_ms, clock_mono_ms(), memory_order_relaxed);
	}
	nng_msg_free(msg);
	nng_recv_aio(libnng_listener_socket(p->nng), aio);
}

/* Hands over the messages that are whole. False: the peer is none of ours. */
static bool take_messages(struct link_pull *p, struct pull_peer *peer)
{
	link_urgent_fn is_urgent = atomic_load(&p->is_urgent);
	enum pipeline_next next = PIPELINE_MORE;
	const uint8_t *body;
	size_t len;

	while (!atomic_load(&p->thread.stopping) &&
	       (next = pipeline_in_next(&peer->in, &body, &len)) == PIPELINE_MESSAGE) {
		if (!peer->urgent)
			peer->urgent = is_urgent != NULL && is_urgent(body, len);
		p->undrained |= !peer->urgent;
		if ((peer->urgent && !is_urgent(body, len)) || !deliver(p, LINK_OWN, peer->urgent, body, len))
			return false;
		peer->spoke = true;
		peer->since_ms = clock_mono_ms();
	}
	return next != PIPELINE_BROKEN;
}

/* If that fails, the connection stays, and moves after its next message. */
static void move_to_lane(struct link_pull *p, struct pull_peer *peer)
{
	struct errmsg em = {0};

	if (p->lane == NULL && link_pull_create(&p->lane, NULL, p->on_message, p->arg, &em) != DB_OK) {
		log_warn("link: %s", em.text);
		return;
	}
	atomic_store(&p->lane->is_urgent, atomic_load(&p->is_urgent));
	pthread_mutex_lock(&p->lane->mutex);
	if (p->lane->arrival_count < LINK_PIPES_MAX && watch(p, EPOLL_CTL_DEL, peer->fd, 0, 0)) {
		p->lane->arrivals[p->lane->arrival_count++] = *peer;
		*peer = (struct pull_peer){.fd = -1};
	}
	pthread_mutex_unlock(&p->lane->mutex);
	wake_up(p->lane->wake_fd);
}

static bool has_bytes(int fd)
{
	uint8_t byte;

	return recv(fd, &byte, 1, MSG_PEEK) > 0;
}

/* Reads once, so that everybody gets a turn. */
static void hear(struct link_pull *p, struct pull_peer *peer)
{
	size_t size;
	uint8_t *to = pipeline_in_room(&peer->in, &size);
	ssize_t got = to == NULL ? 0 : recv(peer->fd, to, size, 0);
	bool has_more = false;

	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (got > 0) {
		pipeline_in_came(&peer->in, (size_t)got);
		atomic_store_explicit(&p->active_ms, UINT64_MAX, memory_order_relaxed);
	}
	if (got <= 0 || !take_messages(p, peer)) {
		dismiss(peer);
	} else if (!peer->urgent) {
		atomic_store_explicit(&p->partial_bytes, peer->in.in.len - peer->in.taken, memory_order_relaxed);
		has_more = (size_t)got == size && p->undrained && has_bytes(peer->fd);
	} else if (p->door_count > 0) {
		move_to_lane(p, peer);
	}
	if (p->undrained && !has_more) {
		p->undrained = false;
		tell_drained(p);
	}
	if (got > 0)
		atomic_store_explicit(&p->active_ms, clock_mono_ms(), memory_order_relaxed);
}

/* ---- who may come */

/* Who is to leave first: strangers, then those who never spoke, then the one who has been silent longest. */
static bool leaves_before(const struct pull_peer *a, const struct pull_peer *b)
{
	if (a->in.greeted != b->in.greeted)
		return b->in.greeted;
	return a->spoke != b->spoke ? b->spoke : a->since_ms < b->since_ms;
}

/* A free seat; when all are taken, one that its owner loses. Otherwise anybody who opens connections and says nothing
 * could keep a master from its replicas. */
static uint32_t find_seat(struct link_pull *p)
{
	uint32_t seat = 0, i;

	for (i = 0; i < LINK_PIPES_MAX; i++) {
		if (p->peers[i].fd < 0)
			return i;
		if (leaves_before(&p->peers[i], &p->peers[seat]))
			seat = i;
	}
	dismiss(&p->peers[seat]);
	return seat;
}

static void set_doors(struct link_pull *p, bool open)
{
	size_t i;

	for (i = 0; i < p->door_count; i++)
		if (!watch(p, EPOLL_CTL_MOD, p->doors[i].fd, DOOR_SEAT + (uint32_t)i, open ? EPOLLIN : 0))
			log_error("link: %s cannot be watched: errno %d", p->doors[i].url, errno);
	p->rest_ms = open ? 0 : clock_mono_ms() + REST_MS;
}

static void let_in(struct link_pull *p, const struct pull_door *door)
{
	const int on = 1;
	struct pull_peer *peer;
	uint32_t seat;
	int fd = accept4(door->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd < 0) {
		if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
			if (!p->logged)
				log_warn("link: cannot accept connections at %s for now: errno %d", door->url, errno);
			p->logged = true;
			set_doors(p, false);
		}
		return; /* else: it has gone again */
	}
	p->logged = false;
	/* A peer whose host is gone without a word is not waited for for ever. */
	if ((!door->ipc && setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) != 0) ||
	    send(fd, pipeline_hello, PIPELINE_HELLO_LEN, MSG_NOSIGNAL) != PIPELINE_HELLO_LEN) {
		close(fd);
		return;
	}
	seat = find_seat(p);
	peer = &p->peers[seat];
	*peer = (struct pull_peer){.fd = fd, .since_ms = clock_mono_ms(), .in = {.on_file = door->ipc}};
	if (watch(p, EPOLL_CTL_ADD, fd, seat, EPOLLIN))
		hear(p, peer); /* its hello is there already, or it is a stranger for now */
	else
		dismiss(peer);
}

static void seat_arrivals(struct link_pull *p)
{
	uint32_t seat;

	wake_clear(p->wake_fd);
	pthread_mutex_lock(&p->mutex);
	while (p->arrival_count > 0) {
		seat = find_seat(p);
		p->peers[seat] = p->arrivals[--p->arrival_count];
		if (!watch(p, EPOLL_CTL_ADD, p->peers[seat].fd, seat, EPOLLIN))
			dismiss(&p->peers[seat]);
	}
	pthread_mutex_unlock(&p->mutex);
}

/* ---- the thread */

static void on_event(struct link_pull *p, uint32_t seat)
{
	if (seat < LINK_PIPES_MAX) {
		if (p->peers[seat].fd >= 0)
			hear(p, &p->peers[seat]);
	} else if (seat == WAKE_SEAT) {
		seat_arrivals(p);
	} else if (p->rest_ms == 0) {
		let_in(p, &p->doors[seat - DOOR_SEAT]);
	}
}

static void listen_to_all(void *arg)
{
	struct epoll_event events[EVENTS_MAX];
	struct link_pull *p = arg;
	int i, n;

	while (!atomic_load(&p->thread.stopping)) {
		n = epoll_wait(p->epoll_fd, events, EVENTS_MAX, p->rest_ms == 0 ? -1 : REST_MS);
		if (p->rest_ms != 0 && clock_mono_ms() >= p->rest_ms)
			set_doors(p, true);
		for (i = 0; i < n && !atomic_load(&p->thread.stopping); i++)
			on_event(p, events[i].data.u32);
	}
}

/* ---- the link */

static enum db_err door_open(struct pull_door *door, const char *url, struct errmsg *em)
{
	struct endpoint e;
	enum db_err err;

	if (strlen(url) >= LINK_URL_MAX)
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for an address", url);
	memcpy(door->url, url, strlen(url) + 1);
	door->ipc = link_url_is_ipc(url);
	err = endpoint_of_url(&e, url, true, em);
	return err == DB_OK ? endpoint_listen(&door->fd, &e, door->url, em) : err;
}

static void door_close(struct pull_door *door)
{
	if (door->ipc)
		unlink(link_url_path(door->url)); /* first, so that nobody finds a file that nobody listens behind */
	close(door->fd);
}

static enum db_err listen_with_libnng(struct link_pull *p, const char *url, struct errmsg *em)
{
	enum db_err err;

	if (p->nng != NULL)
		return errmsg_set(em, DB_INVALID, "cannot listen at %s: too many addresses", url);
	err = libnng_listener_create(&p->nng, nng_pull0_open, url, on_nng_message, p, em);
	if (err == DB_OK)
		nng_recv_aio(libnng_listener_socket(p->nng), libnng_listener_aio(p->nng));
	return err;
}

enum db_err link_pull_also(struct link_pull *p, const char *url, struct errmsg *em)
{
	struct pull_door *door = &p->doors[p->door_count];
	enum db_err err;

	if (link_url_is_nng(url))
		return listen_with_libnng(p, url, em);
	if (p->door_count == DOORS_MAX)
		return errmsg_set(em, DB_INVALID, "cannot listen at %s: too many addresses", url);
	err = door_open(door, url, em);
	if (err != DB_OK)
		return err;
	p->door_count++;
	if (watch(p, EPOLL_CTL_ADD, door->fd, DOOR_SEAT + (uint32_t)(p->door_count - 1), EPOLLIN))
		return DB_OK;
	err = errmsg_errno(em, errno, "cannot wait for connections at %s", url);
	p->door_count--;
	door_close(door);
	return err;
}

void link_pull_free(struct link_pull *p)
{
	size_t i;

	if (p == NULL)
		return;
	thread_request_stop(&p->thread);
	if (p->thread.started)
		wake_up(p->wake_fd);
	thread_join(&p->thread);
	link_pull_free(p->lane);
	libnng_listener_stop(p->nng);
	for (i = 0; i < p->door_count; i++)
		door_close(&p->doors[i]);
	for (i = 0; i < LINK_PIPES_MAX; i++)
		if (p->peers[i].fd >= 0)
			dismiss(&p->peers[i]);
	for (i = 0; i < p->arrival_count; i++)
		dismiss(&p->arrivals[i]);
	pthread_mutex_destroy(&p->delivering);
	pthread_mutex_destroy(&p->mutex);
	if (p->wake_fd >= 0)
		close(p->wake_fd);
	if (p->epoll_fd >= 0)
		close(p->epoll_fd);
	free(p);
}

/* url NULL: a lane. */
enum db_err link_pull_create(struct link_pull **out, const char *url, link_message_fn on_message, void *arg,
			     struct errmsg *em)
{
	struct link_pull *p = calloc(1, sizeof(*p));
	enum db_err err = DB_OK;

	*out = p;
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	p->on_message = on_message;
	p->arg = arg;
	atomic_init(&p->active_ms, clock_mono_ms());
	for (size_t i = 0; i < LINK_PIPES_MAX; i++)
		p->peers[i].fd = -1;
	pthread_mutex_init(&p->mutex, NULL);
	pthread_mutex_init(&p->delivering, NULL);
	p->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	p->wake_fd = p->epoll_fd >= 0 ? wake_create() : -1;
	if (p->wake_fd < 0 || !watch(p, EPOLL_CTL_ADD, p->wake_fd, WAKE_SEAT, EPOLLIN))
		err = errmsg_errno(em, errno, "cannot set up a link");
	else if (url != NULL)
		err = link_pull_also(p, url, em);
	if (err == DB_OK)
		err = thread_start(&p->thread, "link-pull", 0, listen_to_all, p, em);
	if (err != DB_OK) {
		link_pull_free(p);
		*out = NULL;
	}
	return err;
}

void link_pull_add_lane(struct link_pull *p, link_urgent_fn is_urgent)
{
	atomic_store(&p->is_urgent, is_urgent);
}

void link_pull_on_drained(struct link_pull *p, link_drained_fn on_drained)
{
	atomic_store(&p->on_drained, on_drained);
}

size_t link_pull_partial_bytes(struct link_pull *p)
{
	return atomic_load(&p->partial_bytes);
}

uint64_t link_pull_idle_ms(struct link_pull *p)
{
	uint64_t active_ms = atomic_load(&p->active_ms), nng_active_ms = atomic_load(&p->nng_active_ms);

	if (nng_active_ms > active_ms)
		active_ms = nng_active_ms;
	return active_ms == UINT64_MAX ? 0 : clock_mono_ms() - active_ms + 1;
}

enum link_kind link_pull_kind(struct link_pull *p)
{
	return atomic_load(&p->kind);
}

uint16_t link_pull_port(const struct link_pull *p)
{
	size_t i;

	for (i = 0; i < p->door_count; i++)
		if (!p->doors[i].ipc)
			return endpoint_port(p->doors[i].fd);
	return 0;
}
