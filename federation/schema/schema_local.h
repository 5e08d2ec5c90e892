/* schema_local.h - describes a table of this node in the same form as a remote one. */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_LOCAL_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_LOCAL_H

#include <sqlite3.h>

#include "federation/schema/schema.h"

/* name is a table or a table-valued function; *out is NULL if it has no columns. The authorizer of db must allow
 * PRAGMAs. A column's type is only its affinity. The rowids of a partitioned table repeat, so it is described as
 * WITHOUT ROWID unless its rowid is a column. Returns an SQLite result code; release *out also after an error.
 * The caller may change *out. */
int local_schema_read(sqlite3 *db, const char *name, bool is_partitioned, struct remote_schema **out);

/* Appends a column that compares as `like` does, or as an untyped one if `like` is NULL. False: memory is
 * short. */
bool table_schema_add(struct remote_schema *schema, const char *name, const struct remote_column *like);

#endif
