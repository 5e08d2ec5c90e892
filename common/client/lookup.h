/*
 * lookup.h - finds a host's addresses without blocking an event loop.
 *
 * getaddrinfo() runs on a thread of its own, so that names mean what they mean to the rest of the system. A result is
 * used for up to a minute, so a short outage of DNS fails nothing. One that is over a second old is only the fallback
 * for a new lookup. IP addresses need no thread, and neither does "localhost": the access rules allow that name, so
 * it always means the loopback addresses.
 */
#ifndef GRIZZLY_COMMON_CLIENT_LOOKUP_H
#define GRIZZLY_COMMON_CLIENT_LOOKUP_H

#include <netdb.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/client/remote_request.h"

struct lookup {
	LIST_ENTRY(lookup) listed;
	atomic_uint refs; /* the list, the thread and each caller have one */
	uint64_t started_ms;
	char host[REMOTE_ADDRESS_MAX], port[8];
	atomic_bool is_done;
	int done_fd;            /* if it was not done at once: becomes readable when it is, and stays so */
	struct addrinfo *found; /* may be read when it is done */
};

LIST_HEAD(lookups, lookup); /* belongs to one thread */

/* address is "host:port". The lookup finds nothing if RESOLVER_ABANDONED_MAX others hang. NULL: out of memory.
 * If the result is a cached one, *renewal may be a newer lookup of the name, which the caller releases too. */
struct lookup *lookup_start(struct lookups *list, const char *address, struct lookup **renewal);
/* Returns the addresses one by one, then NULL. IPv4 comes first, because a node binds that (bind_choose()). */
const struct addrinfo *lookup_address(const struct lookup *l, unsigned index);
void lookup_release(struct lookup *l); /* NULL is fine */
void lookups_fini(struct lookups *list);

#endif
