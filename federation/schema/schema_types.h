/*
 * schema_types.h - what a column's declared type says of how its values compare: SQLite's affinities.
 *
 * Used by the other files schema*.c for types that another node sent: any text may come. Pure, cannot fail.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_TYPES_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_TYPES_H

#include <stdbool.h>

enum remote_affinity {
	REMOTE_NONE, /* an expression's: what it is compared with decides */
	REMOTE_BLOB, /* a column's without a type */
	REMOTE_TEXT,
	REMOTE_NUMERIC, /* INTEGER, REAL, NUMERIC */
};

/* The affinity that a column declared so has: SQLite's manual, "Datatypes In SQLite", 3.1. */
enum remote_affinity remote_type_affinity(const char *type);
/* A type of one word with the same affinity: "INT", "TEXT", "BLOB", "REAL" or "NUM". */
const char *remote_plain_type(const char *type, bool strict);
/* "BINARY", "NOCASE" or "RTRIM" as a static text; NULL for any other name. */
const char *remote_known_collation(const char *name);
/* Whether SQLite would take text for a type and nothing but a type: words, and one or two numbers in parentheses. */
bool remote_type_is_plain(const char *type);

#endif
