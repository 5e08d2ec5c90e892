/* query.c - see query.h. */
#include "federation/scan/query.h"

enum query_code remote_query_fail(struct remote_query *q, const struct query_error *error)
{
	if (q->error.code == QUERY_OK) {
		q->error = *error;
		q->error.statement = -1;
	}
	q->stale |= q->asker != NULL && q->asker->must_restart;
	return q->error.code;
}

enum query_code remote_query_no_memory(struct remote_query *q)
{
	struct query_error error = {.statement = -1};

	query_error_set(&error, QUERY_INTERNAL, "out of memory");
	return remote_query_fail(q, &error);
}
