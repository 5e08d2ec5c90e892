/*
 * addresses.h - turns an address that a client gives into a node: a member, or one to be added.
 *
 * Node k of a cluster at http_port P has HTTP port P + k, replication port P + 100 + k and ack port P + 200 + k, all on
 * the "bind" address. An address with one of the first two names node k, as long as that number was never used. At any
 * other free port a new node takes seats_next_number(), and listens at port, port + 100 and port + 200. Members keep
 * their ports for life (common/config/members.h).
 *
 * The same holds on each other host, with its own P. A host without members is named by P itself, and so is the only
 * node of a host. A node that is added by P gets the ports of its seat. Loop thread; looks at the host's interfaces and
 * tries ports. Only addresses_own_host() asks name servers: clients resolve the names of hosts that have joined without
 * one (address_book_resolve_alias()).
 */
#ifndef GRIZZLY_SUPERVISOR_NET_ADDRESSES_H
#define GRIZZLY_SUPERVISOR_NET_ADDRESSES_H

#include <netinet/in.h>

#include "common/config/members.h"

#define ADDRESSES_NAME_MAX 256

/* What addresses are read against; all borrowed. */
struct addresses {
	const struct members *members;
	const struct cluster_config *config;
	const char *host;     /* addresses_own_host() */
	const char *resolved; /* the address as its client has resolved it; may be NULL */
};

/* "host:port", an IPv6 host in brackets. DB_INVALID. */
enum db_err addresses_split(const char *text, char host[ADDRESSES_NAME_MAX], unsigned *port, struct errmsg *em);
/* Gives every IP address one spelling. False: host is none, and out is unchanged. out may be host. */
bool addresses_normalize_ip(char out[INET6_ADDRSTRLEN], const char *host);
/* The "name", or else the IP address of "bind": by that the members identify this host. */
enum db_err addresses_own_host(char out[MEMBERS_HOST_MAX], const struct cluster_config *config, struct errmsg *em);
/* Whether host and port lead to the endpoint of this host, which has a name. Asks no name server. */
bool addresses_is_own_endpoint(const struct cluster_config *config, const char *host, unsigned port);
/* False for 127.0.0.1 and ::1, at which no other host calls this one. */
bool addresses_is_reachable(const char *host);
/* False for the addresses that every host has: 0.0.0.0, 127.0.0.1, ::, ::1. */
bool addresses_names_one_host(const char *host);
/* 0: no member is on that host, or the members name no hosts. */
uint16_t addresses_endpoint_port(const struct members *m, const char *host);

/* The member that "nodeN" or "host:port" (any of its three ports) names; *out is its seat. DB_NOTFOUND: there is
 * none; DB_INVALID: no address. */
enum db_err addresses_find(unsigned *out, const char *text, const struct addresses *a, struct errmsg *em);

/* The seat, generation and ports of a new member at "host:port", state MEMBERS_VOTER. If a member has the address
 * already: that member, unchanged. DB_INVALID: no address, a host that could not reach us, a port in use by another member or out of
 * range; DB_FULL: every seat is taken. */
enum db_err addresses_new(unsigned *out, struct members_entry *entry, const char *text, const struct addresses *a,
			  struct errmsg *em);

/* Listens at the port for a moment. The errors are those of bind_listen(). */
enum db_err addresses_try_port(const char *host, unsigned port, struct errmsg *em);
/* Can a process listen at each of the entry's ports? DB_BUSY names one that is taken. */
enum db_err addresses_check_free(const struct members_entry *entry, const struct cluster_config *config,
				 struct errmsg *em);

/* Are the ports free that the members will open once there is a second host? */
enum db_err addresses_check_control_ports(const struct members *m, const struct cluster_config *config,
					  struct errmsg *em);

/* Before a start: can the members that do not run (running is a mask of those that do, or are on other hosts) listen at their ports? DB_BUSY:
 * too few voters can for a master, or with `first` not all members can. Otherwise a taken port is only logged. */
enum db_err addresses_check_members(const struct members *m, uint32_t running, bool first,
				    const struct cluster_config *config, struct errmsg *em);

#endif
