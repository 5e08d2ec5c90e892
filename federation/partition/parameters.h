/*
 * parameters.h - keeps the bind parameters of a statement right while parts of its text are moved or removed. Pure.
 */
#ifndef GRIZZLY_FEDERATION_PARTITION_PARAMETERS_H
#define GRIZZLY_FEDERATION_PARTITION_PARAMETERS_H

#include <sqlite3.h>

#include "common/base/buf.h"

/* Appends sql with each parameter as ?N, where N is its index in stmt, which has the same parameters. */
void parameters_number(struct buf *out, sqlite3_stmt *stmt, const char *sql, size_t len);

/* Completes a text that was made from a numbered one, and returns how many values it takes. It omits the numbers that
 * SQLite would assign anyway, because SQLite needs quadratic time for them. A NUL follows the text, outside its length.
 */
size_t parameters_finish(struct buf *sql);

#endif
