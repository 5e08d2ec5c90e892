/* select.c - the SELECTs and tables of the list of plain statements; see check.h. */
#include <sys/param.h>

#include "common/sql/outline.h"
#include "common/sql/plain/check.h"

/* It is read again at each use, as SQLite does. */
struct cte {
	struct sql_token name;
	struct sql_lexer columns, select;
	size_t previous, last; /* the visible one before it, and the last one of its WITH; counted from 1 */
	bool is_materialized, is_open, is_recursive;
};

/* The tables of one FROM. */
struct sources {
	size_t count;
	struct sql_token sorted; /* where the last sorted one begins; SQL_TOKEN_END: there is none */
	bool is_page;            /* that is the first table, and has a LIMIT */
};

static bool has_ended(struct sql_lexer l)
{
	return sql_skip_space(l.p, l.end) == l.end;
}

static struct cte *cte_at(const struct plain_check *c, size_t number)
{
	return (struct cte *)(void *)c->ctes.data + number - 1;
}

/* ---- tables */

void plain_take_with(struct plain_check *c, struct sql_lexer *l)
{
	const size_t first = c->ctes.len / sizeof(struct cte) + 1;

	if (!sql_take_keyword(l, "WITH"))
		return;
	sql_take_keyword(l, "RECURSIVE");
	do {
		struct cte cte = {.name = sql_token_take(l), .previous = c->last_cte};

		sql_take_inside(l, &cte.columns);
		sql_take_keyword(l, "AS");
		cte.is_materialized = !sql_take_keyword(l, "NOT MATERIALIZED") && sql_take_keyword(l, "MATERIALIZED");
		if (!sql_take_inside(l, &cte.select) || !buf_reserve(&c->ctes, sizeof(cte))) {
			plain_give_up(c, l);
			break;
		}
		buf_put(&c->ctes, &cte, sizeof(cte));
		c->last_cte = c->ctes.len / sizeof(cte);
	} while (sql_take_mark(l, ','));
	for (size_t i = first; i <= c->ctes.len / sizeof(struct cte); i++)
		cte_at(c, i)->last = c->last_cte;
}

/* Reads the SELECT of a view or CTE, which sees the CTEs up to last_cte. `names` may be empty. */
static struct plain_source read_named(struct plain_check *c, struct sql_lexer names, struct sql_lexer select,
				      const struct plain_scope *outer, size_t last_cte)
{
	const size_t first = plain_column_count(c), visible = c->last_cte;
	struct plain_source source;
	size_t count = 0;

	c->last_cte = last_cte;
	source = plain_read_select(c, select, outer, clause_is_empty(names) ? ROLE_SOURCE : ROLE_POSITIONAL);
	c->last_cte = visible;
	for (struct sql_lexer item; first + count < plain_column_count(c) && sql_take_item(&names, &item); count++) {
		const struct sql_token name = sql_token_take(&item);

		plain_columns(c)[first + count].name = sql_token_hash(&name);
	}
	/* A star gives a column of USING only once, so the places of the others are unknown. */
	if (count > 0 && first + count < plain_column_count(c))
		plain_refuse(c, plain_peek(select));
	return source;
}

void plain_add_view(struct plain_check *check, const char *create_view)
{
	struct sql_lexer l = {create_view, create_view + strlen(create_view)}, names = {0};

	for (struct sql_token t; !sql_take_inside(&l, &names) && !sql_comes_next(l, "AS") && sql_token_next(&l, &t);)
		continue;
	sql_take_keyword(&l, "AS");
	check->view = read_named(check, names, l, NULL, 0);
}

static struct plain_source read_cte(struct plain_check *c, size_t number, const struct plain_scope *scope)
{
	const struct cte cte = *cte_at(c, number);
	struct plain_source source = {0};

	if (cte.is_open) {
		cte_at(c, number)->is_recursive = true;
		plain_refuse(c, cte.name);
		return source;
	}
	cte_at(c, number)->is_open = true;
	source = read_named(c, cte.columns, cte.select, scope->outer, cte.last);
	cte_at(c, number)->is_open = false;
	source.is_stored |= cte.is_materialized || cte_at(c, number)->is_recursive;
	return source;
}

struct plain_source plain_take_table(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	const bool was_plain = c->verdict.is_plain;
	const size_t first = plain_column_count(c);
	struct plain_table table = {0};
	struct plain_source source;
	struct sql_lexer arguments;

	table.name = sql_take_qualified(l, &table.schema);
	for (size_t i = c->last_cte; i > 0 && table.schema.kind == SQL_TOKEN_END; i = cte_at(c, i)->previous) {
		c->work_left -= c->work_left > 0;
		if (sql_token_is_name(&table.name) && sql_token_same_name(&table.name, &cte_at(c, i)->name))
			return read_cte(c, i, scope);
	}
	table.has_arguments = sql_take_inside(l, &arguments);
	c->view = (struct plain_source){0};
	if (!c->schema->describe(c->schema->arg, c, &table))
		plain_refuse(c, table.name);
	if (was_plain && !c->verdict.is_plain)
		c->verdict.obstacle = table.name;
	source = c->view;
	while (table.has_arguments && !has_ended(arguments)) {
		const unsigned random = plain_take_expression(c, &arguments, scope) & TRAIT_RANDOM;

		for (size_t i = first; i < plain_column_count(c); i++)
			plain_columns(c)[i].traits |= random;
		if (!sql_take_mark(&arguments, ','))
			plain_expect_end(c, arguments);
		if (c->has_given_up)
			break;
	}
	return source;
}

/* ---- FROM: first the tables, because an ON may use later ones */

static void take_source(struct plain_check *c, struct sql_lexer *from, struct plain_scope *scope, struct sources *all)
{
	const size_t first = plain_column_count(c);
	struct sql_token schema, alias = {0};
	const struct sql_token start = plain_peek(*from);
	struct plain_source source;
	struct sql_lexer inside;

	if (sql_take_inside(from, &inside)) {
		source = plain_read_select(c, inside, scope->outer, ROLE_SOURCE);
	} else {
		alias = sql_take_qualified(&(struct sql_lexer){from->p, from->end}, &schema);
		source = plain_take_table(c, from, scope);
	}
	sql_take_alias(from, &alias);
	scope->end = plain_column_count(c);
	for (size_t i = first; i < scope->end; i++) {
		plain_columns(c)[i].table = sql_token_hash(&alias);
		if (source.is_stored)
			plain_columns(c)[i].traits &= ~(unsigned)(PLAIN_DISTANT | TRAIT_RANDOM | TRAIT_RANDOM_LOOKUP);
	}
	if (source.is_sorted) {
		all->sorted = start;
		all->is_page = all->count == 0 && source.is_limited;
	}
	all->count++;
}

static bool take_enclosed_join(struct sql_lexer *from, struct sql_lexer *join)
{
	struct sql_lexer ahead = *from;

	if (!sql_take_mark(&ahead, '(') || sql_begins_select(ahead))
		return false;
	return sql_take_inside(from, join);
}

static void read_sources(struct plain_check *c, struct sql_lexer from, struct plain_scope *scope, struct sources *all)
{
	if (!plain_descend(c, &from, (size_t)(from.end - from.p)))
		return;
	while (!has_ended(from) && !c->has_given_up) {
		struct sql_lexer join;
		struct sql_token alias;

		if (!take_enclosed_join(&from, &join)) {
			take_source(c, &from, scope, all);
		} else {
			read_sources(c, join, scope, all);
			if (sql_take_alias(&from, &alias))
				plain_refuse(c, alias);
		}
		sql_take_join(&from);
	}
	c->depth--;
}

static void compare_by_name(struct plain_check *c, struct sql_token keyword, unsigned traits)
{
	c->verdict.has_random_lookup |= (plain_compare(c, keyword, traits, traits) & TRAIT_RANDOM_LOOKUP) != 0;
}

static void read_join_conditions(struct plain_check *c, struct sql_lexer from, const struct plain_scope *scope)
{
	while (!has_ended(from) && !c->has_given_up) {
		struct sql_lexer inside, name;
		struct sql_token t;

		if (take_enclosed_join(&(struct sql_lexer){from.p, from.end}, &inside))
			read_join_conditions(c, inside, scope);
		sql_take_from_item(&from);
		sql_take_hint(&from);
		t = plain_peek(from);
		if (sql_take_keyword(&from, "ON"))
			plain_take_condition(c, &from, scope);
		else if (sql_take_keyword(&from, "USING") && sql_take_inside(&from, &inside))
			for (struct sql_token column; sql_take_item(&inside, &name) && sql_token_next(&name, &column);)
				compare_by_name(c, t, plain_resolve(c, scope, 0, &column));
		while (sql_token_next(&from, &t) && !sql_token_is_mark(&t, ',') && !sql_token_is_word(&t, "JOIN")) {
			c->may_use_unnamed |= sql_token_is_word(&t, "NATURAL");
			if (sql_token_is_word(&t, "NATURAL"))
				compare_by_name(c, t, plain_traits(c, scope->first, scope->end));
			else if (!sql_token_is_any(&t, "LEFT OUTER INNER CROSS"))
				plain_refuse(c, t);
		}
	}
}

static void refuse_sorted(struct plain_check *c, const struct sources *all)
{
	plain_refuse(c, all->sorted);
	c->verdict.searches_sorted_source = true;
}

void plain_read_update_from(struct plain_check *c, struct sql_lexer from, struct plain_scope *scope)
{
	struct sources all = {0};

	read_sources(c, from, scope, &all);
	read_join_conditions(c, from, scope);
	if (all.sorted.kind != SQL_TOKEN_END)
		refuse_sorted(c, &all);
}

/* ---- result columns */

/* Takes `*` or `table.*`. */
static bool take_star(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope)
{
	struct sql_lexer ahead = *l;
	const struct sql_token first = sql_token_take(&ahead);
	const bool is_qualified = sql_take_mark(&ahead, '.');
	const uint64_t table = sql_token_hash(&first);

	if (is_qualified ? !sql_take_mark(&ahead, '*') : !sql_token_is_mark(&first, '*'))
		return false;
	for (size_t i = scope->first; i < scope->end && c->work_left > 0; i++) {
		const struct plain_column column = plain_columns(c)[i];

		c->work_left--;
		if ((!is_qualified || column.table == table) && !(column.traits & PLAIN_HIDDEN))
			plain_push(c, (struct plain_column){.name = column.name, .traits = column.traits});
	}
	*l = ahead;
	return true;
}

static void take_result(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			enum plain_role role)
{
	struct sql_lexer column = *l;
	const struct sql_token start = plain_peek(*l);
	const size_t json_columns = c->json_columns, aggregates = c->aggregates;
	const unsigned traits = plain_take_expression(c, l, scope);
	const unsigned json = c->json_columns > json_columns ? PLAIN_JSON : 0;
	/* Elsewhere, the pushdown of a correlated subquery could take an alias for an outer column. */
	const bool marks_alias = sql_comes_next(*l, "AS") || (l->p > column.p && l->p[-1] == ')');
	struct sql_token name = sql_token_take(&column);

	while (sql_take_mark(&column, '.'))
		name = sql_token_take(&column);
	if (sql_take_alias(l, &name)) {
		if (!marks_alias && role != ROLE_OUTERMOST)
			plain_refuse(c, name);
	} else if (sql_token_is_any(&name, "TRUE FALSE") && column.p == l->p) {
		name = (struct sql_token){0};
	} else if (column.p < l->p) {
		name = (struct sql_token){0};
		if (role == ROLE_SOURCE && c->aggregates > aggregates)
			c->unnamed = start;
		else if (role == ROLE_SOURCE)
			plain_refuse(c, start);
	}
	plain_push(c, (struct plain_column){.name = sql_token_hash(&name), .traits = traits | json});
}

/* ---- SELECT */

/* A term of GROUP BY or ORDER BY. If it begins with a number, it may stand for a result column. */
static void take_key(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
		     unsigned result_traits)
{
	const struct sql_token start = plain_peek(*l);
	unsigned traits = plain_take_expression(c, l, scope);

	if (!sql_token_is_name(&start))
		traits |= result_traits;
	if ((traits & PLAIN_OPAQUE) || ((traits & TRAIT_RANDOM) && !c->allows_random))
		plain_refuse(c, start);
}

static bool is_own_collation(const struct plain_schema *schema, struct sql_token name)
{
	char text[sizeof("'NOCASE'")];

	if (schema->collation_traits == NULL || !sql_token_is_name(&name) ||
	    (size_t)(name.end - name.start) >= sizeof(text))
		return false;
	sql_unquote(text, name.start, name.end);
	return schema->collation_traits(schema->extensions, text) != PLAIN_OPAQUE;
}

/* False: the term of ORDER BY does not end with a COLLATE that is on the list. */
static bool take_collated_key(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			      unsigned result_traits)
{
	struct sql_lexer key = *l, rest = *l;
	struct sql_token t, next;

	do
		if (!sql_token_next_outer(&rest, &t) || sql_token_is_mark(&t, ',') || sql_token_is_word(&t, "LIMIT"))
			return false;
	while (!sql_token_is_word(&t, "COLLATE"));
	if (!is_own_collation(c->schema, sql_token_take(&rest)))
		return false;
	next = plain_peek(rest);
	if (sql_skip_blank(rest.p, rest.end) != rest.end && !sql_token_is_mark(&next, ',') &&
	    !sql_token_is_any(&next, "ASC DESC NULLS LIMIT"))
		return false;
	key.end = t.start;
	take_key(c, &key, scope, result_traits);
	plain_expect_end(c, key);
	*l = rest;
	return true;
}

void plain_take_order_and_limit(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
				unsigned result_traits, enum plain_role role)
{
	const bool allows_random = c->allows_random;

	for (bool has_more = sql_take_keyword(l, "ORDER BY"); has_more; has_more = sql_take_mark(l, ',')) {
		if (role != ROLE_OUTERMOST || !take_collated_key(c, l, scope, result_traits))
			take_key(c, l, scope, result_traits);
		if (!sql_take_keyword(l, "ASC"))
			sql_take_keyword(l, "DESC");
		if (!sql_take_keyword(l, "NULLS FIRST"))
			sql_take_keyword(l, "NULLS LAST");
	}
	c->allows_random = false;
	for (bool has_more = sql_take_keyword(l, "LIMIT"); has_more;
	     has_more = sql_take_keyword(l, "OFFSET") || sql_take_mark(l, ','))
		plain_take_expression(c, l, scope);
	c->allows_random = allows_random;
}

/* Pushes the columns of the first row, with the traits of all rows. */
static void take_values(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *scope,
			enum plain_role role)
{
	const size_t first = plain_column_count(c);
	struct sql_lexer row;

	c->allows_random = role == ROLE_OUTERMOST;
	while (!c->has_given_up && sql_take_row(l, &row)) {
		size_t i = first;

		do {
			const unsigned traits = plain_take_expression(c, &row, scope);

			if (i == plain_column_count(c))
				plain_push(c, (struct plain_column){0});
			if (i < plain_column_count(c))
				plain_columns(c)[i++].traits |= traits;
		} while (sql_take_mark(&row, ','));
		plain_expect_end(c, row);
	}
}

/* Takes what follows SELECT in an operand of a compound. Leaves only its results on the stack. */
static struct plain_source take_simple_select(struct plain_check *c, struct sql_lexer *l,
					      const struct plain_scope *outer, enum plain_role role)
{
	struct plain_scope scope = {outer, plain_column_count(c), plain_column_count(c)};
	const struct sql_token after_select = plain_peek(*l);
	const bool is_distinct = !sql_take_keyword(l, "ALL") && sql_take_keyword(l, "DISTINCT");
	struct sql_lexer results = sql_take_until(l, STOP_AT_ANY_CLAUSE);
	const struct sql_lexer from = sql_take_clause(l, "FROM", STOP_AT_ANY_CLAUSE);
	struct sources all = {0};
	struct plain_source made;

	c->allows_random = false;
	read_sources(c, from, &scope, &all);
	const size_t first_result = scope.end, aggregates = c->aggregates;

	c->allows_random = role == ROLE_OUTERMOST && !is_distinct;
	do
		if (!take_star(c, &results, &scope))
			take_result(c, &results, &scope, role);
	while (sql_take_mark(&results, ','));
	plain_expect_end(c, results);
	scope.end = plain_column_count(c);
	const unsigned result_traits = plain_traits(c, first_result, scope.end);

	if (is_distinct && (result_traits & PLAIN_OPAQUE))
		plain_refuse(c, after_select);
	c->allows_random = false;
	read_join_conditions(c, from, &scope);
	const bool is_filtered = sql_take_keyword(l, "WHERE");

	if (is_filtered)
		plain_take_condition(c, l, &scope);
	const bool is_grouped = sql_take_keyword(l, "GROUP BY");

	for (bool has_more = is_grouped; has_more; has_more = sql_take_mark(l, ','))
		take_key(c, l, &scope, result_traits);
	if (sql_take_keyword(l, "HAVING"))
		plain_take_condition(c, l, &scope);
	if (sql_comes_next(*l, "WINDOW")) {
		plain_refuse(c, sql_token_take(l));
		sql_take_until(l, STOP_AT_ANY_CLAUSE);
	}
	made = (struct plain_source){.is_sorted = sql_comes_next(*l, "ORDER BY"), .is_stored = all.count == 0};
	const struct sql_lexer ending = sql_take_until(&(struct sql_lexer){l->p, l->end}, STOP_AT(CLAUSE_LIMIT));

	made.is_limited = sql_comes_next((struct sql_lexer){ending.end, l->end}, "LIMIT");
	c->allows_random = role == ROLE_OUTERMOST;
	plain_take_order_and_limit(c, l, &scope, result_traits, role);

	const bool is_passed_on = all.count == 1 && !is_filtered && !is_grouped;
	const bool is_page = all.is_page && !is_filtered; /* A search may use an automatic index. */
	const bool merges_rows = is_distinct || is_grouped || c->aggregates > aggregates;

	if (all.sorted.kind != SQL_TOKEN_END && !is_passed_on && (merges_rows || !(made.is_sorted || is_page)))
		refuse_sorted(c, &all);
	made.is_sorted |= all.sorted.kind != SQL_TOKEN_END;
	for (size_t i = first_result; i < scope.end; i++)
		plain_columns(c)[scope.first + i - first_result] = plain_columns(c)[i];
	plain_pop(c, scope.first + scope.end - first_result);
	return made;
}

/* Adds the traits of an operand's columns to those of the first operand, and pops them. */
static void merge_operand(struct plain_check *c, size_t first, size_t operand)
{
	for (size_t i = 0; i < MIN(operand - first, plain_column_count(c) - operand); i++)
		plain_columns(c)[first + i].traits |= plain_columns(c)[operand + i].traits & ~(unsigned)PLAIN_ROWID;
	plain_pop(c, operand);
}

static struct plain_source take_operand(struct plain_check *c, struct sql_lexer *l, const struct plain_scope *outer,
					enum plain_role role)
{
	if (sql_take_keyword(l, "SELECT"))
		return take_simple_select(c, l, outer, role);
	if (sql_comes_next(*l, "VALUES"))
		take_values(c, l, &(struct plain_scope){outer, plain_column_count(c), plain_column_count(c)}, role);
	else
		plain_give_up(c, l);
	return (struct plain_source){.is_stored = true};
}

struct plain_source plain_read_select(struct plain_check *c, struct sql_lexer text, const struct plain_scope *outer,
				      enum plain_role role)
{
	const size_t first = plain_column_count(c), visible = c->last_cte;
	const bool allows_random = c->allows_random;
	struct plain_source made = {0};

	if (!plain_descend(c, &text, (size_t)(text.end - text.p)))
		return made;
	plain_take_with(c, &text);
	made = take_operand(c, &text, outer, role);
	for (struct sql_token t = plain_peek(text); sql_token_is_any(&t, "UNION EXCEPT INTERSECT");
	     t = plain_peek(text)) {
		const size_t operand = plain_column_count(c);
		const bool is_union_all = sql_take_keyword(&text, "UNION ALL");
		struct plain_source next;

		if (!is_union_all)
			sql_token_take(&text);
		if (!is_union_all || role != ROLE_OUTERMOST)
			plain_refuse(c, t);
		next = take_operand(c, &text, outer, role);
		if (next.is_sorted || next.is_limited)
			plain_refuse(c, t);
		made.is_sorted |= next.is_sorted;
		made.is_stored = (made.is_stored && next.is_stored) || !is_union_all;
		merge_operand(c, first, operand);
		for (size_t i = first; i < operand && (!is_union_all || next.is_sorted); i++)
			plain_check_collation(c, plain_columns(c)[i].traits);
	}
	for (size_t i = first; i < plain_column_count(c); i++) /* A subquery's column has a collation. */
		plain_columns(c)[i].traits &= ~(unsigned)PLAIN_ROWID;
	plain_expect_end(c, text);
	c->allows_random = allows_random;
	c->last_cte = visible;
	c->depth--;
	return made;
}
