/*
 * alter_column.h - libSQL's ALTER TABLE t ALTER COLUMN c TO c <definition>, which SQLite cannot parse.
 *
 * The column's definition is replaced in the table's text in sqlite_schema. Unlike libSQL this leaves a database that
 * passes PRAGMA integrity_check: values are converted to a new type, indexes follow a new collation, and a row that
 * breaks the new definition fails the statement.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_ALTER_COLUMN_H
#define GRIZZLY_ENGINE_QUERY_DDL_ALTER_COLUMN_H

#include "common/api/answer.h"

struct query_conn;

/* The end of the statement at sql if it is such a one; else NULL. Pure. */
const char *alter_column_end(const char *sql, const char *end);

/* Executes it, on a connection that writes. After an error the caller must roll back to a savepoint from before. */
enum query_code alter_column(struct query_conn *c, const char *sql, struct query_error *error);

#endif
