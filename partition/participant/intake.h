/*
 * intake.h - the writer's part of ADD PARTITION and of moves: the step `intake`.
 *
 * The step ignores locks, because it changes only rows that this partition does not own, or a cluster that no client
 * may use yet. Its id is the sender's term and a number that ascends, so that a late step cannot undo a newer one.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_INTAKE_H
#define GRIZZLY_PARTITION_PARTICIPANT_INTAKE_H

#include "common/partition/step.h"
#include "engine/query/exec.h"

/* Identifies one move from a partition. It also changes when the group is restored from a backup. */
static inline int64_t intake_epoch(const struct catalog *catalog, unsigned source)
{
	return (int64_t)(load_u64le(catalog->partitions[source].cluster_id) ^ catalog->version);
}

/* In the writer's batch. Afterwards the caller calls scope_reset(), and undoes the step if it has failed. */
enum query_code intake_run(struct query_conn *c, const struct step *step, struct buf *answer,
			   struct query_error *error);

#endif
