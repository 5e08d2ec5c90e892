/*
 * run_encoding.h - writes the response of a run (run.h) part by part, as JSON, typed rows or a list of results.
 *
 * A response is PART_BEGIN, then for each statement PART_COLUMNS, its rows and PART_COUNTERS, and then PART_END. The
 * trailer follows when the LSN is known. Memory: r->out->failed.
 */
#ifndef GRIZZLY_ENGINE_QUERY_RUN_ENCODING_H
#define GRIZZLY_ENGINE_QUERY_RUN_ENCODING_H

#include "engine/query/run.h"

struct response_part {
	enum { PART_BEGIN, PART_COLUMNS, PART_ROW, PART_COUNTERS, PART_END } kind;
	const struct statement_run *result; /* except in the first and last part */
	const struct query_value *values;   /* of PART_ROW */
	size_t value_count;
};

void run_encode(struct run *r, const struct response_part *part);

/* These two end the response to a read. If it is one JSON object, the caller may add members before either. */
void run_encode_trailer(struct run *r, uint64_t lsn, uint64_t started_us);
void run_encode_success(struct run *r);

static inline bool run_is_one_object(const struct run *r)
{
	return !r->typed && r->request->format != QUERY_NDJSON;
}

/* Ends a response of which pieces were sent with r->error. r->open says what is open at the end of r->out. */
void run_encode_error(struct run *r);

/* A statement that reads has a result even without columns. */
static inline bool statement_has_rows(const struct statement *s)
{
	return s->control == CONTROL_NONE && (!s->writes || sqlite3_column_count(s->stmt) > 0);
}

#endif
