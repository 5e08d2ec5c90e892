/* module.c - see module.h. */
#include "common/sql/module.h"

#include "common/sql/outline.h"

/* FTS5 accepts abbreviations, and FTS3 has no such option. */
static bool is_content_option(const struct sql_module *m, const struct sql_token *key)
{
	if (sql_token_is_named(&m->name, "fts5") && key->kind == SQL_TOKEN_WORD)
		return strncasecmp(key->start, "content", (size_t)(key->end - key->start)) == 0;
	return !sql_token_is_named(&m->name, "fts3") && sql_token_is_named(key, "content");
}

struct sql_module sql_module_of(const char *create)
{
	struct sql_lexer l = {create, create + strlen(create)}, arguments, item;
	struct sql_module m = {0};
	struct sql_token token;

	while (sql_token_next(&l, &token) && !sql_token_is_word(&token, "USING"))
		continue;
	m.name = sql_token_take(&l);
	if (!sql_take_inside(&l, &arguments))
		return m;
	m.arguments = arguments;
	while (sql_take_item(&arguments, &item)) {
		token = sql_token_take(&item);
		if (sql_take_mark(&item, '=') && is_content_option(&m, &token)) {
			m.has_content_option = true;
			m.content = sql_token_take(&item);
		}
	}
	return m;
}

bool sql_module_is_full_text(const struct sql_module *m)
{
	return sql_token_is_named_any(&m->name, "fts5 fts4 fts3");
}
