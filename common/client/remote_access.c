/*
 * remote_access.c - see remote_access.h.
 *
 * Invariant: a token leaves remote_access_route() only for an address of an entry of remote.nodes, or for a target of
 * own_addresses_find(). Loopback addresses and those of remote.allow get none.
 * remote_access_partition() gives the cluster's own token for the addresses that its holder has put into the catalog.
 */
#include "common/client/remote_access.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/token.h"
#include "common/base/log.h"
#include "common/client/address_pattern.h"
#include "common/client/remote_entries.h"
#include "common/config/bind.h"
#include "common/config/config_show.h"
#include "common/config/term_file.h"

struct known_members {
	pthread_mutex_t mutex;
	struct members members;
};

struct remote_access {
	const struct cluster_config *config;
	const char *own_token_path;
	struct tls_members *tls;
	struct known_members *known;
	struct partition_contacts *contacts;
	struct remote_entries *entries;
	struct own_listeners listeners;
	pthread_mutex_t mutex; /* guards what follows, and the tokens of the entries */
	struct token_cache own_cache;
};

/* ---- tokens */

static enum db_err token_from(struct remote_access *a, struct token_cache *cache, const char *path, const char *address,
			      char token[REMOTE_TOKEN_MAX], struct errmsg *em)
{
	enum db_err err = DB_OK;

	pthread_mutex_lock(&a->mutex);
	if (file_stamp_update(&cache->stamp, path) || cache->token[0] == '\0')
		err = token_load(cache->token, path, em);
	if (err == DB_OK)
		memcpy(token, cache->token, REMOTE_TOKEN_MAX);
	pthread_mutex_unlock(&a->mutex);
	if (err == DB_OK)
		return DB_OK;
	errmsg_context(em, "the token for %s", address);
	return err == DB_INVALID ? DB_IO : err; /* DB_INVALID says "not allowed" here */
}

/* ---- this cluster's own addresses */

void remote_access_set_members(struct remote_access *a, const struct members *members)
{
	pthread_mutex_lock(&a->known->mutex);
	if (members->version != 0 && members->version >= a->known->members.version)
		a->known->members = *members;
	pthread_mutex_unlock(&a->known->mutex);
}

/* The supervisor stores a change of the members before it reports success, whereas a replica's log may lag. */
static void read_stored_members(struct remote_access *a)
{
	struct coordinator_state stored;
	struct errmsg em = {0};

	if (coordinator_read(TERM_FILE_PATH, &stored, &em) == DB_OK)
		remote_access_set_members(a, &stored.members);
	else
		log_debug("federation uses the members that it knew before: %s", em.text);
}

static bool find_own(const struct remote_access *a, const char *address, char target[CONFIG_ADDRESS_MAX])
{
	bool found;

	pthread_mutex_lock(&a->known->mutex);
	found = own_addresses_find(&a->listeners, a->config, &a->known->members, address, target);
	pthread_mutex_unlock(&a->known->mutex);
	return found;
}

/* For an address that is connected to as it is. "localhost" may then lead to another program. */
static bool is_own(const struct remote_access *a, const char *address)
{
	char target[CONFIG_ADDRESS_MAX];

	return find_own(a, address, target) &&
	       (!address_matches("localhost:*", address) || strcmp(config_shown_host(a->config), "localhost") == 0);
}

/* ---- federated requests */

static enum db_err check_allowed(const struct remote_access *a, const char *address, struct errmsg *em)
{
	if (bind_is_loopback_endpoint(address) || remote_entries_allow(a->entries, address))
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "%s: it is neither this cluster's own nor a loopback address, and "
			  "cluster.json names it neither in remote.nodes nor in remote.allow",
			  address);
}

static struct client_tls tls_of_entry(const struct remote_access *a, struct remote_entry *entry)
{
	return (struct client_tls){.on = entry->settings.tls,
				   .ca_file = entry->settings.ca_file[0] != '\0' ? entry->settings.ca_file : NULL,
				   .identity = a->tls,
				   .needs_identity = a->tls != NULL ? &entry->needs_identity : NULL};
}

/* For an address without an entry in remote.nodes. */
static struct client_tls tls_of_address(const struct remote_access *a, const char *address, bool own)
{
	struct client_tls tls = {0};

	if (own || (config_has_tls(a->config) && partition_contacts_has_address(a->contacts, address))) {
		client_tls_own_loaded(&tls, a->config, a->tls);
		tls.cluster_id = own ? tls.cluster_id : NULL;
	}
	return tls;
}

static void follow_entry(const struct remote_access *a, struct remote_route *route)
{
	struct address_rotation *rotation = &route->entry->rotation;

	route->entry_id = route->entry->id;
	route->tls = tls_of_entry(a, route->entry);
	if (rotation->count > 0)
		address_rotation_get(rotation, rotation->current, route->address);
	if (rotation->count > 1) {
		route->rotation = rotation;
		route->spare_addresses = rotation->count - 1;
	}
}

enum db_err remote_access_route(struct remote_access *a, const char *name, struct remote_route *route,
				char token[REMOTE_TOKEN_MAX], struct errmsg *em)
{
	bool own;

	token[0] = '\0';
	snprintf(route->address, sizeof(route->address), "%s", name);
	if (route->tries++ == 0)
		route->entry = remote_entries_find(a->entries, name);
	if (route->entry != NULL) {
		if (config_check_remote_node(&route->entry->settings, em) != DB_OK)
			return DB_INVALID;
		follow_entry(a, route);
		return token_from(a, &route->entry->token, route->entry->settings.token_file, name, token, em);
	}
	read_stored_members(a);
	own = find_own(a, name, route->address);
	route->tls = tls_of_address(a, name, own);
	return own ? token_from(a, &a->own_cache, a->own_token_path, name, token, em) : check_allowed(a, name, em);
}

bool remote_access_has_entry(const struct remote_access *a, const char *name)
{
	return remote_entries_find(a->entries, name) != NULL;
}

/* ---- partitions */

/* The key of an entry with `addresses` is only a name, unless it is one of them. */
static struct remote_entry *find_by_address(const struct remote_access *a, const char *address)
{
	struct remote_entry *entry = remote_entries_find(a->entries, address);

	if (entry != NULL && entry->rotation.count > 0 && !address_rotation_has(&entry->rotation, address))
		return NULL;
	return entry != NULL && config_check_remote_node(&entry->settings, NULL) == DB_OK ? entry : NULL;
}

enum db_err remote_access_check_partition(const struct remote_access *a, const char *address, struct errmsg *em)
{
	return find_by_address(a, address) != NULL || is_own(a, address) ? DB_OK : check_allowed(a, address, em);
}

static bool needs_system_cas(const struct remote_access *a, const char *address)
{
	const struct remote_entry *entry = find_by_address(a, address);

	return entry != NULL && entry->settings.tls && entry->settings.ca_file[0] == '\0';
}

struct partition_contacts *remote_access_contacts(const struct remote_access *a)
{
	return a->contacts;
}

enum db_err remote_access_partition(struct remote_access *a, struct partition_tries *tries,
				    char token[REMOTE_TOKEN_MAX], struct errmsg *em)
{
	const enum db_err err = partition_contacts_choose(a->contacts, tries, token, em);

	if (err != DB_OK)
		return err;
	tries->may_skip_pool &= !needs_system_cas(a, tries->address);
	if (tries->addresses[0] == '\0') /* the only partition of a group has none */
		snprintf(tries->address, sizeof(tries->address), "%s:%u", config_local_host(a->config),
			 a->config->http_port);
	if (tries->has_partition_token)
		return DB_OK;
	return token_from(a, &a->own_cache, a->own_token_path, tries->address, token, em);
}

/* ---- TLS */

void remote_access_set_tls(struct remote_access *a, struct tls_members *tls)
{
	a->tls = tls;
}

void remote_access_tls(const void *access, const char *address, bool member, struct client_tls *tls)
{
	const struct remote_access *a = access;
	struct remote_entry *entry = member ? NULL : find_by_address(a, address);

	*tls = entry != NULL ? tls_of_entry(a, entry) : tls_of_address(a, address, member || is_own(a, address));
}

/* ---- life */

enum db_err remote_access_reload(struct remote_access *a, const struct cluster_config *config, struct errmsg *em)
{
	return remote_entries_set(a->entries, config) ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
}

enum db_err remote_access_create(struct remote_access **out, const struct cluster_config *config,
				 const struct own_listeners *listeners, const char *own_token_path, struct errmsg *em)
{
	struct remote_access *a = calloc(1, sizeof(*a));

	*out = NULL;
	if (a == NULL || (a->known = calloc(1, sizeof(*a->known))) == NULL) {
		free(a);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	a->config = config;
	a->listeners = *listeners;
	a->own_token_path = own_token_path;
	pthread_mutex_init(&a->mutex, NULL);
	pthread_mutex_init(&a->known->mutex, NULL);
	members_init(&a->known->members, config);
	a->contacts = partition_contacts_create();
	a->entries = remote_entries_create();
	if (a->contacts == NULL || a->entries == NULL || !remote_entries_set(a->entries, config)) {
		remote_access_free(a);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	*out = a;
	return DB_OK;
}

void remote_access_free(struct remote_access *a)
{
	if (a == NULL)
		return;
	pthread_mutex_destroy(&a->mutex);
	pthread_mutex_destroy(&a->known->mutex);
	partition_contacts_free(a->contacts);
	free(a->known);
	remote_entries_free(a->entries);
	explicit_bzero(&a->own_cache, sizeof(a->own_cache));
	free(a);
}
