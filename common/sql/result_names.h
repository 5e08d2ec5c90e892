/*
 * result_names.h - keeps the names of result columns while a statement is rewritten.
 *
 * SQLite names a column without an alias after its text. A subquery in that text may get tie breakers, or the keys that
 * SKIP LOCKED has picked. Pure; any text is safe, and time is linear.
 */
#ifndef GRIZZLY_COMMON_SQL_RESULT_NAMES_H
#define GRIZZLY_COMMON_SQL_RESULT_NAMES_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

bool sql_column_has_alias(struct sql_lexer column);

/* Appends a valid statement. Each column with a LIMIT or a lock clause, and no alias, gets one: the name that it has
 * after sql_put_without_locks(). */
void sql_put_with_result_names(struct buf *out, struct sql_lexer statement);

/* The same for the columns that pass a test. It must pass only columns with a subquery, a call or `main`. */
typedef bool sql_column_test(const char *column, const char *end);
sql_column_test sql_has_parameter;
void sql_put_with_aliases(struct buf *out, struct sql_lexer statement, sql_column_test *needs_name);

/* The same for a statement whose parameters are about to be renamed. It names the columns with a parameter in
 * RETURNING, and those of a SELECT only if the statement itself may use their names. */
void sql_put_with_parameter_names(struct buf *out, struct sql_lexer statement);

#endif
