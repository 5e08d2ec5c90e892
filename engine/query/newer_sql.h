/*
 * newer_sql.h - tells from an error that the SQL needs a newer SQLite, and says which. Pure.
 *
 * For what functions.h cannot supply: syntax, JSONB, and a few large functions.
 */
#ifndef GRIZZLY_ENGINE_QUERY_NEWER_SQL_H
#define GRIZZLY_ENGINE_QUERY_NEWER_SQL_H

#include "common/api/answer.h"

/* The minor version of SQLite 3 that has what SQLite's message complains of; 0: none is known. sql and at: the
 * statement that could not be prepared, and the place of the error in it; NULL: the error has no place. */
int newer_sql_needed(const char *message, const char *sql, const char *at);

/* Sets an SQL_ERROR with that message, and with the way to a newer SQLite if this one is older than `needed`. */
enum query_code newer_sql_explain(struct query_error *error, const char *message, int needed);

#endif
