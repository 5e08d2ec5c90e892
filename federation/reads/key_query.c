/* key_query.c - see key_query.h. */
#include "federation/reads/key_query.h"

#include "common/sql/literal.h"
#include "common/sql/outline.h"
#include "common/sql/result_names.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/probe/parameters.h"
#include "engine/query/crash_list.h"
#include "federation/scan/scan_study.h"

/* ---- the text */

static void put_assignment(struct buf *out, struct sql_lexer value)
{
	struct sql_lexer columns = sql_take_assigned(&value), column;

	sql_put_span(out, ", (", value);
	buf_puts(out, ") IS (");
	for (const char *comma = ""; sql_take_item(&columns, &column); comma = ",") /* It may be a row value. */
		buf_printf(out, "%sNULL", comma);
	buf_puts(out, ")");
}

static void put_change(struct buf *out, const struct sql_outline *o)
{
	struct sql_lexer assignments = o->source, assignment;

	buf_puts(out, "SELECT 1");
	while (o->verb == VERB_UPDATE && sql_take_item(&assignments, &assignment))
		put_assignment(out, assignment);
	sql_put_changed_rows(out, o, o->schema);
}

static void put_source(struct buf *out, const struct sql_outline *o)
{
	const bool has_two_withs = !clause_is_empty(o->with) && sql_comes_next(o->source, "WITH");

	sql_put_span(out, has_two_withs ? "SELECT * FROM (" : "", o->source);
	buf_puts(out, has_two_withs ? ")" : "");
}

void remote_key_query_put(struct buf *out, const char *sql, size_t len)
{
	struct sql_outline o;

	if (sql_outline_write(&o, sql, len) || o.selects) {
		sql_put_span(out, "", o.with);
		if (o.verb == VERB_UPDATE || o.verb == VERB_DELETE)
			put_change(out, &o);
		else
			put_source(out, &o);
	} else if (sql_main_kind_of(sql, sql + len) == SQL_READ) {
		buf_put(out, sql, len);
	}
}

/* ---- running it */

static void run_select(struct query_conn *c, const char *sql, const struct statement *s, const struct binder *binder)
{
	struct sql_cursor rows;

	authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
	guard_set_preparing(true);
	rows = sql_open(c->db, "%s", sql);
	guard_set_preparing(false);
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	for (int i = 1; i <= sqlite3_bind_parameter_count(rows.stmt); i++) {
		const struct query_value *v = binder_peek(binder, s, i);

		if (v != NULL)
			sql_check(&rows, bind_value(rows.stmt, i, v));
	}
	while (rows.stmt != NULL && sqlite3_stmt_readonly(rows.stmt) && sql_next(&rows))
		continue;
	sql_close(&rows); /* An error may come from the rows that are missing. */
}

void remote_key_query_run(struct query_conn *c, const struct statement *s, const struct binder *binder)
{
	const char *sql = sqlite3_sql(s->stmt);
	struct buf numbered = {0}, select = {0};

	parameters_number(&numbered, s->stmt, sql, strlen(sql));
	if (!numbered.failed)
		remote_key_query_put(&select, (const char *)numbered.data, numbered.len - 1);
	if (select.len > 0)
		parameters_finish(&select);
	if (select.len > 0 && !select.failed)
		run_select(c, (const char *)select.data, s, binder);
	buf_fini(&numbered);
	buf_fini(&select);
}

static void run_statement(struct query_conn *c, const struct query_statement *text, const struct statement *s,
			  const struct binder *binder)
{
	const char *sql = sqlite3_sql(s->stmt);
	struct query_error refusal; /* The statement itself gets it too. */
	struct crash_mark mark;

	if (!pace_enter(&c->pace, s) || crash_list_enter(&mark, CRASH_RUNNING, sql, text, &refusal) != QUERY_OK)
		return;
	remote_key_query_run(c, s, binder);
	crash_list_leave(&mark);
}

static bool goes_on(const struct remote_query *q, const struct query_conn *c)
{
	return !q->abort && q->error.code == QUERY_OK && c->guard.stop == GUARD_GO;
}

/* Returns the statements from the first one that cannot be prepared; NULL: there is none. */
static const char *run_script(struct remote_query *q, struct query_conn *c, const struct query_statement *script)
{
	const char *rest = script->sql, *end = rest + script->sql_len;
	struct script_walk walk;
	struct binder binder;
	struct statement *s;
	int rc = script_walk_begin(&walk, c->cache, script->sql, script->sql_len);

	if (rc != SQLITE_OK)
		return rest;
	binder_init(&binder, script);
	while (goes_on(q, c) && (rc = script_walk_next(&walk, &s)) == SQLITE_OK && s != NULL) {
		if (remote_study_statement(q, c, s, script))
			run_statement(c, script, s, &binder);
		binder.taken += (size_t)sqlite3_bind_parameter_count(s->stmt);
		rest = sql_statement_end(sql_skip_blank(rest, end), end);
	}
	script_walk_end(&walk);
	return rc == SQLITE_OK ? NULL : rest;
}

/* A write to a table that its request creates cannot be prepared yet, but its key query often can. Otherwise a script
 * that copies many tables would run again for each. Only a prepared statement tells which values it takes. */
static void run_unprepared(struct remote_query *q, struct query_conn *c, const char *sql, const char *end)
{
	while (goes_on(q, c) && (sql = sql_skip_blank(sql, end)) < end) {
		const char *next = sql_statement_end(sql, end);
		struct buf select = {0};

		if (!sql_has_parameter(sql, next))
			remote_key_query_put(&select, sql, (size_t)(next - sql));
		if (buf_text(&select) != NULL && select.len > 0) {
			const struct query_statement s = {.sql = (const char *)select.data, .sql_len = select.len};

			run_script(q, c, &s);
		}
		buf_fini(&select);
		sql = next;
	}
}

bool remote_key_queries_run(struct remote_query *q, struct query_conn *c, const struct query_request *request)
{
	bool are_prepared = true;

	pace_begin(&c->pace, QUERY_PATIENT, request);
	for (size_t i = 0; i < request->statement_count && goes_on(q, c); i++) {
		const struct query_statement *script = &request->statements[i];
		const char *rest = run_script(q, c, script);

		are_prepared &= rest == NULL;
		if (rest != NULL && q->has_own_schema)
			run_unprepared(q, c, rest, script->sql + script->sql_len);
	}
	pace_relax(&c->pace);
	return are_prepared;
}
