/*
 * missing.h - finds the tables that have several indexes and no statistics, so that SQLite must guess the best index.
 *
 * The functions only read, need an authorizer that allows it, and return SQLite result codes.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_MISSING_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_MISSING_H

#include <sqlite3.h>

#include "common/base/buf.h"

/* Puts the names of the first few such tables that have rows and own one of the root pages. Commas separate both. */
int statistics_put_missing(struct buf *names, sqlite3 *db, const char *root_pages);

/* Looks for a large one, in a database that has had statistics. Each call checks a few tables from *position on, which
 * begins as 0 and stays at a table that was found. *table is NULL, or for sqlite3_free(). */
int statistics_find_missing(sqlite3 *db, int64_t *position, char **table);

#endif
