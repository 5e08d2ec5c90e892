/*
 * status_json.h - the supervisor's view of the cluster as the JSON text of `status --json`.
 *
 * The keys are a contract (docs/): add, do not rename. Unknown values are null.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_STATUS_JSON_H
#define GRIZZLY_SUPERVISOR_DAEMON_STATUS_JSON_H

#include "common/json/json.h"
#include "supervisor/env.h"

/* For json_free(). Loop thread. */
struct json *status_json_create(const struct supervisor_env *env, uint64_t now_ms);
/* The nodes of this host by their ids, for the other hosts' status. For json_free(). */
struct json *status_json_own_nodes(const struct supervisor_env *env, uint64_t now_ms);

/* The members alone, for SHOW REPLICAS: {"status","change","version","replicas":[…]}. */
struct json *status_json_replicas(const struct supervisor_env *env, uint64_t now_ms);

#endif
