/* trigger.c - see trigger.h. */
#include "common/sql/trigger.h"

#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"

static enum sql_verb event_of(const struct sql_token *t)
{
	if (sql_token_is_word(t, "INSERT"))
		return VERB_INSERT;
	if (sql_token_is_word(t, "UPDATE"))
		return VERB_UPDATE;
	return sql_token_is_word(t, "DELETE") ? VERB_DELETE : VERB_OTHER;
}

/* BEGIN may also be a name, so the body is known by the verb after it. */
static bool begins_body(const struct sql_token *t, struct sql_lexer rest)
{
	const enum sql_kind next = sql_token_is_word(t, "BEGIN") ? sql_kind_of(rest.p, rest.end) : SQL_OTHER;

	return sql_is_read_or_dml(next);
}

struct sql_trigger sql_trigger_read(const char *sql)
{
	struct sql_lexer l = {sql, sql + strlen(sql)};
	struct sql_trigger trigger = {0};
	const char *when = NULL;
	struct sql_token t;

	while (sql_token_next(&l, &t) && (trigger.event = event_of(&t)) == VERB_OTHER)
		trigger.is_after = sql_token_is_word(&t, "AFTER");
	while (sql_token_next(&l, &t) && !begins_body(&t, l))
		if (when == NULL && sql_token_is_word(&t, "WHEN"))
			when = t.end;
	trigger.when = (struct sql_lexer){when != NULL ? when : t.start, t.start};
	trigger.body = l;
	trigger.has_or_ignore = sql_has_phrase(l.p, l.end, "OR IGNORE");
	for (l = sql_trigger_when_and_body(&trigger); sql_token_next(&l, &t);)
		if (sql_token_is_word(&t, "RAISE") && sql_take_mark(&l, '(') && sql_take(&l, "IGNORE"))
			trigger.raises_ignore = true;
	return trigger;
}

struct sql_lexer sql_trigger_when_and_body(const struct sql_trigger *trigger)
{
	return (struct sql_lexer){trigger->when.p, trigger->body.end};
}

bool sql_trigger_take_statement(struct sql_lexer *body, struct sql_lexer *statement)
{
	*statement = (struct sql_lexer){body->p, sql_statement_end(body->p, body->end)};
	if (statement->end == body->end)
		return false;
	body->p = statement->end + 1;
	return true;
}
