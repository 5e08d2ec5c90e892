/* client_audit.c - see server.h: names a request's client, and audits requests without an activity. */
#include "common/file/audit.h"
#include "common/http/internal.h"

#include <stdio.h>

#include "common/base/integer.h"

/* Another partition sends the first token or a partition token, and neither has a name. */
static bool is_from_node(const struct http_request *req)
{
	const struct auth *auth = req->worker->server->options.auth;

	if (req->grant.role == AUTH_NONE)
		return false;
	return req->token_name[0] == '\0' ||
	       integer_or_zero(http_request_header(req, NODE_PROOF_HEADER), UINT64_MAX) == auth_node_proof(auth);
}

void http_request_put_client(const struct http_request *req, char *out, size_t size)
{
	const char *forwarded = http_request_header(req, CLIENT_HEADER);
	char from[INET6_ADDRSTRLEN];

	if (forwarded != NULL && is_from_node(req)) {
		snprintf(out, size, "%s", forwarded);
		return;
	}
	http_peer_text(from, &req->peer);
	if (req->token_name[0] != '\0')
		snprintf(out, size, "token \"%s\" from %s", req->token_name, from);
	else
		snprintf(out, size, "%s from %s", req->grant.role != AUTH_NONE ? "the first token" : "a client", from);
}

void http_request_audit_action(const struct http_request *req, const char *action, const char *object,
			       const char *outcome)
{
	char by[AUDIT_BY_MAX];

	http_request_put_client(req, by, sizeof(by));
	audit_write(req->worker->server->options.name, action, object, by, outcome);
}

void http_request_find_client_addr(struct http_request *req, bool is_passed_on)
{
	char *out = req->activity.client_addr;

	out[0] = '\0';
	if (is_passed_on && is_from_node(req)) { /* The text of http_request_put_client() ends with the address. */
		const char *client = http_request_header(req, CLIENT_HEADER);
		const char *space = client != NULL ? strrchr(client, ' ') : NULL;

		if (space != NULL && space[strspn(space, " 0123456789abcdef.:")] == '\0')
			*stpncpy(out, space + 1, INET6_ADDRSTRLEN - 1) = '\0';
	} else if (req->conn != NULL && (req->peer.any.sa_family == AF_INET || req->peer.any.sa_family == AF_INET6)) {
		if (req->conn->peer_text[0] == '\0')
			http_peer_text(req->conn->peer_text, &req->peer);
		memcpy(out, req->conn->peer_text, INET6_ADDRSTRLEN);
	}
}

void http_request_audit_activity(struct http_request *req)
{
	struct statement_audit *audit = req->worker->server->options.audit;
	struct activity *a = &req->activity;

	if (!statement_audit_is_on(audit))
		return;
	a->audit = audit;
	http_request_put_client(req, a->client, sizeof(a->client));
	if (req->parent == NULL && !is_from_node(req)) /* An admin's header would hide a request that fails. */
		a->is_tentative = false;
}

void http_request_audit(const struct http_request *req, const struct query_request *query,
			const struct query_error *error)
{
	char by[AUDIT_BY_MAX], route[128], path[HTTP_LOGGED_PATH_MAX];
	const struct audit_subject subject = {req->worker->server->options.audit, by, req->id, 0};

	if (!statement_audit_is_on(subject.audit))
		return;
	http_request_put_client(req, by, sizeof(by));
	if (query != NULL) {
		statement_audit_request(&subject, query->statements, query->statement_count, error);
		return;
	}
	snprintf(route, sizeof(route), "%s %s", req->method_name, http_path_for_log(req, path));
	statement_audit_route(&subject, route, error != NULL ? error->code : QUERY_OK);
}
