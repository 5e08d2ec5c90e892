/*
 * settings.h - a node's settings: from the command line and cluster.json, and what of them is taken up while it runs.
 */
#ifndef GRIZZLY_NODE_SETTINGS_H
#define GRIZZLY_NODE_SETTINGS_H

#include <stdint.h>

#include "common/base/err.h"

struct node_env;

/* Changes to the cluster's directory, sets config, entry and members, and loads tokens and certificates. On an error
 * the configuration is to blame, whatever the code. */
enum db_err settings_load(struct node_env *env, struct errmsg *em);
/* Raises the limit of open files, and lowers the number of clients where that is not enough. Returns how many
 * descriptors remain unused. */
uint64_t settings_fit_descriptors(struct node_env *env);
/* That reserves this many for connections to other nodes that wait for slow clients, and as many again for the temporary
 * files of suspended reads. */
unsigned settings_slow_client_descriptors(void);
/* How many requests of parallel transactions a replica may forward on connections of their own. */
unsigned settings_transaction_forwards(const struct node_env *env);
/* Derives the limits of common/base/memory.h and the default of http.requests_bytes_max from the host's memory. */
void settings_fit_memory(struct node_env *env);
/* Computes the default of http.workers (worker_count.h), which is never stored. */
void settings_fit_workers(struct node_env *env, uint64_t spare_descriptors);
/* After SIGHUP: takes up what can be changed while the node runs, certificates included. What cannot is logged. */
void settings_reload(struct node_env *env);

#endif
