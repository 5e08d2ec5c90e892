/*
 * finder.h - lists the IP addresses at which another host may be: the one in the address book, the one that the host
 * has announced, the one at which a third host reaches it, and those in DNS.
 *
 * These are only candidates; host_link.h verifies who answers there. Each DNS lookup runs on a detached thread, so a
 * name server that hangs delays neither the event loop nor a stop. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_NET_FINDER_H
#define GRIZZLY_SUPERVISOR_NET_FINDER_H

#include <event2/event.h>

#include "common/config/address_book.h"

#define FINDER_DNS_MAX        4u
#define FINDER_CANDIDATES_MAX (3u + FINDER_DNS_MAX)
#define FINDER_HOSTS_MAX      (4 * MEMBERS_MAX)

struct finder_candidates {
	unsigned count;
	char ips[FINDER_CANDIDATES_MAX][INET6_ADDRSTRLEN];
	bool awaits_dns; /* a lookup is in progress */
	bool lacks_dns;  /* the last lookup has found no address */
};

/* Is called when a lookup for the host has ended, or the host has announced another address. */
typedef void (*finder_changed_fn)(void *arg, const char *host);

struct dns_result {
	char ips[FINDER_DNS_MAX][INET6_ADDRSTRLEN]; /* "": unused */
};

struct known_host {
	struct finder *owner;
	char name[MEMBERS_HOST_MAX];
	char announced[INET6_ADDRSTRLEN], relayed[INET6_ADDRSTRLEN];
	struct dns_result dns;
	struct event *lookup; /* waits for the thread's result, and owns the socket; NULL: no lookup is in progress */
	uint64_t next_lookup_ms, used_ms;
};

/* The owner sets the first three fields, and zeroes the rest. */
struct finder {
	struct event_base *base;
	finder_changed_fn changed;
	void *arg;
	struct known_host hosts[FINDER_HOSTS_MAX];
};

void finder_fini(struct finder *f);

/* Notes the address that a host has announced, or at which it has responded. Ignores an invalid or NULL host or ip. */
void finder_announce(struct finder *f, const char *host, const char *ip);
/* Notes the address at which a third host reaches this one, for the next search. Ignores an invalid or NULL ip. */
void finder_relay(struct finder *f, const char *host, const char *ip);
/* Starts a DNS lookup, at most once a second, if the host is lost or there is no other candidate. */
void finder_get(struct finder *f, const char *host, bool is_lost, struct finder_candidates *out);

#endif
