/*
 * writer_txn.c - the writer's part in interactive transactions (write_lock.h, writer_priv.h).
 *
 * The requests of the lock's holder are jobs. They run in a batch of their own, which stays open between them. Unless
 * the lock is exclusive, that batch is rolled back when another write needs the connection, and the holder's next
 * request replays the transaction's log. A request inside the transaction gets its response at once. The last one is
 * sealed, and waits for the commit. Consecutive short transactions share one sync.
 *
 * Invariant: replayed after all sealed batches, the holder's log gives the results that the holder has seen. So each
 * batch of other jobs is checked before it is sealed. If it conflicts it is rolled back, and until the lock is released
 * each job is checked separately. A job that conflicts becomes JOB_BLOCKED.
 */
#include "master/writer/writer_priv.h"

#include <assert.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/transaction/turn.h"

#define EXPIRED                                                                                                        \
	"it kept others from writing for too long (query.turn_ms). A migration can ask for more time with "            \
	"PRAGMA grizzly_turn_ms = N, and CREATE INDEX outside a transaction builds the index online"

/* Mutex held, as for the next five. */
static struct lock_facts facts_of(const struct writer *w, uint64_t now_us)
{
	bool stops_all = w->txn.lock.is_exclusive || w->txn.is_running;

	return (struct lock_facts){.writes_wait = writer_has(w, JOB_BLOCKED) || writer_has(w, JOB_AWAITS_INDEX) ||
						  writer_has(w, JOB_INDEXING) || (stops_all && writer_has_ready(w)),
				   .transactions_wait = writer_has(w, JOB_AWAITS_LOCK),
				   .cluster_waits = w->draining || w->txn.own_write_waits,
				   .is_hurried = w->txn.is_hurried,
				   .lacks_quorum = writer_lacks_quorum(w, now_us / 1000)};
}

static enum lock_end check_lock(struct writer *w, uint64_t now_us)
{
	const struct lock_facts facts = facts_of(w, now_us);

	return write_lock_check(&w->txn.lock, &facts, now_us);
}

static bool may_grant(const struct writer *w, uint64_t now_us)
{
	const struct lock_facts facts = facts_of(w, now_us);

	return write_lock_may_grant(&w->txn.lock, &facts, now_us) && !writer_delays_lock(w);
}

bool writer_txn_is_due(struct writer *w, uint64_t now_us)
{
	return check_lock(w, now_us) != LOCK_KEPT || writer_has(w, JOB_HOLDS_LOCK) || may_grant(w, now_us);
}

bool writer_sync_is_due(const struct writer *w, uint64_t now_us)
{
	bool has_other_work = writer_has_ready(w) || writer_has(w, JOB_AWAITS_INDEX) || w->build != NULL;

	if (w->txn.lock.delayed_count == 0)
		return store_tip_lsn(w->options.store) > w->sealed_lsn;
	return now_us >= w->txn.lock.sync_due_us || has_other_work;
}

/* Takes the next job, and grants it the lock if it is the first of its transaction. NULL: there is none. */
static struct write_job *take_job(struct writer *w, uint64_t now_us)
{
	struct write_job *job = jobs_take(&w->jobs, JOB_HOLDS_LOCK, JOB_EXECUTING);

	if (job == NULL && may_grant(w, now_us)) {
		job = writer_start_next(w, JOB_AWAITS_LOCK, now_us);
		write_lock_grant(&w->txn.lock, job->lock_holder, now_us);
	}
	if (job != NULL && job->lock_holder == w->txn.lock.holder)
		write_lock_on_request(&w->txn.lock, now_us);
	return job;
}

/* ---- ends */

static void roll_back(struct writer *w)
{
	query_batch_rollback(w->conn);
	conn_state_reset(w->conn);
	w->txn.is_resumable = false;
	writer_set_open(w, false);
}

void writer_suspend_txn(struct writer *w)
{
	if (w->txn.is_resumable)
		roll_back(w);
}

static void release_lock(struct writer *w, enum lock_end why)
{
	struct writer_txn *t = &w->txn;

	if (why > LOCK_FAILED) {
		log_info("writer: an open transaction is undone why=%s", lock_end_name(why));
		rowid_holds_abandon(&t->log.rowids);
	}
	txn_log_clear(&t->log);
	t->checks_each = t->is_resumable = false;
	pthread_mutex_lock(&w->mutex);
	write_lock_release(&t->lock, why, clock_mono_us());
	jobs_requeue(&w->jobs, JOB_BLOCKED);
	t->own_write_waits = false;
	pthread_mutex_unlock(&w->mutex);
}

/* Ends a job whose transaction has lost the lock. */
static void refuse(struct writer *w, struct write_job *job)
{
	enum lock_end why = job->lock_holder == w->txn.lock.last_holder ? w->txn.lock.last_end : LOCK_EXPIRED;

	if (why == LOCK_NO_QUORUM)
		query_error_set(&job->error, QUERY_NO_QUORUM, "not enough replicas answer; the transaction was undone");
	else
		query_error_set(&job->error, QUERY_STREAM_EXPIRED, "the transaction was undone: %s",
				why == LOCK_GAVE_WAY ? "the master or the members of the cluster change" : EXPIRED);
	if (job->lock_holder == w->txn.lock.busy_holder)
		job->error.reason = QUERY_REASON_TOO_LONG;
	writer_fail(w, job);
}

/* The holder's request has failed as a whole, perhaps because it was stopped. */
static void fail(struct writer *w, struct write_job *job)
{
	enum lock_end why;

	job->error = job->stream->error;
	writer_use_stores_reason(w, &job->error);
	roll_back(w);
	pthread_mutex_lock(&w->mutex);
	why = w->stopping ? LOCK_GAVE_WAY : w->txn.stopped_by;
	pthread_mutex_unlock(&w->mutex);
	release_lock(w, why == LOCK_KEPT ? LOCK_FAILED : why);
	if (why == LOCK_KEPT)
		writer_fail(w, job);
	else
		refuse(w, job);
}

static bool begin_batch(struct writer *w, struct write_job *job)
{
	if (writer_begin_batch(w))
		return true;
	query_error_set(&job->stream->error, QUERY_INTERNAL, "cannot begin a transaction");
	fail(w, job);
	return false;
}

static void finish(struct writer *w, struct write_job *job, enum lock_need need)
{
	if (need != LOCK_NEEDS_COMMIT) {
		roll_back(w);
		if (!begin_batch(w, job))
			return;
	} else {
		writer_note_if_unclaimed(w, job);
	}
	conn_state_reset(w->conn);
	writer_move(w, job, JOB_EXECUTED);
	release_lock(w, need == LOCK_NEEDS_ROLLBACK ? LOCK_FAILED : LOCK_FINISHED);
	pthread_mutex_lock(&w->mutex);
	w->txn.delays_sync = write_lock_delays_sync(&w->txn.lock, writer_count(w, JOB_AWAITS_LOCK), clock_mono_us());
	pthread_mutex_unlock(&w->mutex);
	writer_commit_batch(w);
	w->txn.delays_sync = false;
}

/* ---- the holder's jobs */

/* A PRAGMA may change the holder's limit in the middle of a request. Mutex held. */
static void update_turn(struct writer *w)
{
	const struct write_job *job = w->jobs.in[JOB_EXECUTING].head;

	assert(job != NULL && job->lock_holder == w->txn.lock.holder);
	w->txn.lock.turn_us = stream_run_turn_ms(job->stream) * 1000;
}

static void respond_at_once(struct writer *w, struct write_job *job, bool is_exclusive)
{
	w->txn.is_resumable = true;
	if (w->conn->scope.depth == 0) /* Its steps were refused before the transaction was replayed. */
		roll_back(w);
	pthread_mutex_lock(&w->mutex);
	w->open = false; /* there is nothing to seal */
	update_turn(w);
	write_lock_on_response(&w->txn.lock, is_exclusive, clock_mono_us());
	job_end(&w->jobs, job, WRITE_DONE);
	writer_unlock(w);
}

static void run_job(struct writer *w, struct write_job *job)
{
	struct writer_txn *t = &w->txn;
	enum lock_need need;

	assert(job->lock_holder == t->lock.holder);
	t->stopped_by = LOCK_KEPT;
	writer_seal(w);
	if (!t->is_resumable && !begin_batch(w, job))
		return;
	t->is_running = true;
	need = stream_run_locked(job->stream, w->conn, &t->log, t->is_resumable);
	t->is_running = false;
	if (job->stream->next == PLACE_FAILED)
		fail(w, job);
	else if (need == LOCK_NEEDS_LOG || need == LOCK_NEEDS_CONNECTION)
		respond_at_once(w, job, need == LOCK_NEEDS_CONNECTION);
	else
		finish(w, job, need);
}

void writer_run_txn(struct writer *w)
{
	struct write_job *job;
	enum lock_end end;

	pthread_mutex_lock(&w->mutex);
	end = check_lock(w, clock_mono_us());
	job = end == LOCK_KEPT ? take_job(w, clock_mono_us()) : NULL;
	pthread_mutex_unlock(&w->mutex);
	if (end != LOCK_KEPT) {
		writer_suspend_txn(w);
		release_lock(w, end);
	} else if (job != NULL && job->lock_holder != w->txn.lock.holder) {
		refuse(w, job);
	} else if (job != NULL) {
		log_set_request_id(job->trace_id);
		run_job(w, job);
		log_set_request_id(NULL);
	}
}

bool writer_txn_must_stop(struct writer *w)
{
	pthread_mutex_lock(&w->mutex);
	update_turn(w);
	w->txn.stopped_by = w->stopping ? LOCK_GAVE_WAY : check_lock(w, clock_mono_us());
	pthread_mutex_unlock(&w->mutex);
	return w->txn.stopped_by != LOCK_KEPT;
}

/* ---- the jobs of others */

bool writer_batch_conflicts(struct writer *w, bool *batch_lost)
{
	const struct time_slice of_job = w->slice;
	bool holds;

	*batch_lost = false;
	if (w->txn.log.end.count > 0 && group_has_catalog(w->conn)) /* The holder could not go on in a partition. */
		return true;
	if (w->txn.log.end.count <= 1) /* BEGIN has no result */
		return false;
	w->slice = (struct time_slice){.allowed_us = SLICE_UNLIMITED};
	holds = txn_log_still_holds(&w->txn.log, w->txn.log.end.count, w->conn, batch_lost);
	w->slice = of_job;
	return !holds;
}

void writer_block(struct writer *w, struct write_job *job)
{
	pthread_mutex_lock(&w->mutex);
	assert(w->txn.lock.holder != 0); /* or nothing would unblock the job */
	job_move(&w->jobs, job, JOB_BLOCKED);
	w->txn.own_write_waits = w->txn.own_write_waits || job->trusted_sql != NULL;
	pthread_mutex_unlock(&w->mutex);
}

void writer_set_hurried(struct writer *w, bool is_hurried)
{
	pthread_mutex_lock(&w->mutex);
	w->txn.is_hurried = is_hurried;
	pthread_mutex_unlock(&w->mutex);
}

void writer_abandon_lock(struct writer *w, uint64_t holder)
{
	pthread_mutex_lock(&w->mutex);
	if (w->txn.lock.holder == holder) {
		w->txn.lock.is_abandoned = true;
		pthread_cond_signal(&w->work);
	}
	pthread_mutex_unlock(&w->mutex);
}
