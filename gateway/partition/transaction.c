/*
 * transaction.c - see transaction.h: runs an operation, by alternating planning and rounds of steps.
 *
 * The functions that continue an operation are called last, because the operation may end in them, and its caller may
 * then free the transaction. After a lost lock or a stale catalog the operation is planned again from its beginning.
 */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/query/generated_ids.h"
#include "common/rows/results.h"
#include "common/transaction/execution.h"
#include "federation/partition/rewrite_write.h"
#include "gateway/partition/send.h"
#include "gateway/partition/transaction_priv.h"

#define AFTERMATH_MS 2000 /* for `resolve` and `finish`, also beyond the operation's deadline */
#define PAUSE_MS_MAX 50

static void proceed(struct group_txn *t);
static void run_round(struct group_txn *t);

/* ---- attempts */

static void begin_attempt(struct group_txn *t)
{
	txn_commit_begin(&t->commit, clock_wall_us(), txn_random(t));
	t->locked = t->replayed = (struct partition_set){0};
	t->verified = 0;
	id_stock_free(&t->ids); /* their reservation may have been lost with the locks */
	txn_publish_id(t);
}

struct group_txn *group_txn_create(struct frontend *f, enum auth_role role, const struct catalog *catalog)
{
	struct group_txn *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return NULL;
	t->frontend = f;
	t->role = role;
	t->has_own_catalog = catalog != NULL;
	t->catalog = catalog != NULL ? catalog_ref(catalog) : NULL;
	t->asker = (struct remote_asker){.pool = f->options.pool, .access = f->options.access};
	remote_asker_init(&t->asker);
	sqlite3_randomness(sizeof(t->random), &t->random);
	begin_attempt(t);
	return t;
}

void group_txn_reopen(struct group_txn *t)
{
	t->commits = false;
	begin_attempt(t);
}

static void forget_catalog(struct group_txn *t)
{
	for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;)
		claim_fini(&t->claims[p]);
	t->parts = (struct partition_set){0};
	t->home = 0;
	id_stock_free(&t->ids);
	catalog_unref(t->catalog);
	t->catalog = NULL;
}

void group_txn_free(struct group_txn *t)
{
	if (t == NULL)
		return;
	txn_withdraw_id(t);
	group_txn_cut(t, 0);
	planner_free(t->fork);
	forget_catalog(t);
	remote_asker_fini(&t->asker);
	buf_fini(&t->results);
	buf_fini(&t->rows);
	free(t->entries);
	free(t->scratch);
	free(t);
}

const struct catalog *group_txn_catalog(const struct group_txn *t)
{
	return t->catalog;
}

void group_txn_put_remote(const struct group_txn *t, struct buf *out)
{
	remote_asker_put(&t->asker, out);
}

/* ---- sending */

static const char *request_id_of(const struct group_txn *t)
{
	return t->response != NULL ? t->request->request_id : NULL;
}

static enum query_code send_step(struct group_txn *t, struct step_sending *sending, struct step *step,
				 struct query_error *error)
{
	uint64_t now_us = clock_mono_us(), least_ms = now_us / 1000 + AFTERMATH_MS;

	step->request_id = step->kind != STEP_KIND_FINISH ? request_id_of(t) : NULL;
	if (step->request_id != NULL)
		query_request_fingerprint(t->request, step->fingerprint);
	sending->catalog = t->catalog;
	sending->step = step;
	sending->arg = t;
	sending->trace_id = t->request != NULL ? t->request->trace_id : NULL;
	sending->cancelled = step->kind <= STEP_KIND_DECIDE ? t->call->cancelled : NULL;
	if (sending->cancelled != NULL && atomic_load(sending->cancelled))
		return query_error_set(error, QUERY_TIMEOUT, TXN_CLIENT_LEFT);
	sending->deadline_ms = step->kind == STEP_KIND_FINISH ? least_ms : t->call->deadline_ms;
	if (step->kind == STEP_KIND_RESOLVE && sending->deadline_ms < least_ms)
		sending->deadline_ms = least_ms;
	if (step->kind == STEP_KIND_FINISH && step->commits && sending->done != NULL)
		sending->deadline_ms = t->call->deadline_ms > least_ms ? t->call->deadline_ms : least_ms;
	t->round_us = now_us;
	return step_send(sending, error);
}

/* Nobody waits for these. A partition that misses its `finish` asks the decider. */
static void finish_unseen(struct group_txn *t, struct front_worker *worker)
{
	struct step step = {0};
	struct query_error error;
	unsigned p;

	while ((p = txn_commit_next(&t->commit, &step)) != 0) {
		if (send_step(t, &(struct step_sending){.worker = worker, .partition = p}, &step, &error) != QUERY_OK)
			log_debug("a transaction was not finished in partition %u: %s", p, error.message);
		txn_commit_on_reply(&t->commit, p, &(struct step_reply){0});
	}
}

void group_txn_abort(struct group_txn *t, struct front_worker *worker)
{
	if (t != NULL && t->commit.outcome == ATTEMPT_OPEN) {
		txn_commit_abort(&t->commit);
		finish_unseen(t, worker);
	}
	group_txn_free(t);
}

static bool is_sql_error(const struct query_error *error)
{
	return execution_code_of(error->code) != NULL;
}

/* Any reply may carry the response from a receipt. */
static void note_reply(struct group_txn *t, unsigned partition, struct step_reply *reply)
{
	if (partition != t->catalog->self)
		remote_asker_count_step(&t->asker, t->catalog, partition, clock_mono_us() - t->round_us);
	if (reply->answer_len > 0 && t->response != NULL && !t->has_receipt) {
		buf_put(t->response, reply->answer, reply->answer_len);
		t->has_receipt = true;
		t->call->lsn = reply->lsn;
	}
}

static void on_reply(void *arg, unsigned partition, struct step_reply *reply)
{
	struct group_txn *t = arg;
	enum txn_round round = t->commit.phase;
	bool ran = round == ROUND_OPENING || (round == ROUND_PREPARING && partition != t->commit.decider);

	note_reply(t, partition, reply);
	if (round != ROUND_FINISHING && reply->status == STEP_STATUS_COMMITTED) {
		t->call->lsn = reply->lsn;
		t->lacks_results = !txn_take_reply(t, partition, reply);
	} else if ((ran || round == ROUND_DECIDING) && reply->status == STEP_STATUS_FAILED) {
		t->is_broken |= !reply->can_go_on;
		txn_take_reply(t, partition, reply);
	} else if (ran && reply->status == STEP_STATUS_OK) {
		if (!txn_take_reply(t, partition, reply) || t->results.failed)
			query_error_set(&reply->error, QUERY_INTERNAL, "the results of partition %u are lost",
					partition);
		else if (t->results.len > TXN_RESULTS_BYTES_MAX)
			query_error_set(&reply->error, QUERY_TOO_LARGE, TXN_TOO_LARGE);
		if (reply->error.code != QUERY_OK)
			reply->status = STEP_STATUS_FAILED;
	}
	txn_commit_on_reply(&t->commit, partition, reply);
	step_reply_fini(reply);
	run_round(t);
}

static enum query_code send_order(struct group_txn *t, unsigned partition, struct step *step, struct query_error *error)
{
	bool only_locks = t->commit.phase == ROUND_PREPARING && step->kind == STEP_KIND_OPEN;

	if (step->kind <= STEP_KIND_DECIDE && !txn_fill_step(t, partition, only_locks ? 0 : t->count, step))
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	if (step->kind == STEP_KIND_DECIDE && request_id_of(t) != NULL) {
		step->other_results = t->results.data;
		step->other_results_len = t->results.len;
	}
	return send_step(t, &(struct step_sending){.worker = t->call->worker, .partition = partition, .done = on_reply},
			 step, error);
}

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

static void report_failure(struct group_txn *t)
{
	if (t->has_receipt)
		end_call(t, GROUP_DONE);
	else
		end_call(t, t->end == GROUP_FAILED && !is_sql_error(&t->error) && !is_master(t) ? GROUP_NOT_MASTER
												: t->end);
}

static void on_lookup(void *arg, unsigned partition, struct step_reply *reply)
{
	struct group_txn *t = arg;

	note_reply(t, partition, reply);
	if (reply->status == STEP_STATUS_FAILED && is_sql_error(&reply->error)) {
		t->error = reply->error;
		t->error.outcome_unknown = false;
	} else if (reply->status == STEP_STATUS_FAILED && is_sql_error(&t->error)) {
		const struct query_error own = t->error;

		query_error_set(&t->error, reply->error.code,
				"the request fails now (%s), but its request_id could not be looked up: %s",
				own.message, reply->error.message);
	}
	step_reply_fini(reply);
	if (--t->lookups == 0)
		report_failure(t);
}

/* The request may fail just because it was executed before. Its receipt is then in a partition that takes part; which
 * those are is known only if all statements were planned. */
static void look_for_receipt(struct group_txn *t)
{
	struct partition_set where = {0};
	struct query_error error;

	if (request_id_of(t) != NULL && t->catalog != NULL && !t->has_receipt && t->end == GROUP_FAILED &&
	    !t->error.outcome_unknown && t->error.code != QUERY_TIMEOUT && t->role >= query_text_role(t->request))
		where = t->is_planned ? t->parts : t->catalog->members;
	if (t->commit.cause == STEP_STATUS_FAILED && t->commit.culprit != 0 && !is_sql_error(&t->commit.error))
		partition_set_remove(&where, t->commit.culprit);
	for (unsigned p = 0; (p = partition_set_next(where, p)) != 0;) {
		struct step_sending sending = {.worker = t->call->worker, .partition = p, .done = on_lookup};

		if (send_step(t, &sending, &(struct step){.kind = STEP_KIND_RESOLVE}, &error) == QUERY_OK)
			t->lookups++;
		else
			t->error = error;
	}
	if (t->lookups == 0)
		report_failure(t);
}

static void abort_then(struct group_txn *t, void (*then)(struct group_txn *t))
{
	if (t->commit.outcome != ATTEMPT_OPEN) {
		then(t);
		return;
	}
	t->then = then;
	txn_commit_abort(&t->commit);
	run_round(t);
}

/* Ends the transaction with t->error. */
static void fail(struct group_txn *t, enum group_end end)
{
	t->end = end;
	t->error.outcome_unknown = t->commit.outcome == ATTEMPT_UNKNOWN;
	abort_then(t, look_for_receipt);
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
	begin_attempt(t);
	rewind_call(t);
	pause_and_proceed(t);
}

static void restart_with_new_catalog(struct group_txn *t)
{
	if (t->start > 0 || t->has_own_catalog) {
		conflict(t);
		return;
	}
	forget_catalog(t);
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
		begin_attempt(t);
	txn_commit_open(&t->commit, pending);
	run_round(t);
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

static void on_round_end(struct group_txn *t)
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

static void run_round(struct group_txn *t)
{
	for (;;) {
		struct step_reply unsent = {.status = STEP_STATUS_FAILED};
		struct step step = {0};
		unsigned p;

		/* After DDL the client's next request must find the new schema in every partition. */
		if (t->commit.outcome == ATTEMPT_COMMITTED && !t->has_ddl && !t->has_own_catalog)
			finish_unseen(t, t->call->worker);
		p = txn_commit_next(&t->commit, &step);
		if (p == 0)
			break;
		if (send_order(t, p, &step, &unsent.error) != QUERY_OK)
			txn_commit_on_reply(&t->commit, p, &unsent);
	}
	if (txn_commit_is_idle(&t->commit))
		on_round_end(t);
}

/* Returns false if every partition has its locks and has run its statements. */
static bool start_opening(struct group_txn *t)
{
	struct partition_set pending = txn_pending(t, txn_any_partition(t));

	for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;)
		if (!partition_set_has(t->locked, p))
			partition_set_add(&pending, p);
	txn_commit_open(&t->commit, pending);
	return !txn_commit_is_idle(&t->commit);
}

/* A repeat of the request must have the same decider, which keeps the receipt. */
static bool start_deciding(struct group_txn *t)
{
	unsigned decider = t->decider != 0 ? t->decider : t->home;

	if (t->count == 0 && partition_set_count(t->parts) == 0)
		return false;
	if (decider == 0)
		decider = request_id_of(t) != NULL ? generated_id_partition(t->catalog, request_id_of(t))
						   : txn_any_partition(t);
	txn_pending(t, decider);
	partition_set_add(&t->parts, decider);
	txn_commit_decide(&t->commit, t->parts, decider);
	return true;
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
		if (t->commits ? start_deciding(t) : start_opening(t))
			run_round(t);
		else
			succeed(t);
		break;
	case TXN_NEEDS_OPEN:
		start_opening(t);
		run_round(t);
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
