/*
 * describe.h - a partition's description of itself, for SHOW PARTITIONS and for the movers.
 *
 * The answer to the step `describe` is a JSON object: cluster_id, prepared, moving, always_sweeps, sender_is_removed,
 * and the `state` of fence_state(). An outdated partition also reports an error, unless the op is DESCRIBE_REPAIR. A
 * plain cluster answers too. partition/entry_points.h declares the entry points.
 */
#ifndef GRIZZLY_PARTITION_ROUTER_DESCRIBE_H
#define GRIZZLY_PARTITION_ROUTER_DESCRIBE_H

#include "common/partition/catalog.h"
#include "gateway/front_request.h"

/* The catalog that a plain cluster would have as a group of one, for catalog_unref(). NULL: memory is short. */
struct catalog *describe_plain_catalog(void);

/* Whether the description comes from a release before 0.8.0, which lacks always_sweeps. */
bool describe_shows_old_release(const void *answer, size_t len);
bool describe_shows_no_cipher(const void *answer, size_t len); /* see step_cipher_flag() */

/* Appends this cluster's endpoints as "host:port,host:port", and a NUL. If it listens on all addresses and has no name,
 * it is the address at which the first of `peers` reaches it; that may ask DNS. peers is such a list, or NULL. */
void describe_put_own_addresses(struct buf *out, struct frontend *f, const char *peers);

#endif
