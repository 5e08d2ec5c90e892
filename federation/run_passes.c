/* run_passes.c - see run_passes.h. */
#include "federation/run_passes.h"

#include "common/base/memory.h"
#include "engine/query/local_tables.h"
#include "federation/scan/join_order.h"
#include "federation/scan/scan_keys.h"
#include "federation/scan/scan_result.h"
#include "federation/scan/scan_study.h"
#include "federation/scan/virtual_table.h"
#include "federation/volatile_values.h"

/* ---- what goes to the client */

/* Stands between a run and the client's sink: what a pass yields that may turn out to be a collecting one goes
 * nowhere. */
struct gate {
	struct remote_query *q;
	const struct query_sink *sink; /* NULL: all stays in the buffer */
	bool may_miss; /* the pass may turn out to be a collecting one: no row may go out before its end */
	bool dropped;  /* something was held back */
};

static bool gate_flush(void *arg, struct buf *out)
{
	struct gate *g = arg;

	if (g->may_miss || g->q->missed) {
		g->dropped = true;
		buf_clear(out);
		return true;
	}
	if (!g->q->sent && remote_tables_confirm(g->q) != QUERY_OK)
		return false; /* run_pass() says why */
	g->q->sent = true;
	return g->sink->flush(g->sink->arg, out);
}

/* ---- passes */

/* Whether its rows may lead to more of its keys: in a self-join, or a LIMIT that WHERE now puts off. */
static bool may_find_own_keys(const struct remote_scan *scan)
{
	return scan->uses > 1 || (scan->page_rows > 0 && scan->query->traits.where);
}

/* Keyed scans whose keys the passes so far may not have met all: several may depend on each other. */
static bool may_miss_more(const struct remote_query *q, bool whole_pass)
{
	size_t i, open = 0;

	for (i = 0; i < q->scan_count; i++) {
		if (!remote_keys_may_be_missed(q->scans[i]))
			continue;
		if (may_find_own_keys(q->scans[i]))
			return true;
		open++;
	}
	return open > 1 || (open == 1 && (!whole_pass || remote_asker_expects_no_more(q->asker)));
}

/* The remote side's error is the reason of whatever SQLite made of it; the statement's number stays. */
static enum query_outcome fail_remote(struct remote_query *q, struct query_error *error)
{
	int statement = error->code != QUERY_OK ? error->statement : -1;

	if (q->asker->cancelled != NULL && atomic_load(q->asker->cancelled))
		return QUERY_ABANDONED;
	*error = q->error;
	if (memory_meter_excess() != MEMORY_WITHIN_LIMITS)
		query_error_set_memory(error);
	error->statement = statement;
	return QUERY_FAILED;
}

static enum query_outcome run_statements(const struct remote_query *q, struct run *r, struct volatile_values *values)
{
	enum query_outcome outcome;

	if (!q->has_keyed)
		return run_request(r);
	volatile_values_begin(values, r->c);
	outcome = run_request(r);
	volatile_values_end(values, r->c);
	return outcome;
}

/* One pass. *again: another one is to follow. */
static enum query_outcome run_pass(struct remote_query *q, struct run *r, struct gate *gate,
				   struct volatile_values *values, bool *again)
{
	enum query_outcome outcome;

	*again = false;
	q->missed = q->abort = q->needs_study = gate->dropped = false;
	r->error->code = QUERY_OK;
	q->ops = &r->c->guard.ops;
	outcome = run_statements(q, r, values);
	q->ops = NULL;
	scope_reset(r->c); /* the next pass, or request, begins without this one's BEGIN and PRAGMAs */
	if (q->error.code != QUERY_OK)
		return fail_remote(q, r->error);
	if (outcome == QUERY_ABANDONED || r->c->guard.stop != GUARD_GO)
		return outcome;
	if (q->missed) {
		bool whole_pass = !q->abort && outcome == QUERY_ANSWERED;

		if (q->needs_study)
			remote_keys_drop_pending(q);
		if (remote_keys_fetch(q) != QUERY_OK)
			return fail_remote(q, r->error);
		if (q->replan)
			return outcome;
		if (q->needs_study && remote_study(q, r->c, r->request, r->error) != QUERY_OK)
			return QUERY_FAILED;
		gate->may_miss = q->holds_output || may_miss_more(q, whole_pass);
		*again = true;
	} else if (outcome == QUERY_ANSWERED && remote_tables_check_guess(q, r->rows) != QUERY_OK) {
		return fail_remote(q, r->error);
	} else if (outcome == QUERY_ANSWERED && gate->dropped) {
		gate->may_miss = false;
		*again = true;
	} else if (outcome == QUERY_ANSWERED && !q->sent && remote_tables_confirm(q) != QUERY_OK) {
		return fail_remote(q, r->error);
	}
	return outcome;
}

enum query_code remote_refuse_passes(struct query_error *error)
{
	return query_error_set(error, QUERY_SQL_ERROR,
			       "the query was started %d times and needed more rows of other nodes each time",
			       REMOTE_PASSES_MAX);
}

static enum query_outcome run_passes(struct remote_query *q, struct run *r, const struct query_sink *sink,
				     struct volatile_values *values)
{
	struct gate gate = {.q = q, .sink = sink, .may_miss = q->has_keyed};
	const struct query_sink through = {gate_flush, &gate, sink != NULL ? sink->chunk_bytes : 0};
	const struct run fresh = *r;
	enum query_outcome outcome = QUERY_FAILED;
	bool again = true;
	int pass;

	for (pass = 0; again && pass < REMOTE_PASSES_MAX && !q->replan; pass++) {
		*r = fresh;
		r->out->len = fresh.start;
		r->sink = sink != NULL ? &through : NULL;
		outcome = run_pass(q, r, &gate, values, &again);
	}
	if (again && !q->replan) {
		remote_refuse_passes(r->error);
		outcome = QUERY_FAILED;
	}
	if (!q->sent) { /* what a pass flushed went nowhere */
		r->flushed = false;
		r->start = fresh.start;
	}
	r->sink = sink;
	return outcome;
}

/* ---- before the first pass */

enum query_code remote_check_names(struct remote_query *q, struct query_conn *c, struct query_error *error)
{
	bool is_hidden;

	for (size_t i = 0; i < q->table_count && error->code == QUERY_OK; i++)
		if (local_tables_look_up(c, q->tables[i]->module, &is_hidden, error) == QUERY_OK && is_hidden)
			query_error_set(error, QUERY_SQL_ERROR,
					"%s: this node has a table of the same name, which hides the other node's",
					q->tables[i]->module);
	return error->code;
}

/* The connection of a group's read has no tables that could hide ours. */
enum query_code remote_prepare(struct remote_query *q, struct run *r)
{
	int rc;

	if (q->group == NULL && remote_check_names(q, r->c, r->error) != QUERY_OK)
		return r->error->code;
	rc = remote_vtab_register(q, r->c->db);
	return rc == SQLITE_OK ? remote_choose_join_order(q, r->c, r->request, r->error)
			       : conn_error(r->c, rc, r->error);
}

enum query_outcome remote_run(struct remote_query *q, struct run *r, const struct query_sink *sink, uint64_t time_us)
{
	struct query_conn *c = r->c;
	const struct run fresh = *r;
	struct volatile_values values = {.time_us = time_us};
	enum query_outcome outcome;

	r->error->code = QUERY_OK;
	if (!q->is_prepared && remote_prepare(q, r) != QUERY_OK)
		return QUERY_FAILED;
	if (remote_results_prefetch(q) != QUERY_OK)
		return fail_remote(q, r->error);
	outcome = run_passes(q, r, sink, &values);
	if (!q->replan)
		return outcome;
	q->prefer_keys = q->replan = false;
	*r = fresh;
	r->out->len = fresh.start;
	r->error->code = QUERY_OK;
	if (remote_study(q, c, r->request, r->error) != QUERY_OK)
		return QUERY_FAILED;
	return run_passes(q, r, sink, &values);
}
