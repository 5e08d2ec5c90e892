/*
 * step_results.h - answers a stream's steps with the results of statements that have run elsewhere (as_query.h).
 *
 * Results from this process are typed. JSON comes from other nodes and idempotency records, and for errors, federated
 * statements and commands such as SHOW. Each result updates the stream's counters and moves the run on.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_STEP_RESULTS_H
#define GRIZZLY_ENGINE_TRANSACTION_STEP_RESULTS_H

#include "engine/rows/answer_reader.h"
#include "engine/transaction/stream.h"

struct step_results {
	/* These may be set before the first result. */
	size_t skipped;       /* results that precede those of the client's statements */
	size_t expected;      /* results that are still due; further ones are ignored */
	sqlite3_stmt *params; /* owned; has the parameters of a STEP_DESCRIBE */
	bool is_ordered;      /* for the hash */

	const struct buf *replay_values; /* one for each expected result; NULL: none */

	uint64_t hash, row_count; /* of typed rows, as results_hash() */

	/* Private. */
	struct stream_run *run;
	struct query_conn *conn;
	struct answer_reader json; /* also has the error of the other formats */
	struct rows_reader *typed;
	struct buf types; /* the declared ones of the next result, each with a NUL */
	bool knows_types, is_in_result, is_complete;
};

/* c is a connection of this thread. */
void step_results_init(struct step_results *r, struct stream_run *run, struct query_conn *c, size_t expected);
void step_results_fini(struct step_results *r);

/* Prepares the current statement for its declared types, after which another thread may feed its rows. False: it cannot
 * be prepared quickly with this node's schema. */
bool step_results_prepare(struct step_results *r);

/* A response has one format. The first two take it in pieces; a list (result_list.h) comes whole. */
void step_results_feed_json(struct step_results *r, const void *bytes, size_t len);
void step_results_feed_rows(struct step_results *r, const void *bytes, size_t len);
void step_results_feed_list(struct step_results *r, const void *bytes, size_t len);

/* The response has ended, whole or not. Returns its error, or NULL. */
const struct query_error *step_results_finish(struct step_results *r, bool whole, bool may_write);

/* Whether the statement can stand in a FROM clause. */
bool step_is_select(const struct pipeline_step *step);

#endif
