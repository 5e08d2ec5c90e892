/*
 * libnng_listener.c - a socket of libnng that listens at a file: see libnng.h.
 *
 * Only NNG's counters show a deaf listener. An accepted connection is either still open or has counted an error, so an
 * error beyond these comes from a handshake. That may have made the listener deaf; replacing a sound one does no harm.
 */
#include "common/wire/libnng.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/wire/endpoint.h"
#include "common/wire/link_priv.h"

#define CHECK_MS      50 /* after a connection has begun or ended, as in a failover */
#define IDLE_CHECK_MS 1000
#define CHECKS_IN_ROW 3 /* the counters are not read at one instant */

struct libnng_listener {
	char url[LINK_URL_MAX]; /* ipc:// */
	nng_socket sock;
	nng_aio *aio;
	void (*on_received)(void *arg);
	void *arg;
	atomic_bool is_stopped;
	struct thread watcher; /* owns the rest; not started if this NNG does not have the fault */
	nng_listener listener;
	int64_t uncounted; /* connections that have ended without an error: REP closes on a malformed request */
	unsigned doubts;   /* checks in a row that found an error too many */
	bool logged;       /* that it cannot be replaced */
};

static int listen_at(nng_socket sock, const char *url, nng_listener *out)
{
	nng_listener listener;
	int rv = nng_listener_create(&listener, sock, url);

	if (rv != 0)
		return rv;
	rv = nng_listener_set_int(listener, NNG_OPT_IPC_PERMISSIONS, 0600);
	if (rv == 0)
		rv = nng_listener_start(listener, 0);
	if (rv == 0)
		*out = listener;
	else
		nng_listener_close(listener);
	return rv;
}

static int listen_first(struct libnng_listener *l)
{
	int rv;

	do {
		rv = listen_at(l->sock, l->url, &l->listener);
		errno = rv == NNG_ENOSPC ? ENOSPC : rv == (NNG_ESYSERR | EDQUOT) ? EDQUOT : 0;
	} while (rv != 0 && endpoint_release_space(link_url_path(l->url)));
	return rv;
}

static bool may_be_deaf(struct libnng_listener *l)
{
	struct link_tally tally;
	int64_t uncounted;

	if (!link_read_tally(&tally, "listener", nng_listener_id(l->listener)))
		return false;
	uncounted = (int64_t)(tally.accepts - tally.pipes - tally.failures - tally.disconnects);
	if (uncounted < l->uncounted)
		return ++l->doubts >= CHECKS_IN_ROW;
	l->uncounted = uncounted;
	l->doubts = 0;
	return false;
}

/* The old listener stays open, and keeps its connections (3). The file is there all the time. */
static void replace(struct libnng_listener *l)
{
	char url[LINK_URL_MAX + 1];
	const char *failure = NULL;
	nng_listener listener;
	int rv;

	snprintf(url, sizeof(url), "%s~", l->url);
	rv = listen_at(l->sock, url, &listener);
	if (rv != 0) {
		failure = nng_strerror(rv);
	} else if (rename(link_url_path(url), link_url_path(l->url)) != 0) {
		failure = strerror(errno);
		nng_listener_close(listener);
	} else {
		log_info("link: listening anew at %s after a failed handshake", l->url);
		l->listener = listener;
		l->uncounted = 0;
	}
	if (failure != NULL && !l->logged)
		log_warn("link: cannot listen anew at %s: %s; trying again", l->url, failure);
	l->logged = failure != NULL;
	l->doubts = 0;
}

/* Not a timer of NNG: in 1.5 each of these spins for up to a millisecond before it fires. */
static void watch(void *arg)
{
	struct libnng_listener *l = arg;

	while (thread_poll(&l->watcher, CHECK_MS, IDLE_CHECK_MS)) {
		if (may_be_deaf(l))
			replace(l);
		if (l->doubts > 0)
			thread_note_work(&l->watcher);
	}
}

static void on_pipe_event(nng_pipe, nng_pipe_ev, void *watcher)
{
	thread_note_work(watcher);
}

/* nng_aio_stop() waits for a callback that has begun, and a later one sees is_stopped (7). */
static void on_completed(void *arg)
{
	struct libnng_listener *l = arg;

	if (!atomic_load(&l->is_stopped))
		l->on_received(l->arg);
}

enum db_err libnng_listener_create(struct libnng_listener **out, int (*open_socket)(nng_socket *), const char *url,
				   void (*on_received)(void *arg), void *arg, struct errmsg *em)
{
	struct libnng_listener *l = calloc(1, sizeof(*l));
	enum db_err err;
	int rv;

	*out = NULL;
	if (l == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	err = link_ipc_url(l->url, link_url_path(url), em);
	if (err != DB_OK)
		goto free_listener;
	l->on_received = on_received;
	l->arg = arg;
	rv = open_socket(&l->sock);
	if (rv == 0)
		rv = nng_aio_alloc(&l->aio, on_received != NULL ? on_completed : NULL, l);
	if (rv == 0)
		rv = nng_socket_set_size(l->sock, NNG_OPT_RECVMAXSZ, LINK_MESSAGE_MAX);
	for (int event = 0; event < NNG_PIPE_EV_NUM && rv == 0; event++)
		rv = nng_pipe_notify(l->sock, (nng_pipe_ev)event, on_pipe_event, &l->watcher);
	if (rv == 0)
		rv = listen_first(l);
	if (rv != 0) {
		err = link_error(em, rv, "cannot listen at", l->url);
		goto close_socket;
	}
	err = strverscmp(nng_version(), "1.6") < 0 ? thread_start(&l->watcher, "link-watch", 0, watch, l, em) : DB_OK;
	if (err == DB_OK)
		*out = l;
	else
		libnng_listener_stop(l);
	return err;
close_socket:
	nng_close(l->sock); /* it never had a connection */
	nng_aio_free(l->aio);
free_listener:
	free(l);
	return err;
}

nng_socket libnng_listener_socket(const struct libnng_listener *l)
{
	return l->sock;
}

nng_aio *libnng_listener_aio(const struct libnng_listener *l)
{
	return l->aio;
}

void libnng_listener_dismiss_peers(struct libnng_listener *l)
{
	if (utimensat(AT_FDCWD, link_url_path(l->url), NULL, 0) != 0 && errno != ENOENT)
		log_warn("link: cannot touch %s: %s", l->url, strerror(errno));
}

void libnng_listener_stop(struct libnng_listener *l)
{
	if (l == NULL)
		return;
	atomic_store(&l->is_stopped, true);
	nng_aio_stop(l->aio);
	thread_stop(&l->watcher);
	unlink(link_url_path(l->url)); /* else the next listener removes it */
}
