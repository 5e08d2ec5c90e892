/*
 * read_plan.c - see read_priv.h: chooses the way of each statement of a read, and the text that it runs with.
 *
 * A plain SELECT is split if possible. If it is a page that cannot be split, its scalar subqueries are read first, and
 * its LIMIT moves into its joins, so that the partitions need not send all their rows.
 */
#include "partition/read/read_priv.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "engine/probe/parameters.h"
#include "engine/rows/rows_reader.h"
#include "federation/rewrite.h"
#include "partition/plan/plain_form.h"
#include "partition/plan/planner.h"
#include "partition/read/limited_join.h"
#include "partition/read/scalar_values.h"
#include "partition/read/subqueries.h"

#define VALUES_BYTES_MAX ((size_t)1 << 20) /* of scalar_values.h; larger ones stay subqueries */

/* ---- what is kept between reads */

/* An index may appear without a new catalog, and the connection may see another snapshot with each statement. So this
 * is called before and after the cache is used. */
static enum query_code follow_schema(struct reading *r, struct query_error *error)
{
	struct planner *p = r->planner;
	struct query_conn *c = planner_conn(p);
	struct sql_cursor q;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	q = sql_open_cached(c->db, &p->schema_version, "PRAGMA schema_version");
	read_cache_set_schema(p->reads, sql_next(&q) ? sql_int(&q, 0) : -1);
	r->lsn = conn_snapshot_lsn(c);
	return conn_close_cursor(c, &q, error);
}

static struct read_cache_key statement_key(const struct read_statement *s)
{
	const struct query_statement *text = &s->plan->statement;

	return (struct read_cache_key){CACHED_STATEMENT, {text->sql, text->sql + text->sql_len}};
}

/* The statement cache may drop its own statement at any time, so s gets another one. Returns an SQLite
 * result code. */
static int describe(struct reading *r, struct read_statement *s, const struct statement *prepared)
{
	struct query_conn *c = planner_conn(r->planner);
	int rc;

	s->stmt = read_cache_take(r->planner->reads, statement_key(s));
	s->has_run_before = s->stmt != NULL;
	if (s->has_run_before)
		return SQLITE_OK;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	rc = sql_prepare(c->db, &s->stmt, sqlite3_mprintf("%s", sqlite3_sql(prepared->stmt)));
	c->authorizer.phase = AUTHORIZER_STEP;
	return rc;
}

/* The columns of a PRAGMA or an EXPLAIN may depend on more than the schema. */
static void keep_description(struct reading *r, struct read_statement *s)
{
	if (s->stmt != NULL && s->way >= WAY_SPLIT) {
		const size_t bytes = (size_t)sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_MEMUSED, 0);

		read_cache_add(r->planner->reads, statement_key(s),
			       (struct read_cache_value){s->stmt, bytes, sql_finalize});
	} else {
		sqlite3_finalize(s->stmt);
	}
}

/* ---- the way of each statement */

static bool replace_text(struct read_statement *s, struct buf *sql)
{
	free((char *)s->numbered.sql);
	return remote_statement_take(&s->numbered, sql);
}

/* Leaves s->values at the row of s->values_sql. It stays NULL if a subquery fails, because the client's statement may
 * never run that subquery. */
static enum query_code read_values(struct reading *r, struct read_statement *s, struct query_error *error)
{
	const struct query_read_limits limits = {
	    .bytes_max = VALUES_BYTES_MAX, .deadline_ms = r->limits->deadline_ms, .cancelled = r->limits->cancelled};
	const size_t param_count = parameters_finish(&s->values_sql);
	struct query_statement select = {(char *)s->values_sql.data, s->values_sql.len, s->numbered.params,
					 param_count};
	const struct query_request request = {
	    .role = r->request.role, .statements = &select, .statement_count = 1, .typed = true};
	struct group_reader reader = *r->reader;
	struct query_error failure = {.statement = -1};
	enum query_outcome outcome;
	struct buf rows = {0};
	bool has_row;

	if (s->values_sql.failed)
		return query_error_set_memory(error);
	reader.asks_once = NULL;
	outcome = group_read(&reader, &request, &limits, NULL, 0, &rows, &failure);
	has_row = outcome == QUERY_ANSWERED && (s->values = rows_reader_open(rows.data, rows.len)) != NULL &&
		  rows_reader_next(s->values, &failure) == ROWS_RESULT &&
		  rows_reader_next(s->values, &failure) == ROWS_ROW;
	buf_fini(&rows);
	if (!has_row) {
		rows_reader_free(s->values);
		s->values = NULL;
	}
	if (outcome != QUERY_FAILED || failure.code == QUERY_SQL_ERROR)
		return QUERY_OK;
	*error = failure;
	return error->code;
}

/* Appends the values to the parameters; they are NULL in an EXPLAIN. False: one cannot be sent, or memory is short. */
static bool bind_values(struct read_statement *s)
{
	const size_t own = s->numbered.param_count;
	const size_t count = s->values != NULL ? rows_reader_column_count(s->values) : SCALAR_VALUES_MAX;

	s->params = calloc(own + count, sizeof(*s->params));
	if (s->params == NULL)
		return false;
	for (size_t i = 0; i < own; i++)
		s->params[i] = s->numbered.params[i];
	for (size_t i = 0; i < count; i++) {
		s->params[own + i].value =
		    s->values != NULL ? rows_reader_values(s->values)[i] : (struct query_value){.type = QUERY_NULL};
		if (remote_text_is_odd(&s->params[own + i].value))
			return false;
	}
	s->numbered.params = s->params;
	s->numbered.param_count = own + count;
	return true;
}

static enum query_code replace_subqueries(struct reading *r, struct read_statement *s, struct query_error *error)
{
	const struct select_context context = subqueries_context(r->planner, &s->numbered);
	const struct sql_lexer text = {s->numbered.sql, s->numbered.sql + s->numbered.sql_len};
	struct authorizer *authorizer = &planner_conn(r->planner)->authorizer;
	struct scalar_values found = {0};
	enum query_code code = QUERY_OK;
	bool replaces;

	authorizer_enter(authorizer, AUTHORIZER_TRUSTED);
	replaces = scalar_values_find(&found, &context, text, s->numbered.param_count);
	authorizer->phase = AUTHORIZER_STEP;
	s->values_sql = found.values;
	found.values = (struct buf){0};
	if (replaces && r->reader != NULL) {
		code = read_values(r, s, error);
		replaces = s->values != NULL;
	}
	if (!replaces || !bind_values(s))
		s->values_sql.len = 0;
	else if (!replace_text(s, &found.select))
		code = query_error_set_memory(error);
	scalar_values_fini(&found);
	return code;
}

static enum query_code limit_join(struct reading *r, struct read_statement *s, struct query_error *error)
{
	const struct select_context context = subqueries_context(r->planner, &s->numbered);
	const struct sql_lexer text = {s->numbered.sql, s->numbered.sql + s->numbered.sql_len};
	struct authorizer *authorizer = &planner_conn(r->planner)->authorizer;
	struct buf sql = {0};
	uint64_t rows_needed;
	bool is_rewritten, ok = true;

	authorizer_enter(authorizer, AUTHORIZER_TRUSTED);
	is_rewritten = limited_join_rewrite(&sql, &rows_needed, &context, text);
	authorizer->phase = AUTHORIZER_STEP;
	if (is_rewritten && (rows_needed == 0 || r->may_guess)) {
		r->rows_needed = rows_needed;
		ok = replace_text(s, &sql);
	}
	buf_fini(&sql);
	return ok ? QUERY_OK : query_error_set_memory(error);
}

static bool split_whole(struct reading *r, struct read_statement *s)
{
	if (subqueries_split_whole(&s->split, r->planner, &s->numbered, s->gathered))
		s->way = WAY_SPLIT;
	return s->way == WAY_SPLIT;
}

static enum query_code try_split(struct reading *r, struct read_statement *s, bool reads, struct query_error *error)
{
	struct plain_verdict verdict = {.is_plain = true};
	struct buf sql = {0};

	s->numbered = s->plan->statement;
	parameters_number(&sql, s->stmt, s->plan->statement.sql, s->plan->statement.sql_len);
	sql.len -= !sql.failed; /* its NUL */
	if (!remote_statement_take(&s->numbered, &sql))
		return query_error_set_memory(error);
	if (reads && plain_form_check(r->planner, &s->plan->statement, &verdict, error) != QUERY_OK)
		return error->code;
	r->is_general |= !verdict.is_plain;
	if (s->plan->action != PLAN_READ || !verdict.is_plain || split_whole(r, s))
		return QUERY_OK;
	if ((s->plan->calls & CALLS_RANDOM) ||
	    !sql_has_word(s->numbered.sql, s->numbered.sql + s->numbered.sql_len, "LIMIT"))
		return QUERY_OK;
	if (replace_subqueries(r, s, error) != QUERY_OK)
		return error->code;
	return s->values_sql.len > 0 && split_whole(r, s) ? QUERY_OK : limit_join(r, s, error);
}

/* A SELECT runs here if it needs no table, or calls a function such as changes(), which only this thread knows. */
static enum way way_of(const struct statement_plan *plan, const struct statement *s)
{
	bool is_select = plan->kind != SQL_PRAGMA && sqlite3_stmt_isexplain(s->stmt) == 0;

	if (s->control != CONTROL_NONE || sqlite3_column_count(s->stmt) == 0)
		return WAY_CONTROL;
	return is_select && (plan->action == PLAN_READ || (plan->calls & CALLS_COUNTER) ||
			     (!s->reads && !s->calls_extension))
		   ? WAY_GENERAL
		   : WAY_ONE;
}

static enum query_code choose_way(struct reading *r, struct read_statement *s, struct query_error *error)
{
	struct query_conn *c = planner_conn(r->planner);
	enum query_code code = QUERY_OK;
	struct statement *prepared = NULL;
	struct script_walk walk;
	int rc;

	if (s->plan->writes && s->plan->action != PLAN_CONTROL)
		return query_error_set(error, QUERY_INTERNAL, "a read over partitions cannot run a write statement");
	if (script_walk_begin(&walk, c->cache, s->plan->statement.sql, s->plan->statement.sql_len) != SQLITE_OK)
		return query_error_set_memory(error);
	rc = script_walk_next(&walk, &prepared);
	const bool reads = s->plan->action == PLAN_READ || (prepared != NULL && prepared->reads);

	if (prepared != NULL && (s->way = way_of(s->plan, prepared)) != WAY_CONTROL) {
		r->reads_listing = r->reads_listing || prepared->lists != 0;
		rc = describe(r, s, prepared);
	}
	if (rc != SQLITE_OK)
		code = conn_error(c, rc, error);
	script_walk_end(&walk);
	return code == QUERY_OK && s->way == WAY_GENERAL ? try_split(r, s, reads, error) : code;
}

/* Whether the statement that the walk has just returned is the request's only one. */
static bool is_only_statement(const struct plan_walk *walk)
{
	const struct query_statement *text = walk->request->statements;
	const char *end = text->sql + text->sql_len;

	return walk->request->statement_count == 1 && walk->index == 1 &&
	       sql_skip_blank(text->sql + walk->offset, end) == end;
}

enum query_code read_plan(struct reading *r, struct query_error *error)
{
	struct plan_walk walk = {.request = &r->request};
	struct statement_plan *plan;
	struct read_statement *s;
	enum query_code code;

	r->group.catalog = catalog_ref(planner_catalog(r->planner));
	if (follow_schema(r, error) != QUERY_OK)
		return error->code;
	while ((code = plan_next(r->planner, &walk, &plan, error)) == QUERY_OK && plan != NULL) {
		if (!ARRAY_RESERVE(r->statements, r->capacity, r->count + 1)) {
			statement_plan_free(plan);
			return query_error_set_memory(error);
		}
		s = &r->statements[r->count++];
		*s = (struct read_statement){.plan = plan};
		snprintf(s->gathered, sizeof(s->gathered), "_grizzly_gathered_%u", plan->index);
		r->may_guess = r->may_guess && is_only_statement(&walk);
		if (choose_way(r, s, error) != QUERY_OK)
			return error->code;
	}
	return code;
}

void read_plan_fini(struct reading *r)
{
	struct query_error error; /* An error needs no report, because follow_schema() then clears the cache. */

	for (struct read_statement *s = r->statements; r->count > 0; s++, r->count--) {
		split_fini(&s->split);
		free((char *)s->numbered.sql);
		buf_fini(&s->values_sql);
		rows_reader_free(s->values);
		free(s->params);
		keep_description(r, s);
		statement_plan_free(s->plan);
	}
	free(r->statements);
	catalog_unref((struct catalog *)r->group.catalog);
	follow_schema(r, &error);
}
