/*
 * ship_request.h - the body of the POST /query that sends a federated request whole to the node that has its tables.
 *
 * The references in the SQL become plain tables; parameters, consistency, min_lsn, max_lag_ms and request_id go
 * along as they are, for the request is that node's now. No token: it belongs in a header. Pure.
 */
#ifndef GRIZZLY_FEDERATION_PLAN_SHIP_REQUEST_H
#define GRIZZLY_FEDERATION_PLAN_SHIP_REQUEST_H

#include "federation/plan/federated_request.h"

/* format: what that node shall answer with. timeout_ms: what is left of the request's time. out->failed: out of
 * memory. */
void ship_request_put(struct buf *out, const struct federated_request *fr, enum query_format format, bool integer_texts,
		      uint64_t timeout_ms);
/* The same for the request of a stream, which has no body and no options but a timeout and a request_id. */
void ship_stream_request_put(struct buf *out, const struct query_request *r);
/* Appends the members "sql" and "params", without braces. */
void ship_put_statement(struct buf *out, const struct query_statement *s);

#endif
