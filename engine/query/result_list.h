/*
 * result_list.h - typed results with their counters. engine/rows/results.h merges them.
 *
 *   list   = form result*
 *   result = index piece flags changes last_rowid total_changes length rows
 *
 * The form is one byte. Numbers and rows are those of typed_rows.h. A reader ignores the bits that it does not know, in
 * the form and the flags. Pure.
 */
#ifndef GRIZZLY_ENGINE_QUERY_RESULT_LIST_H
#define GRIZZLY_ENGINE_QUERY_RESULT_LIST_H

#include "common/partition/step.h"

#define RESULT_LIST_TYPE "application/vnd.grizzly.results" /* only inside a process */

/* How the request wants its response, if that is JSON. */
enum result_list_form { LIST_OBJECTS = 1, LIST_INTEGER_TEXTS = 2, LIST_STATEMENTS = 4, LIST_COUNTERS = 8 };

/* Whether a list is the whole response to this write. An idempotency record needs JSON. */
static inline bool result_list_is_wanted(const struct query_request *request)
{
	return request->is_of_stream && request->typed && request->request_id == NULL;
}

void result_list_begin(struct buf *list, const struct query_request *request);
void result_list_add(struct buf *list, const struct step_result *result);
/* The same for a result whose rows are the last result->rows_len bytes of the list already. */
void result_list_add_in_place(struct buf *list, const struct step_result *result);

/* Malformed input sets in->bad. */
void result_list_read(struct rd *in, struct step_result *result);

#endif
