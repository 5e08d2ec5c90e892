/* rpc_conn.c - see rpc_conn.h. */
#include "common/wire/rpc_conn.h"

#include <endian.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

static const uint8_t hellos[][PIPELINE_HELLO_LEN] = {
    [RPC_ASKS] = {0, 'S', 'P', 0, 0, 0x30, 0, 0},
    [RPC_ANSWERS] = {0, 'S', 'P', 0, 0, 0x31, 0, 0},
};

void rpc_conn_init(struct rpc_conn *c, int fd, bool on_file, enum rpc_side side)
{
	const int on = 1;

	*c = (struct rpc_conn){.fd = fd, .in.on_file = on_file};
	c->in.hello = hellos[side == RPC_ASKS ? RPC_ANSWERS : RPC_ASKS];
	buf_put(&c->out, hellos[side], PIPELINE_HELLO_LEN);
	if (!on_file) { /* it works without them */
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
		setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	}
}

void rpc_conn_fini(struct rpc_conn *c)
{
	if (c->fd >= 0)
		close(c->fd);
	pipeline_in_fini(&c->in);
	buf_fini(&c->out);
	*c = (struct rpc_conn){.fd = -1};
}

void rpc_conn_queue(struct rpc_conn *c, const struct rpc_message *m)
{
	uint8_t header[PIPELINE_HEADER_MAX];
	uint32_t id = htobe32(m->id);
	size_t len = pipeline_header(header, sizeof(id) + m->len, c->in.on_file);

	buf_put(&c->out, header, len);
	buf_put(&c->out, &id, sizeof(id));
	buf_put(&c->out, m->bytes, m->len);
}

bool rpc_conn_write(struct rpc_conn *c)
{
	if (c->out.failed)
		return false;
	while (c->sent < c->out.len) {
		ssize_t n = send(c->fd, c->out.data + c->sent, c->out.len - c->sent, MSG_NOSIGNAL);

		if (n < 0)
			return errno == EAGAIN || errno == EINTR;
		c->sent += (size_t)n;
	}
	buf_clear(&c->out);
	c->sent = 0;
	return true;
}

bool rpc_conn_read(struct rpc_conn *c)
{
	size_t size;
	uint8_t *room = pipeline_in_room(&c->in, &size);
	ssize_t n = room == NULL ? 0 : recv(c->fd, room, size, 0);

	if (n < 0)
		return errno == EAGAIN || errno == EINTR;
	pipeline_in_came(&c->in, (size_t)n);
	return n > 0;
}

enum pipeline_next rpc_conn_next(struct rpc_conn *c, struct rpc_message *m)
{
	enum pipeline_next next = pipeline_in_next(&c->in, &m->bytes, &m->len);

	if (next != PIPELINE_MESSAGE)
		return next;
	if (m->len < sizeof(m->id))
		return PIPELINE_BROKEN;
	memcpy(&m->id, m->bytes, sizeof(m->id));
	m->id = be32toh(m->id);
	m->bytes += sizeof(m->id);
	m->len -= sizeof(m->id);
	return (m->id & RPC_ID_MARK) != 0 ? PIPELINE_MESSAGE : PIPELINE_BROKEN;
}
