/*
 * address_book.h - the IP addresses at which this host last reached the other hosts.
 *
 * The members identify a host by a name, or by the IP address that it had when it joined. D/addresses/HOST is a
 * symbolic link to its current IP address. The supervisor writes the book (supervisor/net/host_link.h); nodes and
 * commands read it when they connect, so they never wait for DNS. Paths are relative to the data directory. Any thread
 * may read.
 */
#ifndef GRIZZLY_COMMON_CONFIG_ADDRESS_BOOK_H
#define GRIZZLY_COMMON_CONFIG_ADDRESS_BOOK_H

#include <netinet/in.h>

#include "common/config/members.h"

#define ADDRESS_BOOK_DIR       "addresses"
#define ADDRESS_BOOK_DIAL_MAX  64   /* "address:port" */
#define ADDRESS_BOOK_REREAD_MS 100u /* how often a node's open links look for a new address */

/* False: the book has no valid entry for the host. */
bool address_book_get(char ip[INET6_ADDRSTRLEN], const char *host);
/* ip NULL removes the entry. A host that is at the IP address by which the members identify it needs none. */
enum db_err address_book_set(const char *host, const char *ip, struct errmsg *em);

/* Formats the "address:port" to which this host connects for a port of the entry's host. For a name without an entry,
 * the result is an address to which every connection fails at once. Reads the book, so it is not for hot paths. */
void address_book_dial(const struct members_entry *e, const struct cluster_config *config, unsigned port,
		       char out[ADDRESS_BOOK_DIAL_MAX]);

/* Prepares the argument of ADD or REMOVE REPLICA for the supervisor, which does not wait for DNS. A name in "name:port"
 * is resolved only if it may stand for a host that the members identify by its IP address. */
void address_book_resolve_alias(char *out, size_t size, const char *text, const struct cluster_config *config);

#endif
