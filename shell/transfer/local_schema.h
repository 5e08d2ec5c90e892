/* local_schema.h - builds a cluster's schema in a SQLite of this process, which lacks the server's own functions. */
#ifndef GRIZZLY_SHELL_TRANSFER_LOCAL_SCHEMA_H
#define GRIZZLY_SHELL_TRANSFER_LOCAL_SCHEMA_H

#include <sqlite3.h>
#include <stdbool.h>

/* Executes the first statement of sql. If that fails, sqlite3_errmsg() tells why. */
bool local_schema_run(sqlite3 *db, const char *sql);
/* The function for whose lack the last statement failed, until the next call with db; NULL: it failed otherwise. */
const char *local_schema_missing_function(sqlite3 *db);
/* Defines a function that a schema may name, and that fails when it is called. */
bool local_schema_add_stub(sqlite3 *db, const char *name);

#endif
