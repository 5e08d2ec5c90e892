/* turn.c - see turn.h. */
#include "engine/transaction/turn.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/base/integer.h"
#include "engine/transaction/progress.h"

#define NAME "grizzly_turn_ms"

uint64_t stream_run_turn_ms(const struct stream_run *run)
{
	return MAX(run->options.turn_ms, MIN(run->at.state.turn_ms, run->options.turn_max_ms));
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

/* Reads `= N` or `(N)`, which must end the text. The number may be in quotes. */
static bool read_value(struct sql_lexer l, uint64_t *ms)
{
	const bool has_parentheses = sql_take_mark(&l, '(');
	struct sql_token value;
	char digits[24];

	if (!has_parentheses && !sql_take_mark(&l, '='))
		return false;
	if (!sql_token_next(&l, &value) || (size_t)(value.end - value.start) >= sizeof(digits))
		return false;
	if (has_parentheses && !sql_take_mark(&l, ')'))
		return false;
	sql_unquote(digits, value.start, value.end);
	return is_at_end(l) && integer_parse(digits, 0, UINT64_MAX, ms);
}

static bool set_turn(struct stream_run *run, struct sql_lexer value)
{
	struct query_error error;
	uint64_t ms;

	if (!read_value(value, &ms)) {
		run_fail_step(run, "SQLITE_ERROR",
			      "PRAGMA " NAME " needs a number of milliseconds, or 0 for the default");
		return false;
	}
	if (run->options.role < AUTH_ADMIN) {
		query_error_set_role(&error, "PRAGMA " NAME, AUTH_ADMIN, run->options.role);
		run_fail_step_with(run, "SQLITE_AUTH", &error);
		return false;
	}
	run->at.state.turn_ms = (uint32_t)MIN(ms, run->options.turn_max_ms);
	return true;
}

bool turn_apply_pragma(struct stream_run *run, struct query_statement *statement, char select[TURN_SELECT_SIZE])
{
	const char *end = statement->sql + statement->sql_len;
	struct sql_lexer l = {sql_skip_blank(statement->sql, end), end};

	if (run_current(run)->kind == STEP_DESCRIBE || !sql_take(&l, "PRAGMA") || pragma_take(&l) != pragma_find(NAME))
		return true;
	if (!is_at_end(l) && !set_turn(run, l))
		return false;
	snprintf(select, TURN_SELECT_SIZE, "SELECT %" PRIu64 " AS " NAME, stream_run_turn_ms(run));
	*statement = (struct query_statement){.sql = select, .sql_len = strlen(select)};
	return true;
}
