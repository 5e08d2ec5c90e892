/* table_names.c - see table_names.h. */
#include "common/sql/table_names.h"

/* These words are reserved, so none can be a name. WINDOW is not, and would hide the tables after a column "window". */
static bool ends_from(const struct sql_token *t)
{
	static const char *const words[] = {"SELECT", "VALUES", "WHERE", "GROUP", "HAVING", "ORDER", "LIMIT"};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (sql_token_is_word(t, words[i]))
			return true;
	return sql_token_is_mark(t, ';');
}

bool table_names_next(struct table_names *n, struct sql_token *name)
{
	struct sql_token before = {0}, t;
	bool expects = false;

	for (; (t = sql_token_take(&n->lexer)).kind != SQL_TOKEN_END; before = t) {
		if (sql_token_is_mark(&t, '(')) {
			buf_put_u8(&n->outer, n->in_from);
			n->in_from = expects = expects && !sql_token_is_word(&before, "IN");
		} else if (sql_token_is_mark(&t, ')') && n->outer.len > 0) {
			n->in_from = n->outer.data[--n->outer.len];
			expects = false;
		} else if (ends_from(&t)) {
			n->in_from = expects = false;
		} else if (expects && sql_token_is_name(&t)) {
			*name = sql_take_mark(&n->lexer, '.') ? sql_token_take(&n->lexer) : t;
			if (sql_token_is_name(name))
				return true;
		} else if (sql_token_is_word(&t, "FROM") && !sql_token_is_word(&before, "DISTINCT")) {
			n->in_from = expects = true;
		} else {
			expects = sql_token_is_word(&t, "JOIN") || sql_token_is_word(&t, "IN") ||
				  (n->in_from && sql_token_is_mark(&t, ','));
		}
	}
	return false;
}
