/* newer_sql.c - see newer_sql.h. */
#include "engine/query/newer_sql.h"

#include <sqlite3.h>
#include <stddef.h>

#include "common/sql/lexer.h"

#define DEBIAN_13 46

enum place { ANYWHERE, IN_PARENTHESES, IN_ALTER };

static const struct {
	const char *message; /* a LIKE pattern */
	enum place place;
	int since;
} features[] = {
    {"unrecognized option: \"contentless_delete\"", ANYWHERE, 43},
    {"near \"ORDER\": syntax error", IN_PARENTHESES, 44},
    {"% function: json%_array_insert%", ANYWHERE, 53},
    {"% function: jsonb%", ANYWHERE, 45},
    {"wrong number of arguments to function json_valid()", ANYWHERE, 45},
    {"unrecognized option: \"tokendata\"", ANYWHERE, 45},
    {"% function: json_pretty%", ANYWHERE, 46},
    {"unrecognized token: \"%\\_%", ANYWHERE, 46},
    {"wrong number of arguments to function iif()", ANYWHERE, 49},
    {"% function: unistr_quote%", ANYWHERE, 50},
    {"no such table: jsonb%", ANYWHERE, 51},
    {"near \"ALTER\": syntax error", IN_ALTER, 53},
    {"near \"CONSTRAINT\": syntax error", IN_ALTER, 53},
    {"near \"CHECK\": syntax error", IN_ALTER, 53},
};

static enum place place_of(const char *sql, const char *at)
{
	struct sql_lexer l = {sql, at};
	struct sql_token t = sql_token_take(&l);
	int depth = 0;

	if (sql_token_is_word(&t, "ALTER"))
		return IN_ALTER;
	for (; t.kind != SQL_TOKEN_END; t = sql_token_take(&l))
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
	return depth > 0 ? IN_PARENTHESES : ANYWHERE;
}

int newer_sql_needed(const char *message, const char *sql, const char *at)
{
	for (size_t i = 0; i < sizeof(features) / sizeof(features[0]); i++)
		if (sqlite3_strlike(features[i].message, message, '\\') == 0 &&
		    (features[i].place == ANYWHERE || (sql != NULL && place_of(sql, at) == features[i].place)))
			return features[i].since;
	return 0;
}

enum query_code newer_sql_explain(struct query_error *error, const char *message, int needed)
{
	if (sqlite3_libversion_number() >= 3000000 + 1000 * needed)
		return query_error_set(error, QUERY_SQL_ERROR, "%s", message);
	return query_error_set(error, QUERY_SQL_ERROR,
			       "%.200s; this SQL needs SQLite 3.%d or later, and the node has %s: %sbuild Grizzly with "
			       "--with-sqlite",
			       message, needed, sqlite3_libversion(),
			       needed <= DEBIAN_13 ? "use Debian 13 or the container image, or " : "");
}
