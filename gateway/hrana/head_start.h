/*
 * head_start.h - decides how long a new master delays other transactions, so that replays get their rows back first.
 *
 * A client that was running a statement replays at once. A lock's holder may be working instead, and replays only with
 * its next statement. Its heartbeats announce that, and only the requests for locks wait for it. Pure.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_HEAD_START_H
#define GRIZZLY_GATEWAY_HRANA_HEAD_START_H

#include <stdbool.h>
#include <stdint.h>

/* A delay lasts so long after the last sign of a replay, but ends at its maximum after the term's first request. */
#define HEAD_START_CLAIMS_MS     100
#define HEAD_START_CLAIMS_MS_MAX 1000
#define HEAD_START_LOCKS_MS      400 /* twice the interval of grizzlydb's heartbeats */
#define HEAD_START_LOCKS_MS_MAX  3000

/* A driver's request leaves a silent host up to so long after that host's lease would have ended. Those that were
 * waiting for a row leave sooner than its holder, because their silence has begun before the failure. */
#define HEAD_START_LOST_HOST_MS 200

enum arrival {
	ARRIVAL_OTHER,
	ARRIVAL_REPLAY,      /* a part of one, or the request that tells its client of the loss */
	ARRIVAL_LOST_HOLDER, /* a heartbeat for a transaction that this master lacks */
	ARRIVAL_CLAIMS,      /* it may take claims, or commit */
	ARRIVAL_LOCKS,
};

/* All zero at first. */
struct head_start {
	/* The owner sets this before a term that follows a lost host. The delays count from then at the earliest. */
	uint64_t earliest_ms;
	uint64_t term, began_ms;
	uint64_t claims_from_ms, locks_from_ms;
};

/* Notes a request that the master of this term could serve now. False: it must ask again later. */
bool head_start_admit(struct head_start *h, uint64_t term, enum arrival arrival, uint64_t now_ms);
bool head_start_is_over(const struct head_start *h, uint64_t now_ms); /* for the rest of h->term */

#endif
