/*
 * placement.h - the values by which the cluster core keeps the master on a host of the setting `preferred_hosts`.
 *
 * placement.c has the rules. In the sets, bit n stands for the node in seat n.
 */
#ifndef GRIZZLY_SUPERVISOR_CLUSTER_PLACEMENT_H
#define GRIZZLY_SUPERVISOR_CLUSTER_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/config/config.h"

#ifndef PLACEMENT_WAIT_MS /* the simulator waits less */
#define PLACEMENT_WAIT_MS 30000u
#endif
#define PLACEMENT_TRIAL_MS      (10 * PLACEMENT_WAIT_MS) /* A master that fails earlier has failed soon. */
#define PLACEMENT_DOUBLINGS_MAX 10u

/* Every supervisor stores this record, and sends it to the others. Of each part, the higher pair of numbers wins. */
struct placement_record {
	struct placement_suspension {
		uint64_t term;
		uint64_t
		    master; /* the number of the node that an operator left as master; 0: the suspension has ended */
	} suspension;
	struct placement_backoff {
		uint64_t version;
		uint64_t doublings; /* of the wait before the next move */
	} backoff;
};

/* The caller's summary of its own settings and of the other supervisors' reports. */
struct placement_survey {
	uint64_t list_hash; /* of this host's list */
	uint32_t listed;    /* the nodes whose hosts are in that list */
	uint32_t agreeing;  /* the nodes whose supervisors report the same list */
	bool is_used;       /* some host has a list */
	bool is_restarting; /* a `restart` command runs on some host */
	bool versions_differ;
	/* For each node: how many hosts cannot reach a port that it needs as master, or are unreachable from it. */
	uint8_t broken_links[CONFIG_NODES_MAX];
	/* From the first node's host to the second node, as that host reports it, and at least 1. 0: not known. */
	uint32_t trips_ms[CONFIG_NODES_MAX][CONFIG_NODES_MAX];
};

enum placement_state {
	PLACEMENT_SETTLED, /* the master is on a listed host, no voter is listed, or no master serves */
	PLACEMENT_SUSPENDED,
	PLACEMENT_RESTARTING,
	PLACEMENT_VERSIONS_DIFFER,
	PLACEMENT_LISTS_DIFFER,
	PLACEMENT_WAITING, /* for a listed voter to have been fit for wait_ms */
};

struct placement_view {
	enum placement_state state;
	uint64_t wait_ms;
	unsigned nearer; /* a voter that is much nearer to a majority than an unlisted master, or CLUSTER_NOBODY */
	uint64_t nearer_ms, master_ms; /* their round trips to a majority */
};

#endif
