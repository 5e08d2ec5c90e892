/*
 * table_function.h - a table-valued function whose rows come from a SELECT on the same connection.
 *
 * The SELECT is stepped row by row, under the connection's guard. It yields a rowid, which tells its rows apart, and
 * then the columns. Where the caller gives column n (from 1) a value, as an argument or with `=`, that is parameter ?n.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_TABLE_FUNCTION_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_TABLE_FUNCTION_H

#include <sqlite3.h>
#include <stdbool.h>

#define TABLE_FUNCTION_COLUMNS_MAX 12
/* A flag in `keys`: each call reads a whole table, so a join should begin with it. EXPLAIN shows its name. */
#define TABLE_FUNCTION_SCANS (1u << TABLE_FUNCTION_COLUMNS_MAX)

struct table_function {
	const char *name;
	const char *columns; /* as in CREATE TABLE, from the parenthesis on; the arguments are HIDDEN */
	unsigned arguments;  /* a bit for each of them, 1 for the first column */
	unsigned keys;       /* likewise other columns whose value the SELECT wants; SQLite compares those again */
	const char *select;
	/* Not NULL: checks the values, of which missing ones are NULL, and appends to the SELECT. Returns NULL, or a
	 * message from sqlite3_mprintf(). */
	char *(*complete)(void *arg, sqlite3 *db, sqlite3_value *const *values, sqlite3_str *select);
};

/* An SQLite result code. f is static. arg is for its complete(), and outlives db's use of it. */
int table_function_install(sqlite3 *db, const struct table_function *f, void *arg);

bool table_function_runs(sqlite3_stmt *stmt); /* whether it is the SELECT of one */

#endif
