/*
 * builtins.h - calls SQLite's own function where one of ours has taken its name.
 *
 * A connection cannot reach a function that was replaced, so the call runs on a private connection without a database,
 * which is opened at the first call. On the thread of the function that owns it.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_BUILTINS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_BUILTINS_H

#include <sqlite3.h>
#include <stdbool.h>

#define BUILTINS_KEPT 8

/* All zero: not opened yet. */
struct builtins {
	sqlite3 *db;
	struct guard *guard; /* of the function that owns it */
	struct {
		const char *name;
		sqlite3_stmt *stmt;
	} kept[BUILTINS_KEPT];
	unsigned next; /* the entry that is replaced next */
};

/* rc: what binding the parameters returned. True: column 0 of stmt is the result. False: context has the error. */
bool builtins_run(sqlite3_stmt *stmt, sqlite3_context *context, int rc);

/* Runs SELECT name(argv…), for a function whose user data begins with a struct builtins. name is a string literal. NULL:
 * context has the error. builtins_end() frees the copies of the arguments, which may be large. */
sqlite3_stmt *builtins_call(sqlite3_context *context, const char *name, int argc, sqlite3_value **argv);
void builtins_end(sqlite3_stmt *stmt);

/* The destructor of a function's user data from sqlite3_malloc() that begins with a struct builtins. */
void builtins_free(void *data);

#endif
