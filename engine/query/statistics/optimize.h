/*
 * optimize.h - runs statistics.h on a query_conn: for PRAGMA optimize, after ANALYZE, and for the master.
 *
 * SQLite's own PRAGMA optimize is not used. Its choice of tables depends on what the same connection has read.
 *
 * SQLite loads new statistics only into the connection that has made them, and keeps them after a rollback. Others
 * would use other plans, and a replay there would return rows in another order. So every change renews the schema.
 */
#ifndef GRIZZLY_ENGINE_QUERY_STATISTICS_OPTIMIZE_H
#define GRIZZLY_ENGINE_QUERY_STATISTICS_OPTIMIZE_H

#include <sqlite3.h>
#include <stdbool.h>

#include "common/api/answer.h"

struct query_conn;

int optimize_install(sqlite3 *db); /* an SQLite result code */

/* Pure: the statement that answers in the place of `sql`, a PRAGMA optimize; NULL: it is another PRAGMA. Sets *gathers
 * if optimize_all() must run too. */
const char *optimize_stand_in(const char *sql, const char *end, bool *gathers);

enum query_code optimize_all(struct query_conn *c, struct query_error *error);
/* Call this after a client's DDL has succeeded. It acts after an ANALYZE, and after a DROP of sqlite_stat1. */
enum query_code optimize_follow_ddl(struct query_conn *c, const char *sql, struct query_error *error);
/* Call this after temporary tables were created. */
enum query_code optimize_temporaries(struct query_conn *c, struct query_error *error);
/* Gathers automatic statistics for a table, and for all that have none. NULL removes all automatic statistics instead.
 * It works in the open batch, without changing the schema_version that clients see. */
enum query_code optimize_quietly(struct query_conn *c, char *table, struct query_error *error);

#endif
