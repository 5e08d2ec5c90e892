/*
 * own_addresses.h - which addresses name this cluster, and where a request for one of them goes. Pure.
 *
 * Such a request has the cluster's first token. Any program can bind the port of a node that is down, or the same port
 * on another loopback address. So a request for this host goes to a socket that this very process holds, and one for
 * another host goes to the endpoint, which its supervisor keeps open.
 */
#ifndef GRIZZLY_COMMON_CLIENT_OWN_ADDRESSES_H
#define GRIZZLY_COMMON_CLIENT_OWN_ADDRESSES_H

#include <netinet/in.h>

#include "common/config/members.h"

/* The HTTP sockets of this process. */
struct own_listeners {
	unsigned node;             /* its number */
	char ip[INET6_ADDRSTRLEN]; /* to which they are bound; may be a wildcard */
	unsigned http_port;
	bool has_endpoint;
};

/* Returns true if the address is one of this cluster's, and then sets `target` to the address to connect to. */
bool own_addresses_find(const struct own_listeners *own, const struct cluster_config *config,
			const struct members *members, const char *address, char target[CONFIG_ADDRESS_MAX]);

#endif
