/*
 * relay.h - passes a request to /changes on to the node that can serve it, and that node's response back.
 *
 * A relay has a connection of its own, because it may last for days. It reads no faster than the client, and sends only
 * whole events, so that an error can always follow. Use it on the worker's thread.
 */
#ifndef GRIZZLY_GATEWAY_LIVE_RELAY_H
#define GRIZZLY_GATEWAY_LIVE_RELAY_H

#include "gateway/live/live.h"

/* Set the first two members, and zero the rest. */
struct relay {
	struct live *live;
	struct catalog *catalog; /* a reference */
	struct partition_tries tries;
	struct http_client *client;
	struct http_call *call;
	int status;
	struct buf events, partial; /* the unsent whole events, and what has arrived of the next one */
	bool is_paused, has_ended;
	struct errmsg failure; /* of the call that has ended */
	uint64_t heard_ms;
};

/* For live_kind.poll. It asks partition 1, or in that partition the master. An error ends the response. */
enum query_code relay_poll(struct relay *r, struct query_error *error);
void relay_check_silence(struct relay *r); /* for live_kind.keep_alive */
void relay_fini(struct relay *r);

#endif
