/*
 * rqlite_answer.h - writes an answer of rqlite's API, result by result. Pure.
 *
 *	{"results":[{"last_insert_id":1,"rows_affected":1},{"columns":["a"],"types":["integer"],"values":[[1]]}]}
 */
#ifndef GRIZZLY_GATEWAY_DIALECTS_RQLITE_ANSWER_H
#define GRIZZLY_GATEWAY_DIALECTS_RQLITE_ANSWER_H

#include "engine/rows/answer_reader.h"
#include "gateway/dialects/rqlite_request.h"

struct rqlite_answer {
	const struct rqlite_request *request; /* borrowed, for its options */
	struct buf *out;                      /* borrowed */
	size_t result_count;
	bool has_member; /* the open result has one */
	bool in_rows;
	bool types_matter; /* the open result has a column of booleans or times */
};

void rqlite_answer_begin(struct rqlite_answer *a, const struct rqlite_request *request, struct buf *out);
void rqlite_answer_put_row(struct rqlite_answer *a, const struct answer_result *result, struct span row);
/* These two end a result, with or without rows before. */
void rqlite_answer_put_result(struct rqlite_answer *a, const struct answer_result *result, uint64_t elapsed_us);
void rqlite_answer_put_error(struct rqlite_answer *a, const struct query_error *error);
/* Adds an error to the result that rqlite_answer_put_result() has just ended. */
void rqlite_answer_put_late_error(struct rqlite_answer *a, const struct query_error *error);
void rqlite_answer_end(struct rqlite_answer *a, uint64_t lsn, uint64_t elapsed_us);

#endif
