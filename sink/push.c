/*
 * push.c - sends each batch as one message of a libnng PUSH socket, and waits for its acknowledgement at the ack_url.
 *
 * The socket never reconnects (common/wire/libnng.h, rule 1), and the end of that connection is always
 * reported as an error. So an acknowledgement also covers all batches since the last error, including those of a
 * snapshot, which have no id. Rules 2 and 3 cannot be kept with large messages; if libnng hangs, the master restarts
 * this program.
 */
#include <errno.h>
#include <nng/nng.h>
#include <nng/protocol/pipeline0/pull.h>
#include <poll.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/wake.h"
#include "common/wire/libnng.h"
#include "sink/line.h"
#include "sink/sink.h"

#define ACK_BYTES_MAX 4096

struct push {
	struct libnng_push *socket;
	int wake_fd;
	nng_socket acks;
	int acks_fd;
};

static enum db_err make_url(char url[LINK_URL_MAX], const struct sink_url *target, struct errmsg *em)
{
	if (target->scheme == SINK_NNG_TCP)
		return link_tcp_url(url, target->host, em);
	if (target->scheme == SINK_NNG_IPC)
		return link_ipc_url(url, target->host, em);
	return errmsg_set(em, DB_INVALID, "the URL must begin with nng+tcp:// or nng+ipc://");
}

static enum db_err dial_acks(struct push *p, const char *ack_url, struct errmsg *em)
{
	struct sink_url target;
	char url[LINK_URL_MAX];
	int rv;

	if (sink_url_parse(&target, ack_url, em) != DB_OK || make_url(url, &target, em) != DB_OK)
		return errmsg_context(em, "ack_url");
	if ((rv = nng_pull0_open(&p->acks)) != 0 ||
	    (rv = nng_socket_set_size(p->acks, NNG_OPT_RECVMAXSZ, ACK_BYTES_MAX)) != 0 ||
	    (rv = nng_socket_get_int(p->acks, NNG_OPT_RECVFD, &p->acks_fd)) != 0 ||
	    (rv = nng_dial(p->acks, url, NULL, 0)) != 0)
		return errmsg_set(em, DB_UNAVAILABLE, "ack_url: cannot connect to %s: %s", url, nng_strerror(rv));
	return DB_OK;
}

static enum db_err open_push(void *state, const struct sink_options *o, struct errmsg *em)
{
	struct push *p = state;
	char url[LINK_URL_MAX];
	enum db_err err;

	p->wake_fd = wake_create();
	if (p->wake_fd < 0)
		return errmsg_errno(em, errno, "cannot create an eventfd");
	if (o->ack_url == NULL)
		return errmsg_set(em, DB_INVALID, "the sink " SINK_NEEDS_ACK_URL);
	err = make_url(url, &o->url, em);
	if (err == DB_OK)
		err = libnng_push_create(&p->socket, url, true, p->wake_fd, em);
	return err == DB_OK ? dial_acks(p, o->ack_url, em) : err;
}

/* Waits until fd is readable. DB_UNAVAILABLE: the connection has ended. DB_TIMEOUT. */
static enum db_err await(struct push *p, int fd, uint64_t deadline_ms)
{
	struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = p->wake_fd, .events = POLLIN}};
	uint64_t now_ms;

	while ((now_ms = clock_mono_ms()) < deadline_ms) {
		bool has_ended;

		wake_clear(p->wake_fd);
		has_ended = libnng_push_state(p->socket) == LIBNNG_ENDED;
		if (poll(fds, 2, has_ended ? 0 : (int)(deadline_ms - now_ms)) > 0 && fds[0].revents != 0)
			return DB_OK;
		if (has_ended)
			return DB_UNAVAILABLE;
	}
	return DB_TIMEOUT;
}

/* Ignores other messages, such as late acknowledgements of earlier batches. */
static enum db_err await_ack(struct push *p, const char *id, uint64_t deadline_ms)
{
	bool found = false;
	enum db_err err = DB_OK;
	nng_msg *msg;

	while (!found && (err = await(p, p->acks_fd, deadline_ms)) == DB_OK) {
		const char *text;
		size_t len;

		if (nng_recvmsg(p->acks, &msg, NNG_FLAG_NONBLOCK) != 0)
			continue;
		text = nng_msg_body(msg);
		len = nng_msg_len(msg);
		while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '\0'))
			len--;
		found = len == strlen(id) && memcmp(text, id, len) == 0;
		nng_msg_free(msg);
	}
	return err;
}

static enum db_err deliver(void *state, const struct sink_options *o, const struct buf *batch, struct errmsg *em)
{
	uint64_t deadline_ms = clock_mono_ms() + o->timeout_ms;
	const char *step = "accept the batch";
	char id[LINE_ID_MAX] = "";
	struct push *p = state;
	enum db_err err;
	nng_msg *msg;

	if (line_last_id(id, batch, em) != DB_OK)
		return em->err;
	msg = link_msg_alloc(batch->len);
	if (msg == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	memcpy(nng_msg_body(msg), batch->data, batch->len);
	err = libnng_push_send(p->socket, msg);
	if (err != DB_OK)
		nng_msg_free(msg);
	else /* The socket has room again when the kernel has the entire message. */
		err = await(p, libnng_push_room_fd(p->socket), deadline_ms);
	if (err == DB_OK && id[0] != '\0') {
		step = "acknowledge the batch's last id";
		err = await_ack(p, id, deadline_ms);
	}
	if (err == DB_TIMEOUT)
		return errmsg_set(em, err, "%s did not %s within %g s", o->url.host, step,
				  (double)o->timeout_ms / 1000);
	return err == DB_OK ? DB_OK : errmsg_set(em, err, "%s closed the connection", o->url.host);
}

static void close_push(void *state)
{
	struct push *p = state;

	libnng_push_free(p->socket);
	if (nng_socket_id(p->acks) > 0)
		nng_close(p->acks);
	if (p->wake_fd >= 0)
		close(p->wake_fd);
}

const struct sink_kind sink_push = {sizeof(struct push), open_push, deliver, close_push};
