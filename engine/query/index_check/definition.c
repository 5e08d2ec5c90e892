/* definition.c - see definition.h. */
#include "engine/query/index_check/definition.h"

#include "common/sql/result_names.h"

struct sql_lexer definition_keys(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	while (sql_token_next(&l, &t) && !sql_token_is_mark(&t, '('))
		;
	return l;
}

struct sql_lexer definition_take_key(struct sql_lexer *keys)
{
	struct sql_lexer key = {keys->p, keys->p};
	struct sql_lexer without_last = key;

	for (struct sql_token t; sql_token_next_outer(keys, &t) && !sql_token_is_operator(&t, ", )"); key.end = keys->p)
		without_last = key;
	/* ASC and DESC may also be the names of columns. As a sort order they stand where an alias would. */
	return sql_column_has_alias(key) ? without_last : key;
}

/* Each constraint is replaced by one without an effect, so its name and its ON CONFLICT clause can stay. */
void definition_put_without_indexes(struct buf *out, const char *sql, bool keeps_primary_key)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_token t;

	while (sql_token_next(&l, &t)) {
		if (!sql_token_is_word(&t, "UNIQUE") &&
		    (keeps_primary_key || !sql_token_is_word(&t, "PRIMARY") || !sql_take_keyword(&l, "KEY")))
			continue;
		if (!sql_take_keyword(&l, "ASC"))
			sql_take_keyword(&l, "DESC");
		buf_put(out, sql, (size_t)(t.start - sql));
		buf_puts(out, sql_take_parentheses(&l) ? "CHECK(1)" : "NULL");
		sql = l.p;
	}
	buf_puts(out, sql);
}
