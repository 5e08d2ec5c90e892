/* status_hosts.c - see status_hosts.h. */
#include "supervisor/daemon/status_hosts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config.h"

#include "common/file/textfile.h"
#include "engine/query/functions/functions.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/net/peers.h"

/* A master uses 0.9 of its lease, and gets its renewal a round trip late. Longer ones than this leave no margin. */
#define ROUND_TRIP_PERCENT_MAX 42
#define CLOCK_TOLERANCE_MS     3000

static unsigned count_of(uint32_t nodes)
{
	return (unsigned)__builtin_popcount(nodes);
}

static void put_removals(struct buf *out, const struct members *m, uint32_t nodes, unsigned count)
{
	unsigned n;

	for (n = MEMBERS_MAX; n > 0 && count > 0; n--)
		if ((nodes >> (n - 1) & 1) != 0)
			buf_printf(out, "REMOVE REPLICA node%u%s", members_number(m, n - 1), --count > 0 ? ", " : "");
}

void status_hosts_put_risk(struct buf *out, const struct members *m)
{
	uint32_t voters = members_new_set(m), most = 0;
	unsigned n, hosts = count_of(members_first_on_hosts(m, voters)), others, kept;

	for (n = 0; n < MEMBERS_MAX; n++) {
		uint32_t there = members_on_host(m, m->entries[n].host) & voters;

		if (count_of(there) > count_of(most))
			most = there;
	}
	others = count_of(voters & ~most);
	if (!members_name_hosts(m) || others > count_of(most))
		return;
	if (hosts == 2 && others == count_of(most)) {
		buf_puts(out, "with two hosts the death of either stops writes: add a third host");
		return;
	}
	buf_printf(out, "host %s holds %s of the voters (%u of %u), so its death stops writes: ",
		   m->entries[__builtin_ctz(most)].host, others == count_of(most) ? "half" : "a majority",
		   count_of(most), count_of(voters));
	kept = hosts == 1 ? 1 : hosts == 2 ? others : others - 1;
	if (hosts < 3)
		buf_printf(out, "add %s%s", hosts == 1 ? "two more hosts" : "a third host",
			   count_of(most) > kept ? ", then " : "");
	put_removals(out, m, most, count_of(most) - kept);
}

static void put_minority(struct buf *out, const struct supervisor_env *env, uint64_t now_ms)
{
	const struct members *m = cluster_members(env->cluster);
	uint32_t voters = members_new_set(m), away = 0;
	unsigned n, need = count_of(voters) / 2 + 1;
	struct cluster_node_view v;

	for (n = 0; n < MEMBERS_MAX; n++) {
		v = cluster_node_view(env->cluster, n, now_ms);
		if ((voters >> n & 1) != 0 && !v.local && strcmp(v.state, "away") == 0)
			away |= 1u << n;
	}
	if (count_of(voters & ~away) >= need)
		return;
	buf_printf(out, "this host is in a minority: it reaches %u of %u voters, a majority is %u. It waits for",
		   count_of(voters & ~away), count_of(voters), need);
	for (n = 0; n < MEMBERS_MAX; n++)
		if ((away >> n & 1) != 0)
			buf_printf(out, " node%u on %s%s", members_number(m, n), m->entries[n].host,
				   away >> n > 1 ? "," : ".");
	buf_puts(out, " Only if their hosts are gone for good: stop, then grizzly-supervisor recover");
}

static void put_lost_log(struct buf *out)
{
	char text[CLUSTER_TEXT_MAX];

	buf_put(out, text, textfile_read_start(text, sizeof(text), DATADIR_LOG_LOST));
}

/* Returns the code of the problem. */
static const char *put_peer_trouble(struct buf *out, const struct members *m, const char *host,
				    const struct peer_view *peer)
{
	uint32_t there = members_on_host(m, host);

	if (peer->refuses) {
		buf_printf(
		    out,
		    "host %s lacks the cluster's hosts.key. If its data directory was emptied or is an older copy: ",
		    host);
		put_removals(out, m, there, count_of(there));
		buf_puts(out, ", then let it join again. With --peers, an empty host does this by itself");
	} else if (peer->forgot) {
		buf_printf(out, "host %s has emptied or older files of its nodes, and leaves them out: ", host);
		put_removals(out, m, there, count_of(there));
		buf_puts(out,
			 ", then add the host again. With --peers, empty its data directory and restart it instead");
	} else if (!peer->up) {
		buf_printf(out, "the supervisor of host %s is away", host);
		if (peer->search != NULL)
			buf_printf(out, ": %s", peer->search);
		return "host_away";
	}
	return "host_misconfigured";
}

int64_t status_hosts_round_trip_ms(const struct supervisor_env *env, uint64_t now_ms, uint32_t nodes)
{
	struct cluster_node_view v;
	int64_t longest_ms = -1;
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++) {
		if ((nodes >> n & 1) == 0)
			continue;
		v = cluster_node_view(env->cluster, n, now_ms);
		if (v.running && v.round_trip_ms != UINT64_MAX && (int64_t)v.round_trip_ms > longest_ms)
			longest_ms = (int64_t)v.round_trip_ms;
	}
	return longest_ms;
}

/* The round trips between two other hosts count too, for either may become the master. */
static void put_distance(struct buf *out, const struct supervisor_env *env, uint64_t now_ms)
{
	const struct members *m = cluster_members(env->cluster);
	int64_t longest_ms = status_hosts_round_trip_ms(env, now_ms, UINT32_MAX);
	unsigned n;

	for (n = 0; n < MEMBERS_MAX && members_name_hosts(m); n++) {
		int64_t ms = json_get_int(peers_view(env->peers, m->entries[n].host).nodes, STATUS_HOSTS_FARTHEST);

		if (members_present(m->entries[n].state) && ms > longest_ms && ms <= INT32_MAX)
			longest_ms = ms;
	}
	if (longest_ms * 100 <= (int64_t)config_patience_ms(&env->config) * ROUND_TRIP_PERCENT_MAX)
		return;
	buf_printf(out,
		   "round trips between the hosts take up to %" PRId64 " ms, too long for lease_ms %" PRIu64
		   ": a failover may fail. Set lease_ms to %" PRId64
		   " on every host (stop --all, edit cluster.json, start)",
		   longest_ms, env->config.lease_ms, (3 * longest_ms + 499) / 500 * 500);
}

/* Adds text to the list unless it is empty, and empties it. The warnings that have no code yet get this one. */
static void add_warning(struct json *list, struct json *codes, const char *code, struct buf *text)
{
	buf_put(text, "", 1);
	if (text->failed)
		json_add(list, NULL, NULL);
	else if (text->len > 1)
		json_add_string(list, NULL, (const char *)text->data);
	buf_clear(text);
	for (size_t i = json_count(codes); i < json_count(list); i++)
		json_add_string(codes, NULL, code);
}

static struct json *host_to_json(const char *host, const struct peer_view *peer)
{
	struct json *to = json_new_object();

	json_add_string(to, "host", host);
	json_add_string(to, "supervisor", peer->up ? "up" : "away");
	return to;
}

static void add_measurement(struct json *list, const char *host, const char *key, int64_t ms)
{
	struct json *to = json_add(list, NULL, json_new_object());

	json_add_string(to, "host", host);
	json_add_int(to, key, ms);
}

static long long ahead_ms(const struct json *host, const struct json *other)
{
	return json_get_int(host, "clock_offset_ms") - json_get_int(other, "clock_offset_ms");
}

static const struct json *find_reference(const struct json *hosts, const char *own_host)
{
	const struct json *reference = NULL;
	unsigned best = 0;

	for (const struct json *host = json_first(hosts); host != NULL; host = json_next(host)) {
		unsigned score = strcmp(json_get_string(host, "host"), own_host) == 0;

		for (const struct json *other = json_first(hosts); other != NULL; other = json_next(other))
			if (llabs(ahead_ms(host, other)) <= CLOCK_TOLERANCE_MS)
				score += 2;
		if (score > best) {
			reference = host;
			best = score;
		}
	}
	return reference;
}

/* Warns of each host that differs from the clock on which most hosts agree; in a tie, from that of own_host. */
static void warn_of_clocks(struct json *warnings, const struct json *hosts, const char *own_host)
{
	const struct json *reference = find_reference(hosts, own_host);

	for (const struct json *host = json_first(hosts); host != NULL; host = json_next(host)) {
		long long ms = ahead_ms(host, reference);
		char text[256 + 2 * MEMBERS_HOST_MAX];

		if (llabs(ms) <= CLOCK_TOLERANCE_MS)
			continue;
		snprintf(text, sizeof(text),
			 "the clock of host %s is %lld s %s that of host %s: synchronize the clocks. The expiry of "
			 "tokens and certificates, and restore --to-time, depend on them",
			 json_get_string(host, "host"), (llabs(ms) + 500) / 1000, ms > 0 ? "ahead of" : "behind",
			 json_get_string(reference, "host"));
		json_add_string(warnings, NULL, text);
	}
}

void status_hosts_add(struct json *status, struct json *codes, const struct supervisor_env *env, uint64_t now_ms)
{
	const struct members *m = cluster_members(env->cluster);
	const uint32_t first_on_hosts = members_first_on_hosts(m, UINT32_MAX);
	const struct peer_view self = {.up = true};
	struct json *hosts = json_new_array(), *warnings = json_new_array(), *round_trips = json_new_array();
	struct json *clocks = json_new_array();
	struct buf text = {0};
	unsigned n;

	if (members_on_host(m, env->host) == 0)
		buf_puts(&text, "this host has no node in the cluster any more: stop it, or add it with ADD REPLICA");
	else if (peers_is_called(env->peers))
		buf_puts(&text,
			 "another cluster calls this host as its member. If this data directory was emptied or is an "
			 "older copy, stop this host and see `status` on the others; else stop the old hosts");
	add_warning(warnings, codes, "host_misconfigured", &text);
	if (json_count(warnings) == 0)
		put_minority(&text, env, now_ms);
	add_warning(warnings, codes, "no_quorum", &text);
	for (n = 0; n < MEMBERS_MAX; n++) {
		bool own = members_is_on(&m->entries[n], env->host);
		const char *host = own ? env->host : m->entries[n].host;
		const struct peer_view peer = own ? self : peers_view(env->peers, host);
		int64_t round_trip_ms;

		if ((first_on_hosts >> n & 1) == 0)
			continue;
		round_trip_ms = status_hosts_round_trip_ms(env, now_ms, members_on_host(m, host));
		json_add(hosts, NULL, host_to_json(host, &peer));
		if (round_trip_ms >= 0)
			add_measurement(round_trips, host, "round_trip_ms", round_trip_ms);
		if (peer.up)
			add_measurement(clocks, host, "clock_offset_ms", peer.clock_offset_ms);
		add_warning(warnings, codes, put_peer_trouble(&text, m, host, &peer), &text);
		if (peer.version != NULL && strcmp(peer.version, PACKAGE_VERSION) != 0)
			buf_printf(&text, "the supervisor of host %s runs version %.60s", host, peer.version);
		add_warning(warnings, codes, "versions_differ", &text);
		if (peer.libraries != NULL && strcmp(peer.libraries, functions_libraries().text) != 0)
			buf_printf(&text, "libraries differ: host %s has %.100s, and this host has %s", host,
				   peer.libraries, functions_libraries().text);
		else if (peer.architecture != NULL && strcmp(peer.architecture, functions_architecture().text) != 0)
			buf_printf(&text, "architectures differ: host %s has %.60s, and this host has %s", host,
				   peer.architecture, functions_architecture().text);
		add_warning(warnings, codes, "versions_differ", &text);
	}
	warn_of_clocks(warnings, clocks, env->host);
	add_warning(warnings, codes, "clock_skew", &text);
	if (m->awaited > 0)
		buf_printf(&text, "this cluster is new, and serves once all %u hosts of --peers have joined",
			   m->awaited);
	add_warning(warnings, codes, "members_changing", &text);
	put_distance(&text, env, now_ms);
	add_warning(warnings, codes, "host_misconfigured", &text);
	status_hosts_put_risk(&text, m);
	add_warning(warnings, codes, "host_not_redundant", &text);
	put_lost_log(&text);
	add_warning(warnings, codes, "log_lost", &text);
	buf_fini(&text);
	json_add_string(status, "host", env->host);
	json_add(status, "hosts", hosts);
	json_add(status, "round_trips", round_trips);
	json_add(status, "clock_offsets", clocks);
	json_add(status, "warnings", warnings);
}
