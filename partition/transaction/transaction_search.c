/*
 * transaction_search.c - does the tasks of row_search.h in a group_txn, for each clause of a statement.
 *
 * The statements that it sends claim no keys, and leave the log when their results have arrived. So the commit of a
 * queue's worker concerns only the partitions of its jobs.
 */
#include <assert.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "engine/query/conn.h"
#include "engine/query/typed_rows.h"
#include "partition/locks/row_search.h"
#include "partition/read/read.h"
#include "partition/snapshot/cut.h"
#include "partition/transaction/transaction_priv.h"
#include "partition/transaction/transaction_replay.h"

static struct row_search *current_search(const struct group_txn *t)
{
	return t->op.locks.searches[t->op.locks.clause];
}

static struct query_request request_of(const struct group_txn *t)
{
	return (struct query_request){.role = t->role,
				      .statements = row_search_statement(current_search(t), 0),
				      .statement_count = 1,
				      .typed = true};
}

void txn_take_keys(struct group_txn *t)
{
	const struct buf *rows = &t->op.rows;

	row_search_take(current_search(t), 0, rows->data + TYPED_ROWS_MAGIC_LEN, rows->len - TYPED_ROWS_MAGIC_LEN);
}

/* ---- reads without claims */

/* The writer runs the log and then the query, and takes no locks. */
static void put_lockless_open(void *arg, unsigned partition, struct buf *out)
{
	struct group_txn *t = arg;
	const uint64_t now_ms = clock_mono_ms();
	struct step step = {.kind = STEP_KIND_OPEN,
			    .id = t->commit.id,
			    .flags = STEP_FLAG_LOCKLESS,
			    .timeout_ms = MAX(t->op.call->deadline_ms, now_ms + 1) - now_ms};

	memcpy(step.cluster_id, t->catalog->partitions[partition].cluster_id, sizeof(step.cluster_id));
	if (txn_fill_step(t, partition, t->count, &step))
		step_encode(out, &step);
	else
		out->failed = true;
}

static enum query_outcome read_unclaimed(struct group_txn *t, struct planner *planner,
					 const struct query_request *request, bool sees_log)
{
	const struct query_read_limits limits = txn_read_limits(t);
	const struct group_reader reader = {.federation = &t->frontend->federation,
					    .planner = planner,
					    .asker = &t->asker,
					    .partitions = t->catalog->members,
					    .put_step = put_lockless_open,
					    .arg = t};
	enum query_outcome outcome;
	struct cut *cut;

	if (sees_log)
		return group_read(&reader, request, &limits, NULL, 0, &t->op.rows, &t->op.error);
	if ((cut = cut_create(t->frontend, CUT_SINGLE | CUT_ON_MASTER)) == NULL) {
		query_error_set_memory(&t->op.error);
		return QUERY_FAILED;
	}
	outcome = cut_read(cut, planner_conn(planner), request, &limits, NULL, 0, &t->op.rows, &t->op.error);
	cut_free(cut);
	return outcome;
}

/* Only a round of steps reports that an earlier result has changed. */
static enum txn_need peek(struct group_txn *t, struct planner *planner, bool sees_log)
{
	const struct query_request request = request_of(t);
	struct query_conn *c = planner_conn(planner);
	enum query_outcome outcome;

	if (request.statements == NULL)
		return txn_fail_for_memory(t);
	if (sees_log && partition_set_count(txn_unopened(t)) > 0)
		return TXN_NEEDS_OPEN;
	buf_clear(&t->op.rows);
	counters_set(&c->counters, &t->op.running);
	outcome = read_unclaimed(t, planner, &request, sees_log);
	counters_set(&c->counters, &(struct counter_values){0});
	if (txn_check_read(t, outcome) != QUERY_OK)
		return TXN_NEEDS_TO_FAIL;
	txn_take_keys(t);
	return TXN_NEEDS_NOTHING;
}

/* Under key locks alone, an exact read blocks nobody while it waits. It also reports its own errors. */
static enum txn_need guess(struct group_txn *t, struct planner *planner)
{
	if (t->claims.of_statements && !t->has_ddl) {
		const enum txn_need need = peek(t, planner, false);

		if (need != TXN_NEEDS_TO_FAIL || !is_sql_error(&t->op.error))
			return need;
	}
	row_search_skip_guess(current_search(t));
	return TXN_NEEDS_NOTHING;
}

/* ---- statements for the partitions */

static enum txn_need ask(struct group_txn *t, struct partition_set asked, bool only_probes)
{
	const struct plan_locks *locks = &t->op.locks.plan->locks;

	for (unsigned p = 0; (p = partition_set_next(asked, p)) != 0;) {
		const struct query_statement *statement = row_search_statement(current_search(t), p);
		struct log_entry *e = statement != NULL ? txn_append(t, statement, false) : NULL;

		if (e == NULL)
			return txn_fail_for_memory(t);
		e->search = current_search(t);
		e->s.wants_result = true;
		e->s.only_probes = only_probes;
		e->s.last_rowid = t->op.running.last_rowid;
		e->s.changes = t->op.locks.plan->calls & CALLS_CHANGES ? t->op.running.changes : 0;
		e->s.total_changes = t->op.running.total_changes;
		txn_assign(e, p);
		txn_mark_lock_entry(t, e, locks);
		if (locks->skips) /* Its snapshot may lack the candidates. */
			t->in[p].is_current = false;
	}
	return TXN_NEEDS_OPEN;
}

/* They have only read, so the private connections stay valid. */
static void remove_asked(struct group_txn *t)
{
	const size_t first = txn_first_lock_entry(t);
	const bool has_probed = t->entries[first].s.only_probes;

	for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;)
		t->in[p].sent = MIN(t->in[p].sent, first);
	txn_truncate(t, first);
	if (t->op.locks.plan->locks.skips && !has_probed)
		txn_leave_unused(t, t->op.locks.earlier_parts);
}

/* ---- plans */

static enum txn_need plan_task(struct group_txn *t, struct planner *planner)
{
	const struct query_request request = request_of(t);

	if (request.statements == NULL)
		return txn_fail_for_memory(t);
	return txn_plan_next(t, planner, &(struct plan_walk){.request = &request});
}

static enum txn_need plan_key_query(struct group_txn *t, struct planner *planner)
{
	const enum txn_need need = plan_task(t, planner);

	if (need != TXN_NEEDS_NOTHING)
		return need;
	if (txn_relies_on_claims(t)) { /* The snapshots must be newer than the locks, whatever the claims say. */
		for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;)
			t->in[p].is_current = false;
		t->locked = (struct partition_set){0};
	}
	t->op.plan->action = PLAN_READ; /* so that the router gets its rows */
	if (partition_set_count(t->op.plan->partitions) == 0)
		partition_set_add(&t->op.plan->partitions, REFERENCE_LOCK_PARTITION);
	return TXN_NEEDS_NOTHING;
}

static enum txn_need plan_rest(struct group_txn *t, struct planner *planner)
{
	const enum txn_need need = plan_task(t, planner);
	struct txn_locks *locks = &t->op.locks;
	struct statement_plan *rest = t->op.plan;

	if (need != TXN_NEEDS_NOTHING)
		return need;
	if (row_search_is_empty_poll(current_search(t)) && !rest->locks.are_wanted && !rest->writes) {
		claim_fini(&rest->claim);
		rest->partitions = (struct partition_set){0};
		rest->action = PLAN_ANYWHERE;
	}
	rest->locks.are_advisory = locks->plan->locks.are_advisory;
	statement_plan_free(locks->plan);
	locks->plan = rest;
	locks->clause++;
	t->op.plan = NULL;
	return TXN_NEEDS_NOTHING;
}

/* ---- the statement */

static enum query_code create_search(struct group_txn *t, struct planner *planner)
{
	struct row_search **search = &t->op.locks.searches[t->op.locks.clause];
	struct guard *guard = &planner_conn(planner)->guard;
	enum query_code code;

	guard_arm(guard, 0, t->op.call->deadline_ms, t->op.call->cancelled);
	guard->allocations_max = GUARD_MOST_ALLOCATIONS;
	code = row_search_create(search, planner, t->op.locks.plan, &t->op.error);
	guard_disarm(guard);
	if (code != QUERY_OK) {
		row_search_free(*search);
		*search = NULL;
	} else {
		txn_replay_begin_search(t, *search);
	}
	return code;
}

static enum txn_need do_task(struct group_txn *t, struct planner *planner)
{
	struct partition_set asked;
	enum row_task task;

	assert(t->op.locks.clause < LOCK_CLAUSES_MAX);
	if ((current_search(t) == NULL && create_search(t, planner) != QUERY_OK) ||
	    row_search_next(current_search(t), &task, &asked, &t->op.error) != QUERY_OK)
		return TXN_NEEDS_TO_FAIL;
	switch (task) {
	case ROW_TASK_GUESS:
		return guess(t, planner);
	case ROW_TASK_PEEK:
		return peek(t, planner, t->has_written || t->has_ddl);
	case ROW_TASK_READ:
		return plan_key_query(t, planner);
	case ROW_TASK_PROBE:
	case ROW_TASK_LOCK:
		return ask(t, asked, task == ROW_TASK_PROBE);
	case ROW_TASK_RUN:
		txn_replay_end_search(t, current_search(t));
		return plan_rest(t, planner);
	case ROW_TASK_LOCAL:
		t->op.locks.plan->locks.are_local = true;
		break;
	}
	return TXN_NEEDS_NOTHING;
}

enum txn_need txn_begin_locks(struct group_txn *t)
{
	const struct plan_locks *wanted = &t->op.plan->locks;
	struct txn_locks *locks = &t->op.locks;

	locks->is_nowait |= wanted->no_wait && !txn_replays_locks(t);
	if (!txn_save_keys(t))
		return txn_fail_for_memory(t);
	if (locks->index != t->op.index)
		txn_end_searches(locks);
	txn_pending(t, txn_any_partition(t));
	if (locks->searches[0] == NULL || t->op.kind == TXN_OP_WRITE)
		locks->earlier_parts = t->parts;
	locks->index = t->op.index;
	locks->time_us = clock_wall_us();
	locks->clause = 0;
	locks->passes_claims = !wanted->are_local && (wanted->skips || wanted->no_wait);
	locks->plan = t->op.plan;
	t->op.plan = NULL;
	return TXN_NEEDS_NOTHING;
}

enum txn_need txn_search_rows(struct group_txn *t, struct planner *planner)
{
	struct txn_locks *locks = &t->op.locks;

	if (t->count > t->op.start && partition_set_count(txn_pending(t, txn_any_partition(t))) > 0)
		return TXN_NEEDS_OPEN;
	if (!locks->plan->locks.are_wanted || locks->plan->locks.are_local) {
		t->op.plan = locks->plan;
		locks->plan = NULL;
		return TXN_NEEDS_NOTHING;
	}
	if (t->state != ROUTER_PLANNING_SLOWLY)
		return TXN_NEEDS_THREAD;
	txn_count(t, t->count);
	return do_task(t, planner);
}

bool txn_awaits_row_locks(struct group_txn *t)
{
	if (txn_first_lock_entry(t) == t->count)
		return false;
	if (partition_set_count(txn_pending(t, txn_any_partition(t))) > 0)
		return true;
	assert(t->state == ROUTER_PLANNING); /* Only the worker may send releases. */
	remove_asked(t);
	return false;
}
