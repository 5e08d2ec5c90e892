/*
 * rpc_server.h - answers requests (rpc_conn.h), one at a time, on a thread of its own.
 *
 * Keeps LINK_PIPES_MAX connections. For one more it closes the connection that was answered longest ago, or never. A
 * peer that does not read its reply is not read from, and holds up no other.
 */
#ifndef GRIZZLY_COMMON_WIRE_RPC_SERVER_H
#define GRIZZLY_COMMON_WIRE_RPC_SERVER_H

#include "common/wire/link.h"

struct rpc_server;

/* Listens at url. An ipc:// file that a killed process left behind is taken over. DB_BUSY: the address is in use;
 * DB_INVALID, DB_NOMEM, DB_IO. */
enum db_err rpc_server_create(struct rpc_server **out, const char *url, link_request_fn on_request, void *arg,
			      struct errmsg *em);
void rpc_server_free(struct rpc_server *s); /* waits for a call of on_request; NULL is fine */

#endif
