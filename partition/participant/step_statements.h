/*
 * step_statements.h - runs the statements of a step, with the time, the seed and the counters that the router gave
 * them.
 *
 * The caller has opened a savepoint and armed the guard, and calls conn_state_reset() afterwards.
 */
#ifndef GRIZZLY_PARTITION_PARTICIPANT_STEP_STATEMENTS_H
#define GRIZZLY_PARTITION_PARTICIPANT_STEP_STATEMENTS_H

#include "common/partition/step.h"
#include "engine/claims/finder/finder.h"

enum statements_end {
	STATEMENTS_DONE,
	STATEMENTS_FAILED,  /* the last statement that ran is at fault */
	STATEMENTS_CHANGED, /* its result differs from the one that it had before */
	STATEMENTS_STOPPED, /* by a limit, or by a fault of the node */
	STATEMENTS_WAIT,    /* the claimant must wait, needs a new snapshot, or has failed */
};

/* All zero: the statements take no claims. */
struct step_claims {
	/* Given. */
	struct claimant *claimant;
	struct claim_finder *finder;      /* NULL: they take only row locks */
	struct claim_finder *lock_finder; /* needed if one of them locks rows */
	bool only_of_writes;              /* reads are protected by key locks */
	struct rowid_holds *rowids;       /* NULL: they reserve none */
	unsigned next_index;              /* replayed statements before this one have their claims */
	unsigned watched_end;             /* and before this one, the scheduler watches their reads for higher keys */

	/* Given, and then updated: the tables that have a higher key than the transaction's (authorizer_table_bit()). */
	uint64_t higher_tables;

	/* Found. */
	unsigned count, last_index; /* of the statements that have asked for claims */
	struct buf restricted;      /* as in struct lock_search; the caller frees it */
	struct buf receipt;         /* as in struct step_replay; likewise */
	uint64_t rowid_term;
	bool uses_values;
};

/* Appends the encoded results. Without `results` it is a replay, which compares nothing and needs only the changes. */
enum statements_end step_statements_run(struct query_conn *c, const struct step *step, struct step_claims *claims,
					struct buf *results, struct query_error *error);

/* Runs the step's trailing query, and appends the response in typed rows. */
enum statements_end step_statements_query(struct query_conn *c, const struct query_request *query, uint64_t time_us,
					  struct step_claims *claims, struct buf *out, struct query_error *error);

#endif
