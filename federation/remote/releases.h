/*
 * releases.h - tells other clusters which snapshots this node's statements no longer need.
 *
 * A release waits briefly for the next request to that node, and travels in its header. Only if there is none, it gets
 * a request of its own. It is sent once: if it is lost, the snapshot expires at its statement's deadline.
 * Any thread may call these functions, and none waits for the network.
 */
#ifndef GRIZZLY_FEDERATION_REMOTE_RELEASES_H
#define GRIZZLY_FEDERATION_REMOTE_RELEASES_H

#include "common/client/remote_access.h"
#include "common/client/remote_pool.h"
#include "federation/remote/snapshot_header.h"

struct remote_releases;

/* Requests with the same route have the same token, and reach the same node. */
struct release_route {
	const char *name; /* of the cluster in SQL */
	bool is_stale;    /* so a replica does not forward them */
};

/* Borrows both. NULL: memory is short. */
struct remote_releases *remote_releases_create(struct remote_pool *pool, struct remote_access *access);
void remote_releases_free(struct remote_releases *r); /* NULL is fine */

void remote_releases_add(struct remote_releases *r, struct release_route route, uint64_t id);
/* Moves waiting releases into the header of a request with that route. */
void remote_releases_take(struct remote_releases *r, struct release_route route, struct snapshot_header *h);
/* Sends those that no request has taken in time. One thread calls it periodically. */
void remote_releases_send_overdue(struct remote_releases *r);

#endif
