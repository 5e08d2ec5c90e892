/*
 * background.h - the proxy's own requests on behalf of a client. Nobody waits for them, and they may fail.
 *
 * The headers have the client's token. All arguments are copied.
 */
#ifndef GRIZZLY_PROXY_BACKGROUND_H
#define GRIZZLY_PROXY_BACKGROUND_H

#include "common/json/framer.h"
#include "proxy/rules/relay_rules.h"

struct proxy;

/* These end a transaction that no client can reach, so that others need not wait for the master's timeouts. */
void background_cancel(struct proxy *p, enum url_path prefix, struct span headers, const char *cancel_key);
/* Does nothing if the baton names no stream. */
void background_close(struct proxy *p, enum url_path prefix, struct span headers, const char *baton);

/* The proxy does not see the failover of another partition. Heartbeats make that partition's new master keep other
 * lockers waiting for a while, until the holder's next statement takes its locks again. */
void background_send_heartbeats(struct proxy *p, uint64_t now_ms);

#endif
