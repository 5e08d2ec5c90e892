/* order_use.c - see order_use.h. */
#include "federation/pushdown/order_use.h"

#include <stdlib.h>

#include "common/sql/statement_kind.h"
#include "federation/pushdown/effects.h"
#include "federation/select/select_page.h"

#define CHECKS_MAX      64    /* in one statement, because each reads it again */
#define COMPARISONS_MAX 20000 /* of a SELECT's tokens with those of its GROUP BY */
#define UNORDERED       "avg count max min sum total"
#define KEYWORDS        "AND OR NOT IS IN BETWEEN CASE WHEN THEN ELSE AS COLLATE ISNULL NOTNULL"

static const enum sql_clause result_clauses[] = {CLAUSE_SELECT, CLAUSE_HAVING, CLAUSE_ORDER};

#define RESULT_CLAUSES (sizeof(result_clauses) / sizeof(result_clauses[0]))

/* ---- aggregates */

/* With several arguments, min() and max() are scalar functions. */
static bool is_unordered_aggregate(const struct select_form *f, size_t i)
{
	struct token_range arguments, first;

	if (!sql_token_is_any(select_token(f, i), UNORDERED) || !select_is_mark(f, i + 1, '('))
		return false;
	arguments = (struct token_range){i + 2, f->tokens[i + 1].next - 1};
	select_take_term(f, &arguments, &first);
	return range_is_empty(arguments);
}

static bool is_aggregated(const struct select_form *f)
{
	const struct token_range results = f->clauses[CLAUSE_SELECT];

	for (size_t i = results.from; i < results.to; i = select_subquery_at(f, i) ? f->tokens[i].next : i + 1)
		if (is_unordered_aggregate(f, i))
			return true;
	return !range_is_empty(f->clauses[CLAUSE_GROUP]);
}

/* ---- bare columns, which take their value from the first row of a group */

static bool is_same_text(const struct select_form *f, struct token_range a, struct token_range b)
{
	const struct sql_lexer x = select_span(f, a), y = select_span(f, b);

	return x.end - x.p == y.end - y.p && memcmp(x.p, y.p, (size_t)(x.end - x.p)) == 0;
}

/* The result column that a term of GROUP BY or ORDER BY names by its number or alias, or else the term. */
static struct token_range resolve(const struct select_scope *s, struct token_range term)
{
	const struct sql_token *t = select_token(&s->f, term.from);
	struct token_range list = s->f.clauses[CLAUSE_SELECT], result;

	if (term.to != term.from + 1 || scope_is_column(s, term, &(struct column_ref){0}))
		return term;
	for (size_t number = 1; select_take_term(&s->f, &list, &result); number++) {
		const struct token_range expression = select_without_alias(&s->f, result);

		if (t->kind == SQL_TOKEN_NUMBER
			? page_read_limit(select_span(&s->f, term), NULL) == number
			: expression.to < result.to && sql_token_same_name(t, select_token(&s->f, result.to - 1)))
			return expression;
	}
	return term;
}

/* Whether GROUP BY has the expression, or the key of its table. */
static bool is_grouped(const struct select_scope *s, struct token_range expression)
{
	struct column_ref own, key;

	for (struct token_range list = s->f.clauses[CLAUSE_GROUP], term; select_take_term(&s->f, &list, &term);) {
		term = resolve(s, term);
		if (is_same_text(&s->f, term, expression))
			return true;
		if (scope_is_column(s, expression, &own) && scope_is_column(s, term, &key) && own.table == key.table &&
		    (key.column->unique || key.column == own.column))
			return true;
	}
	return false;
}

static bool may_have_bare_column(const struct select_scope *s, struct token_range r)
{
	const struct select_form *f = &s->f;

	if (is_grouped(s, r))
		return false;
	for (struct token_range name = {.from = r.from}; name.from < r.to; name.from = name.to) {
		const struct sql_token *t = select_token(f, name.from);

		name.to = name.from + select_name_length(f, name.from);
		if (is_unordered_aggregate(f, name.from))
			name.to = f->tokens[name.to].next;
		else if ((select_may_be_column(t) || name.to > name.from + 1) && !sql_token_is_any(t, KEYWORDS) &&
			 !select_is_word(f, name.from - 1, "AS") && !select_is_mark(f, name.to, '(') &&
			 !is_grouped(s, name))
			return true;
	}
	return select_is_mark(f, r.to - 1, '*');
}

static bool may_have_bare_columns(const struct select_scope *s)
{
	const struct select_form *f = &s->f;
	struct token_range list, term;

	for (list = f->clauses[CLAUSE_SELECT]; select_take_term(f, &list, &term);) {
		if (select_is_word(f, term.to - 2, "AS") || select_is_mark(f, term.to - 2, ')'))
			term = select_without_alias(f, term);
		if (may_have_bare_column(s, term))
			return true;
	}
	for (list = f->clauses[CLAUSE_ORDER]; select_take_term(f, &list, &term);) {
		if (term.to > term.from + 1 && sql_token_is_any(select_token(f, term.to - 1), "ASC DESC"))
			term.to--;
		if (may_have_bare_column(s, resolve(s, term)))
			return true;
	}
	return may_have_bare_column(s, f->clauses[CLAUSE_HAVING]);
}

/* ---- the SELECT that reads the table */

/* is_set: without an aggregate, it has no use for the order. */
static bool ignores_order(struct pushdown *p, struct outer_scope *reader, bool is_set)
{
	const struct select_form *f = &reader->scope.f;
	const struct token_range groups = f->clauses[CLAUSE_GROUP];

	for (size_t i = 0; i < RESULT_CLAUSES; i++)
		if (effects_of(p->statement, select_span(f, f->clauses[result_clauses[i]])) & EFFECT_ORDER)
			return false;
	if (is_aggregated(f)) {
		part_read_remote_tables(p, &reader->scope);
		part_read_local_tables(p, reader);
		return f->count * (groups.to - groups.from) <= COMPARISONS_MAX &&
		       !may_have_bare_columns(&reader->scope);
	}
	if (!range_is_empty(f->clauses[CLAUSE_ORDER]))
		return !f->is_distinct || is_set;
	return is_set;
}

/* The first token of the simple SELECT around token i. False: other parentheses enclose it first. */
static bool find_reader(const struct select_form *all, size_t i, size_t *start)
{
	for (ptrdiff_t depth = 0; i > 0 && depth >= 0;) {
		*start = --i;
		depth += select_is_mark(all, i, ')') - select_is_mark(all, i, '(');
		if (depth == 0 && select_is_word(all, i, "SELECT"))
			return true;
	}
	return false;
}

/* The first token after any EXPLAIN and WITH. */
static const char *find_verb(struct sql_lexer statement)
{
	if (sql_take_keyword(&statement, "EXPLAIN"))
		sql_take_keyword(&statement, "QUERY PLAN");
	sql_take_with(&statement);
	return sql_skip_space(statement.p, statement.end);
}

/* A client can expect the order of a join's first table only. */
static bool is_unused_at(struct pushdown *p, unsigned traits, const struct select_form *all, size_t table)
{
	const struct sql_lexer statement = select_span(all, (struct token_range){0, all->count});
	const bool is_joined = !select_is_word(all, table - 1, "FROM");
	struct outer_scope reader = {0};
	struct sql_lexer rest, select;
	bool is_set, is_unused;
	size_t start;

	if (++p->order_checks > CHECKS_MAX || !find_reader(all, table, &start))
		return false;
	rest = select_span(all, (struct token_range){start, all->count});
	select = sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND) | STOP_AT(CLAUSE_UPSERT) | STOP_AT(CLAUSE_RETURNING));
	is_set = sql_token_is_any(select_token(all, start - 2), "IN EXISTS") ||
		 (select.p == find_verb(statement) && is_joined);
	is_set = is_set && !select_has_word(all, (struct token_range){table, all->count}, "LIMIT");
	/* SQLite would drop this ORDER BY, but 3.40 would still read the whole subquery after a LEFT JOIN. */
	is_set |= is_joined && traits == ROWS_SORTED && !(effects_of(p->statement, statement) & EFFECT_ORDER);
	is_unused = select_form_read_any(&reader.scope.f, select) && ignores_order(p, &reader, is_set);
	scope_fini(&reader.scope);
	return is_unused;
}

/* body is the parenthesis before its SELECT. */
static bool is_unused_as_cte(struct pushdown *p, unsigned traits, const struct select_form *all, size_t body)
{
	struct table_walk w = {.lexer = select_span(all, (struct token_range){0, all->count})};
	const struct sql_token *name = NULL;
	bool is_unused;

	for (size_t i = 0; i < p->cte_count && p->ctes[i].start < select_token(all, body)->start; i++)
		name = &p->ctes[i];
	for (is_unused = name != NULL; is_unused && table_walk_step(&w);)
		if (w.use == USE_FROM && sql_token_same_name(&w.token, name))
			is_unused = is_unused_at(p, traits, all, select_token_at(all, w.token.start));
	is_unused = is_unused && !w.outer.failed;
	buf_fini(&w.outer);
	return is_unused;
}

bool order_is_unused(struct pushdown *p, unsigned traits, struct sql_lexer statement, const char *at)
{
	struct select_form all = {0};
	bool is_unused = ++p->order_checks <= CHECKS_MAX && select_form_read_tokens(&all, statement);

	if (is_unused) {
		size_t i = select_token_at(&all, at);

		i -= select_subquery_at(&all, i - 1);
		if (sql_token_is_any(select_token(&all, i - 1), "AS MATERIALIZED"))
			is_unused = is_unused_as_cte(p, traits, &all, i);
		else
			is_unused = is_unused_at(p, traits, &all, i);
	}
	free(all.tokens);
	return is_unused;
}
