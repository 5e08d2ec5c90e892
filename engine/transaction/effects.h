/*
 * effects.h - what a pipeline may do, judged by its text alone, so that any node can tell before it runs. Pure.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_EFFECTS_H
#define GRIZZLY_ENGINE_TRANSACTION_EFFECTS_H

#include "engine/transaction/baton.h"

/* False: it cannot commit a write, so its outcome is never unknown, and it may be sent again. */
bool pipeline_may_commit(const struct pipeline *p, const struct baton *baton);

/* The same, supposing that no statement aborts the open transaction. */
bool pipeline_asks_commit(const struct pipeline *p, const struct baton *baton);

/* How often it may commit under that supposition, up to 2. A statement that runs alone, such as VACUUM, counts as 2. */
size_t pipeline_commit_count(const struct pipeline *p, const struct baton *baton);

/* Whether it has a ROLLBACK, COMMIT or close. */
bool pipeline_ends_transaction(const struct pipeline *p);

/* Whether it begins a transaction, runs a statement in it, and leaves it open. */
bool pipeline_leaves_work_open(const struct pipeline *p);

/* Whether a switchover could interrupt it on a stream without a transaction. Reads finish on the old master, and a
 * single write moves to the new one. */
bool pipeline_needs_one_master(const struct pipeline *p);

/* Whether it does no more than roll back and close. */
bool pipeline_only_ends(const struct pipeline *p);

enum script_effect {
	SCRIPT_READS,
	SCRIPT_WRITES,
	SCRIPT_RUNS_ALONE, /* like VACUUM or ADD REPLICA, which no idempotency key protects */
};

/* The greatest effect of the statements in a text for /query. */
enum script_effect script_effect_of(const char *sql, size_t len);

#endif
