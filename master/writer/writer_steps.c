/*
 * writer_steps.c - the writer's part in transactions over several partitions (partition/participant/steps.h,
 * writer_priv.h).
 *
 * A job that meets a locked key becomes JOB_AWAITS_KEYS, and runs again when that key's holder ends. These jobs are
 * listed from the oldest. A new transaction does not take a key that an older one of them wants, because a job with
 * many keys would otherwise never find all of them free.
 */
#include "master/writer/writer_priv.h"

#include <sys/param.h>

#include "common/base/clock.h"
#include "common/partition/key_waits.h"
#include "common/partition/lock_wait.h"
#include "common/partition/overdue.h"
#include "common/sql/table.h"
#include "engine/locks/locked_rows.h"
#include "engine/query/partition_rules/group.h"
#include "partition/participant/steps.h"

/* A waiting job keeps new transactions from its keys until the holder that it waits for is this old. So it keeps its
 * place in a queue that moves, but does not block others behind a transaction in doubt. */
#define HOLD_BACK_MS 1000

/* NOWAIT waits so long for a key, because commits over several partitions also lock keys for a moment. */
#define NOWAIT_MS 50

#define OVERDUE_MS 50 /* how often a holder is noted as overdue */

/* A request without a claim may touch anything. */
static const struct partition_claim *claim_of(const struct write_job *job)
{
	static const struct partition_claim all = {.all = true};

	if (job->locks_partition)
		return &all;
	return job->step != NULL ? &job->step->claim : job->request->claim != NULL ? job->request->claim : &all;
}

static bool take_prepared(void *found, const struct lock_holder *holder)
{
	if (holder->prepared != 0)
		*(struct lock_holder *)found = *holder;
	return holder->prepared == 0;
}

bool writer_has_transactions(struct writer *w, bool only_prepared)
{
	const struct partition_claim all = {.all = true};
	const struct catalog *catalog;
	struct query_error error;
	struct lock_holder holder = {0};
	bool found = false;
	int rc;

	if (group_catalog(w->conn, &catalog, &error) != QUERY_OK)
		return true;
	if (catalog == NULL)
		return false;
	rc = only_prepared ? locks_each_conflict(group_locks(w->conn), &all, take_prepared, &holder)
			   : locks_find_conflict(group_locks(w->conn), &all, NULL, &holder, &found);
	return rc != SQLITE_OK || found || (only_prepared && holder.prepared != 0);
}

static bool is_wanted(struct writer *w, const struct write_job *job)
{
	const struct write_job *other;
	const uint64_t waits_us = MAX(w->index_waits_us, w->statistics.holds_back_us);
	bool found = waits_us != 0 && w->slice.began_us < waits_us + HOLD_BACK_MS * 1000;

	pthread_mutex_lock(&w->mutex);
	for (other = w->jobs.in[JOB_AWAITS_KEYS].head; other != NULL && !found; other = other->next) {
		if (job_waits_since_us(other) >= job_waits_since_us(job))
			break;
		/* The other job may be waiting for this transaction, through locks in another partition. */
		if (job->step->flags & STEP_FLAG_KEEPS_LOCKS && !claim_of(other)->all)
			continue;
		found =
		    w->slice.began_us / 1000 < other->holds_back_ms && claims_conflict(claim_of(other), claim_of(job));
	}
	pthread_mutex_unlock(&w->mutex);
	return found;
}

static void wake(struct writer *w, const uint64_t *holder)
{
	pthread_mutex_lock(&w->mutex);
	jobs_wake(&w->jobs, holder);
	pthread_mutex_unlock(&w->mutex);
}

static enum query_code list_waits(struct writer *w, struct write_job *job)
{
	struct buf waits = {0};

	pthread_mutex_lock(&w->mutex);
	for (const struct write_job *other = w->jobs.in[JOB_AWAITS_KEYS].head; other != NULL; other = other->next)
		if (other->step != NULL && other->blocker != 0)
			key_waits_put(&waits, other->step, other->blocker);
	pthread_mutex_unlock(&w->mutex);
	step_reply_encode_head(&job->answer, &(struct step_reply){.answer = waits.data, .answer_len = waits.len});
	job->answer.failed |= waits.failed;
	job->keeps_nothing = true;
	buf_fini(&waits);
	return job->answer.failed ? query_error_set(&job->error, QUERY_INTERNAL, "out of memory") : QUERY_OK;
}

enum query_code writer_execute_step(struct writer *w, struct write_job *job, bool *batch_lost)
{
	struct step_run run = {.conn = w->conn,
			       .locks = group_locks(w->conn),
			       .step = job->step,
			       .query = job->request,
			       .deadline_ms = job->deadline_ms,
			       .wall_us = clock_wall_us(),
			       .is_wanted = is_wanted(w, job),
			       .out = &job->answer,
			       .changes = &w->changes,
			       .rowids = job->rowids,
			       .watched_end = job->watched_end,
			       .lsn = w->open_lsn};
	const struct sql_work before = w->conn->work;
	enum query_code code;

	*batch_lost = false;
	if (job->step->kind == STEP_KIND_RUN && job->step->run_op == RUN_WAITS)
		return list_waits(w, job);
	if (job->step->kind == STEP_KIND_FINISH)
		store_lift_limit(w->options.store, true);
	code = steps_execute(&run, &job->error, batch_lost);
	if (job->request->activity != NULL)
		job->request->activity->step_work = sql_work_since(w->conn->work, before);
	job->clock = run.clock;
	job->locks_partition = run.locks_partition;
	job->keeps_nothing = job->step->kind == STEP_KIND_OPEN && !run.has_stored;
	w->lockers_total += run.has_released;
	w->lock_waits_total += job->step->kind == STEP_KIND_OPEN && run.has_stored && job->recheck_ms != 0;
	if (job->step->kind == STEP_KIND_RESOLVE && run.has_stored) /* The aborted transaction may itself be waiting. */
		wake(w, NULL);
	else if (run.has_released)
		wake(w, &job->step->id.random);
	return code;
}

/* No claim names the generated ids that are keys. */
void writer_note_change(struct writer *w, const struct write_job *job, uint64_t key_count)
{
	struct generated_ids *ids = &w->conn->ids;
	const struct partition_claim generated = {1, .all = ids->key_count > key_count + 1, .keys = &ids->last_key,
						  .count = ids->key_count > key_count};

	claim_note_change(&w->changes, job->request->claim, w->open_lsn);
	claim_note_change(&w->changes, &generated, w->open_lsn);
}

/* ---- waiting */

static bool is_nowait(const struct write_job *job)
{
	return job->step != NULL ? job->step->is_nowait : locked_text_has_nowait(job->request);
}

/* 0: it waits until its deadline. */
static uint64_t busy_timeout_of(const struct write_job *job)
{
	if (is_nowait(job))
		return NOWAIT_MS;
	return job->step != NULL && job->step->kind == STEP_KIND_OPEN && job->step->query == NULL ? job->step->stamp
												  : 0;
}

static void explain_busy(struct write_job *job)
{
	if (is_nowait(job))
		locked_rows_explain_nowait(&job->error, "another transaction has locked the key of these rows");
	else
		lock_wait_time_out(&job->error, 0);
}

/* A `prepare` that locks the partition need not wait for the open transactions of other keys. */
static int find_blocker(struct writer *w, const struct write_job *job, struct lock_holder *holder, bool *is_held)
{
	struct locks *locks = group_locks(w->conn);
	int rc;

	if (!job->locks_partition)
		return locks_find_conflict(locks, claim_of(job), job->step != NULL ? &job->step->id : NULL, holder,
					   is_held);
	rc = locks_each_conflict(locks, claim_of(job), take_prepared, holder);
	*is_held = holder->prepared != 0;
	return rc;
}

bool writer_await_keys(struct writer *w, struct write_job *job)
{
	struct lock_holder holder = {0};
	uint64_t now_ms = clock_mono_ms(), held_ms = 0, left_ms = 0, turn_ms = w->options.lock_wait_ms;
	uint64_t behind_ms = 0, busy_ms; /* how long it has waited for this holder, and may */
	bool is_held;
	int rc = find_blocker(w, job, &holder, &is_held);

	if (rc != SQLITE_OK) {
		conn_error(w->conn, rc, &job->error);
		return false;
	}
	if (is_held) { /* even an idle holder may keep the job waiting for query.turn_ms */
		held_ms = (clock_wall_us() - holder.began_us) / 1000;
		behind_ms = MIN(now_ms - job_waits_since_us(job) / 1000, held_ms);
		left_ms = turn_ms - MIN(turn_ms, behind_ms);
		left_ms = holder.prepared != 0 ? UINT32_MAX : left_ms;
	}
	if (is_held && holder.prepared == 0 && (busy_ms = busy_timeout_of(job)) != 0) {
		if (behind_ms >= busy_ms) {
			explain_busy(job);
			return false;
		}
		left_ms = MIN(left_ms, busy_ms - behind_ms);
	}
	if (is_held && left_ms == 0 && w->options.overdue != NULL) {
		overdue_note(w->options.overdue, holder.id.random);
		left_ms = OVERDUE_MS;
	}
	job->blocker = is_held ? holder.id.random : 0;
	job->decider = is_held && holder.prepared != 0 ? holder.decider : 0;
	job->recheck_ms = now_ms + left_ms;
	job->holds_back_ms = now_ms + HOLD_BACK_MS - MIN(HOLD_BACK_MS, held_ms);
	writer_move(w, job, JOB_AWAITS_KEYS);
	return true;
}

/* ---- sealing */

static int store_marks(struct writer *w)
{
	struct partition_set found = {0}, verified = {0};
	struct mark newest[PARTITIONS_MAX + 1] = {0}, mark;
	int rc = SQLITE_OK;
	unsigned p;

	if (!sql_table_exists(w->conn->db, "main", "_grizzly_marks"))
		return SQLITE_OK;
	for (const struct write_job *job = w->jobs.in[JOB_EXECUTED].head; job != NULL; job = job->next) {
		struct rd marks = job->step != NULL && job->error.code == QUERY_OK ? job->step->marks : (struct rd){0};

		while ((p = mark_read(&marks, &mark)) != 0) {
			mark_raise(&newest[p], mark);
			partition_set_add(&found, p);
			if (step_is_repair(job->step))
				partition_set_add(&verified, p);
		}
	}
	for (p = 0; rc == SQLITE_OK && (p = partition_set_next(found, p)) != 0;)
		rc = locks_raise_mark(group_locks(w->conn), p, newest[p], partition_set_has(verified, p));
	return rc;
}

enum db_err writer_store_clock(struct writer *w, struct errmsg *em)
{
	struct write_job *first = w->jobs.in[JOB_EXECUTED].head, *job;
	enum db_err err = DB_OK;
	uint64_t clock = 0;
	bool has_marks = false;
	int rc;

	for (job = first; job != NULL; job = job->next) {
		clock = MAX(clock, job->clock.at_least);
		has_marks |= job->step != NULL && job->step->marks.left > 0;
	}
	if (clock == 0 && !has_marks)
		return DB_OK;
	authorizer_enter(&w->conn->authorizer, AUTHORIZER_TRUSTED);
	rc = has_marks ? store_marks(w) : SQLITE_OK;
	if (rc == SQLITE_OK && clock != 0)
		rc = locks_raise_clock(group_locks(w->conn), clock);
	for (job = first; job != NULL && rc == SQLITE_OK; job = job->next) {
		if (job->clock.is_stamp)
			step_reply_set_stamp(&job->answer, clock);
		if (job->clock.is_outcome && job->clock.at_least != clock)
			rc = locks_correct_stamp(group_locks(w->conn), job->step->id, clock);
	}
	w->conn->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK) {
		err = conn_db_error(w->conn, rc, em, "cannot raise the partition's clock");
		query_batch_rollback(w->conn);
	}
	return err;
}
