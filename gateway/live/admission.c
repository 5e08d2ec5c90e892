/* admission.c - see admission.h. */
#include "gateway/live/admission.h"

#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"

#define NOT_READY_MS 5000

const char *admission_authorize(struct http_request *http, const struct live_options *o)
{
	const char *given[] = {http_request_bearer(http), o->body_token, o->url_token}, *token = NULL;
	bool are_equal = true;

	for (size_t i = 0; i < sizeof(given) / sizeof(given[0]); i++) {
		are_equal = are_equal && (token == NULL || given[i] == NULL || auth_same_token(token, given[i]));
		token = token != NULL ? token : given[i];
	}
	if (token != NULL && are_equal && http_request_authenticate(http, token))
		return token;
	http_reply_unauthorized(http);
	return NULL;
}

/* Live responses are never evicted, so they must leave connections for other requests, even from one address. */
enum query_code admission_check_count(struct frontend *f, struct query_error *error)
{
	const struct cluster_config *config = frontend_get_options(f)->config;
	unsigned max = (config->http.connections_max + 1) / 2, of_address = config->http.address_connections_max;

	of_address -= of_address / 4;
	if (of_address != 0 && of_address < max)
		max = of_address;
	if (atomic_load(&f->live_counts[FRONT_FOLLOWERS]) + atomic_load(&f->live_counts[FRONT_WATCHES]) <= max)
		return QUERY_OK;
	return query_error_set(error, QUERY_OVERLOADED,
			       "this node has reached its limit of %u followers and live queries, which depends on "
			       "http.connections_max and http.address_connections_max; try another node",
			       max);
}

void admission_update_readiness(struct admission_readiness *r, struct front_worker *w, uint64_t now_ms)
{
	const struct frontend_options *o = frontend_get_options(w->frontend);
	const struct catalog *catalog;

	/* If the catalog cannot be read, the last result stays. The next poll reports that error. */
	if (group_catalog(w->conn, &catalog, &(struct query_error){0}) == QUERY_OK)
		r->membership.code = catalog != NULL ? catalog_check_member(catalog, &r->membership) : QUERY_OK;
	if (o->is_ready(o->arg, r->reason, sizeof(r->reason)))
		r->not_ready_ms = 0;
	else if (r->not_ready_ms == 0)
		r->not_ready_ms = now_ms;
}

/* Another partition checks its client's token itself, and relays this error about its own. */
static enum query_code refuse_token(const struct http_request *http, struct query_error *error)
{
	if (http_request_header(http, PARTITION_HEADER) == NULL || http_request_header(http, FORWARDED_HEADER) != NULL)
		return query_error_set(error, QUERY_UNAUTHORIZED, "the token was revoked or has expired");
	return query_error_set(error, QUERY_REMOTE_ERROR,
			       "this partition was removed, or the first token has changed; connect again");
}

/* URLs are logged and shared, so such a token must only read, and must not be able to take a backup. */
static bool may_be_in_url(const struct http_request *http)
{
	return http_request_role(http) == AUTH_READ && http_request_token_kind(http) != ROLE_BACKUP;
}

enum query_code admission_check_rights(struct live *l, struct query_error *error)
{
	l->roles_hash = auth_roles_hash(frontend_get_options(l->worker->frontend)->auth);
	if (!http_request_authenticate(l->http, l->token))
		return refuse_token(l->http, error);
	if (l->has_url_token && !may_be_in_url(l->http))
		return query_error_set(error, QUERY_FORBIDDEN,
				       "a token in a URL must have the role read; send other tokens in the header "
				       "Authorization. A role of the setting \"roles\" will do if it cannot write");
	return l->kind->check_rights(l, error);
}

bool admission_roles_have_changed(const struct live *l)
{
	return l->roles_hash != auth_roles_hash(frontend_get_options(l->worker->frontend)->auth);
}

enum query_code admission_check(const struct live *l, const struct admission_readiness *r, uint64_t now_ms,
				struct query_error *error)
{
	const struct cluster_config *config = frontend_get_options(l->worker->frontend)->config;

	if (!http_request_authenticate(l->http, l->token))
		return refuse_token(l->http, error);
	if (fence_check(l->worker->frontend, error) == QUERY_REMOTE_ERROR)
		return error->code;
	if (r->membership.code != QUERY_OK && !l->checks_member)
		return (*error = r->membership).code;
	if (l->has_begun && r->not_ready_ms != 0 && now_ms - r->not_ready_ms >= NOT_READY_MS)
		return query_error_set(error, QUERY_NO_MASTER, "this node has not been ready for %d s: %s",
				       NOT_READY_MS / 1000, r->reason);
	if (l->is_blocked && http_stream_stalled_ms(l->stream) >= config->http.idle_timeout_ms)
		return query_error_set(error, QUERY_TIMEOUT, "the client has read nothing for http.idle_timeout_ms");
	if (l->deadline_ms == 0 || now_ms < l->deadline_ms)
		return QUERY_OK;
	if (l->overdue != NULL)
		return (*error = *l->overdue).code;
	if (r->not_ready_ms != 0)
		return query_error_set(error, QUERY_TIMEOUT, "this node did not become ready in time: %s", r->reason);
	return query_error_set(error, QUERY_TIMEOUT, "this node did not reach the requested min_lsn in time");
}
