/*
 * backticks.h - respells names in double quotes with backticks, which SQLite never takes for a string. Pure.
 *
 * Double quotes stay where programs mean a string by them:
 *   - in the rows of VALUES, alone or in an INSERT, outside subqueries. No column can be meant there.
 *   - in an expression of CREATE TABLE or CREATE INDEX, beside another name, as in CHECK (kind <> "wolf"). Dumps and
 *     rebuilds repeat such definitions. A condition or key whose only name is a string would be constant.
 */
#ifndef GRIZZLY_COMMON_SQL_BACKTICKS_H
#define GRIZZLY_COMMON_SQL_BACKTICKS_H

#include "common/base/buf.h"
#include "common/sql/lexer.h"

/* Appends one statement and a NUL. With trusts_schema, a definition keeps all its quotes. False: nothing would change,
 * and nothing was appended. */
bool sql_put_with_backticks(struct buf *out, const char *sql, bool trusts_schema);
void sql_put_backticked(struct buf *out, const struct sql_token *name); /* which is in double quotes */

#endif
