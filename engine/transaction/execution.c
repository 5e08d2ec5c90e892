/* execution.c - see execution.h. Every path leaves the statement reset and its bindings cleared. */
#include "engine/transaction/execution.h"

#include <assert.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/store/store.h"
#include "engine/query/bind.h"
#include "engine/query/crash_list.h"
#include "engine/query/ddl/rebuild_drop.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/repeatable.h"
#include "engine/query/run.h"
#include "engine/query/step.h"
#include "engine/query/typed_rows.h"

#define OPS_OF_A_STATEMENT 50 /* what it costs beside its operations: a budget ends many small ones, too */
#define SQL_BYTES_OF_AN_OP 64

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

/* x->error is set. */
static enum execution_end failed(struct execution *x)
{
	x->code = execution_code_of(x->error->code);
	return x->code != NULL ? EXECUTION_FAILED : EXECUTION_FATAL;
}

static enum execution_end refuse(struct execution *x, const char *code, const char *message)
{
	query_error_set(x->error, QUERY_SQL_ERROR, "%s", message);
	x->code = code;
	return EXECUTION_FAILED;
}

static enum execution_end sqlite_failed(struct query_conn *c, struct execution *x, int rc)
{
	if (c->guard.stop != GUARD_GO) { /* a virtual table may have made another error of it */
		conn_error(c, SQLITE_INTERRUPT, x->error);
		return c->guard.stop == GUARD_OVER_BUDGET ? EXECUTION_OVER_BUDGET : EXECUTION_FATAL;
	}
	pace_is_outgrown(&c->pace, rc);
	conn_error(c, rc, x->error);
	x->is_conflict = step_is_conflict(rc) || (rc == STEP_REFUSED && x->error->code == QUERY_CONSTRAINT);
	if (rc == STEP_NOT_CAPTURED)
		return EXECUTION_FATAL;
	if (rc != SQLITE_MISMATCH)
		return failed(x);
	x->code = "SQLITE_MISMATCH";
	return EXECUTION_FAILED;
}

static enum execution_end fatal(struct execution *x, enum query_code code, const char *message)
{
	query_error_set(x->error, code, "%s", message);
	return EXECUTION_FATAL;
}

/* ---- what is shown */

static void show(struct execution *x, const void *bytes, size_t len)
{
	if (x->random != NULL)
		x->shown = XXH3_64bits_withSeed(bytes, len, x->shown);
}

static void show_value(struct execution *x, const struct query_value *v)
{
	show(x, &v->type, sizeof(v->type));
	if (v->type == QUERY_INTEGER || v->type == QUERY_REAL)
		show(x, &v->integer, sizeof(v->integer));
	else if (v->type != QUERY_NULL)
		show(x, v->data.bytes, v->data.len);
}

static const char *column_name(const void *stmt, size_t i)
{
	return sqlite3_column_name((sqlite3_stmt *)stmt, (int)i);
}

static const char *column_type(const void *stmt, size_t i)
{
	return sqlite3_column_decltype((sqlite3_stmt *)stmt, (int)i);
}

static const char *parameter_name(const void *stmt, size_t i)
{
	return sqlite3_bind_parameter_name((sqlite3_stmt *)stmt, (int)i + 1);
}

struct result_columns execution_params_of(sqlite3_stmt *stmt)
{
	return (struct result_columns){(size_t)sqlite3_bind_parameter_count(stmt), parameter_name, NULL, stmt};
}

static struct result_columns columns_of(sqlite3_stmt *stmt)
{
	return (struct result_columns){(size_t)sqlite3_column_count(stmt), column_name, column_type, stmt};
}

static enum execution_end flush(const struct executor *on, struct execution *x)
{
	struct query_conn *c = on->conn;

	x->answer->sent_bytes += x->answer->out.len;
	if (!on->sink->flush(on->sink->arg, &x->answer->out))
		return fatal(x, QUERY_TIMEOUT, "the client has gone");
	pace_relax(&c->pace); /* too late to run it again */
	c->guard.stop = GUARD_GO;
	return guard_check(&c->guard) == GUARD_GO ? EXECUTION_DONE : sqlite_failed(c, x, SQLITE_INTERRUPT);
}

/* The answer has grown: sends it on when enough has gathered, or checks that it may stay. */
static enum execution_end check_answer(const struct executor *on, struct execution *x)
{
	const struct query_read_limits *limits = on->limits;
	const struct step_answer *a = x->answer;

	if (a->out.failed || on->conn->guard.stop == GUARD_NO_MEMORY) {
		query_error_set_memory(x->error);
		return EXECUTION_FATAL;
	}
	if (!memory_admits_response(a->out.len) && (on->sink != NULL || on->may_write))
		return fatal(x, QUERY_OVERLOADED, RUN_UNREAD);
	if (limits->result_rows_max != 0 && a->rows > limits->result_rows_max)
		return fatal(x, QUERY_TOO_LARGE, "the answer has more rows than query.result_rows_max");
	if (limits->result_bytes_max != 0 && a->sent_bytes + a->out.len > limits->result_bytes_max)
		return fatal(x, QUERY_TOO_LARGE, "the answer is larger than query.result_bytes_max");
	if (on->sink != NULL)
		return a->out.len >= on->sink->chunk_bytes ? flush(on, x) : EXECUTION_DONE;
	if (limits->bytes_max == 0 || a->out.len <= limits->bytes_max)
		return EXECUTION_DONE;
	query_error_set(
	    x->error, QUERY_TOO_LARGE,
	    "the answer is larger than %zu bytes, the most that a transaction which writes may return at once",
	    limits->bytes_max);
	return EXECUTION_OVER_BUDGET;
}

static enum execution_end put_row(const struct executor *on, struct execution *x, sqlite3_stmt *stmt, bool is_first)
{
	int i, count = sqlite3_column_count(stmt);
	const struct answer_mark mark = x->answer != NULL ? step_answer_mark(x->answer) : (struct answer_mark){0};
	struct query_value v;
	size_t bytes = 0;

	if (x->answer != NULL)
		step_answer_begin_row(x->answer, is_first);
	if (x->rows != NULL)
		buf_put_u8(x->rows, TYPED_ROWS_ROW);
	for (i = 0; i < count; i++) {
		int rc = result_next_value(&v, stmt, i, &bytes);

		if (rc != SQLITE_OK) {
			if (x->answer != NULL) /* a cursor goes on after the error, so it must not keep half a line */
				step_answer_take_back(x->answer, mark);
			return sqlite_failed(on->conn, x, rc);
		}
		show_value(x, &v);
		if (x->answer != NULL)
			step_answer_put_value(x->answer, &v, i == 0);
		if (x->rows != NULL)
			typed_value_put(x->rows, &v);
	}
	if (x->rows != NULL && x->rows->len > on->conn->options.result_bytes_max)
		return fatal(x, QUERY_TOO_LARGE, "the rows are too large for a transaction that writes");
	if (x->answer == NULL)
		return EXECUTION_DONE;
	step_answer_end_row(x->answer);
	return check_answer(on, x);
}

/* ---- running */

static enum execution_end step_through(const struct executor *on, struct execution *x, const struct statement *s)
{
	sqlite3_stmt *stmt = s->stmt;
	int rc = step_statement(on->conn, s, on->role, on->may_write); /* may prepare it anew, with other columns */
	const struct result_columns columns = columns_of(stmt);
	bool is_typed = x->rows != NULL && columns.count > 0;
	enum execution_end end;
	uint64_t rows = 0, unordered = 0;

	if (x->answer != NULL)
		step_answer_begin_result(x->answer, x->step, &columns);
	if (is_typed && !typed_rows_put_columns(x->rows, stmt, x->qualifies_columns && !s->writes))
		return sqlite_failed(on->conn, x, SQLITE_NOMEM);
	for (; rc == SQLITE_ROW; rc = step_statement(on->conn, s, on->role, on->may_write)) {
		if (!x->wants_rows || columns.count == 0)
			continue;
		end = put_row(on, x, stmt, rows++ == 0);
		if (end != EXECUTION_DONE)
			return end;
		if (s->is_pragma) { /* Each connection lists the tables in its own order. */
			unordered += x->shown;
			x->shown = 0;
		}
	}
	x->ignores_data = x->ignores_data && on->conn->authorizer.started_statements <= 1;
	x->shown = x->ignores_data ? 0 : x->shown + unordered;
	if (is_typed)
		typed_rows_put_result_end(x->rows, rows);
	x->has_effect = x->has_effect || on->conn->authorizer.nested_role > AUTH_READ;
	if (rc == STEP_WRITES)
		return EXECUTION_WRITES;
	return rc == SQLITE_DONE ? EXECUTION_DONE : sqlite_failed(on->conn, x, rc);
}

static enum execution_end run_plain(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_conn *c = on->conn;
	enum execution_end end;

	assert(s->control == CONTROL_NONE); /* A client's COMMIT would commit the writer's batch. */
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	c->authorizer.pragma_writes_allowed = s->pragma_writes;
	if (!pace_enter(&c->pace, s))
		return refuse(x, "SQLITE_ERROR", CONN_NOT_HERE);
	end = step_through(on, x, s);
	step_reset(c, s);
	if (s->dml)
		counters_end_statement(&c->counters);
	if (end == EXECUTION_DONE)
		scope_note(c, s);
	return end;
}

/* SQLite undoes a statement that violates a constraint as its conflict clause says. After other errors it may leave a
 * part of it, and it checks deferred foreign keys at the COMMIT of the whole batch: hence the savepoint. */
static enum execution_end run_write(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_conn *c = on->conn;
	enum execution_end end;
	bool keeps;

	assert(on->may_write || !s->writes);
	if (query_savepoint_open(c, x->error) != QUERY_OK)
		return EXECUTION_FATAL;
	end = run_plain(on, x, s);
	if (!conn_in_transaction(c))
		return end;
	keeps = end == EXECUTION_DONE || (end == EXECUTION_FAILED && x->is_conflict);
	if (keeps && c->scope.depth == 0 && !on->is_request &&
	    (rebuild_finish(c, x->error) != QUERY_OK || scope_check_deferred(c, x->error) != QUERY_OK ||
	     (c->group->claim == NULL && group_check_schema(c, x->error) != QUERY_OK))) {
		end = failed(x);
		keeps = false;
	}
	return query_savepoint_close(c, keeps, x->error) == QUERY_OK ? end : EXECUTION_FATAL;
}

/* Runs a statement for which the caller has not called group_begin(), so that there must be no other partition. */
static enum execution_end run_unclaimed(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_conn *c = on->conn;
	enum execution_end end;

	if (!s->writes && !s->calls_extension) {
		end = run_plain(on, x, s);
		return end != EXECUTION_DONE || group_confirm(c, NULL, true, x->error) == QUERY_OK ? end : failed(x);
	}
	end = group_begin_write(c, NULL, true, x->error) == QUERY_OK ? run_write(on, x, s) : failed(x);
	group_end(c);
	return end;
}

static enum execution_end run_control(const struct executor *on, struct execution *x,
				      const struct query_request *request, struct statement *s)
{
	struct query_conn *c = on->conn;
	bool is_outside = c->scope.depth == 0 && !on->is_request;
	enum query_code code;

	if (is_outside && s->control == CONTROL_COMMIT)
		return refuse(x, "SQLITE_ERROR", "cannot commit - no transaction is active");
	if (is_outside && s->control == CONTROL_ROLLBACK)
		return refuse(x, "SQLITE_ERROR", "cannot rollback - no transaction is active");
	if (is_outside && (s->control == CONTROL_RELEASE || s->control == CONTROL_ROLLBACK_TO)) {
		query_error_set(x->error, QUERY_SQL_ERROR, "no such savepoint: %s", s->argument);
		return failed(x);
	}
	c->guard.armed = false; /* interrupted, it would leave savepoints and scope out of step */
	code = scope_run(c, request, s, x->error);
	c->guard.armed = true;
	if (code != QUERY_OK)
		return failed(x);
	if (x->answer != NULL)
		step_answer_begin_result(x->answer, x->step, &(struct result_columns){0});
	return EXECUTION_DONE;
}

/* Whether the table of an INSERT that has just run has a primary key other than its rowid, such as a UUID. Two
 * concurrent transactions that insert there get the same rowid, and if they were shown it, the second COMMIT would be a
 * conflict. So the answer has null in its place. False if the lookup fails, which costs a conflict at most. */
static bool rowid_is_hidden(struct query_conn *c, struct statement *s)
{
	enum { ORIGIN = 3 }; /* a column */
	enum authorizer_phase phase = c->authorizer.phase;
	struct sql_cursor q;
	bool found = false;
	int compilation = 1 + sqlite3_stmt_status(s->stmt, SQLITE_STMTSTATUS_REPREPARE, false);

	if (s->rowid_checked == compilation)
		return s->rowid_is_hidden;
	c->authorizer.phase = AUTHORIZER_TRUSTED;
	q = sql_open(c->db, "PRAGMA index_list(%Q)", s->inserts_into);
	while (!found && sql_next(&q))
		found = strcmp(sql_text(&q, ORIGIN), "pk") == 0;
	c->authorizer.phase = phase;
	if (sql_close(&q) != SQLITE_OK)
		return false;
	s->rowid_checked = compilation;
	s->rowid_is_hidden = found;
	return found;
}

static enum execution_end end_result(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_conn *c = on->conn;
	struct counter_values counters = counters_get(&c->counters);
	int64_t changes = s->dml ? counters.changes : 0;
	const int64_t *last_rowid = &counters.last_rowid;

	if (!x->hides_rowids)
		c->counters.rowid_is_hidden = false;
	else if (changes > 0 && s->inserts_into != NULL)
		c->counters.rowid_is_hidden = rowid_is_hidden(c, s);
	if (c->counters.rowid_is_hidden)
		last_rowid = NULL;
	else
		show(x, last_rowid, sizeof(*last_rowid));
	show(x, &changes, sizeof(changes));
	x->inserted_rowid = last_rowid != NULL && changes > 0 && s->inserts_into != NULL ? *last_rowid : 0;
	if (x->answer == NULL)
		return EXECUTION_DONE;
	if (s->alters != NULL && group_warn_of_ids(c, x->statement, &x->answer->warning, x->error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (x->signer != NULL && (store_stopped_clock_was_read() || x->random->read > 0 || x->random->first_rowid != 0))
		replay_value_format(&x->answer->replay_value, x->signer, x->statement, x->time_us, x->random);
	step_answer_end_result(x->answer, x->step, changes, last_rowid);
	return s->control == CONTROL_NONE ? check_answer(on, x) : EXECUTION_DONE;
}

/* Whether the transaction can rely on x->calls. Claims cover neither a function's own SQL nor the keys that it generates.
 * A transaction that has only read may never be replayed, so it goes on with an incomplete tape. */
static bool tape_suffices(const struct executor *on, const struct execution *x, const struct statement *s)
{
	if (!extensions_are_hooked(on->conn->options.extensions))
		return false;
	if (x->finder != NULL)
		return !s->writes && !x->calls.has_reads && !x->calls.is_incomplete;
	return !on->may_write || !x->calls.is_incomplete;
}

static bool needs_lock(const struct executor *on, const struct execution *x, struct statement *s)
{
	return x->may_lock && !x->ignores_data && !tape_suffices(on, x, s) && statement_is_volatile(on->conn, s);
}

static enum execution_end bind_and_run(const struct executor *on, struct execution *x,
				       const struct query_request *request, struct statement **s)
{
	struct query_conn *c = on->conn;
	struct binder binder;
	int rc;

	binder_init(&binder, x->statement);
	binder.allows_unused = true;
	if ((*s)->writes && (rc = reserved_rowids_begin(c, s)) != SQLITE_OK)
		return sqlite_failed(c, x, rc);
	if (binder_bind(&binder, c, *s, x->error) != QUERY_OK)
		return failed(x);
	if ((*s)->control != CONTROL_NONE)
		return run_control(on, x, request, *s);
	if (!c->group->has_begun)
		return run_unclaimed(on, x, *s);
	return (*s)->writes || (*s)->calls_extension ? run_write(on, x, *s) : run_plain(on, x, *s);
}

/* The finder's reads may have run out of time or memory, after which SQLite may have rolled the transaction back. */
static enum execution_end check_after_finder(struct query_conn *c, struct execution *x)
{
	if (c->guard.stop != GUARD_GO)
		return sqlite_failed(c, x, SQLITE_INTERRUPT);
	return conn_in_transaction(c) ? EXECUTION_DONE
				      : fatal(x, QUERY_INTERNAL, "a failed read has undone the transaction");
}

/* A read asks for its claims first, because it may send rows. A write knows its rows only when it has run. */
static enum execution_end run_with_claims(const struct executor *on, struct execution *x,
					  const struct query_request *request, struct statement **s)
{
	struct query_conn *c = on->conn;
	const bool writes = (*s)->writes;
	const struct claim_set *claims;
	enum execution_end end, check;
	bool goes_on;

	claim_finder_begin_statement(x->finder, c, x->statement, *s, !on->may_write && on->sink == NULL);
	if ((end = check_after_finder(c, x)) == EXECUTION_DONE && writes)
		end = bind_and_run(on, x, request, s);
	goes_on = (end == EXECUTION_DONE || end == EXECUTION_FAILED) && conn_in_transaction(c);
	claims = claim_finder_end_statement(x->finder, end == EXECUTION_FAILED);
	if (!goes_on)
		return end;
	if ((check = check_after_finder(c, x)) != EXECUTION_DONE)
		return check;
	if (claimant_request(x->claimant, STEP_CLAIMS_STATEMENT, claims) != CLAIMS_GRANTED)
		return EXECUTION_WAITS;
	return writes ? end : bind_and_run(on, x, request, s);
}

static enum execution_end run_prepared(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_statement statement = *x->statement;
	const struct query_request request = {.role = on->role, .statements = &statement, .statement_count = 1};
	struct query_conn *c = on->conn;
	enum execution_end end;
	struct crash_mark mark;

	if (run_check_role(&request, s, x->error) != QUERY_OK)
		return failed(x);
	x->ignores_data = x->random != NULL && statement_ignores_data(s, x->statement);
	if (!on->may_write && (s->writes || (s->calls_extension && needs_lock(on, x, s))))
		return EXECUTION_WRITES;
	if (crash_list_enter(&mark, CRASH_RUNNING, sqlite3_sql(s->stmt), x->statement, x->error) != QUERY_OK)
		return failed(x);
	x->has_effect = s->writes || s->control != CONTROL_NONE;
	x->is_dml = s->dml;
	pace_begin(&c->pace, on->pace, &request);
	end = x->finder != NULL ? run_with_claims(on, x, &request, &s) : bind_and_run(on, x, &request, &s);
	reserved_rowids_end(c);
	pace_relax(&c->pace);
	crash_list_leave(&mark);
	sqlite3_clear_bindings(s->stmt);
	x->is_volatile = (end == EXECUTION_DONE || end == EXECUTION_FAILED) && needs_lock(on, x, s);
	/* Only running it has shown that a function reads the database, or that a view has changed. */
	if (x->is_volatile && end == EXECUTION_DONE && !on->may_write &&
	    (x->answer == NULL || x->answer->sent_bytes == 0))
		return EXECUTION_WRITES;
	return end == EXECUTION_DONE ? end_result(on, x, s) : end;
}

/* Prepares the statement, which must be the only one of its text, and hands it to use(). */
static enum execution_end with_statement(const struct executor *on, struct execution *x,
					 enum execution_end (*use)(const struct executor *, struct execution *,
								   struct statement *))
{
	struct query_conn *c = on->conn;
	enum execution_end end;
	struct script_walk walk;
	struct statement *s;
	int rc;

	c->pace.outgrown = false;
	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if (!guard_spend(&c->guard, OPS_OF_A_STATEMENT + x->statement->sql_len / SQL_BYTES_OF_AN_OP))
		return sqlite_failed(c, x, SQLITE_INTERRUPT);
	rc = script_walk_begin(&walk, c->cache, x->statement->sql, x->statement->sql_len);
	if (rc != SQLITE_OK)
		return sqlite_failed(c, x, rc);
	rc = script_walk_next(&walk, &s);
	if (rc != SQLITE_OK)
		end = sqlite_failed(c, x, rc);
	else if (s == NULL)
		end = refuse(x, "SQL_NO_STATEMENT", EXECUTION_NO_STATEMENT);
	else if (!s->last)
		end = refuse(x, "SQL_MANY_STATEMENTS", EXECUTION_MANY_STATEMENTS);
	else
		end = use(on, x, s);
	if (end == EXECUTION_FAILED)
		x->error->position = walk.error_position;
	script_walk_end(&walk);
	return end;
}

/* Whether a statement that has failed at the limits of pace.h gets other limits. */
static bool runs_again(const struct executor *on)
{
	struct query_conn *c = on->conn;

	if ((on->may_write && !conn_in_transaction(c)) || (c->pace.tried_both && !on->may_spend))
		return false;
	return pace_runs_again(&c->pace, &c->guard);
}

enum execution_end execution_run(const struct executor *on, struct execution *x)
{
	const struct answer_mark mark = x->answer != NULL ? step_answer_mark(x->answer) : (struct answer_mark){0};
	const size_t rows_mark = x->rows != NULL ? x->rows->len : 0;
	struct query_conn *c = on->conn;
	enum execution_end end;

	assert(c->random == NULL); /* Executions do not nest. */
	c->random = x->random;
	c->rowids.leaves_gap = x->leaves_key_gap;
	store_stop_clock(x->random != NULL ? x->time_us : 0);
	do {
		if (x->answer != NULL)
			step_answer_take_back(x->answer, mark);
		if (x->rows != NULL)
			x->rows->len = rows_mark;
		if (x->random != NULL)
			x->random->read = 0;
		x->shown = 0;
		call_tape_use(x->may_lock || x->calls.is_replayed ? &x->calls : NULL, c->db);
		end = with_statement(on, x, run_prepared);
	} while (end == EXECUTION_FAILED && runs_again(on));
	call_tape_use(NULL, NULL);
	store_stop_clock(0);
	c->random = NULL;
	c->rowids.leaves_gap = false;
	if (end == EXECUTION_WRITES && x->answer != NULL && !step_answer_take_back(x->answer, mark))
		return fatal(x, QUERY_SQL_ERROR, "a function of an extension writes after rows were sent");
	if (end != EXECUTION_FAILED)
		return end;
	assert(x->code != NULL);
	show(x, x->error->message, strlen(x->error->message));
	if (!c->pace.outgrown || on->pace != QUERY_BRISK)
		return end;
	query_error_set(x->error, QUERY_TIMEOUT, "%s", CONN_NOT_HERE);
	return EXECUTION_OVER_BUDGET;
}

/* ---- describing */

/* A statement from the cache has the columns of the schema that it last ran with, so it is prepared once more. */
static enum execution_end describe_prepared(const struct executor *on, struct execution *x, struct statement *s)
{
	struct query_conn *c = on->conn;
	struct description d = {.is_explain = sqlite3_stmt_isexplain(s->stmt) != 0, .is_readonly = !s->writes};
	sqlite3_stmt *fresh = NULL;
	int rc = statement_cache_forget_old_schema(c->cache);

	if (rc == SQLITE_OK && sqlite3_column_count(s->stmt) > 0) {
		authorizer_enter(&c->authorizer, AUTHORIZER_PREPARE);
		guard_set_preparing(true);
		rc = sqlite3_prepare_v2(c->db, sqlite3_sql(s->stmt), -1, &fresh, NULL);
		guard_set_preparing(false);
		c->authorizer.phase = AUTHORIZER_STEP;
	}
	if (rc != SQLITE_OK)
		return sqlite_failed(c, x, rc);
	d.columns = columns_of(fresh);
	d.params = execution_params_of(s->stmt);
	step_answer_put_description(x->answer, x->step, &d);
	sqlite3_finalize(fresh);
	return check_answer(on, x);
}

enum execution_end execution_describe(const struct executor *on, struct execution *x)
{
	return with_statement(on, x, describe_prepared);
}
