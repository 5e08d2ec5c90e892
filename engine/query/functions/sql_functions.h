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

#include "common/sql/lexer.h"

bool sql_function_allowed(const char *name); /* pure */

/* The kinds of calls whose results may not follow from their arguments. */
enum {
	CALLS_RANDOM = 1,
	CALLS_LAST_ROWID = 2,
	CALLS_CHANGES = 4, /* or total_changes() */
	CALLS_COUNTER = CALLS_LAST_ROWID | CALLS_CHANGES,
	/* Only statement_program_calls() finds these. */
	CALLS_VOLATILE = 8,     /* an extension's function that is not deterministic */
	CALLS_OTHER_STATE = 16, /* any function of an extension, or a virtual table */
	CALLS_TIME = 32,        /* a function of date and time, which may read the clock */
	CALLS_DELETE = 64,      /* no call, but the instruction that deletes or replaces a row */
};

struct marked_function {
	const char *name;
	int argc;
	unsigned kind;
};

extern const struct marked_function sql_marked_functions[]; /* ends with a NULL name */

unsigned sql_function_kind(const char *name); /* 0: it is not marked */

/* Whether the text itself has a call of one of these kinds. It sees no views, triggers or defaults, so use it only if
 * the place of a call matters, or if there is no schema. Otherwise see `calls` in struct statement. */
bool sql_text_calls(struct sql_lexer text, unsigned kinds);

/* Replaces all functions of the connection that are not allowed. An SQLite result code. */
int sql_functions_restrict(sqlite3 *db);

#endif
