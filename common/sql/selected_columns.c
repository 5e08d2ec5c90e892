/* selected_columns.c - see selected_columns.h. */
#include "common/sql/selected_columns.h"

#include "common/sql/outline.h"

#define DEPTH_MAX 64

static bool is_listed(const struct sql_token *name, const char *columns)
{
	struct sql_lexer l = {columns, columns + strlen(columns)};
	struct sql_token t;

	while (sql_token_is_name(name) && sql_token_next(&l, &t))
		if (sql_token_is_name(&t) && sql_token_same_name(&t, name))
			return true;
	return false;
}

static bool is_wildcard(const struct sql_token *before, const struct sql_token *t)
{
	return sql_token_is_mark(t, '*') && (sql_token_is_any(before, "SELECT DISTINCT ALL") ||
					     sql_token_is_mark(before, ',') || sql_token_is_mark(before, '.'));
}

static bool is_at_end_of_from(struct sql_lexer l)
{
	struct sql_token next;

	return !sql_token_next(&l, &next) || sql_token_is_mark(&next, ')') || sql_token_is_mark(&next, ';') ||
	       sql_token_is_any(&next, "WHERE ORDER LIMIT");
}

/* A wildcard over one subquery, or over one name that is not the table's, adds nothing to what that selects. */
static bool is_from_other_source(struct sql_lexer l, const char *table)
{
	struct sql_lexer inside;
	struct sql_token name;

	if (!sql_take_keyword(&l, "FROM"))
		return false;
	if (sql_take_inside(&l, &inside)) {
		if (!sql_begins_select(inside))
			return false;
	} else if (!sql_token_next(&l, &name) || sql_token_is_named(&name, table)) {
		return false;
	}
	if (is_at_end_of_from(l))
		return true;
	sql_take_keyword(&l, "AS");
	return sql_token_next(&l, &name) && sql_token_is_name(&name) && is_at_end_of_from(l);
}

/* With groups, min() and max() can choose one of several duplicate rows. */
static bool hides_operand(const struct sql_token *t, bool has_groups)
{
	return sql_token_is_any(t, "IN EXISTS count sum total avg group_concat string_agg") ||
	       (!has_groups && sql_token_is_any(t, "min max"));
}

bool sql_may_select_column(struct sql_lexer l, const char *table, const char *columns)
{
	const bool has_groups = sql_has_token(l.p, l.end, "GROUP OVER");
	bool is_in_result[DEPTH_MAX] = {false}, has_table = false, has_column = false;
	struct sql_token t, before = {0};
	size_t depth = 0;

	for (; sql_token_next(&l, &t); before = t) {
		const enum sql_clause clause = sql_clause_at(&before, &t, l.end);

		if (clause != CLAUSE_NONE) {
			is_in_result[depth] = clause == CLAUSE_SELECT;
		} else if (sql_token_is_mark(&t, '(')) {
			if (++depth == DEPTH_MAX)
				return true;
			is_in_result[depth] = is_in_result[depth - 1];
		} else if (sql_token_is_mark(&t, ')') && depth > 0) {
			depth--;
		} else if (!hides_operand(&t, has_groups) || !sql_take_parentheses(&l)) {
			const bool selects_all = is_wildcard(&before, &t) && !is_from_other_source(l, table);

			has_table |= sql_token_is_named(&t, table);
			has_column |= is_in_result[depth] && (selects_all || is_listed(&t, columns));
		}
	}
	return has_table && has_column;
}
