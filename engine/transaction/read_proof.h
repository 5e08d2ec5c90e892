/*
 * read_proof.h - shows that a long read would give the same result again, so that a replay can skip it.
 *
 * Otherwise all other writes would wait while COMMIT repeats the read on the writer. A proof has the pages that the
 * read has used (common/store/read_set.h), so it does not rely on claims. On the connection's thread, in a transaction.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_READ_PROOF_H
#define GRIZZLY_ENGINE_TRANSACTION_READ_PROOF_H

#include "common/store/read_set.h"
#include "engine/transaction/execution.h"

/* Like execution_run(), for a logged statement. *proof stays NULL unless the statement is a long read whose result
 * depends only on pages that the transaction has not changed. */
enum execution_end read_proof_run(const struct executor *on, struct execution *x, struct read_set **proof);

/* EXECUTION_DONE: the connection would give the same result. EXECUTION_FAILED: only running the read can tell. */
enum execution_end read_proof_check(const struct read_set *proof, const struct executor *on, struct query_error *error);

size_t read_proof_bytes(const struct read_set *proof); /* NULL is fine */
void read_proof_free(struct read_set *proof);          /* likewise */

#endif
