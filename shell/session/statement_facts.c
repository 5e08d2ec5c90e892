/* statement_facts.c - see statement_facts.h. */
#include "shell/session/statement_facts.h"

/* Only the tokens outside parentheses matter. */
static void read_clauses(struct statement_facts *facts, struct sql_lexer *lexer)
{
	for (struct sql_token t; sql_token_next_outer(lexer, &t);) {
		if (sql_token_is_word(&t, "WHERE")) {
			facts->danger = NULL;
		} else if (facts->kind == SQL_DDL && sql_token_is_word(&t, "DROP")) {
			facts->danger = "DROP removes the column with all its values.";
		} else if (sql_token_is_name(&t)) {
			facts->name = t;
		}
	}
}

static const char *danger_of(const struct sql_token *verb)
{
	if (sql_token_is_word(verb, "UPDATE"))
		return "UPDATE without WHERE changes every row.";
	if (sql_token_is_word(verb, "DELETE"))
		return "DELETE without WHERE deletes every row.";
	return sql_token_is_word(verb, "DROP") ? "DROP removes it with all its content." : NULL;
}

struct statement_facts statement_examine(const char *sql, size_t len)
{
	struct statement_facts facts = {0};
	struct sql_lexer lexer = {sql, sql + len};
	enum sql_kind kind;

	sql_take_with(&lexer);
	kind = sql_kind_of(lexer.p, lexer.end);
	facts.kind = kind == SQL_SHOW ? SQL_READ : kind == SQL_INDEX || kind == SQL_ALTER ? SQL_DDL : kind;
	facts.name = sql_token_take(&lexer);
	facts.danger = danger_of(&facts.name);
	read_clauses(&facts, &lexer);
	return facts;
}
