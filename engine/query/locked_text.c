/* locked_text.c - see locked_text.h. */
#include "engine/query/locked_text.h"

#include "common/sql/lock_clause.h"
#include "common/sql/splitter.h"

static bool has_clause(const struct query_statement *script, bool only_nowait)
{
	const char *end = script->sql + script->sql_len, *next = script->sql;
	struct lock_clauses clauses;

	if (!sql_may_have_lock_clause(script->sql, end))
		return false;
	for (const char *p; (p = sql_skip_blank(next, end)) < end;) {
		next = sql_statement_end(p, end);
		if (sql_find_lock_clauses(&clauses, p, next) &&
		    (!only_nowait || lock_clauses_find(&clauses, LOCK_NOWAIT) != NULL))
			return true;
	}
	return false;
}

bool locked_text_is_needed(const struct query_statement *script)
{
	return has_clause(script, false);
}

bool locked_text_has_nowait(const struct query_request *request)
{
	for (size_t i = 0; i < request->statement_count; i++)
		if (has_clause(&request->statements[i], true))
			return true;
	return false;
}

/* If SQLite rejects the text, running it reports that with its position. */
static enum execution_end find_locks(struct statement_run *r, const struct query_statement *given,
				     struct buf *restricted)
{
	struct query_conn *c = r->on->conn;
	enum execution_end end = EXECUTION_DONE;
	struct script_walk walk;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if ((rc = script_walk_begin(&walk, c->cache, r->text->sql, r->text->sql_len)) != SQLITE_OK)
		return executor_fail(r, rc);
	rc = script_walk_next(&walk, &r->statement);
	if (rc == SQLITE_OK && (end = executor_admit(r)) == EXECUTION_DONE) {
		end = c->locker->find(c->locker->arg, r, given, restricted);
		executor_release(r);
	} else if (rc != SQLITE_OK && rc != SQLITE_ERROR) {
		end = executor_fail(r, rc);
	}
	script_walk_end(&walk);
	r->statement = NULL;
	return end;
}

enum execution_end locked_text_make(struct buf *text, struct statement_run *r, const struct query_statement *given,
				    bool is_last)
{
	struct query_statement plain = *given;
	struct lock_clauses clauses;
	struct buf restricted = {0};
	enum execution_end end;

	buf_clear(text);
	sql_put_without_locks(text, given->sql, given->sql + given->sql_len);
	buf_puts(text, is_last ? "" : ";VALUES (0)");
	if (buf_text(text) == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	plain.sql = (const char *)text->data;
	plain.sql_len = text->len;
	if (r->on->conn->locker == NULL || !sql_find_lock_clauses(&clauses, given->sql, given->sql + given->sql_len))
		return EXECUTION_DONE;
	r->text = &plain;
	end = find_locks(r, given, &restricted);
	r->text = NULL;
	if (restricted.data != NULL) {
		buf_fini(text);
		*text = restricted;
	}
	return end;
}
