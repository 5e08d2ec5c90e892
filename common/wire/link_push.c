/*
 * link_push.c - PUSH, one stream of messages to one peer: see link.h.
 *
 * A push link has a thread (tend()) that connects, says hello, and from then on waits for the end of the connection
 * and, when the kernel did not take all of a message, for room. link_push_send() writes on its caller's thread, which
 * costs no wake-up. The protocol is that of NNG's pipelines (pipeline_in.h): the peer may be a PULL socket of NNG's.
 *
 * A connection to an nng:// address is a socket of libnng instead (libnng_push.c), which the same thread opens, watches
 * and closes.
 *
 * Invariants: (1) the thread opens and closes fd or nng; others use them under lock, and only while connected. (2) we
 * queue nothing but msg, the one under way, which ends with its connection. (3) on_connected is called by the thread only, and
 * false after every on_sent of the connection has returned.
 */
#include "common/wire/link.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/base/wake.h"
#include "common/wire/endpoint.h"
#include "common/wire/libnng.h"
#include "common/wire/link_priv.h"
#include "common/wire/pipeline_in.h"

#define LINK_NEAR_MS    10   /* between two looks for a peer's file, and two attempts at it */
#define LINK_ATTEMPT_MS 5000 /* a peer that has not said hello by then is tried anew */
#define LINK_NNG_ATTEMPT_MS 1000 /* the same for libnng, whose dialer may have died (link.c) */
#define LINK_NNG_FILE_MS    200  /* between two checks of the peer's file while libnng is connected */

struct link_push {
	char url[LINK_URL_MAX];
	char near_url[LINK_URL_MAX]; /* "": there is none */
	link_connected_fn on_connected;
	link_sent_fn on_sent;
	void *arg;
	struct thread thread;
	int wake_fd; /* an eventfd: the thread is to look at what is under lock */
	int fd;      /* -1: none; (1) */
	struct libnng_push *nng; /* NULL: none; (1) */
	bool near;   /* fd goes to near_url; the thread's, as the next two are */
	bool soon;   /* the next attempt need not wait: the peer has not refused this one */
	bool logged; /* that there is no such address */
	uint64_t file_check_ms; /* when watch_libnng() next checks the file */
	pthread_mutex_t lock;
	pthread_cond_t told; /* telling has fallen to 0 */
	/* everything below: under lock */
	atomic_bool closing; /* may be read without it, like kind */
	bool resolving;   /* the thread may be with a resolver for long */
	bool orphaned;    /* link_push_free() has not waited for that: the thread frees the link */
	bool reset;       /* link_push_reconnect(): end this connection, or this attempt at one */
	bool connected;   /* link_push_send() may send */
	_Atomic enum link_kind kind;
	unsigned telling; /* callers of link_push_send() on their way into on_sent, or in it */
	nng_msg *msg;     /* NULL: none */
	uint8_t header[PIPELINE_HEADER_MAX];
	size_t header_len;
	size_t gone; /* bytes of header and msg that the kernel has */
};

/* ---- messages */

static enum db_err write_own(struct link_push *p)
{
	uint8_t *body = nng_msg_body(p->msg);
	size_t len = nng_msg_len(p->msg), of_body;
	struct iovec iov[2];
	struct msghdr m = {.msg_iov = iov};
	ssize_t n;

	while (p->gone < p->header_len + len) {
		of_body = p->gone < p->header_len ? 0 : p->gone - p->header_len;
		m.msg_iovlen = 0;
		if (p->gone < p->header_len)
			iov[m.msg_iovlen++] = (struct iovec){p->header + p->gone, p->header_len - p->gone};
		iov[m.msg_iovlen++] = (struct iovec){body + of_body, len - of_body};
		n = sendmsg(p->fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n >= 0)
			p->gone += (size_t)n;
		else if (errno == EAGAIN)
			return DB_BUSY;
		else if (errno != EINTR)
			return DB_UNAVAILABLE;
	}
	nng_msg_free(p->msg);
	return DB_OK;
}

/* Hands the connection what it takes. DB_OK: all of msg is gone, and msg is NULL. DB_BUSY: not yet. DB_UNAVAILABLE: the
 * connection has ended. Lock held. */
static enum db_err push_on(struct link_push *p)
{
	enum db_err err = p->kind == LINK_LIBNNG ? libnng_push_send(p->nng, p->msg) : write_own(p);

	if (err == DB_OK)
		p->msg = NULL;
	p->connected &= err != DB_UNAVAILABLE;
	return err;
}

enum db_err link_push_send(struct link_push *p, nng_msg *msg)
{
	enum db_err err = DB_OK;

	pthread_mutex_lock(&p->lock);
	if (p->closing)
		err = DB_CLOSED;
	else if (!p->connected)
		err = DB_UNAVAILABLE;
	else if (p->msg != NULL)
		err = DB_BUSY;
	else if (p->kind == LINK_LIBNNG && nng_msg_len(msg) > LINK_NNG_MESSAGE_MAX)
		err = DB_TOO_LARGE;
	if (err != DB_OK) {
		pthread_mutex_unlock(&p->lock);
		return err;
	}
	p->msg = msg;
	p->gone = 0;
	p->header_len = pipeline_header(p->header, nng_msg_len(msg), link_url_is_ipc(p->near ? p->near_url : p->url));
	err = push_on(p);
	if (err != DB_BUSY)
		p->msg = NULL;
	p->telling += err == DB_OK;
	pthread_mutex_unlock(&p->lock);
	if (err != DB_OK) {
		wake_up(p->wake_fd); /* to wait for room, or to find the connection ended */
		return err == DB_BUSY ? DB_OK : err;
	}
	p->on_sent(p->arg, DB_OK);
	pthread_mutex_lock(&p->lock);
	if (--p->telling == 0)
		pthread_cond_signal(&p->told);
	pthread_mutex_unlock(&p->lock);
	return DB_OK;
}

/* ---- connecting, on the thread */

/* Whether the peer, as far as its file tells, listens at near_url. */
static bool is_near(const struct link_push *p)
{
	return p->near_url[0] != '\0' && access(link_url_path(p->near_url), F_OK) == 0;
}

/* Whether this connection, or attempt at one, is to end. */
static bool has_to_stop(struct link_push *p)
{
	bool stop;

	pthread_mutex_lock(&p->lock);
	stop = p->closing || p->reset;
	p->soon |= p->reset;
	pthread_mutex_unlock(&p->lock);
	return stop;
}

/* Waits for events of fd, -1 for none, or a wake-up; ms: -1 for ever. True: fd has some. */
static bool await(struct link_push *p, short events, int ms)
{
	struct pollfd fds[2] = {{.fd = p->wake_fd, .events = POLLIN}, {.fd = p->fd, .events = events}};

	if (poll(fds, 2, ms) <= 0)
		return false;
	if (fds[0].revents != 0)
		wake_clear(p->wake_fd);
	return fds[1].revents != 0;
}

/* The same for an attempt, until deadline_ms: false when it has come, or is to be given up. A peer that is started
 * again is found by its file, not by the next attempt at the port. */
static bool await_attempt(struct link_push *p, short events, uint64_t deadline_ms)
{
	uint64_t now_ms;
	int slice_ms;

	while (!has_to_stop(p) && (now_ms = clock_mono_ms()) < deadline_ms) {
		if (is_near(p) != p->near) {
			p->soon = true;
			return false;
		}
		slice_ms = p->near_url[0] != '\0' ? LINK_NEAR_MS : (int)(deadline_ms - now_ms);
		if (await(p, events, slice_ms))
			return true;
	}
	return false;
}

/* Tells link_push_free() whether the thread is with a resolver. False: that was called already. */
static bool set_resolving(struct link_push *p, bool resolving)
{
	bool go_on;

	pthread_mutex_lock(&p->lock);
	go_on = !p->closing;
	p->resolving = resolving && go_on;
	pthread_mutex_unlock(&p->lock);
	return go_on;
}

/* to->len stays 0: there is no such address now. False: link_push_free() was called meanwhile, and the link is the
 * thread's to free if it has not waited. */
static bool find_peer(struct link_push *p, const char *url, struct endpoint *to)
{
	struct errmsg em = {0};
	enum db_err err = endpoint_of_url(to, url, false, &em);

	if (err != DB_OK && link_url_is_tcp(url)) { /* a host name */
		if (set_resolving(p, true))
			err = endpoint_resolve(to, url + strlen("tcp://"), true, false, &em);
		if (!set_resolving(p, false))
			return false;
	}
	if (err != DB_OK && !p->logged)
		log_warn("link: %s; trying again", em.text);
	p->logged = err != DB_OK;
	return true;
}

static bool open_socket(struct link_push *p, const struct endpoint *to)
{
	const int on = 1;

	p->fd = socket(to->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (p->fd < 0 || to->at.ss_family == AF_UNIX)
		return p->fd >= 0;
	return setsockopt(p->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
	       setsockopt(p->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) == 0;
}

static bool reach(struct link_push *p, const struct endpoint *to, uint64_t deadline_ms)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (connect(p->fd, (const struct sockaddr *)&to->at, to->len) == 0)
		return true;
	return errno == EINPROGRESS && await_attempt(p, POLLOUT, deadline_ms) &&
	       getsockopt(p->fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 && error == 0;
}

static bool shake_hands(struct link_push *p, uint64_t deadline_ms)
{
	uint8_t answer[PIPELINE_HELLO_LEN];
	size_t have = 0;
	ssize_t got;

	if (send(p->fd, pipeline_sender_hello, PIPELINE_HELLO_LEN, MSG_NOSIGNAL) != PIPELINE_HELLO_LEN)
		return false;
	while (have < sizeof(answer)) {
		if (!await_attempt(p, POLLIN, deadline_ms))
			return false;
		got = recv(p->fd, answer + have, sizeof(answer) - have, 0);
		if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
			return false;
		have += got > 0 ? (size_t)got : 0;
	}
	return memcmp(answer, pipeline_hello, sizeof(answer)) == 0;
}

static bool attempt(struct link_push *p, const struct endpoint *to)
{
	uint64_t deadline_ms = clock_mono_ms() + LINK_ATTEMPT_MS;

	if (to->len == 0 || !open_socket(p, to) || !reach(p, to, deadline_ms) || !shake_hands(p, deadline_ms))
		return false;
	p->soon = true;
	return is_near(p) == p->near; /* else its file was not there when we began to connect */
}

static bool attempt_libnng(struct link_push *p, const char *url)
{
	uint64_t deadline_ms = clock_mono_ms() + LINK_NNG_ATTEMPT_MS;
	struct errmsg em = {0};

	if (libnng_push_create(&p->nng, url, false, p->wake_fd, &em) != DB_OK && !p->logged)
		log_warn("link: %s; trying again", em.text);
	p->logged = p->nng == NULL;
	if (p->nng == NULL)
		return false;
	p->soon = true;
	while (libnng_push_state(p->nng) == LIBNNG_CONNECTING && !has_to_stop(p) && clock_mono_ms() < deadline_ms &&
	       is_near(p) == p->near)
		await(p, 0, LINK_NEAR_MS);
	return libnng_push_state(p->nng) == LIBNNG_CONNECTED;
}

/* ---- a connection's life, on the thread */

/* There may be room for the rest of a message. */
static void go_on(struct link_push *p)
{
	bool sent;

	pthread_mutex_lock(&p->lock);
	sent = p->connected && p->msg != NULL && push_on(p) == DB_OK;
	pthread_mutex_unlock(&p->lock);
	if (sent)
		p->on_sent(p->arg, DB_OK);
}

/* Whether the peer is still there. It has nothing to say. */
static bool is_silent(const struct link_push *p)
{
	uint8_t byte;

	return recv(p->fd, &byte, 1, 0) < 0 && (errno == EAGAIN || errno == EINTR);
}

/* Waits for a wake-up, or for room if a message waits. False: the connection has ended. */
static bool watch_own(struct link_push *p, bool waits)
{
	return !await(p, (short)(POLLIN | (waits ? POLLOUT : 0)), -1) || is_silent(p);
}

/* The same for libnng, and false when the peer wants a new connection. */
static bool watch_libnng(struct link_push *p, bool waits)
{
	struct pollfd fds[2] = {{p->wake_fd, POLLIN, 0}, {waits ? libnng_push_room_fd(p->nng) : -1, POLLIN, 0}};

	if (libnng_push_state(p->nng) != LIBNNG_CONNECTED)
		return false;
	if (poll(fds, 2, LINK_NNG_FILE_MS) > 0 && fds[0].revents != 0)
		wake_clear(p->wake_fd);
	if (clock_mono_ms() < p->file_check_ms)
		return true;
	p->file_check_ms = clock_mono_ms() + LINK_NNG_FILE_MS;
	return !libnng_push_is_outdated(p->nng);
}

/* Until the connection ends, or is to end. */
static void serve(struct link_push *p)
{
	bool up = true, waits;

	pthread_mutex_lock(&p->lock);
	p->connected = true;
	p->kind = p->nng != NULL ? LINK_LIBNNG : LINK_OWN;
	pthread_mutex_unlock(&p->lock);
	p->on_connected(p->arg, true);
	while (up && !has_to_stop(p)) {
		pthread_mutex_lock(&p->lock);
		up = p->connected;
		waits = p->msg != NULL;
		pthread_mutex_unlock(&p->lock);
		up = up && (p->nng != NULL ? watch_libnng(p, waits) : watch_own(p, waits));
		if (up)
			go_on(p);
	}
}

static void close_socket(struct link_push *p)
{
	libnng_push_free(p->nng);
	p->nng = NULL;
	if (p->fd >= 0)
		close(p->fd);
	p->fd = -1;
}

/* (2), (3) */
static void end_connection(struct link_push *p)
{
	nng_msg *msg;
	bool closing;

	pthread_mutex_lock(&p->lock);
	p->connected = false;
	msg = p->msg;
	p->msg = NULL;
	closing = p->closing;
	while (p->telling > 0)
		pthread_cond_wait(&p->told, &p->lock);
	pthread_mutex_unlock(&p->lock);
	close_socket(p);
	if (msg != NULL) {
		nng_msg_free(msg);
		p->on_sent(p->arg, closing ? DB_CLOSED : DB_UNAVAILABLE);
	}
	p->on_connected(p->arg, false);
}

/* One attempt, and what comes of it. False: link_push_free() was called, as in find_peer(). */
static bool tend_once(struct link_push *p)
{
	struct endpoint to = {0};
	const char *url;

	pthread_mutex_lock(&p->lock);
	p->reset = false;
	pthread_mutex_unlock(&p->lock);
	p->soon = false;
	p->near = is_near(p);
	/* The file's arrival would end this attempt in its handshake, which harms a listener of libnng. */
	if (!p->near && strcmp(p->url, p->near_url) == 0)
		return true;
	url = p->near ? p->near_url : p->url;
	if (!link_url_is_nng(url) && !find_peer(p, url, &to))
		return false;
	if (link_url_is_nng(url) ? attempt_libnng(p, url) : attempt(p, &to)) {
		serve(p);
		end_connection(p);
	} else {
		close_socket(p);
	}
	return true;
}

/* Sleeps before the next attempt, or until the peer's file comes or goes. False: the link is being freed. */
static bool rest(struct link_push *p, unsigned ms)
{
	uint64_t now_ms, until_ms = clock_mono_ms() + ms, slice_ms = p->near_url[0] != '\0' ? LINK_NEAR_MS : ms;

	while (!p->closing && (now_ms = clock_mono_ms()) < until_ms && is_near(p) == p->near)
		await(p, 0, (int)MIN(slice_ms, until_ms - now_ms));
	return !p->closing;
}

static void destroy(struct link_push *p)
{
	close(p->wake_fd);
	pthread_cond_destroy(&p->told);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

static void tend(void *arg)
{
	unsigned pause_ms = LINK_RECONNECT_MIN_MS;
	struct link_push *p = arg;
	bool orphaned;

	while (tend_once(p)) {
		if (p->soon)
			pause_ms = LINK_RECONNECT_MIN_MS;
		else if (p->near)
			pause_ms = LINK_NEAR_MS;
		if (!rest(p, pause_ms))
			break;
		pause_ms = pause_ms < LINK_RECONNECT_MAX_MS / 2 ? 2 * pause_ms : LINK_RECONNECT_MAX_MS;
	}
	pthread_mutex_lock(&p->lock);
	orphaned = p->orphaned;
	pthread_mutex_unlock(&p->lock);
	if (orphaned)
		destroy(p);
}

/* ---- the link */

enum db_err link_push_create(struct link_push **out, const char *url, const char *near_url,
			     link_connected_fn on_connected, link_sent_fn on_sent, void *arg, struct errmsg *em)
{
	struct link_push *p;
	enum db_err err;

	*out = NULL;
	if (strlen(url) >= LINK_URL_MAX || (near_url != NULL && strlen(near_url) >= LINK_URL_MAX))
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long for an address", url);
	if (!link_url_is_tcp(url) && !link_url_is_ipc(url) && !link_url_is_nng(url))
		return errmsg_set(em, DB_INVALID, "cannot connect to %s: tcp:// or ipc:// expected", url);
	p = calloc(1, sizeof(*p));
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	p->on_connected = on_connected;
	p->on_sent = on_sent;
	p->arg = arg;
	p->fd = -1;
	memcpy(p->url, url, strlen(url) + 1);
	if (near_url != NULL)
		memcpy(p->near_url, near_url, strlen(near_url) + 1);
	pthread_mutex_init(&p->lock, NULL);
	pthread_cond_init(&p->told, NULL);
	p->wake_fd = wake_create();
	*out = p; /* callbacks come from the thread */
	err = p->wake_fd < 0 ? errmsg_errno(em, errno, "cannot set up a link to %s", url)
			     : thread_start(&p->thread, "link-push", 0, tend, p, em);
	if (err != DB_OK) {
		*out = NULL;
		destroy(p);
	}
	return err;
}

enum link_kind link_push_kind(struct link_push *p)
{
	return p->kind;
}

void link_push_reconnect(struct link_push *p)
{
	pthread_mutex_lock(&p->lock);
	p->reset = true;
	p->connected = false;
	pthread_mutex_unlock(&p->lock);
	wake_up(p->wake_fd);
}

void link_push_free(struct link_push *p)
{
	bool orphaned;

	if (p == NULL)
		return;
	pthread_mutex_lock(&p->lock);
	p->closing = true;
	p->connected = false;
	orphaned = p->orphaned = p->resolving;
	if (orphaned)
		thread_detach(&p->thread); /* under the lock, because the thread frees p afterwards */
	else
		wake_up(p->wake_fd);
	pthread_mutex_unlock(&p->lock);
	if (orphaned)
		return;
	thread_join(&p->thread);
	destroy(p);
}
