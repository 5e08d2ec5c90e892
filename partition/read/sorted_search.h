/* sorted_search.h - finds out whether a text searches a sorted view, CTE or subquery (row_traits.h). */
#ifndef GRIZZLY_PARTITION_READ_SORTED_SEARCH_H
#define GRIZZLY_PARTITION_READ_SORTED_SEARCH_H

#include <sqlite3.h>

#include "common/sql/lexer.h"

/* `with` defines the CTEs, and db has the views. Returns an SQLite result code. */
int sorted_search_find(sqlite3 *db, struct sql_lexer with, struct sql_lexer text, bool *is_found);

#endif
