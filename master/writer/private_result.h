/* private_result.h - all that a private run hands to the writer. It does not depend on the run's connection. */
#ifndef GRIZZLY_MASTER_WRITER_PRIVATE_RESULT_H
#define GRIZZLY_MASTER_WRITER_PRIVATE_RESULT_H

#include "common/store/adoption/adoption.h"
#include "engine/claims/rules/row_claim.h"
#include "engine/query/adoption/side_effects.h"
#include "engine/query/idempotency/receipts.h"

struct write_job;

/* All zero at first. */
struct private_result {
	enum adoption_outcome outcome; /* so far; the rest is complete only with ADOPTION_OK */
	struct errmsg why;
	bool is_partial;          /* the SQL has not run to its end */
	struct query_error error; /* of the SQL; if it is set, there is nothing to adopt */

	struct adoption *pages;
	struct side_effects effects;
	struct captured_events *events; /* NULL: the connection has not captured */
	struct deferred_receipt receipt;
	struct buf answer;
	struct claim_set written_rows;
	size_t unchecked_count; /* of the first statements of a transaction, whose reads the pages do not cover */
};

/* Takes the pages and the side effects from a connection on which the job has run. Close that afterwards. */
enum adoption_outcome private_result_collect(struct private_result *r, struct query_conn *trial,
					     const struct write_job *job);
void private_result_free(struct private_result *r); /* NULL is fine */

#endif
