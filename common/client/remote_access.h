/*
 * remote_access.h - which other nodes may be asked, and with which token.
 *
 * Made once per node process from the configuration and used by every thread that is about to send a request on a
 * client's behalf. Allowed are the addresses and patterns of remote.nodes and remote.allow, this cluster's own
 * addresses (its endpoint and its members) and loopback addresses. A token is sent only to an address that remote.nodes
 * names (that one's token file, read again when it has changed) and to this cluster's own (its own token); any other is
 * asked without. Addresses are "host:port" as federation/plan/federated_text.h writes them, and are compared as text:
 * no name is resolved here (address_pattern.h).
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_ACCESS_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_ACCESS_H

#include <stdbool.h>

#include "common/config/config.h"
#include "common/config/members.h"
#include "common/client/client_tls.h"
#include "common/client/own_addresses.h"
#include "common/client/partition_contacts.h"
#include "common/client/remote_pool.h"
#include "common/client/remote_route.h"

struct remote_access;

/* config and own_token_path are borrowed and outlive it. The cluster's own token is read from its file when it is
 * needed. */
enum db_err remote_access_create(struct remote_access **out, const struct cluster_config *config,
				 const struct own_listeners *listeners, const char *own_token_path, struct errmsg *em);
void remote_access_free(struct remote_access *a); /* NULL is fine */
/* Copies remote.nodes and remote.allow for the requests that begin from now on. After DB_NOMEM the old ones stay. */
enum db_err remote_access_reload(struct remote_access *a, const struct cluster_config *config, struct errmsg *em);

/* Before the first request: connections to members use these certificates, which are borrowed, instead of the files. */
void remote_access_set_tls(struct remote_access *a, struct tls_members *tls);

/* Members that name hosts: their nodes and their hosts' endpoints are this cluster's own, too. Any thread. */
void remote_access_set_members(struct remote_access *a, const struct members *members);

/* Begins a try of a federated request to `name`, the "host:port" in its SQL. Send it to route->address, with
 * remote_request.route. token is "" if there is none; wipe it after use. DB_INVALID: the name is not allowed. Other
 * errors: its token file cannot be used. Any thread. */
enum db_err remote_access_route(struct remote_access *a, const char *name, struct remote_route *route,
				char token[REMOTE_TOKEN_MAX], struct errmsg *em);

bool remote_access_has_entry(const struct remote_access *a, const char *name); /* in remote.nodes. Any thread. */

/* DB_INVALID: the settings do not allow a partition at this address. */
enum db_err remote_access_check_partition(const struct remote_access *a, const char *address, struct errmsg *em);
/* How the partitions of this cluster's group have answered. It lives as long as a. */
struct partition_contacts *remote_access_contacts(const struct remote_access *a);
/* Begins a try as partition_contacts_choose() does, and gives the token for it. The catalog's addresses are always
 * allowed. Send the request with remote_request.at_once. Any thread. */
enum db_err remote_access_partition(struct remote_access *a, struct partition_tries *tries,
				    char token[REMOTE_TOKEN_MAX], struct errmsg *em);

/* Fills *tls, how to ask address: member, or an address of this cluster or of one of its partitions, as its members ask
 * each other; one that remote.nodes names as that says; any other without TLS. For http_client_options.tls_of. Any
 * thread. */
void remote_access_tls(const void *access, const char *address, bool member, struct client_tls *tls);

#endif
