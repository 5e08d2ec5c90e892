/*
 * row_proof.h - lets a client's replay lock the same rows and check their values, without the statement's own result.
 *
 * At READ COMMITTED, a SELECT may also return or depend on rows that it does not lock, as with FOR UPDATE OF. Others
 * may change those, which must not fail the replay. Private to this folder; locked_rows.h has the struct.
 */
#ifndef GRIZZLY_ENGINE_LOCKS_ROW_PROOF_H
#define GRIZZLY_ENGINE_LOCKS_ROW_PROOF_H

#include "engine/locks/clause_search.h"

bool row_proof_is_useful(const struct query_statement *select);
/* Adds a query for the rows that a clause has locked in each table. False: no query selects exactly those. */
bool row_proof_add(struct row_proof *proof, const struct clause_search *s);
/* Runs the queries, and sets the hash. A replay locks their rows instead, and fails its claimant if the hash differs. */
enum execution_end row_proof_run(struct statement_run *r, struct lock_search *search);

#endif
