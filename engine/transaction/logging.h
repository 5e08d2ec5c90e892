/* logging.h - decides which statements of a segment go into the transaction's log, and measures their cost. */
#ifndef GRIZZLY_ENGINE_TRANSACTION_LOGGING_H
#define GRIZZLY_ENGINE_TRANSACTION_LOGGING_H

#include "engine/transaction/segment.h"

/* Call it first. A holder of the write lock keeps a complete log while it may give the lock back (new_tables.h). */
void logging_note_tables(struct segment *g, const struct query_statement *statement, const struct statement_text *text);

/* Whether the statement may have to be replayed. */
bool logging_is_needed(const struct segment *g, const struct statement_text *text);

/* Like execution_run(). With x->is_logged, it logs the statement if its transaction stays open. */
enum execution_end logging_run(struct segment *g, struct executor on, struct execution *x, enum sql_kind kind);

/* Whether the transaction consists of BEGIN, savepoints, and statements that a group runs without any partition. */
bool logging_has_used_no_rows(const struct txn_log *log);

#endif
