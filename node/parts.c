/*
 * parts.c - see parts.h.
 *
 * The order of the start is the order of the members in struct node_env: a part finds there what it uses. The end is
 * not its reverse: what brings work to others ends first.
 */
#include "node/parts.h"

#include <poll.h>
#include <inttypes.h>
#include <unistd.h>

#include "common/archive/marks.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/client/remote_access.h"
#include "common/client/remote_pool.h"
#include "common/file/copy_mark.h"
#include "common/http/sweep.h"
#include "common/sql/library.h"
#include "common/sql/optimizations.h"
#include "common/wire/link.h"
#include "common/wire/mesh.h"
#include "engine/query/functions/guard.h"
#include "engine/query/functions/rowid_counters.h"
#include "gateway/frontend.h"
#include "gateway/live/pieces.h"
#include "node/backup/archiver.h"
#include "node/backup/backup.h"
#include "node/checkpointer.h"
#include "node/control.h"
#include "node/env.h"
#include "node/health/disk_watch.h"
#include "node/health/schema_watch.h"
#include "node/index_scrubber.h"
#include "node/monitoring/reports.h"
#include "node/peer_copies.h"
#include "node/roles.h"
#include "node/routes/readiness.h"
#include "node/routes/routes.h"
#include "node/scrubber.h"
#include "node/settings.h"
#include "node/sinks/sinks.h"
#include "node/sockets.h"
#include "node/token_group.h"
#include "node/token_sync.h"
#include "node/tokens.h"
#include "partition/entry_points.h"
#include "replica/salvage/lost_writes.h"

#define LAST_CLIENTS_MS 100

/* ---- starting */

static bool has_old_log(const struct node_env *env)
{
	return wal_size_bytes(store_wal(env->own.store)) > 3 * env->config.store.segment_size_bytes;
}

static bool has_faulty_sqlite(void)
{
	const char *probe = sql_library_find_fault();

	if (probe != NULL)
		log_warn("SQLite %s gives a wrong result for: %s", sqlite3_libversion(), probe);
	return probe != NULL || !optimizations_can_be_turned_off();
}

static enum db_err start_store(struct node_env *env, struct errmsg *em)
{
	const struct disk_watch_options disk = {.dir = env->options.id,
						.probe_ms = env->config.heartbeat.probe_ms,
						.low_space_bytes = env->config.store.low_space_bytes};
	struct store_status status;
	enum db_err err;

	if (guard_watch_memory() != SQLITE_OK ||
	    double_quotes_watch(&env->double_quotes, env->config.sql.double_quoted_strings) != SQLITE_OK)
		return errmsg_set(em, DB_INVALID, "SQLite is in use already");
	env->double_quotes.on_log = index_scrubber_on_sqlite_log;
	env->double_quotes.arg = env;
	err = store_init_sqlite(em);
	if (err == DB_OK)
		err = sql_library_start(em);
	env->has_faulty_sqlite = err == DB_OK && has_faulty_sqlite();
	if (err == DB_OK)
		err = extensions_open(&env->extensions, &env->config.sql.extensions, em);
	if (err == DB_OK && (env->rowids = rowid_counters_create()) == NULL)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err == DB_OK)
		err = peer_copies_create(&env->copies, env, em);
	if (err == DB_OK)
		err = control_create(&env->control, env, em);
	if (err == DB_OK)
		err = disk_watch_create(&env->disk, &disk, em);
	if (err == DB_OK)
		err = own_store_open(&env->own, env, em);
	if (err == DB_OK)
		err = disk_watch_start(env->disk, has_old_log(env), em);
	if (err == DB_OK)
		err = scrubber_create(&env->scrubber, env, em);
	if (err != DB_OK)
		return err;
	status = store_get_status(env->own.store);
	log_info("opened %s in %" PRIu64 " ms: lsn=%" PRIu64 " term=%" PRIu64 " checkpoint=%" PRIu64 "%s",
		 env->options.id, clock_mono_ms() - env->started_ms, status.tip.lsn, status.tip.term,
		 status.checkpoint_lsn, env->own.standing == STANDING_REBUILD ? " rebuilding" : "");
	return DB_OK;
}

static enum db_err start_role(struct node_env *env, struct errmsg *em)
{
	enum db_err err = lost_writes_create(&env->lost_writes, env->options.id, em);

	env->feed.recovered_term = archive_mark_read(ARCHIVE_MARK_RECOVERED).term;
	if (err == DB_OK)
		err = schema_watch_create(&env->schema, env->own.store, env->extensions, em);
	if (err == DB_OK)
		err = roles_create(&env->roles, env, em);
	return err == DB_OK ? index_scrubber_create(&env->index_scrubber, env, em) : err;
}

static enum db_err check_fence(const struct node_env *env)
{
	const bool may_serve = fence_check(env->frontend, &(struct query_error){0}) == QUERY_OK;

	return fence_state(env->frontend) != NULL ? DB_DIVERGED : may_serve && env->is_original ? DB_OK : DB_BUSY;
}

static enum db_err check_history(void *arg, uint64_t term)
{
	const struct node_env *env = arg;
	enum archiver_history history = archiver_history(env->archiver, term);
	enum query_code fenced = fence_check(env->frontend, &(struct query_error){0});

	if (fenced != QUERY_OK || fence_state(env->frontend) != NULL)
		return fenced == QUERY_REMOTE_ERROR ? DB_CORRUPT : DB_BUSY;
	if (!env->is_original)
		return DB_DIVERGED;
	return history == ARCHIVER_HISTORY_OWN ? DB_OK : history == ARCHIVER_HISTORY_PENDING ? DB_BUSY : DB_CORRUPT;
}

static enum query_code pin_group(void *env, sqlite3 *db, struct feed_group_rows **out, struct query_error *error)
{
	return group_feed_snapshot(((struct node_env *)env)->frontend, db, out, error);
}

static bool confirm_lease(struct roles *r, uint64_t at_us)
{
	if (at_us < roles_get_view(r).lease_until_us)
		return true;
	roles_renew_lease(r);
	return false;
}

static enum db_err start_sinks(struct node_env *env, struct errmsg *em)
{
	const struct sink_node node = {.store = env->own.store,
				       .extensions = env->extensions,
				       .feed = &env->feed,
				       .snapshot_limit_ms = env->config.query.timeout_max_ms,
				       .snapshot_log_bytes = env->config.log.max_bytes / 4,
				       .roles = env->roles,
				       .confirm_lease = confirm_lease,
				       .submit = roles_submit,
				       .check_history = check_history,
				       .pin_group = pin_group,
				       .arg = env};

	env->is_original = copy_mark_check(".", NULL) == DB_OK; /* facts.c looks again, and reports errors */
	return sinks_create(&env->sinks, &node, &env->config, em);
}

static void on_visible(void *arg)
{
	struct node_env *env = arg;

	frontend_on_visible(env->frontend);
	sinks_on_visible(env->sinks);
	checkpointer_on_visible(env->checkpointer);
}

static enum db_err start_gateway(struct node_env *env, struct errmsg *em)
{
	struct frontend_options options = {.store = env->own.store,
					   .role = {env->roles, roles_get_view, roles_submit, roles_abandon_lock,
						    roles_find_write, roles_get_members, roles_renew_lease,
						    roles_is_cut_off, roles_read_committed_members, roles_note_reader},
					   .gate = &env->gate,
					   .auth = tokens_auth(env->tokens),
					   .lost_writes = env->lost_writes,
					   .extensions = env->extensions,
					   .rowids = env->rowids,
					   .config = &env->config,
					   .node_id = env->options.id,
					   .node = env->options.node,
					   .timings = &env->timings,
					   .slow_log = &env->slow_log,
					   .feed = &env->feed,
					   .is_ready = readiness_is_current,
					   .arg = env,
					   .sinks = env->sinks,
					   .describe_sinks = sinks_describe,
					   .share_tokens = token_group_await};
	struct remote_pool_options pool = {.max_connections = env->config.remote.max_connections,
					   .slow_readers_max = settings_slow_client_descriptors(),
					   .own_connections_max = settings_transaction_forwards(env)};
	struct own_listeners listeners;
	enum db_err err = sockets_describe(env, &listeners, em);

	if (err == DB_OK)
		err = remote_access_create(&env->access, &env->config, &listeners, env->options.token_path, em);
	pool.access = env->access;
	if (env->config.lease_ms >
	    1000) /* between regions: TCP and TLS take two round trips, and those fit into a lease */
		pool.connect_timeout_ms = env->config.lease_ms;
	if (err == DB_OK) {
		remote_access_set_tls(env->access, mesh_tls(env->mesh));
		err = remote_pool_create(&env->pool, &pool, em);
	}
	options.access = env->access;
	options.pool = env->pool;
	if (err == DB_OK)
		err = frontend_create(&env->frontend, &options, em);
	if (err == DB_OK)
		store_on_visible(env->own.store, on_visible, env);
	return err == DB_OK ? token_group_create(&env->token_group, env, em) : err;
}

static enum db_err start_http(struct node_env *env, struct errmsg *em)
{
	int own_listener;
	enum db_err err = backups_create(&env->backups, env, em);

	if (err == DB_OK)
		err = archiver_create(&env->archiver, env, check_fence, em);
	if (err == DB_OK)
		err = token_sync_create(&env->token_sync, env, em);
	if (err == DB_OK && (env->feed_pieces = piece_cache_create()) == NULL)
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	if (err == DB_OK)
		err = endpoints_create_server(&env->server, env, em);
	if (err == DB_OK)
		err = reports_create(&env->reports, env, em);
	if (err == DB_OK && env->endpoint_fd >= 0)
		err = http_server_listen(env->server, env->endpoint_fd, false, &env->endpoint_listener, em);
	return err == DB_OK ? http_server_listen(env->server, env->http_fd, true, &own_listener, em) : err;
}

/* Others hear of this node, the supervisor last: what it gets an answer from is there. */
static enum db_err start_links(struct node_env *env, struct errmsg *em)
{
	enum db_err err = checkpointer_create(&env->checkpointer, env, em);

	if (err == DB_OK)
		err = sockets_start_receivers(env, em);
	/* The first master of a new cluster, or of a recovered one: the log knows the members if they were changed. */
	if (err == DB_OK && env->options.term > 0 &&
	    (err = roles_set_term(env->roles, env->options.term, &(struct wire_ask){0}, em)) == DB_OK)
		err = roles_promote(env->roles, env->options.term, NULL, em);
	if (err == DB_OK)
		err = sockets_offer_endpoint(env, em);
	if (err == DB_OK)
		err = control_start(env->control, em);
	if (err == DB_OK)
		tokens_look(env->tokens); /* the command that changed them before had nobody here to tell */
	return err;
}

enum db_err parts_start(struct node_env *env, struct errmsg *em)
{
	static enum db_err (*const steps[])(struct node_env * env, struct errmsg * em) = {
	    sockets_bind_http,      start_store, start_role, start_sinks, start_gateway, start_http,
	    sockets_join_read_port, start_links};
	enum db_err err = DB_OK;
	size_t i;

	for (i = 0; i < sizeof(steps) / sizeof(steps[0]) && err == DB_OK; i++)
		err = steps[i](env, em);
	return err;
}

/* ---- ending */

/* Closing a keep-alive connection can break a request that is on its way. So a replica first serves on for up to
 * wait_ms, with "Connection: close".
 *
 * With several hosts it also takes clients at the endpoint. New connections then wait in the kernel for its next
 * process, and those that were just accepted get wait_ms more to send their request, which may follow a TLS
 * handshake. */
static void leave_clients(struct node_env *env, uint64_t wait_ms)
{
	uint64_t until_ms = clock_mono_ms() + wait_ms;
	struct roles_view view;

	if (env->server == NULL || env->roles == NULL || env->endpoint_fd < 0)
		return;
	atomic_store(&env->host_drains, true);
	do {
		view = roles_get_view(env->roles);
		if (view.role != WIRE_ROLE_REPLICA || !view.ready)
			return;
	} while (http_server_get_counters(env->server).connections_open > 0 && clock_mono_ms() < until_ms &&
		 poll(NULL, 0, 10) == 0);
	if (!roles_serves_endpoint(env->roles, &view))
		return;
	http_server_set_accepting(env->server, env->endpoint_listener, false);
	until_ms = clock_mono_ms() + wait_ms;
	while (http_server_has_new_connections(env->server) && clock_mono_ms() < until_ms)
		poll(NULL, 0, 10);
	poll(NULL, 0, LAST_CLIENTS_MS);
}

void parts_stop(struct node_env *env, bool failed, bool checkpoints, uint64_t grace_ms)
{
	const int fds[] = {env->fdpass_fd, env->http_fd, env->read_fd, env->wake_fd, env->signal_fd};

	sockets_leave_read_port(env);
	control_free(env->control);
	if (!failed) {
		leave_clients(env, grace_ms / 3);
		fence_leave(env->frontend, grace_ms / 3);
	}
	token_group_stop(env->token_group);
	index_scrubber_stop(env->index_scrubber);
	token_sync_stop(env->token_sync);
	sinks_set_term(env->sinks, 0);
	frontend_stop(env->frontend);
	if (failed)
		roles_stop(env->roles);
	if (env->server != NULL)
		http_server_stop(env->server, grace_ms); /* writes under way are still committed and answered */
	if (env->mesh != NULL)
		mesh_unlisten(env->mesh);
	link_pull_free(env->replication);
	link_pull_free(env->acks);
	archiver_stop(env->archiver);
	reports_stop(env->reports);
	frontend_finish(env->frontend);
	roles_stop(env->roles);
	http_server_free(env->server);        /* clients are gone: long queries give up */
	checkpointer_free(env->checkpointer); /* it tells backups and roles which log they can no longer have */
	token_sync_free(env->token_sync);
	reports_free(env->reports);
	backups_free(env->backups);
	frontend_free(env->frontend);
	statement_audit_flush(&env->audit, UINT64_MAX);
	token_group_free(env->token_group);
	piece_cache_free(env->feed_pieces);
	remote_pool_free(env->pool);
	remote_access_free(env->access);
	roles_free(env->roles);
	index_scrubber_free(env->index_scrubber);
	sinks_free(env->sinks);
	lost_writes_free(env->lost_writes);
	schema_watch_free(env->schema);
	archiver_free(env->archiver);
	scrubber_free(env->scrubber);
	if (checkpoints)
		checkpointer_run_at_stop(env);
	peer_copies_free(env->copies);
	own_store_close(&env->own);
	extensions_free(env->extensions);
	rowid_counters_free(env->rowids);
	disk_watch_free(env->disk);
	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	mesh_free(env->mesh);
	tls_server_free(env->tls);
	tokens_free(env->tokens);
}
