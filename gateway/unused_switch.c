/* unused_switch.c - see unused_switch.h. */
#include "gateway/unused_switch.h"

#include <string.h>

#include "common/sql/outline.h"
#include "common/sql/splitter.h"
#include "engine/query/pragmas.h"

#define NAME       "foreign_keys"
#define VALUE_SIZE 16

struct search {
	bool has_extensions;
	struct sql_token off; /* the value of the PRAGMA that has had no effect so far; start NULL: there is none */
	bool has_begun;       /* a transaction is open that began after it, and there ON would be ignored */

	/* Of the current text. */
	bool is_stored;
	bool may_be_skipped;
	bool backs_up_commit; /* it is skipped only after a COMMIT has succeeded */
};

/* Whether the statement sets foreign_keys to a value of one short token. */
static bool read_switch(struct sql_lexer l, struct sql_token *value, bool *is_on)
{
	char text[VALUE_SIZE];

	if (!sql_take(&l, "PRAGMA") || pragma_take(&l) != pragma_find(NAME))
		return false;
	if (!sql_take_mark(&l, '=') && !sql_take_mark(&l, '('))
		return false;
	*value = sql_token_take(&l);
	sql_take_mark(&l, ')');
	if (value->kind == SQL_TOKEN_END || value->end - value->start >= VALUE_SIZE ||
	    sql_skip_space(l.p, l.end) != l.end)
		return false;
	sql_unquote(text, value->start, value->end);
	*is_on = pragma_is_on(text);
	return true;
}

/* This role can run no PRAGMA that writes, and DDL only if that changes nothing. */
static bool ignores_switch(const struct search *s, struct sql_lexer l, enum sql_kind kind)
{
	if (sql_may_change_schema(kind))
		return sql_is_conditional_ddl(l.p, l.end);
	if (sql_has_word(l.p, l.end, NAME) || sql_has_word(l.p, l.end, "pragma_" NAME))
		return false;
	return sql_is_control(kind) || kind == SQL_PRAGMA || (kind == SQL_READ && !s->has_extensions);
}

/* The text keeps its length, and so do the positions of its errors. */
static void overwrite_with_on(const struct sql_token *value)
{
	char *text = (char *)(uintptr_t)value->start;

	memset(text, ' ', (size_t)(value->end - value->start));
	text[0] = '1';
}

static void note_switch(struct search *s, const struct sql_token *value, bool is_on)
{
	if (is_on && s->off.start != NULL && !s->has_begun && !s->may_be_skipped)
		overwrite_with_on(&s->off);
	s->off = *value;
	if (is_on || s->is_stored)
		s->off.start = NULL;
	s->has_begun = false;
}

static void note_statement(struct search *s, struct sql_lexer l)
{
	const enum sql_kind kind = sql_main_kind_of(l.p, l.end);
	struct sql_token value;
	bool is_on;

	if (read_switch(l, &value, &is_on))
		note_switch(s, &value, is_on);
	else if (!ignores_switch(s, l, kind))
		s->off.start = NULL;
	else if (kind == SQL_BEGIN || kind == SQL_SAVEPOINT)
		s->has_begun = true;
	else if ((kind == SQL_COMMIT || kind == SQL_ROLLBACK) && (!s->may_be_skipped || s->backs_up_commit))
		s->has_begun = false;
}

static void search_text(struct search *s, const struct query_statement *text)
{
	const char *p = text->sql, *end = p + text->sql_len;

	if (s->off.start == NULL && strcasestr(p, NAME) == NULL)
		return;
	while ((p = sql_skip_blank(p, end)) < end) {
		const struct sql_lexer statement = {p, sql_statement_end(p, end)};

		note_statement(s, statement);
		p = statement.end;
	}
}

void unused_switch_rewrite_request(struct query_request *request, bool has_extensions)
{
	struct search s = {.has_extensions = has_extensions};

	for (size_t i = 0; i < request->statement_count; i++)
		search_text(&s, &request->statements[i]);
}

void unused_switch_rewrite_pipeline(struct pipeline *p, bool has_extensions)
{
	struct search s = {.has_extensions = has_extensions};

	for (size_t i = 0; i < p->step_count; i++) {
		const struct pipeline_step *step = &p->steps[i];

		s.is_stored = step->has_sql_id;
		s.may_be_skipped = step->condition != 0;
		s.backs_up_commit = pipeline_step_is_fallback(p, i) && p->steps[i - 1].text.kind == SQL_COMMIT;
		if (step_executes(step) && step->refusal == NULL && step->statement.sql != NULL)
			search_text(&s, &step->statement);
	}
}
