/* table_names.c - see table_names.h. */
#include "common/sql/table_names.h"

/* These words are reserved, so none can be a name. WINDOW is not, and would hide the tables after a column "window". */
static bool ends_clause(const struct sql_token *t)
{
	static const char *const words[] = {"SELECT", "VALUES", "WHERE", "GROUP", "HAVING", "ORDER"};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (sql_token_is_word(t, words[i]))
			return true;
	return false;
}

/* Whether the definition of a CTE or a window comes next: name [(columns)] AS [[NOT] MATERIALIZED] (. */
static bool peek_definition(struct sql_lexer l, struct sql_token *name)
{
	sql_take(&l, "RECURSIVE");
	*name = sql_token_take(&l);
	if (sql_take_mark(&l, '(')) {
		do
			sql_token_take(&l);
		while (sql_take_mark(&l, ','));
		sql_take_mark(&l, ')');
	}
	return sql_token_is_name(name) &&
	       (sql_take(&l, "AS NOT MATERIALIZED") || sql_take(&l, "AS MATERIALIZED") || sql_take(&l, "AS")) &&
	       sql_take_mark(&l, '(');
}

static void add_cte(struct table_names *n, const struct sql_token *name)
{
	n->clause = CLAUSE_WITH;
	if (n->cte_count == TABLE_NAMES_CTES_MAX)
		return;
	n->ctes[n->cte_count].name = *name;
	n->ctes[n->cte_count++].depth = n->outer.len;
}

static bool is_cte(const struct table_names *n, const struct sql_token *name)
{
	for (size_t i = 0; i < n->cte_count; i++)
		if (sql_token_same_name(&n->ctes[i].name, name))
			return true;
	return false;
}

/* Updates the state for a token that is not a table's name. Returns true if the next token may be one. */
static bool advance(struct table_names *n, const struct sql_token *t, const struct sql_token *before, bool expects)
{
	bool is_comma = sql_token_is_mark(t, ',');
	struct sql_token defined;

	if (sql_token_is_mark(t, '(')) {
		buf_put_u8(&n->outer, (uint8_t)n->clause);
		n->clause = expects && !sql_token_is_word(before, "IN") ? CLAUSE_FROM : CLAUSE_OTHER;
		return n->clause == CLAUSE_FROM;
	}
	/* In some compound SELECTs, SQLite does not look for the CTEs of the statement in its LIMIT clause. */
	if (sql_token_is_mark(t, ')') || sql_token_is_mark(t, ';') || sql_token_is_word(t, "LIMIT")) {
		while (n->cte_count > 0 && n->ctes[n->cte_count - 1].depth >= n->outer.len)
			n->cte_count--;
		n->clause =
		    sql_token_is_mark(t, ')') && n->outer.len > 0 ? n->outer.data[--n->outer.len] : CLAUSE_OTHER;
	} else if (ends_clause(t)) {
		n->clause = CLAUSE_OTHER;
	} else if (sql_token_is_word(t, "FROM") && !sql_token_is_word(before, "DISTINCT")) {
		n->clause = CLAUSE_FROM;
		return true;
	} else if (is_comma && n->clause == CLAUSE_FROM) {
		return !peek_definition(n->lexer, &defined);
	} else if (is_comma && n->clause == CLAUSE_WITH && peek_definition(n->lexer, &defined)) {
		add_cte(n, &defined);
	}
	return sql_token_is_word(t, "JOIN") || sql_token_is_word(t, "IN");
}

bool table_names_next(struct table_names *n, struct sql_token *name)
{
	struct sql_token before = {0}, t;
	bool expects = false;

	for (; (t = sql_token_take(&n->lexer)).kind != SQL_TOKEN_END; before = t) {
		if (sql_token_is_word(&t, "WITH") && peek_definition(n->lexer, name)) {
			add_cte(n, name);
			expects = false;
		} else if (expects && sql_token_is_name(&t) && !ends_clause(&t)) {
			bool has_schema = sql_take_mark(&n->lexer, '.');

			*name = has_schema ? sql_token_take(&n->lexer) : t;
			if (sql_token_is_name(name) && (has_schema || !is_cte(n, name)))
				return true;
			expects = false;
		} else {
			expects = advance(n, &t, &before, expects);
		}
	}
	return false;
}
