/*
 * intake.h - the writer's part of ADD PARTITION and of moves: the step `intake`.
 *
 * The step ignores locks, because it changes only rows that this partition does not own, or a cluster that no client
 * may use yet. Its id is the sender's term and a number that ascends, so that a late step cannot undo a newer one.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_INTAKE_H
#define GRIZZLY_PARTITION_PARTICIPANT_INTAKE_H

#include "common/partition/step.h"
#include "common/query/exec.h"

/* The operations, and their payloads. The numbers are part of the protocol. */
enum intake_op {
	INTAKE_FOUND, /* nothing. A plain cluster becomes a group of one */
	INTAKE_JOIN,  /* one byte. An empty cluster prepares to be the partition of that number */
	/* Only the latest sender may send the rest. For a cluster that is joining, the term must be that of INTAKE_JOIN. */
	INTAKE_LEAVE,  /* nothing. A cluster that is joining becomes empty again */
	INTAKE_SCRIPT, /* SQL and a NUL, for a cluster that is joining */
	/* A blob of receipts, each three blobs: id with a NUL, fingerprint, response. Then inserts and deletes as in the
	 * change feed. The answer is the time that it took, a u32 of microseconds. */
	INTAKE_ROWS,
	/* A position of moved_rows.h. It deletes some of the rows after it that this partition does not own. The answer is
	 * a u32, the number of deleted rows, then the next position unless all is done. */
	INTAKE_SWEEP,
};

/* Identifies one move from a partition. It also changes when the group is restored from a backup. */
static inline int64_t intake_epoch(const struct catalog *catalog, unsigned source)
{
	return (int64_t)(load_u64le(catalog->partitions[source].cluster_id) ^ catalog->version);
}

/* In the writer's batch. Afterwards the caller calls scope_reset(), and undoes the step if it has failed. */
enum query_code intake_run(struct query_conn *c, const struct step *step, struct buf *answer,
			   struct query_error *error);

#endif
