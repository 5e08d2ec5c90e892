/* table.h - reads a table and its rows in the change feed's format. The functions return SQLite's result codes. */
#ifndef GRIZZLY_COMMON_FEED_TABLE_H
#define GRIZZLY_COMMON_FEED_TABLE_H

#include "common/feed/event.h"
#include "common/sql/table.h"

/* Appends the table's 'T' entry. */
int feed_table_describe(const struct sql_table *t, struct buf *out);

/* Prepares a SELECT for feed_table_put_row(). With by_key it selects one row, whose parameters are the rowid or,
 * WITHOUT ROWID, the key's columns in the order of t->columns. It fails if the rowid has no name. */
int feed_table_select(const struct sql_table *t, sqlite3 *db, bool by_key, sqlite3_stmt **stmt);
/* Appends the clauses that select one row, with those parameters, to a statement that ends with the table's name. */
void feed_table_append_key(const struct sql_table *t, sqlite3_str *sql);
/* Appends the current row of that SELECT as a `row` of event.h. */
int feed_table_put_row(const struct sql_table *t, sqlite3_stmt *stmt, struct buf *out);

#endif
