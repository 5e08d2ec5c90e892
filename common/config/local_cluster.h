/* local_cluster.h - finds a data directory for commands that were given none. */
#ifndef GRIZZLY_COMMON_CONFIG_LOCAL_CLUSTER_H
#define GRIZZLY_COMMON_CONFIG_LOCAL_CLUSTER_H

#define LOCAL_CLUSTER_PLACES "./data, /var/lib/grizzly or /usr/local/var/lib/grizzly"

/* The directory in GRIZZLY_DATA_DIR, or NULL. It takes precedence over a search. */
const char *local_cluster_named(void);

/* The first of the usual directories that has a cluster.json, or NULL. A service's directory that may not be read counts,
 * so that the user learns why it cannot be used. */
const char *local_cluster_find(void);

/* The first of those directories in which a supervisor runs, or NULL. A host has no cluster.json until it has joined. */
const char *local_cluster_find_waiting(void);

#endif
