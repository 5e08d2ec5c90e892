/* column_texts.c - see column_texts.h. */
#include "engine/probe/column_texts.h"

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

	for (struct sql_token t; !c->is_incomplete && sql_token_next(&l, &t);) {
		struct sql_lexer rest = l, list, column;

		if (!sql_token_is_word(&t, "SELECT"))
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
