/*
 * view_columns.h - asks SQLite which columns of a view a condition cannot safely test.
 *
 * SQLite replaces a view's column in a condition with that column's expression, through any number of views. So a column
 * can fail if a test of it adds an instruction that can fail to the program that reads the view. For the connection's
 * thread.
 */
#ifndef GRIZZLY_ENGINE_RIGHTS_VIEW_COLUMNS_H
#define GRIZZLY_ENGINE_RIGHTS_VIEW_COLUMNS_H

#include "engine/query/conn.h"

/* They accept any value. */
#define INFALLIBLE_FUNCTIONS                                                                                           \
	"avg coalesce count date datetime ifnull iif instr julianday length lower max min nullif round substr "        \
	"substring time total typeof unixepoch upper"

/* Each buffer is SQL text, with a quoted name for each column. */
struct view_columns {
	struct buf failing;
	struct buf of_virtual_tables; /* these fail only if their table rejects the condition */
	bool has_hidden;              /* the view exposes a hidden column of a virtual table */
};

/* NULL: the view cannot be prepared, or memory is short. */
struct view_columns *view_columns_create(struct query_conn *c, const char *view);
void view_columns_free(struct view_columns *columns); /* NULL is fine */

#endif
