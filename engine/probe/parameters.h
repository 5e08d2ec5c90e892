/*
 * parameters.h - keeps the bind parameters of a statement right while parts of its text are moved or removed. Pure.
 */
#ifndef GRIZZLY_ENGINE_PROBE_PARAMETERS_H
#define GRIZZLY_ENGINE_PROBE_PARAMETERS_H

#include <sqlite3.h>

#include "common/api/request.h"
#include "common/base/buf.h"
#include "common/sql/lexer.h"

/* The index that SQLite gives the parameter t of stmt, or -1. *highest is the largest index before t, and is updated.
 * stmt is needed only for a named parameter, and may be NULL. */
int parameters_index(const struct sql_token *t, sqlite3_stmt *stmt, int *highest);

/* The value of a parameter that is written ?N. */
const struct query_value *parameters_value(const struct sql_token *t, const struct query_param *params);

void parameters_put(struct buf *out, int index); /* as ?N */
/* Appends the text before the next parameter, and takes that. False: there is none, and all is appended. */
bool parameters_copy_to_next(struct buf *out, struct sql_lexer *text, struct sql_token *t);

/* Appends sql with each parameter as ?N, where N is its index in stmt, which has the same parameters, and a NUL.
 * Columns that are named after a parameter keep their names. */
void parameters_number(struct buf *out, sqlite3_stmt *stmt, const char *sql, size_t len);

/* Completes a text that was made from a numbered one, and returns how many values it takes. It omits the numbers that
 * SQLite would assign anyway, because SQLite needs quadratic time for them. A NUL follows the text, outside its length.
 */
size_t parameters_finish(struct buf *sql);

#endif
