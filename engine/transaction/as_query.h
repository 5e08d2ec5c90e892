/*
 * as_query.h - steps of a pipeline that are run as a request to /query: some statements with tables of other clusters,
 * a whole BEGIN … COMMIT that has one, VACUUM, statements about replicas, and indexes, which are built in slices there.
 * In a group of partitions most statements outside a transaction run so, and any BEGIN … COMMIT that can.
 *
 * It makes the request, and decides what an error does to the stream. step_results.h takes the response.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_AS_QUERY_H
#define GRIZZLY_ENGINE_TRANSACTION_AS_QUERY_H

#include "engine/transaction/step_results.h"

struct as_query {
	struct step_results results; /* to be fed with the response */
	enum auth_role role;
	bool is_transaction, is_federated;
	bool may_write; /* known after as_query_request() */

	/* Private. */
	struct stream_run *run;
	struct buf probe; /* the SQL that runs for a STEP_DESCRIBE */
};

/* Whether the statement at run->at, outside any transaction, begins such steps. remote_steps.h decides for a single
 * statement with remote tables. c has the local tables. */
bool as_query_is_needed(struct stream_run *run, struct query_conn *c, const struct statement_text *text,
			bool has_temporaries);

/* ---- in a group of partitions */

/* Whether the BEGIN at run->at does. If one of its statements fails, the run returns to the BEGIN with
 * splits_transactions set, because /query reports no results of the statements before. */
bool as_query_takes_transaction(struct stream_run *run, struct query_conn *c);

/* Whether another copy of the pipeline has committed under its key, as a request to /query. */
bool as_query_has_committed_copy(const struct stream_run *run);

/* Extends the error of a statement that was undone entirely, if SQLite might have kept some of its rows. */
void as_query_explain_or_fail(const char *sql, size_t len, struct query_error *error);

/* Returns a request that gives a switch this state. NULL: memory is short. */
struct query_request *as_query_switch_request(enum pragma_switch which, bool is_switched);

bool is_one_statement(const struct query_statement *s); /* or none */

/* What a statement needs, by its text. NEEDS_NO_ROWS includes texts that are not exactly one statement. */
enum statement_need { NEEDS_NO_ROWS, NEEDS_TO_READ, NEEDS_TO_WRITE };
enum statement_need statement_need_of(const struct query_statement *s);

/* Copies the statement at run->at, and the reads and writes that follow it if each succeeds, up to `most` in all. The
 * caller frees the `params` of each, and request->statements. *commits: a COMMIT comes next. False: no memory. */
bool as_query_copy_batch(struct stream_run *run, size_t most, struct query_request *request, bool *commits);

/* ---- the segment */

/* Begins a segment in PLACE_QUERY. c: a connection of this thread, until as_query_end(). */
void as_query_begin(struct as_query *q, struct stream_run *run, struct query_conn *c);

/* Makes the request, which the caller frees. It has no role yet. */
enum query_code as_query_request(struct as_query *q, struct query_request **out, uint64_t timeout_ms,
				 const struct query_request_limits *limits, struct query_error *error);

/* libSQL's code for a statement that has failed with an error of /query. NULL: the whole request fails. */
const char *as_query_code_of(const struct stream_run *run, const struct query_error *error);

/* Sets run->next, and frees what q has. Without an error, the statements that have no result yet get an empty one. */
void as_query_end(struct as_query *q, const struct query_error *error);

#endif
