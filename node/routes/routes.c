/* routes.c - see routes.h. */
#include "node/routes/routes.h"

#include <string.h>

#include "common/file/textfile.h"
#include "config.h"
#include "console/assets.h"
#include "gateway/barrier.h"
#include "gateway/dialects/handlers.h"
#include "gateway/dialects/rqlite_request.h"
#include "gateway/frontend.h"
#include "gateway/live/follow.h"
#include "gateway/live/watch.h"
#include "node/backup/backup.h"
#include "node/env.h"
#include "node/monitoring/metrics.h"
#include "node/monitoring/reports.h"
#include "node/monitoring/status.h"
#include "node/roles.h"
#include "node/routes/readiness.h"
#include "node/token_group.h"
#include "node/token_sync.h"
#include "node/tokens.h"
#include "partition/entry_points.h"

static void on_query(void *, struct http_request *req)
{
	frontend_on_query(req);
}

static void on_changes(void *arg, struct http_request *req)
{
	struct node_env *env = arg;

	follow_start(env->feed_pieces, req);
}

static void on_health(void *, struct http_request *req)
{
	http_reply_text(req, "application/json", "{\"status\":\"ok\"}\n");
}

static void on_version(void *, struct http_request *req)
{
	http_reply_text(req, "text/plain", "grizzly " PACKAGE_VERSION);
}

/* rqlite's name for /ready. With the option noleader it asks only whether the node runs. */
static void on_readyz(void *arg, struct http_request *req)
{
	if (rqlite_has_option(http_request_options(req), "noleader"))
		on_health(arg, req);
	else
		readiness_on_ready(arg, req);
}

static void on_status(void *arg, struct http_request *req)
{
	char role[CONFIG_ROLE_NAME_MAX];
	struct buf body = {0};

	status_put_json(&body, arg, frontend_get_catalog(req));
	/* Not in the body, which another partition may relay after fetching it with its own token. */
	http_request_put_role(req, role);
	http_reply_add_header(req, "Grizzly-Role", role);
	http_reply(req, 200, "application/json", &body);
}

/* A database that differs from the master's, or lacks what was committed, is nobody's backup. Nor is that of a replica
 * which has just started: it shows its last checkpoint, perhaps nothing, until it has heard of a master.
 *
 * is_current: the node has reached the master's LSN. With "async", a former master may have done so with other writes. */
static void start_backup(struct node_env *env, struct http_request *req, bool is_current)
{
	struct query_error error = {.statement = -1};
	struct wire_node_status status;
	struct roles_view view;

	roles_get_status(env->roles, &status);
	view = roles_get_view(env->roles);
	if (status.state == WIRE_STATE_DIVERGED || status.state == WIRE_STATE_FAILED)
		query_error_set(&error, QUERY_NO_MASTER, "this node's database cannot be relied on: %.300s",
				status.reason);
	else if (view.is_refused && is_current)
		query_error_set(&error, QUERY_NO_MASTER, "this replica has another history than its master");
	else if (view.role == WIRE_ROLE_REPLICA && !view.lag_known &&
		 (!is_current || env->config.durability == DURABILITY_ASYNC))
		query_error_set(&error, QUERY_NO_MASTER,
				"this replica has not caught up with its master since it started");
	http_request_audit_action(req, "backup", "", error.code == QUERY_OK ? "begun" : error.message);
	if (error.code == QUERY_OK)
		backups_on_request(env->backups, req);
	else
		http_reply_error(req, &error);
}

static void on_own_copy(void *arg, struct http_request *req)
{
	const struct node_env *env = arg;
	struct query_error error;

	if (fence_check(env->frontend, &error) == QUERY_REMOTE_ERROR)
		http_reply_error(req, &error);
	else
		start_backup(arg, req, false);
}

static void on_current(void *arg, struct http_request *req)
{
	start_backup(arg, req, true);
}

/* A node that is behind might take a partition for a whole database. */
static void on_backup_cut(void *arg, struct http_request *req)
{
	barrier_start(req, frontend_on_backup_cut, arg);
}

static bool redirects(struct http_request *req)
{
	return rqlite_has_option(http_request_options(req), "redirect") && rqlite_redirect(req);
}

/* A backup has every acknowledged write, unless noleader asks for this node's copy, or cut for an earlier moment. */
static void on_backup(void *arg, struct http_request *req)
{
	const char *options = http_request_options(req);

	if (rqlite_has_option(options, "noleader") ||
	    (rqlite_has_option(options, "cut") && strcmp(http_request_path(req), "/backup") == 0))
		on_own_copy(arg, req);
	else if (!redirects(req))
		barrier_start(req, on_current, arg);
}

static void on_load(void *, struct http_request *req)
{
	if (redirects(req))
		return;
	http_request_audit_action(req, "load", "", "begun");
	rqlite_on_load(req, strncmp(http_request_path(req), "/boot", strlen("/boot")) == 0);
}

static void on_metrics(void *arg, struct http_request *req)
{
	struct buf body = {0};

	metrics_put(&body, arg, req);
	http_reply(req, 200, "text/plain; version=0.0.4", &body);
}

static enum db_err worker_start(void *arg, struct http_worker *worker, void **data, struct errmsg *em)
{
	struct node_env *env = arg;
	struct front_worker *w = NULL;
	enum db_err err = front_worker_create(&w, env->frontend, worker, em);

	*data = w;
	return err;
}

static void worker_stop(void *, struct http_worker *, void *data)
{
	front_worker_free(data);
}

enum db_err endpoints_create_server(struct http_server **out, struct node_env *env, struct errmsg *em)
{
	static const struct http_route routes[] = {
	    {"/query", HTTP_POST, HTTP_TOKEN_OR_BODY, AUTH_NONE, on_query, 0}, /* by statement */
	    {"/v1/execute", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/v1/batch", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/v2/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/concurrent/v2/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/concurrent/v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/concurrent/v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/parallel/v2/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/parallel/v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/parallel/v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/read-committed/v2/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/read-committed/v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/read-committed/v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    /* libSQL's Rust driver appends its path to the final slash, which the JavaScript driver needs. */
	    {"/parallel//v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/parallel//v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/read-committed//v3/pipeline", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/read-committed//v3/cursor", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_hrana, ROLE_TABLES},
	    {"/v1", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/v2", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/v3", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/concurrent/v2", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/concurrent/v3", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/parallel/v2", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/parallel/v3", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/read-committed/v2", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/read-committed/v3", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/version", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, on_version, ROLE_MONITOR | ROLE_TABLES},
	    {"/cancel", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_cancel, ROLE_TABLES},
	    {"/concurrent/cancel", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_cancel, ROLE_TABLES},
	    {"/parallel/cancel", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_cancel, ROLE_TABLES},
	    {"/read-committed/cancel", HTTP_POST, HTTP_TOKEN, AUTH_READ, frontend_on_cancel, ROLE_TABLES},
	    {"/revoke", HTTP_POST, HTTP_TOKEN, AUTH_WRITE, frontend_on_revoke, ROLE_TABLES},
	    {"/concurrent/revoke", HTTP_POST, HTTP_TOKEN, AUTH_WRITE, frontend_on_revoke, ROLE_TABLES},
	    {"/parallel/revoke", HTTP_POST, HTTP_TOKEN, AUTH_WRITE, frontend_on_revoke, ROLE_TABLES},
	    {"/read-committed/revoke", HTTP_POST, HTTP_TOKEN, AUTH_WRITE, frontend_on_revoke, ROLE_TABLES},
	    {"/writes/*", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, frontend_on_writes, ROLE_TABLES},
	    {"/changes", HTTP_GET, HTTP_TOKEN_OR_BODY, AUTH_NONE, on_changes, 0}, /* the token may be in the URL */
	    {"/watch", HTTP_GET | HTTP_POST, HTTP_TOKEN_OR_BODY, AUTH_NONE, watch_on_request, 0},
	    {"/health", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_health, 0},
	    {"/ready", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, readiness_on_ready, 0},
	    {"/master", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, readiness_on_master, 0},
	    {"/status*", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, on_status, ROLE_MONITOR | ROLE_TABLES},
	    {"/db/execute*", HTTP_POST, HTTP_TOKEN, AUTH_WRITE, rqlite_on_execute, ROLE_TABLES},
	    {"/db/query*", HTTP_GET | HTTP_POST, HTTP_TOKEN, AUTH_READ, rqlite_on_query, ROLE_TABLES},
	    {"/db/request*", HTTP_POST, HTTP_TOKEN, AUTH_READ, rqlite_on_request, ROLE_TABLES},
	    {"/nodes*", HTTP_GET, HTTP_TOKEN, AUTH_READ, rqlite_on_nodes, ROLE_TABLES},
	    {"/readyz*", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, on_readyz, 0},
	    {"/", HTTP_POST, HTTP_TOKEN, AUTH_READ, libsql_on_batch, ROLE_TABLES},
	    {"/v3-protobuf*", HTTP_GET | HTTP_POST, HTTP_OPEN, AUTH_NONE, libsql_on_protobuf, 0},
	    {"/wal_log.*", HTTP_POST, HTTP_OPEN, AUTH_NONE, libsql_on_sync, 0},
	    {"/proxy.*", HTTP_POST, HTTP_OPEN, AUTH_NONE, libsql_on_sync, 0},
	    {"/export/*", HTTP_GET, HTTP_OPEN, AUTH_NONE, libsql_on_sync, 0},
	    {"/sync/*", HTTP_GET | HTTP_POST, HTTP_OPEN, AUTH_NONE, libsql_on_sync, 0},
	    {"/info", HTTP_GET, HTTP_OPEN, AUTH_NONE, libsql_on_sync_probe, 0},
	    {"/mcp", HTTP_POST, HTTP_TOKEN, AUTH_READ, mcp_on_message, ROLE_TABLES},
	    {"/console*", HTTP_GET | HTTP_HEAD, HTTP_OPEN, AUTH_NONE, console_on_asset, 0},
	    {"/cluster", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, reports_on_request, ROLE_MONITOR},
	    {"/events", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, reports_on_request, ROLE_MONITOR},
	    {"/history", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, reports_on_request, ROLE_MONITOR},
	    {"/slow", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, reports_on_request, 0},
	    {"/archive", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, reports_on_request, ROLE_BACKUP},
	    {"/partitions/*", HTTP_GET, HTTP_TOKEN, AUTH_READ, reports_on_request, 0},
	    {"/backup", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, on_backup, ROLE_BACKUP},
	    {"/backup/cut", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, on_backup_cut, ROLE_BACKUP},
	    {"/db/backup*", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, on_backup, ROLE_BACKUP},
	    {"/dump", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, on_backup, ROLE_BACKUP},
	    {"/db/load*", HTTP_POST, HTTP_TOKEN, AUTH_ADMIN, on_load, 0},
	    {"/boot", HTTP_POST, HTTP_TOKEN, AUTH_ADMIN, on_load, 0},
	    {"/partition", HTTP_POST, HTTP_TOKEN_ALONE, AUTH_ADMIN, frontend_on_step, 0},
	    {"/tokens", HTTP_POST, HTTP_TOKEN, AUTH_ADMIN, token_sync_on_offer, 0},
	    {"/tokens/group", HTTP_POST, HTTP_TOKEN, AUTH_ADMIN, token_group_on_exchange, 0},
	    {"/tokens/*", HTTP_GET, HTTP_TOKEN, AUTH_ADMIN, token_sync_on_state, 0},
	    {"/metrics", HTTP_GET | HTTP_HEAD, HTTP_TOKEN, AUTH_READ, on_metrics, ROLE_MONITOR},
	    {NULL, 0, HTTP_OPEN, AUTH_NONE, NULL, 0},
	};
	static const char *const upload_paths[] = {"/db/load", "/boot", NULL};
	/* The gateway refuses the SQL on such a connection, unless it is urgent. */
	static const char *const spare_paths[] = {"/health", "/ready",     "/master", "/status", "/metrics",     "/cluster",
						  "/query",  "/partition", "/v2",     "/v3",     "/concurrent/", "/parallel/",
						  "/cancel", "/read-committed/", NULL};
	const struct http_uploads uploads = {.paths = upload_paths,
					     .large_path = "/partition",
					     .dir = env->options.id,
					     .bytes_max = env->config.store.transaction_bytes_max,
					     .low_space_bytes = env->config.store.low_space_bytes};
	struct http_options options = {.worker_count = env->config.http.workers,
				       .body_bytes_max = env->config.http.body_bytes_max,
				       .long_paths = "/db/",
				       .websocket_refusal = LIBSQL_NO_WEBSOCKET,
				       .connections_max = env->config.http.connections_max,
				       .address_connections_max = env->config.http.address_connections_max,
				       .spare_paths = spare_paths,
				       .requests_bytes_max = env->config.http.requests_bytes_max,
				       .request_timeout_ms = env->config.http.request_timeout_ms,
				       .idle_timeout_ms = env->config.http.idle_timeout_ms,
				       .uploads = uploads,
				       .refusal = frontend_hrana_refusal_hook(),
				       .cors = &env->config.http.cors,
				       .tls = env->tls,
				       .closes = &env->host_drains,
				       .name = env->options.id,
				       .cluster_id = env->config.cluster_id,
				       .auth = tokens_auth(env->tokens),
				       .audit = &env->audit,
				       .routes = routes,
				       .home_path = CONSOLE_PATH,
				       .arg = env,
				       .worker_start = worker_start,
				       .worker_stop = worker_stop};

	textfile_read_start(options.restored_from, sizeof(options.restored_from), RESTORED_FROM_PATH);
	return http_server_create(out, &options, em);
}
