/*
 * stream_read.c - see stream.h: a short read outside a transaction, whose rows are all in this partition.
 *
 * It runs on the HTTP worker and writes its result directly, as on one cluster. A request to /query would encode and
 * parse both the statement and its rows once more, which doubles the cost of a read by key.
 */
#include "partition/transaction/stream.h"

#include <assert.h>

#include "engine/query/partition_rules/group.h"
#include "engine/transaction/segment.h"
#include "partition/plan/checks.h"

/* The claim is verified afterwards, because only then has the connection seen the newest snapshot. */
static bool execute(struct hrana *h, const struct query_statement *statement, const struct partition_claim *claim)
{
	struct stream_run *run = &h->run;
	struct query_conn *c = h->req->worker->conn;
	const struct pipeline_step *step = run_current(run);
	const struct sql_work before = c->work;
	struct query_read_limits limits = run->options.limits;
	const struct executor on = {.conn = c, .role = run->options.role, .pace = QUERY_BRISK, .limits = &limits};
	struct query_error error = {.statement = -1};
	struct execution x = {.statement = statement,
			      .wants_rows = step->kind != STEP_SEQUENCE && !step->omits_rows,
			      .answer = step->kind != STEP_SEQUENCE ? &run->answer : NULL,
			      .step = run->at.step,
			      .error = &error};
	enum execution_end end = EXECUTION_FATAL;

	if (read_meets_locks(h->req->worker, claim))
		return false;
	limits.bytes_max = WORKER_ANSWER_BYTES_MAX;
	guard_arm(&c->guard, limits.ops_max, limits.deadline_ms, limits.cancelled);
	c->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
	activity_start_timer(run->options.activity);
	if (group_begin(c, &group_unchecked, &error) == QUERY_OK &&
	    conn_state_set(c, &run->at.state.conn, &error) == QUERY_OK)
		end = execution_run(&on, &x);
	h->read_ops += c->guard.ops;
	guard_disarm(&c->guard);
	group_end(c);
	conn_rollback(c);
	conn_state_reset(c);
	if (end == EXECUTION_OVER_BUDGET) /* The budget may have ended while the schema was read. */
		statement_cache_forget_old_schema(c->cache);
	if (end != EXECUTION_DONE || group_confirm(c, claim, false, &error) != QUERY_OK)
		return false;
	run->work = sql_work_since(c->work, before);
	return true;
}

/* Any partition answers a PRAGMA that reads, unless it checks rows. Planning would only prepare it once more, because no
 * PRAGMA stays in the statement cache. */
static bool needs_no_plan(const struct catalog *catalog, const struct query_statement *s)
{
	const char *end = s->sql + s->sql_len, *start = sql_skip_blank(s->sql, end);
	const struct query_statement pragma = {.sql = start, .sql_len = (size_t)(end - start)};
	struct query_error error;
	struct sql_token argument;

	return catalog != NULL && sql_kind_of(start, end) == SQL_PRAGMA &&
	       checks_of_pragma(&pragma, &argument) == CHECK_NONE && catalog_check_member(catalog, &error) == QUERY_OK;
}

static bool plan_and_execute(struct hrana *h, const struct query_statement *statement)
{
	struct query_conn *c = h->req->worker->conn;
	const struct catalog *catalog = group_last_catalog(c);
	struct query_statement planned = *statement;
	const struct query_request request = {
	    .role = h->run.options.role, .statements = &planned, .statement_count = 1};
	struct query_error error = {.statement = -1};
	struct request_plan *plan = NULL;
	bool has_read;

	if (needs_no_plan(catalog, statement))
		return execute(h, statement, &(struct partition_claim){.version = catalog->version});
	has_read = request_plan_briefly(c, &request, &plan, &error) == QUERY_ANSWERED && plan != NULL &&
		   plan->partition == plan->catalog->self && execute(h, statement, &plan->claim);
	request_plan_free(plan);
	return has_read;
}

bool stream_read_here(struct hrana *h, const struct query_statement *statement)
{
	struct stream_run *run = &h->run;

	assert(run->at.state.txn == TXN_NONE);
	if (h->read_ops >= run->options.limits.ops_max) { /* The path through /query lets other requests run. */
		h->read_ops = 0;
		return false;
	}
	/* An earlier statement of the request may have run on a new master, and this read must see its effects. */
	if ((run->at.step > 0 || run->at.offset > 0) && !frontend_has_lease(h->req->worker->frontend))
		return false;
	if (plan_and_execute(h, statement)) {
		run_pass_statement(run);
		return true;
	}
	if (run_go_back(run, &run->at))
		return false;
	query_error_set(&run->error, QUERY_INTERNAL, "the response cannot be taken back");
	run->next = PLACE_FAILED;
	return true;
}
