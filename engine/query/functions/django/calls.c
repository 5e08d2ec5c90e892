/* calls.c - see calls.h. */
#include "engine/query/functions/django/calls.h"

#include "common/sql/outline.h"

#define NAME_BYTES_MAX 32 /* with quotes */
#define BEFORE_EXPRESSION                                                                                              \
	"SELECT DISTINCT ALL FROM ON WHERE BY HAVING LIMIT OFFSET RETURNING CASE WHEN THEN ELSE AND OR NOT IS "        \
	"BETWEEN LIKE GLOB REGEXP MATCH ESCAPE ROWS RANGE GROUPS"

struct django_calls django_calls_of(struct sql_lexer statement)
{
	return (struct django_calls){.rest = statement,
				     .names_table = sql_comes_next(statement, "CREATE INDEX") ||
						    sql_comes_next(statement, "CREATE UNIQUE INDEX")};
}

static const struct django_function *function_named(const struct sql_token *t)
{
	char name[NAME_BYTES_MAX + 1];

	if (!sql_token_is_name(t) || t->end - t->start > NAME_BYTES_MAX)
		return NULL;
	sql_unquote(name, t->start, t->end);
	return django_function_find(name);
}

static bool may_begin_expression(const struct django_calls *calls, const struct sql_token *before)
{
	if (before->kind == SQL_TOKEN_MARK)
		return !sql_token_is_mark(before, '.');
	return sql_token_is_any(before, BEFORE_EXPRESSION) && !(calls->names_table && sql_token_is_word(before, "ON"));
}

/* Whether l is at the columns of a common table expression. It stops at a nested parenthesis, so time stays linear. */
static bool lists_columns(struct sql_lexer l)
{
	struct sql_token t = sql_token_take(&l);

	do
		t = sql_token_take(&l);
	while (sql_token_is_name(&t) || sql_token_is_mark(&t, ','));
	if (!sql_token_is_mark(&t, ')') || !sql_take_keyword(&l, "AS"))
		return false;
	sql_take_keyword(&l, "NOT");
	sql_take_keyword(&l, "MATERIALIZED");
	return sql_take_mark(&l, '(');
}

const struct django_function *django_calls_next(struct django_calls *calls)
{
	struct sql_token t;

	while (sql_token_next(&calls->rest, &t)) {
		const struct sql_token before = calls->before;
		struct sql_lexer after = calls->rest;
		const struct django_function *f;

		calls->before = t;
		if (sql_take_mark(&after, '(') && (f = function_named(&t)) != NULL &&
		    may_begin_expression(calls, &before) && !lists_columns(calls->rest))
			return f;
	}
	return NULL;
}

bool django_calls_random(struct sql_lexer statement)
{
	struct django_calls calls = django_calls_of(statement);
	const struct django_function *f;

	while ((f = django_calls_next(&calls)) != NULL)
		if (f->is_random)
			return true;
	return false;
}

static bool needs_no_file(struct sql_lexer zone)
{
	const struct sql_token t = sql_token_take(&zone);

	return (sql_token_is_word(&t, "NULL") || (sql_token_is_named(&t, "UTC") && *t.start == '\'')) &&
	       sql_token_take(&zone).kind == SQL_TOKEN_END;
}

bool django_calls_use_zone(struct sql_lexer statement)
{
	struct django_calls calls = django_calls_of(statement);
	const struct django_function *f;

	while ((f = django_calls_next(&calls)) != NULL) {
		struct sql_lexer rest = calls.rest, arguments, argument;

		if (f->zones == 0 || !sql_take_inside(&rest, &arguments))
			continue;
		for (int i = 0; sql_take_item(&arguments, &argument); i++)
			if (i >= f->argc - f->zones && !needs_no_file(argument))
				return true;
	}
	return false;
}
