/*
 * federation.h - what a process has for requests that run here and name tables of other nodes.
 *
 * One per process, made by gateway/frontend.c; the threads of gateway/slow_pool.c hand it to run_here() and
 * reads/reads.h. Immutable but for the schemas and the releases, which have their own locks. What may fail: memory.
 */
#ifndef GRIZZLY_FEDERATION_FEDERATION_H
#define GRIZZLY_FEDERATION_FEDERATION_H

#include "common/client/remote_access.h"
#include "common/client/remote_pool.h"
#include "federation/remote/waiter.h"

struct federation {
	struct remote_pool *pool;
	struct remote_access *access;   /* both borrowed */
	struct remote_schemas *schemas; /* what is known of other nodes' tables */
	const char *dir;                /* where rows go that outgrow memory; borrowed */
	struct remote_releases *releases;
	struct remote_waiter waiter; /* its creator may set it before the first request */
};

enum db_err federation_init(struct federation *f, struct remote_pool *pool, struct remote_access *access,
			    const char *dir, struct errmsg *em);
void federation_fini(struct federation *f); /* no request is under way; also after an error, or if f is zeroed */

#endif
