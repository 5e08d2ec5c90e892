/* column_texts.c - see column_texts.h. */
#include "engine/probe/column_texts.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/base/array.h"
#include "common/sql/outline.h"

#define PASSES_MAX 64 /* A SELECT in another's column is read once more. */

static int compare(const void *left, const void *right)
{
	const struct sql_lexer *a = left, *b = right;
	const ptrdiff_t len = a->end - a->p, other = b->end - b->p;

	return len != other ? (len > other) - (len < other) : strncasecmp(a->p, b->p, (size_t)len);
}

static void read_columns(struct column_texts *c)
{
	struct sql_lexer l = c->statement;
	int64_t bytes_left = PASSES_MAX * (int64_t)(l.end - l.p);
	ptrdiff_t depth = 0;

	for (struct sql_token t; !c->is_incomplete && sql_token_next(&l, &t);) {
		struct sql_lexer rest = l, list, column;

		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (!sql_token_is_word(&t, "SELECT") || (c->only_subqueries && depth == 0))
			continue;
		if (!sql_take_keyword(&rest, "DISTINCT"))
			sql_take_keyword(&rest, "ALL");
		list = sql_take_until(&rest, STOP_AT_ANY_CLAUSE);
		bytes_left -= list.end - list.p;
		while (!c->is_incomplete && sql_take_item(&list, &column)) {
			c->is_incomplete = bytes_left < 0 || !ARRAY_RESERVE(c->texts, c->capacity, c->count + 1);
			if (!c->is_incomplete)
				c->texts[c->count++] = column;
		}
	}
	if (c->count > 0)
		qsort(c->texts, c->count, sizeof(c->texts[0]), compare);
	c->is_read = true;
}

bool column_texts_has(struct column_texts *c, const char *name)
{
	struct sql_lexer l = {name, name + strlen(name)}, text = {name, name};

	/* SQLite's name includes the comments after the last token, and those in texts do not. */
	for (struct sql_token t; sql_token_next(&l, &t);)
		text.end = t.end;
	if (!c->is_read)
		read_columns(c);
	return c->is_incomplete ||
	       (c->count > 0 && bsearch(&text, c->texts, c->count, sizeof(c->texts[0]), compare) != NULL);
}

void column_texts_fini(struct column_texts *c)
{
	free(c->texts);
	*c = (struct column_texts){0};
}

/* ---- parameters */

static bool is_named_after_parameter(struct sql_lexer column)
{
	bool has_parameter = false;
	ptrdiff_t depth = 0;

	for (struct sql_token t; sql_token_next(&column, &t);) {
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if (depth == 0 && sql_token_is_word(&t, "AS"))
			return false;
		has_parameter |= t.kind == SQL_TOKEN_VARIABLE;
	}
	return has_parameter;
}

static bool has_equal_names(struct column_texts *c)
{
	if (!c->is_read)
		read_columns(c);
	for (size_t i = 1; i < c->count; i++)
		if (compare(&c->texts[i - 1], &c->texts[i]) == 0 && is_named_after_parameter(c->texts[i]))
			return true;
	return c->is_incomplete;
}

static bool has_parameter_mark(const struct sql_token *t)
{
	for (const char *p = t->start; p < t->end; p++)
		if (*p == '?' || *p == ':' || *p == '@' || *p == '$')
			return true;
	return false;
}

static bool means_such_column(struct column_texts *c, const struct sql_token *quoted)
{
	char *name = sql_token_name(quoted);
	const bool does = name == NULL || column_texts_has(c, name);

	sqlite3_free(name);
	return does;
}

/* An old name in other quotes is an error, which the callers notice. */
bool column_texts_need_parameters(struct sql_lexer statement)
{
	struct column_texts c = {.statement = statement, .only_subqueries = true};
	bool is_natural = false, need = false;

	if (memchr(statement.p, '(', (size_t)(statement.end - statement.p)) == NULL) /* It has no subquery. */
		return false;
	for (struct sql_token t; !need && sql_token_next(&statement, &t);) {
		is_natural |= sql_token_is_word(&t, "NATURAL");
		need = *t.start == '"' && has_parameter_mark(&t) && means_such_column(&c, &t);
	}
	need = need || (is_natural && has_equal_names(&c));
	column_texts_fini(&c);
	return need;
}
