/*
 * segment.h - the part of a run that takes place on one connection. stream.c begins and ends segments as each place
 * needs it, and segment.c runs their steps. The functions run_…() are also for the places that have no connection.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_SEGMENT_H
#define GRIZZLY_ENGINE_TRANSACTION_SEGMENT_H

#include "engine/transaction/stream.h"

struct segment {
	struct stream_run *run;
	enum place place;
	struct executor on;
	struct query_conn *reader; /* the thread's own connection; NULL on the writer */
	struct txn_log *log;
	bool has_entered; /* the connection has the stream's settings and transaction */
	bool is_over;
	bool is_lost;        /* SQLite has rolled back the connection's whole transaction */
	bool is_over_budget; /* a statement was stopped; run->error says why */
};

/* Runs steps until the segment is over, and sets run->next. */
void segment_run(struct segment *g);

/* Rolls back the client's transaction on the connection, if it is open there. */
void segment_undo(struct segment *g);

static inline struct pipeline_step *run_current(const struct stream_run *run)
{
	return &run->pipeline->steps[run->at.step];
}

/* Takes the run back to an earlier point. False: the answer was sent beyond it. */
bool run_go_back(struct stream_run *run, const struct run_point *point);

/* The statement at run->at, valid until the run moves. NULL sql: out of memory. */
struct query_statement run_statement(struct stream_run *run);

/* Moves behind the statement at run->at, which has succeeded and has written its result, if it has one. */
void run_pass_statement(struct stream_run *run);
void run_pass_without_rows(struct stream_run *run); /* writes an empty result first */

/* The same for one that has failed. False: its first rows were sent, in a result that says "ok". */
bool run_fail_statement(struct stream_run *run, const char *code, const struct query_error *error);

#endif
