/*
 * worker_count.h - the default of http.workers on this host. Pure.
 *
 * There is one worker for every two cores, because the writer, replication and the kernel need the others. Each worker
 * beyond the second must also fit into the node's other limits, so that none of them gets tighter than with two.
 */
#ifndef GRIZZLY_NODE_WORKER_COUNT_H
#define GRIZZLY_NODE_WORKER_COUNT_H

#include <stdint.h>

#include "common/config/config.h"

#define WORKER_COUNT_MAX 8u /* The writer limits a master before that many do. */
/* A worker's caches are outside the budget of common/base/memory.h. They can reach about a third of this. */
#define WORKER_BUDGET_BYTES ((uint64_t)96 << 20)
/* Those of its event loop and its inbox, and one connection that it may accept beyond the limit. */
#define WORKER_DESCRIPTORS 8u
/* At a limit of connections, a worker can make room only by closing one of its own. So each must have enough. */
#define WORKER_CONNECTIONS 64u

struct worker_resources {
	unsigned cores;
	uint64_t budget_bytes;      /* of the node's memory */
	uint64_t spare_descriptors; /* beyond what the node needs with CONFIG_WORKERS_MIN and all its connections */
	unsigned connections_max, address_connections_max; /* the settings */
};

struct worker_count {
	unsigned workers;
	const char *reason; /* for the log: what has decided it */
};

struct worker_count worker_count_for(const struct worker_resources *resources);

#endif
