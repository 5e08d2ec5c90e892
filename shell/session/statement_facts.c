/* statement_facts.c - see statement_facts.h. */
#include "shell/session/statement_facts.h"

static void read_pragma(struct statement_facts *facts, struct sql_lexer *lexer)
{
	facts->name = sql_take_qualified(lexer, &(struct sql_token){0});
	if (sql_take_mark(lexer, '=') || sql_take_mark(lexer, '('))
		facts->value = sql_token_take(lexer);
}

/* Only the tokens outside parentheses matter. */
static void read_clauses(struct statement_facts *facts, struct sql_lexer *lexer)
{
	for (struct sql_token t; sql_token_next_outer(lexer, &t);) {
		if (sql_token_is_word(&t, "WHERE")) {
			facts->danger = NULL;
		} else if (sql_token_is_word(&t, "RETURNING")) {
			facts->returns_rows = true;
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
	facts.returns_rows = facts.kind == SQL_READ || facts.kind == SQL_PRAGMA;
	facts.name = sql_token_take(&lexer);
	facts.danger = danger_of(&facts.name);
	if (facts.kind == SQL_PRAGMA)
		read_pragma(&facts, &lexer);
	else
		read_clauses(&facts, &lexer);
	return facts;
}
