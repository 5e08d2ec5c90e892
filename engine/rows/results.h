/*
 * results.h - merges the results that partitions have returned (step.h) into the response to the client.
 *
 * The router collects results in a list (result_list.h), which it also sends to the decider. The decider adds its own
 * results for the receipt, so both write the same bytes, and these are the bytes that one cluster writes (run.c).
 * Pure; a list may contain any bytes.
 */
#ifndef GRIZZLY_ENGINE_ROWS_RESULTS_H
#define GRIZZLY_ENGINE_ROWS_RESULTS_H

#include "engine/query/counters.h"
#include "engine/query/result_list.h"

/* A stored result of release 0.5.0 also has inserts_zero for an INSERT … SELECT without rows. */
static inline struct result_counters results_counters(const struct step_result *r)
{
	return (struct result_counters){r->changes, r->total_changes, r->last_rowid,
					r->last_rowid != 0 || (r->inserts_zero && r->changes > 0)};
}

/* Appends the response up to its trailer, for the results in the list and `count` more. */
enum query_code results_put_response(struct buf *out, const void *list, size_t len, const struct step_result *more,
				     size_t count, struct query_error *error);

/* Merges the results of each statement, and passes them to take() in order. It returns false if one is malformed. */
enum query_code results_each(const void *list, size_t len, bool (*take)(void *arg, const struct step_result *merged),
			     void *arg, struct query_error *error);

/* A reader that stands before the first row of a result with columns. NULL: it is malformed, or memory is short. */
struct rows_reader *results_open(const struct step_result *result, struct query_error *error);

/* Adds each row of a result to the list as a piece of its own, with these numbers. If it has another number of rows,
 * the result stays one piece. */
void results_add_by_row(struct buf *list, const struct step_result *result, const unsigned *pieces, size_t count);

uint64_t results_count_rows(const struct step_result *result);

/* A hash of a result's rows, which is never 0. Their order counts only if is_ordered. */
uint64_t results_hash(const struct step_result *result, bool is_ordered);
/* Without ORDER BY, the order of rows depends on which partition responds first. */
bool results_are_ordered(const struct query_statement *s);
/* The same row by row, for a result that arrives in pieces. row is one of typed_rows.h. */
#define RESULTS_HASH_OF_NO_ROWS 1
uint64_t results_hash_row(uint64_t hash, const void *row, size_t len, bool is_ordered);

#endif
