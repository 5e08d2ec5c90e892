/* executor.c - see executor.h. */
#include "engine/query/executor.h"

#include <assert.h>

#include "common/base/array.h"
#include "common/base/thread.h"
#include "engine/query/ddl/rebuild_drop.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/remote_reads.h"
#include "engine/query/step.h"
#include "engine/query/truncation.h"

/* ---- errors */

const char *execution_code_of(enum query_code code)
{
	switch (code) {
	case QUERY_SQL_ERROR:
		return "SQLITE_ERROR";
	case QUERY_CONSTRAINT:
		return "SQLITE_CONSTRAINT";
	case QUERY_FORBIDDEN:
		return "SQLITE_AUTH";
	case QUERY_TOO_LARGE:
		return "SQLITE_TOOBIG";
	case QUERY_BAD_REQUEST:
		return "ARGS_INVALID";
	default:
		return NULL;
	}
}

/* r->error is set. */
static enum execution_end failed(struct statement_run *r)
{
	r->code = execution_code_of(r->error->code);
	return r->code != NULL ? EXECUTION_FAILED : EXECUTION_FATAL;
}

enum execution_end executor_refuse(struct statement_run *r, const char *code, const char *message)
{
	query_error_set(r->error, QUERY_SQL_ERROR, "%s", message);
	r->code = code;
	return EXECUTION_FAILED;
}

enum execution_end executor_abort(struct statement_run *r, enum query_code code, const char *message)
{
	query_error_set(r->error, code, "%s", message);
	return EXECUTION_FATAL;
}

enum execution_end executor_fail(struct statement_run *r, int rc)
{
	struct query_conn *c = r->on->conn;

	if (rc == STEP_WRITES)
		return EXECUTION_WRITES;
	if (c->guard.stop != GUARD_GO) { /* A virtual table may have made another error of it. */
		conn_error(c, SQLITE_INTERRUPT, r->error);
		r->is_abandoned = c->guard.stop == GUARD_CANCELLED;
		return c->guard.stop == GUARD_OVER_BUDGET ? EXECUTION_OVER_BUDGET : EXECUTION_FATAL;
	}
	pace_is_outgrown(&c->pace, rc);
	conn_error(c, rc, r->error);
	r->is_conflict = step_is_conflict(rc) || (rc == STEP_REFUSED && r->error->code == QUERY_CONSTRAINT);
	if (rc == STEP_NOT_CAPTURED)
		return EXECUTION_FATAL;
	if (rc != SQLITE_MISMATCH)
		return failed(r);
	r->code = "SQLITE_MISMATCH";
	return EXECUTION_FAILED;
}

/* ---- rights */

enum query_code executor_check_role(enum auth_role role, const struct statement *s, struct query_error *error)
{
	const enum auth_role needed = s->is_conditional_ddl ? AUTH_WRITE : s->needs;

	return needed <= role ? QUERY_OK : query_error_set_role(error, "this statement", needed, role);
}

enum execution_end executor_admit(struct statement_run *r)
{
	const struct statement *s = r->statement;

	assert(!r->is_admitted);
	if (executor_check_role(r->on->role, s, r->error) != QUERY_OK)
		return failed(r);
	if (s->writes && !r->on->may_write)
		return EXECUTION_WRITES;
	if (crash_list_enter(&r->crash_mark, CRASH_RUNNING, sqlite3_sql(s->stmt), r->text, r->error) != QUERY_OK)
		return failed(r);
	r->is_admitted = true;
	return EXECUTION_DONE;
}

void executor_release(struct statement_run *r)
{
	assert(r->is_admitted);
	reserved_rowids_end(r->on->conn);
	crash_list_leave(&r->crash_mark);
	sqlite3_clear_bindings(r->statement->stmt); /* always SQLITE_OK */
	r->is_admitted = false;
}

/* ---- rows */

/* The hottest code of a read. */
static enum execution_end pass_row(struct statement_run *r, size_t count)
{
	struct query_value *values = r->on->conn->row;
	sqlite3_stmt *stmt = r->statement->stmt;
	enum execution_end end;
	size_t bytes = 0;

	for (size_t i = 0; i < count; i++) {
		const int rc = result_next_value(&values[i], stmt, (int)i, &bytes);

		if (rc != SQLITE_OK)
			return executor_fail(r, rc);
	}
	end = r->encoder.row(r, values, count);
	r->row_count++;
	return end;
}

static enum execution_end step_to_end(struct statement_run *r)
{
	const struct executor *on = r->on;
	struct query_conn *c = on->conn;
	int rc =
	    step_statement(c, r->statement, on->role, on->may_write); /* may prepare it again, with other columns */
	const size_t count = (size_t)sqlite3_column_count(r->statement->stmt);
	/* PRAGMA incremental_vacuum returns a row without columns for each page. */
	const bool passes_rows = count > 0 && r->encoder.row != NULL;
	enum execution_end end;

	if (rc != SQLITE_ROW && rc != SQLITE_DONE)
		return executor_fail(r, rc);
	if (!ARRAY_RESERVE(c->row, c->row_capacity, count))
		return executor_fail(r, SQLITE_NOMEM);
	if ((end = r->encoder.begin(r)) != EXECUTION_DONE)
		return end;
	for (; rc == SQLITE_ROW; rc = step_statement(c, r->statement, on->role, on->may_write))
		if (passes_rows && (end = pass_row(r, count)) != EXECUTION_DONE)
			return end;
	return rc == SQLITE_DONE ? EXECUTION_DONE : executor_fail(r, rc);
}

static enum execution_end step_with_truncation(struct statement_run *r)
{
	const int rc = truncation_begin(r->on->conn, r->statement);
	const enum execution_end end = rc == SQLITE_OK ? step_to_end(r) : executor_fail(r, rc);

	truncation_end(r->on->conn);
	return end;
}

/* ---- statements */

static enum execution_end run_plain(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	struct statement *s = r->statement;
	const bool is_vacuum = s->alone && r->on->unit == UNIT_REQUEST; /* SQLite attaches a database for it. */
	enum execution_end end;

	assert(s->control == CONTROL_NONE); /* A client's COMMIT would commit the writer's batch. */
	authorizer_enter(&c->authorizer, is_vacuum ? AUTHORIZER_TRUSTED : AUTHORIZER_STEP);
	c->authorizer.pragma_writes_allowed = s->pragma_writes;
	if (!r->is_unpaced && !is_vacuum && !pace_enter(&c->pace, s)) {
		query_error_set(r->error, QUERY_TIMEOUT, CONN_NOT_HERE);
		return EXECUTION_OVER_BUDGET;
	}
	if (s->dml)
		counters_begin_statement(&c->counters);
	end = s->may_truncate ? step_with_truncation(r) : step_to_end(r);
	r->has_nested_sql = c->authorizer.started_statements > 1;
	r->has_nested_write = c->authorizer.nested_role > AUTH_READ;
	step_reset(c, s);
	c->authorizer.phase = AUTHORIZER_STEP;
	if (s->dml)
		counters_end_statement(&c->counters, &r->counters);
	if (s->writes)
		scope_note_violations(c);
	if (end == EXECUTION_DONE)
		scope_note(c, s);
	return end;
}

static bool keeps_changes(const struct statement_run *r, enum execution_end end)
{
	return end == EXECUTION_DONE || (end == EXECUTION_FAILED && r->is_conflict);
}

static enum execution_end run_in_shared_savepoint(struct statement_run *r)
{
	const enum execution_end end = run_plain(r);

	r->on->savepoint->needs_undo = conn_in_transaction(r->on->conn) && !keeps_changes(r, end);
	return r->on->savepoint->needs_undo ? EXECUTION_FATAL : end;
}

static bool open_savepoint(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	const int64_t total_changes = sqlite3_total_changes64(c->db);

	if (query_savepoint_open(c, r->error) != QUERY_OK)
		return false;
	/* An extension's function must not be called twice. */
	if (r->on->savepoint != NULL && r->statement->dml && !r->statement->calls_extension)
		r->on->savepoint->is_costly = sqlite3_total_changes64(c->db) != total_changes;
	return true;
}

/* SQLite undoes a statement that violates a constraint as its conflict clause says. After other errors it may leave a
 * part of it, and it checks deferred foreign keys at the COMMIT of the whole batch: hence the savepoint. */
static enum execution_end run_in_savepoint(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	enum execution_end end;
	bool keeps;

	if (r->on->savepoint != NULL && r->on->savepoint->is_shared)
		return run_in_shared_savepoint(r);
	if (!open_savepoint(r))
		return EXECUTION_FATAL;
	end = run_plain(r);
	if (!conn_in_transaction(c))
		return end;
	keeps = keeps_changes(r, end);
	if (keeps && c->scope.depth == 0 && r->on->unit == UNIT_STREAM &&
	    (rebuild_finish(c, r->error) != QUERY_OK || scope_check_deferred(c, r->error) != QUERY_OK ||
	     (c->group->claim == NULL && group_check_schema(c, r->error) != QUERY_OK))) {
		end = failed(r);
		keeps = false;
		if (r->statement->dml)
			counters_undo_statement(&c->counters, &r->counters);
	}
	return query_savepoint_close(c, keeps, r->error) == QUERY_OK ? end : EXECUTION_FATAL;
}

static bool may_change_data(const struct statement *s)
{
	return s->writes || s->calls_extension;
}

/* Runs a statement for which the caller has not called group_begin(), so that there must be no other partition. */
static enum execution_end run_unclaimed(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	enum execution_end end;

	if (!may_change_data(r->statement)) {
		end = run_plain(r);
		return end != EXECUTION_DONE || group_confirm(c, NULL, true, r->error) == QUERY_OK ? end : failed(r);
	}
	end = group_begin_write(c, NULL, true, r->error) == QUERY_OK ? run_in_savepoint(r) : failed(r);
	group_end(c);
	return end;
}

/* Runs a statement that SQLite does not execute itself (script_scope.h). */
static enum execution_end run_control(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	struct statement *s = r->statement;
	const bool is_autocommit = c->scope.depth == 0 && r->on->unit == UNIT_STREAM;
	const bool was_armed = c->guard.armed;
	enum query_code code;

	if (is_autocommit && s->control == CONTROL_COMMIT)
		return executor_refuse(r, "SQLITE_ERROR", "cannot commit - no transaction is active");
	if (is_autocommit && s->control == CONTROL_ROLLBACK)
		return executor_refuse(r, "SQLITE_ERROR", "cannot rollback - no transaction is active");
	if (is_autocommit && (s->control == CONTROL_RELEASE || s->control == CONTROL_ROLLBACK_TO)) {
		query_error_set(r->error, QUERY_SQL_ERROR, "no such savepoint: %s", s->argument);
		return failed(r);
	}
	if (r->on->unit != UNIT_REQUEST) /* After an interruption, the scope would not match SQLite's savepoints. */
		c->guard.armed = false;
	code = scope_run(c, r->on->role, s, r->error);
	c->guard.armed = was_armed;
	return code == QUERY_OK ? r->encoder.begin(r) : failed(r);
}

static enum execution_end run_bound(struct statement_run *r)
{
	if (r->statement->control != CONTROL_NONE)
		return run_control(r);
	if (r->on->unit == UNIT_REQUEST)
		return run_plain(r);
	if (!r->on->conn->group->has_begun)
		return run_unclaimed(r);
	return may_change_data(r->statement) ? run_in_savepoint(r) : run_plain(r);
}

enum execution_end executor_run(struct statement_run *r)
{
	struct query_conn *c = r->on->conn;
	const int64_t total_before = counters_total(&c->counters);
	const uint64_t began_cpu_us = r->on->cpu_us != NULL ? thread_cpu_estimate_us() : 0;
	const size_t first_param = r->binder->taken;
	enum execution_end end;
	int rc;

	assert(r->is_admitted);
	if (r->statement->writes && (rc = reserved_rowids_begin(c, &r->statement)) != SQLITE_OK)
		return executor_fail(r, rc);
	if (binder_bind(r->binder, c, r->statement, r->error) != QUERY_OK)
		return failed(r);
	end = c->remote == NULL ? run_bound(r) : c->remote->ops->run(c->remote, r, first_param, run_bound);
	r->counters.total_changes = counters_total(&c->counters) - total_before;
	if (r->on->cpu_us != NULL)
		*r->on->cpu_us += thread_cpu_estimate_us() - began_cpu_us;
	return end;
}
