/*
 * call_walk.h - finds the function calls in the text of a statement or an expression. Pure.
 *
 * A table, a view or a type may have a function's name and parentheses after it, as in REFERENCES repeat(id). The token
 * before the name tells these from a call. A keyword such as EXISTS counts as a function.
 */
#ifndef GRIZZLY_COMMON_SQL_CALL_WALK_H
#define GRIZZLY_COMMON_SQL_CALL_WALK_H

#include "common/sql/lexer.h"

struct call_walk {
	struct sql_lexer rest; /* begins with the arguments of the call that was found last */
	struct sql_token before;
	bool names_table; /* ON is followed by the table of a CREATE INDEX */
};

struct call_walk call_walk_of(struct sql_lexer text);
bool call_walk_next(struct call_walk *calls, struct sql_token *name); /* false: there is no further call */

#endif
