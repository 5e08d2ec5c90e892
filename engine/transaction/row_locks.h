/* row_locks.h - what FOR UPDATE means in each kind of transaction. engine/locks finds the rows. */
#ifndef GRIZZLY_ENGINE_TRANSACTION_ROW_LOCKS_H
#define GRIZZLY_ENGINE_TRANSACTION_ROW_LOCKS_H

#include "engine/transaction/segment.h"

#define ROW_LOCKS_ARE_LOCAL "FOR UPDATE cannot be used with tables of other clusters"

/* Whether the current statement takes locks, which are advisory unless its text has a clause. */
bool row_locks_are_wanted(const struct stream_run *run, const struct statement_text *text);

/* Whether it goes where a write would. Only a parallel transaction that outlasts its request can lock anywhere. */
bool row_locks_need_writer(const struct stream_run *run, const struct statement_text *text);

/* These are called before the statement is placed, and just before it runs. False: its step has failed. */
bool row_locks_admit(struct stream_run *run, const struct statement_text *text);
bool row_locks_begin(struct statement_locks *locks, const struct segment *g, const struct query_statement *statement,
		     const struct statement_text *text);
void row_locks_end(struct statement_locks *locks);

/* After EXECUTION_WAITS. False: the transaction must be aborted instead. */
bool row_locks_may_wait(const struct segment *g);
void row_locks_explain_abort(const struct segment *g, struct query_error *error);

#endif
