/*
 * django_functions.h - the SQL functions that Django's SQLite backend registers, under the same names.
 *
 * Their results are Django's wherever Django has one. Where Python would raise an exception only because of a type,
 * they convert the value as SQLite's own functions do. The rules of functions.h apply.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_FUNCTIONS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_DJANGO_FUNCTIONS_H

#include <sqlite3.h>
#include <stdbool.h>

struct guard;
struct random_tape;

/* A list of these ends with a NULL name. */
struct django_function {
	const char *name;
	int argc;
	void (*call)(sqlite3_context *context, int argc, sqlite3_value **argv); /* of an aggregate: adds a row */
	int variant; /* tells apart the functions that share their code */
	int zones;   /* how many of the last arguments name time zones; only those may be NULL in a scalar call */
	/* Only an aggregate has these. */
	void (*remove)(sqlite3_context *context, int argc, sqlite3_value **argv);
	void (*value)(sqlite3_context *context);
	void (*end)(sqlite3_context *context);
};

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
const struct django_function *django_function_find(const char *name);

#endif
