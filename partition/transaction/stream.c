/* stream.c - see stream.h: where a statement runs, and the statements that run on the HTTP worker. */
#include "partition/transaction/stream.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/sql/outline.h"
#include "engine/query/local_tables.h"
#include "engine/query/partition_rules/group.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/progress.h"
#include "engine/transaction/turn.h"
#include "engine/transaction/txn_entry.h"
#include "engine/transaction/row_locks.h"
#include "partition/plan/plan.h"
#include "partition/transaction/replays.h"

#define NO_TEMPORARIES "a stream in a group of partitions keeps temporary tables only until its transaction ends"

/* ---- the transaction */

void stream_txn_free(struct stream_txn *t, struct front_worker *worker)
{
	struct group_txn *txn;

	if (t == NULL)
		return;
	txn = t->txn != NULL ? t->txn : t->guess.txn;
	if (worker != NULL)
		group_txn_abort(txn, worker);
	else
		group_txn_free(txn);
	cut_free_on(t->cut, worker);
	for (size_t i = 0; i < t->read_count; i++)
		query_request_free(t->reads[i].request);
	free(t->reads);
	free(t->levels);
	free(t);
}

void stream_note_use(struct hrana *h)
{
	group_txn_note_use(h->stream->in_group->txn, stream_run_turn_ms(&h->run), h->pipeline.lease_ms != 0);
}

void stream_end_txn(struct hrana *h)
{
	struct stream_state *state = &h->run.at.state;
	struct stream_txn *t = h->stream->in_group;

	if (health_is_aborted(state->health))
		state->conn = t->before;
	else
		h->run.repeat = REPEAT_NONE;
	state->conn.switched[SWITCH_FOREIGN_KEYS] = t->before.switched[SWITCH_FOREIGN_KEYS];
	state->conn.switched[SWITCH_DEFER_FOREIGN_KEYS] = false;
	state->txn = TXN_NONE;
	h->run.stream->has_used_partitions = false;
	if (t->read_count > 0)
		lock_guess_end(h->run.stream->guesses, &t->guess.reads, t->txn != NULL);
	stream_txn_free(t, h->req->worker);
	h->stream->in_group = NULL;
}

/* ---- on the worker. These functions return false if they have taken the request. */

static bool fail_statement(struct stream_run *run, const char *code, const char *message, const char *argument)
{
	query_error_set(&run->error, QUERY_SQL_ERROR, "%s%s", message, argument);
	if (!run_fail_statement(run, code, &run->error))
		run->next = PLACE_FAILED;
	return true;
}

static bool pass(struct stream_run *run)
{
	run_pass_without_rows(run);
	return true;
}

static bool call(struct hrana *h, enum stream_call_kind kind)
{
	stream_call(h, kind);
	return false;
}

static bool ask_query(struct hrana *h)
{
	hrana_ask_query(h);
	return false;
}

/* Describes the statement, or executes one that reads no rows. Returns false if it must run elsewhere after all. */
static bool try_on_worker(struct hrana *h, const struct query_statement *statement)
{
	struct stream_run *run = &h->run;
	const struct pipeline_step *step = run_current(run);
	const struct stream_txn *t = h->stream->in_group;
	struct conn_state *state = &run->at.state.conn;
	struct query_read_limits limits = run->options.limits;
	struct query_conn *c = h->req->worker->conn;
	struct executor on = {.conn = c, .role = run->options.role, .pace = QUERY_BRISK, .limits = &limits};
	struct execution x = {.statement = statement,
			      .wants_rows = step->kind != STEP_SEQUENCE && !step->omits_rows,
			      .answer = step->kind != STEP_SEQUENCE ? &run->answer : NULL,
			      .step = run->at.step,
			      .error = &run->error};
	enum execution_end end = EXECUTION_FATAL;

	limits.bytes_max = WORKER_ANSWER_BYTES_MAX;
	if (step->kind == STEP_DESCRIBE && t != NULL && t->txn != NULL)
		on.conn = group_txn_schema(t->txn, c);
	guard_arm(&on.conn->guard, limits.ops_max, limits.deadline_ms, limits.cancelled);
	on.conn->guard.allocations_max = step->kind == STEP_DESCRIBE ? GUARD_MOST_ALLOCATIONS : GUARD_BRIEF_ALLOCATIONS;
	if (step->kind == STEP_DESCRIBE) {
		end = execution_describe(&on, &x);
	} else if (group_begin(c, &group_unchecked, &run->error) == QUERY_OK &&
		   conn_state_set(c, state, &run->error) == QUERY_OK &&
		   (end = stream_replay_run(run, &on, &x)) == EXECUTION_DONE) {
		*state = conn_state_get(c);
		state->switched[SWITCH_FOREIGN_KEYS] |= t != NULL && t->before.switched[SWITCH_FOREIGN_KEYS];
	}
	guard_disarm(&on.conn->guard);
	group_end(c);
	conn_state_reset(c);

	if ((end == EXECUTION_OVER_BUDGET || end == EXECUTION_WRITES) && step->kind != STEP_DESCRIBE &&
	    run_go_back(run, &run->at))
		return false;
	if (end == EXECUTION_DONE)
		run_pass_statement(run);
	else if (end != EXECUTION_FAILED || !run_fail_statement(run, x.code, &run->error))
		run->next = PLACE_FAILED;
	return true;
}

/* ---- BEGIN, COMMIT and savepoints */

static bool open_level(struct hrana *h, const char *name)
{
	struct stream_txn *t = h->stream->in_group;

	if (t == NULL && (t = h->stream->in_group = calloc(1, sizeof(*t))) != NULL)
		t->before = h->run.at.state.conn;
	if (t != NULL && t->levels == NULL && (t->levels = malloc(sizeof(*t->levels))) != NULL) /* Most need one. */
		t->level_capacity = 1;
	if (t == NULL || !ARRAY_RESERVE(t->levels, t->level_capacity, t->depth + 1)) {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
		return false;
	}
	t->levels[t->depth].is_begin = name == NULL;
	snprintf(t->levels[t->depth++].name, sizeof(t->levels->name), "%s", name != NULL ? name : "");
	h->run.at.state.txn = TXN_GROUP;
	return true;
}

/* Returns the worker's planner if views, triggers or defaults may need the stream's counters. If there is no planner,
 * the statement fails with the same error when it is planned. */
static struct planner *planner_with_counters(struct hrana *h)
{
	const struct counter_values *counters = &h->run.at.state.conn.counters;
	struct query_error error;
	struct planner *planner;

	if (counter_values_are_zero(counters) || planner_get(h->req->worker->conn, &planner, &error) != QUERY_OK)
		return NULL;
	return planner != NULL && planner_schema_calls_counter(planner) ? planner : NULL;
}

static bool begin(struct hrana *h, struct sql_lexer text)
{
	struct stream_run *run = &h->run;

	if (h->stream->in_group != NULL)
		return fail_statement(run, "SQLITE_ERROR", "cannot start a transaction within a transaction", "");
	run->splits_transactions |= !as_query_has_committed_copy(run) && planner_with_counters(h) != NULL;
	if (as_query_takes_transaction(run, h->req->worker->conn))
		return ask_query(h);
	if (!open_level(h, NULL))
		return false;
	if (run->repeat == REPEAT_EXCLUSIVE ||
	    (run->at.state.kind == KIND_WRITE_LOCK && sql_take(&text, "BEGIN EXCLUSIVE")))
		return call(h, STREAM_LOCK_ALL);
	return pass(run);
}

static bool end(struct hrana *h, bool commits)
{
	if (h->stream->in_group == NULL)
		return fail_statement(&h->run, "SQLITE_ERROR", commits ? "cannot commit" : "cannot rollback",
				      " - no transaction is active");
	if (commits && h->stream->in_group->txn != NULL)
		return call(h, STREAM_COMMIT);
	if (!h->pipeline.is_replay)
		group_txn_forgo_replay(h->stream->in_group->txn);
	if (h->stream->in_group->txn != NULL && group_txn_has_row_locks(h->stream->in_group->txn))
		return call(h, STREAM_ROLLBACK);
	stream_end_txn(h);
	return pass(&h->run);
}

/* Returns its depth, or 0 if there is none of that name. t may be NULL. */
static size_t find_savepoint(const struct stream_txn *t, const char *name)
{
	size_t depth = t != NULL ? t->depth : 0;

	while (depth > 0 && (t->levels[depth - 1].is_begin || sqlite3_stricmp(t->levels[depth - 1].name, name) != 0))
		depth--;
	return depth;
}

static bool end_savepoint(struct hrana *h, const char *name, bool keeps)
{
	struct stream_txn *t = h->stream->in_group;
	const size_t depth = find_savepoint(t, name);

	if (depth == 0)
		return fail_statement(&h->run, "SQLITE_ERROR", "no such savepoint: ", name);
	if (keeps && depth == 1)
		return end(h, true);
	t->depth = depth - keeps;
	if (depth > t->logged_depth)
		return pass(&h->run);
	t->logged_depth = t->depth;
	if (group_txn_savepoint(t->txn, keeps ? "RELEASE" : "ROLLBACK TO", depth - 1))
		return pass(&h->run);
	hrana_fail(h, QUERY_INTERNAL, "out of memory");
	return false;
}

/* Returns CONTROL_NONE if SQLite cannot prepare the statement. */
static enum script_control read_control(struct query_conn *c, const struct query_statement *statement,
					char name[CONTROL_ARGUMENT_MAX])
{
	enum script_control control = CONTROL_NONE;
	struct script_walk walk;
	struct statement *s;

	if (script_walk_begin(&walk, c->cache, statement->sql, statement->sql_len) != SQLITE_OK)
		return CONTROL_NONE;
	if (script_walk_next(&walk, &s) == SQLITE_OK && s != NULL && s->last) {
		control = s->control;
		snprintf(name, CONTROL_ARGUMENT_MAX, "%s", s->argument != NULL ? s->argument : "");
	}
	script_walk_end(&walk);
	return control;
}

static bool run_control(struct hrana *h, const struct query_statement *statement, const struct statement_text *text)
{
	bool is_ours = text->kind == SQL_BEGIN && text->begin >= BEGIN_CONCURRENT; /* SQLite lacks these kinds */
	char name[CONTROL_ARGUMENT_MAX];
	enum script_control control = is_ours ? CONTROL_BEGIN : read_control(h->req->worker->conn, statement, name);

	if (control == CONTROL_BEGIN)
		return begin(h, (struct sql_lexer){statement->sql, statement->sql + statement->sql_len});
	if (control == CONTROL_COMMIT || control == CONTROL_ROLLBACK)
		return end(h, control == CONTROL_COMMIT);
	if (control == CONTROL_SAVEPOINT)
		return open_level(h, name) && pass(&h->run);
	if (control == CONTROL_RELEASE || control == CONTROL_ROLLBACK_TO)
		return end_savepoint(h, name, control == CONTROL_RELEASE);
	return try_on_worker(h, statement) || fail_statement(&h->run, "SQLITE_TOOBIG", "the statement is too long", "");
}

/* The statement may have failed, as a second BEGIN does. */
static bool adopt_control(struct hrana *h, const struct query_statement *statement)
{
	struct stream_txn *t = h->stream->in_group;
	char name[CONTROL_ARGUMENT_MAX];
	const enum script_control control = read_control(h->req->worker->conn, statement, name);
	size_t depth;

	if (control == CONTROL_SAVEPOINT)
		return open_level(h, name);
	if (t == NULL)
		return open_level(h, NULL);
	if ((control == CONTROL_RELEASE || control == CONTROL_ROLLBACK_TO) && (depth = find_savepoint(t, name)) > 0)
		t->depth = depth - (control == CONTROL_RELEASE);
	return true;
}

/* Takes over a transaction that began before the cluster became a partition, and has used no rows. */
static bool adopt_transaction(struct hrana *h)
{
	struct stream *s = h->run.stream;

	for (const struct txn_entry *e = s->log.first; e != NULL; e = e->next)
		if (sql_is_control(statement_text_read(e->statement.sql, e->statement.sql_len).kind) &&
		    !adopt_control(h, &e->statement))
			return false;
	assert(h->stream->in_group != NULL); /* The log begins with BEGIN or SAVEPOINT. */
	h->stream->in_group->before = s->log.before;
	txn_log_clear(&s->log);
	store_release(s->holds, &s->snapshot);
	claimant_release(&s->claimant);
	return true;
}

/* ---- other statements */

/* The answer is yes if the worker cannot plan the statement quickly. The router then finds out. */
static bool plan_calls_counter(struct planner *planner, struct query_statement statement, enum auth_role role)
{
	const struct query_request request = {.role = role, .statements = &statement, .statement_count = 1};
	struct guard *guard = &planner_conn(planner)->guard;
	struct statement_plan *plan;
	struct query_error error;
	bool calls;

	guard_arm(guard, 0, 0, NULL);
	guard->allocations_max = GUARD_BRIEF_ALLOCATIONS;
	calls = plan_next(planner, &(struct plan_walk){.request = &request}, &plan, &error) != QUERY_OK ||
		(plan != NULL && (plan->calls & CALLS_COUNTER));
	guard_disarm(guard);
	statement_plan_free(plan);
	return calls;
}

static bool needs_counters(struct hrana *h, struct sql_lexer text)
{
	struct stream_run *run = &h->run;
	struct planner *planner;

	if ((planner = planner_with_counters(h)) == NULL ||
	    !(sql_is_read_or_dml(sql_kind_of(text.p, text.end)) || sql_outline_head(text.p, text.end).selects))
		return false;
	/* With this PRAGMA, a REPLACE fires triggers that the worker's connection does not compile. */
	return run->at.state.conn.switched[SWITCH_RECURSIVE_TRIGGERS] ||
	       plan_calls_counter(planner, run_statement(run), run->options.role);
}

static bool run_alone(struct hrana *h, struct sql_lexer text, bool writes)
{
	if (sql_take(&text, "CREATE TEMP") || sql_take(&text, "CREATE TEMPORARY"))
		return fail_statement(&h->run, "SQLITE_AUTH", NO_TEMPORARIES, ": send BEGIN first");
	if (!needs_counters(h, text))
		return ask_query(h);
	return call(h, writes ? STREAM_WRITE : STREAM_READ);
}

static bool run_in_transaction(struct hrana *h, bool writes)
{
	const struct stream_run *run = &h->run;
	const struct stream_txn *t = h->stream->in_group;
	bool reads_in_txn = t->txn != NULL || run->at.state.kind == KIND_WRITE_LOCK ||
			    stream_traits(&run->at.state)->takes_claims || run->repeat != REPEAT_NONE;

	if (writes && run->options.role < AUTH_WRITE) /* Reading it takes no lock, and gives the usual refusal. */
		return call(h, STREAM_READ);
	if (writes && run->at.state.kind == KIND_SNAPSHOT)
		return fail_statement(&h->run, "SQLITE_READONLY", "attempt to write in a READONLY transaction", "");
	if (writes || reads_in_txn)
		return call(h, STREAM_EXECUTE);
	stream_guess_and_read(h);
	return false;
}

static bool has_remote_table(const struct hrana *h, const struct query_statement *s, const struct statement_text *text)
{
	return text->is_federated ||
	       (text->has_quoted_ref && local_tables_find_refs(h->req->worker->conn, s).has_remote);
}

bool hrana_run_in_group(struct hrana *h)
{
	struct stream_run *run = &h->run;
	const struct query_statement statement = run_statement(run);
	const struct statement_text text = statement_text_read(statement.sql, statement.sql_len);
	const struct sql_lexer l = {sql_skip_blank(statement.sql, statement.sql + statement.sql_len),
				    statement.sql + statement.sql_len};
	const enum statement_need need =
	    text.locks && is_one_statement(&statement) ? NEEDS_TO_WRITE : statement_need_of(&statement);
	struct query_statement applied = statement;
	char select[TURN_SELECT_SIZE];
	const bool explains = sql_take(&(struct sql_lexer){l.p, l.end}, "EXPLAIN PARTITIONS");

	run->next = PLACE_READER;
	if (run->stream->temporaries.len > 0) {
		hrana_fail(h, QUERY_STREAM_EXPIRED, "this cluster has become a partition, and " NO_TEMPORARIES);
		return false;
	}
	if (run->at.state.txn == TXN_GROUP && h->stream->in_group == NULL && !adopt_transaction(h))
		return false;
	if (h->stream->in_group != NULL)
		stream_note_use(h);
	if (text.kind == SQL_PRAGMA && !turn_apply_pragma(run, &applied, select))
		return true;
	if (applied.sql != statement.sql && try_on_worker(h, &applied))
		return true;
	if (!explains && !row_locks_admit(run, &text))
		return true;
	if (sql_may_change_schema(text.kind) && !hrana_admits_names(run, &statement)) {
		run_fail_step_with(run, "SQLITE_ERROR", &run->error);
		return true;
	}
	if (run->at.state.txn == TXN_NONE && (sql_runs_alone(text.kind) || has_remote_table(h, &statement, &text)) &&
	    is_one_statement(&statement))
		return ask_query(h);
	if (run_current(run)->kind == STEP_DESCRIBE && text.kind == SQL_BEGIN && text.begin >= BEGIN_CONCURRENT)
		return try_on_worker(h, &(struct query_statement){.sql = "BEGIN", .sql_len = strlen("BEGIN")});
	if (run_current(run)->kind == STEP_DESCRIBE)
		return explains ? pass(run) : try_on_worker(h, &statement);
	if (explains)
		return ask_query(h);
	if (sql_is_control(text.kind))
		return run_control(h, &statement, &text);
	if (run->at.state.txn != TXN_NONE && run->at.state.kind != KIND_SNAPSHOT && run->options.role >= AUTH_WRITE &&
	    pragma_takes_write_lock(statement.sql, statement.sql_len) && is_one_statement(&statement))
		return call(h, STREAM_LOCK_ALL);
	if (need == NEEDS_NO_ROWS && try_on_worker(h, &statement))
		return true;
	if (need == NEEDS_TO_READ && run->at.state.txn == TXN_NONE && stream_read_here(h, &statement))
		return true;
	if (run->at.state.txn == TXN_NONE)
		return run_alone(h, l, need == NEEDS_TO_WRITE);
	/* The results of a group_txn are matched to the steps by their order, so each text must give exactly one. */
	if (l.p == l.end)
		return fail_statement(run, "SQL_NO_STATEMENT", EXECUTION_NO_STATEMENT, "");
	if (need == NEEDS_NO_ROWS && !is_one_statement(&statement))
		return fail_statement(run, "SQL_MANY_STATEMENTS", EXECUTION_MANY_STATEMENTS, "");
	return run_in_transaction(h, need == NEEDS_TO_WRITE || row_locks_are_wanted(run, &text));
}
