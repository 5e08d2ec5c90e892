/*
 * table_claims.h - the tables that a private run uses (private_run.c), which other jobs must not write meanwhile. Pure.
 *
 * These claims only save work, because the adoption validates the pages. So one is dropped if memory is short.
 * Tables have the ids of engine/claims/rules/row_claim.h.
 */
#ifndef GRIZZLY_MASTER_WRITER_TABLE_CLAIMS_H
#define GRIZZLY_MASTER_WRITER_TABLE_CLAIMS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* All zero: none. */
struct table_claims {
	struct claimed_table *tables;
	size_t count, capacity;
	bool are_held;           /* otherwise they block nobody */
	atomic_bool is_outdated; /* another job has written a claimed table since the run began */
};

void table_claims_fini(struct table_claims *c);

/* A run begins. It has the claims of the job's earlier runs from the start. */
void table_claims_restart(struct table_claims *c);
void table_claims_add(struct table_claims *c, uint64_t table, bool writes);

/* Whether a job that writes the table must wait. If so, later runs that read it wait too, or the job could starve. */
bool table_claims_stop_write(struct table_claims *c, uint64_t table);
void table_claims_note_write(struct table_claims *c, uint64_t table); /* of another job, which has not waited */

/* Whether a run with the wanted claims must wait. */
bool table_claims_stop_run(struct table_claims *c, const struct table_claims *wanted);

#endif
