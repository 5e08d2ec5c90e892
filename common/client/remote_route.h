/*
 * remote_route.h - where a try of a federated request goes. remote_access_route() fills it from the name in SQL.
 *
 * All tries of a request use the entry of remote.nodes that the first one found. So a reload neither sends a token with
 * another entry's TLS settings, nor repeats a write in another cluster.
 */
#ifndef GRIZZLY_COMMON_CLIENT_REMOTE_ROUTE_H
#define GRIZZLY_COMMON_CLIENT_REMOTE_ROUTE_H

#include "common/client/address_rotation.h"
#include "common/client/client_tls.h"

/* Zero it before the first try. Its pointers live as long as the remote_access. */
struct remote_route {
	char address[REMOTE_ADDRESS_MAX];
	struct client_tls tls;
	unsigned tries;                    /* including this one */
	unsigned spare_addresses;          /* besides `address` */
	struct address_rotation *rotation; /* NULL without spare addresses; the pool advances it */
	struct remote_entry *entry;        /* NULL: remote.nodes has none for the name */
	uint32_t entry_id;                 /* changes when the entry does; 0 without one */
};

#endif
