/*
 * double_quotes.h - finds the statements in which SQLite takes an unknown name in double quotes for a string.
 *
 * SQLite's own switch for this would also break stored views and triggers. But SQLite logs a warning for each such
 * string. After a warning, the statement is prepared once more with backticks, which never make a string. That shows
 * whether the string is in the statement's own text. common/sql/backticks.h says where such a string is accepted.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DOUBLE_QUOTES_H
#define GRIZZLY_ENGINE_QUERY_DOUBLE_QUOTES_H

#include <stdint.h>

#include "engine/query/authorizer.h"

/* One for each node. */
struct double_quotes {
	bool are_allowed; /* sql.double_quoted_strings */
	/* SQLite has one log for the process, so this gets the code of every message. It may be NULL. */
	void (*on_log)(void *arg, int rc);
	void *arg;
};

/* Call it before SQLite is initialised; q outlives all connections. An SQLite result code. */
int double_quotes_watch(struct double_quotes *q, bool are_allowed);

/* Counts the warnings on this thread. */
uint64_t double_quotes_warnings(void);
/* Counts those since the count was `before`, except the ones that certainly come from the schema instead of sql. */
uint64_t double_quotes_count_own(const char *sql, uint64_t before);
/* Call it if that count rose while stmt was prepared. SQLITE_OK: the statement may run. Otherwise its connection has
 * the message. */
int double_quotes_check(sqlite3_stmt *stmt, struct authorizer *a);

#endif
