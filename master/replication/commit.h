/*
 * commit.h - how far the log is safe.
 *
 * Owns the durable LSN of every voting node and derives committed_lsn. A pure core: no I/O, no clock, no lock.
 * master/replication/replication.c calls it under its mutex: local syncs come from the sync thread, acks from the replicas.
 *
 * Invariants: (1) committed_lsn never goes back. (2) committed_lsn is durable on a quorum of every set of nodes that
 * counted when it moved: one set, or two while the members of the cluster change (common/config/members.h).
 * (3) Nothing commits before a record of our own term is durable on that many (Raft dissertation, 3.6.2).
 */
#ifndef GRIZZLY_MASTER_REPLICATION_COMMIT_H
#define GRIZZLY_MASTER_REPLICATION_COMMIT_H

#include <stddef.h>
#include <stdint.h>

#include "common/config/members.h"

/* A term begins with only term_start_lsn set. Nothing commits before commit_set_quorums(). */
struct commit {
	uint64_t term_start_lsn;
	uint64_t committed_lsn; /* 0 until something of our term is committed */
	size_t quorum_count;
	struct members_quorum quorums[2];
	uint64_t durable_lsn[MEMBERS_MAX];
	uint32_t late_nodes; /* bit n: node n's durable LSN was committed already when it was first reported */
};

/* From now on these sets count (1 or 2; each of nodes < MEMBERS_MAX, with 1 <= acks <= its size). Returns
 * committed_lsn, which may move, for fewer nodes may have to hold a record than before. */
uint64_t commit_set_quorums(struct commit *c, const struct members_quorum *quorums, size_t count);

/* What node had told is void: another process of that number begins with nothing. */
void commit_forget(struct commit *c, size_t node);

/* Notes that node (< MEMBERS_MAX) has every record up to durable_lsn on disk; returns committed_lsn, moved or not. */
uint64_t commit_on_durable(struct commit *c, size_t node, uint64_t durable_lsn);

/* The highest value that enough nodes of the set have reached; 0: there is none. */
uint64_t commit_quorum_value(const struct members_quorum *q, const uint64_t values[MEMBERS_MAX]);

#endif
