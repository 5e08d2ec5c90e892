/* expression.c - the expressions of the list of plain statements; see check.h. */
#include <sys/param.h>

#include "common/sql/outline.h"
#include "common/sql/plain/check.h"

#define AGGREGATES                                                                                                     \
	"any_value avg bit_and bit_or bit_xor count geopoly_group_bbox group_concat json_group_array "                 \
	"json_group_object jsonb_group_array jsonb_group_object max median min percentile percentile_cont "            \
	"percentile_disc stddev_pop stddev_samp string_agg sum total var_pop var_samp"
#define SPECIAL_COLLATION (PLAIN_COLLATED | PLAIN_OPAQUE)
#define NAME_BYTES_MAX    63

static void expect_mark(struct plain_check *c, struct sql_lexer *l, char mark)
{
	if (!sql_take_mark(l, mark))
		plain_give_up(c, l);
}

static void expect_keyword(struct plain_check *c, struct sql_lexer *l, const char *word)
{
	if (!sql_take_keyword(l, word))
		plain_give_up(c, l);
}

/* Without a CAST, a rowid is compared as a number. */
static bool has_cast_key(unsigned traits)
{
	return (traits & (PLAIN_ROWID | PLAIN_DISTANT)) == PLAIN_ROWID || (traits & TRAIT_CAST_KEY);
}

/* `op` may also be a keyword that compares, such as USING. */
unsigned plain_compare(struct plain_check *c, struct sql_token op, unsigned left, unsigned right)
{
	const bool is_equality = sql_token_is_mark(&op, '=') || sql_token_is_word(&op, "USING");
	const bool is_lookup =
	    ((left & PLAIN_DISTANT) && (right & TRAIT_RANDOM)) || ((right & PLAIN_DISTANT) && (left & TRAIT_RANDOM));
	const bool converts =
	    ((left & PLAIN_TEXTUAL) && (right & PLAIN_NUMERIC)) || ((right & PLAIN_TEXTUAL) && (left & PLAIN_NUMERIC));

	if ((left | right) & (is_equality ? PLAIN_OPAQUE : SPECIAL_COLLATION))
		plain_refuse(c, op);
	if (converts && (sql_token_is_operator(&op, "< <= > >=") || sql_token_is_word(&op, "BETWEEN")))
		plain_refuse(c, op);
	if (has_cast_key(left) && !(right & TRAIT_COLLATE))
		plain_check_collation(c, PLAIN_ROWID | (right & SPECIAL_COLLATION));
	c->collated_comparisons += ((left | right) & PLAIN_COLLATED) != 0;
	return ((left | right) & TRAIT_RANDOM) | (is_lookup ? TRAIT_RANDOM_LOOKUP : 0);
}

/* ---- operands */

static unsigned take_list(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned traits = 0;

	do
		traits |= plain_take_expression(c, l, scope);
	while (sql_take_mark(l, ','));
	return traits;
}

/* The opening parenthesis has been taken. SQLite runs a subquery only once unless it is correlated. */
static unsigned take_subquery(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const size_t first = plain_column_count(c), random_calls = c->random_calls, outermost = c->outermost_column;
	unsigned traits;

	c->subqueries++;
	c->outermost_column = SIZE_MAX;
	plain_read_select(c, sql_take_until(l, 0), scope, ROLE_POSITIONAL);
	traits = plain_traits(c, first, plain_column_count(c)) & (SPECIAL_COLLATION | PLAIN_NUMERIC);
	if (c->outermost_column < first && c->random_calls > random_calls)
		traits |= TRAIT_RANDOM;
	c->outermost_column = MIN(c->outermost_column, outermost);
	plain_pop(c, first);
	expect_mark(c, l, ')');
	return traits;
}

static unsigned check_function(struct plain_check *c, struct sql_token name)
{
	enum plain_function kind = PLAIN_UNLISTED;
	char text[NAME_BYTES_MAX + 1];

	if (name.end - name.start <= NAME_BYTES_MAX) {
		sql_unquote(text, name.start, name.end);
		kind = c->schema->classify(c->schema->extensions, text);
	}
	if (kind == PLAIN_UNLISTED || name.kind == SQL_TOKEN_QUOTED || (kind == PLAIN_RANDOM && !c->allows_random))
		plain_refuse(c, name);
	c->random_calls += kind == PLAIN_RANDOM;
	return kind == PLAIN_RANDOM ? TRAIT_RANDOM : 0;
}

/* The opening parenthesis has been taken. */
static unsigned take_call(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			  struct sql_token name)
{
	const bool compares = sql_take_keyword(l, "DISTINCT") || sql_token_is_any(&name, "min max nullif");
	const size_t json_columns = c->json_columns;
	unsigned traits = check_function(c, name);
	struct sql_token next;

	if (sql_token_is_any(&name, AGGREGATES)) {
		c->aggregates++;
		c->aggregate = name;
	}
	sql_take_keyword(l, "ALL");
	next = plain_peek(*l);
	if (!sql_take_mark(l, '*') && !sql_token_is_mark(&next, ')'))
		traits |= take_list(c, l, scope);
	if (compares && (traits & SPECIAL_COLLATION))
		plain_refuse(c, name);
	if (c->json_columns > json_columns && sql_token_is_any(&name, SUBTYPE_READERS))
		plain_refuse(c, name);
	if (sql_token_is_any(&name, "json jsonb json_extract jsonb_extract"))
		c->json_columns = json_columns;
	plain_check_collation(c, compares ? traits : 0);
	plain_take_order_and_limit(c, l, scope, 0, ROLE_POSITIONAL);
	expect_mark(c, l, ')');
	if (sql_take_keyword(l, "FILTER")) {
		expect_mark(c, l, '(');
		expect_keyword(c, l, "WHERE");
		plain_take_expression(c, l, scope);
		expect_mark(c, l, ')');
	}
	next = plain_peek(*l);
	if (sql_take_keyword(l, "OVER")) {
		plain_refuse(c, next);
		if (!sql_take_parentheses(l))
			sql_token_take(l);
	}
	return sql_token_is_any(&name, "likely unlikely likelihood") ? traits : traits & TRAIT_RANDOM;
}

static unsigned take_case(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			  struct sql_token keyword)
{
	const bool has_operand = !sql_comes_next(*l, "WHEN");
	const unsigned operand = has_operand ? plain_take_expression(c, l, scope) : 0;
	unsigned traits = operand;

	while (sql_take_keyword(l, "WHEN")) {
		const unsigned when = plain_take_expression(c, l, scope);

		traits |= has_operand ? plain_compare(c, keyword, operand, when) : when;
		expect_keyword(c, l, "THEN");
		traits |= plain_take_expression(c, l, scope);
	}
	if (sql_take_keyword(l, "ELSE"))
		traits |= plain_take_expression(c, l, scope);
	expect_keyword(c, l, "END");
	return traits & TRAIT_RANDOM;
}

/* The opening parenthesis has been taken. */
static unsigned take_cast(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const unsigned traits = plain_take_expression(c, l, scope);

	expect_keyword(c, l, "AS");
	sql_take_until(l, 0);
	expect_mark(c, l, ')');
	return traits & (SPECIAL_COLLATION | PLAIN_ROWID | TRAIT_RANDOM);
}

/* Takes what follows the first row value in `(a, b) > (?, ?)`. False: something else follows. */
static bool take_constant_bound(struct sql_lexer *l)
{
	struct sql_lexer rest = *l, values;
	struct sql_token t = sql_token_take(&rest);

	if (!sql_token_is_operator(&t, "< <= > >=") || !sql_take_inside(&rest, &values))
		return false;
	while (sql_token_next(&values, &t))
		if (!sql_token_is_literal(&t) && t.kind != SQL_TOKEN_VARIABLE && !sql_token_is_operator(&t, ", -"))
			return false;
	*l = rest;
	return true;
}

static unsigned take_enclosed(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	struct sql_token comma, op;
	unsigned traits;

	if (sql_begins_select(*l))
		return take_subquery(c, l, scope);
	traits = plain_take_expression(c, l, scope);
	comma = plain_peek(*l);
	while (sql_take_mark(l, ',')) { /* Each element of a row value has its own collation. */
		const unsigned next = plain_take_expression(c, l, scope);

		traits |= next | (has_cast_key(traits) || has_cast_key(next) ? TRAIT_CAST_KEY : 0);
		traits &= ~(unsigned)TRAIT_COLLATE;
	}
	expect_mark(c, l, ')');
	if (!sql_token_is_mark(&comma, ','))
		return traits;
	op = plain_peek(*l);
	if (take_constant_bound(l))
		return plain_compare(c, op, traits, 0);
	plain_refuse(c, comma);
	return traits;
}

static unsigned take_column(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			    struct sql_token name)
{
	uint64_t table = 0;
	unsigned traits;

	while (sql_take_mark(l, '.')) {
		table = sql_token_hash(&name);
		name = sql_token_take(l);
	}
	if (table == 0 && sql_token_is_literal(&name))
		return 0;
	traits = plain_resolve(c, scope, table, &name);
	if ((traits & TRAIT_RANDOM) && !c->allows_random)
		plain_refuse(c, name);
	c->json_columns += (traits & PLAIN_JSON) != 0;
	return traits & ~(unsigned)(PLAIN_HIDDEN | TRAIT_COLLATE);
}

static unsigned take_negation(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope);

static unsigned take_primary(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const struct sql_lexer start = *l;
	const struct sql_token t = sql_token_take(l);

	if (t.kind == SQL_TOKEN_NUMBER || t.kind == SQL_TOKEN_BLOB || t.kind == SQL_TOKEN_VARIABLE)
		return 0;
	if (sql_token_is_mark(&t, '('))
		return take_enclosed(c, l, scope);
	if (sql_token_is_word(&t, "CASE"))
		return take_case(c, l, scope, t);
	if (sql_token_is_word(&t, "NOT"))
		return take_negation(c, l, scope) & TRAIT_RANDOM;
	if (!sql_token_is_name(&t) && t.kind != SQL_TOKEN_REF) {
		*l = start;
		plain_give_up(c, l);
		return 0;
	}
	if (!sql_take_mark(l, '('))
		return take_column(c, l, scope, t);
	if (sql_token_is_word(&t, "EXISTS"))
		return take_subquery(c, l, scope) & TRAIT_RANDOM;
	return sql_token_is_word(&t, "CAST") ? take_cast(c, l, scope) : take_call(c, l, scope, t);
}

/* An operand with its signs, which keep its collation, and with COLLATE. */
static unsigned take_operand(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned kept = ~0u, traits;

	while (sql_take_mark(l, '-') || sql_take_mark(l, '+') || sql_take_mark(l, '~'))
		kept = SPECIAL_COLLATION | PLAIN_ROWID | TRAIT_RANDOM;
	if (!plain_descend(c, l, 1))
		return 0;
	traits = take_primary(c, l, scope) & kept;
	c->depth--;
	while (sql_comes_next(*l, "COLLATE")) {
		plain_refuse(c, sql_token_take(l));
		sql_token_take(l);
		traits = (traits & ~(unsigned)PLAIN_ROWID) | PLAIN_COLLATED | TRAIT_COLLATE;
	}
	return traits;
}

/* ---- operators, from the highest precedence to the lowest */

static unsigned take_value(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned traits = take_operand(c, l, scope);

	for (struct sql_token t = plain_peek(*l); sql_token_is_operator(&t, "+ - * / % || & | << >> -> ->>");
	     t = plain_peek(*l)) {
		l->p = t.end;
		if (sql_token_is_operator(&t, "-> ->>"))
			check_function(c, t);
		traits = (traits | take_operand(c, l, scope)) & TRAIT_RANDOM;
	}
	return traits;
}

static unsigned take_relation(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned traits = take_value(c, l, scope);

	for (struct sql_token t = plain_peek(*l); sql_token_is_operator(&t, "< <= > >="); t = plain_peek(*l)) {
		l->p = t.end;
		traits = plain_compare(c, t, traits, take_value(c, l, scope));
	}
	return traits;
}

/* What follows IN. */
static unsigned take_set(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const size_t first = plain_column_count(c);
	unsigned traits;

	if (!sql_take_mark(l, '(')) {
		c->subqueries++;
		plain_take_table(c, l, scope);
		traits = plain_traits(c, first, plain_column_count(c)) & SPECIAL_COLLATION;
		plain_pop(c, first);
		return traits;
	}
	if (sql_begins_select(*l))
		return take_subquery(c, l, scope);
	if (sql_take_mark(l, ')'))
		return 0;
	traits = take_list(c, l, scope);
	expect_mark(c, l, ')');
	return traits;
}

/* Takes an operator that has the precedence of =, and its further operands. False: none comes next. */
static bool take_test(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope, unsigned *traits)
{
	struct sql_lexer rest = *l;
	const bool is_negated = sql_take_keyword(&rest, "NOT");
	const struct sql_token t = sql_token_take(&rest);
	const unsigned left = *traits;

	if (sql_token_is_any(&t, "ISNULL NOTNULL") || (is_negated && sql_token_is_word(&t, "NULL"))) {
		*traits &= TRAIT_RANDOM;
	} else if (sql_token_is_operator(&t, "= == <> !=")) {
		*traits = plain_compare(c, t, left, take_relation(c, &rest, scope));
	} else if (sql_token_is_word(&t, "IS")) {
		sql_take_keyword(&rest, "NOT");
		sql_take_keyword(&rest, "DISTINCT FROM");
		const unsigned compared = sql_comes_next(rest, "NULL") ? left & TRAIT_RANDOM : left;

		*traits = plain_compare(c, t, compared, take_relation(c, &rest, scope));
	} else if (sql_token_is_word(&t, "IN")) {
		*traits = plain_compare(c, t, left, take_set(c, &rest, scope));
	} else if (sql_token_is_word(&t, "BETWEEN")) {
		*traits = plain_compare(c, t, left, take_relation(c, &rest, scope));
		expect_keyword(c, &rest, "AND");
		*traits |= plain_compare(c, t, left, take_relation(c, &rest, scope));
	} else if (sql_token_is_any(&t, "LIKE GLOB REGEXP MATCH")) {
		check_function(c, t);
		*traits |= take_relation(c, &rest, scope);
		if (sql_take_keyword(&rest, "ESCAPE"))
			*traits |= take_value(c, &rest, scope);
		*traits &= TRAIT_RANDOM;
	} else {
		return false;
	}
	*l = rest;
	return true;
}

static unsigned take_negation(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned traits = take_relation(c, l, scope);

	while (take_test(c, l, scope, &traits))
		continue;
	return traits;
}

/* SQLite does not show a virtual table the collation of a term in an OR. */
unsigned plain_take_expression(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const size_t collated_comparisons = c->collated_comparisons;
	unsigned traits = take_negation(c, l, scope);
	struct sql_token disjunction = {0};

	for (struct sql_token t = plain_peek(*l); sql_token_is_any(&t, "AND OR"); t = plain_peek(*l)) {
		l->p = t.end;
		if (sql_token_is_word(&t, "OR"))
			disjunction = t;
		traits = (traits | take_negation(c, l, scope)) & (TRAIT_RANDOM | TRAIT_RANDOM_LOOKUP);
	}
	if (disjunction.kind != SQL_TOKEN_END && c->collated_comparisons > collated_comparisons)
		plain_refuse(c, disjunction);
	return traits;
}

void plain_take_condition(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const unsigned traits = plain_take_expression(c, l, scope);

	c->verdict.has_random_lookup |= (traits & TRAIT_RANDOM_LOOKUP) != 0;
}

unsigned plain_take_own_terms(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	unsigned all = 0;

	do {
		const struct plain_verdict before = c->verdict;
		const size_t subqueries = c->subqueries;
		const unsigned traits = take_negation(c, l, scope);

		if (c->subqueries == subqueries && !c->has_given_up && (c->allows_random || !(traits & TRAIT_RANDOM)))
			c->verdict = before;
		all |= traits;
	} while (sql_take_keyword(l, "AND") || sql_take_keyword(l, "OR"));
	return all;
}
