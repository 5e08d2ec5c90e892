/*
 * listings.h - keeps the cluster's own tables and indexes out of what clients list, for schema tools drop what they do
 * not know.
 *
 * A client's statement that reads sqlite_schema, dbstat or the PRAGMAs table_list and index_list is prepared a second
 * time, with a table function of ours in the place of each. These leave out what is ours, unless it is looked up by its
 * exact name. The node's own statements are not rewritten. Neither are views and triggers: their text is the user's.
 *
 * In the same way, PRAGMA schema_version and these listings hide the master's own ANALYZE (statistics.h), and
 * integrity_check passes over the unfinished index (built_index.h).
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_LISTINGS_H
#define GRIZZLY_ENGINE_QUERY_DDL_LISTINGS_H

#include <sqlite3.h>
#include <stdbool.h>

bool listings_hide(const char *table); /* pure: whether the table is one of ours */
/* Pure: the listing that a table or PRAGMA of this name is, as a set of bits; 0: it is none. */
unsigned listings_named(const char *name, bool is_pragma);

int listings_install(sqlite3 *db); /* an SQLite result code */

/* Replaces *stmt, which reads these listings, by a statement with the same parameters and columns that lists nothing of
 * ours. An SQLite result code; *stmt stays valid after an error. */
int listings_filter(sqlite3 *db, unsigned read, bool checks_integrity, sqlite3_stmt **stmt);

#endif
