/*
 * auth.c - who a request is from, and what becomes of one that nobody vouches for.
 *
 * A right token costs a connection an HMAC once (auth.h). A wrong or missing one is counted, logged with the peer's
 * address (throttle.h says how often) and answered with 401, late when that address has failed too often: the request
 * then waits on its worker's list, which a timer goes through. Nobody else waits for it. When too many wait already
 * it is 429 at once, and the connection is closed. A worker that drains answers all that wait.
 *
 * Tokens are in no message and in no line of the log.
 */
#include "common/http/internal.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/json/base64.h"

#define RETRY_AFTER_S "2"

union http_peer http_peer_of(int fd)
{
	union http_peer p = {.six = {0}};

	if (getpeername(fd, &p.any, &(socklen_t){sizeof(p)}) == 0 && p.any.sa_family == AF_INET6 &&
	    IN6_IS_ADDR_V4MAPPED(&p.six.sin6_addr)) /* "bind" is "::" */
		return (union http_peer){.four = {AF_INET, .sin_addr = {p.six.sin6_addr.s6_addr32[3]}}};
	return p;
}

uint16_t http_request_local_port(const struct http_request *req)
{
	struct sockaddr_in6 local = {0}; /* an IPv4 address has its port in the same place */
	socklen_t len = sizeof(local);

	if (req->conn == NULL)
		return 0;
	if (req->conn->local_port == 0 &&
	    getsockname(bufferevent_getfd(req->conn->bev), (struct sockaddr *)&local, &len) == 0)
		req->conn->local_port = ntohs(local.sin6_port);
	return req->conn->local_port;
}

void http_peer_text(char out[INET6_ADDRSTRLEN], const union http_peer *p)
{
	const void *bytes = p->any.sa_family == AF_INET ? (const void *)&p->four.sin_addr : &p->six.sin6_addr;

	if (inet_ntop(p->any.sa_family, bytes, out, INET6_ADDRSTRLEN) == NULL)
		snprintf(out, INET6_ADDRSTRLEN, "an unknown address");
}

static bool is_loopback(const union http_peer *p)
{
	if (p->any.sa_family == AF_INET)
		return ntohl(p->four.sin_addr.s_addr) >> 24 == 127;
	return p->any.sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&p->six.sin6_addr);
}

/* ---- checking */

bool http_request_authenticate(struct http_request *req, const char *token)
{
	struct auth *auth = req->worker->server->options.auth;
	size_t len = strlen(token);

	req->grant = (struct auth_grant){0};
	if (auth == NULL || req->conn == NULL)
		return false; /* the client has gone: nobody reads what this is answered */
	if (auth_remembered(auth, &req->conn->memo, token, len) == AUTH_NONE) {
		req->verdict =
		    auth_check(auth, &req->conn->memo, token, len, is_loopback(&req->conn->peer), req->token_name);
		if (req->verdict != AUTH_OK) {
			req->has_well_known_token = strcmp(token, AUTH_WELL_KNOWN) == 0;
			return false;
		}
	}
	req->grant = req->conn->memo.grant;
	memcpy(req->token_name, req->conn->memo.name, sizeof(req->token_name));
	return true;
}

/* The text behind the scheme; NULL: the header has another scheme. */
static const char *credentials_of(const char *authorization, const char *scheme)
{
	size_t len = strlen(scheme);

	if (strncasecmp(authorization, scheme, len) != 0 || authorization[len] != ' ')
		return NULL;
	return authorization + len + strspn(authorization + len, " ");
}

/* Basic authentication (RFC 7617) has the token as its password, with any user name. No answer offers this scheme, so
 * browsers do not keep such a password and send it on behalf of other pages. */
static bool decode_password(char out[TOKEN_LEN_MAX + 1], const char *credentials)
{
	char pair[2 * TOKEN_LEN_MAX + 8];
	size_t len = strlen(credentials);
	const char *colon;

	if (BASE64_DECODED_MAX(len) >= sizeof(pair) || !base64_decode((uint8_t *)pair, &len, credentials, len))
		return false;
	pair[len] = '\0';
	colon = strchr(pair, ':');
	if (strlen(pair) != len || colon == NULL || strlen(colon + 1) > TOKEN_LEN_MAX)
		return false;
	strcpy(out, colon + 1);
	return true;
}

void http_request_read_header(struct http_request *req)
{
	const char *authorization = http_request_header(req, "Authorization");
	const char *basic;

	req->has_authorization = authorization != NULL;
	if (authorization == NULL)
		return;
	req->bearer = credentials_of(authorization, "Bearer");
	basic = req->bearer == NULL ? credentials_of(authorization, "Basic") : NULL;
	if (basic != NULL && decode_password(req->password, basic))
		req->bearer = req->password;
	if (req->bearer != NULL)
		http_request_authenticate(req, req->bearer);
}

enum auth_role http_request_role(const struct http_request *req)
{
	return req->grant.role;
}

enum role_kind http_request_token_kind(const struct http_request *req)
{
	return req->grant.kind;
}

static enum auth_role role_max_of(const struct http_request *req)
{
	const char *text = http_request_header(req, ROLE_MAX_HEADER);
	enum auth_role role_max = text != NULL ? AUTH_READ : AUTH_ADMIN;

	if (text != NULL)
		auth_role_parse(text, &role_max); /* what it does not know takes all but reading */
	return role_max;
}

struct auth_grant http_request_grant(const struct http_request *req)
{
	return auth_grant_limit(req->grant, role_max_of(req));
}

enum auth_role http_request_limited_role(const struct http_request *req)
{
	return http_request_grant(req).role;
}

bool http_request_may(const struct http_request *req, enum auth_role needed, unsigned kinds)
{
	if (req->grant.role == AUTH_NONE || (needed > AUTH_READ && role_max_of(req) < needed))
		return false;
	return (kinds & req->grant.kind) != 0 || (!auth_grant_is_restricted(req->grant) && req->grant.role >= needed);
}

static void put_role(const struct http_request *req, struct auth_grant grant, char out[CONFIG_ROLE_NAME_MAX])
{
	struct table_roles *roles = grant.id != 0 ? auth_hold_roles(req->worker->server->options.auth) : NULL;
	const char *name = grant.id != 0 ? table_roles_name(roles, grant.id) : auth_role_name(grant.role);

	snprintf(out, CONFIG_ROLE_NAME_MAX, "%s", name != NULL ? name : "(undefined)");
	table_roles_release(roles);
}

void http_request_put_role(const struct http_request *req, char out[CONFIG_ROLE_NAME_MAX])
{
	put_role(req, req->grant, out);
}

uint64_t http_request_node_proof(const struct http_request *req)
{
	return auth_node_proof(req->worker->server->options.auth);
}

bool http_request_has_first_token(const struct http_request *req)
{
	return req->grant.role == AUTH_ADMIN && req->token_name[0] == '\0';
}

bool http_request_authorized(const struct http_request *req)
{
	return req->grant.role != AUTH_NONE;
}

const char *http_request_bearer(const struct http_request *req)
{
	return req->bearer;
}

/* ---- refusing */

/* It is the same whether or not that is this cluster's token, so that it tells other machines nothing. */
#define WELL_KNOWN_ADVICE                                                                                              \
	". Use the token in the data directory (data/token by default). This example token works only from loopback "  \
	"addresses, and only if GRIZZLY_TOKEN set it at the cluster's first start"

static void reply_unauthorized(struct http_request *req)
{
	http_reply_add_header(req, "WWW-Authenticate", "Bearer");
	if (req->verdict == AUTH_EXPIRED)
		http_reply_errorf(req, QUERY_UNAUTHORIZED, "the token has expired");
	else
		http_reply_errorf(req, QUERY_UNAUTHORIZED, TOKEN_NEEDED ": Authorization: Bearer <token>%s",
				  req->has_well_known_token ? WELL_KNOWN_ADVICE : "");
}

static void reply_too_many(struct http_request *req)
{
	http_count(&req->worker->counts.auth_refused_total);
	http_reply_add_header(req, "Retry-After", RETRY_AFTER_S);
	http_reply_add_header(req, "Connection", "close");
	http_reply_errorf(req, QUERY_OVERLOADED, "too many requests without a valid token from this address");
}

void http_refuse_token(struct http_request *req, enum auth_role needed, unsigned kinds)
{
	const struct auth_grant grant = http_request_grant(req);
	char role[CONFIG_ROLE_NAME_MAX];
	struct query_error error;

	if (grant.role == AUTH_NONE || http_request_may(req, needed, kinds)) {
		http_reply_unauthorized(req);
		return;
	}
	put_role(req, grant, role);
	if (grant.kind == ROLE_UNDEFINED)
		query_error_deny(&error, ROLE_IS_UNDEFINED);
	else if (auth_grant_is_restricted(grant))
		query_error_deny(&error, ROLE_NAMED "\"%s\" does not allow this route", role);
	else
		query_error_set_named_role(&error, "this", needed, role);
	if (needed == AUTH_ADMIN && (kinds & ROLE_BACKUP) != 0)
		query_error_deny(&error, "%s. The role backup is enough", error.message);
	http_request_audit(req, NULL, &error);
	http_reply_error(req, &error);
}

static void log_failure(const struct http_request *req, const struct throttle_verdict *v)
{
	char from[INET6_ADDRSTRLEN], what[TOKEN_NAME_MAX + 64], left_out[64] = "";

	http_peer_text(from, &req->peer);
	if (req->verdict == AUTH_EXPIRED)
		snprintf(what, sizeof(what), "with the token \"%s\", which has expired,", req->token_name);
	else if (req->verdict == AUTH_NOT_HERE)
		snprintf(what, sizeof(what), "with the well-known token, which is for loopback addresses only,");
	else
		snprintf(what, sizeof(what), "without a valid token");
	if (v->not_shown > 0)
		snprintf(left_out, sizeof(left_out), "; %" PRIu64 " such lines were left out", v->not_shown);
	log_warn("http: a request %s from %s was refused, %" PRIu64 " of that address by now%s", what, from,
		 v->failures, left_out);
}

static void arm(struct http_worker *w, uint64_t ms)
{
	if (event_add(&w->delayed_event, &(struct timeval){(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)}) != 0)
		log_error("http: cannot add a timer: requests without a valid token wait too long");
}

/* In the order of their time. */
static void delay(struct http_request *req, uint64_t delay_ms)
{
	struct http_worker *w = req->worker;
	struct http_request **at = &w->delayed;

	req->due_ms = clock_mono_ms() + delay_ms;
	while (*at != NULL && (*at)->due_ms <= req->due_ms)
		at = &(*at)->next_delayed;
	req->next_delayed = *at;
	*at = req;
	http_count(&w->counts.auth_delayed_total);
	if (w->delayed == req)
		arm(w, delay_ms);
}

static void http_delayed_answer(struct http_request *req)
{
	struct http_server *s = req->worker->server;

	pthread_mutex_lock(&s->throttle_lock);
	throttle_answered(&s->throttle, &req->delayed_address);
	pthread_mutex_unlock(&s->throttle_lock);
	reply_unauthorized(req);
}

void http_reply_unauthorized(struct http_request *req)
{
	struct http_server *s = req->worker->server;
	struct throttle_verdict v = {0};

	if (throttle_address_of(&req->delayed_address, &req->peer.any)) { /* else it is not known */
		pthread_mutex_lock(&s->throttle_lock);
		v = throttle_failed(&s->throttle, &req->delayed_address, clock_mono_ms());
		pthread_mutex_unlock(&s->throttle_lock);
	}
	http_count(&req->worker->counts.auth_failures_total);
	http_request_audit(req, NULL, &(struct query_error){.code = QUERY_UNAUTHORIZED});
	if (v.log)
		log_failure(req, &v);
	if (v.refuse)
		reply_too_many(req);
	else if (v.delay_ms > 0 && !req->worker->draining)
		delay(req, v.delay_ms);
	else if (v.delay_ms > 0)
		http_delayed_answer(req);
	else
		reply_unauthorized(req);
}

void http_delayed_answer_until(struct http_worker *w, uint64_t until_ms)
{
	struct http_request *req;

	while ((req = w->delayed) != NULL && req->due_ms <= until_ms) {
		w->delayed = req->next_delayed;
		http_delayed_answer(req);
		log_set_request_id(NULL);
	}
	if (req != NULL)
		arm(w, req->due_ms - until_ms);
}

void http_delayed_due(evutil_socket_t, short, void *worker)
{
	http_delayed_answer_until(worker, clock_mono_ms());
}
