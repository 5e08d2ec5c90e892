/* sql_value.h - passes values to SQLite: as parameters, or as SQL text that it reads back unchanged. */
#ifndef GRIZZLY_COMMON_API_SQL_VALUE_H
#define GRIZZLY_COMMON_API_SQL_VALUE_H

#include "common/api/request.h"
#include "common/sql/cursor.h"

/* These borrow texts and blobs. The first returns an SQLite result code, and the second binds the next parameters. */
int bind_value(sqlite3_stmt *stmt, int index, const struct query_value *v);
void sql_bind_values(struct sql_cursor *q, const struct query_value *values, size_t count);

/* prefix and read_real are explained in common/sql/literal.h. */
void sql_put_value(struct buf *out, const struct query_value *v, char prefix, sqlite3_stmt *read_real);

#endif
