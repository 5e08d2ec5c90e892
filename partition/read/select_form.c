/* select_form.c - see select_form.h. */
#include "partition/read/select_form.h"

#include "common/base/array.h"

const struct sql_token *select_token(const struct select_form *f, size_t i)
{
	return &f->tokens[i < f->count ? i : f->count].t;
}

bool select_is_word(const struct select_form *f, size_t i, const char *word)
{
	return sql_token_is_word(select_token(f, i), word);
}

bool select_is_mark(const struct select_form *f, size_t i, char mark)
{
	return sql_token_is_mark(select_token(f, i), mark);
}

static bool is_any_word(const struct select_form *f, size_t i, const char *const *words)
{
	while (*words != NULL && !select_is_word(f, i, *words))
		words++;
	return *words != NULL;
}

bool select_has_word(const struct select_form *f, struct token_range r, const char *word)
{
	while (r.from < r.to && !select_is_word(f, r.from, word))
		r.from++;
	return r.from < r.to;
}

bool select_has_subquery(const struct select_form *f, struct token_range r)
{
	for (size_t i = r.from; i < r.to; i++)
		if (select_is_word(f, i, "SELECT") || select_is_word(f, i, "VALUES") ||
		    (select_is_word(f, i, "IN") && !select_is_mark(f, i + 1, '(')))
			return true;
	return false;
}

bool select_take_term(const struct select_form *f, struct token_range *list, struct token_range *term)
{
	size_t i = list->from;

	while (i < list->to && !select_is_mark(f, i, ','))
		i = f->tokens[i].next;
	*term = (struct token_range){list->from, i};
	list->from = i + 1;
	return term->from < list->to;
}

void select_put(struct buf *out, const struct select_form *f, struct token_range r)
{
	if (r.from < r.to)
		buf_put(out, select_token(f, r.from)->start,
			(size_t)(select_token(f, r.to - 1)->end - select_token(f, r.from)->start));
}

/* While a parenthesis is open, its `next` is the one that encloses it. The first token is none. */
static bool read_tokens(struct select_form *f, struct sql_lexer l)
{
	size_t open = 0, enclosing;

	for (;; f->count++) {
		struct sql_token t = sql_token_take(&l);

		if (f->count == SELECT_TOKENS_MAX || !ARRAY_RESERVE(f->tokens, f->capacity, f->count + 1))
			return false;
		if (sql_token_is_word(&t, "x") && l.p < l.end && *l.p == '\'')
			t = (struct sql_token){
			    .kind = SQL_TOKEN_NUMBER, .start = t.start, .end = sql_token_take(&l).end};
		if (sql_token_is_mark(&t, ';'))
			t.kind = SQL_TOKEN_END;
		f->tokens[f->count] = (struct select_token){t, f->count + 1};
		if (f->count == 0 && !sql_token_is_word(&t, "SELECT"))
			return false;
		if (t.kind == SQL_TOKEN_END)
			return open == 0;
		if (sql_token_is_mark(&t, '(')) {
			f->tokens[f->count].next = open;
			open = f->count;
		} else if (sql_token_is_mark(&t, ')')) {
			if (open == 0)
				return false;
			enclosing = f->tokens[open].next;
			f->tokens[open].next = f->count + 1;
			open = enclosing;
		}
	}
}

/* SELECT_RESULT: none begins at token i. */
static enum select_clause clause_at(const struct select_form *f, size_t i)
{
	static const char *const words[SELECT_CLAUSES] = {"",       "FROM",   "WHERE", "GROUP",
							  "HAVING", "WINDOW", "ORDER", "LIMIT"};
	enum select_clause c = SELECT_LIMIT;

	while (c > SELECT_RESULT && !select_is_word(f, i, words[c]))
		c--;
	if (c == SELECT_FROM && select_is_word(f, i - 1, "DISTINCT")) /* IS DISTINCT FROM */
		return SELECT_RESULT;
	if (c == SELECT_WINDOW && !(select_is_word(f, i + 2, "AS") && select_is_mark(f, i + 3, '('))) /* a name */
		return SELECT_RESULT;
	return c;
}

static bool read_clauses(struct select_form *f)
{
	static const char *const compounds[] = {"UNION", "EXCEPT", "INTERSECT", NULL};
	enum select_clause current = SELECT_RESULT, c;

	f->is_distinct = select_is_word(f, 1, "DISTINCT");
	f->clauses[current].from = f->is_distinct || select_is_word(f, 1, "ALL") ? 2 : 1;
	for (size_t i = f->clauses[current].from; i < f->count; i = f->tokens[i].next) {
		if (is_any_word(f, i, compounds))
			return false;
		if ((c = clause_at(f, i)) == SELECT_RESULT)
			continue;
		if (c <= current || ((c == SELECT_GROUP || c == SELECT_ORDER) && !select_is_word(f, ++i, "BY")))
			return false;
		f->clauses[current].to = i - (c == SELECT_GROUP || c == SELECT_ORDER);
		f->clauses[current = c].from = i + 1;
	}
	f->clauses[current].to = f->count;
	for (c = SELECT_RESULT; c < SELECT_CLAUSES; c++)
		if (c != SELECT_FROM && c != SELECT_WHERE && select_has_subquery(f, f->clauses[c]))
			return false;
	return f->clauses[SELECT_RESULT].from < f->clauses[SELECT_RESULT].to;
}

/* Reads [main.]name [[AS] alias] at *at. */
static bool read_table(struct select_form *f, size_t *at, struct select_table *table)
{
	static const char *const no_alias[] = {"JOIN",    "INNER", "CROSS", "LEFT",    "RIGHT", "FULL", "OUTER",
					       "NATURAL", "ON",    "USING", "INDEXED", "NOT",   NULL};
	size_t i = *at;

	table->start = select_token(f, i)->start;
	if (select_is_mark(f, i + 1, '.') && sql_token_is_named(select_token(f, i), "main"))
		i += 2;
	table->alias = table->name = *select_token(f, i++);
	if (!sql_token_is_name(&table->name) || select_is_mark(f, i, '(') || select_is_mark(f, i, '.'))
		return false;
	if (select_is_word(f, i, "AS") ||
	    (i < f->clauses[SELECT_FROM].to && sql_token_is_name(select_token(f, i)) && !is_any_word(f, i, no_alias))) {
		i += select_is_word(f, i, "AS");
		table->alias = *select_token(f, i++);
	}
	*at = i;
	return true;
}

static bool read_tables(struct select_form *f)
{
	static const char *const refused[] = {"RIGHT", "FULL", "NATURAL", "USING", NULL};
	const struct token_range from = f->clauses[SELECT_FROM];
	bool is_outer = false;

	for (size_t i = from.from; i < from.to; i++) {
		if (f->table_count == SELECT_TABLES_MAX || !read_table(f, &i, &f->tables[f->table_count]))
			return false;
		f->tables[f->table_count++].is_outer = is_outer;
		for (; i < from.to && !select_is_mark(f, i, ',') && !select_is_word(f, i, "JOIN");
		     i = f->tokens[i].next) {
			if (is_any_word(f, i, refused))
				return false;
			is_outer = is_outer || select_is_word(f, i, "LEFT");
		}
	}
	return f->table_count > 0;
}

bool select_form_read(struct select_form *f, const char *sql, size_t len)
{
	*f = (struct select_form){0};
	return read_tokens(f, (struct sql_lexer){sql_skip_blank(sql, sql + len), sql + len}) && read_clauses(f) &&
	       read_tables(f);
}
