/* statement_head.c - see statement_head.h. */
#include "common/sql/statement_head.h"

#include <string.h>

#include "common/sql/statement_kind.h"

static void take_name(struct sql_lexer *l, struct statement_head *h)
{
	h->name = sql_token_take(l);
	if (!sql_take_mark(l, '.'))
		return;
	h->schema = sql_token_is_named(&h->name, "temp") ? "temp" : "main";
	h->name = sql_token_take(l);
}

static enum head_verb take_insert(struct sql_lexer *l, struct statement_head *h)
{
	if (sql_take(l, "OR"))
		sql_token_take(l);
	sql_take(l, "INTO");
	take_name(l, h);
	if (sql_take(l, "AS"))
		sql_token_take(l);
	sql_take_parentheses(l);
	return sql_take(l, "SELECT") || sql_take(l, "WITH") ? HEAD_INSERT_SELECT : HEAD_OTHER;
}

static enum head_verb take_create(struct sql_lexer *l, struct statement_head *h)
{
	enum head_verb verb = HEAD_CREATE_OTHER;

	h->schema = sql_take(l, "TEMP") || sql_take(l, "TEMPORARY") ? "temp" : "main";
	if (sql_take(l, "TABLE"))
		verb = HEAD_CREATE_TABLE;
	else if (sql_take(l, "TRIGGER"))
		verb = HEAD_CREATE_TRIGGER;
	else if (!sql_take(l, "UNIQUE INDEX") && !sql_take(l, "VIRTUAL TABLE"))
		sql_token_take(l);
	h->if_not_exists = sql_take(l, "IF NOT EXISTS");
	take_name(l, h);
	h->if_not_exists = h->if_not_exists && strcmp(h->schema, "main") == 0;
	return verb;
}

struct statement_head statement_head_read(const char *sql, const char *end)
{
	struct sql_lexer l = {sql_skip_blank(sql, end), end};
	struct statement_head h = {0};

	sql_take_with(&l);
	if (sql_take(&l, "INSERT") || sql_take(&l, "REPLACE")) {
		h.verb = take_insert(&l, &h);
	} else if (sql_take(&l, "CREATE")) {
		h.verb = take_create(&l, &h);
	} else if (sql_take(&l, "DROP TABLE")) {
		sql_take(&l, "IF EXISTS");
		take_name(&l, &h);
		h.verb = HEAD_DROP_TABLE;
	} else if (sql_take(&l, "ALTER TABLE")) {
		take_name(&l, &h);
		h.verb = sql_take(&l, "RENAME TO") ? HEAD_RENAME_TABLE : HEAD_OTHER;
		h.new_name = sql_token_take(&l);
	}
	return h;
}
