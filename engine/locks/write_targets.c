/* write_targets.c - see write_targets.h. */
#include "engine/locks/write_targets.h"

#include "common/base/container.h"
#include "common/sql/literal.h"
#include "engine/locks/clause_search.h"
#include "engine/probe/parameters.h"
#include "engine/query/remote_reads.h"

/* SQLite computes a CTE once for all clauses. A key query could get other random or tied rows than SET or RETURNING. */
static bool shares_cte(const struct query_statement *s)
{
	struct sql_outline o;

	if (!sql_outline_write(&o, s->sql, s->sql_len))
		return true;
	return with_is_read_by(o.with, o.where) &&
	       (with_is_read_by(o.with, o.source) || with_is_read_by(o.with, o.returning));
}

/* INDEXED BY may name a partial index, which only the original WHERE can use. */
bool write_targets_are_possible(const struct query_statement *s, const struct claim_table *t)
{
	const struct sql_outline head = sql_outline_head(s->sql, s->sql + s->sql_len);

	return claim_table_has_plain_key(t) && !sql_comes_next(head.source, "INDEXED") &&
	       (clause_is_empty(head.with) || !shares_cte(s));
}

/* Even an unused condition stays in the text, for its parameters. */
void write_targets_put_restricted(struct buf *out, const struct query_statement *s, const struct buf *picks,
				  bool keeps_where)
{
	struct sql_outline o;

	if (!sql_outline_write(&o, s->sql, s->sql_len) || picks->failed) {
		out->failed = true;
		return;
	}
	buf_put(out, s->sql, (size_t)(o.where.p - s->sql));
	buf_puts(out, clause_is_empty(o.where) ? "\nWHERE " : " ");
	buf_puts(out, keeps_where ? FILTER_BEGIN : "(");
	buf_put(out, picks->data, picks->len);
	buf_puts(out, keeps_where ? FILTER_END : ")");
	if (!clause_is_empty(o.where)) {
		sql_put_span(out, keeps_where ? " AND (" : " AND CASE WHEN 0 = 1 THEN (", o.where);
		buf_puts(out, keeps_where ? ")" : ") ELSE 1 END");
	}
	buf_put_u8(out, ' '); /* The next clause may begin without one. */
	buf_put(out, o.where.end, (size_t)(s->sql + s->sql_len - o.where.end));
	buf_text(out);
}

/* Returns the offset of the word SELECT. */
static size_t put_select(struct buf *out, const struct statement_run *r)
{
	struct buf numbered = {0};
	struct sql_outline o;
	size_t offset = 0;

	parameters_number(&numbered, r->statement->stmt, r->text->sql, r->text->sql_len);
	out->failed |= numbered.failed || !sql_outline_write(&o, sql_span(&numbered).p, numbered.len - 1);
	if (!out->failed) {
		sql_put_span(out, "", o.with);
		offset = out->len;
		buf_puts(out, "SELECT 1");
		sql_put_changed_rows(out, &o, "main");
	}
	buf_fini(&numbered);
	return offset;
}

static bool is_exact(const struct clause_search *s)
{
	return s->lists_keys && s->query.table_count == 1 && s->query.form == KEYS_OF_RESULT;
}

static enum execution_end pick(struct clause_search *s, const char *select, struct buf *picks)
{
	const int rc = clause_search_read(s, &(struct lock_clause){.select = select, .policy = LOCK_WAIT});
	enum execution_end end = rc == SQLITE_OK ? EXECUTION_DONE : executor_fail(s->run, rc);

	if (end != EXECUTION_DONE || !is_exact(s) || (end = clause_search_run_once(s)) != EXECUTION_DONE ||
	    !is_exact(s))
		return end;
	clause_search_put_picks(picks, s);
	return picks->failed ? executor_fail(s->run, SQLITE_NOMEM) : EXECUTION_DONE;
}

/* The key query is not replayed, so its random values stay off the tape. */
static enum execution_end find(struct statement_run *r, struct claim_finder *finder, struct claimant *claimant,
			       struct buf *picks)
{
	struct lock_search search = {.finder = finder, .claimant = claimant};
	struct clause_search s = {.run = r, .search = &search, .policy = LOCK_WAIT, .lists_keys = true};
	struct random_tape *tape = r->on->conn->random;
	enum execution_end end = locked_rows_admit(r);
	struct buf select = {0};
	size_t offset;

	if (end != EXECUTION_DONE)
		return end;
	offset = put_select(&select, r);
	s.statement = sql_span(&select);
	r->on->conn->random = NULL;
	end = select.failed ? executor_fail(r, SQLITE_NOMEM) : pick(&s, s.statement.p + offset, picks);
	r->on->conn->random = tape;
	if (end == EXECUTION_DONE && is_exact(&s))
		claim_set_add_all(&claimant->locks, &s.locks);
	else
		buf_clear(picks);
	clause_search_fini(&s);
	buf_fini(&select);
	return end;
}

struct remote_search {
	struct statement_run run; /* a copy, through which the callback finds the rest */
	struct claim_finder *finder;
	struct claimant *claimant;
	struct buf *picks;
};

static enum execution_end find_in_remote_rows(struct statement_run *r)
{
	const struct remote_search *s = CONTAINER_OF(r, struct remote_search, run);

	return find(r, s->finder, s->claimant, s->picks);
}

/* Like the statement itself, the key query may miss remote rows. They are then fetched, and all begins again. */
enum execution_end write_targets_find(struct statement_run *r, struct claim_finder *finder, struct claimant *claimant,
				      struct buf *picks)
{
	struct remote_reads *remote = r->on->conn->remote;
	struct remote_search search;
	enum execution_end end;

	if (remote == NULL)
		return find(r, finder, claimant, picks);
	search = (struct remote_search){*r, finder, claimant, picks};
	end = remote->ops->run(remote, &search.run, r->binder->taken, find_in_remote_rows);
	*r = search.run;
	return end;
}
