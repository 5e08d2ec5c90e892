/*
 * run.h - passes the statements of a request to /query to the executor, and collects the response's body.
 *
 * The caller opens and closes the transaction around it, arms the guard, and writes the end of the answer. A run lives
 * on the stack of one query_read() or query_write().
 */
#ifndef GRIZZLY_ENGINE_QUERY_RUN_H
#define GRIZZLY_ENGINE_QUERY_RUN_H

#include "engine/query/executor.h"

struct run {
	struct query_conn *c;
	const struct query_request *request;
	struct query_error *error;
	struct buf *out;
	const struct query_sink *sink; /* NULL: the whole answer stays in out */
	struct query_read_limits limits; /* only those of the response count here */
	bool reading;                  /* statements that write are refused */
	bool typed;                    /* as in typed_rows.h while reading, and else as in result_list.h */
	bool wrote;                    /* some statement was one that writes */
	bool alone_allowed;            /* outside a transaction: VACUUM may run, if it is the only statement */
	/* For each statement, the one whose column names and types its result has. NULL, also in it: its own. */
	sqlite3_stmt *const *described;

	size_t start; /* out->len before the answer; 0 once flushed */
	size_t rows_start; /* of the current result in a list */
	bool flushed;
	uint64_t bytes; /* flushed or not */
	uint64_t rows; /* of all statements */
	bool results;  /* the answer has `results`, one of each statement */
	bool several;  /* errors say which statement */
	size_t index;  /* of the current statement */
	/* Where the answer could be broken off with valid JSON, and what is open there. */
	size_t whole;
	enum run_open {
		RUN_OPEN_ANSWER,  /* the answer's object alone */
		RUN_OPEN_RESULTS, /* and the array of results, if there is one */
		RUN_OPEN_ROWS,    /* and one result, and its rows */
	} open;
};

/* QUERY_ANSWERED: all statements ran, and out (with what was flushed) holds the answer up to its trailer. Else the
 * error is set, except for QUERY_ABANDONED and QUERY_OVER_BUDGET, and run_break_off() makes out presentable. */
enum query_outcome run_request(struct run *r);

/* query_write() for a run that has not begun. */
enum query_code run_as_write(const struct run *fresh, uint64_t deadline_ms, bool *batch_lost);

/* Sets the error for a buffer that could not grow. */
enum query_outcome run_out_of_memory(struct run *r);
/* Sets the error after the guard has stopped work outside a client's statement. */
enum query_outcome run_stopped(struct run *r);

/* Takes a failed run's partial answer back or, when a piece of it was flushed, closes it with the error. Returns the
 * outcome to report. */
enum query_outcome run_break_off(struct run *r, enum query_outcome outcome);

/* The only rule on formats: ndjson is for a single reading statement in `sql`. */
enum query_code run_check_format(const struct query_request *request, const struct statement *first,
				 struct query_error *error);

/* BAD_REQUEST if the statement does not fit into its request. is_last: in its text. */
enum query_code run_check_placement(const struct query_request *request, const struct statement *s, bool is_last,
				    bool has_others, struct query_error *error);

/* Whether the request holds several statements, so that errors name theirs. first is the first one, NULL when it could
 * not even be prepared. */
bool run_holds_several(const struct query_request *request, const struct statement *first);

#endif
