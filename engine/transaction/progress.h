/*
 * progress.h - moves a run through its pipeline, and records how each step has ended. It needs no connection.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_PROGRESS_H
#define GRIZZLY_ENGINE_TRANSACTION_PROGRESS_H

#include "engine/transaction/stream.h"

static inline struct pipeline_step *run_current(const struct stream_run *run)
{
	return &run->pipeline->steps[run->at.step];
}

/* The PRAGMAs and counters that the stream keeps if its open transaction ends here. */
static inline struct conn_state run_conn_after_transaction(const struct stream_run *run)
{
	struct conn_state conn = run->at.state.conn;

	conn.switched[SWITCH_FOREIGN_KEYS] = run->at.state.began_unenforced;
	conn.switched[SWITCH_DEFER_FOREIGN_KEYS] = false;
	return conn;
}

/* The only function that changes a stream's health. ON_UNDONE must come before the statement gets its error. */
enum health_action run_apply(struct stream_run *run, enum health_event event);

bool run_is_autocommit(const struct stream_run *run); /* as the client sees it */

/* Takes the run back to an earlier point. False: the answer was sent beyond it. */
bool run_go_back(struct stream_run *run, const struct run_point *point);

/* Moves to the start of the current step's next statement. False: it has none. */
bool run_find_statement(struct stream_run *run);

/* The statement at run->at, valid until the run moves. NULL sql: out of memory. */
struct query_statement run_statement(struct stream_run *run);
struct statement_text run_text_of(const struct stream_run *run, const struct query_statement *statement);

/* Moves behind the statement at run->at, which has succeeded and has written its result, if it has one. */
void run_pass_statement(struct stream_run *run);
void run_pass_without_rows(struct stream_run *run); /* writes an empty result first */

/* The same for one that has failed. False: its first rows were sent, in a result that says "ok". */
bool run_fail_statement(struct stream_run *run, const char *code, const struct query_error *error);

/* These move behind a step that has written nothing. An error's position counts from the step's current statement. */
void run_pass_step(struct stream_run *run, enum step_outcome outcome);
void run_fail_step(struct stream_run *run, const char *code, const char *message);
void run_fail_step_with(struct stream_run *run, const char *code, const struct query_error *error);
void run_close(struct stream_run *run); /* a STEP_CLOSE, after the transaction was rolled back */

#endif
