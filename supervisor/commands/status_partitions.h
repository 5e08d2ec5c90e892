/*
 * status_partitions.h - the part of `grizzly-supervisor status` about a group of partitions, which only nodes know.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_STATUS_PARTITIONS_H
#define GRIZZLY_SUPERVISOR_COMMANDS_STATUS_PARTITIONS_H

#include "common/base/buf.h"

/* Asks a node that is up, according to the supervisor's status, for SHOW PARTITIONS, and appends the result as text.
 * It appends nothing for a plain cluster, or if no node answers. The current directory is the data directory. */
void status_partitions_put(struct buf *b, const char *status, size_t len);

#endif
