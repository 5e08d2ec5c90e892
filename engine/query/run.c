/* run.c - see run.h. On the connection's thread; blocks only where the sink does. */
#include "engine/query/run.h"

#include <assert.h>

#include "common/api/activity.h"
#include "common/base/container.h"
#include "common/base/memory.h"
#include "common/sql/splitter.h"
#include "engine/query/locked_text.h"
#include "engine/query/response_limits.h"
#include "engine/query/run_encoding.h"

#define VACUUM_ALONE "VACUUM must be the only statement of its request"

/* The statement that is running. */
struct current {
	struct statement_run result;
	struct run *r;
};

enum query_code run_check_format(const struct query_request *request, const struct statement *first,
				 struct query_error *error)
{
	if (request->format == QUERY_NDJSON && (request->from_statements || !first->last || first->writes))
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "format \"ndjson\" is for a single statement that reads, given as \"sql\"");
	return QUERY_OK;
}

enum query_code run_check_placement(const struct query_request *request, const struct statement *s, bool is_last,
				    bool has_others, struct query_error *error)
{
	if (request->from_statements && !is_last)
		return query_error_set(error, QUERY_BAD_REQUEST,
				       "each of \"statements\" holds one SQL statement, this one holds several");
	if (s->alone && has_others)
		return query_error_set(error, QUERY_BAD_REQUEST, VACUUM_ALONE);
	if (s->alone && request->request_id != NULL)
		return query_error_set(
		    error, QUERY_BAD_REQUEST,
		    "VACUUM takes no request_id: it runs outside any transaction, and is harmless to repeat");
	return QUERY_OK;
}

bool run_holds_several(const struct query_request *request, const struct statement *first)
{
	const struct query_statement *s = &request->statements[0];

	if (request->from_statements)
		return request->statement_count > 1;
	return first != NULL ? !first->last : sql_looks_several(s->sql, s->sql + s->sql_len);
}

static struct executor executor_of(const struct run *r)
{
	return (struct executor){.conn = r->c,
				 .role = r->request->role,
				 .unit = UNIT_REQUEST,
				 .pace = r->c->pace.kind,
				 .may_write = !r->reading,
				 .limits = &r->limits,
				 .sink = r->sink};
}

/* ---- failures */

static enum query_outcome fail(struct run *r, enum query_code code)
{
	assert(code != QUERY_OK); /* It is in r->error. */
	if (r->several)
		r->error->statement = (int)r->index;
	return QUERY_FAILED;
}

/* A long read cannot move on to the writer. So the writer gets a long call that may be made for what it writes. */
static bool is_long_call(const struct run *r, const struct statement *s)
{
	return s != NULL && s->calls_extension && !s->reads && r->request->role >= AUTH_WRITE &&
	       r->c->guard.stop == GUARD_OVER_BUDGET;
}

static enum query_outcome without_error(struct run *r, enum query_outcome outcome)
{
	*r->error = (struct query_error){.statement = -1};
	return outcome;
}

static enum query_outcome outcome_of(struct run *r, const struct statement_run *result, enum execution_end end)
{
	const bool can_move = r->reading && result->on->pace == QUERY_BRISK;

	if (end == EXECUTION_DONE)
		return QUERY_ANSWERED;
	if (result->is_abandoned)
		return without_error(r, QUERY_ABANDONED);
	if (end == EXECUTION_WRITES && result->statement->writes)
		return fail(r, query_error_set(r->error, QUERY_INTERNAL,
					       "a statement that writes came to a connection that only reads"));
	if (can_move && (end == EXECUTION_WRITES || is_long_call(r, result->statement)))
		return without_error(r, QUERY_WRITES);
	if (end == EXECUTION_WRITES)
		return fail(r, query_error_set(r->error, QUERY_SQL_ERROR,
					       "a function of an extension writes in a long read: call it in a SELECT "
					       "without FROM, or in a request that has a write"));
	if ((r->reading && end == EXECUTION_OVER_BUDGET) || (can_move && r->c->pace.outgrown))
		return without_error(r, QUERY_OVER_BUDGET);
	return fail(r, r->error->code);
}

/* For an error of SQLite while no statement is running. */
static enum query_outcome sqlite_failed(struct run *r, int rc)
{
	const struct executor on = executor_of(r);
	struct statement_run none = {.on = &on, .error = r->error};

	return outcome_of(r, &none, executor_fail(&none, rc));
}

enum query_outcome run_out_of_memory(struct run *r)
{
	return sqlite_failed(r, SQLITE_NOMEM);
}

enum query_outcome run_stopped(struct run *r)
{
	return sqlite_failed(r, SQLITE_INTERRUPT);
}

/* ---- the encoder */

static void mark_whole(struct run *r, enum run_open open)
{
	if (r->out->failed)
		return;
	r->whole = r->out->len;
	r->open = open;
}

/* A row or a result is complete: sends it when enough has gathered, or checks that it may stay. */
static enum execution_end piece_done(struct run *r, struct statement_run *result, enum run_open open)
{
	const struct response_size size = {r->rows, r->bytes, r->out->len - r->start, r->out->failed};
	enum execution_end end = response_check(result, &size);
	bool was_sent;

	if (end != EXECUTION_DONE)
		return end;
	mark_whole(r, open);
	if (!response_is_due(result->on, &size))
		return EXECUTION_DONE;
	end = response_flush(result, r->out, &was_sent);
	if (was_sent) {
		r->flushed = true;
		r->start = r->whole = 0;
	}
	return end;
}

static enum execution_end begin_result(struct statement_run *result)
{
	struct run *r = CONTAINER_OF(result, struct current, result)->r;

	run_encode(r, &(struct response_part){PART_COLUMNS, .result = result});
	if (r->out->failed)
		return executor_fail(result, SQLITE_NOMEM);
	if (statement_has_rows(result->statement))
		mark_whole(r, RUN_OPEN_ROWS);
	return EXECUTION_DONE;
}

static enum execution_end put_row(struct statement_run *result, const struct query_value *values, size_t count)
{
	struct run *r = CONTAINER_OF(result, struct current, result)->r;

	run_encode(r, &(struct response_part){PART_ROW, result, values, count});
	r->rows++;
	return piece_done(r, result, RUN_OPEN_ROWS);
}

static enum execution_end end_result(struct run *r, struct statement_run *result)
{
	const struct statement *s = result->statement;

	r->wrote |= s->writes || result->has_nested_write;
	run_encode(r, &(struct response_part){PART_COUNTERS, .result = result});
	return piece_done(r, result, RUN_OPEN_RESULTS);
}

/* ---- statements */

/* Begins the response. The first statement shows whether it has several results, and whether a read needs BEGIN. */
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
		return sqlite_failed(r, rc);
	run_encode(r, &(struct response_part){.kind = PART_BEGIN});
	mark_whole(r, RUN_OPEN_RESULTS);
	return QUERY_ANSWERED;
}

static enum execution_end run_admitted(struct run *r, struct statement_run *result)
{
	const struct statement *s = result->statement;
	const struct sql_work before = r->c->work;
	enum execution_end end;
	uint64_t rows;

	if (run_check_placement(r->request, s, s->last, false, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (s->alone && (r->several || !r->alone_allowed)) /* It would run inside the writer's transaction. */
		return executor_abort(result, QUERY_BAD_REQUEST, VACUUM_ALONE);
	end = executor_run(result);
	if (end == EXECUTION_DONE && result->has_nested_sql && r->request->as_of[0] != '\0')
		end = executor_abort(result, QUERY_CONFLICT,
				     "\"as_of\" cannot call an extension's function that runs SQL, because it would see "
				     "current rows");
	if (end == EXECUTION_DONE)
		end = end_result(r, result);
	rows = result->statement->dml && end == EXECUTION_DONE ? (uint64_t)result->counters.changes : result->row_count;
	activity_note(r->request->activity,
		      (struct statement_cost){r->index, .rows = rows, .work = sql_work_since(r->c->work, before)});
	return end;
}

static enum query_outcome run_next(struct run *r, const struct query_statement *script, struct binder *b,
				   struct statement *s)
{
	const struct executor on = executor_of(r);
	struct current current = {.result = {.on = &on,
					     .text = script,
					     .statement = s,
					     .binder = b,
					     .encoder = {begin_result, put_row},
					     .is_unpaced = r->flushed,
					     .error = r->error},
				  .r = r};
	enum query_outcome outcome;
	enum execution_end end;

	if (r->index == 0 && (outcome = begin_answer(r, s)) != QUERY_ANSWERED)
		return outcome;
	if ((end = executor_admit(&current.result)) == EXECUTION_DONE) {
		end = run_admitted(r, &current.result);
		executor_release(&current.result);
	}
	outcome = outcome_of(r, &current.result, end);
	r->index++;
	return outcome;
}

static enum query_outcome prepare_failed(struct run *r, const struct script_walk *walk, int rc)
{
	enum query_outcome outcome;

	if (r->index == 0)
		r->several = run_holds_several(r->request, NULL);
	outcome = sqlite_failed(r, rc);
	if (r->request->reports_positions)
		r->error->position = walk->error_position;
	return outcome;
}

static enum query_outcome run_text(struct run *r, const struct query_statement *text, struct binder *b, size_t count_max)
{
	enum query_outcome outcome = QUERY_ANSWERED;
	struct script_walk walk;
	struct statement *s;
	int rc;

	authorizer_enter(&r->c->authorizer, AUTHORIZER_STEP);
	rc = script_walk_begin(&walk, r->c->cache, text->sql, text->sql_len);
	if (rc != SQLITE_OK)
		return prepare_failed(r, &walk, rc);
	while (outcome == QUERY_ANSWERED && count_max-- > 0 && (rc = script_walk_next(&walk, &s)) == SQLITE_OK &&
	       s != NULL)
		outcome = run_next(r, text, b, s);
	if (rc != SQLITE_OK)
		outcome = prepare_failed(r, &walk, rc);
	script_walk_end(&walk);
	return outcome;
}

static enum query_outcome run_with_locks(struct run *r, struct query_statement statement, struct binder *b, bool is_last)
{
	const struct executor on = executor_of(r);
	struct statement_run search = {.on = &on, .binder = b, .error = r->error};
	enum query_outcome outcome;
	struct buf text = {0};

	if (r->index == 0)
		r->several = run_holds_several(r->request, NULL);
	outcome = outcome_of(r, &search, locked_text_make(&text, &search, &statement, is_last));
	statement.sql = (const char *)text.data;
	statement.sql_len = text.len;
	if (outcome == QUERY_ANSWERED)
		outcome = run_text(r, &statement, b, 1);
	if (r->c->locker != NULL)
		r->c->locker->end();
	buf_fini(&text);
	return outcome;
}

static enum query_outcome run_script(struct run *r, const struct query_statement *script)
{
	const char *end = script->sql + script->sql_len, *next = script->sql;
	enum query_outcome outcome = QUERY_ANSWERED;
	struct query_statement one = *script;
	struct binder binder;

	binder_init(&binder, script);
	if (r->reading || !locked_text_is_needed(script))
		return run_text(r, script, &binder, SIZE_MAX);
	while (outcome == QUERY_ANSWERED && (one.sql = sql_skip_blank(next, end)) < end) {
		next = sql_statement_end(one.sql, end);
		one.sql_len = (size_t)(next - one.sql);
		outcome = run_with_locks(r, one, &binder, sql_skip_blank(next, end) == end);
	}
	if (outcome == QUERY_FAILED && r->error->position > 0)
		r->error->position += (unsigned)(one.sql - script->sql);
	return outcome;
}

static enum query_outcome run_scripts(struct run *r)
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
	run_encode(r, &(struct response_part){.kind = PART_END});
	mark_whole(r, RUN_OPEN_ANSWER);
	return r->out->failed ? run_out_of_memory(r) : QUERY_ANSWERED;
}

/* A write gets its counters in exec_write.c. Those of a connection that only reads are 0 between requests. */
enum query_outcome run_request(struct run *r)
{
	enum query_outcome outcome;

	if (!r->reading || counter_values_are_zero(&r->request->counters))
		return run_scripts(r);
	counters_set(&r->c->counters, &r->request->counters);
	outcome = run_scripts(r);
	counters_set(&r->c->counters, &(struct counter_values){0});
	return outcome;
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
	run_encode_error(r);
	return QUERY_BROKEN;
}
