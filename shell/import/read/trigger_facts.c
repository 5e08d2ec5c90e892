/* trigger_facts.c - see trigger_facts.h. */
#include "shell/import/read/trigger_facts.h"

struct trigger_facts trigger_examine(const char *sql, size_t len)
{
	struct trigger_facts facts = {.body = {sql, sql + len}};
	struct sql_token before = {0}, t;

	while (sql_token_next(&facts.body, &t) && !sql_token_is_any(&t, "DELETE INSERT UPDATE"))
		before = t;
	if (sql_token_is_word(&t, "INSERT"))
		facts.event = sql_token_is_word(&before, "AFTER") ? AFTER_INSERT : BEFORE_INSERT;
	else
		facts.event = sql_token_is_word(&t, "UPDATE") ? ON_UPDATE : ON_DELETE;
	for (struct sql_lexer l = facts.body; !facts.may_ignore && sql_token_next(&l, &t);)
		facts.may_ignore = sql_token_is_word(&t, "RAISE") && sql_take_mark(&l, '(') && sql_take(&l, "IGNORE");
	return facts;
}

bool trigger_next_written(struct sql_lexer *body, struct sql_token *table)
{
	for (struct sql_token t; sql_token_next(body, &t);) {
		bool updates = sql_token_is_word(&t, "UPDATE") && !sql_take(body, "SET"); /* not DO UPDATE SET */

		if (updates && sql_take(body, "OR"))
			sql_token_take(body); /* REPLACE, IGNORE or the like */
		if (updates || sql_token_is_word(&t, "INTO") ||
		    (sql_token_is_word(&t, "DELETE") && sql_take(body, "FROM"))) {
			*table = sql_token_take(body);
			return true;
		}
	}
	return false;
}

/* t has just been read from l. Without arguments, a date function gives the current time. */
static bool is_current_time(const struct sql_token *t, struct sql_lexer l)
{
	return sql_token_is_any(t, "CURRENT_TIMESTAMP CURRENT_DATE CURRENT_TIME") || sql_token_is_named(t, "now") ||
	       (sql_token_is_any(t, "date datetime julianday unixepoch") && sql_take_mark(&l, '(') &&
		(sql_take_mark(&l, ')') || sql_take(&l, "subsec")));
}

bool trigger_sets_time(struct sql_lexer body, struct sql_token *column)
{
	bool has_time = false;
	int depth = 0;

	if (!sql_take_keyword(&body, "SET") || !sql_token_next(&body, column) || !sql_take_mark(&body, '='))
		return false;
	for (struct sql_token t;
	     sql_token_next(&body, &t) && !sql_token_is_word(&t, "WHERE") && !sql_token_is_mark(&t, ';');) {
		depth += sql_token_is_mark(&t, '(') - sql_token_is_mark(&t, ')');
		if ((depth == 0 && sql_token_is_mark(&t, ',')) || sql_token_is_any(&t, "CASE FROM NEW OLD"))
			return false;
		has_time |= is_current_time(&t, body);
	}
	return has_time;
}
