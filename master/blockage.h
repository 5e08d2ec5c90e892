/*
 * blockage.h - remembers that this node's records did not get through when it was master.
 *
 * A supervisor names the record that is blocked (supervisor/cluster/handover.c). The master is unfit until it has
 * committed that record. If it steps down before, it cannot test its links, so it stays unfit for a minute, and twice as
 * long each time the fault recurs. This keeps the role from circling when the links of all nodes have the fault.
 *
 * A pure core. Times are monotonic.
 */
#ifndef GRIZZLY_MASTER_BLOCKAGE_H
#define GRIZZLY_MASTER_BLOCKAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/wire/wire.h"

#define BLOCKAGE_HOLD_MS_MIN 60000u
#define BLOCKAGE_HOLD_MS_MAX (16 * BLOCKAGE_HOLD_MS_MIN)

/* Begins all zero. */
struct blockage {
	struct wal_pos record; /* that is blocked; term 0: none */
	uint64_t hold_ms;
	uint64_t until_ms; /* as a replica the node is unfit until then */
};

void blockage_note(struct blockage *b, struct wal_pos record, uint64_t now_ms);
/* Whether the node, whose status this is, is unfit now. Forgets a blockage that the master has overcome. */
bool blockage_check(struct blockage *b, const struct wire_node_status *status, uint64_t now_ms);

#endif
