/* selected_columns.h - guesses from a statement's text which values can reach its result. Pure; cannot fail. */
#ifndef GRIZZLY_COMMON_SQL_SELECTED_COLUMNS_H
#define GRIZZLY_COMMON_SQL_SELECTED_COLUMNS_H

#include "common/sql/lexer.h"

/* Whether the statement names the table, and one of its SELECTs returns `*` or one of the columns, which are a list in
 * SQL. The operands of IN, EXISTS and of aggregates such as count() are ignored. In doubt, the answer is yes. */
bool sql_may_select_column(struct sql_lexer l, const char *table, const char *columns);

#endif
