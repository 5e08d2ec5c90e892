/* admission.h - decides whether a live response may start, and whether it may stay open. Only live.c uses it. */
#ifndef GRIZZLY_GATEWAY_LIVE_ADMISSION_H
#define GRIZZLY_GATEWAY_LIVE_ADMISSION_H

#include "gateway/live/live.h"

struct admission_readiness {
	uint64_t not_ready_ms; /* when the node stopped being ready; 0: it is ready */
	char reason[ERRMSG_TEXT_MAX];
	struct query_error membership; /* of catalog_check_member() */
};

void admission_update_readiness(struct admission_readiness *r, struct front_worker *w, uint64_t now_ms);

/* Returns the valid token, or NULL after it has refused the request. All tokens of one request must be equal. */
const char *admission_authorize(struct http_request *http, const struct live_options *o);
/* Checks the token again, and its role as last reloaded. */
enum query_code admission_check_rights(struct live *l, struct query_error *error);
bool admission_roles_have_changed(const struct live *l); /* since that check */
/* Returns OVERLOADED if the node has too many live responses. The new one has been counted already. */
enum query_code admission_check_count(struct frontend *f, struct query_error *error);
/* Checks the token, the node's readiness and membership, the client's progress and the deadline. QUERY_OK: l may stay
 * open. */
enum query_code admission_check(const struct live *l, const struct admission_readiness *r, uint64_t now_ms,
				struct query_error *error);

#endif
