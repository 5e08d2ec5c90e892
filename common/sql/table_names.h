/*
 * table_names.h - finds the names of tables and views in read-only SQL.
 *
 * SQLite's authorizer cannot list them: it reports neither a table that is only joined with USING, nor a view whose
 * columns are not used, nor a table that has been dropped. The search misses no name. It also finds table-valued
 * functions, and rarely a common table expression (CTE), such as one that is used before its definition. Pure.
 */
#ifndef GRIZZLY_COMMON_SQL_TABLE_NAMES_H
#define GRIZZLY_COMMON_SQL_TABLE_NAMES_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

#define TABLE_NAMES_CTES_MAX 64 /* further ones are reported as tables */

/* Set lexer and zero the rest. The caller frees `outer`, and checks outer.failed at the end. */
struct table_names {
	struct sql_lexer lexer;
	enum { CLAUSE_OTHER, CLAUSE_FROM, CLAUSE_WITH } clause;
	struct buf outer; /* the clause outside each open parenthesis, in one byte */
	size_t cte_count;
	struct {
		struct sql_token name;
		size_t depth;         /* outer.len at its definition */
	} ctes[TABLE_NAMES_CTES_MAX]; /* those in scope */
};

/* Finds the next name, without its schema. Returns false at the end of the text. */
bool table_names_next(struct table_names *n, struct sql_token *name);

#endif
