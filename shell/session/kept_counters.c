/* kept_counters.c - see kept_counters.h. */
#include "shell/session/kept_counters.h"

#include <inttypes.h>

#include "common/sql/literal.h"
#include "common/sql/table_walk.h"

/* If the current token and the next ones are "name()", moves behind them. */
static bool take_call(struct table_walk *w, const char *name)
{
	struct sql_lexer ahead = w->lexer;

	if (!sql_token_is_word(&w->token, name) || !sql_take_mark(&ahead, '(') || !sql_take_mark(&ahead, ')'))
		return false;
	w->lexer = ahead;
	return true;
}

/* A call that is a whole result column gets its text as an alias, so the column keeps its name. */
static void put_alias(struct buf *out, const struct table_walk *w)
{
	struct sql_lexer ahead = w->lexer;
	const struct sql_token next = sql_token_take(&ahead);

	if (w->outer.len > 0 || w->clause != CLAUSE_SELECT ||
	    !(sql_token_is_word(&w->before, "SELECT") || sql_token_is_mark(&w->before, ',')))
		return;
	if (next.kind == SQL_TOKEN_END || sql_token_is_mark(&next, ',') || sql_token_is_mark(&next, ';') ||
	    sql_clause_at(NULL, &next, w->lexer.end) != CLAUSE_NONE) {
		buf_puts(out, " AS ");
		sql_put_identifier(out, w->token.start, (size_t)(w->lexer.p - w->token.start));
	}
}

bool kept_counters_put(const struct kept_counters *counters, const char *sql, size_t len, struct buf *out)
{
	struct table_walk w = {.lexer = {sql, sql + len}};
	bool all_known = true;

	while (table_walk_step(&w)) {
		bool is_rowid = take_call(&w, "last_insert_rowid"), is_changes = take_call(&w, "changes");

		if (take_call(&w, "total_changes") || (is_changes && counters->changes == CHANGES_UNKNOWN)) {
			all_known = false;
		} else if (is_rowid || is_changes) {
			buf_put(out, sql, (size_t)(w.token.start - sql));
			sql = w.lexer.p;
			if (is_rowid) /* a row that this request has inserted is newer */
				buf_printf(out, "coalesce(nullif(last_insert_rowid(), 0), %" PRId64 ")",
					   counters->last_rowid);
			else /* a bare number would name a column in ORDER BY */
				buf_printf(out, "abs(%" PRId64 ")", counters->changes);
			put_alias(out, &w);
		}
	}
	buf_put(out, sql, (size_t)(w.lexer.end - sql));
	out->failed |= w.outer.failed;
	buf_fini(&w.outer);
	return all_known;
}
