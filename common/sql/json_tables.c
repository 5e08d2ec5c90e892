/* json_tables.c - see json_tables.h. */
#include "common/sql/json_tables.h"

#define PORTABLE_NAMES "json_each json_tree"
#define ALL_NAMES      PORTABLE_NAMES " jsonb_each jsonb_tree"

bool sql_name_is_json_table(const char *name)
{
	return sql_name_is_any(name, ALL_NAMES);
}

bool sql_is_json_table(const struct sql_token *name)
{
	return sql_token_is_named_any(name, ALL_NAMES);
}

bool sql_is_portable_json_table(const struct sql_token *name)
{
	return sql_token_is_named_any(name, PORTABLE_NAMES);
}

bool sql_may_use_json(struct sql_lexer text)
{
	return sql_has_word(text.p, text.end, "json") || memmem(text.p, (size_t)(text.end - text.p), "->", 2) != NULL;
}
