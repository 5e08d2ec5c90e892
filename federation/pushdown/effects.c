/* effects.c - see effects.h. */
#include "federation/pushdown/effects.h"

#include <sys/param.h>

#include "common/sql/call_walk.h"
#include "common/sql/plain/plain.h"
#include "engine/probe/probe_text.h"
#include "engine/query/functions/sql_functions.h"
#include "engine/query/plain_schema.h"

#define TIME_FUNCTIONS "date time datetime julianday unixepoch strftime timediff"
#define TIME_WORDS     "now subsec subsecond localtime utc"
#define INFALLIBLE_FUNCTIONS                                                                                           \
	TIME_FUNCTIONS " coalesce ifnull iif instr length likely lower ltrim max min nullif round rtrim sign substr "  \
		       "substring trim typeof unicode unlikely upper"
#define NAME_BYTES_MAX      63
#define TIME_CALL_BYTES_MAX 1000 /* a longer call counts as volatile, so that nested ones need linear time */

static bool may_read_clock(const struct pushdown *p, const struct sql_token *function, struct sql_lexer rest)
{
	struct sql_lexer arguments = {rest.p, rest.p + MIN(rest.end - rest.p, TIME_CALL_BYTES_MAX)};

	sql_take_parentheses(&arguments);
	rest.end = arguments.p;
	if (rest.end - rest.p == TIME_CALL_BYTES_MAX ||
	    text_may_read_clock((struct sql_lexer){function->start, rest.end}))
		return true;
	for (struct sql_token t; sql_token_next(&rest, &t);) {
		const struct query_value *v =
		    t.kind == SQL_TOKEN_VARIABLE ? numbered_text_value(p->statement, &t) : NULL;

		if (v != NULL && v->type == QUERY_TEXT && v->data.len > 0)
			t = (struct sql_token){.start = v->data.bytes, .end = v->data.bytes + v->data.len};
		if (sql_token_is_named_any(&t, TIME_WORDS))
			return true;
	}
	return false;
}

static unsigned effects_of_call(const struct pushdown *p, const struct sql_token *function, struct sql_lexer rest)
{
	char name[NAME_BYTES_MAX + 1] = "";
	unsigned effects = EFFECT_CALL;

	if (function->end - function->start <= NAME_BYTES_MAX)
		sql_unquote(name, function->start, function->end);
	if (!sql_function_allowed(name) &&
	    sqlite3_keyword_check(function->start, (int)(function->end - function->start)))
		return 0;
	if (sql_function_kind(name) & CALLS_COUNTER)
		effects |= EFFECT_SESSION;
	if (sql_function_classify(p->q->extensions, name) != PLAIN_DETERMINISTIC)
		effects |= EFFECT_VOLATILE;
	if (sql_name_is_any(name, TIME_FUNCTIONS) && may_read_clock(p, function, rest))
		effects |= EFFECT_VOLATILE;
	if (!sql_name_is_any(name, INFALLIBLE_FUNCTIONS))
		effects |= EFFECT_ERROR;
	if (sql_name_is_any(name, "min max hex octet_length"))
		effects |= EFFECT_ENCODING;
	return effects;
}

static bool is_replaced_operator(const struct pushdown *p, const struct sql_token *t)
{
	static const char *const operators[] = {"LIKE", "GLOB", "REGEXP"};

	for (size_t i = 0; i < sizeof(operators) / sizeof(operators[0]); i++)
		if (sql_token_is_word(t, operators[i]))
			return extensions_provide(p->q->extensions, operators[i]);
	return false;
}

unsigned effects_of(const struct pushdown *p, struct sql_lexer text)
{
	struct call_walk calls = call_walk_of(text);
	unsigned effects = 0;
	struct sql_token t;

	while (call_walk_next(&calls, &t))
		effects |= effects_of_call(p, &t, calls.rest);
	while (sql_token_next(&text, &t)) {
		if (token_is_current_time(&t) || is_replaced_operator(p, &t))
			effects |= EFFECT_VOLATILE;
		else if (sql_token_is_operator(&t, "-> ->>") || sql_token_is_word(&t, "REGEXP"))
			effects |= EFFECT_CALL | EFFECT_ERROR;
		else if (sql_token_is_operator(&t, "< <= > >=") || sql_token_is_any(&t, "ORDER BETWEEN OVER CAST"))
			effects |= EFFECT_ENCODING;
	}
	return effects;
}

size_t effects_count_subtype_readers(struct sql_lexer text)
{
	struct call_walk calls = call_walk_of(text);
	size_t count = 0;

	for (struct sql_token name; call_walk_next(&calls, &name);)
		count += sql_token_is_named_any(&name, SUBTYPE_READERS);
	return count;
}
