/*
 * results.h - merges the results that partitions have returned (step.h) into the response to the client.
 *
 * The router collects results in a list, which is a buffer that it also sends to the decider. The decider adds its own
 * results for the receipt, so both write the same bytes, and these are the bytes that one cluster writes (run.c).
 * Pure; a list may contain any bytes.
 */
#ifndef GRIZZLY_ENGINE_ROWS_RESULTS_H
#define GRIZZLY_ENGINE_ROWS_RESULTS_H

#include "common/partition/step.h"

/* Empties the list, and notes in which form the request wants its response. */
void results_begin(struct buf *list, const struct query_request *request);
void results_add(struct buf *list, const struct step_result *result);

/* Appends the response up to its trailer, for the results in the list and `count` more. */
enum query_code results_put_response(struct buf *out, const void *list, size_t len, const struct step_result *more,
				     size_t count, struct query_error *error);

/* Merges the results of each statement, and passes them to take() in order. It returns false if one is malformed. */
enum query_code results_each(const struct buf *list, bool (*take)(void *arg, const struct step_result *merged),
			     void *arg, struct query_error *error);

/* A reader that stands before the first row of a result with columns. NULL: it is malformed, or memory is short. */
struct rows_reader *results_open(const struct step_result *result, struct query_error *error);

/* A hash of a result's rows, which is never 0. Their order counts only if is_ordered. */
uint64_t results_hash(const struct step_result *result, bool is_ordered);

#endif
