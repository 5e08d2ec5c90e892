/*
 * barrier.h - holds a request until this node shows every write that was acknowledged before the request came.
 *
 * A linearizable read tells the master's LSN, and a read with min_lsn waits for it. Both are subrequests to /query, so
 * a failover, the lease and the time-out are as for any read. On an HTTP worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_BARRIER_H
#define GRIZZLY_GATEWAY_BARRIER_H

#include "common/http/server.h"

/* Takes http: calls then(), which takes it, or answers with an error. */
void barrier_start(struct http_request *http, void (*then)(void *arg, struct http_request *http), void *arg);

#endif
