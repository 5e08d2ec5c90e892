/*
 * heartbeat.h - finds out whether this partition is an old disk or a copy, and which others are away.
 *
 * A master that was not verified as a replica begins a generation (common/partition/marks.h), sends a heartbeat to its
 * own recorded address, and then one to each other partition, which it repeats every second. Each side verifies the
 * marks that the other has for it. A replica asks its master for the result. One HTTP worker does this.
 */
#ifndef GRIZZLY_PARTITION_ROUTER_HEARTBEAT_H
#define GRIZZLY_PARTITION_ROUTER_HEARTBEAT_H

#include "partition/router/send.h"

/* Set the worker, and zero the rest. */
struct heartbeat {
	struct front_worker *worker;
	uint64_t term, asked_term; /* at the last tick, and at the last heartbeat to this partition */
	uint64_t due_ms, store_due_ms, describe_due_ms;
	uint64_t asked_revision;       /* of the catalog, at that heartbeat */
	uint64_t doubt_term, doubt_us; /* when a reply has first shown a mark that this node lacks, in that term */
	bool is_storing, has_sent_last;
	bool is_overdue;       /* the fence has waited for FENCE_OVERDUE_MS, which is logged */
	struct errmsg refusal; /* why the master's last reply has not verified this replica */
	unsigned last_awaited; /* replies to the steps before a stop */
	struct partition_set awaited, asked;
	struct partition_set described;          /* are being asked for their release, or have shown a recent one */
	struct partition_set without_cipher;     /* may have release 0.8.0, and are asked again */
	struct mark reports[PARTITIONS_MAX + 1]; /* verified, and not yet stored */
};

/* Returns the milliseconds after which it is to be called again. */
unsigned heartbeat_tick(struct heartbeat *h);
/* Takes the request of a heartbeat. */
void heartbeat_answer(struct front_request *req);

#endif
