/*
 * job_claims.h - gives the job of a step the claimant of its transaction, as job->part, and turns a wait into a reply.
 */
#ifndef GRIZZLY_PARTITION_CLAIMS_JOB_CLAIMS_H
#define GRIZZLY_PARTITION_CLAIMS_JOB_CLAIMS_H

#include "partition/claims/claimants.h"

/* A change of the partitions waits so long for claims. Meanwhile no new transaction passes it where it has them. */
#define CLAIM_ALL_ROWS_WAIT_MS 10000

/* Both set the reply if they return false: the step cannot run now. job->part may be set in either case. */
bool job_claims_take(struct frontend *f, struct write_job *job, enum claimant_need need, struct step_reply *reply);
bool job_claims_are_granted(const struct write_job *job, struct step_reply *reply); /* after a request */

uint64_t job_claims_label(const struct write_job *job); /* for SHOW QUERIES */

/* These enclose a job in the writer. After false the job has its result, and must not go there. The second one must
 * follow in any case, and does nothing for `execute`. */
bool job_claims_begin_write(struct frontend *f, struct write_job *job);
void job_claims_end_write(struct frontend *f, struct write_job *job);

#endif
