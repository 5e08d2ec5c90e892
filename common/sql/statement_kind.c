/* statement_kind.c - see statement_kind.h. */
#include "common/sql/statement_kind.h"

#include "common/sql/lock_clause.h"
#include "common/sql/table_refs.h"

#include <strings.h>

/* The most frequent come first. */
static const struct {
	char word[sizeof("SAVEPOINT")];
	enum sql_kind kind;
} verbs[] = {
    {"SELECT", SQL_READ},          {"INSERT", SQL_DML},         {"UPDATE", SQL_DML},
    {"DELETE", SQL_DML},           {"WITH", SQL_WITH},          {"BEGIN", SQL_BEGIN},
    {"COMMIT", SQL_COMMIT},        {"REPLACE", SQL_DML},        {"SAVEPOINT", SQL_SAVEPOINT},
    {"RELEASE", SQL_RELEASE},      {"ROLLBACK", SQL_ROLLBACK},  {"END", SQL_COMMIT},
    {"VALUES", SQL_READ},          {"EXPLAIN", SQL_READ},       {"PRAGMA", SQL_PRAGMA},
    {"CREATE", SQL_DDL},           {"DROP", SQL_DDL},           {"ALTER", SQL_ALTER},
    {"VACUUM", SQL_VACUUM},        {"SHOW", SQL_SHOW},          {"ADD", SQL_MEMBERSHIP},
    {"REMOVE", SQL_MEMBERSHIP},    {"START", SQL_FEED},         {"STOP", SQL_FEED},
    {"REBALANCE", SQL_MEMBERSHIP}, {"ABANDON", SQL_MEMBERSHIP}, {"CANCEL", SQL_MEMBERSHIP},
    {"RESET", SQL_MEMBERSHIP},
};

static enum sql_kind take_verb(struct sql_lexer *l)
{
	const char *word = sql_skip_blank(l->p, l->end);
	size_t len;

	l->p = sql_skip_word(word, l->end);
	len = (size_t)(l->p - word);
	if (len == 0 || len >= sizeof(verbs[0].word))
		return SQL_OTHER;
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (verbs[i].word[0] == (*word & ~0x20) && verbs[i].word[len] == '\0' &&
		    strncasecmp(word, verbs[i].word, len) == 0)
			return verbs[i].kind;
	return SQL_OTHER;
}

static bool ends_statement(const struct sql_token *t)
{
	return t->kind == SQL_TOKEN_END || sql_token_is_mark(t, ';');
}

enum sql_kind sql_kind_of(const char *sql, const char *end)
{
	struct sql_lexer l = {sql, end};
	enum sql_kind kind = take_verb(&l);
	struct sql_token first, second;

	switch (kind) {
	case SQL_DDL:
		return sql_take(&l, "INDEX") || sql_take(&l, "UNIQUE INDEX") ? SQL_INDEX : kind;
	case SQL_ALTER:
		return sql_take(&l, "PARTITION") ? SQL_MEMBERSHIP : kind;
	case SQL_FEED:
		return sql_take(&l, "FEED") ? kind : sql_take(&l, "REBALANCE") ? SQL_MEMBERSHIP : SQL_OTHER;
	case SQL_VACUUM: /* VACUUM [schema] [INTO file]: whatever follows the schema counts as INTO */
		first = sql_token_take(&l);
		second = sql_token_take(&l);
		return ends_statement(&first) || (ends_statement(&second) && !sql_token_is_word(&first, "INTO"))
			   ? kind
			   : SQL_VACUUM_INTO;
	case SQL_ROLLBACK: /* ROLLBACK [TRANSACTION [name]] [TO savepoint] */
		sql_take(&l, "TRANSACTION");
		first = sql_token_take(&l);
		return sql_token_is_word(&first, "TO") || sql_comes_next(l, "TO") ? SQL_ROLLBACK_TO : kind;
	default:
		return kind;
	}
}

/* The main statement follows the first parentheses that have neither AS nor a comma after them. */
void sql_take_with(struct sql_lexer *l)
{
	struct sql_token t;

	for (bool goes_on = sql_take(l, "WITH"); goes_on && sql_token_next_outer(l, &t);)
		goes_on = !sql_token_is_mark(&t, '(') || sql_take_keyword(l, "AS") || sql_take_mark(l, ',');
}

enum sql_kind sql_main_kind_of(const char *sql, const char *end)
{
	struct sql_lexer l = {sql_skip_blank(sql, end), end};

	sql_take_with(&l);
	return sql_kind_of(l.p, end);
}

/* ---- statements of interactive transactions */

static bool is_finished(struct sql_lexer l)
{
	sql_take(&l, "TRANSACTION");
	return sql_skip_blank(l.p, l.end) == l.end;
}

/* l is after ROLLBACK. SQLite ignores the name of a transaction. */
static bool is_whole_rollback(struct sql_lexer l)
{
	const bool may_have_name = sql_take(&l, "TRANSACTION");
	struct sql_lexer rest = l;
	const struct sql_token name = sql_token_take(&rest);

	return sql_skip_blank(may_have_name && sql_token_is_name(&name) ? rest.p : l.p, l.end) == l.end;
}

/* l is after BEGIN. */
static enum begin_kind read_begin(struct sql_lexer l)
{
	if (sql_take(&l, "IMMEDIATE"))
		return BEGIN_IMMEDIATE;
	if (sql_take(&l, "EXCLUSIVE"))
		return BEGIN_EXCLUSIVE;
	sql_take(&l, "TRANSACTION");
	if (sql_take(&l, "CONCURRENT"))
		return is_finished(l) ? BEGIN_CONCURRENT : BEGIN_DEFERRED;
	return sql_take(&l, "READONLY") && is_finished(l) ? BEGIN_READONLY : BEGIN_DEFERRED;
}

bool sql_is_explain(const char *p, const char *end)
{
	return sql_comes_next((struct sql_lexer){sql_skip_blank(p, end), end}, "EXPLAIN");
}

struct statement_text statement_text_read(const char *sql, size_t len)
{
	struct sql_lexer l = {sql_skip_blank(sql, sql + len), sql + len};
	struct statement_text text = {.kind = l.p < l.end ? sql_kind_of(l.p, l.end) : SQL_READ,
				      .is_federated = sql_has_ref(l.p, l.end),
				      .has_quoted_ref = sql_has_quoted_ref(l.p, l.end)};
	struct lock_clauses clauses;

	text.locks = sql_find_lock_clauses(&clauses, l.p, l.end);
	text.no_wait = lock_clauses_find(&clauses, LOCK_NOWAIT) != NULL;
	if (text.kind == SQL_BEGIN && sql_take(&l, "BEGIN"))
		text.begin = read_begin(l);
	else if (text.kind == SQL_ROLLBACK && sql_take(&l, "ROLLBACK") && !is_whole_rollback(l))
		text.kind = SQL_ROLLBACK_TO;
	return text;
}
