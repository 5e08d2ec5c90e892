/* readiness.c - see readiness.h. */
#include "node/routes/readiness.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/wire/drain_mark.h"
#include "common/wire/no_master.h"
#include "config.h"
#include "gateway/dialects/rqlite_request.h"
#include "node/env.h"
#include "node/health/schema_watch.h"
#include "node/roles.h"
#include "partition/entry_points.h"

#define NO_MAJORITY "this master does not reach a majority of the voters"

/* A replica that has just joined may receive records before it hears the members, and so whether they are complete. */
static bool knows_members(struct node_env *env, const struct roles_view *view)
{
	struct members members;

	if (!view->has_hosts || view->role == WIRE_ROLE_MASTER)
		return true;
	members = roles_get_members(env->roles);
	return members.version > 0 && members.awaited == 0;
}

static const char *why_not_serving(struct node_env *env, const struct roles_view *view)
{
	if (view->awaits_hosts)
		return ROLES_AWAITS_HOSTS;
	if (view->role != WIRE_ROLE_MASTER)
		return view->ready && view->contact != MASTER_LOST && knows_members(env, view)
			   ? NULL
			   : "this replica is not being streamed to by a master";
	if (!view->ready)
		return "this master does not have a quorum for its term yet";
	return roles_is_cut_off(env->roles) ? NO_MAJORITY : NULL;
}

static const char *why_not_caught_up(const struct roles_view *view)
{
	if (view->role != WIRE_ROLE_MASTER && (!view->lag_known || view->lag_ms == UINT64_MAX))
		return "this replica has not caught up with its master since it started";
	return NULL;
}

static const char *why_not_settled(struct node_env *env, const struct roles_view *view)
{
	const char *why = why_not_caught_up(view);
	unsigned seat = members_seat(env->options.node);
	struct members members;

	if (why != NULL)
		return why;
	if (roles_read_committed_members(env->roles, &members) != DB_OK)
		return "this replica cannot read the members";
	if (members_number(&members, seat) != env->options.node || !members_present(members.entries[seat].state) ||
	    members_passing(members.entries[seat].state))
		return "this node is being added or removed";
	return NULL;
}

/* A partition's recorded address may be a load balancer, which must pass the heartbeats that verify a starting master.
 * So a short wait leaves a node ready. The master's heartbeats time out, so its wait also ends while it is not ready. */
static bool is_unverified(struct node_env *env, const struct roles_view *view, bool settled, char *reason, size_t size)
{
	struct query_error fenced;

	if (fence_has_waited(env->frontend, FENCE_OVERDUE_MS, reason, size))
		return true;
	if (!settled || view->role == WIRE_ROLE_MASTER || fence_check(env->frontend, &fenced) == QUERY_OK)
		return false;
	snprintf(reason, size, "%s", fenced.message);
	return true;
}

/* Returns QUERY_OK, or the error code, with its message in reason. */
static enum query_code check_ready(struct node_env *env, const struct roles_view *view, bool settled, char *reason,
				   size_t size)
{
	const char *why = why_not_serving(env, view);
	struct query_error fenced;

	if (!schema_watch_is_readable(env->schema, reason, size))
		return QUERY_INTERNAL;
	if (atomic_load(&env->host_drains))
		snprintf(reason, size, "%s", DRAIN_MARK_TEXT);
	else if (fence_check(env->frontend, &fenced) == QUERY_REMOTE_ERROR)
		snprintf(reason, size, "%s", fenced.message);
	else if (why != NULL)
		no_master_reason(reason, size, why);
	else if (settled && (why = why_not_settled(env, view)) != NULL)
		snprintf(reason, size, "%s", why);
	else if (!is_unverified(env, view, settled, reason, size))
		return QUERY_OK;
	return QUERY_NO_MASTER;
}

bool readiness_is_current(void *arg, char *reason, size_t size)
{
	struct node_env *env = arg;
	const struct roles_view view = roles_get_view(env->roles);
	struct query_error fenced;
	const char *why;

	if (check_ready(env, &view, false, reason, size) != QUERY_OK)
		return false;
	why = fence_check(env->frontend, &fenced) != QUERY_OK ? fenced.message : why_not_caught_up(&view);
	if (why != NULL)
		snprintf(reason, size, "%s", why);
	return why == NULL;
}

void readiness_on_ready(void *arg, struct http_request *req)
{
	struct node_env *env = arg;
	struct buf body = {0};
	const struct roles_view view = roles_get_view(env->roles);
	char reason[1024];
	enum query_code code;

	code = check_ready(env, &view, rqlite_has_option(http_request_options(req), "settled"), reason, sizeof(reason));
	if (code == QUERY_OK && frontend_is_removed(req, reason, sizeof(reason)))
		code = QUERY_NO_MASTER;
	buf_printf(&body, "{\"status\":\"%s\"", code == QUERY_OK ? "ok" : "error");
	if (code != QUERY_OK) {
		buf_printf(&body, ",\"code\":\"%s\",\"message\":", query_code_name(code));
		json_put_string(&body, reason, strlen(reason));
	}
	if (http_request_authorized(req) && rqlite_has_option(http_request_options(req), "version"))
		buf_puts(&body, ",\"version\":\"" PACKAGE_VERSION "\"");
	buf_printf(&body, ",\"role\":\"%s\",\"term\":%" PRIu64 "}\n",
		   view.role == WIRE_ROLE_MASTER ? "master" : "replica", view.term);
	http_request_note_failure(req, code);
	http_reply(req, code == QUERY_OK ? 200 : 503, "application/json", &body);
}

void readiness_on_master(void *arg, struct http_request *req)
{
	struct node_env *env = arg;
	struct buf body = {0};
	const struct roles_view view = roles_get_view(env->roles);
	char why[WIRE_REASON_MAX];

	if (view.role != WIRE_ROLE_MASTER) {
		http_reply_errorf(req, QUERY_NO_MASTER, "this node is a replica");
	} else if (!view.ready || roles_is_cut_off(env->roles)) {
		http_reply_errorf(req, QUERY_NO_QUORUM, NO_MAJORITY);
	} else if (view.awaits_hosts) {
		http_reply_errorf(req, QUERY_NO_QUORUM, ROLES_AWAITS_HOSTS);
	} else if (roles_is_stuck(env->roles, why)) {
		http_reply_errorf(req, QUERY_NO_QUORUM, "this master cannot commit: %s", why);
	} else if (is_unverified(env, &view, false, why, sizeof(why)) || frontend_is_removed(req, why, sizeof(why))) {
		http_reply_errorf(req, QUERY_NO_MASTER, "%s", why);
	} else {
		buf_printf(&body, "{\"status\":\"ok\",\"role\":\"master\",\"term\":%" PRIu64 "}\n", view.term);
		http_reply(req, 200, "application/json", &body);
	}
}
