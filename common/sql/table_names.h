/*
 * table_names.h - finds the names that stand for tables or views in SQL that reads.
 *
 * SQLite's authorizer cannot tell them: it reports neither a table that is only joined with USING, nor a view whose
 * columns are not used, nor a table that has been dropped. The search misses no name, but also finds those of common
 * table expressions and table-valued functions. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_TABLE_NAMES_H
#define GRIZZLY_COMMON_SQL_TABLE_NAMES_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

/* Set lexer and zero the rest. The caller frees `outer`, and checks outer.failed at the end. */
struct table_names {
	struct sql_lexer lexer;
	bool in_from;     /* a comma precedes a table */
	struct buf outer; /* in_from outside each open parenthesis */
};

/* Finds the next name, without its schema. Returns false at the end of the text. */
bool table_names_next(struct table_names *n, struct sql_token *name);

#endif
