/* random_searches.c - see random_searches.h. A string after each call identifies that call in the bytecode. */
#include "partition/plan/random_searches.h"

#include <ctype.h>
#include <stdio.h>

#include "common/sql/table_walk.h"
#include "engine/query/functions/sql_functions.h"
#include "partition/plan/bytecode.h"

#define CALLS_MAX   64 /* further ones stay as they are */
#define MARK_FORMAT "grizzly call %u"

/* ---- the text */

struct calls {
	struct sql_lexer spans[CALLS_MAX];
	unsigned count;
	struct buf *values; /* of random_searches_bind(); may be NULL */
	size_t param_count;
};

static bool is_in_search(const struct table_walk *w)
{
	enum sql_clause clause = w->clause;

	for (size_t depth = w->outer.len; clause == CLAUSE_NONE && depth > 0; depth--)
		clause = w->outer.data[depth - 1];
	return clause == CLAUSE_FROM || clause == CLAUSE_WHERE;
}

/* False: memory is short. */
static bool find_calls(struct calls *calls, struct sql_lexer text)
{
	struct table_walk w = {.lexer = text};
	bool ok;

	while (calls->count < CALLS_MAX && table_walk_step(&w) && w.clause != CLAUSE_RETURNING) {
		struct sql_lexer rest = w.lexer;

		if ((sql_token_is_named(&w.token, "random") || sql_token_is_named(&w.token, "randomblob")) &&
		    w.use == USE_NONE && is_in_search(&w) && sql_take_parentheses(&rest)) {
			calls->spans[calls->count++] = (struct sql_lexer){w.token.start, rest.p};
			w.lexer = rest;
		}
	}
	ok = !w.outer.failed;
	buf_fini(&w.outer);
	return ok;
}

/* Whether it is random(), or randomblob() of less than 1000 bytes. */
static bool is_plain(struct sql_lexer call)
{
	sql_token_take(&call);
	sql_take_mark(&call, '(');
	for (int digits = 0; digits < 3 && isdigit((unsigned char)*call.p); digits++)
		call.p++;
	return sql_take_mark(&call, ')');
}

/* `chosen` has a bit for each call. */
static void put_text(struct buf *out, struct sql_lexer text, const struct calls *calls, uint64_t chosen, bool marks)
{
	size_t number = calls->param_count;

	for (unsigned i = 0; i < calls->count; i++) {
		const struct sql_lexer call = calls->spans[i];

		if ((chosen >> i & 1) == 0)
			continue;
		buf_put(out, text.p, (size_t)(call.p - text.p));
		if (marks) {
			buf_printf(out, " coalesce(%.*s, '" MARK_FORMAT "')", (int)(call.end - call.p), call.p, i);
		} else if (calls->values != NULL && is_plain(call)) {
			buf_puts(calls->values, number == calls->param_count ? "SELECT " : ", ");
			buf_put(calls->values, call.p, (size_t)(call.end - call.p));
			buf_printf(out, " ?%zu ", ++number);
		} else {
			buf_printf(out, "(SELECT %.*s)", (int)(call.end - call.p), call.p);
		}
		text.p = call.end;
	}
	buf_put(out, text.p, (size_t)(text.end - text.p));
	buf_put_u8(out, '\0');
}

/* ---- the bytecode */

enum role { ROLE_OTHER, ROLE_ONCE, ROLE_JUMP, ROLE_GOSUB, ROLE_RETURN, ROLE_FUNCTION, ROLE_MARK };

struct instruction {
	enum role role;
	int p1, p2;
	unsigned call; /* of a mark */
};

/* The last Goto of a program jumps back to address 1, but is no loop. */
static enum role role_of(const struct bytecode *b, unsigned *call)
{
	if (bytecode_is(b, "Next") || bytecode_is(b, "Prev") || bytecode_is(b, "VNext") ||
	    bytecode_is(b, "SorterNext") || (bytecode_is(b, "Goto") && b->p2 > 1))
		return ROLE_JUMP;
	if (bytecode_is(b, "Once"))
		return ROLE_ONCE;
	if (bytecode_is(b, "Gosub"))
		return ROLE_GOSUB;
	if (bytecode_is(b, "Return"))
		return ROLE_RETURN;
	if (b->function != NULL)
		return ROLE_FUNCTION;
	return sscanf(b->p4, MARK_FORMAT, call) == 1 && *call < CALLS_MAX ? ROLE_MARK : ROLE_OTHER;
}

static int add_instruction(void *arg, const struct bytecode *b)
{
	struct instruction in = {.p1 = b->p1, .p2 = b->p2};
	struct buf *program = arg;

	in.role = role_of(b, &in.call);
	if (b->trigger == NULL)
		buf_put(program, &in, sizeof(in));
	return program->failed ? SQLITE_NOMEM : SQLITE_OK;
}

static bool returns_after(const struct instruction *at, int count, int address, const struct instruction *gosub)
{
	for (int i = address; i < count; i++)
		if (at[i].role == ROLE_RETURN && at[i].p1 == gosub->p1)
			return true;
	return false;
}

/* Whether the address is in a loop or a subroutine. Those around an uncorrelated subquery do not repeat it. */
static bool may_repeat(const struct instruction *at, int count, int address)
{
	int once = address;

	while (once > 0 && !(at[once].role == ROLE_ONCE && at[once].p2 > address))
		once--;
	for (int i = 0; i < count; i++)
		if (at[i].p2 > once && at[i].p2 <= address &&
		    ((at[i].role == ROLE_JUMP && i > address) ||
		     (at[i].role == ROLE_GOSUB && returns_after(at, count, address, &at[i]))))
			return true;
	return false;
}

/* Returns a bit for each call that is executed at most once. coalesce() has one instruction between its arguments. */
static uint64_t find_single_calls(const struct buf *program)
{
	const struct instruction *at = (const struct instruction *)program->data;
	const int count = (int)(program->len / sizeof(*at));
	uint64_t found = 0, repeated = 0;

	for (int i = 2; i < count; i++) {
		const uint64_t bit = at[i].role == ROLE_MARK ? (uint64_t)1 << at[i].call : 0;

		if ((bit & ~repeated) != 0 && (at[i - 2].role != ROLE_FUNCTION || may_repeat(at, count, i)))
			repeated |= bit;
		found |= bit;
	}
	return found & ~repeated;
}

enum query_code random_searches_bind(struct buf *out, struct buf *values, size_t param_count, struct query_conn *c,
				     struct sql_lexer text, struct query_error *error)
{
	struct query_error failure = {.statement = -1};
	struct buf marked = {0}, program = {0};
	struct calls calls = {.param_count = param_count};
	uint64_t single = 0;

	if (sql_text_calls(text, CALLS_RANDOM) && !find_calls(&calls, text))
		return query_error_set_memory(error);
	if (calls.count == 0)
		return QUERY_OK;
	put_text(&marked, text, &calls, UINT64_MAX, true);
	if (marked.failed)
		query_error_set_memory(&failure);
	else if (bytecode_walk(c, &(struct query_statement){.sql = (char *)marked.data, .sql_len = marked.len - 1},
			       add_instruction, &program, &failure) == QUERY_OK)
		single = find_single_calls(&program);
	buf_fini(&marked);
	buf_fini(&program);
	if (failure.code != QUERY_OK && failure.code != QUERY_SQL_ERROR) {
		*error = failure;
		return error->code;
	}
	if (param_count + CALLS_MAX <= (size_t)sqlite3_limit(c->db, SQLITE_LIMIT_VARIABLE_NUMBER, -1))
		calls.values = values;
	if (single != 0)
		put_text(out, text, &calls, single, false);
	return out->failed || (values != NULL && values->failed) ? query_error_set_memory(error) : QUERY_OK;
}

enum query_code random_searches_rewrite(struct buf *out, struct query_conn *c, struct sql_lexer text,
					struct query_error *error)
{
	return random_searches_bind(out, NULL, 0, c, text, error);
}
