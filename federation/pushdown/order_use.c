/* order_use.c - see order_use.h. */
#include "federation/pushdown/order_use.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/sql/statement_kind.h"
#include "federation/pushdown/effects.h"
#include "federation/select/select_page.h"

#define CHECKS_MAX      64    /* in one statement, because each reads it again */
#define COMPARISONS_MAX 20000 /* of a SELECT's tokens with those of its GROUP BY */
#define UNORDERED       "avg count max min sum total"
#define KEYWORDS        "AND OR NOT IS IN BETWEEN CASE WHEN THEN ELSE AS COLLATE ISNULL NOTNULL"

static const enum sql_clause result_clauses[] = {CLAUSE_SELECT, CLAUSE_HAVING, CLAUSE_WINDOW, CLAUSE_ORDER};

#define RESULT_CLAUSES (sizeof(result_clauses) / sizeof(result_clauses[0]))

/* ---- aggregates */

/* The token after the arguments and any FILTER of the call at token i. */
static size_t skip_call(const struct select_form *f, size_t i)
{
	i = f->tokens[i + 1].next;
	return select_is_word(f, i, "FILTER") && select_is_mark(f, i + 1, '(') ? f->tokens[i + 1].next : i;
}

/* With several arguments, min() and max() are scalar functions. */
static bool is_unordered_aggregate(const struct select_form *f, size_t i)
{
	struct token_range arguments, first;

	if (!sql_token_is_any(select_token(f, i), UNORDERED) || !select_is_mark(f, i + 1, '('))
		return false;
	arguments = (struct token_range){i + 2, f->tokens[i + 1].next - 1};
	select_take_term(f, &arguments, &first);
	return range_is_empty(arguments) && !select_is_word(f, skip_call(f, i), "OVER");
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

static bool is_star_of(const struct select_form *f, struct token_range r, size_t table)
{
	return r.to == r.from + 3 && select_is_mark(f, r.to - 1, '*') &&
	       sql_token_same_name(select_token(f, r.from), &f->tables[table].alias);
}

/* Whether GROUP BY has the expression, or the key of its table. */
static bool is_grouped(const struct select_scope *s, struct token_range expression)
{
	struct column_ref own, key;

	for (struct token_range list = s->f.clauses[CLAUSE_GROUP], term; select_take_term(&s->f, &list, &term);) {
		term = resolve(s, term);
		if (is_same_text(&s->f, term, expression))
			return true;
		if (!scope_is_column(s, term, &key))
			continue;
		if (key.column->unique && is_star_of(&s->f, expression, key.table))
			return true;
		if (scope_is_column(s, expression, &own) && own.table == key.table &&
		    (key.column->unique || key.column == own.column))
			return true;
	}
	return false;
}

/* In an expression, a column takes precedence over an alias. The aliased expression is examined as a result column. */
static bool is_alias(const struct select_scope *s, struct token_range name)
{
	struct column_ref ref;

	return name.from >= s->f.clauses[CLAUSE_SELECT].to && name.to == name.from + 1 &&
	       !scope_find_column(s, NULL, select_token(&s->f, name.from), &ref) && ref.table == s->f.table_count &&
	       resolve(s, name).from != name.from;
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
			name.to = skip_call(f, name.from);
		else if ((select_may_be_column(t) || name.to > name.from + 1) && !sql_token_is_any(t, KEYWORDS) &&
			 !select_is_word(f, name.from - 1, "AS") && !select_is_mark(f, name.to, '(') &&
			 !is_grouped(s, name) && !is_alias(s, name))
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

static bool has_ordered_call(const struct pushdown *p, const struct select_form *f)
{
	for (size_t i = 0; i < RESULT_CLAUSES; i++)
		if (effects_of(p->statement, select_span(f, f->clauses[result_clauses[i]])) & EFFECT_ORDER)
			return true;
	return false;
}

/* is_set: without an aggregate, it has no use for the order. */
static bool ignores_order(struct pushdown *p, struct outer_scope *reader, bool is_set)
{
	const struct select_form *f = &reader->scope.f;
	const struct token_range groups = f->clauses[CLAUSE_GROUP];

	if (has_ordered_call(p, f))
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

/* Whether the SELECT at token i may be in a FROM or a WITH, from where SQLite can merge it into a join. */
static bool may_be_merged(const struct select_form *all, size_t i)
{
	bool is_enclosed = false;

	for (size_t depth = 0; i-- > 0;) {
		const struct sql_token *t = select_token(all, i);

		if (sql_token_is_mark(t, ')'))
			depth++;
		else if (depth > 0)
			depth -= sql_token_is_mark(t, '(');
		else if (sql_token_is_mark(t, '('))
			is_enclosed = true;
		else if (is_enclosed && sql_token_is_any(t, "FROM WITH SELECT SET WHERE HAVING RETURNING"))
			return sql_token_is_any(t, "FROM WITH");
	}
	return is_enclosed;
}

/* Under another ORDER BY, SQLite may drop that of the table. */
static bool takes_scan_order(const struct pushdown *p, unsigned traits, const struct select_form *f)
{
	return f->table_count == 1 &&
	       (range_is_empty(f->clauses[CLAUSE_ORDER]) || (traits & ROWS_ALWAYS_SORTED) || has_ordered_call(p, f));
}

/* Each updated row takes the last of its matches, whichever table is the outer loop. */
static bool is_only_source_of_update(struct sql_lexer statement, const struct sql_token *table)
{
	struct select_form f = {0};
	struct sql_outline o;
	const bool is_only = sql_outline_write(&o, statement.p, (size_t)(statement.end - statement.p)) &&
			     o.verb == VERB_UPDATE && sql_skip_space(o.from.p, o.from.end) == table->start &&
			     select_form_read_any(&f, (struct sql_lexer){o.head.p, o.where.end}) && f.table_count == 2;

	free(f.tokens);
	return is_only;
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
static enum order_use use_at(struct pushdown *p, unsigned traits, const struct select_form *all, size_t table)
{
	const struct sql_lexer statement = select_span(all, (struct token_range){0, all->count});
	const bool is_joined = !select_is_word(all, table - 1, "FROM");
	struct outer_scope reader = {0};
	struct sql_lexer rest, select;
	enum order_use use = ORDER_IN_PLAN;
	bool is_set;
	size_t start;

	if (++p->order_checks > CHECKS_MAX)
		return ORDER_IN_PLAN;
	if (!find_reader(all, table, &start))
		return is_only_source_of_update(statement, select_token(all, table)) ? ORDER_IN_SCAN : ORDER_IN_PLAN;
	rest = select_span(all, (struct token_range){start, all->count});
	select = sql_take_until(&rest, STOP_AT(CLAUSE_COMPOUND) | STOP_AT(CLAUSE_UPSERT) | STOP_AT(CLAUSE_RETURNING));
	is_set = sql_token_is_any(select_token(all, start - 2), "IN EXISTS") ||
		 (select.p == find_verb(statement) && is_joined);
	is_set = is_set && !select_has_word(all, (struct token_range){table, all->count}, "LIMIT");
	/* SQLite would drop this ORDER BY, but 3.40 would still read the whole subquery after a LEFT JOIN. */
	is_set |= is_joined && traits == ROWS_SORTED && !(effects_of(p->statement, statement) & EFFECT_ORDER);
	if (select_form_read_any(&reader.scope.f, select)) {
		if (ignores_order(p, &reader, is_set))
			use = ORDER_UNUSED;
		else if (takes_scan_order(p, traits, &reader.scope.f) && !may_be_merged(all, start))
			use = ORDER_IN_SCAN;
	}
	scope_fini(&reader.scope);
	return use;
}

/* body is the parenthesis before its SELECT. */
static enum order_use use_as_cte(struct pushdown *p, unsigned traits, const struct select_form *all, size_t body)
{
	struct table_walk w = {.lexer = select_span(all, (struct token_range){0, all->count})};
	const struct sql_token *name = NULL;
	enum order_use most = ORDER_UNUSED;

	for (size_t i = 0; i < p->cte_count && p->ctes[i].start < select_token(all, body)->start; i++)
		name = &p->ctes[i];
	while (name != NULL && most != ORDER_IN_PLAN && table_walk_step(&w)) {
		if (w.use == USE_FROM && sql_token_same_name(&w.token, name)) {
			const enum order_use use = use_at(p, traits, all, select_token_at(all, w.token.start));

			most = MAX(most, use);
		}
	}
	if (name == NULL || w.outer.failed)
		most = ORDER_IN_PLAN;
	buf_fini(&w.outer);
	return most;
}

/* The parenthesis around a subquery, or around the compound of which it is an operand. */
static size_t find_parenthesis(const struct select_form *all, size_t i)
{
	for (ptrdiff_t depth = 0; i > 0 && depth >= 0;) {
		i--;
		depth += select_is_mark(all, i, ')') - select_is_mark(all, i, '(');
	}
	return i;
}

enum order_use order_use_find(struct pushdown *p, unsigned traits, struct sql_lexer statement, const char *at)
{
	enum order_use use = ORDER_IN_PLAN;
	struct select_form all = {0};

	if (++p->order_checks <= CHECKS_MAX && select_form_read_tokens(&all, statement)) {
		size_t i = select_token_at(&all, at);

		if (sql_begins_select((struct sql_lexer){at, statement.end}))
			i = find_parenthesis(&all, i);
		if (sql_token_is_any(select_token(&all, i - 1), "AS MATERIALIZED"))
			use = use_as_cte(p, traits, &all, i);
		else
			use = use_at(p, traits, &all, i);
	}
	free(all.tokens);
	return use;
}
