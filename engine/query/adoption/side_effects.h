/*
 * side_effects.h - the effects of a private run that are not in its adopted pages: rows of sqlite_sequence, the node's
 * rowid counters, and the state of the writer's connection.
 *
 * The functions are listed in the order of their calls. The guards of the connections must be disarmed.
 */
#ifndef GRIZZLY_ENGINE_QUERY_ADOPTION_SIDE_EFFECTS_H
#define GRIZZLY_ENGINE_QUERY_ADOPTION_SIDE_EFFECTS_H

#include "common/base/err.h"
#include "common/store/adoption/outcome.h"
#include "engine/query/adoption/sequence_changes.h"

#define SEQUENCE_TABLE "sqlite_sequence"

struct query_conn;

/* All zero: none. It does not refer to the private connection. */
struct side_effects {
	struct sequence_changes sequence; /* the adoption leaves out the b-tree at sequence.root */
	struct private_rowids rowids;
	bool has_run_ddl;
};

/* Takes them from a trial connection whose SQL has run, and whose transaction is still open. That connection has had
 * reserved_rowids_begin_private_run(), or has the option may_be_adopted. em is set only with ADOPTION_FAILED. */
enum adoption_outcome side_effects_collect(struct side_effects *e, struct query_conn *trial, bool names_sequence,
					   struct errmsg *em);
/* Only reads, inside or outside a transaction. No other write may come between this call and the next. */
enum adoption_outcome side_effects_check(struct side_effects *e, struct query_conn *writer, struct errmsg *em);
/* Runs in the batch that has the adopted pages. The caller rolls that back after an error. */
enum db_err side_effects_apply(const struct side_effects *e, struct query_conn *writer, struct errmsg *em);
/* Call it after any outcome, on any thread. It leaves e all zero. */
void side_effects_fini(struct side_effects *e);

#endif
