/* join.c - see join.h. */
#include "supervisor/commands/join.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/config/bind.h"
#include "common/file/owner.h"
#include "common/json/json.h"
#include "supervisor/datadir/single_host.h"
#include "supervisor/datadir/term_file.h"
#include "supervisor/etcd/etcd_keys.h"
#include "supervisor/join/join_probe.h"
#include "supervisor/join/join_request.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/peer_list.h"

#define POLL_MS     50
#define PROGRESS_MS 5000u
#define STUCK_MS    60000u /* without a master, or without progress of the new node */

/* ---- before */

static bool has_node_directory(const struct members *m)
{
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if (members_present(m->entries[n].state) && datadir_has_node(members_number(m, n)))
			return true;
	return false;
}

static enum db_err is_needed(bool *needed, const struct cluster_config *config, struct run_options *o,
			     struct errmsg *em)
{
	struct coordinator_state stored;
	char host[MEMBERS_HOST_MAX];
	enum db_err err = coordinator_read(DATADIR_TERM, &stored, em);

	if (err == DB_OK)
		err = addresses_own_host(host, config, em);
	if (err != DB_OK)
		return err;
	if (members_name_hosts(&stored.members)) {
		o->was_removed |= members_on_host(&stored.members, host) == 0 && !has_node_directory(&stored.members);
		*needed = o->was_removed;
		return DB_OK;
	}
	*needed = stored.term == 0 && !datadir_has_nodes();
	if (*needed || o->bootstrap || o->peers != NULL ||
	    access(DATADIR_HOSTS_KEY, F_OK) == 0) /* with the key: it had joined, and was recovered since */
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "the data directory holds a cluster of its own, whose data cannot be merged into another: "
			  "join with an empty directory, or leave out --join and --standby. " SINGLE_HOST_ADVICE);
}

static enum db_err take_token(const struct datadir_options *o, bool has_peers, struct errmsg *em)
{
	const char *preset = getenv("GRIZZLY_TOKEN");

	if (o->token_file[0] != '\0' || (preset != NULL && preset[0] != '\0'))
		return datadir_renew_token(o, em);
	if (access(DATADIR_TOKEN, F_OK) == 0)
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "--token-file is missing: %s",
			  has_peers ? "all hosts of --peers need the same token, from that file or from GRIZZLY_TOKEN"
				    : "a copy of the file \"token\" in a member's data directory");
}

/* Gives *o what this host's entry of --peers implies. */
static enum db_err take_own_entry(struct run_options *o, const struct cluster_config *config, struct errmsg *em)
{
	const char *bind = config->has_bind ? config->bind : "";
	enum db_err err = peer_list_place(o->peers, config->name, bind, config->http_port, em);
	const struct members_entry *own = &o->peers->hosts[o->peers->self];

	if (err != DB_OK)
		return err;
	if (o->config.has_http_port && o->config.http_port != own->endpoint_port)
		return errmsg_set(em, DB_INVALID, "--peers gives this host port %u, but --http-port is %u",
				  own->endpoint_port, o->config.http_port);
	o->config.http_port = own->endpoint_port;
	o->config.has_http_port = true;
	if (config->name[0] == '\0' && bind_is_address(own->host) && (bind[0] == '\0' || strcmp(bind, own->host) == 0))
		o->config.bind = own->host;
	else
		o->config.name = own->host;
	return DB_OK;
}

static enum db_err prepare_peers(struct cluster_config *config, struct run_options *o, struct errmsg *em)
{
	enum db_err err = take_own_entry(o, config, em);
	unsigned port = o->config.http_port, node;

	if (err == DB_OK)
		err = datadir_own_config(config, &o->config, em);
	if (err == DB_OK && config->http_port != port)
		return errmsg_set(em, DB_INVALID, "--peers gives this host port %u, but the setting http_port is %u",
				  port, config->http_port);
	if (err == DB_OK && o->was_removed && o->peers->count == 1)
		return errmsg_set(em, DB_INVALID,
				  "this host was removed from its cluster, and --peers lists no other host: list the "
				  "members, or empty the data directory for a new cluster");
	while (err == DB_OK && o->was_removed && (node = datadir_next_node(0, "")) != 0)
		err = datadir_retire(node, em);
	o->founds = o->peers->count == 1;
	return err;
}

/* A cloned disk has its original's name and keys, so the cluster would take it for that host at a new address. */
static enum db_err check_not_cloned(const struct peer_list *peers, const struct cluster_config *config,
				    struct errmsg *em)
{
	struct peer_list l = *peers;

	if (!members_host_is_name(config->name) || peer_list_place(&l, "", "", config->http_port, NULL) != DB_OK ||
	    !members_host_is_name(l.hosts[l.self].host) || strcmp(l.hosts[l.self].host, config->name) == 0)
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "the data directory belongs to host %.150s, but --peers lists this machine as %.150s. If the "
			  "directory is a copy, empty it. If that host has moved here, give its name with --name",
			  config->name, l.hosts[l.self].host);
}

/* Such a cluster would look healthy, with three nodes by default, but not survive the loss of this host. */
enum db_err join_check_reach(const struct cluster_config *config, const struct peer_list *peers, struct errmsg *em)
{
	if (peers == NULL || !peer_list_is_out_of_reach(peers, config->name, config->bind) || !single_host_is_here())
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "the data directory holds a single-host cluster on a loopback address, such as the package "
			  "starts by itself, which the hosts of --peers cannot reach. To go on alone, start it without "
			  "--peers. " SINGLE_HOST_ADVICE);
}

enum db_err join_prepare(bool *needed, struct cluster_config *config, struct run_options *o, struct errmsg *em)
{
	bool names_hosts = o->join != NULL && strcmp(o->join, "etcd") != 0;
	enum db_err err = datadir_own_config(config, &o->config, em);

	if (err == DB_OK)
		err = is_needed(needed, config, o, em);
	if (err == DB_OK && names_hosts)
		err = *needed ? join_probe_address(o->join, config, em)
			      : join_probe_cluster(o->join, config, &o->config, em);
	if (err == DB_OK && !*needed && o->peers != NULL && o->config.name == NULL)
		err = check_not_cloned(o->peers, config, em);
	if (err == DB_OK && *needed && o->peers != NULL)
		err = prepare_peers(config, o, em);
	if (err != DB_OK || !*needed || o->founds)
		return err;
	err = config_check_exposure(config, DATADIR_CONFIG, em);
	if (err == DB_OK)
		err = take_token(&o->config, o->peers != NULL, em);
	return err == DB_OK ? owner_become(DATADIR_ROSTER, em) : err;
}

/* Waits for a first host to appear: all hosts may be started at once. */
static enum db_err find_in_etcd(struct buf *out, const struct cluster_config *config, struct errmsg *em)
{
	uint64_t give_up_ms = clock_mono_ms() + JOIN_PATIENCE_MS;
	struct etcd_client *client = NULL;
	enum db_err err = etcd_client_create(&client, config, em);

	if (err != DB_OK)
		return err;
	while ((err = etcd_find_hosts(client, config, out, em)) != DB_OK && err != DB_INVALID &&
	       clock_mono_ms() < give_up_ms)
		poll(NULL, 0, ETCD_RENEW_MS);
	etcd_client_free(client);
	return err;
}

enum db_err join_find_endpoints(struct buf *out, const char *join, const struct cluster_config *config,
				struct errmsg *em)
{
	if (strcmp(join, "etcd") != 0) {
		buf_put(out, join, strlen(join) + 1);
		return out->failed ? errmsg_set(em, DB_NOMEM, "out of memory") : DB_OK;
	}
	if (config->coordinator.etcd.count == 0)
		return errmsg_set(em, DB_INVALID, "--join etcd needs coordinator.etcd in the file of --config");
	return find_in_etcd(out, config, em);
}

/* ---- after */

/* DB_OK: it is a member. DB_BUSY: it is on its way. DB_UNAVAILABLE: it makes no progress. DB_NOTFOUND: it was given up.
 * em has a sentence in each case. */
static enum db_err judge_status(const struct json *status, struct errmsg *em)
{
	const struct json *node = json_first(json_get(status, "nodes"));
	const char *reason = json_get_string(status, "reason"), *id;

	while (node != NULL && (!json_string_is(node, "host", json_get_string(status, "host")) ||
				json_string_is(node, "member", "removed")))
		node = json_next(node);
	id = json_get_string(node, "id");
	if (id == NULL && !json_get_bool(status, "standby"))
		return errmsg_set(em, DB_NOTFOUND,
				  "this host's node was removed, or could not be added (see %s): stop this host, then "
				  "join again",
				  DATADIR_LOG);
	if (json_string_is(node, "member", "voter") || json_string_is(node, "member", "readonly")) {
		snprintf(em->text, sizeof(em->text), "this host is in the cluster with %s", id);
		return DB_OK;
	}
	if (reason != NULL)
		return errmsg_set(em, DB_UNAVAILABLE, "no master: %s", reason);
	if (json_string_is(node, "state", "up") || json_string_is(node, "state", "starting") ||
	    json_type_of(json_get(node, "catch_up")) == JSON_OBJECT)
		return errmsg_set(em, DB_BUSY, "%s catches up", id);
	if (json_string_is(node, "state", "catching-up"))
		return errmsg_set(em, DB_UNAVAILABLE,
				  "%s gets nothing from the master: are its ports open to the other hosts?", id);
	return errmsg_set(em, DB_UNAVAILABLE, "%s is not up, see log/%s.log", id, id);
}

static enum db_err look(struct errmsg *em)
{
	struct json *status;
	enum db_err err = command_ask(STATUS_REQUEST, &status, em);

	if (err == DB_OK)
		err = judge_status(status, em);
	else if (datadir_lock_holder() == 0)
		err = errmsg_set(em, DB_NOTFOUND, "the supervisor has ended, see %s", DATADIR_LOG);
	json_free(status);
	return err;
}

enum exit_code join_await_vote(const char *data_dir)
{
	uint64_t moved_ms = clock_mono_ms(), told_ms = moved_ms;
	struct errmsg em = {0};
	enum db_err err;

	while ((err = look(&em)) != DB_OK) {
		uint64_t now_ms = clock_mono_ms();

		if (err == DB_BUSY)
			moved_ms = now_ms;
		if (err == DB_NOTFOUND || now_ms - moved_ms >= STUCK_MS)
			return command_error(EXIT_FAILED, "\"%s\" has not joined: %s", data_dir, em.text);
		if (now_ms - told_ms >= PROGRESS_MS) {
			fprintf(stderr, "joining: %s\n", em.text);
			told_ms = now_ms;
		}
		poll(NULL, 0, POLL_MS);
	}
	printf("%s\n", em.text);
	return EXIT_OK;
}
