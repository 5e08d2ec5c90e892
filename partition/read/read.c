/*
 * read.c - see read.h.
 *
 * The whole request runs on a connection in memory, as one federated query. A statement for one partition, and the
 * partial SELECT of a split one, are sent as they are, and their rows are a virtual table there. The column names and
 * types of each result are those of the client's statement on the planner's connection.
 */
#include "partition/read/read.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/sql/literal.h"
#include "engine/query/partition_rules/group.h"
#include "federation/rewrite.h"
#include "federation/run_here.h"
#include "federation/scan/scan.h"
#include "federation/scan/scan_sql.h"
#include "federation/scan/scan_study.h"
#include "federation/scan/virtual_table.h"
#include "engine/probe/parameters.h"
#include "partition/plan/planner.h"
#include "partition/plan/checks.h"
#include "partition/read/program.h"

static void refuse_owns(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_error(context,
			     "only a partition can compute grizzly_owns(); call it in the WHERE of a split SELECT", -1);
}

/* The connection has the planner's VFS, so that large sorts go to the data directory. */
static enum query_code open_here(struct reading *r, struct query_error *error)
{
	struct query_conn *c = planner_conn(r->planner);
	const struct query_conn_options options = {.node_id = c->options.node_id,
						   .extensions = c->options.extensions,
						   .yields = c->options.yields,
						   .yields_arg = c->options.yields_arg};
	struct errmsg em = {0};
	sqlite3_vfs *vfs = NULL;
	sqlite3 *db = NULL;

	r->here = r->planner->spare;
	r->planner->spare = NULL;
	if (r->here != NULL)
		return QUERY_OK;
	sqlite3_file_control(c->db, "main", SQLITE_FCNTL_VFS_POINTER, &vfs);
	if (sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
			    vfs != NULL ? vfs->zName : NULL) != SQLITE_OK) {
		sqlite3_close(db);
		return query_error_set_memory(error);
	}
	if (query_conn_create(&r->here, db, &options, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	r->here_is_spoiled =
	    sqlite3_create_function(db, "grizzly_owns", 1, SQLITE_UTF8, NULL, refuse_owns, NULL, NULL) != SQLITE_OK;
	return r->here_is_spoiled ? query_error_set_memory(error) : QUERY_OK;
}

static enum query_code begin_reading(struct reading *r, struct query_error *error)
{
	if (read_plan(r, error) != QUERY_OK)
		return error->code;
	if (r->reader != NULL)
		program_take(r);
	return r->here != NULL ? QUERY_OK : open_here(r, error);
}

static void end_reading(struct reading *r)
{
	program_return(r);
	if (r->here != NULL && r->planner->spare == NULL && !r->here_is_spoiled && !query_conn_is_spent(r->here) &&
	    (!r->here_has_views || general_drop_views(r->here)))
		r->planner->spare = r->here;
	else
		query_conn_free(r->here);
	read_plan_fini(r);
}

/* ---- the statements that run here */

/* Adds the table whose rows the partitions return for `sent`. Unless s is split, it has its columns, without types. */
static enum query_code add_gathered(struct general *g, const struct read_statement *s,
				    const struct query_statement *sent)
{
	bool is_anywhere = s->plan->action == PLAN_ANYWHERE || partition_set_count(s->plan->partitions) == 0;
	struct partition_set asked = is_anywhere ? general_choose(g, g->q->group->catalog->self) : s->plan->partitions;
	struct remote_schema *schema =
	    s->way == WAY_SPLIT ? remote_schema_hold(s->split.gathered) : remote_schema_create("", "");
	struct remote_table *table = schema != NULL ? general_add_table(g->q, s->gathered, schema, asked) : NULL;
	char name[16];

	if (table == NULL)
		return query_error_set_memory(g->error);
	for (int i = 0; s->way != WAY_SPLIT && i < sqlite3_column_count(s->stmt); i++) {
		snprintf(name, sizeof(name), "c%d", i);
		table->statement.failed |= !table_schema_add(schema, name, NULL);
	}
	remote_put_statement(&table->statement, sent);
	return table->statement.failed ? query_error_set_memory(g->error) : QUERY_OK;
}

static enum query_code add_check(struct general *g, const struct read_statement *s, struct buf *sql)
{
	struct query_statement sent = s->plan->statement;
	struct sql_token argument;
	struct buf select = {0};
	enum query_code code;
	char *table;

	if (checks_of_pragma(&sent, &argument) == CHECK_INTEGRITY) {
		checks_put_verdict(sql, "c0", s->gathered, strlen(s->gathered),
				   sql_token_is_literal(&argument) ? strtol(argument.start, NULL, 10) : 0);
		return add_gathered(g, s, &sent);
	}
	buf_printf(sql, "SELECT * FROM %s", s->gathered);
	buf_puts(&select, "SELECT * FROM pragma_foreign_key_check(");
	table = sql_token_is_name(&argument) ? sql_token_name(&argument) : NULL;
	if (table != NULL)
		sql_put_quoted(&select, table, strlen(table), '\'');
	select.failed |= table == NULL && sql_token_is_name(&argument);
	buf_puts(&select, ") t WHERE ");
	code = checks_put_filter(&select, g->schema, g->q->group->catalog, "pragma_foreign_key_check", g->error);
	sent = (struct query_statement){.sql = (const char *)select.data, .sql_len = select.len - 1};
	if (code == QUERY_OK)
		code = add_gathered(g, s, &sent);
	sqlite3_free(table);
	buf_fini(&select);
	return code;
}

static enum query_code rewrite_statement(struct general *g, const struct read_statement *s, struct query_statement *out)
{
	struct query_statement sent = s->plan->statement;
	enum query_code code = QUERY_OK;
	struct buf sql = {0};

	*out = sent;
	if (s->way >= WAY_SPLIT)
		out->params = s->numbered.params;
	g->merges_sequence = s->plan->merges_sequence;
	if (s->way == WAY_CONTROL) {
		buf_put(&sql, sent.sql, sent.sql_len);
	} else if (s->plan->kind == SQL_PRAGMA && s->plan->action == PLAN_READ) {
		code = add_check(g, s, &sql);
	} else if (s->way == WAY_ONE) {
		buf_printf(&sql, "SELECT * FROM %s", s->gathered);
		out->param_count = 0;
		code = add_gathered(g, s, &sent);
	} else if (s->way == WAY_SPLIT) {
		buf_put(&sql, s->split.final.data, s->split.final.len);
		out->param_count = parameters_finish(&sql);
		sent = (struct query_statement){(const char *)s->split.partial.data, s->split.partial.len, out->params,
						s->split.partial_params};
		code = add_gathered(g, s, &sent);
	} else {
		code = general_add(g, &s->numbered, &sql);
		out->param_count = parameters_finish(&sql);
	}
	return !remote_statement_take(out, &sql) && code == QUERY_OK ? query_error_set_memory(g->error) : code;
}

static enum query_code recall_statement(struct general *g, const struct reading *r, struct query_statement *out)
{
	struct buf sql = {0};
	const enum query_code code = program_refresh(r->program, g, r->statements, &sql);

	*out =
	    (struct query_statement){.params = r->statements->numbered.params, .param_count = r->program->param_count};
	return !remote_statement_take(out, &sql) && code == QUERY_OK ? query_error_set_memory(g->error) : code;
}

static enum query_code rewrite_request(struct reading *r, struct remote_query *q, struct query_request *out,
				       struct query_error *error)
{
	struct general g = {.q = q,
			    .schema = planner_conn(r->planner),
			    .here = r->here,
			    .partitions = r->partitions,
			    .reads_listing = r->reads_listing,
			    .own_lsn = r->lsn,
			    .lowest_lsn = r->reader != NULL ? r->reader->lowest_lsn : 0,
			    .error = error,
			    .planner = r->planner};
	enum query_code code = QUERY_OK;

	q->group = &r->group;
	q->is_general = r->is_general;
	snprintf(q->encoding, sizeof(q->encoding), "UTF-8"); /* A group has no other. */
	*out = r->request;
	out->reports_positions = false;
	out->claim = NULL;
	out->from_statements = out->from_statements || r->count > 1;
	out->statement_count = r->count;
	out->statements = calloc(r->count + 1, sizeof(*out->statements));
	if (out->statements == NULL)
		return query_error_set_memory(error);
	if (q->is_prepared)
		return recall_statement(&g, r, out->statements);
	for (size_t i = 0; i < r->count && code == QUERY_OK; i++)
		code = rewrite_statement(&g, &r->statements[i], &out->statements[i]);
	if (code == QUERY_OK && r->program != NULL)
		program_note(r->program, &g, out->statements);
	r->here_is_spoiled |= g.has_spoiled;
	r->here_has_views |= g.has_created_view;
	general_fini(&g);
	return code;
}

/* This replaces remote_rewrite(): it makes the statements that run here, and their virtual tables. The planner's
 * connection may have seen DDL that the partitions' snapshots lack. The result would then have the wrong columns. */
static enum query_code rewrite(void *arg, struct remote_query *q, struct query_request *out, struct query_error *error)
{
	struct reading *r = arg;
	const struct partition_claim planned = {.version = r->group.catalog->version};
	const enum query_code code = rewrite_request(r, q, out, error);

	if (r->reader != NULL && group_confirm(planner_conn(r->planner), &planned, true, error) != QUERY_OK)
		return error->code;
	return code;
}

static enum query_outcome run_reading(struct reading *r, struct remote_job *job, struct run *fresh)
{
	const struct counter_values counters = counters_get(&planner_conn(r->planner)->counters);
	sqlite3_stmt **described = calloc(r->count + 1, sizeof(*described));
	enum query_outcome outcome = QUERY_FAILED;

	counters_set(&r->here->counters, &counters);
	r->here->random = planner_conn(r->planner)->random; /* A transaction may have to repeat the read. */
	fresh->c = r->here;
	fresh->described = described;
	for (size_t i = 0; described != NULL && i < r->count; i++)
		described[i] = r->statements[i].stmt;
	if (described == NULL) {
		query_error_set_memory(fresh->error);
	} else {
		job->kept = r->program != NULL ? &r->program->prepared : NULL;
		job->lsn = r->lsn; /* no LSN describes several partitions */
		outcome = remote_job_run(job, fresh);
	}
	free(described);
	r->here->random = NULL;
	return outcome;
}

/* The arguments of group_read(). */
struct read_call {
	const struct group_reader *reader;
	const struct query_request *request;
	const struct query_read_limits *limits;
	const struct query_sink *sink;
	uint64_t started_us;
	struct buf *out;
	struct query_error *error;
};

static bool refuse_piece(void *, struct buf *)
{
	return false;
}

/* A guess sends nothing before it is known to be right. Its errors may come from rows that the original never reads. */
static enum query_outcome run_guess(struct reading *r, struct remote_job *job, struct run *fresh, bool *is_wrong)
{
	const struct query_sink *sink = job->sink;
	const struct query_sink refusing = {refuse_piece, NULL, sink != NULL ? sink->chunk_bytes : 0};
	enum query_outcome outcome;

	job->sink = sink != NULL ? &refusing : NULL;
	outcome = run_reading(r, job, fresh);
	job->sink = sink;
	if (outcome == QUERY_FAILED)
		*is_wrong = fresh->error->code == QUERY_SQL_ERROR;
	else
		*is_wrong = outcome != QUERY_ANSWERED || job->rows != r->rows_needed;
	return outcome;
}

/* Plans and runs the request. It makes no guess if is_wrong is NULL. */
static enum query_outcome read_once(const struct read_call *call, bool *is_wrong)
{
	const struct group_reader *reader = call->reader;
	const struct query_read_limits *limits = call->limits;
	struct reading r = {.reader = reader,
			    .limits = limits,
			    .planner = reader->planner,
			    .group = {.put_step = reader->put_step, .arg = reader->arg, .read_here = reader->read_here},
			    .partitions = reader->partitions,
			    .request = *call->request,
			    .may_guess = is_wrong != NULL};
	struct remote_job job = {.asker = reader->asker,
				 .federation = reader->federation,
				 .limits = limits,
				 .sink = call->sink,
				 .started_us = call->started_us,
				 .time_us = reader->time_us,
				 .rewrite = rewrite,
				 .arg = &r};
	struct run fresh = {.error = call->error,
			    .out = call->out,
			    .limits = *limits,
			    .reading = true,
			    .typed = r.request.typed && r.request.format == QUERY_ROWS,
			    .start = call->out->len,
			    .whole = call->out->len};
	enum query_outcome outcome = QUERY_FAILED;

	if (begin_reading(&r, call->error) == QUERY_OK) {
		if (reader->asks_once != NULL)
			*reader->asks_once = r.count == 1 && r.statements[0].way != WAY_GENERAL;
		outcome = r.rows_needed > 0 ? run_guess(&r, &job, &fresh, is_wrong) : run_reading(&r, &job, &fresh);
	}
	end_reading(&r);
	return outcome;
}

enum query_outcome group_read(const struct group_reader *reader, const struct query_request *request,
			      const struct query_read_limits *limits, const struct query_sink *sink,
			      uint64_t started_us, struct buf *out, struct query_error *error)
{
	const struct read_call call = {reader, request, limits, sink, started_us, out, error};
	const size_t start = out->len;
	enum query_outcome outcome;
	bool is_wrong = false;

	memory_meter_start(NULL); /* all statements stay prepared until the end */
	outcome = read_once(&call, &is_wrong);
	if (is_wrong) {
		out->len = start;
		*error = (struct query_error){.statement = -1};
		outcome = read_once(&call, NULL);
	}
	if (outcome == QUERY_FAILED && memory_meter_excess() != MEMORY_WITHIN_LIMITS)
		query_error_set_memory(error);
	memory_meter_stop();
	return outcome;
}

/* ---- EXPLAIN PARTITIONS */

/* Prepares the statement here, which makes SQLite choose its scans. */
static enum query_code explain_scans(struct reading *r, group_step_fn *step, void *arg, struct query_error *error)
{
	struct remote_query q = {0};
	struct query_request rewritten = {0};
	enum query_code code = rewrite(r, &q, &rewritten, error);
	struct buf sql = {0};

	if (code == QUERY_OK && remote_vtab_register(&q, r->here->db) != SQLITE_OK)
		code = query_error_set_memory(error);
	if (code == QUERY_OK)
		code = remote_study(&q, r->here, &rewritten, error);
	for (size_t i = 0; i < q.scan_count && code == QUERY_OK; i++) {
		const struct remote_scan *scan = q.scans[i];

		buf_clear(&sql);
		remote_sql_put_text(&sql, &scan->shape, scan->in_loop && scan->keyed);
		if (sql.failed)
			code = query_error_set_memory(error);
		else if (scan->chosen)
			step(arg, "general", scan->table->partitions, (const char *)sql.data, sql.len);
	}
	buf_fini(&sql);
	query_conn_free(r->here); /* before its virtual tables */
	r->here = NULL;
	remote_rewrite_fini(&rewritten);
	remote_scans_free(&q);
	remote_tables_free(&q);
	return code;
}

enum query_code group_explain(struct planner *planner, const struct statement_plan *plan, group_step_fn *step,
			      void *arg, struct query_error *error)
{
	struct query_statement select = plan->statement;
	struct reading r = {.planner = planner,
			    .partitions = plan->partitions,
			    .request = {.role = AUTH_READ, .statements = &select, .statement_count = 1},
			    .may_guess = true};
	enum query_code code = begin_reading(&r, error);
	const struct split *split =
	    code == QUERY_OK && r.statements[0].way == WAY_SPLIT ? &r.statements[0].split : NULL;
	struct partition_set self = partition_set_of(r.group.catalog->self);

	if (code == QUERY_OK && r.statements[0].values_sql.len > 0)
		step(arg, split != NULL ? "split" : "general", plan->partitions,
		     (const char *)r.statements[0].values_sql.data, r.statements[0].values_sql.len);
	if (split != NULL) {
		step(arg, "split", plan->partitions, (const char *)split->partial.data, split->partial.len);
		step(arg, "split", self, (const char *)split->final.data, split->final.len);
	} else if (plan->kind == SQL_PRAGMA) {
		step(arg, "split", plan->partitions, select.sql, select.sql_len);
	} else if (code == QUERY_OK && (code = explain_scans(&r, step, arg, error)) == QUERY_OK) {
		step(arg, "general", self, select.sql, select.sql_len);
	}
	end_reading(&r);
	return code;
}
