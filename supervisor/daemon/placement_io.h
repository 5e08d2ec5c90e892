/*
 * placement_io.h - the I/O for the setting `preferred_hosts` (supervisor/cluster/placement.h): the core's surveys, the
 * file D/placement.json, and the part of the status document. Loop thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DAEMON_PLACEMENT_IO_H
#define GRIZZLY_SUPERVISOR_DAEMON_PLACEMENT_IO_H

#include "common/json/json.h"
#include "supervisor/env.h"

/* Errors of the file are only logged, because the other hosts have the record too. */
struct placement_record placement_load(const struct cluster_config *config);
/* Stores the core's record and sends it to the other hosts, if it differs from *last. */
void placement_publish(const struct supervisor_env *env, struct placement_record *last);
void placement_tell_survey(struct supervisor_env *env);
void placement_add_status(struct json *status, const struct supervisor_env *env, uint64_t now_ms);

#endif
