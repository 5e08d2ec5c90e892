/*
 * sql_functions.h - which SQL functions clients and schemas may call.
 *
 * A list of those that only compute: the functions of SQLite are many and grow with its versions and with what a
 * distribution builds in, and some reach out of the database (readfile(), writefile(), edit(), load_extension(), …).
 * Grizzly refuses a function that is not listed. tests/unit/engine/query/test_roles.c reports each function of the
 * installed SQLite that has not been reviewed yet.
 *
 * The authorizer refuses the others where a client's statement names them. It is not asked about those in CHECK,
 * DEFAULT, indexes and generated columns, which a restored file may bring: sql_functions_restrict() puts a function
 * that fails in the place of each.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_SQL_FUNCTIONS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_SQL_FUNCTIONS_H

#include <sqlite3.h>
#include <stdbool.h>

bool sql_function_allowed(const char *name); /* pure */

/* Replaces all functions of the connection that are not allowed. An SQLite result code. */
int sql_functions_restrict(sqlite3 *db);

#endif
