/* select_terms.c - see select_terms.h. */
#include "federation/select/select_terms.h"

#define DEPTH_MAX 32

static bool has_or(const struct select_form *f, struct token_range r)
{
	for (size_t i = r.from; i < r.to; i = f->tokens[i].next)
		if (select_is_word(f, i, "OR"))
			return true;
	return false;
}

/* END may also be a column, so a term with CASE takes all the rest. */
static size_t find_end(const struct select_form *f, struct token_range r)
{
	size_t betweens = 0;

	for (size_t i = r.from; i < r.to && !select_is_word(f, i, "CASE"); i = f->tokens[i].next) {
		if (select_is_word(f, i, "AND") && betweens == 0)
			return i;
		betweens += select_is_word(f, i, "BETWEEN");
		betweens -= select_is_word(f, i, "AND");
	}
	return r.to;
}

static void add_terms(struct select_terms *terms, const struct select_form *f, struct token_range r, unsigned depth)
{
	const bool is_one_term = has_or(f, r);

	while (r.from < r.to && terms->count < SELECT_TERMS_MAX) {
		const struct token_range term = {r.from, is_one_term ? r.to : find_end(f, r)};

		if (depth < DEPTH_MAX && select_is_mark(f, term.from, '(') && f->tokens[term.from].next == term.to &&
		    !select_subquery_at(f, term.from))
			add_terms(terms, f, (struct token_range){term.from + 1, term.to - 1}, depth + 1);
		else if (!range_is_empty(term))
			terms->all[terms->count++] = term;
		r.from = term.to + 1;
	}
}

void select_find_terms(struct select_terms *terms, const struct select_form *f, struct token_range condition)
{
	terms->count = 0;
	add_terms(terms, f, condition, 0);
}

/* LEFT and its kin are columns if an operand must come next. */
static bool is_join_word(const struct select_form *f, size_t i)
{
	const struct sql_token *before = select_token(f, i - 1);

	if (before->kind == SQL_TOKEN_MARK ? !sql_token_is_mark(before, ')')
					   : sql_token_is_any(before, "ON AND OR NOT IS FROM LIKE GLOB REGEXP ESCAPE"))
		return false;
	return sql_token_is_any(select_token(f, i), "NATURAL LEFT OUTER INNER CROSS");
}

struct token_range select_find_on(const struct select_form *f, size_t table)
{
	const size_t on = select_token_at(f, f->tables[table].end);
	struct token_range r = {on + 1, f->clauses[CLAUSE_FROM].to};

	if (!select_is_word(f, on, "ON"))
		return (struct token_range){0};
	if (table + 1 == f->table_count)
		return r;
	r.to = select_token_at(f, f->tables[table + 1].start) - 1; /* JOIN or a comma */
	while (r.to > r.from && is_join_word(f, r.to - 1))
		r.to--;
	return r;
}

bool select_joins_by_equality(const struct select_form *f, size_t table, size_t *left, size_t *right)
{
	const struct token_range on = select_find_on(f, table);
	const bool is_enclosed = select_is_mark(f, on.from, '(');

	*left = on.from + is_enclosed;
	*right = *left + select_name_length(f, *left) + 1;
	return select_is_mark(f, *right - 1, '=') && *right + select_name_length(f, *right) + is_enclosed == on.to;
}

bool select_is_value(const struct select_form *f, size_t i)
{
	return select_token(f, i)->kind == SQL_TOKEN_VARIABLE || sql_token_is_literal(select_token(f, i));
}
