/* rpc_client.c - see rpc_client.h. */
#include "supervisor/net/rpc_client.h"

#include <errno.h>
#include <stdlib.h>

#include "common/wire/endpoint.h"
#include "common/wire/rpc_conn.h"
#include "supervisor/process/loop_event.h"

#define REDIAL_MS 50u

struct rpc_client {
	struct endpoint to;
	struct rpc_conn conn;
	struct loop_event io_event, dial_event, deadline_event;
	link_reply_fn on_reply; /* NULL: no request is under way */
	void *arg;
	struct buf request;
	uint32_t id;
	bool sent;
};

static void on_io(void *arg);

static bool arm(struct loop_event *timer, uint64_t ms)
{
	event_base_update_cache_time(event_get_base(&timer->event)); /* the caller may have waited for a disk */
	return loop_event_add(timer, ms, NULL) == DB_OK;
}

static void finish(struct rpc_client *c, enum db_err err, const void *bytes, size_t len)
{
	link_reply_fn on_reply = c->on_reply;

	if (on_reply == NULL)
		return;
	c->on_reply = NULL;
	loop_event_cancel(&c->deadline_event);
	loop_event_cancel(&c->dial_event);
	on_reply(c->arg, err, bytes, len);
}

static void disconnect(struct rpc_client *c)
{
	loop_event_cancel(&c->io_event);
	rpc_conn_fini(&c->conn);
	if (c->on_reply != NULL && (c->sent || !arm(&c->dial_event, REDIAL_MS)))
		finish(c, DB_UNAVAILABLE, NULL, 0);
}

/* Sends what can be sent, and waits for the socket. The request leaves only once the peer has said hello. */
static void push(struct rpc_client *c)
{
	bool ok;

	if (c->on_reply != NULL && !c->sent && c->conn.in.greeted) {
		rpc_conn_queue(&c->conn, &(struct rpc_message){c->id, c->request.data, c->request.len});
		c->sent = true;
	}
	loop_event_cancel(&c->io_event);
	ok = rpc_conn_write(&c->conn);
	loop_event_init(&c->io_event, event_get_base(&c->dial_event.event), c->conn.fd,
			c->conn.out.len > 0 ? EV_READ | EV_WRITE : EV_READ, on_io, c);
	if (!ok || loop_event_add(&c->io_event, 0, NULL) != DB_OK)
		disconnect(c);
}

static void on_io(void *arg)
{
	struct rpc_client *c = arg;
	enum pipeline_next next = PIPELINE_BROKEN;
	struct rpc_message reply;

	if (rpc_conn_read(&c->conn))
		while ((next = rpc_conn_next(&c->conn, &reply)) == PIPELINE_MESSAGE)
			if (c->sent && reply.id == c->id)
				finish(c, DB_OK, reply.bytes, reply.len);
	if (next == PIPELINE_MORE)
		push(c);
	else
		disconnect(c);
}

static void dial(void *arg)
{
	struct rpc_client *c = arg;
	int fd = socket(c->to.at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd >= 0)
		rpc_conn_init(&c->conn, fd, c->to.at.ss_family == AF_UNIX, RPC_ASKS);
	if (fd >= 0 && (connect(fd, (const struct sockaddr *)&c->to.at, c->to.len) == 0 || errno == EINPROGRESS))
		push(c);
	else
		disconnect(c);
}

static void on_deadline(void *arg)
{
	struct rpc_client *c = arg;

	finish(c, c->sent ? DB_TIMEOUT : DB_UNAVAILABLE, NULL, 0);
}

enum db_err rpc_client_send(struct rpc_client *c, const struct buf *request, uint64_t timeout_ms,
			    link_reply_fn on_reply, void *arg)
{
	finish(c, DB_CLOSED, NULL, 0);
	buf_clear(&c->request);
	buf_put(&c->request, request->data, request->len);
	if (request->failed || c->request.failed || !arm(&c->deadline_event, timeout_ms))
		return DB_NOMEM;
	c->on_reply = on_reply;
	c->arg = arg;
	c->id = (c->id + 1) | RPC_ID_MARK;
	c->sent = false;
	if (c->conn.fd < 0)
		dial(c);
	else
		push(c);
	return DB_OK;
}

bool rpc_client_is_connected(const struct rpc_client *c)
{
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);

	return c->conn.fd >= 0 && getpeername(c->conn.fd, (struct sockaddr *)&peer, &len) == 0;
}

enum db_err rpc_client_create(struct rpc_client **out, struct event_base *base, const char *url, struct errmsg *em)
{
	struct rpc_client *c = *out = calloc(1, sizeof(*c));

	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	c->conn.fd = -1;
	loop_event_init(&c->dial_event, base, -1, 0, dial, c);
	loop_event_init(&c->deadline_event, base, -1, 0, on_deadline, c);
	return endpoint_of_url(&c->to, url, false, em);
}

void rpc_client_free(struct rpc_client *c)
{
	if (c == NULL)
		return;
	finish(c, DB_CLOSED, NULL, 0);
	loop_event_cancel(&c->io_event);
	loop_event_cancel(&c->dial_event);
	loop_event_cancel(&c->deadline_event);
	rpc_conn_fini(&c->conn);
	buf_fini(&c->request);
	free(c);
}
