/* repeatable.c - see repeatable.h. */
#include "engine/query/repeatable.h"

#include <stdio.h>

#include "common/sql/statement_kind.h"

bool pragma_ignores_data(const struct query_statement *text)
{
	struct sql_lexer l = {sql_skip_blank(text->sql, text->sql + text->sql_len), text->sql + text->sql_len};
	const struct pragma *pragma = sql_take(&l, "PRAGMA") ? pragma_take(&l) : NULL;
	return pragma != NULL && (pragma->rule == PRAGMA_SETTLED ||
				  (pragma->rule == PRAGMA_GET_ONLY && strcmp(pragma->name, "schema_version") != 0));
}

bool statement_ignores_data(const struct statement *s, const struct query_statement *text)
{
	if (s->is_pragma)
		return pragma_ignores_data(text);
	return s->calls_extension && !s->writes && !(s->calls & CALLS_LAST_ROWID) &&
	       !sql_has_token(text->sql, text->sql + text->sql_len, "FROM IN");
}

enum { OPCODE = 1, P4 = 5 }; /* columns of EXPLAIN */

#define FUNCTION_NAME_SIZE 256
#define TIME_FUNCTIONS                                                                                                 \
	"current_date current_time current_timestamp date datetime julianday strftime time timediff unixepoch"

/* q is at a row of EXPLAIN, which shows a function as "name(argument count)". */
static unsigned instruction_calls(const struct extensions *extensions, struct sql_cursor *q)
{
	const char *opcode = sql_text(q, OPCODE), *function;
	const bool is_scalar = strcmp(opcode, "Function") == 0;
	char name[FUNCTION_NAME_SIZE];
	unsigned calls;

	if (strcmp(opcode, "Delete") == 0)
		return CALLS_DELETE;
	if (!is_scalar && strcmp(opcode, "AggStep") != 0)
		return strcmp(opcode, "VOpen") == 0 ? CALLS_OTHER_STATE : 0;
	function = sql_text(q, P4);
	snprintf(name, sizeof(name), "%.*s", (int)strcspn(function, "("), function);
	calls = sql_function_kind(name);
	if (sql_name_is_any(name, TIME_FUNCTIONS))
		calls |= CALLS_TIME;
	if (extensions_define(extensions, name) || !sql_function_allowed(name))
		calls |= CALLS_OTHER_STATE;
	if (is_scalar && extensions_have_volatile(extensions, name))
		calls |= CALLS_VOLATILE;
	return calls;
}

static unsigned explain(struct query_conn *c, const char *sql)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	struct sql_cursor q;
	unsigned calls = 0;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	for (q = sql_open(c->db, "EXPLAIN %s", sql); sql_next(&q);)
		calls |= instruction_calls(c->options.extensions, &q);
	if (sql_close(&q) != SQLITE_OK)
		calls = CALLS_UNKNOWN;
	c->authorizer.phase = phase;
	return calls;
}

unsigned statement_program_calls(struct query_conn *c, struct statement *s)
{
	const int compilation = 1 + sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_REPREPARE, false);

	if (s->program_checked != compilation || s->program_calls == CALLS_UNKNOWN) {
		const struct counter_values counters = counters_get(&c->counters);

		s->program_calls = explain(c, sqlite3_sql(s->stmt));
		s->program_checked = compilation;
		counters_set(&c->counters, &counters); /* Explaining a write sets changes() to 0. */
	}
	return s->program_calls;
}

bool statement_is_volatile(struct query_conn *c, struct statement *s)
{
	const char *sql = sqlite3_sql(s->stmt);

	if (!extensions_have_volatile(c->options.extensions, NULL) || sqlite3_stmt_isexplain(s->stmt) != 0 ||
	    (!s->dml && sql_kind_of(sql, sql + strlen(sql)) > SQL_WITH))
		return false;
	return statement_program_calls(c, s) & CALLS_VOLATILE;
}

bool sql_depends_only_on_pages(struct query_conn *c, const char *sql)
{
	return !c->scope.temporary && !(explain(c, sql) & (CALLS_COUNTER | CALLS_OTHER_STATE));
}
