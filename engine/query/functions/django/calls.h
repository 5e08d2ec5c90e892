/* calls.h - finds the calls of the functions of django_functions.h in a statement's text. Pure. */
#ifndef GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_CALLS_H
#define GRIZZLY_ENGINE_QUERY_FUNCTIONS_DJANGO_CALLS_H

#include "common/sql/call_walk.h"
#include "engine/query/functions/django/django_functions.h"

const struct sql_function *django_calls_next(struct call_walk *calls); /* NULL: there is no further one */

/* Whether a call may depend on tzdata: one of its zones is neither NULL nor 'UTC'. */
bool django_calls_use_zone(struct sql_lexer statement);

#endif
