/* text_bounds.c - see text_bounds.h. */
#include "federation/pushdown/text_bounds.h"

#include "federation/pushdown/column_origin.h"
#include "federation/select/select_terms.h"

#define RANGES_MAX 100 /* in one SELECT */

/* Only the name, value or call beside the operator is examined. A larger expression around it has the same affinity, as
 * with COLLATE, or is a computed one. */
enum operand { OPERAND_UNKNOWN, OPERAND_COMPUTED, OPERAND_NUMERIC, OPERAND_TEXT };

static bool is_range(const struct sql_token *t)
{
	return sql_token_is_operator(t, "< <= > >=") || sql_token_is_word(t, "BETWEEN");
}

static bool is_call(const struct select_form *f, size_t i)
{
	const struct sql_token *t = select_token(f, i);

	return sql_token_is_name(t) && select_is_mark(f, i + 1, '(') &&
	       (sql_token_is_word(t, "REPLACE") || !sqlite3_keyword_check(t->start, (int)(t->end - t->start)));
}

static bool is_window(const struct select_form *f, size_t open)
{
	return select_is_mark(f, open - 2, ')') && select_is_word(f, open - 1, "OVER");
}

static bool is_row_value(const struct select_form *f, size_t open)
{
	struct token_range list = {open + 1, f->tokens[open].next - 1}, first;

	select_take_term(f, &list, &first);
	return !range_is_empty(list);
}

static bool is_cast_to_text(const struct select_form *f, size_t i)
{
	return select_is_word(f, i, "CAST") && select_is_mark(f, i + 1, '(') &&
	       select_is_word(f, f->tokens[i + 1].next - 3, "AS") &&
	       select_is_word(f, f->tokens[i + 1].next - 2, "TEXT");
}

static enum operand operand_at(struct pushdown *p, struct outer_scope *scope, size_t i)
{
	const struct select_form *f = &scope->scope.f;
	struct column_origin origin;
	struct token_range name;

	for (; select_is_mark(f, i, '('); i++)
		if (select_subquery_at(f, i) || is_row_value(f, i))
			return OPERAND_UNKNOWN;
	name = (struct token_range){i, i + select_name_length(f, i)};
	if (name.to == i + 1 && select_is_value(f, i))
		return OPERAND_COMPUTED;
	if (is_cast_to_text(f, i))
		return OPERAND_TEXT;
	if (select_is_mark(f, i, '+') || select_is_mark(f, i, '-') || select_is_word(f, i, "CASE") ||
	    (is_call(f, i) && select_is_computed(f, (struct token_range){i, f->tokens[i + 1].next})))
		return OPERAND_COMPUTED;
	if (!select_may_be_column(select_token(f, i)) || select_is_mark(f, name.to, '(') ||
	    !column_origin_find(&origin, p, scope, f, name))
		return OPERAND_UNKNOWN;
	if (origin.affinity == REMOTE_NONE)
		return OPERAND_COMPUTED;
	return origin.affinity == REMOTE_NUMERIC ? OPERAND_NUMERIC : OPERAND_TEXT;
}

/* These two return the first token of an operand, or f->count. */

static size_t find_left(const struct select_form *f, size_t op)
{
	size_t i = op - 1;

	if (select_is_mark(f, i, ')')) {
		while (!select_is_mark(f, i, '(') || f->tokens[i].next != op)
			i--;
		return i - (is_call(f, i - 1) || select_is_word(f, i - 1, "CAST"));
	}
	while (select_is_mark(f, i - 1, '.'))
		i -= 2;
	return select_is_word(f, i - 1, "COLLATE") ? f->count : i;
}

static size_t find_second_bound(const struct select_form *f, size_t between)
{
	for (size_t i = between + 1; i < f->count; i = f->tokens[i].next) {
		if (sql_token_is_any(select_token(f, i), "CASE BETWEEN"))
			break;
		if (select_is_word(f, i, "AND"))
			return i + 1;
	}
	return f->count;
}

static void check_range(struct pushdown *p, struct outer_scope *scope, size_t lesser, size_t greater)
{
	const struct select_form *f = &scope->scope.f;
	enum operand column, bound;

	if (select_is_value(f, greater) && select_name_length(f, greater) == 1) /* filter.c sends that. */
		return;
	if (select_subquery_at(f, lesser)) /* It is no column of a scan. */
		return;
	column = operand_at(p, scope, lesser);
	if (column != OPERAND_TEXT && column != OPERAND_UNKNOWN)
		return;
	bound = operand_at(p, scope, greater);
	if (bound == OPERAND_NUMERIC || bound == OPERAND_UNKNOWN)
		p->q->traits.numeric_bounds = true;
	else
		p->q->traits.text_bounds = true;
}

void text_bounds_check(struct pushdown *p, struct outer_scope *scope)
{
	const struct select_form *f = &scope->scope.f;
	struct remote_traits *traits = &p->q->traits;
	size_t count = 0;

	for (size_t i = 1; i < f->count && !traits->numeric_bounds;
	     i = select_subquery_at(f, i) || is_window(f, i) ? f->tokens[i].next : i + 1) {
		const struct sql_token *op = select_token(f, i);

		if (!is_range(op) || select_is_word(f, i - 1, "NOT"))
			continue;
		if (*op->start == '<')
			check_range(p, scope, find_left(f, i), i + 1);
		else
			check_range(p, scope, i + 1, find_left(f, i));
		if (sql_token_is_word(op, "BETWEEN"))
			check_range(p, scope, find_left(f, i), find_second_bound(f, i));
		traits->numeric_bounds |= ++count > RANGES_MAX;
	}
}

void text_bounds_doubt(struct pushdown *p, struct sql_lexer text)
{
	for (struct sql_token t; !p->q->traits.numeric_bounds && sql_token_next(&text, &t);)
		p->q->traits.numeric_bounds = is_range(&t);
}
