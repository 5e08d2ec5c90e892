/* calls.c - see calls.h. */
#include "engine/query/functions/django/calls.h"

#include "common/sql/outline.h"

#define NAME_BYTES_MAX 32 /* with quotes */

static const struct sql_function *function_named(const struct sql_token *t)
{
	char name[NAME_BYTES_MAX + 1];

	if (!sql_token_is_name(t) || t->end - t->start > NAME_BYTES_MAX)
		return NULL;
	sql_unquote(name, t->start, t->end);
	return django_function_find(name);
}

const struct sql_function *django_calls_next(struct call_walk *calls)
{
	const struct sql_function *f = NULL;

	for (struct sql_token name; f == NULL && call_walk_next(calls, &name);)
		f = function_named(&name);
	return f;
}

static bool needs_no_file(struct sql_lexer zone)
{
	const struct sql_token t = sql_token_take(&zone);

	return (sql_token_is_word(&t, "NULL") || (sql_token_is_named(&t, "UTC") && *t.start == '\'')) &&
	       sql_token_take(&zone).kind == SQL_TOKEN_END;
}

bool django_calls_use_zone(struct sql_lexer statement)
{
	struct call_walk calls = call_walk_of(statement);
	const struct sql_function *f;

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
