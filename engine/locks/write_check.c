/* write_check.c - see write_check.h. */
#include "engine/locks/write_check.h"

#include "engine/claims/finder/finder.h"
#include "engine/query/step.h"

static bool request(struct claimant *claimant, const struct claim_set *set)
{
	return claimant_request(claimant, STEP_CLAIMS_LOCK, set) == CLAIMS_GRANTED;
}

static bool needs_reads(const struct statement_run *r, const struct claimant *claimant)
{
	return claimant_has_keys(claimant) &&
	       sql_is_read_or_dml(sql_kind_of(r->text->sql, r->text->sql + r->text->sql_len));
}

static enum execution_end run_watched(struct statement_run *r, struct claimant *claimant, struct claim_finder *finder)
{
	const bool finds_reads = needs_reads(r, claimant);
	const struct claim_set *set;
	enum execution_end end;

	if (finds_reads)
		claim_finder_begin_statement(finder, r->on->conn, r->text, r->statement, false);
	else
		claim_finder_begin_commit(finder, r->on->conn);
	if (conn_in_transaction(r->on->conn))
		end = executor_run(r);
	else
		end = executor_abort(r, QUERY_INTERNAL, "a failed read has undone the transaction");
	set =
	    finds_reads ? claim_finder_end_statement(finder, end == EXECUTION_FAILED) : claim_finder_end_commit(finder);
	if ((end == EXECUTION_DONE || end == EXECUTION_FAILED) && conn_in_transaction(r->on->conn))
		return request(claimant, set) ? end : EXECUTION_WAITS;
	return end;
}

static enum execution_end run_dml(struct statement_run *r, struct claimant *claimant, struct claim_finder *finder)
{
	struct query_conn *c = r->on->conn;
	const struct counter_values before = counters_get(&c->counters);
	enum execution_end end;

	if (query_savepoint_open(c, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	end = run_watched(r, claimant, finder);
	if (conn_in_transaction(c) && query_savepoint_close(c, end != EXECUTION_WAITS, r->error) != QUERY_OK)
		return EXECUTION_FATAL;
	if (end == EXECUTION_WAITS)
		counters_set(&c->counters, &before);
	return end;
}

/* DDL cannot be undone alone, so it waits for its table first. Only the foreign key actions of a DROP TABLE can still
 * meet a lock then. */
static enum execution_end run_ddl(struct statement_run *r, struct claimant *claimant, struct claim_finder *finder)
{
	enum execution_end end;
	int rc;

	claim_finder_begin_commit(finder, r->on->conn);
	rc = step_report_changed_table(r->on->conn, r->statement);
	if (!request(claimant, claim_finder_end_commit(finder)))
		return EXECUTION_WAITS;
	end = rc == SQLITE_OK ? run_watched(r, claimant, finder) : executor_fail(r, rc);
	if (end != EXECUTION_WAITS)
		return end;
	return executor_abort(
	    r, QUERY_CONFLICT,
	    "database is locked: the statement would change rows that another transaction has locked");
}

enum execution_end write_check_run(struct statement_run *r, struct claimant *claimant)
{
	const struct statement *s = r->statement;
	const bool may_write = s->control == CONTROL_NONE && (s->writes || s->calls_extension);
	struct claim_finder *finder;

	if (claimant->locks.count > 0 && !request(claimant, NULL))
		return EXECUTION_WAITS;
	if (!needs_reads(r, claimant) && !(may_write && claimant_must_watch_write(claimant)))
		return executor_run(r);
	if ((finder = claim_finder_for_locks(r->on->conn, claimant->all)) == NULL)
		return executor_fail(r, SQLITE_NOMEM);
	return s->dml || !s->writes ? run_dml(r, claimant, finder) : run_ddl(r, claimant, finder);
}
