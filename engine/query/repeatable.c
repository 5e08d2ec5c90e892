/* repeatable.c - see repeatable.h. */
#include "engine/query/repeatable.h"

#include <stdio.h>

#include "common/sql/statement_kind.h"
#include "engine/query/functions/sql_functions.h"

bool pragma_ignores_data(const struct query_statement *text)
{
	struct sql_lexer l = {text->sql, text->sql + text->sql_len};
	const struct pragma *pragma;

	l.p = sql_skip_blank(l.p, l.end);
	pragma = sql_take(&l, "PRAGMA") ? pragma_take(&l) : NULL;
	return pragma != NULL && (pragma->rule == PRAGMA_SETTLED ||
				  (pragma->rule == PRAGMA_GET_ONLY && strcmp(pragma->name, "schema_version") != 0));
}

bool statement_ignores_data(const struct statement *s, const struct query_statement *text)
{
	if (s->is_pragma)
		return pragma_ignores_data(text);
	return s->calls_extension && !s->writes &&
	       !sql_has_token(text->sql, text->sql + text->sql_len, "FROM IN last_insert_rowid");
}

enum { OPCODE = 1, P4 = 5 }; /* columns of EXPLAIN */

#define FUNCTION_NAME_SIZE 256

/* q is at a row of EXPLAIN, which shows a function as "name(argument count)". */
static const char *function_name(struct sql_cursor *q, char name[FUNCTION_NAME_SIZE])
{
	const char *function = sql_text(q, P4);

	snprintf(name, FUNCTION_NAME_SIZE, "%.*s", (int)strcspn(function, "("), function);
	return name;
}

static bool is_volatile_call(const struct extensions *extensions, struct sql_cursor *q)
{
	char name[FUNCTION_NAME_SIZE];

	return strcmp(sql_text(q, OPCODE), "Function") == 0 &&
	       extensions_have_volatile(extensions, function_name(q, name));
}

/* It reads the program, because the authorizer is not asked about the functions of a default. */
bool statement_is_volatile(struct query_conn *c, struct statement *s)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	const char *sql = sqlite3_sql(s->stmt);
	struct counter_values counters;
	struct sql_cursor q;
	bool found = false;
	int compilation, rc;

	if (!extensions_have_volatile(c->options.extensions, NULL) || sqlite3_stmt_isexplain(s->stmt) != 0 ||
	    (!s->dml && sql_kind_of(sql, sql + strlen(sql)) > SQL_WITH))
		return false;
	compilation = 1 + sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_REPREPARE, false);
	if (s->volatility_checked == compilation)
		return s->is_volatile;
	counters = counters_get(&c->counters); /* Explaining a write sets changes() to 0. */
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "EXPLAIN %s", sql);
	while (!found && sql_next(&q))
		found = is_volatile_call(c->options.extensions, &q);
	c->authorizer.phase = phase;
	rc = sql_close(&q);
	counters_set(&c->counters, &counters);
	if (rc != SQLITE_OK)
		return true;
	s->volatility_checked = compilation;
	s->is_volatile = found;
	return found;
}

static bool uses_other_state(const struct extensions *extensions, struct sql_cursor *q)
{
	const char *opcode = sql_text(q, OPCODE);
	char name[FUNCTION_NAME_SIZE];

	if (strcmp(opcode, "Function") != 0 && strcmp(opcode, "AggStep") != 0)
		return strcmp(opcode, "VOpen") == 0;
	function_name(q, name);
	return extensions_define(extensions, name) || !sql_function_allowed(name) ||
	       sql_has_token(name, name + strlen(name), "last_insert_rowid changes total_changes");
}

bool sql_depends_only_on_pages(struct query_conn *c, const char *sql)
{
	const enum authorizer_phase phase = c->authorizer.phase;
	bool found = c->scope.temporary;
	struct sql_cursor q;

	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "EXPLAIN %s", sql);
	while (!found && sql_next(&q))
		found = uses_other_state(c->options.extensions, &q);
	c->authorizer.phase = phase;
	return sql_close(&q) == SQLITE_OK && !found;
}
