/*
 * libnng_push.c - a PUSH socket of libnng with its one connection: see libnng.h.
 *
 * A message is written on the sender's thread, without a callback of ours. Only when NNG's short queue is full does the
 * link's thread wait for room.
 */
#include "common/wire/libnng.h"

#include <nng/protocol/pipeline0/push.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/base/end_watch.h"
#include "common/base/log.h"
#include "common/base/wake.h"
#include "common/file/stamp.h"
#include "common/wire/exit_code.h"
#include "common/wire/link_priv.h"

#define QUEUE_MESSAGES 8
#define REDIAL_MAX_MS  20
#define CLOSE_LIMIT_MS 10000u

struct libnng_push {
	char url[LINK_URL_MAX]; /* ipc:// or tcp:// */
	nng_socket sock;
	int room_fd; /* NNG's */
	int wake_fd; /* borrowed */
	/* Guards the rest, and is held while sending: NNG frees the pipe as soon as it has reported its removal. */
	pthread_mutex_t lock;
	struct file_stamp file;               /* when the connection was made; constant afterwards */
	int pipe_id;                          /* of the one connection; 0: none yet */
	_Atomic enum libnng_push_state state; /* may be read without the lock */
};

static void on_pipe_event(nng_pipe pipe, nng_pipe_ev event, void *arg)
{
	struct libnng_push *p = arg;
	bool ours;

	pthread_mutex_lock(&p->lock);
	if (p->pipe_id == 0) {
		p->pipe_id = nng_pipe_id(pipe);
		file_stamp_update(&p->file, link_url_path(p->url));
	}
	ours = p->pipe_id == nng_pipe_id(pipe);
	if (ours && event != NNG_PIPE_EV_ADD_PRE && p->state != LIBNNG_ENDED) {
		p->state = event == NNG_PIPE_EV_ADD_POST ? LIBNNG_CONNECTED : LIBNNG_ENDED;
		wake_up(p->wake_fd);
	}
	pthread_mutex_unlock(&p->lock);
	if (event != NNG_PIPE_EV_ADD_PRE)
		return;
	if (!ours)
		nng_pipe_close(pipe); /* (1) */
	else                          /* A redial that the close cuts short would make the peer's listener deaf. */
		nng_dialer_set_ms(nng_pipe_dialer(pipe), NNG_OPT_RECONNMINT, LINK_NEVER_MS);
}

static int set_up(struct libnng_push *p, bool synchronous)
{
	int rv = nng_socket_set_int(p->sock, NNG_OPT_SENDBUF, synchronous ? 0 : QUEUE_MESSAGES);
	int event;

	if (rv == 0)
		rv = nng_socket_get_int(p->sock, NNG_OPT_SENDFD, &p->room_fd);
	if (rv == 0)
		rv = link_set_redial(p->sock, LINK_RECONNECT_MIN_MS, REDIAL_MAX_MS);
	for (event = NNG_PIPE_EV_NUM - 1; event >= 0 && rv == 0; event--)
		rv = nng_pipe_notify(p->sock, (nng_pipe_ev)event, on_pipe_event, p);
	return rv;
}

enum db_err libnng_push_create(struct libnng_push **out, const char *url, bool synchronous, int wake_fd,
			       struct errmsg *em)
{
	struct libnng_push *p = calloc(1, sizeof(*p));
	nng_dialer dialer;
	enum db_err err;
	int rv;

	*out = NULL;
	if (p == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	p->wake_fd = wake_fd;
	pthread_mutex_init(&p->lock, NULL);
	err = (link_url_is_tcp(url) ? link_tcp_url : link_ipc_url)(p->url, link_url_path(url), em);
	rv = nng_push0_open(&p->sock);
	if (rv == 0)
		rv = set_up(p, synchronous);
	if (rv != 0)
		err = link_error(em, rv, "cannot open a socket for", url);
	if (err == DB_OK)
		err = link_dial(&dialer, p->sock, p->url, synchronous, em);
	if (err == DB_OK)
		*out = p;
	else
		libnng_push_free(p);
	return err;
}

enum libnng_push_state libnng_push_state(struct libnng_push *p)
{
	return p->state;
}

bool libnng_push_is_outdated(const struct libnng_push *p)
{
	struct file_stamp stamp = p->file;

	return file_stamp_update(&stamp, link_url_path(p->url));
}

enum db_err libnng_push_send(struct libnng_push *p, nng_msg *msg)
{
	int rv = NNG_ECLOSED;

	pthread_mutex_lock(&p->lock);
	if (p->state == LIBNNG_CONNECTED)
		rv = link_msg_send(p->sock, msg, NNG_FLAG_NONBLOCK);
	pthread_mutex_unlock(&p->lock);
	return rv == 0 ? DB_OK : rv == NNG_EAGAIN ? DB_BUSY : DB_UNAVAILABLE;
}

int libnng_push_room_fd(const struct libnng_push *p)
{
	return p->room_fd;
}

void libnng_push_free(struct libnng_push *p)
{
	struct end_watch watch = {
	    .step = "closing a socket of libnng", .limit_ms = CLOSE_LIMIT_MS, .exit_code = EXIT_CODE_FAILED};
	struct errmsg em = {0};

	if (p == NULL)
		return;
	if (end_watch_start(&watch, &em) != DB_OK)
		log_warn("link: %s", em.text);
	nng_close(p->sock); /* (6); no pipe event comes after it */
	thread_stop(&watch.thread);
	pthread_mutex_destroy(&p->lock);
	free(p);
}
