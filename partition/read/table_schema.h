/*
 * table_schema.h - describes a table of the group for federation's scans. All partitions have the same schema, so it is
 * read from a connection of this node.
 */
#ifndef GRIZZLY_PARTITION_READ_TABLE_SCHEMA_H
#define GRIZZLY_PARTITION_READ_TABLE_SCHEMA_H

#include "common/partition/catalog.h"
#include "federation/schema/schema_local.h"
#include "partition/plan/read_cache.h"

/* local_schema_read() with a cache. */
int table_schema_read(struct read_cache *cache, sqlite3 *db, const struct catalog *catalog, const char *name,
		      struct remote_schema **out);

#endif
