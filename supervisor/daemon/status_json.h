/*
 * status_json.h - the supervisor's view of the cluster as the JSON text of `status --json`.
 *
 * The keys are a contract (docs/): add, do not rename. Unknown values are null.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_STATUS_JSON_H
#define GRIZZLY_SUPERVISOR_DAEMON_STATUS_JSON_H

#include <stdint.h>
#include <sys/types.h>

#include "common/base/buf.h"
#include "common/config/config.h"
#include "supervisor/cluster/cluster.h"
#include "supervisor/net/peers.h"

/* What is shown; the pointers are borrowed. */
struct status_source {
	const struct cluster *cluster;
	const struct cluster_config *config;
	const char *host;
	const struct peers *peers;
	pid_t pids[CLUSTER_NODES_MAX]; /* 0: no process runs on this host */
	uint64_t started_ms, now_ms;
};

/* For json_free(). Loop thread. */
struct json *status_json_create(const struct status_source *s);
/* The nodes of this host by their ids, for the other hosts' status. For json_free(). */
struct json *status_json_own_nodes(const struct status_source *s);

/* The members alone, for SHOW REPLICAS: {"status","change","version","replicas":[…]}. */
void replicas_json_put(struct buf *b, const struct status_source *s);

#endif
