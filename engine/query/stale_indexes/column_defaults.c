/* column_defaults.c - see column_defaults.h. */
#include "engine/query/stale_indexes/column_defaults.h"

#include "common/sql/lexer.h"

#define DIGITS     "0123456789"
#define DIGITS_MAX 9 /* SQLite's parser keeps longer integers as text */

static bool is_small_integer(const char *text, size_t len)
{
	const size_t sign = text[0] == '-';

	return len > sign && len - sign <= DIGITS_MAX && strspn(text + sign, DIGITS) == len - sign;
}

bool column_default_is_stable(const char *text, enum sql_affinity affinity)
{
	const size_t len = strlen(text);
	struct sql_lexer l = {text, text + len};
	const struct sql_token first = sql_token_take(&l);

	if (len == 0 || is_small_integer(text, len))
		return true;
	if (sql_take_mark(&l, '(')) /* ADD COLUMN accepts a function's call only for a table without rows. */
		return first.kind == SQL_TOKEN_WORD && !sql_token_is_word(&first, "CAST");
	if (first.end != text + len)
		return false;
	if (first.kind == SQL_TOKEN_QUOTED)
		return affinity == SQL_AFFINITY_TEXT || affinity == SQL_AFFINITY_BLOB ||
		       strpbrk(text, DIGITS) == NULL || is_small_integer(text + 1, len - 2);
	return sql_token_is_any(&first, "NULL CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP") ||
	       (sql_token_is_any(&first, "TRUE FALSE") && affinity != SQL_AFFINITY_TEXT);
}
