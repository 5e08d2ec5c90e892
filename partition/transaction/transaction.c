/*
 * transaction.c - see transaction.h: runs an operation, by alternating planning and rounds of steps.
 *
 * The functions that continue an operation are called last, because the operation may end in them, and its caller may
 * then free the transaction. After a lost lock or a stale catalog the operation is planned again from its beginning.
 */
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/rows/results.h"
#include "partition/transaction/transaction_priv.h"

#define PAUSE_MS_MAX 50

static void proceed(struct group_txn *t);

/* ---- the end of an operation */

static void end_call(struct group_txn *t, enum group_end end)
{
	struct group_call *call = t->call;

	call->end = end;
	if (end == GROUP_DONE)
		query_error_set(&t->error, QUERY_OK, "%s", "");
	call->error = t->error;
	statement_plan_free(t->plan);
	t->plan = NULL;
	t->call = NULL;
	t->request = NULL;
	t->response = NULL;
	call->done(call);
}

static bool is_master(const struct group_txn *t)
{
	const struct role_functions *role = &t->frontend->options.role;
	struct roles_view view;

	role->get_view(role->roles, &view);
	return view.role == WIRE_ROLE_MASTER;
}

void txn_report_failure(struct group_txn *t)
{
	if (t->has_receipt)
		end_call(t, GROUP_DONE);
	else
		end_call(t, t->end == GROUP_FAILED && !is_sql_error(&t->error) && !is_master(t) ? GROUP_NOT_MASTER
												: t->end);
}

static void abort_then(struct group_txn *t, void (*then)(struct group_txn *t))
{
	if (t->commit.outcome != ATTEMPT_OPEN) {
		then(t);
		return;
	}
	t->then = then;
	txn_commit_abort(&t->commit);
	txn_run_round(t);
}

/* Ends the transaction with t->error. */
static void fail(struct group_txn *t, enum group_end end)
{
	if (t->log_refusal != QUERY_OK)
		query_error_set(
		    &t->error, t->log_refusal,
		    "writes over several partitions need too much memory (query.memory_bytes_max): split this one");
	t->end = end;
	t->error.outcome_unknown = t->commit.outcome == ATTEMPT_UNKNOWN;
	abort_then(t, txn_look_for_receipt);
}

static void conflict(struct group_txn *t)
{
	query_error_set(&t->error, QUERY_CONFLICT,
			"another transaction has changed what this one has read, or the schema or the partitions have "
			"changed; it was rolled back");
	fail(t, GROUP_CONFLICT);
}

static void succeed(struct group_txn *t)
{
	enum query_code code = QUERY_OK;

	if (t->response != NULL && !t->has_receipt && t->lacks_results)
		code = query_error_set(&t->error, QUERY_REMOTE_ERROR,
				       "the write was committed, but the rows that partition %u returned were lost",
				       t->commit.decider);
	else if (t->response != NULL && !t->has_receipt)
		code = results_put_response(t->response, t->results.data, t->results.len, NULL, 0, &t->error);
	else if (t->response == NULL && t->request != NULL)
		code = results_merge(&t->call->result, &t->rows, t->results.data, t->results.len, &t->error);
	if (code != QUERY_OK && !t->commits) {
		fail(t, GROUP_FAILED);
		return;
	}
	t->error.outcome_unknown = true; /* A client must not take a committed write for one that has failed. */
	txn_count(t, t->count);
	t->counters = t->running;
	t->next_index = t->index;
	t->verified = t->count;
	t->has_history = true;
	end_call(t, code == QUERY_OK ? GROUP_DONE : GROUP_FAILED);
}

/* ---- trying again */

static void rewind_call(struct group_txn *t)
{
	group_txn_cut(t, t->start);
	statement_plan_free(t->plan);
	t->plan = NULL;
	t->walk = (struct plan_walk){.request = t->request};
	t->index = t->next_index;
	t->running = t->counters;
	t->counted = t->start;
	t->is_planned = t->is_broken = false;
	t->first_error.code = QUERY_OK;
	buf_clear(&t->results);
	if (t->request != NULL)
		results_begin(&t->results, t->request);
}

static void on_pause_end(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	proceed(arg);
}

/* The first new attempts follow at once: they wait for their locks in the partitions. */
static void pause_and_proceed(struct group_txn *t)
{
	struct timeval pause = {0, 1000 * (t->tries < PAUSE_MS_MAX ? t->tries : PAUSE_MS_MAX)};

	if (t->tries++ < 2 || t->call->worker->stopping ||
	    event_base_once(http_worker_base(t->call->worker->worker), -1, EV_TIMEOUT, on_pause_end, t, &pause) != 0)
		proceed(t);
}

static void restart(struct group_txn *t)
{
	if (t->has_own_catalog && t->has_history) {
		conflict(t);
		return;
	}
	front_count(&t->call->worker->counts.group_retries);
	if (t->commit.cause != STEP_STATUS_OK)
		snprintf(t->refusal, sizeof(t->refusal), "partition %u answered \"%.100s\"", t->commit.culprit,
			 t->commit.error.code != QUERY_OK ? t->commit.error.message : "locked");
	txn_begin_attempt(t);
	rewind_call(t);
	pause_and_proceed(t);
}

static void restart_with_new_catalog(struct group_txn *t)
{
	if (t->start > 0 || t->has_own_catalog) {
		conflict(t);
		return;
	}
	txn_forget_catalog(t);
	restart(t);
}

/* ---- errors */

/* A dump from Python may fill a table before it creates the table's parent. One cluster runs such a script again. */
static void fail_request(struct group_txn *t)
{
	bool lacks_parent = strcmp(t->error.message, "FOREIGN KEY constraint failed") == 0 ||
			    strstr(t->error.message, "no such table: main.") == t->error.message;

	if (t->dump_error.code == QUERY_OK && t->has_ddl && t->has_begin && lacks_parent) {
		t->dump_error = t->error;
		abort_then(t, restart);
		return;
	}
	if (t->dump_error.code != QUERY_OK && (t->error.code == QUERY_CONSTRAINT || t->error.code == QUERY_SQL_ERROR))
		t->error = t->dump_error;
	fail(t, GROUP_FAILED);
}

/* One cluster reports the first statement that fails. So the earlier statements run in the partitions where they have
 * not run yet, and an error of theirs replaces this one. */
static void on_request_error(struct group_txn *t)
{
	int failed = t->error.statement;
	struct partition_set pending = {0};
	size_t count = t->count;

	if (t->first_error.code != QUERY_OK && (failed < 0 || !is_sql_error(&t->error))) {
		t->error = t->first_error;
	} else if (t->error.code != QUERY_TIMEOUT &&
		   (failed > 0 || (t->error.code == QUERY_CONSTRAINT && t->index > 1))) {
		while (failed >= 0 && count > 0 && (int)t->entries[count - 1].s.index >= failed)
			count--;
		group_txn_cut(t, count);
		pending = txn_pending(t, txn_any_partition(t));
	}
	if (partition_set_count(pending) == 0) {
		fail_request(t);
		return;
	}
	t->first_error = t->error;
	if (t->commit.outcome != ATTEMPT_OPEN)
		txn_begin_attempt(t);
	txn_commit_open(&t->commit, pending);
	txn_run_round(t);
}

/* A constraint's error shows what the database holds, and OR FAIL keeps some rows. So such a statement stays in the log
 * if one partition has run all of it. */
static void on_statement_error(struct group_txn *t)
{
	struct log_entry *e = &t->entries[t->start];
	bool stays = t->count == t->start + 1 && !e->is_source && !e->needs_fork && !e->is_control &&
		     partition_set_count(e->partitions) == 1 && t->error.code == QUERY_CONSTRAINT;

	if (stays) {
		e->s.must_fail = true;
		e->s.wants_result = false;
		e->unrun = (struct partition_set){0};
	}
	group_txn_cut(t, t->start + stays);
	t->next_index++;
	t->error.statement = -1;
	end_call(t, GROUP_STATEMENT_FAILED);
}

static void on_error(struct group_txn *t)
{
	bool is_statements = is_sql_error(&t->error) && t->error.statement >= 0 && !t->has_own_catalog;

	if (t->error.reason == QUERY_REASON_STALE_CATALOG)
		abort_then(t, restart_with_new_catalog);
	else if (t->error.code == QUERY_CONFLICT)
		abort_then(t, restart);
	else if (t->response != NULL)
		on_request_error(t);
	else if (is_statements && (unsigned)t->error.statement < t->next_index)
		conflict(t);
	else if (is_statements && t->commit.outcome == ATTEMPT_OPEN && !t->is_broken)
		on_statement_error(t);
	else
		fail(t, GROUP_FAILED);
}

/* ---- rounds */

static void on_unknown(struct group_txn *t)
{
	front_count(&t->call->worker->counts.group_unknown);
	query_error_set(&t->error, QUERY_REMOTE_ERROR,
			"partition %u did not report the outcome of this transaction; the write may have been "
			"committed: %s",
			t->commit.decider, t->commit.error.message);
	fail(t, GROUP_FAILED);
}

void txn_on_round_end(struct group_txn *t)
{
	const struct txn_commit *c = &t->commit;
	void (*then)(struct group_txn * t) = t->then;

	t->then = NULL;
	if (then != NULL) {
		then(t);
	} else if (c->outcome == ATTEMPT_COMMITTED) {
		front_count(&t->call->worker->counts.group_commits);
		succeed(t);
	} else if (t->has_receipt) {
		fail(t, GROUP_FAILED);
	} else if (c->outcome == ATTEMPT_UNKNOWN) {
		on_unknown(t);
	} else if (c->cause == STEP_STATUS_OK && c->outcome == ATTEMPT_OPEN) {
		proceed(t);
	} else if (c->cause == STEP_STATUS_STALE) {
		restart_with_new_catalog(t);
	} else if (c->cause == STEP_STATUS_CHANGED && t->start > 0) {
		conflict(t);
	} else if (c->cause != STEP_STATUS_FAILED || c->outcome == ATTEMPT_RETRY) {
		restart(t);
	} else {
		t->error = c->error;
		on_error(t);
	}
}

/* ---- planning */

static void on_planned(struct group_txn *t, enum txn_need need);

static bool plan_slowly(struct slow_fill *fill, struct query_conn *c, const struct query_sink *sink)
{
	struct group_txn *t = CONTAINER_OF(fill, struct group_txn, fill);

	(void)sink;
	t->need = txn_plan(t, c, true);
	return true;
}

static void on_thread_done(struct slow_fill *fill)
{
	struct group_txn *t = CONTAINER_OF(fill, struct group_txn, fill);

	http_worker_post(t->call->worker->worker, &t->task);
}

static void on_task(struct http_task *task)
{
	struct group_txn *t = CONTAINER_OF(task, struct group_txn, task);

	if (t->fill.error.code != QUERY_OK)
		t->error = t->fill.error;
	if (t->need == TXN_NEEDS_TO_FAIL && t->refusal[0] != '\0' && clock_mono_ms() >= t->call->deadline_ms)
		proceed(t); /* reports why the earlier attempts have failed */
	else
		on_planned(t, t->need);
}

static void start_thread(struct group_txn *t)
{
	t->fill = (struct slow_fill){.request = t->request,
				     .deadline_ms = t->call->deadline_ms,
				     .read = plan_slowly,
				     .must_stay = true,
				     .done = on_thread_done};
	t->task.run = on_task;
	t->need = TXN_NEEDS_TO_FAIL;
	if (slow_pool_submit_fill(t->frontend->federated_pool, &t->fill) == DB_OK) {
		front_worker_arm_tick(t->call->worker);
		return;
	}
	query_error_set(&t->error, QUERY_OVERLOADED, "too many long queries are running; try again later");
	fail(t, GROUP_FAILED);
}

static void on_planned(struct group_txn *t, enum txn_need need)
{
	switch (need) {
	case TXN_NEEDS_NOTHING:
		t->is_planned = true;
		if (t->commits ? txn_start_deciding(t) : txn_start_opening(t))
			txn_run_round(t);
		else
			succeed(t);
		break;
	case TXN_NEEDS_OPEN:
		txn_start_opening(t);
		txn_run_round(t);
		break;
	case TXN_NEEDS_THREAD:
		start_thread(t);
		break;
	case TXN_NEEDS_TIME:
		pause_and_proceed(t);
		break;
	case TXN_NEEDS_CATALOG:
		abort_then(t, restart_with_new_catalog);
		break;
	case TXN_NEEDS_OTHER_NODE:
		query_error_set(&t->error, QUERY_NO_MASTER, "this cluster is no longer a partition of a group");
		fail(t, GROUP_NOT_MASTER);
		break;
	case TXN_NEEDS_CONFLICT:
		conflict(t);
		break;
	case TXN_NEEDS_TO_FAIL:
		on_error(t);
		break;
	}
}

static void proceed(struct group_txn *t)
{
	const struct group_call *call = t->call;

	if (t->first_error.code != QUERY_OK) {
		t->error = t->first_error;
		fail_request(t);
		return;
	}
	if (call->worker->stopping || atomic_load(&t->frontend->stopping)) {
		query_error_set(&t->error, QUERY_NO_MASTER, FRONT_STOPPING);
	} else if (call->cancelled != NULL && atomic_load(call->cancelled)) {
		query_error_set(&t->error, QUERY_TIMEOUT, TXN_CLIENT_LEFT);
	} else if (clock_mono_ms() >= call->deadline_ms) {
		query_error_set(&t->error, QUERY_TIMEOUT, "the time ran out, and the write was not executed%s%s",
				t->refusal[0] != '\0' ? ": " : "", t->refusal);
	} else if (t->tries > 0 && !is_master(t)) {
		query_error_set(&t->error, QUERY_NO_MASTER,
				"this node is not the master; the request was not executed");
	} else {
		on_planned(t, txn_plan(t, call->worker->conn, false));
		return;
	}
	fail(t, GROUP_FAILED);
}

/* ---- operations */

static void start(struct group_txn *t, struct group_call *call, const struct query_request *request)
{
	static const struct query_request no_request;

	t->call = call;
	t->request = request;
	t->start = t->count;
	t->tries = 0;
	t->refusal[0] = '\0';
	t->asker.request = request != NULL ? request : &no_request;
	t->asker.deadline_ms = call->deadline_ms;
	t->asker.cancelled = call->cancelled;
	rewind_call(t);
	proceed(t);
}

void group_txn_execute(struct group_txn *t, struct group_call *call, const struct query_request *request)
{
	start(t, call, request);
}

void group_txn_lock_all(struct group_txn *t, struct group_call *call)
{
	t->locks_all = true;
	start(t, call, NULL);
}

void group_txn_commit(struct group_txn *t, struct group_call *call, unsigned decider)
{
	t->commits = true;
	t->decider = decider;
	start(t, call, NULL);
}

void group_txn_write(struct group_txn *t, struct group_call *call, const struct query_request *request,
		     struct buf *response)
{
	t->commits = true;
	t->response = response;
	start(t, call, request);
}
