/*
 * functions.h - the SQL functions that Grizzly adds to SQLite, and those that it replaces.
 *
 * Added are what programs take for granted: functions of the sqlite3 program, libSQL's vectors, and
 * those of Django's SQLite backend (django/django_functions.h).
 * Replaced are those of which one call may run for seconds, for SQLite asks the guard between its operations only; ours
 * give the same answers. Every function either takes time that grows with the size of its arguments, or asks the guard
 * itself and ends with SQLITE_INTERRUPT. The connection's thread.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_FUNCTIONS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_FUNCTIONS_H

#include "engine/query/functions/guard.h"

struct django_options;
struct random_tape;
struct vector_check;

#define FUNCTIONS_FLAGS (SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS)

/* For schema_conn.h. An SQLite result code. The options' guard outlives db's use of it; NULL: nothing is interrupted.
 * vectors: as for vector_index_install(). */
int functions_install(sqlite3 *db, const struct django_options *options, struct vector_check *vectors);

typedef void sql_function_call(sqlite3_context *context, int argc, sqlite3_value **argv);

/* A list of these ends with a NULL name. */
struct sql_function {
	const char *name;
	int argc;
	sql_function_call *call; /* of an aggregate: adds a row */
	int variant;             /* tells apart the functions that share their code */
	int zones;      /* how many of the last arguments of one of Django's name time zones, and may be NULL */
	int more_flags; /* besides FUNCTIONS_FLAGS */
	/* Only an aggregate has these. */
	sql_function_call *remove;
	void (*value)(sqlite3_context *context);
	void (*end)(sqlite3_context *context);
};

/* The user data of each. */
struct function_state {
	const struct sql_function *function;
	struct guard *guard;
	struct random_tape **tape;
	sqlite3 *private_db; /* has SQLite's own function of this name; NULL until it is needed */
	sqlite3_stmt *private_stmt;
};

static inline struct function_state *function_state(sqlite3_context *context)
{
	return sqlite3_user_data(context);
}

static inline int function_variant(sqlite3_context *context)
{
	return function_state(context)->function->variant;
}

/* Calls guard_work(). False: context has the error. */
bool function_work(sqlite3_context *context, size_t steps);
int function_install(sqlite3 *db, struct function_state state, sql_function_call *call);

/* Its parts, one for each file. */
extern const struct sql_function functions_json[], functions_like[], functions_regexp[], functions_text[],
    functions_vectors[];
int functions_install_list(sqlite3 *db, const struct sql_function *list, struct guard *guard);

/* The versions of the libraries that compute the results of functions. Computed indexes are rebuilt whenever this
 * text changes (index_libraries.h), so raise its last number if our functions or SQLite's options change a result. */
struct library_versions {
	char text[96];
};
struct library_versions functions_libraries(void);
/* The same with the version of tzdata, for an index that uses a time zone. */
struct library_versions functions_libraries_with_zones(void);
/* The processor's architecture, such as x86_64. The same libraries round some numbers differently on another one. */
struct library_versions functions_architecture(void);

/* Makes text the result, or its error, and frees it. */
void functions_result_str(sqlite3_context *context, sqlite3_str *text);

#define FUNCTIONS_PATTERN_BYTES_MAX 50000                              /* SQLite's own default */
#define FUNCTIONS_PATTERN_ERROR     "LIKE or GLOB pattern too complex" /* SQLite's own words for a longer one */

/* Replaces SQLite's LIKE and GLOB, but not an extension's, for the rest of the connection's life. SQLite then searches
 * no index for 'abc%' any more. No statement may be running. */
int functions_install_patterns(sqlite3 *db, struct guard *guard);

/* The next character of a NUL-terminated text as SQLite reads it, malformed ones included; 0 (and *at beyond it) at the
 * end. */
uint32_t functions_next_char(const unsigned char **at);

#endif
