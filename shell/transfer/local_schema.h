/* local_schema.h - builds a cluster's schema in a SQLite of this process, which lacks the server's own functions. */
#ifndef GRIZZLY_SHELL_TRANSFER_LOCAL_SCHEMA_H
#define GRIZZLY_SHELL_TRANSFER_LOCAL_SCHEMA_H

#include <sqlite3.h>
#include <stdbool.h>

#define LOCAL_SCHEMA_NAME_SIZE 64

/* Executes the first statement of sql. If that fails, sqlite3_errmsg() tells why. */
bool local_schema_run(sqlite3 *db, const char *sql);
/* Whether the last statement failed for lack of a function, and its name. */
bool local_schema_lacks_function(sqlite3 *db, char name[LOCAL_SCHEMA_NAME_SIZE]);
/* Defines or removes a function that a schema may name, and that fails when it is called. */
bool local_schema_set_stub(sqlite3 *db, const char *name, bool is_defined);

#endif
