/*
 * django_functions.h - the SQL functions that Django's SQLite backend registers, under the same names.
 *
 * Their results are Django's wherever Django has one. Where Python would raise an exception only because of a type,
 * they convert the value as SQLite's own functions do. The rules of functions.h apply.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_FUNCTIONS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_FUNCTIONS_H

#include "engine/query/functions/functions.h"

/* Each field may be NULL. The guard and the tape outlive the connection's use of them. */
struct django_options {
	struct guard *guard;
	struct random_tape **tape; /* as in struct randomness */
	/* True: an extension will define this name. SQLite would prefer our function to one with any number of
	 * arguments, so ours is left out. */
	bool (*is_taken)(const void *arg, const char *name);
	const void *is_taken_arg;
};

/* Returns an SQLite result code. */
int django_functions_install(sqlite3 *db, const struct django_options *options);

/* Ignores case. NULL: it is none of them. Pure. */
const struct sql_function *django_function_find(const char *name);

#endif
