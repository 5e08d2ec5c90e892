/* plain_schema.h - describes a connection's tables for plain_check(), and turns its verdict into an error. */
#ifndef GRIZZLY_ENGINE_QUERY_PLAIN_SCHEMA_H
#define GRIZZLY_ENGINE_QUERY_PLAIN_SCHEMA_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/api/answer.h"
#include "common/sql/plain/plain.h"
#include "engine/query/extensions.h"

/* For plain_schema.classify, with a struct extensions. */
enum plain_function sql_function_classify(const void *extensions, const char *name);

/* The traits of a column that has this collation, with a struct extensions. */
unsigned plain_collation_traits(const void *extensions, const char *collation);

/* For plain_schema.describe: a table, view or table-valued function, which is in main unless its schema is temp. Each
 * column of a table also gets `traits`. The authorizer must allow PRAGMAs. False: it is missing, or cannot be read. */
bool plain_describe_stored(sqlite3 *db, const struct extensions *x, struct plain_check *check,
			   const struct plain_table *table, unsigned traits);

/* SQL_ERROR: no copy of the distant tables would give the statement's result. Otherwise *error is unchanged. */
enum query_code plain_refusal(const struct plain_verdict *verdict, struct query_error *error);

#endif
