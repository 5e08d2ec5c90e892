/*
 * calls.h - finds the calls of the functions of django_functions.h in a statement's text. Pure.
 *
 * A table, a view or a type may have the same name and parentheses after it, as in REFERENCES repeat(id). The token
 * before the name tells these from a call.
 */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_CALLS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_CALLS_H

#include "common/sql/lexer.h"
#include "engine/query/functions/django/django_functions.h"

struct django_calls {
	struct sql_lexer rest; /* begins with the arguments of the call that was found last */
	struct sql_token before;
	bool names_table; /* ON is followed by the table of a CREATE INDEX */
};

struct django_calls django_calls_of(struct sql_lexer statement);
const struct django_function *django_calls_next(struct django_calls *calls); /* NULL: there is no further one */

bool django_calls_random(struct sql_lexer statement);

/* Whether a call may depend on tzdata: one of its zones is neither NULL nor 'UTC'. */
bool django_calls_use_zone(struct sql_lexer statement);

#endif
