/*
 * execute_claims.h - the claims of the step `execute`, in the order in which partition/router/execute_step.c needs them.
 */
#ifndef GRIZZLY_PARTITION_CLAIMS_EXECUTE_CLAIMS_H
#define GRIZZLY_PARTITION_CLAIMS_EXECUTE_CLAIMS_H

#include "partition/claims/job_claims.h"
#include "partition/participant/step_statements.h"

/* Before the step takes its connection. It may set job->part. False: the step cannot run now, and the reply is set. */
bool execute_claims_begin(struct frontend *f, struct write_job *job, struct step_reply *reply);
/* own is the thread's connection, and c the transaction's. */
struct step_claims execute_claims_for(const struct write_job *job, struct query_conn *own, struct query_conn *c);

/* These two return the status. With EVICTED the router sends its log again at once, for a new snapshot. */
enum step_status execute_claims_await_prepared(const struct write_job *job, struct txn_id holder,
					       struct step_reply *reply);
enum step_status execute_claims_await(const struct write_job *job, const struct step_claims *claims,
				      struct step_reply *reply); /* after STATEMENTS_WAIT */

/* Completes the reply, which then borrows from claims, and returns job->part. */
void execute_claims_end(struct write_job *job, const struct step_claims *claims, struct step_reply *reply);

#endif
