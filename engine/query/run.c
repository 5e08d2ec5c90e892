/*
 * run.c - see run.h. On the connection's thread; blocks only where the sink does.
 *
 * Every failing path leaves the statement reset and its bindings cleared: run_statement() is the only door to
 * sqlite3_step() for clients' statements.
 */
#include "engine/query/run.h"

#include <assert.h>
#include <inttypes.h>

#include "common/api/activity.h"
#include "common/base/memory.h"
#include "common/sql/splitter.h"
#include "engine/query/bind.h"
#include "engine/query/crash_list.h"
#include "engine/query/step.h"
#include "engine/query/typed_rows.h"

enum query_code run_check_format(const struct query_request *request, const struct statement *first,
				 struct query_error *error)
{
	if (request->format == QUERY_NDJSON && (request->from_statements || !first->last || first->writes))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "format \"ndjson\" is for a single statement that reads, given as \"sql\"");
	return QUERY_OK;
}

bool run_holds_several(const struct query_request *request, const struct statement *first)
{
	const struct query_statement *s = &request->statements[0];

	if (request->from_statements)
		return request->statement_count > 1;
	return first != NULL ? !first->last : sql_looks_several(s->sql, s->sql + s->sql_len);
}

static enum query_outcome fail(struct run *r, enum query_code code)
{
	assert(code != QUERY_OK);
	(void)code; /* it is in r->error */
	if (r->several)
		r->error->statement = (int)r->index;
	return QUERY_FAILED;
}

/* A budget is for what can still be run again elsewhere. */
static enum query_outcome step_failed(struct run *r, int rc)
{
	bool stopped =
	    (rc & 0xFF) == SQLITE_INTERRUPT || (rc & 0xFF) == SQLITE_NOMEM; /* the guard refuses memory, too */
	enum guard_stop stop = r->c->guard.stop;

	if (rc == STEP_WRITES && r->c->pace.kind == QUERY_BRISK)
		return QUERY_WRITES;
	if (rc == STEP_WRITES)
		return fail(r, query_error_set(r->error, QUERY_SQL_ERROR,
					       "a function of an extension writes in a long read: call it in a SELECT "
					       "without FROM, or in a request that has a write"));
	if (pace_is_outgrown(&r->c->pace, rc) && r->reading && r->c->pace.kind == QUERY_BRISK)
		return QUERY_OVER_BUDGET;
	if (stopped && stop == GUARD_CANCELLED)
		return QUERY_ABANDONED;
	if (stopped && stop == GUARD_OVER_BUDGET && r->reading)
		return QUERY_OVER_BUDGET;
	return fail(r, conn_error(r->c, rc, r->error));
}

enum query_outcome run_out_of_memory(struct run *r)
{
	return step_failed(r, SQLITE_NOMEM);
}

enum query_outcome run_stopped(struct run *r)
{
	return step_failed(r, SQLITE_INTERRUPT);
}

static void mark_whole(struct run *r, enum run_open open)
{
	if (r->out->failed)
		return;
	r->whole = r->out->len;
	r->open = open;
}

static enum query_outcome flush(struct run *r)
{
	if (r->c->guard.stop == GUARD_NO_MEMORY)
		return run_stopped(r);
	r->flushed_bytes += r->out->len;
	if (!r->sink->flush(r->sink->arg, r->out))
		return QUERY_ABANDONED;
	buf_clear(r->out);
	r->flushed = true;
	r->start = 0;
	mark_whole(r, r->open);
	r->c->guard.ops_max = 0; /* too late to run it elsewhere */
	r->c->guard.stop = GUARD_GO;
	pace_relax(&r->c->pace);
	return guard_check(&r->c->guard) == GUARD_GO ? QUERY_ANSWERED : run_stopped(r);
}

/* What the operator allows an answer to be, wherever it is made. */
static enum query_outcome check_result(struct run *r)
{
	if (r->result_rows_max != 0 && r->rows > r->result_rows_max)
		return fail(r, query_error_set(r->error, QUERY_TOO_LARGE,
					       "the answer has more than %" PRIu64
					       " rows, the most that this cluster allows (query.result_rows_max)",
					       r->result_rows_max));
	if (r->result_bytes_max != 0 && r->flushed_bytes + (r->out->len - r->start) > r->result_bytes_max)
		return fail(r, query_error_set(r->error, QUERY_TOO_LARGE,
					       "the answer is larger than %" PRIu64
					       " bytes, the most that this cluster allows (query.result_bytes_max)",
					       r->result_bytes_max));
	return QUERY_ANSWERED;
}

/* A row or a result is complete: hands it on when enough has gathered, or checks that it may stay. */
static enum query_outcome piece_done(struct run *r, enum run_open open)
{
	size_t waiting = r->out->len - r->start;

	if (r->out->failed)
		return run_out_of_memory(r);
	if (check_result(r) != QUERY_ANSWERED)
		return QUERY_FAILED;
	if (!memory_admits_response(waiting) && (r->sink != NULL || !r->reading))
		return fail(r, query_error_set(r->error, QUERY_OVERLOADED, RUN_UNREAD));
	mark_whole(r, open);
	if (r->sink != NULL)
		return waiting >= r->sink->chunk_bytes ? flush(r) : QUERY_ANSWERED;
	if (r->bytes_max == 0 || waiting <= r->bytes_max)
		return QUERY_ANSWERED;
	if (r->reading)
		return QUERY_OVER_BUDGET;
	return fail(r, query_error_set(r->error, QUERY_TOO_LARGE,
				       "the answer is larger than %zu bytes, the most a request that writes may return",
				       r->bytes_max));
}

static enum query_outcome put_row(struct run *r, struct statement *s, uint64_t row)
{
	int rc = r->typed ? typed_rows_put_row(r->out, s->stmt, s->shape.columns)
			  : result_put_row(r->out, &s->shape, r->request->format, row, s->stmt);

	if (rc != SQLITE_OK)
		return step_failed(r, rc);
	r->rows++;
	return piece_done(r, r->open);
}

static void open_result(struct run *r)
{
	if (r->results)
		buf_puts(r->out, r->index > 0 ? ",{" : "{");
}

static enum query_outcome begin_rows(struct run *r, struct statement *s)
{
	sqlite3_stmt *described =
	    r->described != NULL && r->described[r->index] != NULL ? r->described[r->index] : s->stmt;

	if (!result_shape_update(&s->shape, r->request->format, r->request->qualifies_columns && !s->writes, described))
		return run_out_of_memory(r);
	s->shape.integer_texts = r->request->integer_texts;
	if (r->request->format == QUERY_NDJSON)
		return QUERY_ANSWERED;
	if (r->typed) {
		if (!typed_rows_put_columns(r->out, described, r->request->qualifies_columns))
			return run_out_of_memory(r);
	} else {
		open_result(r);
		buf_put(r->out, s->shape.head.data, s->shape.head.len);
	}
	if (r->out->failed)
		return run_out_of_memory(r);
	mark_whole(r, RUN_OPEN_ROWS);
	return QUERY_ANSWERED;
}

static void end_rows(struct run *r, uint64_t rows)
{
	if (r->request->format == QUERY_NDJSON)
		return;
	if (r->typed) {
		typed_rows_put_result_end(r->out, rows);
		return;
	}
	buf_puts(r->out, "],\"row_count\":");
	json_put_int(r->out, (int64_t)rows);
}

/* Statements that only write have no columns; what else has none still answers with (no) rows. */
static bool has_rows(const struct statement *s)
{
	return !s->writes || sqlite3_column_count(s->stmt) > 0;
}

/* A long read cannot move on to the writer. So the writer gets a long call that may be made for what it writes. */
static int step(struct run *r, const struct statement *s)
{
	int rc = step_statement(r->c, s, r->request->role, !r->reading);

	if (rc == SQLITE_INTERRUPT && s->calls_extension && !s->reads && r->reading && r->request->role >= AUTH_WRITE &&
	    r->c->pace.kind == QUERY_BRISK && r->c->guard.stop == GUARD_OVER_BUDGET)
		return STEP_WRITES;
	return rc;
}

static enum query_outcome run_rows(struct run *r, struct statement *s)
{
	enum query_outcome outcome;
	uint64_t rows = 0;
	int rc = step(r, s);

	while (rc == SQLITE_ROW && !has_rows(s)) /* PRAGMA incremental_vacuum: a row without columns for each page */
		rc = step(r, s);
	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		return step_failed(r, rc);
	if (!has_rows(s))
		return QUERY_ANSWERED;
	outcome = begin_rows(r, s);
	while (outcome == QUERY_ANSWERED && rc == SQLITE_ROW && (outcome = put_row(r, s, rows++)) == QUERY_ANSWERED)
		rc = step(r, s);
	if (outcome != QUERY_ANSWERED)
		return outcome;
	if (rc != SQLITE_DONE)
		return step_failed(r, rc);
	end_rows(r, rows);
	return QUERY_ANSWERED;
}

/* SQLite silently ignores PRAGMA incremental_vacuum in a database without auto_vacuum. */
static bool is_idle_vacuum(struct query_conn *c, const struct statement *s)
{
	const char *sql = sqlite3_sql(s->stmt);

	return sql_has_word(sql, sql + strlen(sql), "incremental_vacuum") &&
	       sql_query_int(c->db, NULL, "PRAGMA auto_vacuum") == 0;
}

/* Once it has run and before anything else touches the connection's counters. */
static void put_changes(struct run *r, const struct statement *s)
{
	int64_t rowid;

	if (has_rows(s))
		buf_put_u8(r->out, ',');
	else
		open_result(r);
	buf_puts(r->out, "\"rows_affected\":");
	json_put_int(r->out, s->dml ? sqlite3_changes64(r->c->db) : 0);
	buf_puts(r->out, ",\"last_insert_id\":");
	rowid = s->dml ? counters_end_statement(&r->c->counters) : 0;
	json_put_result_value(r->out, &(struct query_value){QUERY_INTEGER, .integer = rowid},
			      r->request->integer_texts);
	if (s->pragma_writes && is_idle_vacuum(r->c, s))
		buf_puts(r->out, ",\"message\":\"nothing was freed, because auto_vacuum is off; run VACUUM instead\"");
}

/* Runs a statement that SQLite does not execute itself (script_scope.h). Its answer has no rows. */
static enum query_outcome run_control(struct run *r, struct statement *s)
{
	if (scope_run(r->c, r->request, s, r->error) != QUERY_OK)
		return fail(r, r->error->code);
	r->wrote = r->wrote || s->writes;
	if (r->typed) {
		if (!typed_rows_put_columns(r->out, s->stmt, false))
			return run_out_of_memory(r);
		typed_rows_put_result_end(r->out, 0);
	} else if (r->request->format != QUERY_NDJSON) {
		open_result(r);
		buf_puts(r->out, "\"rows_affected\":0,\"last_insert_id\":0");
		buf_puts(r->out, r->results ? "}" : "");
	}
	return piece_done(r, RUN_OPEN_RESULTS);
}

static enum query_outcome run_statement(struct run *r, struct statement *s)
{
	struct query_conn *c = r->c;
	enum query_outcome outcome;

	authorizer_enter(&c->authorizer, s->alone ? AUTHORIZER_TRUSTED : AUTHORIZER_STEP);
	c->authorizer.pragma_writes_allowed = s->pragma_writes;
	if (!r->flushed && !s->alone && !pace_enter(&c->pace, s))
		return r->reading ? QUERY_OVER_BUDGET
				  : fail(r, query_error_set(r->error, QUERY_TIMEOUT, "%s", CONN_NOT_HERE));
	if (s->dml)
		counters_begin_statement(&c->counters);
	outcome = run_rows(r, s);
	if (outcome == QUERY_ANSWERED && s->writes) {
		put_changes(r, s);
		r->wrote = true;
		/* as dumps write it */
		r->made_tables |= c->scope.depth > 0 && sqlite3_strlike("CREATE TABLE %", sqlite3_sql(s->stmt), 0) == 0;
	}
	r->wrote = r->wrote || c->authorizer.nested_role > AUTH_READ;
	step_reset(c, s);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (outcome != QUERY_ANSWERED)
		return outcome;
	scope_note(c, s);
	if (r->results && !r->typed)
		buf_put_u8(r->out, '}');
	return piece_done(r, RUN_OPEN_RESULTS);
}

/* What the first statement decides about the whole answer. */
static enum query_outcome begin_answer(struct run *r, const struct statement *first)
{
	int rc;

	r->results = r->request->from_statements || !first->last;
	r->several = run_holds_several(r->request, first);
	if (r->several)
		activity_start_timer(r->request->activity);
	if (run_check_format(r->request, first, r->error) != QUERY_OK)
		return fail(r, r->error->code);
	if (r->reading && (r->results || first->control != CONTROL_NONE || first->calls_extension) &&
	    !conn_in_transaction(r->c) && (rc = conn_control(r->c, CONN_BEGIN)) != SQLITE_OK)
		return step_failed(r, rc);
	if (r->request->format == QUERY_NDJSON)
		return QUERY_ANSWERED;
	if (r->typed)
		typed_rows_put_magic(r->out);
	else
		buf_puts(r->out, r->sink != NULL ? "{" : "{\"status\":\"ok\",");
	if (r->results && !r->typed)
		buf_puts(r->out, "\"results\":[");
	mark_whole(r, RUN_OPEN_RESULTS);
	return QUERY_ANSWERED;
}

enum query_code run_check_role(const struct query_request *request, const struct statement *s,
			       struct query_error *error)
{
	if (s->needs <= request->role)
		return QUERY_OK;
	return query_error_set_role(error, "this statement", s->needs, request->role);
}

static enum query_outcome check_statement(struct run *r, const struct statement *s)
{
	if (run_check_role(r->request, s, r->error) != QUERY_OK)
		return fail(r, QUERY_FORBIDDEN);
	if (r->request->from_statements && !s->last)
		return fail(r,
			    query_error_set(r->error, QUERY_BAD_REQUEST,
					    RUN_ONE_IN_EACH));
	if (r->reading && s->writes)
		return fail(r, query_error_set(r->error, QUERY_INTERNAL,
					       "a statement that writes came to a connection that only reads"));
	if (s->alone && r->request->request_id != NULL)
		return fail(r, query_error_set(r->error, QUERY_BAD_REQUEST, "%s", CONN_ALONE_WITH_ID));
	if (s->alone && (r->several || !r->alone_allowed))
		return fail(r, query_error_set(r->error, QUERY_BAD_REQUEST,
					       RUN_VACUUM_ALONE));
	return QUERY_ANSWERED;
}

static enum query_outcome run_next(struct run *r, const struct query_statement *script, struct binder *b,
				   struct statement *s)
{
	enum query_outcome outcome = r->index == 0 ? begin_answer(r, s) : QUERY_ANSWERED;
	const struct sql_work before = r->c->work;
	uint64_t rows = r->rows;
	struct crash_mark mark;
	enum query_code code;
	int rc;

	if (outcome == QUERY_ANSWERED)
		outcome = check_statement(r, s);
	if (outcome != QUERY_ANSWERED)
		return outcome;
	code = crash_list_enter(&mark, CRASH_RUNNING, sqlite3_sql(s->stmt), script, r->error);
	if (code != QUERY_OK)
		return fail(r, code);
	if (s->writes && (rc = reserved_rowids_begin(r->c, &s)) != SQLITE_OK)
		outcome = step_failed(r, rc);
	else if ((code = binder_bind(b, r->c, s, r->error)) != QUERY_OK)
		outcome = fail(r, code);
	else
		outcome = s->control == CONTROL_NONE ? run_statement(r, s) : run_control(r, s);
	rows = s->dml && outcome == QUERY_ANSWERED ? (uint64_t)sqlite3_changes64(r->c->db) : r->rows - rows;
	activity_note(r->request->activity,
		      (struct statement_cost){r->index, .rows = rows, .work = sql_work_since(r->c->work, before)});
	reserved_rowids_end(r->c);
	crash_list_leave(&mark);
	sqlite3_clear_bindings(s->stmt); /* always SQLITE_OK */
	r->index++;
	return outcome;
}

static enum query_outcome prepare_failed(struct run *r, const struct script_walk *walk, int rc)
{
	enum query_outcome outcome;

	if (r->index == 0)
		r->several = run_holds_several(r->request, NULL);
	outcome = step_failed(r, rc);
	if (r->request->document != NULL) /* a copy's SQL is rewritten: a position in it would mislead the client */
		r->error->position = walk->error_position;
	return outcome;
}

static enum query_outcome run_script(struct run *r, const struct query_statement *script)
{
	enum query_outcome outcome = QUERY_ANSWERED;
	struct script_walk walk;
	struct statement *s;
	struct binder binder;
	int rc;

	authorizer_enter(&r->c->authorizer, AUTHORIZER_STEP);
	rc = script_walk_begin(&walk, r->c->cache, script->sql, script->sql_len);
	if (rc != SQLITE_OK)
		return prepare_failed(r, &walk, rc);
	binder_init(&binder, script);
	while (outcome == QUERY_ANSWERED && (rc = script_walk_next(&walk, &s)) == SQLITE_OK && s != NULL)
		outcome = run_next(r, script, &binder, s);
	if (rc != SQLITE_OK)
		outcome = prepare_failed(r, &walk, rc);
	script_walk_end(&walk);
	return outcome;
}

enum query_outcome run_request(struct run *r)
{
	enum query_outcome outcome = QUERY_ANSWERED;
	size_t i;

	r->start = r->out->len;
	mark_whole(r, RUN_OPEN_ANSWER);
	if (guard_check(&r->c->guard) != GUARD_GO)
		return run_stopped(r);
	for (i = 0; i < r->request->statement_count && outcome == QUERY_ANSWERED; i++)
		outcome = run_script(r, &r->request->statements[i]);
	if (outcome != QUERY_ANSWERED)
		return outcome;
	r->several = false; /* what fails from here on is no statement's fault */
	if (scope_finish(r->c, r->wrote, r->error) != QUERY_OK)
		return fail(r, r->error->code);
	if (r->results && !r->typed)
		buf_puts(r->out, "]");
	mark_whole(r, RUN_OPEN_ANSWER);
	return r->out->failed ? run_out_of_memory(r) : QUERY_ANSWERED;
}

enum query_outcome run_break_off(struct run *r, enum query_outcome outcome)
{
	struct buf *out = r->out;

	out->failed = false;
	/* A failed flush has taken the bytes, and nobody reads the error then. */
	if (r->flushed && r->whole <= out->len && activity_is_cancelled(r->request->activity)) {
		query_error_set(r->error, QUERY_CANCELLED, ACTIVITY_CANCELLED);
		outcome = QUERY_FAILED;
	}
	if (!r->flushed || outcome == QUERY_ABANDONED) {
		out->len = r->start;
		if (out->len == 0 && out->cap > MEMORY_SMALL_BYTES)
			buf_fini(out);
		return outcome;
	}
	out->len = r->whole;
	if (r->request->format == QUERY_NDJSON) {
		answer_put_error(out, r->error);
		return QUERY_BROKEN;
	}
	if (r->typed) {
		typed_rows_put_error(out, r->error);
		return QUERY_BROKEN;
	}
	if (r->open == RUN_OPEN_ROWS)
		buf_puts(out, r->results ? "]}" : "]");
	if (r->open != RUN_OPEN_ANSWER && r->results)
		buf_puts(out, "]");
	buf_puts(out, ",");
	answer_put_error_fields(out, r->error);
	buf_puts(out, "}\n");
	return QUERY_BROKEN;
}
