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

static bool read_clauses(struct select_form *f)
{
	const char *end = select_token(f, f->count)->start;
	enum sql_clause current = CLAUSE_SELECT, c;

	f->is_distinct = select_is_word(f, 1, "DISTINCT");
	f->clauses[current].from = f->is_distinct || select_is_word(f, 1, "ALL") ? 2 : 1;
	for (size_t i = f->clauses[current].from; i < f->count; i = f->tokens[i].next) {
		if ((c = sql_clause_at(select_token(f, i - 1), select_token(f, i), end)) == CLAUSE_NONE)
			continue;
		if (c <= current || c > CLAUSE_LIMIT ||
		    ((c == CLAUSE_GROUP || c == CLAUSE_ORDER) && !select_is_word(f, ++i, "BY")))
			return false;
		f->clauses[current].to = i - (c == CLAUSE_GROUP || c == CLAUSE_ORDER);
		f->clauses[current = c].from = i + 1;
	}
	f->clauses[current].to = f->count;
	for (c = CLAUSE_SELECT; c < SELECT_CLAUSES; c++)
		if (c != CLAUSE_FROM && c != CLAUSE_WHERE && select_has_subquery(f, f->clauses[c]))
			return false;
	return f->clauses[CLAUSE_SELECT].from < f->clauses[CLAUSE_SELECT].to;
}

/* Takes [main.]name [[AS] alias]. */
static bool take_table(struct sql_lexer *l, struct select_table *table)
{
	struct sql_token schema;

	table->start = sql_skip_space(l->p, l->end);
	table->alias = table->name = sql_take_qualified(l, &schema);
	if (!sql_token_is_name(&table->name) || sql_take_mark(l, '('))
		return false;
	sql_take_alias(l, &table->alias);
	return schema.kind == SQL_TOKEN_END || sql_token_is_named(&schema, "main");
}

static bool read_tables(struct select_form *f)
{
	const struct token_range from = f->clauses[CLAUSE_FROM];
	struct sql_lexer l = {select_token(f, from.from)->start, select_token(f, from.to)->start};
	unsigned joins = 0;

	for (; !clause_is_empty(l); joins |= sql_take_join(&l)) {
		if (f->table_count == SELECT_TABLES_MAX || !take_table(&l, &f->tables[f->table_count]))
			return false;
		f->tables[f->table_count++].is_outer = (joins & JOIN_LEFT) != 0;
	}
	return f->table_count > 0 && (joins & (JOIN_RIGHT | JOIN_BY_NAME)) == 0;
}

bool select_form_read(struct select_form *f, const char *sql, size_t len)
{
	*f = (struct select_form){0};
	return read_tokens(f, (struct sql_lexer){sql_skip_blank(sql, sql + len), sql + len}) && read_clauses(f) &&
	       read_tables(f);
}
