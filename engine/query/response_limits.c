/* response_limits.c - see response_limits.h. Programs may match the messages, so each protocol keeps its own. */
#include "engine/query/response_limits.h"

#include <inttypes.h>

#include "common/base/memory.h"

#define MOST_ALLOWED ", the most that this cluster allows "

enum query_code response_check_settings(const struct query_read_limits *limits, enum executor_unit unit,
					const struct response_size *size, struct query_error *error)
{
	if (limits->result_rows_max != 0 && size->rows > limits->result_rows_max) {
		if (unit == UNIT_STREAM)
			return query_error_set(error, QUERY_TOO_LARGE,
					       "the answer has more rows than query.result_rows_max");
		return query_error_set(error, QUERY_TOO_LARGE,
				       "the answer has more than %" PRIu64 " rows" MOST_ALLOWED
				       "(query.result_rows_max)",
				       limits->result_rows_max);
	}
	if (limits->result_bytes_max != 0 && size->bytes > limits->result_bytes_max) {
		if (unit == UNIT_STREAM)
			return query_error_set(error, QUERY_TOO_LARGE,
					       "the answer is larger than query.result_bytes_max");
		return query_error_set(error, QUERY_TOO_LARGE,
				       "the answer is larger than %" PRIu64 " bytes" MOST_ALLOWED
				       "(query.result_bytes_max)",
				       limits->result_bytes_max);
	}
	return QUERY_OK;
}

enum execution_end response_check(struct statement_run *r, const struct response_size *size)
{
	const struct executor *on = r->on;

	if (size->lacks_memory || on->conn->guard.stop == GUARD_NO_MEMORY) {
		query_error_set_memory(r->error);
		return EXECUTION_FATAL;
	}
	if (response_check_settings(on->limits, on->unit, size, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	if ((on->sink != NULL || on->may_write) && !memory_admits_response(size->unsent_bytes))
		return executor_abort(r, QUERY_OVERLOADED, RESPONSE_UNREAD);
	if (on->sink != NULL || on->limits->bytes_max == 0 || size->unsent_bytes <= on->limits->bytes_max)
		return EXECUTION_DONE;
	query_error_set(r->error, QUERY_TOO_LARGE, "the answer is larger than %zu bytes, the most %s",
			on->limits->bytes_max,
			on->unit == UNIT_STREAM ? "that a transaction which writes may return at once"
						: "a request that writes may return");
	return EXECUTION_OVER_BUDGET;
}

enum execution_end response_flush(struct statement_run *r, struct buf *out, bool *was_sent)
{
	struct query_conn *c = r->on->conn;

	*was_sent = r->on->sink->flush(r->on->sink->arg, out);
	if (!*was_sent) {
		r->is_abandoned = true;
		return executor_abort(r, QUERY_TIMEOUT, "the client has gone");
	}
	buf_clear(out);
	pace_relax(&c->pace);
	c->guard.ops_max = 0;
	c->guard.stop = GUARD_GO;
	return guard_check(&c->guard) == GUARD_GO ? EXECUTION_DONE : executor_fail(r, SQLITE_INTERRUPT);
}
