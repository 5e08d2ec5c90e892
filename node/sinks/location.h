/*
 * location.h - notices that a data directory with sinks was copied or moved (docs/recover/recovery-copies.md).
 *
 * A file in the directory records the host and the path at which it first had sinks. The file is not replicated, so
 * failovers and new hosts do not affect it. All nodes of a host share it, and recreate it when the operator deletes it.
 */
#ifndef GRIZZLY_NODE_SINKS_LOCATION_H
#define GRIZZLY_NODE_SINKS_LOCATION_H

#include "common/base/err.h"

#define SINK_LOCATION_SIZE 256

/* Compares the working directory with the record, which it creates if necessary. name is the setting, which replaces
 * the system's host name unless it is "". former receives the recorded "host:path" if that differs, and else "". */
enum db_err sink_location_check(const char *name, char former[SINK_LOCATION_SIZE], struct errmsg *em);

#endif
