/*
 * kept_snapshots.h - the snapshots that this node keeps for the statements of other clusters.
 *
 * A snapshot is found by its token and its id, so another token can neither read nor release it. It lasts until it is
 * released, until the latest deadline of its requests, or until the log needs its space. Any thread.
 */
#ifndef GRIZZLY_GATEWAY_KEPT_SNAPSHOTS_H
#define GRIZZLY_GATEWAY_KEPT_SNAPSHOTS_H

#include <stdatomic.h>

#include "common/store/holds.h"

struct cut;
struct kept_snapshots;

struct snapshot_key {
	uint64_t token_hash, id;
};

struct kept_snapshot {
	uint32_t tag;            /* random, and not 0 */
	struct store_hold hold;  /* not held in a group of several partitions */
	struct cut *_Atomic cut; /* of such a group; the first reader that has taken one stores it here */

	/* The rest is private. */
	LIST_ENTRY(kept_snapshot) listed;
	struct kept_snapshots *all;
	struct snapshot_key key;
	uint64_t expires_ms;
	unsigned partitions;
	atomic_uint refs; /* the list and each reader have one */
};

struct snapshot_demand {
	struct snapshot_key key;
	bool creates;
	unsigned partitions; /* 1 outside a group */
	uint64_t deadline_ms;
};

/* NULL: memory is short. */
struct kept_snapshots *kept_snapshots_create(struct store *store, void (*free_cut)(struct cut *cut));
void kept_snapshots_free(struct kept_snapshots *k); /* None is borrowed. NULL is fine. */

/* The snapshot stays readable until it is returned. NULL: it is absent, or there is no room for it. */
struct kept_snapshot *kept_snapshots_borrow(struct kept_snapshots *k, const struct snapshot_demand *demand);
void kept_snapshot_return(struct kept_snapshot *s); /* NULL is fine */

void kept_snapshots_release(struct kept_snapshots *k, struct snapshot_key key);
/* Releases those that have expired, and those before keep_lsn. */
void kept_snapshots_sweep(struct kept_snapshots *k, uint64_t keep_lsn, uint64_t now_ms);

struct kept_snapshot_counters {
	uint64_t kept, refused;
};
struct kept_snapshot_counters kept_snapshots_get_counters(struct kept_snapshots *k);

#endif
