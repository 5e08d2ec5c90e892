/*
 * dumped_tables.h - virtual tables out of a dump.
 *
 * `sqlite3 x.db .dump` does not write the CREATE of a virtual table, which would also make the tables that hold its
 * rows. It writes a row for sqlite_schema, and then those tables:
 *
 *   PRAGMA writable_schema=ON;
 *   INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
 *     VALUES('table','t','t',0,'CREATE VIRTUAL TABLE t USING …');
 *   CREATE TABLE IF NOT EXISTS 't_data'(…); INSERT INTO t_data VALUES(…); …
 *   PRAGMA writable_schema=OFF;
 *
 * Clients cannot write sqlite_schema. Such a row is inserted for them if they might send its CREATE as a statement.
 * Until SQLite reads the schema again, the tables that hold the rows are ordinary ones, and the dump can fill them.
 * Then every virtual table must open, or the request fails.
 *
 * A dump of a cluster's backup also has the cluster's own tables (_grizzly_...), which mean nothing in another cluster:
 * they are passed over.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_DUMPED_TABLES_H
#define GRIZZLY_ENGINE_QUERY_DDL_DUMPED_TABLES_H

#include <sqlite3.h>

#include "common/api/answer.h"

struct query_conn;

/* Where the VALUES of such an INSERT begin; NULL: the statement at sql is none. */
const char *dumped_table_values(const char *sql, const char *end);

/* The end of the statement at sql if it creates or fills one of the cluster's own tables as a dump does, or creates the
 * unfinished index of built_index.h; else NULL. */
const char *dumped_own_table(const char *sql, const char *end);

/* Adds the rows of those VALUES, prepared. */
enum query_code dumped_table_add(struct query_conn *c, sqlite3_stmt *values, struct query_error *error);

/* Makes the tables added so far known to SQLite; each must open. Does nothing when there are none. */
enum query_code dumped_tables_open(struct query_conn *c, struct query_error *error);

/* Forgets the tables that were added and not opened; after a rollback that has removed them, and at a request's end. */
void dumped_tables_forget(struct query_conn *c);

#endif
