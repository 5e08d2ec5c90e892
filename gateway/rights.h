/*
 * rights.h - checks a client's SQL against a role that is not ranked (common/auth/role.h), for every protocol.
 *
 * The dialects and POST /query arrive in receive.c, pipelines in hrana/, and live queries in live/. Each node that gets
 * the client's token checks again, whatever the headers say. A role of the setting `roles` counts as last reloaded.
 * On the request's worker.
 */
#ifndef GRIZZLY_GATEWAY_RIGHTS_H
#define GRIZZLY_GATEWAY_RIGHTS_H

#include "common/http/server.h"
#include "common/store/holds.h"
#include "engine/hrana/pipeline.h"

/* Rewrites the PRAGMAs of gateway/unused_switch.h. rights_check_pipeline() does that too. */
void rights_rewrite_request(const struct http_request *http, struct query_request *query);
/* Allows all statements of the request, or none. It reads the snapshot if that is held; it may be NULL. */
enum query_code rights_check_request(struct http_request *http, const struct query_request *query,
				     const struct store_hold *snapshot, struct query_error *error);
/* The same, and then gives the statements the barriers of engine/rights/view_barrier.h. Nothing may be running them. */
enum query_code rights_admit_request(struct http_request *http, struct query_request *query, struct query_error *error);
/* Gives each step a refusal or its barriers. Its stored SQL must have been looked up. Returns an error only if the
 * check itself has failed. snapshot is the stream's, and need not be held. */
enum query_code rights_check_pipeline(struct http_request *http, struct pipeline *p, const struct store_hold *snapshot,
				      struct query_error *error);

/* For reading rows without SQL. *role is NULL if the token may read all tables. The caller releases *roles in any
 * case, which keeps *role valid. */
enum query_code rights_find_role(struct http_request *http, struct table_roles **roles, const struct table_role **role,
				 struct query_error *error);

#endif
