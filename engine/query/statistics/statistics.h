/*
 * statistics.h - finds the tables whose rows in sqlite_stat1 are missing or far off, and gathers new ones.
 *
 * _grizzly_statistics has a copy of each row that an ANALYZE has written, with its tree's size at that time. Any other
 * row counts as written by a user, and its table is left alone. _grizzly_statistics_runs says for each table whether
 * the master or a client has asked for its rows.
 *
 * The one row of _grizzly_statistics_state says what listings.h hides from clients: sqlite_stat1, if no client has
 * asked for that table, and the schema versions that automatic runs have used.
 *
 * The functions return SQLite result codes. Those that write need a transaction and an authorizer that allows it, and
 * the caller must renew the schema afterwards.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_STATISTICS_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_STATISTICS_H

#include <sqlite3.h>

#include "common/base/buf.h"

enum statistics_run {
	STATISTICS_AUTOMATIC, /* all tables, once one is large and has an index */
	STATISTICS_REQUESTED, /* by PRAGMA optimize: all tables */
};

/* Replaces *table, which is for sqlite3_free(), by the next name. NULL precedes the first and follows the last. */
int statistics_next_table(sqlite3 *db, char **table);
int statistics_are_due(sqlite3 *db, const char *table, enum statistics_run run, bool *are_due);
/* Runs ANALYZE with the connection's analysis_limit. */
int statistics_gather(sqlite3 *db, const char *table, enum statistics_run run);
/* Does the same for the other tables that lack a true size, after an automatic run. From until_us of thread_cpu_us()
 * on, it records only their sizes. */
int statistics_cover_tables(sqlite3 *db, uint64_t until_us);
/* Gives the temporary tables a size on this connection, if the other tables have automatic statistics. */
int statistics_cover_temporaries(sqlite3 *db);
/* Records what a client's ANALYZE has written. target: the table or index that it names; NULL: all. */
int statistics_adopt(sqlite3 *db, const char *target);

/* only_padded: those of release 0.5.0, whose sizes are false. */
int statistics_find_automatic(sqlite3 *db, bool only_padded, bool *are_found);
int statistics_remove_automatic(sqlite3 *db); /* only if they were found */

int statistics_are_hidden(sqlite3 *db, bool *are_hidden);
int statistics_hide_versions(sqlite3 *db, int64_t count); /* after statistics_gather() */
int statistics_hidden_versions(sqlite3 *db, int64_t *count);

/* Appends statements that replace all statistics by those of the tables whose names the SELECT returns. They also store
 * who has gathered them. Nothing if these tables have none. */
int statistics_put_script(sqlite3 *db, const char *select, struct buf *out);

#endif
