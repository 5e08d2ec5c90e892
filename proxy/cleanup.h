/*
 * cleanup.h - ends a transaction that no client can reach, so that others need not wait for its claims and locks.
 *
 * Nobody waits for these requests. If one fails, the master's timeouts end the transaction.
 */
#ifndef GRIZZLY_PROXY_CLEANUP_H
#define GRIZZLY_PROXY_CLEANUP_H

#include "common/json/framer.h"

struct proxy;

/* The headers have the client's token. All arguments are copied. */
void cleanup_cancel(struct proxy *p, struct span headers, const char *cancel_key);
void cleanup_close(struct proxy *p, struct span headers, const char *baton); /* does nothing if it names no stream */

#endif
