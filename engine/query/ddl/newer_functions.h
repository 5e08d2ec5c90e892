/*
 * newer_functions.h - keeps the functions of django_functions.h out of the schema while a node lacks them.
 *
 * Such a node could not read a view that calls one, and as master it could not write to a table whose index, trigger,
 * default or constraint does.
 */
#ifndef GRIZZLY_ENGINE_QUERY_DDL_NEWER_FUNCTIONS_H
#define GRIZZLY_ENGINE_QUERY_DDL_NEWER_FUNCTIONS_H

#include "common/api/answer.h"

struct query_conn;

/* The first such function that the statement would store in the schema, or NULL. One that an extension defines does
 * not count, because older nodes have it too. */
const char *newer_functions_find(const struct query_conn *c, const char *sql, size_t len);

/* CONFLICT if there is one, and the connection's group_hooks.check_functions names a node without it. A transaction
 * that is prepared already is never refused. */
enum query_code newer_functions_check(const struct query_conn *c, const char *sql, size_t len,
				      struct query_error *error);

#endif
