/*
 * step_statements.h - runs the statements of a step, with the time, the seed and the counters that the router gave
 * them.
 *
 * The caller has opened a savepoint and armed the guard, and calls conn_state_reset() afterwards.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_STEP_STATEMENTS_H
#define GRIZZLY_PARTITION_PARTICIPANT_STEP_STATEMENTS_H

#include "common/partition/step.h"
#include "engine/query/conn.h"

enum statements_end {
	STATEMENTS_DONE,
	STATEMENTS_FAILED,  /* the last statement that ran is at fault */
	STATEMENTS_CHANGED, /* its result differs from the one that it had before */
	STATEMENTS_STOPPED, /* by a limit, or by a fault of the node */
};

/* Appends the encoded results. Without `results` it is a replay, which compares nothing and needs only the changes. */
enum statements_end step_statements_run(struct query_conn *c, const struct step *step, struct buf *results,
					struct query_error *error);

/* Runs the step's trailing query, and appends the response in typed rows. */
enum query_code step_statements_query(struct query_conn *c, const struct query_request *query, struct buf *out,
				      struct query_error *error);

#endif
