/*
 * direct_conn.h - connections of one HTTP worker to other partitions, which run on the worker's own loop.
 *
 * A request through remote_pool.h wakes two threads and costs several times as much as a read by key. So a worker sends
 * a short request itself if it has an idle connection to the address. Any other request is left to the pool, which also
 * handles TLS, host names, queueing and addresses that fail. A connection has one request at a time.
 */
#ifndef GRIZZLY_GATEWAY_FORWARD_DIRECT_CONN_H
#define GRIZZLY_GATEWAY_FORWARD_DIRECT_CONN_H

#include "common/client/remote_pool.h"

#define DIRECT_BODY_BYTES_MAX 12288

struct direct_conn;
struct front_worker;

/* Opens a connection for later requests, unless the address needs the pool or the worker has enough of them. */
void direct_conn_open(struct front_worker *w, const char *address);
/* Sends a POST, whose `notify` is called from the worker's loop. NULL: the request has not reached the other side. */
struct direct_conn *direct_conn_send(struct front_worker *w, const struct remote_request *request);
/* These three work like those of a remote_fetch. */
enum db_err direct_conn_try_head(struct direct_conn *c, int *status, const char **content_type, struct errmsg *em);
enum db_err direct_conn_try_read(struct direct_conn *c, void *bytes, size_t max, size_t *got, struct errmsg *em);
void direct_conn_withdraw(struct direct_conn *c);
/* Ends the request. The connection is kept if the whole response was read. */
void direct_conn_release(struct direct_conn *c);
void direct_conn_close_idle(struct front_worker *w, const char *address); /* NULL: to any address */

#endif
