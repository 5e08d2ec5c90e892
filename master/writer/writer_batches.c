/* writer_batches.c - ends jobs when their batch is committed, or when their time is up (see writer_priv.h). */
#include "master/writer/writer_priv.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/timings.h"

/* Replicas that accept the log more slowly than this count as lost. */
#define REPLICA_BYTES_PER_MS 4000

void writer_unlock(struct writer *w)
{
	struct write_job *ended = jobs_take_ended(&w->jobs);

	pthread_mutex_unlock(&w->mutex);
	for (struct write_job *job = ended; job != NULL; job = job->next)
		if (job->heir != NULL)
			writer_keep_claims(w, job);
	jobs_deliver(ended);
}

/* ---- deadlines */

bool writer_lacks_quorum(const struct writer *w, uint64_t now_ms)
{
	return !STAILQ_EMPTY(&w->batches) && now_ms >= STAILQ_FIRST(&w->batches)->overdue_ms;
}

void writer_sweep(struct writer *w)
{
	const uint64_t now_us = clock_mono_us(), now_ms = now_us / 1000;
	bool sync_is_late, has_woken;

	writer_check_claim_waits(w);
	pthread_mutex_lock(&w->mutex);
	has_woken = writer_has(w, JOB_AWAITS_TABLES); /* Their holder may expire. */
	if (!writer_lacks_quorum(w, now_ms))
		jobs_lock_out(&w->jobs, &w->txn.lock, now_us);
	jobs_expire(&w->jobs, now_ms, w->options.commit_timeout_ms, writer_lacks_quorum(w, now_ms));
	for (enum job_state state = JOB_QUEUED; state < JOB_STATE_COUNT; state++)
		if (writer_has(w, state))
			thread_note_work(&w->timeout_thread);
	has_woken |= jobs_wake_due(&w->jobs, now_ms);
	sync_is_late = w->txn.lock.delayed_count > 0 && now_ms * 1000 > w->txn.lock.sync_due_us;
	writer_unlock(w);
	if (has_woken)
		pthread_cond_signal(&w->work);
	if (sync_is_late) /* the writer thread is in a long statement of the next holder */
		writer_start_sync(w);
}

/* ---- committing */

/* Adds a committed batch to the timings, and frees it. */
static void finish_batch(struct writer *w, struct batch *batch)
{
	struct timings *timings = w->options.timings;

	if (timings != NULL && batch->job_count > 0) {
		timings_add_many(timings, TIMING_WRITE_QUORUM, clock_mono_us() - batch->sealed_us, batch->job_count);
		histogram_add(&timings->batch_requests, &histogram_count, batch->job_count, 1);
	}
	free(batch);
}

void writer_on_committed(struct writer *w, uint64_t lsn)
{
	struct batches done = STAILQ_HEAD_INITIALIZER(done);
	struct write_job *ended;
	struct batch *batch;
	unsigned job_count = 0;

	pthread_mutex_lock(&w->mutex);
	if (lsn > w->committed_lsn)
		w->committed_lsn = lsn;
	while ((batch = STAILQ_FIRST(&w->batches)) != NULL && batch->lsn <= w->committed_lsn) {
		STAILQ_REMOVE_HEAD(&w->batches, entry);
		STAILQ_INSERT_TAIL(&done, batch, entry);
		w->in_flight--;
		job_count += batch->job_count;
	}
	if (job_count > 0) { /* a step of an index build has no jobs */
		w->expected_jobs = job_count + writer_count(w, JOB_QUEUED) + writer_count(w, JOB_EXECUTED);
		w->history.committed_us = clock_mono_us();
	}
	jobs_commit(&w->jobs, w->committed_lsn);
	assert(w->in_flight > 0 || !writer_has(w, JOB_SEALED));
	ended = jobs_take_ended(&w->jobs);
	pthread_mutex_unlock(&w->mutex);
	/* Signal after unlocking, here and elsewhere: otherwise the thread wakes only to wait for the mutex. */
	if (!STAILQ_EMPTY(&done))
		pthread_cond_signal(&w->work);
	while ((batch = STAILQ_FIRST(&done)) != NULL) {
		STAILQ_REMOVE_HEAD(&done, entry);
		claims_heirs_release(batch->heirs);
		finish_batch(w, batch);
	}
	jobs_deliver(ended);
}

void writer_start_sync(struct writer *w)
{
	uint64_t lsn = store_tip_lsn(w->options.store);
	bool more;

	pthread_mutex_lock(&w->mutex);
	w->txn.lock.delayed_count = 0;
	more = lsn > w->sealed_lsn;
	if (more)
		w->sealed_lsn = lsn;
	pthread_mutex_unlock(&w->mutex);
	if (more)
		pthread_cond_signal(&w->sealed);
	w->options.on_sealed(w->options.arg);
}

void writer_enqueue_batch(struct writer *w, struct batch *batch)
{
	batch->lsn = store_tip_lsn(w->options.store);
	batch->sealed_us = clock_mono_us();
	batch->overdue_ms = batch->sealed_us / 1000 + w->options.commit_timeout_ms +
			    store_unseen_log_bytes(w->options.store) / REPLICA_BYTES_PER_MS;
	batch->job_count = writer_count(w, JOB_EXECUTED);
	if (batch->lsn == w->open_lsn && batch->job_count > 0 && w->jobs.in[JOB_EXECUTED].tail->trusted_sql == NULL)
		w->txn.written_us = clock_wall_us();
	pthread_mutex_lock(&w->mutex);
	jobs_seal(&w->jobs, batch->lsn, batch->overdue_ms);
	w->open = false;
	w->batches_total++;
	w->jobs_total += batch->job_count;
	if (batch->lsn <= w->committed_lsn) { /* it has changed nothing, and has seen only committed data */
		jobs_commit(&w->jobs, batch->lsn);
		finish_batch(w, batch);
	} else {
		STAILQ_INSERT_TAIL(&w->batches, batch, entry);
		w->in_flight++;
	}
	writer_unlock(w);
	if (!w->txn.delays_sync)
		writer_start_sync(w);
}
