/* kept_state.c - see kept_state.h. */
#include "shell/session/kept_state.h"

#include <inttypes.h>

#include "common/sql/literal.h"
#include "common/sql/table_walk.h"

static const char *const names[KEPT_PRAGMA_COUNT] = {"foreign_keys", "defer_foreign_keys", "legacy_alter_table",
						     "recursive_triggers", "ignore_check_constraints"};

/* -1: none of them. */
static int find(const struct statement_facts *facts)
{
	for (int i = 0; facts->kind == SQL_PRAGMA && i < KEPT_PRAGMA_COUNT; i++)
		if (sql_token_is_named(&facts->name, names[i]))
			return i;
	return -1;
}

static bool is_on(const struct kept_pragmas *p, int i)
{
	return p->changed[i] != (i == KEPT_FOREIGN_KEYS);
}

bool kept_pragmas_set(struct kept_pragmas *p, const struct statement_facts *facts)
{
	static const char *const off_and_on[] = {"0", "1", "off", "on", "false", "true", "no", "yes"};
	int i = find(facts);

	for (size_t word = 0; i >= 0 && word < sizeof(off_and_on) / sizeof(off_and_on[0]); word++) {
		if (sql_token_is_named(&facts->value, off_and_on[word])) {
			p->changed[i] = (word % 2 == 1) != (i == KEPT_FOREIGN_KEYS);
			return true;
		}
	}
	return false;
}

void kept_pragmas_reset(struct kept_pragmas *p, const struct statement_facts *facts)
{
	int i = find(facts);

	if (i >= 0 && facts->value.kind != SQL_TOKEN_END)
		p->changed[i] = false;
}

/* SQLite ignores foreign_keys inside a transaction, and resets defer_foreign_keys at its end. */
bool kept_pragmas_outlive_transaction(const struct statement_facts *facts)
{
	int i = find(facts);

	return i >= 0 && i != KEPT_FOREIGN_KEYS && i != KEPT_DEFER_FOREIGN_KEYS;
}

bool kept_pragmas_put_query(const struct kept_pragmas *p, const struct statement_facts *facts, struct buf *out)
{
	int i = find(facts);

	if (i < 0 || facts->value.kind != SQL_TOKEN_END)
		return false;
	buf_printf(out, "SELECT %d AS %s", is_on(p, i), names[i]);
	return true;
}

size_t kept_pragmas_put(const struct kept_pragmas *p, struct buf *out)
{
	size_t count = 0;

	for (int i = 0; i < KEPT_PRAGMA_COUNT; i++) {
		if (p->changed[i]) {
			buf_printf(out, "PRAGMA %s=%d;", names[i], is_on(p, i));
			count++;
		}
	}
	return count;
}

/* If the current token and the next ones are "name()", moves behind them. */
static bool take_call(struct table_walk *w, const char *name)
{
	const bool is_name = w->token.kind == SQL_TOKEN_QUOTED ? sql_token_is_named(&w->token, name)
							       : sql_token_is_word(&w->token, name);
	struct sql_lexer ahead = w->lexer;

	if (!is_name || !sql_take_mark(&ahead, '(') || !sql_take_mark(&ahead, ')'))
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

bool kept_counters_put(int64_t last_rowid, int64_t changes, bool in_transaction, const char *sql, size_t len,
		       struct buf *out)
{
	struct table_walk w = {.lexer = {sql, sql + len}};
	bool all_known = true;

	while (table_walk_step(&w)) {
		bool is_rowid = take_call(&w, "last_insert_rowid"), is_changes = take_call(&w, "changes");

		if (take_call(&w, "total_changes") || (is_changes && changes == CHANGES_UNKNOWN)) {
			all_known &= in_transaction;
		} else if (is_changes && changes == CHANGES_LOST) {
			all_known = false;
		} else if (is_rowid || is_changes) {
			buf_put(out, sql, (size_t)(w.token.start - sql));
			sql = w.lexer.p;
			if (is_rowid) /* a row that this request has inserted is newer */
				buf_printf(out, "coalesce(nullif(last_insert_rowid(), 0), %" PRId64 ")", last_rowid);
			else /* a bare number would name a column in ORDER BY */
				buf_printf(out, "abs(%" PRId64 ")", changes);
			put_alias(out, &w);
		}
	}
	buf_put(out, sql, (size_t)(w.lexer.end - sql));
	out->failed |= w.outer.failed;
	buf_fini(&w.outer);
	return all_known;
}
