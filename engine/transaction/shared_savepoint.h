/*
 * shared_savepoint.h - one savepoint for the consecutive steps of a transaction that repeat a write to a full-text
 * table, as executemany() does.
 *
 * Such a table writes its buffered terms whenever a savepoint is opened, so one for each row costs several times as much
 * as the row. The sharing begins after a step whose own savepoint has shown that cost. If a later step must be undone,
 * all that share the savepoint are undone, and run again with one each.
 *
 * A replay of the log shares the same savepoints, because a statement that writes the terms changes
 * last_insert_rowid() and total_changes().
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_SHARED_SAVEPOINT_H
#define GRIZZLY_ENGINE_TRANSACTION_SHARED_SAVEPOINT_H

#include "engine/transaction/progress.h"

struct segment;

struct shared_savepoint {
	struct savepoint_sharing use;
	struct run_point point; /* where it was opened */
	struct txn_log_mark log_end;
	size_t next_step;   /* This step may use it, if it repeats the one before. 0: none may. */
	size_t single_step; /* It is not opened before this step. */
};

/* These return false if the segment has failed; run->error then says why. */

/* Before each step: opens or releases the savepoint. */
bool shared_savepoint_prepare(struct segment *g);
/* Keeps its writes. It does nothing unless the savepoint is open. */
bool shared_savepoint_release(struct segment *g);
/* After use.needs_undo: takes the connection and the run back to where it was opened. */
bool shared_savepoint_undo(struct segment *g);

#endif
