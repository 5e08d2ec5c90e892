/* call_walk.c - see call_walk.h. */
#include "common/sql/call_walk.h"

#include "common/sql/outline.h"

#define BEFORE_EXPRESSION                                                                                              \
	"SELECT DISTINCT ALL FROM ON WHERE BY HAVING LIMIT OFFSET RETURNING CASE WHEN THEN ELSE AND OR NOT IS "        \
	"BETWEEN LIKE GLOB REGEXP MATCH ESCAPE ROWS RANGE GROUPS"

struct call_walk call_walk_of(struct sql_lexer text)
{
	return (struct call_walk){.rest = text,
				  .names_table = sql_comes_next(text, "CREATE INDEX") ||
						 sql_comes_next(text, "CREATE UNIQUE INDEX")};
}

static bool may_begin_expression(const struct call_walk *calls, const struct sql_token *before)
{
	if (before->kind == SQL_TOKEN_END || before->kind == SQL_TOKEN_MARK)
		return !sql_token_is_mark(before, '.');
	return sql_token_is_any(before, BEFORE_EXPRESSION) && !(calls->names_table && sql_token_is_word(before, "ON"));
}

bool call_walk_next(struct call_walk *calls, struct sql_token *name)
{
	while (sql_token_next(&calls->rest, name)) {
		const struct sql_token before = calls->before;
		struct sql_lexer after = calls->rest;

		calls->before = *name;
		if (sql_token_is_name(name) && sql_take_mark(&after, '(') && may_begin_expression(calls, &before) &&
		    !sql_begins_definition((struct sql_lexer){name->start, after.end}, &(struct sql_token){0}))
			return true;
	}
	return false;
}
