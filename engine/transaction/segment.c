/* segment.c - see segment.h: the steps of a pipeline, one after the other. The invariants are those of stream.h. */
#include "engine/transaction/segment.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/sql/splitter.h"
#include "common/sql/statement_kind.h"
#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/keyed_run.h"
#include "engine/transaction/temporaries.h"

#define READER_EFFECTS_MAX 1000 /* a reader replays them with each request */

/* ---- moving through the steps */

bool run_go_back(struct stream_run *run, const struct run_point *point)
{
	if (!step_answer_take_back(&run->answer, point->answer))
		return false;
	run->at = *point;
	return true;
}

static void go_to_next_step(struct stream_run *run)
{
	assert(run->at.step < run->pipeline->step_count);
	run->at.step++;
	run->at.offset = 0;
	run->at.answer = step_answer_mark(&run->answer);
}

static bool is_autocommit(const struct stream_run *run)
{
	return run->at.state.txn == TXN_NONE && !(run->at.state.lost & LOST_TRANSACTION);
}

static void pass_step(struct stream_run *run, enum step_outcome outcome)
{
	run_current(run)->outcome = outcome;
	step_answer_put_outcome(&run->answer, run->at.step, is_autocommit(run));
	go_to_next_step(run);
}

/* Whether a program for SQLite expects that this error of the current statement may have ended its transaction.
 * A RELEASE that a failed transaction refuses may be that of an inner savepoint. */
static bool may_end_transaction(const struct stream_run *run, const char *code)
{
	const struct query_statement *s = &run_current(run)->statement;
	enum sql_kind kind;

	if (s->sql == NULL || !step_executes(run_current(run)))
		return false;
	kind = sql_kind_of(s->sql + run->at.offset, s->sql + s->sql_len);
	return strcmp(code, "SQLITE_CONSTRAINT") == 0 || kind == SQL_COMMIT ||
	       (kind == SQL_RELEASE && run->at.state.began_by_savepoint && strcmp(code, "SQLITE_ABORT") != 0);
}

/* The error's position counts from the step's present statement. */
static void fail_step_with(struct stream_run *run, const char *code, const struct query_error *error)
{
	struct pipeline_step *step = run_current(run);

	free(step->error_message);
	step->error_message = strdup(error->message);
	step->error_code = code;
	step->error_position = error->position > 0 ? error->position + (unsigned)run->at.offset : 0;
	step->outcome_unknown = error->outcome_unknown;
	step->constraint = error->constraint;
	run->at.state.awaits_rollback = run->options.tracks_autocommit && !may_end_transaction(run, code);
	stream_run_note(run, strcmp(code, "SQLITE_BUSY") == 0 ? QUERY_CONFLICT : QUERY_SQL_ERROR);
	pass_step(run, STEP_FAILED);
}

static void fail_step(struct stream_run *run, const char *code, const char *message)
{
	struct query_error error;

	query_error_set(&error, QUERY_SQL_ERROR, "%s", message);
	fail_step_with(run, code, &error);
}

struct query_statement run_statement(struct stream_run *run)
{
	const struct query_statement *whole = &run_current(run)->statement;
	const char *from = whole->sql + run->at.offset, *end = whole->sql + whole->sql_len;
	size_t len;

	if (run_current(run)->kind != STEP_SEQUENCE)
		return *whole;
	len = (size_t)(sql_statement_end(sql_skip_blank(from, end), end) - from);
	buf_clear(&run->sql);
	buf_put(&run->sql, from, len);
	buf_put_u8(&run->sql, '\0');
	return (struct query_statement){.sql = run->sql.failed ? NULL : (const char *)run->sql.data, .sql_len = len};
}

void run_pass_statement(struct stream_run *run)
{
	stream_run_note(run, QUERY_OK);
	if (run_current(run)->kind == STEP_SEQUENCE) {
		run->at.offset += run->sql.len - 1;
		return;
	}
	run_current(run)->outcome = STEP_OK;
	go_to_next_step(run);
}

void run_pass_without_rows(struct stream_run *run)
{
	if (run_current(run)->kind == STEP_DESCRIBE) {
		step_answer_put_description(&run->answer, run->at.step, &(struct description){.is_readonly = true});
	} else if (run_current(run)->kind != STEP_SEQUENCE) {
		step_answer_begin_result(&run->answer, run->at.step, &(struct result_columns){0});
		step_answer_end_result(&run->answer, run->at.step, 0, &run->at.state.conn.counters.last_rowid);
	}
	run_pass_statement(run);
}

bool run_fail_statement(struct stream_run *run, const char *code, const struct query_error *error)
{
	if (!step_answer_take_back(&run->answer, run->at.answer) && !pipeline_is_cursor(run->pipeline))
		return false;
	fail_step_with(run, code, error);
	return true;
}

/* Moves to the next statement of a sequence. False: there is none. */
static bool find_in_sequence(struct stream_run *run)
{
	const struct query_statement *whole = &run_current(run)->statement;

	run->at.offset =
	    (size_t)(sql_skip_blank(whole->sql + run->at.offset, whole->sql + whole->sql_len) - whole->sql);
	return run->at.offset < whole->sql_len;
}

/* ---- ends of a segment, and of a transaction */

static void end_segment(struct segment *g, enum place next)
{
	if (!g->is_over || next == PLACE_FAILED)
		g->run->next = next;
	g->is_over = true;
}

static void fail_request(struct segment *g, enum query_code code, const char *message)
{
	query_error_set(&g->run->error, code, "%s", message);
	end_segment(g, PLACE_FAILED);
}

/* After EXECUTION_OVER_BUDGET or EXECUTION_FATAL. */
static void break_off(struct segment *g, enum execution_end end)
{
	assert(end != EXECUTION_DONE && end != EXECUTION_FAILED);
	g->is_over_budget = end == EXECUTION_OVER_BUDGET;
	end_segment(g, PLACE_FAILED);
}

static bool is_on_writer(const struct segment *g)
{
	return g->place == PLACE_BATCH || g->place == PLACE_LOCK;
}

void segment_undo(struct segment *g)
{
	struct query_conn *c = g->on.conn;
	bool armed = c->guard.armed;

	if (c->scope.depth == 0 || g->is_lost)
		return;
	c->guard.armed = false;
	if (scope_roll_back(c, &g->run->error) != QUERY_OK)
		end_segment(g, PLACE_FAILED);
	c->guard.armed = armed;
}

/* The transaction has left the connection. after: TXN_NONE or TXN_FAILED. */
static void end_transaction(struct segment *g, enum txn_state after)
{
	assert(g->run->at.state.txn != TXN_LOCK || g->place == PLACE_LOCK); /* Only the writer releases the lock. */
	g->run->at.state.txn = after;
	if (g->place == PLACE_LOCK || g->place == PLACE_PRIVATE || g->is_lost) {
		end_segment(g, PLACE_READER);
	} else if (g->place != PLACE_BATCH) { /* (1) */
		store_read_at(g->on.conn->db, NULL);
		store_release(g->run->stream->holds, &g->run->stream->snapshot);
		txn_log_clear(g->log);
		claimant_release(&g->run->stream->claimant);
	}
}

/* (3) */
static void fail_transaction(struct segment *g)
{
	struct stream_run *run = g->run;

	g->is_lost = !conn_in_transaction(g->on.conn) && g->on.may_write;
	segment_undo(g);
	if (run->at.state.txn != TXN_NONE)
		run->at.state.conn = run->has_begun ? run->begun.state.conn : g->log->before;
	end_transaction(g, run->at.state.txn == TXN_NONE ? TXN_NONE : TXN_FAILED);
}

/* ---- a statement */

static bool begins_parallel(const struct stream_run *run, const struct statement_text *text)
{
	if (run->options.url != URL_PARALLEL || run->options.role < AUTH_WRITE)
		return false;
	return text->kind == SQL_SAVEPOINT ||
	       (text->kind == SQL_BEGIN && text->begin <= BEGIN_IMMEDIATE && !text->is_exclusive);
}

static enum begin_kind begin_kind_of(const struct stream_run *run, const struct statement_text *text)
{
	if (text->kind != SQL_BEGIN || run->options.role < AUTH_WRITE)
		return BEGIN_DEFERRED;
	if (begins_parallel(run, text))
		return BEGIN_CONCURRENT;
	return run->options.url == URL_CONCURRENT && text->begin != BEGIN_READONLY ? BEGIN_CONCURRENT : text->begin;
}

static bool is_readonly(const struct stream_state *state)
{
	return state->txn != TXN_NONE && state->begin == BEGIN_READONLY;
}

/* Ends the segment if the statement belongs elsewhere. */
static bool moves_on(struct segment *g, const struct statement_text *text, bool writes)
{
	const struct stream_run *run = g->run;
	const struct stream_state *state = &run->at.state;
	bool has_temporaries = run->stream->temporaries.len > 0 || g->on.conn->scope.temporary;
	const struct place_facts facts = {.here = g->place,
					  .txn = state->txn,
					  .begin = state->begin,
					  .has_temporaries = has_temporaries,
					  .may_stay_private = txn_log_may_stay_private(g->log),
					  .kind = text->kind,
					  .writes = writes && run->options.role >= AUTH_WRITE && !is_readonly(state),
					  .is_for_query = state->txn == TXN_NONE &&
							  as_query_is_needed(g->run, text, has_temporaries),
					  .write_follows = run->at.step < run->last_write,
					  .end_follows = run->at.step < run->last_end};
	enum place place = place_of(&facts);

	if (place != g->place)
		end_segment(g, place);
	return place != g->place;
}

/* A transaction needs no claims if it ends in this request and has only read, or has also begun in it (2). They cannot
 * help it if its log has a gap. */
static bool takes_claims(const struct segment *g)
{
	const struct stream_run *run = g->run;

	if (!run->at.state.is_parallel || run->at.state.txn == TXN_NONE || is_on_writer(g) || g->log->end.has_gap)
		return false;
	if (g->place == PLACE_PRIVATE) /* After DDL the segment will run again, with the write lock. */
		return !g->log->end.has_schema_sql;
	return run->at.step >= run->last_end || (!run->has_begun && run->at.step < run->last_write);
}

/* Has the connection read the transaction's snapshot, which its first statement that needs one takes. False: the
 * transaction must wait first. */
static bool use_snapshot(struct segment *g, const struct statement_text *text)
{
	struct stream *stream = g->run->stream;

	if (is_on_writer(g) || g->run->at.state.txn == TXN_NONE)
		return true;
	if (!stream->snapshot.is_held && !sql_is_control(text->kind)) {
		if (takes_claims(g) &&
		    !claimant_begin_snapshot(&stream->claimant, activity_id(g->run->options.activity)))
			return false;
		store_hold(stream->holds, &stream->snapshot);
	}
	if (stream->snapshot.is_held)
		store_read_at(g->on.conn->db, &stream->snapshot);
	return true;
}

/* NULL: the statement runs without claims. */
static struct claim_finder *finder_for(const struct segment *g, enum sql_kind kind)
{
	const struct claimant *claimant = &g->run->stream->claimant;

	if (!takes_claims(g) || !claimant_is_transaction(claimant) || !sql_is_read_or_dml(kind))
		return NULL;
	return claim_finder_of(g->reader, claimant->all);
}

static void conflict(struct segment *g, const struct query_statement *changed, bool is_over_key)
{
	struct query_error error;

	stream_run_explain_conflict(g->run, changed, is_over_key, &error);
	g->run->met_conflict = true;
	fail_transaction(g);
	fail_step_with(g->run, "SQLITE_BUSY", &error);
}

/* The cluster has turned out to be a partition. A transaction that began earlier holds none of a partition's locks. */
static void join_group(struct segment *g)
{
	if (g->run->at.state.txn != TXN_NONE) {
		conflict(g, NULL, false);
		return;
	}
	g->run->at.state.is_in_group = true;
	end_segment(g, PLACE_GROUP);
}

/* A worker relies on what it saw last, unless the statement begins a transaction. That is safe because execution_run()
 * checks again after each read, before a worker sends its rows. */
static bool finds_group(struct segment *g, const struct statement_text *text)
{
	const struct catalog *catalog;
	struct query_error error;

	if (g->place == PLACE_READER && g->run->at.state.txn == TXN_NONE && group_last_catalog(g->on.conn) != NULL)
		return true; /* A partition never becomes a plain cluster again. */
	if (g->place == PLACE_READER && (g->run->at.state.txn != TXN_NONE || !sql_is_control(text->kind)))
		return group_confirm(g->on.conn, NULL, false, &error) != QUERY_OK &&
		       error.reason == QUERY_REASON_STALE_CATALOG;
	return group_catalog(g->on.conn, &catalog, &error) == QUERY_OK && catalog != NULL;
}

/* Puts the stream on the connection. False: the current step has failed, or the segment is over. */
static bool enter(struct segment *g)
{
	struct stream_run *run = g->run;
	struct query_conn *c = g->on.conn;
	const enum replay_scope scope = is_on_writer(g) || g->log->end.has_moved ? REPLAY_ALL : REPLAY_EFFECTS;
	const struct query_statement *changed = NULL;
	enum execution_end end = EXECUTION_FATAL;

	g->has_entered = true;
	if (run->stream->temporaries.len > 0 &&
	    temporaries_restore(c, &run->stream->temporaries, &run->error) != QUERY_OK) {
		end_segment(g, PLACE_FAILED);
		return false;
	}
	if (run->at.state.txn != TXN_NONE)
		end = txn_log_replay(g->log, &g->on, scope, &changed, &run->error);
	else if (conn_state_set(c, &run->at.state.conn, &run->error) == QUERY_OK)
		end = EXECUTION_DONE;
	if (end == EXECUTION_FAILED)
		conflict(g, changed, run->error.code == QUERY_CONFLICT);
	else if (end != EXECUTION_DONE)
		break_off(g, end);
	else if (!is_on_writer(g))
		g->log->end.has_moved = false;
	return end == EXECUTION_DONE;
}

/* Whether the statement may have to be replayed. */
static bool is_logged(const struct segment *g, const struct statement_text *text)
{
	if (g->place == PLACE_BATCH || (g->place == PLACE_LOCK && !txn_log_is_short(g->log)))
		return false;
	return g->run->at.state.txn != TXN_NONE || sql_is_control(text->kind);
}

static void log_statement(struct segment *g, const struct execution *x, enum sql_kind kind, uint64_t ops)
{
	struct txn_log *log = g->log;

	assert(g->place != PLACE_BATCH); /* (1) */
	if (log->first == NULL) {
		log->before = g->run->at.state.conn;
		log->role = g->on.role;
	}
	if (x->has_effect && (kind == SQL_PRAGMA || sql_may_change_schema(kind)))
		log->end.has_schema_sql = true;
	if (x->is_volatile && g->on.may_write)
		log->end.has_gap = true;
	if ((!txn_log_add(log, x, ops) || log->end.effect_count > READER_EFFECTS_MAX) && !g->on.may_write)
		fail_request(g, QUERY_TOO_LARGE, "a transaction that only reads has too many savepoints and PRAGMAs");
}

/* Copies the connection's counters and transaction state to the stream. */
static void follow_connection(struct segment *g)
{
	struct stream_state *state = &g->run->at.state;
	const struct query_conn *c = g->on.conn;

	if (g->on.may_write && !conn_in_transaction(c)) {
		fail_transaction(g);
		return;
	}
	state->conn = conn_state_get(c);
	if (c->scope.depth > 0)
		state->txn = g->place == PLACE_LOCK ? TXN_LOCK : g->place == PLACE_PRIVATE ? TXN_PRIVATE : TXN_OPEN;
	else if (state->txn != TXN_NONE || g->place == PLACE_LOCK)
		end_transaction(g, TXN_NONE);
}

static void conclude(struct segment *g, const struct execution *x, enum execution_end end)
{
	struct stream_run *run = g->run;

	if (end == EXECUTION_DONE)
		run_pass_statement(run);
	else if (end == EXECUTION_WAITS && run_go_back(run, &run->at))
		end_segment(g, PLACE_CLAIMS);
	else if (end == EXECUTION_FATAL && x->error->reason == QUERY_REASON_STALE_CATALOG && run_go_back(run, &run->at))
		join_group(g);
	else if (end != EXECUTION_FAILED)
		break_off(g, end);
	else if (!run_fail_statement(run, x->code, x->error))
		end_segment(g, PLACE_FAILED);
}

/* OR FAIL and RAISE(FAIL) keep the rows before the error, and SQLite does not count those of an unfinished trigger. */
static bool may_have_kept_rows(struct query_conn *c)
{
	int rc = SQLITE_OK;
	bool has_triggers;

	if (counters_get(&c->counters).changes > 0 || c->scope.temporary)
		return true;
	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	has_triggers = sql_query_int(c->db, &rc, "SELECT 1 FROM sqlite_schema WHERE type = 'trigger'");
	c->authorizer.phase = AUTHORIZER_STEP;
	return has_triggers || rc != SQLITE_OK;
}

/* Whether the statement that has just run leaves a write to be committed. */
static bool has_committed(const struct segment *g, const struct execution *x, enum sql_kind kind,
			  enum execution_end end, bool was_in_transaction)
{
	if (!is_on_writer(g) || g->is_lost || (g->is_over && g->run->next == PLACE_FAILED) ||
	    g->run->at.state.txn != TXN_NONE)
		return false;
	if (end == EXECUTION_FAILED)
		return !was_in_transaction && x->is_conflict && x->is_dml && may_have_kept_rows(g->on.conn);
	if (kind == SQL_PRAGMA)
		return end == EXECUTION_DONE && statement_need_of(x->statement) == NEEDS_TO_WRITE;
	return end == EXECUTION_DONE && x->has_effect && kind != SQL_ROLLBACK;
}

/* A client may ask for the statement's replay value, and may bring the one from a transaction that it has lost. */
static void use_replay_value(const struct stream_run *run, struct execution *x)
{
	const struct pipeline_step *step = run_current(run);

	if (x->random == NULL || x->answer == NULL || run->options.signer == NULL || !step->wants_replay_value)
		return;
	x->signer = run->options.signer;
	x->random->is_for_client = true;
	if (step->replay_value != NULL)
		replay_value_read(step->replay_value, x->signer, x->statement, &x->time_us, x->random);
}

static void execute(struct segment *g, const struct query_statement *statement, const struct statement_text *text)
{
	struct stream_run *run = g->run;
	const struct query_conn *c = g->on.conn;
	bool has_result = run_current(run)->kind != STEP_SEQUENCE;
	struct random_tape random = {
	    .may_reserve = true, .holds = &g->log->rowids, .must_reserve = run->options.url == URL_PARALLEL};
	struct execution x = {.statement = statement,
			      .wants_rows = has_result && !run_current(run)->omits_rows,
			      .answer = has_result ? &run->answer : NULL,
			      .step = run->at.step,
			      .random = is_logged(g, text) ? &random : NULL,
			      .leaves_key_gap = run->options.url == URL_PARALLEL,
			      .finder = finder_for(g, text->kind),
			      .claimant = &run->stream->claimant,
			      .error = &run->error};
	struct executor on = g->on;
	const bool was_in_transaction = run->at.state.txn != TXN_NONE;
	const struct sql_work work_before = c->work;
	uint64_t ops_before = c->guard.ops;
	enum execution_end end;

	assert(g->has_entered && !g->is_over && !g->is_lost);
	assert(run->at.state.txn != TXN_FAILED && run->at.state.lost == 0); /* (3), (4) */
	assert(run->at.state.txn != TXN_PRIVATE || g->place == PLACE_PRIVATE || g->place == PLACE_BATCH);
	x.time_us = x.random != NULL ? clock_wall_us() : 0;
	use_replay_value(run, &x);
	x.hides_rowids = x.random != NULL && run->at.state.begin == BEGIN_CONCURRENT;
	x.may_lock = x.random != NULL && run->options.role >= AUTH_WRITE && !is_readonly(&run->at.state);
	on.may_write = on.may_write && !is_readonly(&run->at.state);
	end = execution_run(&on, &x);
	run->work = sql_work_since(c->work, work_before);
	if (!has_result && x.is_dml && end == EXECUTION_DONE)
		run->answer.last_rows = (uint64_t)counters_get(&c->counters).changes;
	if (c->capture != NULL && c->scope.depth == 0 && (end == EXECUTION_DONE || end == EXECUTION_FAILED) &&
	    capture_end_transaction(on.conn, NULL, &run->error) != QUERY_OK)
		end = EXECUTION_FATAL;
	if (end == EXECUTION_DONE || end == EXECUTION_FAILED) {
		if (x.random != NULL && c->scope.depth > 0)
			log_statement(g, &x, text->kind, c->guard.ops - ops_before);
		follow_connection(g);
	}
	buf_fini(&random.bytes);
	buf_fini(&x.calls.bytes);
	if (end != EXECUTION_WRITES) {
		conclude(g, &x, end);
		if (run->options.key != NULL && has_committed(g, &x, text->kind, end, was_in_transaction) &&
		    keyed_run_store(run, g->on.conn) != QUERY_OK)
			end_segment(g, PLACE_FAILED);
		return;
	}
	if (run->last_write <= run->at.step)
		run->last_write = run->at.step + 1;
	if (!moves_on(g, text, true))
		fail_step(run, "SQLITE_READONLY", "attempt to write in a READONLY transaction");
}

static void describe(struct segment *g, const struct query_statement *statement)
{
	struct stream_run *run = g->run;
	struct execution x = {
	    .statement = statement, .answer = &run->answer, .step = run->at.step, .error = &run->error};

	conclude(g, &x, execution_describe(&g->on, &x));
}

/* (3) */
static void run_in_failed_transaction(struct stream_run *run, const struct statement_text *text)
{
	if (text->kind != SQL_ROLLBACK) {
		fail_step(run, "SQLITE_ABORT", "the transaction has failed and was undone; send ROLLBACK to go on");
		return;
	}
	if (run_current(run)->kind != STEP_DESCRIBE)
		run->at.state.txn = TXN_NONE;
	run_pass_without_rows(run);
}

static bool has_loss(const struct stream_run *run)
{
	return run->at.state.lost != 0 || run->options.refuses_all;
}

/* Some drivers pass on only the message, so it has the code too. */
static void report_loss(struct stream_run *run)
{
	static const struct query_error in_doubt = {
	    .code = QUERY_REMOTE_ERROR,
	    .outcome_unknown = true,
	    .message = "an earlier request lost its master; the transaction may have been committed"};
	const struct query_error *loss = run->options.loss;

	assert(has_loss(run));
	if ((run->at.state.lost & LOST_IN_DOUBT) && !loss->outcome_unknown)
		loss = &in_doubt;
	query_error_set(&run->error, loss->code, "%.480s (%s)", loss->message, query_code_name(loss->code));
	run->error.outcome_unknown = loss->outcome_unknown;
	run_fail_statement(run, query_code_name(loss->code), &run->error);
}

/* (4). Knex sends no ROLLBACK after a failed COMMIT, and other clients need theirs to succeed. */
static void refuse_after_loss(struct stream_run *run, enum sql_kind kind)
{
	struct stream_state *state = &run->at.state;

	report_loss(run);
	state->lost &= kind == SQL_COMMIT ? 0 : (uint8_t)~LOST_OBJECTS;
	state->takes_rollback = true;
	if (state->lost == 0)
		run->options.refuses_all = true;
	else if (run->error.outcome_unknown)
		state->lost |= LOST_IN_DOUBT;
	if (state->lost == 0 && run->options.leaves_work_open)
		state->lost = LOST_TRANSACTION | LOST_PERHAPS;
}

static void run_after_loss(struct segment *g, const struct query_statement *statement, enum sql_kind kind)
{
	struct stream_run *run = g->run;
	struct execution x = {
	    .statement = statement, .answer = &run->answer, .step = run->at.step, .error = &run->error};
	bool describes = run_current(run)->kind == STEP_DESCRIBE;
	bool ends = kind == SQL_ROLLBACK ||
		    (kind == SQL_COMMIT && run->options.commits_lost_reads && !run->at.state.takes_rollback);

	if (!describes && ends)
		run->at.state.lost &= LOST_OBJECTS;
	if (describes ? sql_is_control(kind) : ends)
		run_pass_without_rows(run);
	else if (describes && !run->options.refuses_all && execution_describe(&g->on, &x) == EXECUTION_DONE)
		run_pass_statement(run);
	else
		refuse_after_loss(run, kind);
}

static void place_and_run(struct segment *g, struct query_statement statement, struct statement_text text)
{
	struct stream_run *run = g->run;
	bool describes = run_current(run)->kind == STEP_DESCRIBE;

	if (text.kind == SQL_BEGIN && text.begin >= BEGIN_CONCURRENT)
		statement = (struct query_statement){.sql = "BEGIN", .sql_len = strlen("BEGIN")};
	if (describes)
		text.kind = SQL_READ;
	if (run->at.state.txn == TXN_NONE) {
		run->begun = run->at;
		run->has_begun = true;
		run->at.state.begin = begin_kind_of(run, &text);
		run->at.state.is_parallel = begins_parallel(run, &text);
		run->at.state.began_by_savepoint = text.kind == SQL_SAVEPOINT;
		run->at.state.began_unenforced = run->at.state.conn.switched[SWITCH_FOREIGN_KEYS];
	}
	if (run->at.state.is_in_group) {
		end_segment(g, PLACE_GROUP);
		return;
	}
	if (moves_on(g, &text, sql_surely_writes(text.kind)))
		return;
	/* A long replay could move to the write lock and meet a conflict there. */
	if (text.kind == SQL_ROLLBACK && g->place == PLACE_PRIVATE && !g->has_entered && !txn_log_is_short(g->log)) {
		end_transaction(g, TXN_NONE);
		run_pass_without_rows(run);
		return;
	}
	if (!use_snapshot(g, &text)) {
		end_segment(g, PLACE_CLAIMS);
		return;
	}
	/* A transaction that has itself made the cluster a partition goes on; its COMMIT checks the schema's rules. */
	if ((!g->has_entered || run->at.state.txn == TXN_NONE) && finds_group(g, &text)) {
		join_group(g);
		return;
	}
	if (!g->has_entered && !enter(g))
		return;
	if (describes)
		describe(g, &statement);
	else
		execute(g, &statement, &text);
}

/* A BEGIN ends a lost or failed transaction that the client need not take for open. */
static void start_over(struct stream_state *state)
{
	if (state->lost & LOST_PERHAPS)
		state->lost &= LOST_OBJECTS;
	if (state->txn == TXN_FAILED && state->awaits_rollback)
		state->txn = TXN_NONE;
}

static void run_sql(struct segment *g)
{
	struct stream_run *run = g->run;
	struct query_statement statement = run_statement(run);
	struct statement_text text = run_current(run)->text;
	bool takes_rollback = run->at.state.takes_rollback;
	enum txn_state txn;

	if (statement.sql == NULL) {
		fail_request(g, QUERY_INTERNAL, "out of memory");
		return;
	}
	if (run_current(run)->kind == STEP_SEQUENCE)
		text = statement_text_read(statement.sql, statement.sql_len);
	if (run_current(run)->kind != STEP_DESCRIBE && text.kind != SQL_READ && text.kind != SQL_COMMIT)
		run->at.state.takes_rollback = false;
	run->answer.started_us = clock_mono_us();
	if (text.kind == SQL_BEGIN && step_executes(run_current(run)) && !run->options.refuses_all)
		start_over(&run->at.state);
	txn = run->at.state.txn;
	if (has_loss(run))
		run_after_loss(g, &statement, text.kind);
	else if (txn == TXN_FAILED || (takes_rollback && text.kind == SQL_ROLLBACK))
		run_in_failed_transaction(run, &text);
	else if (txn != TXN_NONE && text.is_federated)
		fail_step(run, "SQLITE_ERROR",
			  "tables of other clusters cannot be used in an open transaction: send the statement by "
			  "itself, or the whole transaction as one batch");
	else if (txn != TXN_NONE && sql_runs_alone(text.kind))
		fail_step(run, "SQLITE_ERROR",
			  "cannot VACUUM or manage replicas or the feed from within a transaction");
	else
		place_and_run(g, statement, text);
}

/* ---- steps */

/* libSQL's Rust driver closes the stream with a batch of one and get_autocommit, even if the statement fails. Its
 * ROLLBACK would then fail on a new stream, and MikroORM would never release the connection. */
static bool must_stay_open(const struct stream_run *run)
{
	return has_loss(run) && pipeline_is_closing_statement(run->pipeline) &&
	       run->pipeline->steps[1].outcome == STEP_FAILED;
}

static void close_stream(struct segment *g)
{
	struct stream_state *state = &g->run->at.state;

	if (state->txn == TXN_LOCK && g->place != PLACE_LOCK) {
		end_segment(g, PLACE_LOCK);
		return;
	}
	if (state->txn != TXN_NONE) {
		segment_undo(g);
		end_transaction(g, TXN_NONE);
	}
	state->is_closed = true;
	pass_step(g->run, STEP_OK);
}

static bool must_pause(const struct segment *g)
{
	const struct stream_run *run = g->run;
	const bool has_moved = run->at.step != run->start.step || run->at.offset != run->start.offset;

	return g->place == PLACE_BATCH && has_moved && run->at.state.txn == TXN_NONE &&
	       run->at.step == run->pause.step && run->at.offset == run->pause.offset;
}

/* Whether the step tells the client if it is in autocommit mode: by its answer, or by running or not. */
static bool shows_autocommit(const struct stream_run *run)
{
	return run_current(run)->kind == STEP_GET_AUTOCOMMIT ||
	       pipeline_step_is_due(run->pipeline, run->at.step, true) !=
		   pipeline_step_is_due(run->pipeline, run->at.step, false);
}

/* (3) */
static void leave_failed_transaction(struct stream_run *run)
{
	run->at.state.txn = TXN_NONE;
	run->at.state.takes_rollback = true;
}

static void run_step(struct segment *g)
{
	struct stream_run *run = g->run;
	const struct pipeline_step *step = run_current(run);
	bool has_sql =
	    step->kind == STEP_SEQUENCE ? find_in_sequence(run) : step_executes(step) || step->kind == STEP_DESCRIBE;

	if (run->at.state.txn == TXN_FAILED && !run->at.state.awaits_rollback && shows_autocommit(run))
		leave_failed_transaction(run);
	if (!pipeline_step_is_due(run->pipeline, run->at.step, is_autocommit(run)))
		pass_step(run, STEP_SKIPPED);
	else if (step->refusal != NULL && step->kind != STEP_STORE_SQL && has_loss(run))
		refuse_after_loss(run, step->text.kind);
	else if (step->kind == STEP_CLOSE && must_stay_open(run))
		report_loss(run);
	else if (step->refusal != NULL)
		fail_step(run, "SQLITE_MISUSE", step->refusal);
	else if (step->kind == STEP_CLOSE)
		close_stream(g);
	else if (!has_sql)
		pass_step(run, STEP_OK);
	else if (run->at.state.is_closed)
		fail_step(run, "STREAM_CLOSED", "the stream is closed");
	else if (must_pause(g))
		end_segment(g, PLACE_READER);
	else
		run_sql(g);
}

void segment_run(struct segment *g)
{
	struct stream_run *run = g->run;

	assert(g->on.conn->guard.armed);
	assert(g->on.may_write == (is_on_writer(g) || g->place == PLACE_PRIVATE));
	assert(g->on.sink == NULL || !g->on.may_write); /* A segment that writes may have to take back its rows. */
	run->met_conflict = false;
	while (!g->is_over && run->at.step < run->pipeline->step_count)
		run_step(g);
	if (run->at.state.txn == TXN_FAILED && run->at.step == 1 && run->pipeline->step_count == 1 &&
	    step_executes(run->pipeline->steps) && run->pipeline->steps->text.kind == SQL_COMMIT)
		leave_failed_transaction(run);
	end_segment(g, PLACE_DONE);
}
