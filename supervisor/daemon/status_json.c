/* status_json.c - see status_json.h. */
#include "supervisor/daemon/status_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <sys/stat.h>

#include "config.h"

#include "common/api/node_facts.h"
#include "common/api/problems.h"
#include "common/archive/round_state.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/config/seats.h"
#include "engine/query/crash_list.h"
#include "engine/query/diagnostics/explain.h"
#include "common/wire/link.h"
#include "common/wire/drain_mark.h"
#include "supervisor/datadir/salvage_list.h"
#include "supervisor/daemon/placement_io.h"
#include "supervisor/daemon/status_hosts.h"
#include "supervisor/net/peers.h"

static void add_number(struct json *to, const char *key, uint64_t v)
{
	json_add_int(to, key, v > INT64_MAX ? INT64_MAX : (int64_t)v); /* a node may send any number */
}

static void add_known(struct json *to, const char *key, bool known, uint64_t v)
{
	if (known)
		add_number(to, key, v);
	else
		json_add_null(to, key);
}

static void add_text(struct json *to, const char *key, const char *text)
{
	json_add_string(to, key, text[0] == '\0' ? NULL : text);
}

/* The change files that a node left; null when they cannot be listed. */
static void add_salvage(struct json *to, unsigned number)
{
	struct json *files = json_new_array();

	if (salvage_list(files, number, NULL) == DB_OK) {
		struct json *paths = json_add(to, "salvage", json_new_array());

		for (const struct json *file = json_first(files); file != NULL; file = json_next(file))
			json_add_string(paths, NULL, json_get_string(file, "changes"));
	} else {
		json_add_null(to, "salvage");
	}
	json_free(files);
}

/* How far a replica has caught up; null: it has. */
static void add_catch_up(struct json *to, const struct wire_catch_up *c)
{
	bool pages = c->by == WIRE_CATCH_UP_SNAPSHOT;
	uint64_t unit = pages ? WAL_PAGE_SIZE : 1;
	struct json *v;

	if (c->by == WIRE_CATCH_UP_NONE) {
		json_add_null(to, "catch_up");
		return;
	}
	v = json_add(to, "catch_up", json_new_object());
	json_add_string(v, "by", pages ? "snapshot" : "log");
	add_number(v, pages ? "done_bytes" : "done_lsn", c->done * unit);
	add_number(v, pages ? "total_bytes" : "total_lsn", c->total * unit);
	add_known(v, "left_ms", c->left_ms != UINT64_MAX, c->left_ms);
}

/* What the node's heartbeat says of its catching up, its disk and its log's thread; how its last process ended. */
static void add_disk(struct json *to, const struct cluster_node_view *v)
{
	static const struct wire_catch_up none = {.by = WIRE_CATCH_UP_NONE};
	const struct wire_node_status *s = &v->status;

	add_catch_up(to, v->answered ? &s->catch_up : &none);
	add_known(to, "disk_age_ms", v->answered, s->disk_age_ms);
	add_known(to, "disk_busy_ms", v->answered, s->disk_busy_ms);
	add_known(to, "stuck_ms", v->answered, s->stuck_ms);
	add_known(to, "disk_free_bytes", v->answered && s->disk_free_bytes != UINT64_MAX, s->disk_free_bytes);
	json_add_bool(to, "low_space", s->low_space);
	if (v->running && s->lacks_space)
		json_add_bool(to, "lacks_space", true);
	add_text(to, "unfit", v->running ? s->unfit : "");
	add_text(to, "archive_error", v->running ? s->archive.error : "");
	if (v->running && s->archive.hole_lsn > 0)
		add_number(to, "hole_before_lsn", s->archive.hole_lsn);
	add_text(to, "last_end", v->ended);
	add_text(to, "version", v->answered ? s->version : "");
}

static void add_link(struct json *to, const char *key, bool exists, bool by_libnng)
{
	json_add_string(to, key, exists ? link_kind_name(by_libnng ? LINK_LIBNNG : LINK_OWN) : NULL);
}

/* The kind of the node's end of each link; heartbeats are this supervisor's. */
static void add_links(struct json *to, const struct cluster_node_view *v)
{
	const struct wire_node_status *s = &v->status;
	bool answers = v->answered && v->running;
	bool follows = answers && s->role == WIRE_ROLE_REPLICA && (s->ready || s->catch_up.by != WIRE_CATCH_UP_NONE);
	struct json *links = json_add(to, "links", json_new_object());

	add_link(links, "records", follows, s->records_by_libnng);
	add_link(links, "acks", follows, false);
	add_link(links, "heartbeats", answers, v->local && s->control_by_libnng);
}

/* The two addresses of a member. */
static void add_addresses(struct json *to, const struct cluster_node_view *v, const struct cluster_config *config,
			  const char *http_key)
{
	char http[CONFIG_ADDRESS_MAX];
	char replication[CONFIG_ADDRESS_MAX];

	members_address(&v->entry, config, CONFIG_HTTP, http);
	members_address(&v->entry, config, CONFIG_REPLICATION, replication);
	json_add_string(to, http_key, http);
	json_add_string(to, "replication", replication);
}

/* Fills *v. For a node of another host returns what its supervisor reports of it; NULL: nothing. */
static const struct json *look_at(struct cluster_node_view *v, const struct supervisor_env *env, uint64_t now_ms,
				  unsigned n)
{
	const struct json *told;
	const char *state;

	*v = cluster_node_view(env->cluster, n, now_ms);
	if (v->local)
		return NULL;
	told = json_get(peers_view(env->peers, v->entry.host).nodes, seats_id(cluster_number(env->cluster, n)).text);
	state = json_get_string(told, "state");
	v->restarts = (uint64_t)json_get_int(told, "restarts");
	snprintf(v->ended, sizeof(v->ended), "%s", json_get_string_or(told, "last_end", ""));
	/* Its supervisor knows why it does not answer. */
	if (strcmp(v->state, "away") == 0 && state != NULL && strcmp(state, "up") != 0 &&
	    strcmp(state, "catching-up") != 0) {
		v->state = state;
		snprintf(v->reason, sizeof(v->reason), "%s", json_get_string_or(told, "reason", ""));
	}
	return told;
}

static void copy_facts(struct json *to, const struct json *from)
{
	for (enum node_fact fact = 0; fact < FACT_COUNT; fact++) {
		const char *key = fact_key(fact);

		if (json_get(from, key) != NULL && json_get(to, key) == NULL)
			json_add(to, key, json_copy(json_get(from, key)));
	}
}

/* Adds the state of the backups and the node's facts (node/monitoring/facts.h). Only its own host has them. */
static void add_own_facts(struct json *to, const struct cluster_node_view *v, const struct cluster_config *config)
{
	struct json *facts = NULL;
	struct round_state last;
	struct stat st;
	char path[64];

	if (v->status.role == WIRE_ROLE_MASTER && config->archive.url[0] != '\0' && round_state_read(&last)) {
		add_known(to, fact_key(FACT_BACKUP_LSN), last.backup_us > 0, last.lsn);
		add_known(to, fact_key(FACT_BACKUP_AGE_S), last.backup_us > 0, round_state_age_s(last.backup_us));
		add_text(to, fact_key(FACT_BACKUP_ERROR), last.error);
	}
	snprintf(path, sizeof(path), NODE_FACTS_PATH, json_get_string_or(to, "id", ""));
	if (json_load(&facts, path, NULL) == DB_OK && json_get_int(facts, "pid") == (int64_t)v->status.pid)
		copy_facts(to, facts);
	else if (v->answered && stat(path, &st) == 0 && st.st_size == 0)
		json_add_bool(to, fact_key(FACT_FACTS_MISSING), true);
	json_free(facts);
}

static struct json *node_to_json(const struct supervisor_env *env, uint64_t now_ms, unsigned n)
{
	struct json *to = json_new_object();
	struct cluster_node_view v;
	const struct json *told = look_at(&v, env, now_ms, n);
	pid_t pid = v.local || strcmp(v.state, "away") == 0 ? 0 : (pid_t)json_get_int(told, "pid");
	char checksum[17];

	if (v.local && env->processes[n].pidfd >= 0)
		pid = env->processes[n].pid;
	if (!v.local && v.keeps_up)
		pid = (pid_t)v.status.pid;
	snprintf(checksum, sizeof(checksum), "%016" PRIx64, v.status.db_checksum);
	json_add_string(to, "id", seats_id(cluster_number(env->cluster, n)).text);
	json_add_string(to, "role", v.role);
	json_add_string(to, "state", v.state);
	add_known(to, "pid", pid > 0, (uint64_t)pid);
	add_addresses(to, &v, &env->config, "http");
	add_known(to, "term", v.answered, v.status.promised_term);
	add_known(to, "durable_lsn", v.answered, v.status.durable_lsn);
	add_known(to, "applied_lsn", v.answered, v.status.applied_lsn);
	add_known(to, "committed_lsn", v.answered, v.status.committed_lsn);
	add_known(to, "lag_ms", v.answered, v.status.lag_ms);
	add_known(to, "heartbeat_age_ms", v.answered, now_ms - v.heard_ms);
	add_number(to, "restarts", v.restarts);
	json_add_string(to, "db_checksum", v.answered ? checksum : NULL);
	json_add_bool(to, "draining", v.status.draining);
	json_add_bool(to, "keeps_up", v.keeps_up);
	json_add_bool(to, "voting", v.voting);
	json_add_string(to, "member", members_state_name(v.membership));
	add_text(to, "reason", v.reason);
	if (json_get(told, "salvage") != NULL)
		json_add(to, "salvage", json_copy(json_get(told, "salvage")));
	else
		add_salvage(to, cluster_number(env->cluster, n));
	add_disk(to, &v);
	add_links(to, &v);
	if (v.running && v.local)
		add_own_facts(to, &v, &env->config);
	else if (v.running)
		copy_facts(to, told);
	json_add_string(to, "host", v.local ? env->host : v.entry.host);
	return to;
}

static void add_log(struct json *to, const struct cluster_config *config)
{
	struct json *log = json_add(to, "log", json_new_object());

	add_number(log, "keep_bytes", config->log.keep_bytes);
	add_number(log, "max_bytes", config->log.max_bytes);
	add_text(to, "archive", config_archive_place(config));
}

/* Lists the seats in the order of their nodes' numbers. */
static void sort_seats(unsigned seats[CLUSTER_NODES_MAX], const struct cluster *c)
{
	unsigned n, i;

	for (n = 0; n < CLUSTER_NODES_MAX; n++) {
		for (i = n; i > 0 && cluster_number(c, seats[i - 1]) > cluster_number(c, n); i--)
			seats[i] = seats[i - 1];
		seats[i] = n;
	}
}

static void add_nodes(struct json *to, const struct supervisor_env *env, uint64_t now_ms)
{
	struct json *nodes = json_add(to, "nodes", json_new_array());
	unsigned seats[CLUSTER_NODES_MAX], i;

	sort_seats(seats, env->cluster);
	for (i = 0; i < CLUSTER_NODES_MAX; i++)
		if (cluster_node_is_present(env->cluster, seats[i]))
			json_add(nodes, NULL, node_to_json(env, now_ms, seats[i]));
}

struct json *status_json_own_nodes(const struct supervisor_env *env, uint64_t now_ms)
{
	uint32_t own = members_on_host(cluster_members(env->cluster), env->host);
	struct json *nodes = json_new_object();
	unsigned i;

	for (i = 0; i < CLUSTER_NODES_MAX; i++) {
		if ((own >> i & 1) != 0)
			json_add(nodes, seats_id(cluster_number(env->cluster, i)).text, node_to_json(env, now_ms, i));
	}
	json_add_int(nodes, STATUS_HOSTS_FARTHEST, status_hosts_round_trip_ms(env, now_ms, UINT32_MAX));
	return nodes;
}

static void add_cluster(struct json *to, const struct cluster *c, const struct cluster_config *config, uint64_t now_ms)
{
	const struct cluster_view v = cluster_view(c);
	char endpoint[CONFIG_ADDRESS_MAX];
	char reason[CLUSTER_REASON_MAX];

	cluster_reason(c, now_ms, reason, sizeof(reason));
	config_host_address(config_shown_host(config), config->http_port, endpoint);
	json_add_string(to, "cluster", hex_id(config->cluster_id).text);
	add_number(to, "term", v.term);
	if (v.master == CLUSTER_NOBODY)
		json_add_null(to, "master");
	else
		json_add_string(to, "master", seats_id(cluster_number(c, v.master)).text);
	json_add_string(to, "endpoint", endpoint);
	add_number(to, "failovers", v.failovers);
	json_add_int(to, "supervisor_pid", getpid());
	json_add_bool(to, "switchover", v.switching);
	json_add_bool(to, "stopping", v.stopping || drain_mark_exists());
	add_text(to, "reason", reason);
	add_text(to, "change", v.change);
	if (cluster_stall(c, now_ms, reason, sizeof(reason)))
		json_add_string(to, "write_stalled", reason);
	add_log(to, config);
}

/* The statements that crashed a node and are refused since, without their values. */
static void add_refused(struct json *to)
{
	struct crash_list_entry *entries = malloc(CRASH_LIST_MAX * sizeof(*entries));
	size_t count = entries == NULL ? 0 : crash_list_read(entries), i;
	struct json *list = json_add(to, "refused_statements", json_new_array()), *entry;

	for (i = 0; i < count; i++) {
		struct query_statement statement = {.sql = entries[i].sql, .sql_len = strlen(entries[i].sql)};
		const struct query_request request = {.statements = &statement, .statement_count = 1};
		struct buf shape = {0};

		query_put_shape(&shape, &request, sizeof(entries[i].sql));
		buf_put(&shape, "", 1);
		entry = json_add(list, NULL, json_new_object());
		json_add_string(entry, "crashed", entries[i].node);
		add_number(entry, "left_ms", entries[i].left_ms);
		json_add_string(entry, "sql", shape.failed ? NULL : (const char *)shape.data);
		buf_fini(&shape);
	}
	free(entries);
}

struct json *status_json_create(const struct supervisor_env *env, uint64_t now_ms)
{
	struct json *v = json_new_object(), *warning_codes = json_new_array();

	add_cluster(v, env->cluster, &env->config, now_ms);
	add_nodes(v, env, now_ms);
	status_hosts_add(v, warning_codes, env, now_ms);
	status_setup_add(v, warning_codes, env);
	json_add_string(v, "version", PACKAGE_VERSION);
	add_number(v, "uptime_ms", now_ms - env->started_ms);
	add_refused(v);
	placement_add_status(v, env, now_ms);
	problems_add(v, warning_codes, env->config.durability == DURABILITY_ASYNC, clock_wall_us());
	json_free(warning_codes);
	return v;
}

/* ---- the members */

static struct json *replica_to_json(const struct cluster_node_view *v, const struct supervisor_env *env, unsigned n)
{
	struct json *to = json_new_object();

	json_add_string(to, "id", seats_id(cluster_number(env->cluster, n)).text);
	add_addresses(to, v, &env->config, "address");
	json_add_string(to, "role", v->role);
	json_add_bool(to, "voting", v->voting);
	json_add_string(to, "member", members_state_name(v->membership));
	json_add_string(to, "state", v->state);
	add_known(to, "durable_lsn", v->answered, v->status.durable_lsn);
	add_known(to, "applied_lsn", v->answered, v->status.applied_lsn);
	add_known(to, "lag_ms", v->answered, v->status.lag_ms);
	json_add_string(to, "host", v->local ? env->host : v->entry.host);
	return to;
}

struct json *status_json_replicas(const struct supervisor_env *env, uint64_t now_ms)
{
	struct json *v = json_new_object(), *list = json_new_array();
	struct cluster_node_view node;
	const struct cluster_view view = cluster_view(env->cluster);
	unsigned seats[CLUSTER_NODES_MAX], i;

	sort_seats(seats, env->cluster);
	for (i = 0; i < CLUSTER_NODES_MAX; i++) {
		look_at(&node, env, now_ms, seats[i]);
		if (seats[i] < view.node_count && members_present(node.membership))
			json_add(list, NULL, replica_to_json(&node, env, seats[i]));
	}
	json_add_string(v, "status", "ok");
	add_text(v, "change", view.change);
	add_number(v, "version", cluster_members(env->cluster)->version);
	json_add(v, "replicas", list);
	return v;
}
