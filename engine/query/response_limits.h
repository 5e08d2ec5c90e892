/*
 * response_limits.h - how large a response may grow, and when a piece of it is sent. An encoder (executor.h) calls these
 * functions after each row and each result.
 */
#ifndef GRIZZLY_ENGINE_QUERY_RESPONSE_LIMITS_H
#define GRIZZLY_ENGINE_QUERY_RESPONSE_LIMITS_H

#include "engine/query/executor.h"

#define RESPONSE_UNREAD "responses that other clients have not read use too much memory; try again later"

struct response_size {
	uint64_t rows, bytes; /* of all statements, sent or not */
	size_t unsent_bytes;
	bool lacks_memory; /* its buffer could not grow */
};

/* TOO_LARGE if the response exceeds query.result_rows_max or query.result_bytes_max. Pure. */
enum query_code response_check_settings(const struct query_read_limits *limits, enum executor_unit unit,
					const struct response_size *size, struct query_error *error);

/* Checks those settings, the node's memory, and the limit for a response that cannot be sent in pieces. */
enum execution_end response_check(struct statement_run *r, const struct response_size *size);

static inline bool response_is_due(const struct executor *on, const struct response_size *size)
{
	return on->sink != NULL && size->unsent_bytes >= on->sink->chunk_bytes;
}

/* Passes out to the sink. From then on the statement cannot run again, so it has no budget. */
enum execution_end response_flush(struct statement_run *r, struct buf *out, bool *was_sent);

#endif
