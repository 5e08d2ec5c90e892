/* statement_kind.c - see statement_kind.h. */
#include "shell/session/statement_kind.h"

static const struct {
	const char *verb;
	enum statement_kind kind;
	const char *danger;
} verbs[] = {
    {"SELECT", STATEMENT_READ, NULL},
    {"VALUES", STATEMENT_READ, NULL},
    {"EXPLAIN", STATEMENT_READ, NULL},
    {"SHOW", STATEMENT_READ, NULL},
    {"INSERT", STATEMENT_CHANGE, NULL},
    {"REPLACE", STATEMENT_CHANGE, NULL},
    {"UPDATE", STATEMENT_CHANGE, "UPDATE without WHERE changes every row."},
    {"DELETE", STATEMENT_CHANGE, "DELETE without WHERE deletes every row."},
    {"CREATE", STATEMENT_SCHEMA, NULL},
    {"ALTER", STATEMENT_SCHEMA, NULL},
    {"DROP", STATEMENT_SCHEMA, "DROP removes it with all its content."},
    {"PRAGMA", STATEMENT_PRAGMA, NULL},
    {"BEGIN", STATEMENT_BEGIN, NULL},
    {"COMMIT", STATEMENT_COMMIT, NULL},
    {"END", STATEMENT_COMMIT, NULL},
    {"ROLLBACK", STATEMENT_ROLLBACK, NULL},
    {"SAVEPOINT", STATEMENT_SAVEPOINT, NULL},
    {"RELEASE", STATEMENT_RELEASE, NULL},
};

struct sql_token statement_next_token(struct sql_lexer *lexer)
{
	struct query_error error;
	struct sql_token t;

	if (sql_token_next(lexer, &t, &error) == QUERY_OK)
		return t;
	lexer->p = lexer->end;
	return (struct sql_token){.kind = SQL_TOKEN_END};
}

/* The next token outside parentheses; of a part in parentheses only the closing one. */
static struct sql_token next_outer_token(struct sql_lexer *lexer)
{
	struct sql_token t;
	long depth = 0;

	do {
		t = statement_next_token(lexer);
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
	} while (depth > 0 && t.kind != SQL_TOKEN_END);
	return t;
}

/* The first token, or the first behind the tables of a WITH. */
static struct sql_token read_verb(struct sql_lexer *lexer)
{
	struct sql_token t = statement_next_token(lexer), before;

	if (!sql_token_is_word(&t, "WITH"))
		return t;
	do {
		before = t;
		t = next_outer_token(lexer);
	} while (t.kind != SQL_TOKEN_END &&
		 !(sql_token_is_mark(&before, ')') && t.kind == SQL_TOKEN_WORD && !sql_token_is_word(&t, "AS")));
	return t;
}

static void read_pragma(struct statement_facts *facts, struct sql_lexer *lexer)
{
	struct sql_token t;

	do {
		facts->name = statement_next_token(lexer);
		t = statement_next_token(lexer);
	} while (sql_token_is_mark(&t, '.'));
	if (sql_token_is_mark(&t, '=') || sql_token_is_mark(&t, '('))
		facts->value = statement_next_token(lexer);
}

static void read_clauses(struct statement_facts *facts, struct sql_lexer *lexer)
{
	for (struct sql_token t; (t = next_outer_token(lexer)).kind != SQL_TOKEN_END;) {
		if (sql_token_is_word(&t, "WHERE"))
			facts->danger = NULL;
		else if (sql_token_is_word(&t, "RETURNING"))
			facts->returns_rows = true;
		else if (facts->kind == STATEMENT_SCHEMA && sql_token_is_word(&t, "DROP"))
			facts->danger = "DROP removes the column with all its values.";
		else if (facts->kind == STATEMENT_ROLLBACK && sql_token_is_word(&t, "TO"))
			facts->kind = STATEMENT_ROLLBACK_TO;
		else if (sql_token_is_name(&t))
			facts->name = t;
	}
}

struct statement_facts statement_examine(const char *sql, size_t len)
{
	struct statement_facts facts = {.kind = STATEMENT_OTHER};
	struct sql_lexer lexer = {sql, sql + len};
	struct sql_token verb = read_verb(&lexer);

	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (sql_token_is_word(&verb, verbs[i].verb))
			facts =
			    (struct statement_facts){.kind = verbs[i].kind, .danger = verbs[i].danger, .name = verb};
	facts.returns_rows = facts.kind == STATEMENT_READ || facts.kind == STATEMENT_PRAGMA;
	if (facts.kind == STATEMENT_PRAGMA)
		read_pragma(&facts, &lexer);
	else
		read_clauses(&facts, &lexer);
	return facts;
}
