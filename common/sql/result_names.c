/* result_names.c - see result_names.h. */
#include "common/sql/result_names.h"

#include <ctype.h>
#include <string.h>

#include "common/sql/literal.h"
#include "common/sql/lock_clause.h"
#include "common/sql/outline.h"

#define DEPTH_MAX  8  /* of subqueries in result columns; each level repeats the text of those below */
#define PASSES_MAX 32 /* over the text in search of names in ORDER BY; nested and compound SELECTs repeat that */

struct naming {
	struct buf *out;
	const char *given;      /* the statement */
	struct sql_lexer plain; /* the same with spaces in place of its clauses */
	size_t copied;          /* bytes of the statement */
	sql_column_test *needs_name;
	const char *keywords;   /* that begin the lists of columns */
	ptrdiff_t search_bytes; /* that those searches may still read */
};

/* An alias is a last name that stands where an operator could. END, LIKE and others can be names too. */
bool sql_column_has_alias(struct sql_lexer column)
{
	bool wants_operand = true;
	size_t open_cases = 0;

	for (struct sql_token t; sql_token_next_outer(&column, &t);) {
		if (t.kind == SQL_TOKEN_MARK) {
			wants_operand = !sql_token_is_mark(&t, '(');
		} else if (wants_operand) {
			open_cases += sql_token_is_word(&t, "CASE");
			wants_operand = sql_token_is_any(&t, "NOT CASE WHEN DISTINCT FROM");
		} else if (open_cases > 0 && sql_token_is_word(&t, "END")) {
			open_cases--;
		} else if (!sql_token_is_any(&t, "NOT NULL ISNULL NOTNULL")) {
			if (sql_token_is_word(&t, "AS") || clause_is_empty(column))
				return true;
			wants_operand = true;
		}
	}
	return false;
}

/* FOR can also be the name of a table or column, and SQLite does not name `t.for` after its text. */
static bool may_be_rewritten(const char *column, const char *end)
{
	return sql_has_token(column, end, "SELECT") && sql_has_token(column, end, "LIMIT FOR");
}

bool sql_has_parameter(const char *column, const char *end)
{
	return sql_next_parameter(&(struct sql_lexer){column, end}, &(struct sql_token){0});
}

/* Whether the text may itself use the name of a column that has a parameter, a call or a subquery. */
static bool may_use_names(struct sql_lexer l)
{
	for (struct sql_token t; sql_token_next(&l, &t);) {
		if (sql_token_is_word(&t, "NATURAL"))
			return true;
		for (const char *p = t.start; t.kind == SQL_TOKEN_QUOTED && *t.start != '\'' && p < t.end; p++)
			if (strchr("?:@$(", *p) != NULL)
				return true;
	}
	return false;
}

/* The ORDER BY of the SELECT whose columns end at `rest`. */
static struct sql_lexer find_order(struct naming *n, struct sql_lexer rest)
{
	const char *start = sql_take_until(&rest, STOP_AT(CLAUSE_ORDER)).p;
	const struct sql_lexer order = sql_take_until(&rest, STOP_AT(CLAUSE_LIMIT));

	n->search_bytes -= order.end - start;
	return order;
}

static bool uses_name(struct naming *n, struct sql_lexer order, struct sql_lexer alias)
{
	const struct sql_token name = sql_token_take(&alias);

	n->search_bytes -= order.end - order.p;
	for (struct sql_token t; n->search_bytes > 0 && sql_token_next(&order, &t);)
		if (t.kind == SQL_TOKEN_QUOTED && *t.start != '\'' && sql_token_same_name(&t, &name))
			return true;
	return false;
}

/* SQLite's name includes the comments before the next token. ORDER BY prefers an alias to a table's column, so a name
 * that it uses must not become one. */
static void name_column(struct naming *n, struct sql_lexer column, struct sql_lexer order)
{
	const size_t start = (size_t)(column.p - n->plain.p), end = (size_t)(column.end - n->plain.p);
	const char *name_end = sql_skip_space(column.end, n->plain.end);
	struct buf alias = {0};

	if (!n->needs_name(n->given + start, n->given + end) || sql_column_has_alias(column))
		return;
	while (name_end > column.end && isspace((unsigned char)name_end[-1]))
		name_end--;
	sql_put_identifier(&alias, column.p, (size_t)(name_end - column.p));
	if (!alias.failed && !uses_name(n, order, sql_span(&alias))) {
		buf_put(n->out, n->given + n->copied, end - n->copied);
		buf_printf(n->out, " AS %.*s", SPAN(sql_span(&alias)));
		n->copied = end;
	}
	n->out->failed |= alias.failed;
	buf_fini(&alias);
}

/* The names inside a column are visible only there, but those of a CTE and of a subquery in FROM are outside too. */
static void name_columns(struct naming *n, struct sql_lexer l, unsigned depth)
{
	for (struct sql_token t; sql_token_next(&l, &t);) {
		struct sql_lexer list, column, order = {l.end, l.end};

		if (!sql_token_is_any(&t, n->keywords))
			continue;
		if (!sql_take_keyword(&l, "DISTINCT"))
			sql_take_keyword(&l, "ALL");
		list = sql_take_until(&l, STOP_AT_ANY_CLAUSE);
		if (n->search_bytes > 0)
			order = find_order(n, l);
		while (sql_take_item(&list, &column)) {
			if (depth < DEPTH_MAX && may_use_names(column))
				name_columns(n, column, depth + 1);
			name_column(n, column, order);
		}
	}
}

/* Without keywords, it only copies the statement. */
static void put_named(struct buf *out, struct sql_lexer statement, sql_column_test *needs_name, const char *keywords)
{
	struct naming n = {.out = out, .given = statement.p, .needs_name = needs_name, .keywords = keywords};
	struct buf plain = {0};

	if (keywords != NULL)
		sql_put_without_locks(&plain, statement.p, statement.end);
	if (plain.len > 0 && !plain.failed) {
		n.plain = sql_span(&plain);
		n.search_bytes = may_use_names(n.plain) ? PASSES_MAX * (ptrdiff_t)plain.len : 0;
		name_columns(&n, n.plain, 0);
	}
	buf_put(out, statement.p + n.copied, (size_t)(statement.end - statement.p) - n.copied);
	out->failed |= plain.failed;
	buf_fini(&plain);
}

void sql_put_with_aliases(struct buf *out, struct sql_lexer statement, sql_column_test *needs_name)
{
	const bool may_pass = memchr(statement.p, '(', (size_t)(statement.end - statement.p)) != NULL ||
			      sql_has_word(statement.p, statement.end, "main");

	put_named(out, statement, needs_name, may_pass ? "SELECT RETURNING" : NULL);
}

void sql_put_with_parameter_names(struct buf *out, struct sql_lexer statement)
{
	const char *keywords = sql_has_word(statement.p, statement.end, "RETURNING") ? "RETURNING" : NULL;

	put_named(out, statement, sql_has_parameter, may_use_names(statement) ? "SELECT RETURNING" : keywords);
}

void sql_put_with_result_names(struct buf *out, struct sql_lexer statement)
{
	sql_put_with_aliases(out, statement, may_be_rewritten);
}
