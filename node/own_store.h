/*
 * own_store.h - this node's store, and whether its log may be counted on: opening it, making way for another one when
 * it cannot be relied on, and putting a snapshot in its place.
 *
 * Damaged pages and records are repaired in place. A store that cannot be used even so keeps its files, while the node
 * runs on an empty stand-in (nodeN.blank) and does not count. The stand-in takes no records. Either the files become
 * usable with the help of other nodes, or a complete and verified snapshot replaces them; only then are they set aside.
 * common/store/standing.h remembers what that means for elections. A single node with such a store does not start.
 * Called by the main thread, unless a function says otherwise.
 */
#ifndef GRIZZLY_NODE_OWN_STORE_H
#define GRIZZLY_NODE_OWN_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/store/snapshot_copy.h"
#include "common/store/standing.h"
#include "common/store/store.h"

struct node_env;

struct own_store {
	struct node_env *env;
	struct store *store;            /* the node's, or the stand-in */
	enum standing standing;         /* a node that starts alone ignores a stored one */
	bool doubted;                   /* the disk did not deliver a page to the process before */
	char why_kept[ERRMSG_TEXT_MAX]; /* why the node runs on the stand-in; "": it does not. Constant after open */
	bool may_recover;               /* other nodes may yet help to open the files */
	struct store *kept;             /* the files beside the stand-in, open but with an unknown damaged page; or NULL */
};

/* env's disk watch exists. DB_OK: store is open. Errors of store_open(); DB_IO also when the standing cannot be read or
 * written. */
enum db_err own_store_open(struct own_store *o, struct node_env *env, struct errmsg *em);
void own_store_close(struct own_store *o);
bool own_store_stands_in(const struct own_store *o); /* any thread */
/* Beside the stand-in, on one other thread: tries the node's files again. True: a new process can use them. */
bool own_store_retry(struct own_store *o);
/* Durable when it returns DB_OK; else it stands as before. */
enum db_err own_store_set_standing(struct own_store *o, enum standing standing, struct errmsg *em);

/* Puts the snapshot in the place of the store, which is closed. The promise goes with it. What was acknowledged before
 * and is not in the snapshot comes back from the master; until then this node does not count. last_lsn: where its log
 * ended. */
enum db_err own_store_replace(struct own_store *o, struct snapshot_target *snapshot, uint64_t last_lsn,
			      struct errmsg *em);

#endif
