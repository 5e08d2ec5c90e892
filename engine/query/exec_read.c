/*
 * exec_read.c - query_read() of exec.h: one request in one snapshot.
 *
 * Called on HTTP workers (with a budget) and slow-query threads (with a sink). A single statement holds its
 * snapshot itself. For anything else run_request() begins a transaction, which ends here.
 */
#include "engine/query/run.h"

#include "engine/query/feed/past.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/run_encoding.h"

static enum query_outcome run_in_past(struct run *r, uint64_t *lsn)
{
	if (past_enter(r->c, r->request, lsn, r->error) == QUERY_OK)
		return run_request(r);
	return r->c->guard.stop != GUARD_GO ? run_stopped(r) : QUERY_FAILED;
}

/* The claim is verified before and after the read. A read that sends pieces cannot be taken back, so it is verified in
 * its own snapshot. */
static enum query_code check_partition(struct run *r, bool is_past)
{
	const struct partition_claim *claim = r->request->claim;
	struct query_conn *c = r->c;
	const struct catalog *catalog;
	int rc;

	if (is_past && group_check_local(c, r->request, "\"as_of\"", r->error) != QUERY_OK)
		return r->error->code;
	if (is_past)
		return past_check_lsn(c, r->request->as_of, r->error);
	if (r->sink == NULL && claim == NULL)
		return QUERY_OK;
	if (r->sink != NULL && !conn_in_transaction(c) && (rc = conn_control(c, CONN_BEGIN)) != SQLITE_OK)
		return conn_error(c, rc, r->error);
	group_begin(c, &group_unchecked, r->error); /* cannot fail; grizzly_owns() then reads the catalog only once */
	if (r->sink != NULL && group_catalog(c, &catalog, r->error) != QUERY_OK)
		return r->error->code;
	return group_confirm(c, claim, false, r->error);
}

static enum query_outcome run_in_snapshot(struct run *r, const struct query_read_limits *limits, uint64_t *lsn)
{
	struct query_conn *c = r->c;
	bool is_past = r->request->as_of[0] != '\0';
	enum query_outcome outcome;
	int rc;

	conn_snapshot_lsn(c);
	if (check_partition(r, is_past) != QUERY_OK) {
		group_end(c);
		conn_rollback(c);
		return QUERY_FAILED;
	}
	guard_arm(&c->guard, limits->ops_max, limits->deadline_ms, limits->cancelled);
	pace_begin(&c->pace, limits->ops_max != 0 ? QUERY_BRISK : QUERY_PATIENT, r->request);
	outcome = is_past ? run_in_past(r, lsn) : run_request(r);
	pace_relax(&c->pace);
	if (!is_past)
		*lsn = conn_snapshot_lsn(c);
	guard_disarm(&c->guard);
	group_end(c);
	if (outcome == QUERY_ANSWERED && !is_past && group_confirm(c, r->request->claim, false, r->error) != QUERY_OK)
		outcome = QUERY_FAILED;
	if (outcome != QUERY_ANSWERED || is_past) {
		conn_rollback(c);
		/* The budget may have cut SQLite off while it read a changed schema: it reads the whole of it now, or
		 * each further request would begin to. After the rollback, which forgets a schema that was read in
		 * part. */
		if (outcome == QUERY_OVER_BUDGET)
			statement_cache_forget_old_schema(c->cache);
		return outcome;
	}
	if (!conn_in_transaction(c) || (rc = conn_control(c, CONN_COMMIT)) == SQLITE_OK)
		return QUERY_ANSWERED;
	conn_error(c, rc, r->error);
	conn_rollback(c);
	return QUERY_FAILED;
}

enum query_outcome query_read(struct query_conn *c, const struct query_request *request,
			      const struct query_read_limits *limits, const struct query_sink *sink,
			      uint64_t started_us, struct buf *out, struct query_error *error)
{
	struct run r = {
	    .c = c,
	    .request = request,
	    .error = error,
	    .out = out,
	    .sink = sink,
	    .limits = *limits,
	    .reading = true,
	    .typed = request->typed && request->format == QUERY_ROWS,
	    .start = out->len,
	    .whole = out->len,
	};
	const struct query_error none = *error;
	const struct run fresh = r;
	enum query_outcome outcome;
	uint64_t lsn = 0;

	outcome = run_in_snapshot(&r, limits, &lsn);
	scope_reset(c);
	while ((outcome == QUERY_FAILED || outcome == QUERY_OVER_BUDGET) && pace_runs_again(&c->pace, &c->guard)) {
		run_break_off(&r, outcome);
		r = fresh;
		*error = none;
		outcome = run_in_snapshot(&r, limits, &lsn);
		scope_reset(c);
	}
	if (outcome == QUERY_ANSWERED) {
		run_encode_trailer(&r, lsn, started_us);
		run_encode_success(&r);
		if (out->failed)
			outcome = run_out_of_memory(&r);
	}
	return outcome == QUERY_ANSWERED ? outcome : run_break_off(&r, outcome);
}
