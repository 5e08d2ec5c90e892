/*
 * status_partitions.h - the part of `grizzly-supervisor status` about a group of partitions, which only nodes know.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_STATUS_PARTITIONS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_STATUS_PARTITIONS_H

#include "common/json/json.h"

/* Appends the result of SHOW PARTITIONS as text. With as_json it asks no other partition, and appends the supervisor's
 * `json`, to which it adds the members "partition" and "partitions" of a node's /status. The partitions are omitted
 * for a plain cluster, and if no node answers. The current directory is the data directory. */
void status_partitions_put(struct buf *b, struct json *json, bool as_json);

#endif
