/*
 * remote_access.c - see remote_access.h. Tables made at the start and a cache of token files behind a mutex.
 *
 * Invariant: a token leaves remote_access_token() only for an address that an entry of remote.nodes covers, or that is
 * one of this cluster's own as the configuration or the members spell it. Loopback and remote.allow open the door and give no key.
 * remote_access_partition() gives the cluster's own token for the addresses that an admin has put into the catalog.
 */
#include "common/client/remote_access.h"

#include <arpa/inet.h>
#include <fnmatch.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/token.h"
#include "common/auth/token_exposure.h"
#include "common/base/clock.h"
#include "common/file/stamp.h"

/* A token file's content as it was when last looked at. */
struct token_cache {
	struct file_stamp stamp;
	char token[REMOTE_TOKEN_MAX]; /* "": nothing is cached */
};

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
	pthread_mutex_t mutex; /* guards what follows */
	struct token_cache cache[CONFIG_REMOTE_NODES_MAX];
	struct token_cache own_cache;
	uint64_t own_checked_ms; /* when a request to a partition last compared own_cache with its file */
	size_t own_count;
	char own[][CONFIG_ADDRESS_MAX]; /* the endpoint and the members; constant */
};

/* ---- addresses and patterns */

/* Fills host, NUL-terminated and without []; *port is inside address. False: it is not host:port. */
static bool split(const char *address, char host[CONFIG_REMOTE_ADDRESS_MAX], const char **port)
{
	const char *colon = strrchr(address, ':');
	size_t len = colon != NULL ? (size_t)(colon - address) : 0;

	if (len == 0 || len >= CONFIG_REMOTE_ADDRESS_MAX)
		return false;
	memcpy(host, address, len);
	host[len] = '\0';
	*port = colon + 1;
	if (host[0] == '[' && host[len - 1] == ']') {
		memmove(host, host + 1, len - 2);
		host[len - 2] = '\0';
	}
	return true;
}

static bool is_ip(int family, const char *host)
{
	return inet_pton(family, host, &(struct in6_addr){0}) == 1;
}

/* Two spellings of an IPv6 address are one address; anything else is its text. */
static bool same_host(const char *a, const char *b)
{
	struct in6_addr in_a, in_b;

	if (inet_pton(AF_INET6, a, &in_a) == 1 && inet_pton(AF_INET6, b, &in_b) == 1)
		return memcmp(&in_a, &in_b, sizeof(in_a)) == 0;
	return strcmp(a, b) == 0;
}

bool remote_access_matches(const char *pattern, const char *address)
{
	char pattern_host[CONFIG_REMOTE_ADDRESS_MAX], host[CONFIG_REMOTE_ADDRESS_MAX];
	const char *pattern_port, *port;

	if (!split(pattern, pattern_host, &pattern_port) || !split(address, host, &port))
		return false;
	if (strcmp(pattern_port, "*") != 0 && strtoul(pattern_port, NULL, 10) != strtoul(port, NULL, 10))
		return false;
	if (strchr(pattern_host, '*') == NULL)
		return same_host(pattern_host, host);
	/* What reads as part of an IP address covers no name: names can be registered to fit. */
	if (strcmp(pattern_host, "*") != 0) {
		if (strspn(pattern_host, "0123456789.*") == strlen(pattern_host) && !is_ip(AF_INET, host))
			return false;
		if (strchr(pattern_host, ':') != NULL && !is_ip(AF_INET6, host))
			return false;
	}
	/* No host has fnmatch()'s other special characters. */
	return strpbrk(pattern_host, "[?\\") == NULL && fnmatch(pattern_host, host, 0) == 0;
}

static bool is_loopback(const char *address)
{
	char host[CONFIG_REMOTE_ADDRESS_MAX];
	struct in6_addr six;
	struct in_addr four;
	const char *port;

	if (!split(address, host, &port))
		return false;
	if (inet_pton(AF_INET, host, &four) == 1)
		return (ntohl(four.s_addr) >> 24) == 127;
	if (inet_pton(AF_INET6, host, &six) == 1)
		return IN6_IS_ADDR_LOOPBACK(&six);
	return strcmp(host, "localhost") == 0;
}

/* ---- tokens */

static enum db_err token_from(struct remote_access *a, struct token_cache *cache, const char *path, const char *address,
			      char token[REMOTE_TOKEN_MAX], struct errmsg *em)
{
	enum db_err err = DB_OK;
	char *loaded;

	pthread_mutex_lock(&a->mutex);
	if (file_stamp_update(&cache->stamp, path) || cache->token[0] == '\0') {
		err = token_load(&loaded, path, em);
		snprintf(cache->token, sizeof(cache->token), "%s", err == DB_OK ? loaded : "");
		free(loaded);
	}
	if (err == DB_OK)
		memcpy(token, cache->token, REMOTE_TOKEN_MAX);
	pthread_mutex_unlock(&a->mutex);
	if (err == DB_OK)
		return DB_OK;
	errmsg_context(em, "the token for %s", address);
	return err == DB_INVALID ? DB_IO : err; /* DB_INVALID says "not allowed" here */
}

/* The entry of remote.nodes for an address: an exact one before patterns; NULL when there is none. */
static const struct config_remote_node *find_node(const struct remote_access *a, const char *address)
{
	const struct config_remote_node *nodes = a->config->remote.nodes, *found = NULL;

	for (size_t i = 0; i < a->config->remote.node_count; i++) {
		if (!remote_access_matches(nodes[i].address, address))
			continue;
		if (strchr(nodes[i].address, '*') == NULL)
			return &nodes[i];
		if (found == NULL)
			found = &nodes[i];
	}
	return found;
}

static bool is_at(const struct members_entry *e, unsigned port, const char *address)
{
	char own[CONFIG_ADDRESS_MAX];

	config_host_address(e->host, port, own);
	return remote_access_matches(own, address);
}

static bool is_member(struct known_members *known, const char *address)
{
	bool found = false;
	unsigned n;

	pthread_mutex_lock(&known->mutex);
	for (n = 0; n < MEMBERS_MAX && !found; n++) {
		const struct members_entry *e = &known->members.entries[n];

		found = members_present(e->state) &&
			(is_at(e, e->http_port, address) || is_at(e, e->endpoint_port, address));
	}
	pthread_mutex_unlock(&known->mutex);
	return found;
}

void remote_access_set_members(struct remote_access *a, const struct members *members)
{
	pthread_mutex_lock(&a->known->mutex);
	a->known->members = *members;
	pthread_mutex_unlock(&a->known->mutex);
}

static bool is_own(const struct remote_access *a, const char *address)
{
	size_t i;

	for (i = 0; i < a->own_count; i++)
		if (remote_access_matches(a->own[i], address))
			return true;
	return is_member(a->known, address);
}

static bool is_allowed(const struct remote_access *a, const char *address)
{
	size_t i;

	for (i = 0; i < a->config->remote.allow_count; i++)
		if (remote_access_matches(a->config->remote.allow[i], address))
			return true;
	return is_loopback(address);
}

enum db_err remote_access_token(struct remote_access *a, const char *address, char token[REMOTE_TOKEN_MAX],
				struct errmsg *em)
{
	const struct config_remote_node *node = find_node(a, address);

	token[0] = '\0';
	if (node != NULL)
		return token_from(a, &a->cache[node - a->config->remote.nodes], node->token_file, address, token, em);
	if (is_own(a, address))
		return token_from(a, &a->own_cache, a->own_token_path, address, token, em);
	if (is_allowed(a, address))
		return DB_OK;
	return errmsg_set(em, DB_INVALID,
			  "%s: it is neither this cluster's own nor a loopback address, and "
			  "cluster.json names it neither in remote.nodes nor in remote.allow",
			  address);
}

/* ---- partitions */

/* Saves a stat() for most requests. One that a new token fails is tried again. */
static bool copy_recent_token(struct remote_access *a, char token[REMOTE_TOKEN_MAX])
{
	const uint64_t now_ms = clock_coarse_ms();
	bool is_recent;

	pthread_mutex_lock(&a->mutex);
	is_recent = a->own_checked_ms == now_ms && a->own_cache.token[0] != '\0';
	a->own_checked_ms = now_ms;
	memcpy(token, a->own_cache.token, REMOTE_TOKEN_MAX);
	pthread_mutex_unlock(&a->mutex);
	return is_recent;
}

static bool needs_system_cas(const struct remote_access *a, const char *address)
{
	const struct config_remote_node *node = find_node(a, address);

	return node != NULL && node->tls && node->ca_file[0] == '\0';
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
	if (tries->has_partition_token || copy_recent_token(a, token))
		return DB_OK;
	return token_from(a, &a->own_cache, a->own_token_path, tries->address, token, em);
}

enum db_err remote_access_note_exposure(const struct remote_access *a, const char *addresses, struct errmsg *em)
{
	const struct token_exposure exposure = {.token_path = a->own_token_path, .cluster_id = a->config->cluster_id};
	char address[REMOTE_ADDRESS_MAX];
	enum db_err err = DB_OK;

	for (const char *p = addresses; err == DB_OK && *p != '\0'; p += *p == ',') {
		p += snprintf(address, sizeof(address), "%.*s", (int)strcspn(p, ","), p);
		if (!is_own(a, address))
			err = token_exposure_add(&exposure, address, em);
	}
	return err;
}

/* ---- TLS */

void remote_access_set_tls(struct remote_access *a, struct tls_members *tls)
{
	a->tls = tls;
}

void remote_access_tls(const void *access, const char *address, bool member, struct client_tls *tls)
{
	const struct remote_access *a = access;
	const struct config_remote_node *node = member ? NULL : find_node(a, address);
	const bool own = member || (node == NULL && is_own(a, address));

	memset(tls, 0, sizeof(*tls));
	if (node != NULL) {
		tls->on = node->tls;
		tls->ca_file = node->ca_file[0] != '\0' ? node->ca_file : NULL;
	} else if (own || (config_has_tls(a->config) && partition_contacts_has_address(a->contacts, address))) {
		client_tls_own_loaded(tls, a->config, a->tls);
		tls->cluster_id = own ? tls->cluster_id : NULL;
	}
}

/* ---- life */

/* Where every address is bound to, the loopback ones lead to us, too. */
static void add_own(struct remote_access *a, const char *address)
{
	char host[CONFIG_REMOTE_ADDRESS_MAX];
	const char *port;

	snprintf(a->own[a->own_count++], CONFIG_ADDRESS_MAX, "%s", address);
	if (!split(address, host, &port))
		return;
	if (a->config->name[0] != '\0')
		config_host_address(a->config->name, (unsigned)strtoul(port, NULL, 10), a->own[a->own_count++]);
	if (strcmp(config_local_host(a->config), a->config->bind) != 0)
		snprintf(a->own[a->own_count++], CONFIG_ADDRESS_MAX, "%s:%.5s", config_local_host(a->config), port);
	if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
		snprintf(a->own[a->own_count++], CONFIG_ADDRESS_MAX, "%s:%.5s", host[0] == ':' ? "[::1]" : "127.0.0.1",
			 port);
}

enum db_err remote_access_create(struct remote_access **out, const struct cluster_config *config,
				 const char *own_token_path, struct errmsg *em)
{
	struct remote_access *a = calloc(1, sizeof(*a) + 4 * ((size_t)config_node_count(config) + 2) * sizeof(*a->own));
	char address[CONFIG_ADDRESS_MAX];
	unsigned node;

	*out = NULL;
	if (a == NULL || (a->known = calloc(1, sizeof(*a->known))) == NULL ||
	    (a->contacts = partition_contacts_create()) == NULL) {
		free(a != NULL ? a->known : NULL);
		free(a);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	a->config = config;
	a->own_token_path = own_token_path;
	pthread_mutex_init(&a->mutex, NULL);
	pthread_mutex_init(&a->known->mutex, NULL);
	config_address(config, config->http_port, address);
	add_own(a, address);
	if (config->http_read_port != 0) {
		config_address(config, config->http_read_port, address);
		add_own(a, address);
	}
	for (node = 1; node <= config_node_count(config); node++) {
		config_node_address(config, node, CONFIG_HTTP, address);
		add_own(a, address);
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
	explicit_bzero(a->cache, sizeof(a->cache));
	explicit_bzero(&a->own_cache, sizeof(a->own_cache));
	free(a);
}
