/* progress.c - see progress.h. */
#include "engine/transaction/progress.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/sql/splitter.h"

enum health_action run_apply(struct stream_run *run, enum health_event event)
{
	const struct health_move move = health_next(run->at.state.health, event);

	assert(event != ON_UNDONE || health_is_aborted(move.next));
	run->at.state.health = move.next;
	run->stream->claimant.is_aborted |= event == ON_UNDONE;
	return move.action;
}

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

bool run_is_autocommit(const struct stream_run *run)
{
	return !stream_has_transaction(&run->at.state) && !health_is_lost(run->at.state.health);
}

void run_pass_step(struct stream_run *run, enum step_outcome outcome)
{
	run_current(run)->outcome = outcome;
	step_answer_put_outcome(&run->answer, run->at.step, run_is_autocommit(run));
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

void run_fail_step_with(struct stream_run *run, const char *code, const struct query_error *error)
{
	struct pipeline_step *step = run_current(run);
	const bool keeps_open = run->options.tracks_autocommit && !may_end_transaction(run, code);

	free(step->error_message);
	step->error_message = strdup(error->message);
	step->error_code = code;
	step->error_position = error->position > 0 ? error->position + (unsigned)run->at.offset : 0;
	step->outcome_unknown = error->outcome_unknown;
	step->reason = error->reason;
	step->constraint = error->constraint;
	step->needs_no_replay = run->answer.needs_no_replay;
	run->answer.needs_no_replay = false;
	run_apply(run, keeps_open ? ON_ERROR_KEEPS_OPEN : ON_ERROR);
	stream_run_note(run, pipeline_step_failure(step));
	run_pass_step(run, STEP_FAILED);
}

void run_fail_step(struct stream_run *run, const char *code, const char *message)
{
	struct query_error error;

	query_error_set(&error, QUERY_SQL_ERROR, "%s", message);
	run_fail_step_with(run, code, &error);
}

bool run_find_statement(struct stream_run *run)
{
	const struct pipeline_step *step = run_current(run);
	const struct query_statement *whole = &step->statement;

	if (step->kind != STEP_SEQUENCE)
		return step_executes(step) || step->kind == STEP_DESCRIBE;
	run->at.offset =
	    (size_t)(sql_skip_blank(whole->sql + run->at.offset, whole->sql + whole->sql_len) - whole->sql);
	return run->at.offset < whole->sql_len;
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
	return (struct query_statement){.sql = buf_text(&run->sql), .sql_len = len};
}

struct statement_text run_text_of(const struct stream_run *run, const struct query_statement *statement)
{
	const struct pipeline_step *step = run_current(run);

	return step->kind == STEP_SEQUENCE ? statement_text_read(statement->sql, statement->sql_len) : step->text;
}

void run_pass_statement(struct stream_run *run)
{
	stream_run_note(run, QUERY_OK);
	if (run_current(run)->kind == STEP_SEQUENCE) {
		run->at.offset += run->sql.len;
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
	run_fail_step_with(run, code, error);
	return true;
}

void run_close(struct stream_run *run)
{
	assert(run->at.state.txn == TXN_NONE);
	run_apply(run, ON_CLOSE);
	run->at.state.is_closed = true;
	run_pass_step(run, STEP_OK);
}
