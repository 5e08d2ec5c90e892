/* dropped_answer.c - see dropped_answer.h. */
#include "engine/query/idempotency/dropped_answer.h"

#include <inttypes.h>
#include <string.h>

bool answer_is_dropped(const void *answer, size_t len)
{
	return len == strlen(DROPPED_ANSWER) && memcmp(answer, DROPPED_ANSWER, len) == 0;
}

/* Clients take an error without an outcome for a write that has changed nothing. */
enum query_code dropped_answer_refuse(uint64_t lsn, struct query_error *error)
{
	query_error_set(error, QUERY_GONE,
			"the write was committed at lsn %" PRIu64 " and was not repeated, but later responses have "
			"displaced its own; read its rows instead, or raise retries.bytes_max",
			lsn);
	error->outcome_unknown = true;
	return error->code;
}
