/*
 * rpc_conn.h - one connection that carries requests and replies, in the protocol of NNG's REQ and REP sockets.
 *
 * NNG 1.5 may wait for ever when a connection is closed while a message arrives, and then closes no other connection of
 * the process. Links between hosts are closed at every time-out, and a supervisor closes its sockets when it has
 * joined, so these ends are ours. The framing is that of pipeline_in.h; a message begins with its request's id.
 *
 * Nothing blocks. One thread at a time.
 */
#ifndef GRIZZLY_COMMON_WIRE_RPC_CONN_H
#define GRIZZLY_COMMON_WIRE_RPC_CONN_H

#include "common/wire/pipeline_in.h"

#define RPC_ID_MARK 0x80000000u /* set in every id */

enum rpc_side { RPC_ASKS, RPC_ANSWERS };

struct rpc_conn {
	int fd; /* -1: closed */
	struct pipeline_in in;
	struct buf out; /* empty when everything is sent */
	size_t sent;    /* of out */
};

struct rpc_message {
	uint32_t id;
	const uint8_t *bytes; /* borrowed; of rpc_conn_next(): until the connection is next read */
	size_t len;
};

/* Takes fd, a socket that does not block, and queues the hello. on_file: it is a Unix socket. */
void rpc_conn_init(struct rpc_conn *c, int fd, bool on_file, enum rpc_side side);
void rpc_conn_fini(struct rpc_conn *c); /* a closed one is fine */

void rpc_conn_queue(struct rpc_conn *c, const struct rpc_message *m);
/* As much as the kernel takes or has. False: the connection has ended, or memory is short. */
bool rpc_conn_write(struct rpc_conn *c);
bool rpc_conn_read(struct rpc_conn *c); /* only after rpc_conn_next() has said PIPELINE_MORE */
enum pipeline_next rpc_conn_next(struct rpc_conn *c, struct rpc_message *m);

#endif
