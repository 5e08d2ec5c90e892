/*
 * scan_study.h - which scans the statements of a query make, and which of them stand in loops.
 *
 * Called by run_passes.c before the statements run. SQLite tells by EXPLAIN: the program of a statement has a VFilter
 * for each scan, and jumps back where there is a loop. What is found here decides what is kept and what is collected,
 * never what the answer is: in doubt a scan is in a loop. What may fail: a statement that writes, and memory.
 */
#ifndef GRIZZLY_FEDERATION_SCAN_SCAN_STUDY_H
#define GRIZZLY_FEDERATION_SCAN_SCAN_STUDY_H

#include "federation/scan/query.h"
#include "engine/query/run.h"

/* Prepares the statements of request anew on c, and sets scan->chosen, in_loop, q->has_keyed and q->roots.
 * It skips a statement that cannot be prepared; the run reports that error. SQL_ERROR: a read writes. */
enum query_code remote_study(struct remote_query *q, struct query_conn *c, const struct query_request *request,
			     struct query_error *error);
/* Adds the scans of one statement of that text. Returns whether it may have any. */
bool remote_study_statement(struct remote_query *q, struct query_conn *c, const struct statement *s,
			    const struct query_statement *text);

#endif
