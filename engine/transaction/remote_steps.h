/*
 * remote_steps.h - decides how a stream's statement with tables of other clusters runs, and keeps its remote rows.
 *
 * A statement that needs nothing of the stream goes to /query (as_query.h). Any other runs where a local one would, over
 * rows that are fetched in PLACE_FETCH (engine/query/remote_reads.h). On the thread that has the run.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_REMOTE_STEPS_H
#define GRIZZLY_ENGINE_TRANSACTION_REMOTE_STEPS_H

#include "engine/transaction/segment.h"

enum remote_step {
	REMOTE_STEP_RUNS, /* it is local, or has its rows */
	REMOTE_STEP_QUERY,
	REMOTE_STEP_FETCH,  /* run->fetching is set */
	REMOTE_STEP_FAILED, /* run->error says why */
};

/* Whether the connection sees the statement's local tables even before the stream is put on it. */
bool remote_step_is_known_early(const struct segment *g, const struct statement_text *text);
enum remote_step remote_step_of(struct segment *g, const struct query_statement *statement,
				const struct statement_text *text);

/* The rows of the current statement, or NULL. */
struct remote_reads *remote_step_reads(const struct stream_run *run);
/* Closes the rows of the statements before this point; NULL: of all. */
void remote_steps_close(struct stream_run *run, const struct run_point *point);

#endif
