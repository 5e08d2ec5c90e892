/*
 * drain.h - how a proxy on an inherited socket reaches a moment without a connection, so that it can exit. Pure.
 *
 * Its successor starts only then. It cannot simply stop accepting, because a request may wait for a lock whose COMMIT
 * needs a new connection. And it cannot simply go on, because under steady load some request is always running.
 */
#ifndef GRIZZLY_PROXY_RULES_DRAIN_H
#define GRIZZLY_PROXY_RULES_DRAIN_H

#include <stdbool.h>
#include <stdint.h>

#define DRAIN_IDLE_MS 1000 /* A client that has been silent for so long is unlikely to send just now. */

enum drain_stage {
	DRAIN_NONE,
	DRAIN_SERVE,      /* The proxy works as usual, until the awaited work has ended. */
	DRAIN_DISCONNECT, /* From here on, each response closes its connection. */
	DRAIN_PAUSE,      /* New connections wait in the socket. From here on, idle connections are closed. */
	DRAIN_THROTTLE,   /* It accepts again, but delays the responses after which a client could begin new work. */
	DRAIN_DONE,
};

struct drain {
	enum drain_stage stage;
	uint64_t began_ms, stage_began_ms, grace_ms;
	unsigned round; /* the number of pauses that were too short */
};

struct drain_facts {
	bool has_awaited_work; /* from before the signal, or a replayed stream, which no successor could continue */
	bool has_connections, has_requests, has_transactions;
};

struct drain drain_begin(uint64_t grace_ms, uint64_t now_ms);
/* Goes at most one stage further. DRAIN_DONE comes in time to leave a quarter of grace_ms for running requests. */
void drain_advance(struct drain *d, const struct drain_facts *facts, uint64_t now_ms);

/* Whether to delay a response that leaves no transaction open, to a request that has run for ran_ms. */
bool drain_delays(const struct drain *d, bool ends_transaction, uint64_t ran_ms);

#endif
