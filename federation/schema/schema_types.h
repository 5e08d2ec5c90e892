/*
 * schema_types.h - what a column's declaration says of how its values compare: its affinity and collation.
 *
 * Used by the other files schema*.c for types and CREATE TABLE texts that another node sent: any text may come.
 * Pure, cannot fail.
 */
#ifndef GRIZZLY_FEDERATION_SCHEMA_SCHEMA_TYPES_H
#define GRIZZLY_FEDERATION_SCHEMA_SCHEMA_TYPES_H

#include <stdbool.h>
#include <stddef.h>

#include "common/sql/lexer.h"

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

/* Takes the next column from sql_table_definitions(), and sets *name to its collation. False: no column is left. */
bool remote_ddl_take_collation(struct sql_lexer *definitions, struct sql_token *name);

#endif
