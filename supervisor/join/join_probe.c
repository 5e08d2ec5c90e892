/* join_probe.c - see join_probe.h. */
#include "supervisor/join/join_probe.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/config/bind.h"
#include "supervisor/join/join_request.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/host_link.h"
#include "supervisor/net/outdated.h"

#define CALL_TIMEOUT_MS 1500u
#define RETRY_MS        200

struct named_hosts {
	char own[MEMBERS_HOST_MAX];
	unsigned count;
	struct members_entry at[MEMBERS_MAX]; /* host and endpoint_port */
	unsigned unresolved;                  /* further names, which have no address at the moment */
};

static enum db_err read_hosts(struct named_hosts *h, const char *endpoints, const struct cluster_config *config,
			      struct errmsg *em)
{
	char endpoint[CONFIG_REMOTE_ADDRESS_MAX], name[ADDRESSES_NAME_MAX];
	enum db_err err = addresses_own_host(h->own, config, em);
	unsigned port;

	h->count = h->unresolved = 0;
	while (err == DB_OK && *endpoints != '\0' && h->count < MEMBERS_MAX) {
		struct members_entry *e = &h->at[h->count];
		size_t len = strcspn(endpoints, ",");

		snprintf(endpoint, sizeof(endpoint), "%.*s", (int)len, endpoints);
		endpoints += len + (endpoints[len] == ',');
		if (addresses_split(endpoint, name, &port, em) != DB_OK)
			return errmsg_context(em, "--join");
		e->endpoint_port = (uint16_t)port;
		if (config->name[0] != '\0' && bind_take_name(e->host, sizeof(e->host), name))
			h->count += !addresses_is_own_endpoint(config, e->host, port); /* its link looks a name up */
		else if (bind_resolve(e->host, name, NULL) != DB_OK)
			h->unresolved++;
		else
			h->count += strcmp(e->host, h->own) != 0;
	}
	return err;
}

/* DB_OK: the host has this key. DB_INVALID: it has another one. DB_TOO_OLD: see wire_check_release(). Any other error:
 * it has not answered. */
static enum db_err try_key(const struct members_entry *to, const struct cluster_config *config, const char *key)
{
	return host_link_call(NULL, config, to, true, key, host_message_new("report"), CALL_TIMEOUT_MS, NULL);
}

/* Even the refusal of a key shows the release. The first host that responds speaks for its cluster. */
static enum db_err check_release(const struct named_hosts *h, const struct cluster_config *config, struct errmsg *em)
{
	for (const struct members_entry *e = h->at; e < h->at + h->count; e++) {
		const enum db_err err = try_key(e, config, "none");

		if (err == DB_TOO_OLD)
			return errmsg_set(em, err, "cannot join: host %s " PEER_TOO_OLD, e->host);
		if (err == DB_INVALID)
			break;
	}
	return DB_OK;
}

enum db_err join_probe_address(const char *endpoints, const struct cluster_config *config, struct errmsg *em)
{
	struct named_hosts h;
	enum db_err err = read_hosts(&h, endpoints, config, em);
	unsigned i;

	for (i = 0; err == DB_OK && i < h.count && config->name[0] == '\0'; i++)
		if (bind_is_loopback(h.own) && !bind_is_loopback(h.at[i].host))
			err =
			    errmsg_set(em, DB_INVALID,
				       "\"bind\" leads to the loopback address %s, at which host %s cannot reach this "
				       "one: give this host's address on their network with --bind",
				       h.own, h.at[i].host);
	return err == DB_OK ? check_release(&h, config, em) : err;
}

/* ---- a member's directory */

struct member {
	const struct cluster_config *config;
	const struct datadir_options *options;
	struct coordinator_state stored;
	struct named_hosts named;
	char key[HOST_KEY_MAX];
};

static enum db_err probe(bool *denied, const struct member *m, const struct members_entry *to, const char *key)
{
	struct json *claim = outdated_claim(m->config, &m->stored.members, m->named.own, to->host, true),
		    *answer = NULL;
	enum db_err err = host_link_call(&answer, m->config, to, true, key, claim, CALL_TIMEOUT_MS, NULL);

	*denied = json_get_bool(answer, "denied");
	json_free(answer);
	return err;
}

/* For a host that has refused our key: it denies our claim, or it knows only the token that the operator has given. */
static bool has_own_cluster(const struct member *m, const struct members_entry *to)
{
	const char *given = getenv("GRIZZLY_TOKEN");
	char key[HOST_KEY_MAX];
	bool denied;
	unsigned i;

	for (i = 0; i < HOST_OUTSIDER_KEYS; i++)
		if (host_link_outsider_key(key, m->config, i) && probe(&denied, m, to, key) != DB_INVALID)
			return denied;
	if (m->options->token_file[0] != '\0' && token_load(key, m->options->token_file, NULL) == DB_OK)
		given = key;
	return given != NULL && given[0] != '\0' && probe(&denied, m, to, given) == DB_OK;
}

static bool all_members_refuse(const struct member *m)
{
	const struct members *members = &m->stored.members;
	uint32_t others = members_first_on_hosts(members, ~members_on_host(members, m->named.own));
	unsigned n;

	for (n = 0; n < MEMBERS_MAX; n++)
		if ((others >> n & 1) != 0 && try_key(&members->entries[n], m->config, m->key) != DB_INVALID)
			return false;
	return true;
}

/* A host that has never had another one may have founded its cluster on an emptied disk, or have an old disk. Unlike a
 * claim (outdated.h), this needs no common token: only a host on standby answers a "report" signed with ours. */
static enum db_err check_all_wait(const struct member *m, struct errmsg *em)
{
	char token[HOST_KEY_MAX];

	if (members_name_hosts(&m->stored.members) || token_load(token, DATADIR_TOKEN, NULL) != DB_OK)
		return DB_OK; /* the supervisor deals with a lost key or token */
	for (const struct members_entry *e = m->named.at; e < m->named.at + m->named.count; e++)
		if (try_key(e, m->config, token) == DB_INVALID)
			return errmsg_set(
			    em, DB_INVALID,
			    "host %s of --join has a cluster already, or waits with another token, so this data "
			    "directory would serve a second cluster. To join that host, use an empty directory. To go "
			    "on "
			    "with this one, stop that host, or leave out --bootstrap and --join",
			    e->host);
	return DB_OK;
}

enum db_err join_probe_cluster(const char *endpoints, const struct cluster_config *config,
			       const struct datadir_options *o, struct errmsg *em)
{
	struct member m = {.config = config, .options = o};
	const struct members_entry *refusing = NULL, *foreign = NULL, *e;
	enum db_err err = coordinator_read(DATADIR_TERM, &m.stored, em);

	if (err == DB_OK)
		err = read_hosts(&m.named, endpoints, config, em);
	if (err != DB_OK)
		return err;
	if (token_load(m.key, DATADIR_HOSTS_KEY, NULL) != DB_OK)
		return check_all_wait(&m, em);
	for (e = m.named.at; e < m.named.at + m.named.count; e++) {
		err = try_key(e, config, m.key);
		if (err == DB_OK)
			return DB_OK;
		if (err == DB_INVALID)
			refusing = e;
		if (err == DB_INVALID && has_own_cluster(&m, e))
			foreign = e;
	}
	if (foreign == NULL && (refusing == NULL || !all_members_refuse(&m)))
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "host %s belongs to another cluster than this data directory, as after a restore or a "
			  "recovery. To join it, use an empty directory. To go on in the old cluster, leave out --join",
			  (foreign != NULL ? foreign : refusing)->host);
}

/* ---- the first host */

/* Only a host on standby answers a "report" that is signed with the token. */
static enum db_err ask_all(bool *is_new, const struct named_hosts *h, const struct cluster_config *config,
			   const char *token, struct errmsg *em)
{
	const char *silent = h->unresolved > 0 ? "a name that has no address" : NULL;
	unsigned i;

	*is_new = true;
	for (i = 0; i < h->count && *is_new; i++) {
		enum db_err err = try_key(&h->at[i], config, token);

		*is_new = err != DB_INVALID;
		if (err != DB_OK)
			silent = h->at[i].host;
	}
	if (!*is_new || silent == NULL)
		return DB_OK;
	return errmsg_set(em, DB_UNAVAILABLE,
			  "--bootstrap makes a new cluster only when all other hosts of --join wait to join it, but "
			  "there is no answer from %s",
			  silent);
}

enum db_err join_probe_bootstrap(bool *is_new, const char *endpoints, const struct cluster_config *config,
				 struct errmsg *em)
{
	uint64_t give_up_ms = clock_mono_ms() + JOIN_PATIENCE_MS;
	char token[HOST_KEY_MAX];
	struct named_hosts h;
	enum db_err err = token_load(token, DATADIR_TOKEN, em);

	while (err == DB_OK && (err = read_hosts(&h, endpoints, config, em)) == DB_OK) {
		if (ask_all(is_new, &h, config, token, em) == DB_OK)
			break;
		if (clock_mono_ms() >= give_up_ms)
			return em->err;
		poll(NULL, 0, RETRY_MS);
	}
	return err;
}
