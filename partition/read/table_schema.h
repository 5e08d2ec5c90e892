/*
 * table_schema.h - describes a table of the group for federation's scans. All partitions have the same schema, so it is
 * read from a connection of this node.
 */
#ifndef GRIZZLY_PARTITION_READ_TABLE_SCHEMA_H
#define GRIZZLY_PARTITION_READ_TABLE_SCHEMA_H

#include "common/partition/catalog.h"
#include "federation/schema/schema.h"
#include "partition/read/read_cache.h"

/* name is a table or a table-valued function; *out is NULL if it has no columns. The authorizer of db must allow
 * PRAGMAs. A column's type is only its affinity. The rowids of a partitioned table repeat, so it is described as
 * WITHOUT ROWID unless its rowid is a column. Returns an SQLite result code; release *out also after an error.
 * The caller may change *out. */
int table_schema_read(struct read_cache *cache, sqlite3 *db, const struct catalog *catalog, const char *name,
		      struct remote_schema **out);

/* Appends a column that compares as `like` does, or as an untyped one if `like` is NULL. False: memory is
 * short. */
bool table_schema_add(struct remote_schema *schema, const char *name, const struct remote_column *like);

#endif
