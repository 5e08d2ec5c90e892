/*
 * finder.h - lists the IP addresses at which another host may be: the one in the address book, the one that the host
 * has announced, and those in DNS.
 *
 * These are only candidates; host_link.h verifies who answers there. Each DNS lookup runs on a detached thread, so a
 * name server that hangs delays neither the event loop nor a stop. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_FINDER_H
#define GRIZZLY_SUPERVISOR_NET_FINDER_H

#include <event2/event.h>

#include "common/config/address_book.h"

#define FINDER_DNS_MAX        4u
#define FINDER_CANDIDATES_MAX (2u + FINDER_DNS_MAX)

struct finder;

struct finder_candidates {
	unsigned count;
	char ips[FINDER_CANDIDATES_MAX][INET6_ADDRSTRLEN];
	bool awaits_dns; /* a lookup is in progress */
	bool lacks_dns;  /* the last lookup has found no address */
};

/* Is called when a lookup for the host has ended, or the host has announced another address. */
typedef void (*finder_changed_fn)(void *arg, const char *host);

struct finder *finder_create(struct event_base *base, finder_changed_fn changed, void *arg); /* NULL: no memory */
void finder_free(struct finder *f);                                                          /* NULL is fine */

/* Notes the address that a host has announced, or at which it has responded. Ignores an invalid or NULL host or ip. */
void finder_announce(struct finder *f, const char *host, const char *ip);
/* Starts a DNS lookup, at most once a second, if the host is lost or there is no other candidate. */
void finder_get(struct finder *f, const char *host, bool is_lost, struct finder_candidates *out);

#endif
