/* turn.c - see turn.h. */
#include "engine/transaction/turn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/integer.h"
#include "engine/transaction/progress.h"

#define NAME       "grizzly_turn_ms"
#define VALUE_SIZE 32

/* A busy_code is 1 + 100 e + m for a timeout of m * 10^e ms, so two digits of it are kept. */
#define BUSY_DIGITS 100

uint64_t stream_run_turn_ms(const struct stream_run *run)
{
	return MAX(run->options.turn_ms, MIN(run->at.state.turn_ms, run->options.turn_max_ms));
}

/* A lease ends the transaction if its client dies, and the request's time limit ends a read of remote tables. */
uint64_t stream_run_idle_ms(const struct stream_run *run)
{
	const bool is_alive = run->pipeline->lease_ms != 0 || run->next == PLACE_FETCH || run->next == PLACE_QUERY;

	return MAX(stream_run_turn_ms(run), is_alive ? run->options.turn_max_ms : 0);
}

static uint16_t busy_code_of(uint64_t ms)
{
	unsigned exponent = 0;

	for (ms = MIN(ms, INT32_MAX); ms >= BUSY_DIGITS; ms = (ms + 9) / 10)
		exponent++;
	return (uint16_t)(1 + BUSY_DIGITS * exponent + ms);
}

uint64_t stream_run_busy_timeout_ms(const struct stream_run *run)
{
	const unsigned code = run->at.state.busy_code;
	uint64_t ms = (code - 1) % BUSY_DIGITS;

	if (code == 0)
		return run->options.turn_max_ms;
	for (unsigned exponent = (code - 1) / BUSY_DIGITS; exponent > 0; exponent--)
		ms *= 10;
	return ms;
}

void turn_announce(const struct stream_run *run)
{
	if (run->at.state.turn_ms != 0 || run->start.state.turn_ms != 0)
		claimant_set_turn(&run->stream->claimant, stream_run_turn_ms(run));
}

static bool is_at_end(struct sql_lexer l)
{
	return sql_skip_blank(l.p, l.end) == l.end;
}

/* Reads `= VALUE` or `(VALUE)`, which must end the text, without its quotes. The value may have a sign. */
static bool read_value(struct sql_lexer l, char text[VALUE_SIZE])
{
	const bool has_parentheses = sql_take_mark(&l, '(');
	struct sql_token value;

	if (!has_parentheses && !sql_take_mark(&l, '='))
		return false;
	if (sql_take_mark(&l, '-'))
		*text++ = '-';
	else
		sql_take_mark(&l, '+');
	if (!sql_token_next(&l, &value) || value.kind == SQL_TOKEN_MARK || value.end - value.start >= VALUE_SIZE - 1)
		return false;
	sql_unquote(text, value.start, value.end);
	return (!has_parentheses || sql_take_mark(&l, ')')) && is_at_end(l);
}

static bool set_turn(struct stream_run *run, struct sql_lexer value)
{
	struct query_error error;
	char text[VALUE_SIZE];
	uint64_t ms;

	if (!read_value(value, text) || !integer_parse(text, 0, UINT64_MAX, &ms)) {
		run_fail_step(run, "SQLITE_ERROR",
			      "PRAGMA " NAME " needs a number of milliseconds, or 0 for the default");
		return false;
	}
	if (run->options.role < AUTH_ADMIN) {
		query_error_set_role(&error, "PRAGMA " NAME, AUTH_ADMIN, run->options.role);
		run_fail_step_with(run, "SQLITE_AUTH", &error);
		return false;
	}
	run->at.state.turn_ms = (uint32_t)MIN(ms, MIN(run->options.turn_max_ms, TURN_MS_MAX));
	return true;
}

/* As in SQLite, only the leading digits count, and a negative value means 0. False: SQLite must judge the syntax. */
static bool set_busy_timeout(struct stream_run *run, struct sql_lexer value)
{
	char text[VALUE_SIZE];

	if (!read_value(value, text))
		return false;
	run->at.state.busy_code = busy_code_of((uint64_t)MAX(strtoll(text, NULL, 10), 0));
	return true;
}

bool turn_apply_pragma(struct stream_run *run, struct query_statement *statement, char select[TURN_SELECT_SIZE])
{
	const char *end = statement->sql + statement->sql_len;
	struct sql_lexer l = {sql_skip_blank(statement->sql, end), end};
	const struct pragma *pragma;

	if (run_current(run)->kind == STEP_DESCRIBE || !sql_take(&l, "PRAGMA"))
		return true;
	pragma = pragma_take(&l);
	if (pragma == pragma_find(NAME)) {
		if (!is_at_end(l) && !set_turn(run, l))
			return false;
		snprintf(select, TURN_SELECT_SIZE, "SELECT %" PRIu64 " AS " NAME, stream_run_turn_ms(run));
	} else if (pragma == pragma_find("busy_timeout")) {
		if (!is_at_end(l) && !set_busy_timeout(run, l))
			return true;
		snprintf(select, TURN_SELECT_SIZE, "SELECT %" PRIu64 " AS timeout",
			 run->at.state.busy_code != 0 ? stream_run_busy_timeout_ms(run) : 0);
	} else {
		return true;
	}
	*statement = (struct query_statement){.sql = select, .sql_len = strlen(select)};
	return true;
}
