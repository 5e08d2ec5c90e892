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
#include <sys/stat.h>

#include "common/base/end_watch.h"
#include "common/wire/exit_code.h"
#include "common/base/log.h"
#include "common/base/wake.h"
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
	struct stat file; /* when the connection was made; constant afterwards */
	int pipe_id;      /* of the one connection; 0: none yet */
	enum libnng_push_state state;
};

/* Zero: there is none. */
static struct stat stat_file(const struct libnng_push *p)
{
	struct stat file;

	return stat(link_url_path(p->url), &file) == 0 ? file : (struct stat){0};
}

static void on_pipe_event(nng_pipe pipe, nng_pipe_ev event, void *arg)
{
	struct libnng_push *p = arg;
	bool ours;

	pthread_mutex_lock(&p->lock);
	if (p->pipe_id == 0) {
		p->pipe_id = nng_pipe_id(pipe);
		p->file = stat_file(p);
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
		rv = nng_socket_set_ms(p->sock, NNG_OPT_RECONNMINT, LINK_RECONNECT_MIN_MS);
	if (rv == 0)
		rv = nng_socket_set_ms(p->sock, NNG_OPT_RECONNMAXT, REDIAL_MAX_MS);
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
	enum libnng_push_state state;

	pthread_mutex_lock(&p->lock);
	state = p->state;
	pthread_mutex_unlock(&p->lock);
	return state;
}

bool libnng_push_is_outdated(const struct libnng_push *p)
{
	struct stat now = stat_file(p);

	return now.st_ino != p->file.st_ino || now.st_mtim.tv_sec != p->file.st_mtim.tv_sec ||
	       now.st_mtim.tv_nsec != p->file.st_mtim.tv_nsec;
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
	struct end_watch *watch;
	struct errmsg em = {0};

	if (p == NULL)
		return;
	if (end_watch_create(&watch, "closing a socket of libnng", CLOSE_LIMIT_MS, EXIT_CODE_FAILED, &em) != DB_OK)
		log_warn("link: %s", em.text);
	nng_close(p->sock); /* (6); no pipe event comes after it */
	end_watch_free(watch);
	pthread_mutex_destroy(&p->lock);
	free(p);
}
