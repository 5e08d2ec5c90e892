/* wide_scans.c - see wide_scans.h. The text rules out most statements, and the bytecode decides about the rest. */
#include "partition/plan/wide_scans.h"

#include <stdlib.h>

#include "common/sql/call_walk.h"
#include "common/sql/table.h"
#include "common/sql/table_walk.h"
#include "common/sql/trigger.h"
#include "partition/plan/bytecode.h"
#include "partition/plan/planner.h"

/* These have a result for any arguments, and always the same one in a statement. */
#define HARMLESS                                                                                                       \
	"coalesce current_date current_time current_timestamp date datetime grizzly_id grizzly_id_taken grizzly_owns " \
	"grizzly_rowid ifnull iif instr json_valid julianday length likelihood likely lower ltrim max min nullif "     \
	"round rtrim sign strftime substr substring time trim typeof unixepoch unlikely upper"

/* Takes a root page, and twice the number of leading columns that the search has values for. */
#define IS_WIDE_SQL                                                                                                    \
	"SELECT 1 FROM main.sqlite_schema s CROSS JOIN main._grizzly_tables t ON t.name = s.tbl_name "                 \
	"WHERE rootpage = %d AND kind = 'partitioned' AND t.key COLLATE NOCASE NOT IN ("                               \
	"SELECT name FROM pragma_index_info(s.name, 'main') WHERE seqno < %d AND name NOT NULL UNION ALL "             \
	"SELECT name FROM pragma_table_info(s.name, 'main') WHERE pk BETWEEN 1 AND %d)"

static bool is_harmful(const struct extensions *extensions, const char *function)
{
	return extensions_define(extensions, function) ||
	       (sql_function_allowed(function) && !sql_name_is_any(function, HARMLESS));
}

/* ---- the text */

static bool has_call(const struct extensions *extensions, struct sql_lexer text)
{
	struct call_walk calls = call_walk_of(text);
	struct sql_token t;
	bool found = false;

	while (!found && sql_token_next(&text, &t))
		found = sql_token_is_operator(&t, "-> ->>") || sql_token_is_any(&t, "LIKE GLOB REGEXP MATCH");
	while (!found && call_walk_next(&calls, &t)) {
		char *name = sql_token_name(&t);

		found = name == NULL || is_harmful(extensions, name);
		sqlite3_free(name);
	}
	return found;
}

/* A condition may use the result columns of a SELECT, so these count too. */
bool wide_scans_may_call(const struct extensions *extensions, struct sql_lexer text)
{
	struct sql_token t;

	while (sql_token_next(&text, &t))
		if (sql_token_is_any(&t, "SELECT FROM WHERE"))
			return has_call(extensions, text);
	return false;
}

/* Whether the text reads anything but tables. */
static bool may_read_view(sqlite3 *db, struct sql_lexer text)
{
	struct table_walk names = {.lexer = text};
	bool found = false;

	for (const char *name; !found && table_walk_next_name(&names, USE_READ | USE_WRITE, &name);)
		found = !sql_table_exists(db, NULL, name) && strcasecmp(name, "grizzly_rows") != 0;
	return !table_walk_end(&names) || found;
}

/* The bytecode does not tell a call in a condition from one in SET, in a default or in a CHECK. */
static bool may_search_with_call(struct planner *p, struct sql_lexer text)
{
	return wide_scans_may_call(p->conn->options.extensions, text) ||
	       (planner_get_callers(p)->has_condition && may_read_view(p->conn->db, text));
}

/* ---- the bytecode */

struct scan {
	int cursor, root;
	int columns; /* the fewest that a search has values for; -1: the cursor is not searched */
};

/* The state of one program. */
struct search {
	struct query_conn *c;
	struct planner *planner;
	struct buf scans;
	bool is_suspect; /* by its text */
	bool has_call, found;
};

static int end_program(struct search *s)
{
	const struct scan *scans = (const struct scan *)s->scans.data;
	int rc = s->scans.failed ? SQLITE_NOMEM : SQLITE_OK;

	for (size_t i = 0; s->has_call && !s->found && i < s->scans.len / sizeof(*scans); i++)
		if (scans[i].columns >= 0)
			s->found = sql_query_int(s->c->db, &rc, IS_WIDE_SQL, scans[i].root, scans[i].columns,
						 scans[i].columns);
	buf_clear(&s->scans);
	s->has_call = false;
	return rc;
}

static int searched_columns(const struct bytecode *b)
{
	if (bytecode_is(b, "Rewind") || bytecode_is(b, "Last"))
		return 0;
	if (bytecode_is(b, "SeekRowid"))
		return 1;
	return strncmp(b->opcode, "SeekG", 5) == 0 || strncmp(b->opcode, "SeekL", 5) == 0 ? atoi(b->p4) : -1;
}

/* A cascade has no text, and its condition calls nothing. */
static int begin_trigger(struct search *s, const char *name)
{
	int rc = SQLITE_OK;
	char *sql = sql_query_text(s->c->db, &rc,
				   "SELECT sql FROM main.sqlite_schema WHERE type = 'trigger' AND name = %Q", name);
	struct sql_trigger trigger = sql_trigger_read(sql != NULL ? sql : "");
	struct sql_lexer statement;

	s->is_suspect = sql != NULL ? may_search_with_call(s->planner, trigger.when) : name[0] != '\0';
	while (sql != NULL && !s->is_suspect && sql_trigger_take_statement(&trigger.body, &statement))
		s->is_suspect = may_search_with_call(s->planner, statement);
	sqlite3_free(sql);
	return rc;
}

static int visit(void *arg, const struct bytecode *b)
{
	struct search *s = arg;
	struct scan *scans = (struct scan *)s->scans.data;
	const int columns = searched_columns(b);

	if (b->address == 0) {
		const int rc = end_program(s);

		return rc == SQLITE_OK && b->trigger != NULL ? begin_trigger(s, b->trigger) : rc;
	}
	for (size_t i = 0; columns >= 0 && i < s->scans.len / sizeof(*scans); i++)
		if (scans[i].cursor == b->p1 && (scans[i].columns < 0 || columns < scans[i].columns))
			scans[i].columns = columns;
	if ((bytecode_is(b, "OpenRead") || bytecode_is(b, "OpenWrite") || bytecode_is(b, "ReopenIdx")) && b->p3 == 0)
		buf_put(&s->scans, &(struct scan){b->p1, b->p2, -1}, sizeof(struct scan));
	s->has_call |= s->is_suspect && b->function != NULL && is_harmful(s->c->options.extensions, b->function);
	return SQLITE_OK;
}

static bool calls_in_wide_scan(struct planner *p, const struct query_statement *statement)
{
	const struct sql_lexer text = {statement->sql, statement->sql + statement->sql_len};
	const struct schema_callers *callers = planner_get_callers(p);
	struct query_conn *c = p->conn;
	struct search s = {c, p, .is_suspect = may_search_with_call(p, text)};
	struct query_error error = {0};
	bool ok;

	if (!s.is_suspect && !(callers->has_condition && callers->has_trigger))
		return false;
	ok = bytecode_walk(c, statement, visit, &s, &error) == QUERY_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED); /* for the last program */
	ok = ok && end_program(&s) == SQLITE_OK;
	c->authorizer.phase = AUTHORIZER_STEP;
	buf_fini(&s.scans);
	return !ok || s.found;
}

bool wide_scans_affect(struct query_conn *c, const struct step *step)
{
	const struct extensions *extensions = c->options.extensions;
	struct query_error error = {0};
	struct planner *p;

	if (step->claim.count == 0)
		return false;
	if (planner_get(c, &p, &error) != QUERY_OK || p == NULL)
		return true;
	for (size_t i = 0; i < step->statement_count; i++) {
		const struct query_statement *s = &step->statements[i].statement;
		const struct sql_lexer text = {s->sql, s->sql + s->sql_len};
		const enum sql_kind kind = sql_main_kind_of(text.p, text.end);
		/* A replay omits only those reads that begin with SELECT, and only without extensions. */
		const bool is_replayed = kind == SQL_DML || (kind == SQL_READ && !sql_is_explain(text.p, text.end) &&
							     (extensions != NULL || sql_comes_next(text, "WITH")));

		if (is_replayed && !step->statements[i].is_trusted && calls_in_wide_scan(p, s))
			return true;
	}
	return false;
}
