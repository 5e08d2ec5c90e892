/* json_tables.c - see json_tables.h. */
#include "common/sql/json_tables.h"

#include <strings.h>

static const char *const all_names[] = {JSON_TABLES, NULL};
static const char *const portable_names[] = {JSON_TABLES_PORTABLE, NULL};

bool sql_name_is_json_table(const char *name)
{
	for (size_t i = 0; all_names[i] != NULL; i++)
		if (strcasecmp(name, all_names[i]) == 0)
			return true;
	return false;
}

static bool is_among(const struct sql_token *name, const char *const *names)
{
	for (; *names != NULL; names++)
		if (sql_token_is_named(name, *names))
			return true;
	return false;
}

bool sql_is_json_table(const struct sql_token *name)
{
	return is_among(name, all_names);
}

bool sql_is_portable_json_table(const struct sql_token *name)
{
	return is_among(name, portable_names);
}

bool sql_may_use_json(struct sql_lexer text)
{
	return sql_has_word(text.p, text.end, "json") || memmem(text.p, (size_t)(text.end - text.p), "->", 2) != NULL;
}
