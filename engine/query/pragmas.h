/*
 * pragmas.h - the PRAGMAs that clients may send, and how each is treated. Pure, cannot fail.
 *
 * Storage and connections are the cluster's own. But drivers, object mappers and dumps begin with PRAGMAs that set up a
 * file or a connection. Where the effect that they want is there anyway, such a PRAGMA is accepted, changes nothing,
 * and is answered as SQLite would. SQLite itself does not get it, for many take effect while they are prepared.
 */
#ifndef GRIZZLY_ENGINE_QUERY_PRAGMAS_H
#define GRIZZLY_ENGINE_QUERY_PRAGMAS_H

#include <stdbool.h>

#include "common/sql/lexer.h"

enum pragma_rule {
	PRAGMA_DENIED,   /* unknown ones, too: a new SQLite may bring one that does harm */
	PRAGMA_READS,    /* with or without an argument */
	PRAGMA_GET_ONLY, /* reads without an argument, denied with one */
	PRAGMA_GET_SET,  /* writes the database when it has an argument */
	PRAGMA_WRITES,   /* writes the database */
	PRAGMA_SETTLED,  /* any value is accepted and changes nothing */
	PRAGMA_FIXED,    /* may be set to the value that it has */
	PRAGMA_OFF,      /* may be turned off, which it is */
	PRAGMA_SWITCH,   /* on or off for the rest of its request: script_scope.h */
};

enum pragma_switch {
	SWITCH_FOREIGN_KEYS,
	SWITCH_DEFER_FOREIGN_KEYS,
	SWITCH_LEGACY_ALTER_TABLE,
	SWITCH_RECURSIVE_TRIGGERS,
	SWITCH_IGNORE_CHECKS,
	SWITCH_WRITABLE_SCHEMA,
	SWITCH_COUNT
};

/* Whether only an admin may turn the switch away from its default. */
static inline bool pragma_switch_needs_admin(enum pragma_switch which)
{
	return which == SWITCH_FOREIGN_KEYS || which == SWITCH_IGNORE_CHECKS || which == SWITCH_WRITABLE_SCHEMA;
}

struct pragma {
	const char *name;
	enum pragma_rule rule;
	const char *answer; /* a SELECT that answers it without an argument; "": it has no rows; NULL: SQLite answers */
	bool answers_set;   /* the same answers it with an argument */
	const char *echo;   /* with an argument: that number is the answer, in a column of this name; NULL: it is not */
	const char *instead; /* of PRAGMA_FIXED: values, each between spaces, that are taken though its own stays */
	const char *why;     /* of PRAGMA_OFF: why it cannot be turned on */
	enum pragma_switch which; /* of PRAGMA_SWITCH */
	bool describes_schema;    /* of the first three rules that allow it: its result depends on no table's rows */
	bool limits_analysis;     /* of PRAGMA_SETTLED: it does have an effect, see scope_limit_analysis() */
};

/* NULL: PRAGMA_DENIED. */
const struct pragma *pragma_find(const char *name);
const struct pragma *pragma_take(struct sql_lexer *l); /* the same for the [schema.]name that comes next */

/* Whether the statement is PRAGMA grizzly_write_lock, which gives an open transaction the lock of BEGIN EXCLUSIVE. */
bool pragma_takes_write_lock(const char *sql, size_t len);

/* Whether SQLite takes this argument for "on". */
bool pragma_is_on(const char *argument);

/* Whether a PRAGMA_FIXED or PRAGMA_OFF may be set to argument. value: what it is, as SQLite answers it. */
bool pragma_accepts(const struct pragma *pragma, const char *value, const char *argument);

#endif
