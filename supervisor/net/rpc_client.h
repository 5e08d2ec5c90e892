/*
 * rpc_client.h - sends requests (common/wire/rpc_conn.h) from an event loop, one at a time.
 *
 * A request waits for a connection until its deadline, and is sent at most once. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_RPC_CLIENT_H
#define GRIZZLY_SUPERVISOR_NET_RPC_CLIENT_H

#include <event2/event.h>

#include "common/wire/link.h"

struct rpc_client;

/* url: ipc://, or tcp:// with an IP address. Connects at the first request. Free *out also after an error. */
enum db_err rpc_client_create(struct rpc_client **out, struct event_base *base, const char *url, struct errmsg *em);
/* As link_req_send(). A request that is still under way ends with DB_CLOSED. on_reply must not use the client. */
enum db_err rpc_client_send(struct rpc_client *c, const struct buf *request, uint64_t timeout_ms,
			    link_reply_fn on_reply, void *arg);
bool rpc_client_is_connected(const struct rpc_client *c); /* the peer has accepted the socket */
void rpc_client_free(struct rpc_client *c);               /* ends a request with DB_CLOSED; NULL is fine */

#endif
