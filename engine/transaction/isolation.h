/* isolation.h - the isolation level of a stream's transaction: how it begins, and which snapshot each statement sees. */
#ifndef GRIZZLY_ENGINE_TRANSACTION_ISOLATION_H
#define GRIZZLY_ENGINE_TRANSACTION_ISOLATION_H

#include "engine/transaction/read_committed.h"
#include "engine/transaction/segment.h"

/* Before each statement outside a transaction, because it may begin one. */
void isolation_choose(struct stream_run *run, const struct statement_text *text);
void isolation_join_group(struct stream_state *state); /* A group serves /read-committed/ as /parallel/. */

/* Whether the segment must end, so that the statement gets a new snapshot. */
bool isolation_needs_new_segment(const struct segment *g, const struct statement_text *text);
/* Whether a statement needs a newer snapshot than its private connection has, for a reason that no finder sees. */
bool isolation_needs_new_snapshot(const struct segment *g, const struct query_statement *statement,
				  const struct statement_text *text);
/* Has the connection read the transaction's snapshot, which its first statement that needs one takes. False: the
 * transaction must wait first. */
bool isolation_use_snapshot(struct segment *g, const struct statement_text *text);
/* Programs check their schema after BEGIN IMMEDIATE, and create what is missing. Such transactions wait for each other
 * at /parallel/. False: this one must wait. */
bool isolation_claim_schema(struct segment *g, const struct query_statement *statement,
			    const struct statement_text *text);

/* Gives an execution its finder, and `level` if that applies. isolation_run() must follow. */
void isolation_begin_statement(const struct segment *g, struct execution *x, const struct statement_text *text,
			       struct read_committed *level);
/* Like logging_run(). */
enum execution_end isolation_run(struct segment *g, struct executor on, struct execution *x, enum sql_kind kind);

#endif
