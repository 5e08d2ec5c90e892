/* placement_report.c - see placement_report.h. */
#include "supervisor/net/placement_report.h"

#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "config.h"

#include "supervisor/datadir/restart_lock.h"
#include "supervisor/net/peers.h"
#include "supervisor/setup/report.h"

void placement_record_add(struct json *object, const struct placement_record *record)
{
	json_add_int(object, "suspension_term", (int64_t)record->suspension.term);
	json_add_int(object, "suspension_master", (int64_t)record->suspension.master);
	json_add_int(object, "backoff_version", (int64_t)record->backoff.version);
	json_add_int(object, "backoff_doublings", (int64_t)record->backoff.doublings);
}

static uint64_t get_count(const struct json *object, const char *key)
{
	return (uint64_t)MAX(json_get_int(object, key), 0);
}

struct placement_record placement_record_get(const struct json *object)
{
	return (struct placement_record){
	    .suspension = {get_count(object, "suspension_term"), get_count(object, "suspension_master")},
	    .backoff = {get_count(object, "backoff_version"), get_count(object, "backoff_doublings")}};
}

/* A sum does not depend on the order, and is 0 for an empty list. It stays small enough for a JSON number. */
static uint64_t hash_list(const struct config_preferred *list)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < list->count; i++)
		sum += XXH3_64bits(list->hosts[i], strlen(list->hosts[i])) >> 20;
	return sum;
}

struct json *placement_report_create(const struct supervisor_env *env, uint64_t now_ms)
{
	struct json *report = json_new_object(), *trips = json_add(report, "trips_ms", json_new_array());
	const unsigned count = cluster_view(env->cluster).node_count;

	for (unsigned n = 0; n < count; n++) {
		uint64_t ms = cluster_node_view(env->cluster, n, now_ms).round_trip_ms;

		json_add_int(trips, NULL, ms == UINT64_MAX ? 0 : (int64_t)MAX(ms, 1));
	}
	json_add_int(report, "list_hash", (int64_t)hash_list(&env->config.preferred));
	json_add_bool(report, "restarting", restart_lock_is_held());
	return report;
}

uint32_t placement_nodes_on(const struct supervisor_env *env, const char *host)
{
	const struct members *members = cluster_members(env->cluster);

	return members_name_hosts(members) || strcmp(host, env->host) == 0 ? members_on_host(members, host) : 0;
}

static void add_broken_link(uint8_t counts[CONFIG_NODES_MAX], uint32_t nodes)
{
	for (; nodes != 0; nodes &= nodes - 1)
		counts[__builtin_ctz(nodes)]++;
}

static void count_broken_links(uint8_t counts[CONFIG_NODES_MAX], const struct supervisor_env *env)
{
	const struct members *members = cluster_members(env->cluster);

	for (uint32_t rest = members_first_on_hosts(members, UINT32_MAX); rest != 0; rest &= rest - 1) {
		const char *host = members->entries[__builtin_ctz(rest)].host;
		const struct json *v = json_first(peers_unreachable(env->peers, host));

		for (; v != NULL && json_key(v) != NULL; v = json_next(v)) {
			if (json_get_bool(v, SETUP_BARS_MASTER))
				add_broken_link(counts, members_on_host(members, json_key(v)));
			if (json_get_bool(v, SETUP_MASTER_NEEDS))
				add_broken_link(counts, members_on_host(members, host));
		}
	}
}

uint32_t placement_cut_off(const struct supervisor_env *env)
{
	uint8_t counts[CONFIG_NODES_MAX] = {0};
	uint32_t nodes = 0;

	count_broken_links(counts, env);
	for (unsigned n = 0; n < CONFIG_NODES_MAX; n++)
		nodes |= (uint32_t)(counts[n] > 0) << n;
	return nodes;
}

/* peer: the supervisor of node n. */
static void survey_peer(struct placement_survey *out, const struct peer_view *peer, unsigned n)
{
	const struct json *trip = json_first(json_get(peer->placement, "trips_ms"));
	const uint64_t list_hash = get_count(peer->placement, "list_hash");

	if (!peer->up)
		return;
	if (peer->placement == NULL || peer->version == NULL || strcmp(peer->version, PACKAGE_VERSION) != 0)
		out->versions_differ = true;
	if (list_hash == out->list_hash)
		out->agreeing |= 1u << n;
	out->is_used |= list_hash != 0;
	out->is_restarting |= json_get_bool(peer->placement, "restarting");
	for (unsigned to = 0; to < CLUSTER_NODES_MAX && trip != NULL; to++, trip = json_next(trip))
		out->trips_ms[n][to] = (uint32_t)json_as_int(trip);
}

static void survey_node(struct placement_survey *out, const struct supervisor_env *env, unsigned n, uint64_t now_ms)
{
	const struct cluster_node_view node = cluster_node_view(env->cluster, n, now_ms);

	if (node.answered && strcmp(node.status.version, PACKAGE_VERSION) != 0)
		out->versions_differ = true;
	if (node.local) {
		out->agreeing |= 1u << n;
	} else {
		const struct peer_view peer = peers_view(env->peers, node.entry.host);

		survey_peer(out, &peer, n);
	}
}

void placement_report_survey(struct placement_survey *out, const struct supervisor_env *env, uint64_t now_ms)
{
	const struct config_preferred *list = &env->config.preferred;

	*out = (struct placement_survey){
	    .list_hash = hash_list(list), .is_used = list->count > 0, .is_restarting = restart_lock_is_held()};
	count_broken_links(out->broken_links, env);
	for (size_t i = 0; i < list->count; i++)
		out->listed |= placement_nodes_on(env, list->hosts[i]);
	for (unsigned n = 0; n < CLUSTER_NODES_MAX; n++)
		if (cluster_node_is_present(env->cluster, n))
			survey_node(out, env, n, now_ms);
}
