/* writer.c - see writer.h: the threads, and the life of a writer (writer_priv.h has its parts). */
#include "master/writer/writer_priv.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/integer.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "engine/query/partition_rules/group.h"
#include "engine/rows/grizzly_rows.h"

#define BATCH_JOBS_MAX 512
/* A batch waits for the jobs it expects as long as they keep coming: until none came for GAP_US, at most PATIENCE_US.
 */
#define GAP_US      1000
#define PATIENCE_US 3000
#define EARLY_JOBS  16 /* so many are executed while the batch still waits for more */
#define SWEEP_MS    20 /* how often waiting jobs are checked against their deadlines */
#define IDLE_SWEEP_MS 1000

/* Tests set this variable to the percentage of short writes that the writer treats as long. */
#define FORCE_VARIABLE "GRIZZLY_TEST_LONG_WRITES"
/* With this one, no index is built or dropped privately. */
#define STEPS_VARIABLE "GRIZZLY_TEST_INDEX_STEPS"

/* ---- the threads */

/* When queued jobs run, even if more are expected. */
static uint64_t due_us(const struct writer *w)
{
	return MIN(w->last_queued_us + GAP_US, w->first_queued_us + PATIENCE_US);
}

static bool expects_more(const struct writer *w, uint64_t now_us)
{
	return writer_count(w, JOB_QUEUED) + writer_count(w, JOB_EXECUTED) < w->expected_jobs && now_us < due_us(w);
}

/* True if a long job is next: it is due, or no other job waits. Mutex held, as below. */
static bool is_long_next(const struct writer *w, uint64_t now_us)
{
	return writer_has(w, JOB_MEASURED) && (!writer_has(w, JOB_QUEUED) || now_us >= w->history.next_long_us);
}

/* Whether jobs may be executed. Without a pipeline they may not while a batch is under way. */
static bool may_execute(const struct writer *w)
{
	return !w->draining && w->txn.lock.holder == 0 && writer_count(w, JOB_EXECUTED) < BATCH_JOBS_MAX &&
	       (w->options.pipeline_depth > 0 || w->in_flight == 0);
}

/* An `open` step that does more than lock seldom needs a commit that it could share. */
static bool is_urgent(const struct write_job *job)
{
	const struct step *step = job->step;

	return job->retry != RETRY_NONE || job->alone ||
	       (step != NULL && step->kind == STEP_KIND_OPEN && (step->statement_count > 0 || step->query != NULL));
}

/* Whether to execute jobs now: some wait, and no more are expected, or they are enough to be worth a wake-up. */
static bool may_run(const struct writer *w, uint64_t now_us)
{
	if (!may_execute(w) || !writer_has_ready(w))
		return false;
	return is_long_next(w, now_us) || !expects_more(w, now_us) || writer_count(w, JOB_QUEUED) >= EARLY_JOBS ||
	       is_urgent(w->jobs.in[JOB_QUEUED].head);
}

static bool is_pipeline_full(const struct writer *w)
{
	return w->in_flight > 0 && w->in_flight >= w->options.pipeline_depth;
}

static bool must_seal(const struct writer *w, uint64_t now_us)
{
	return w->open && w->options.batch_us != 0 && now_us >= w->opened_us + w->options.batch_us &&
	       !is_pipeline_full(w);
}

/* A batch goes out beside another one only when it is worth a batch's costs. */
static bool may_seal(const struct writer *w)
{
	if (!w->open || (w->runs_early && !w->draining))
		return false;
	if (is_pipeline_full(w))
		return false;
	return w->in_flight == 0 || w->draining ||
	       writer_count(w, JOB_EXECUTED) * 2 >= STAILQ_FIRST(&w->batches)->job_count;
}

/* The open transaction waits for a quorum that is gone: undo it, so that its jobs can be told that nothing happened. */
static void abandon_open(struct writer *w)
{
	query_batch_rollback(w->conn);
	writer_fail_batch(w, QUERY_NO_QUORUM, "not enough replicas answer; the write was not executed");
}

/* When the node's own background work is due: a JOB_PATIENT, pruning, or statistics. Never while a client holds the
 * write lock. */
static uint64_t background_due_us(const struct writer *w, uint64_t now_us)
{
	if (w->draining || w->txn.lock.holder != 0 || is_pipeline_full(w))
		return UINT64_MAX;
	return writer_has(w, JOB_PATIENT) ? 0 : MIN(writer_feed_due_us(w, now_us), writer_statistics_due_us(w));
}

/* Uses a separate batch, so that another job's failure cannot move a JOB_PATIENT to the ordinary queue. */
static void run_background(struct writer *w)
{
	struct write_job *job;

	writer_seal(w);
	job = writer_take(w, JOB_PATIENT, JOB_EXECUTING);
	if (job != NULL)
		writer_run_job(w, job);
	else
		writer_maintain_feed(w);
	writer_seal(w);
}

/* Sleeps until something may be due; the mutex is released meanwhile. */
static void wait_for_work(struct writer *w, uint64_t now_us)
{
	uint64_t index_us = writer_index_due_us(w, now_us), background_us = background_due_us(w, now_us);

	if (w->txn.lock.delayed_count > 0)
		clock_wait(&w->work, &w->mutex, w->txn.lock.sync_due_us);
	else if (w->runs_early || (writer_has(w, JOB_QUEUED) && may_execute(w)))
		clock_wait(&w->work, &w->mutex, due_us(w));
	else if (writer_has(w, JOB_AWAITS_LOCK) && w->txn.lock.next_us > now_us)
		clock_wait(&w->work, &w->mutex, w->txn.lock.next_us);
	else if (index_us < now_us + SWEEP_MS * 1000u)
		clock_wait(&w->work, &w->mutex, index_us);
	else if (w->open || writer_has_ready(w) || w->build != NULL || writer_has(w, JOB_AWAITS_INDEX) ||
		 w->txn.lock.holder != 0 || writer_has(w, JOB_AWAITS_LOCK) || w->reindex.due_us != UINT64_MAX)
		clock_wait(&w->work, &w->mutex, now_us + SWEEP_MS * 1000u);
	else if (background_us != UINT64_MAX)
		clock_wait(&w->work, &w->mutex, background_us);
	else
		pthread_cond_wait(&w->work, &w->mutex);
}

/* Runs waiting jobs in the open transaction, until that must be sealed. Called and left with the mutex held. */
static void run_queue(struct writer *w)
{
	struct write_job *job;

	while (!w->stopping && !w->draining && writer_count(w, JOB_EXECUTED) < BATCH_JOBS_MAX && writer_has_ready(w)) {
		const uint64_t now_us = clock_mono_us();

		if (must_seal(w, now_us))
			break;
		job = writer_start_next(w, is_long_next(w, now_us) ? JOB_MEASURED : JOB_QUEUED, now_us);
		pthread_mutex_unlock(&w->mutex);
		work_pulse_begin(&w->pulse);
		log_set_request_id(job->trace_id);
		writer_run_job(w, job);
		log_set_request_id(NULL);
		work_pulse_end(&w->pulse);
		pthread_mutex_lock(&w->mutex);
	}
}

/* Called and left with the mutex held. */
static void work_unlocked(struct writer *w, void (*work)(struct writer *w))
{
	w->is_working = true;
	pthread_mutex_unlock(&w->mutex);
	work_pulse_begin(&w->pulse);
	work(w);
	work_pulse_end(&w->pulse);
	pthread_mutex_lock(&w->mutex);
	w->is_working = false;
}

static void run_writer(void *arg)
{
	struct writer *w = arg;
	uint64_t now_us;

	memory_meter_favor();
	writer_find_left_index(w);
	pthread_mutex_lock(&w->mutex);
	while (!w->stopping) {
		assert(!writer_has(w, JOB_EXECUTING) && (w->open || !writer_has(w, JOB_EXECUTED)));
		now_us = clock_mono_us();
		w->runs_early = w->runs_early && w->open && expects_more(w, now_us);
		if (writer_sync_is_due(w, now_us)) {
			work_unlocked(w, writer_start_sync);
		} else if (w->open && writer_lacks_quorum(w, now_us / 1000)) {
			work_unlocked(w, abandon_open);
		} else if (must_seal(w, now_us)) {
			work_unlocked(w, writer_seal);
		} else if (w->reindex.due_us <= now_us && !w->draining && w->txn.lock.holder == 0) {
			work_unlocked(w, writer_reindex);
		} else if (background_due_us(w, now_us) <= now_us) {
			work_unlocked(w, writer_statistics_due_us(w) <= now_us ? writer_run_statistics : run_background);
		} else if (writer_index_due_us(w, now_us) <= now_us) {
			work_unlocked(w, writer_run_index);
		} else if (writer_txn_is_due(w, now_us)) {
			if (w->txn.lock.holder == 0)
				run_queue(w); /* single writes run between two holders of the lock */
			work_unlocked(w, writer_run_txn);
		} else if (may_run(w, now_us)) {
			w->runs_early = writer_count(w, JOB_QUEUED) >= EARLY_JOBS;
			run_queue(w);
		} else if (may_seal(w)) {
			work_unlocked(w, writer_seal);
		} else {
			wait_for_work(w, now_us);
		}
	}
	pthread_mutex_unlock(&w->mutex);
	sqlite3_db_release_memory(w->db);
	memory_trim(); /* No other thread can shrink this one's heap. */
}

static void run_sync(void *arg)
{
	struct writer *w = arg;
	struct errmsg em = {0};
	uint64_t durable_lsn = 0;

	pthread_mutex_lock(&w->mutex);
	while (!w->stopping) {
		if (w->sealed_lsn <= durable_lsn) {
			pthread_cond_wait(&w->sealed, &w->mutex);
			continue;
		}
		pthread_mutex_unlock(&w->mutex);
		if (store_sync(w->options.store, &durable_lsn, &em) != DB_OK) {
			w->options.on_failed(w->options.arg, em.text);
			return;
		}
		w->options.on_durable(w->options.arg, durable_lsn);
		pthread_mutex_lock(&w->mutex);
	}
	pthread_mutex_unlock(&w->mutex);
}

/* Time-outs need their own thread, because the other two block while the disk hangs. */
static void run_timeouts(void *arg)
{
	struct writer *w = arg;

	do
		writer_sweep(w);
	while (thread_poll(&w->timeout_thread, SWEEP_MS, IDLE_SWEEP_MS));
}

/* ---- life */

/* True: the writer thread must be woken. Mutex held. */
static bool enqueue(struct writer *w, struct write_job *job)
{
	thread_note_work(&w->timeout_thread);
	if (job->lock_holder != 0) {
		job->has_lock |=
		    write_lock_confirm_guess(&w->txn.lock, job->lock_holder, job->is_guess, job->submitted_us);
		w->lockers_total += !job->has_lock;
		w->lock_waits_total += !job->has_lock && w->txn.lock.holder != 0;
		job_move(&w->jobs, job, job->has_lock ? JOB_HOLDS_LOCK : JOB_AWAITS_LOCK);
		return job->has_lock || writer_count(w, JOB_AWAITS_LOCK) == 1;
	}
	if (job->is_patient) {
		job_move(&w->jobs, job, JOB_PATIENT);
		return true;
	}
	job_move(&w->jobs, job, JOB_QUEUED);
	w->last_queued_us = job->submitted_us;
	/* The jobs that the batch expects may be those of the waiting clients. */
	if (job->blocks_others || (job->step != NULL && step_is_urgent(job->step))) {
		w->expected_jobs = 0;
		return true;
	}
	if (writer_count(w, JOB_QUEUED) == 1 && !w->runs_early) {
		w->first_queued_us = job->submitted_us; /* the first one sets the clock for the rest */
		return true;
	}
	return writer_count(w, JOB_QUEUED) == EARLY_JOBS ||
	       writer_count(w, JOB_QUEUED) + writer_count(w, JOB_EXECUTED) == w->expected_jobs;
}

enum db_err writer_submit(struct writer *w, struct write_job *job)
{
	enum db_err err = DB_OK;
	uint64_t now_us = clock_mono_us();
	bool wake;

	assert(job->state == JOB_IDLE && job->record_lsn == 0 && job->dry_runs == 0);
	job->submitted_us = now_us;
	if (job->lock_holder == 0) /* The holder of the write lock gets no time slice. */
		job->sql_hash = job_hash_sql(job, now_us < w->forms_until_us);
	job->in_one_piece = job->stream != NULL || job->step != NULL;
	job->has_tried_removal = job->has_tried_private_run = false;
	pthread_mutex_lock(&w->mutex);
	if (w->stopping)
		err = DB_CLOSED;
	else if (!writer_admits(w, job))
		err = DB_BUSY;
	job->is_blocked = err == DB_BUSY && job->is_of_stream && writer_is_lock_in_way(w, job);
	wake = err == DB_OK && enqueue(w, job);
	pthread_mutex_unlock(&w->mutex);
	if (wake)
		pthread_cond_signal(&w->work);
	return err;
}

void writer_set_draining(struct writer *w, bool draining)
{
	pthread_mutex_lock(&w->mutex);
	w->draining = draining;
	pthread_cond_signal(&w->work);
	pthread_mutex_unlock(&w->mutex);
}

bool writer_is_drained(struct writer *w)
{
	bool drained;

	pthread_mutex_lock(&w->mutex);
	/* An executing job may not have begun its batch yet, and one that runs alone never does. */
	drained = w->draining && w->txn.lock.holder == 0 && !w->open && !writer_has(w, JOB_EXECUTING) &&
		  !writer_has(w, JOB_EXECUTED) && !w->is_working && w->in_flight == 0;
	pthread_mutex_unlock(&w->mutex);
	return drained;
}

enum writer_knowledge writer_find(struct writer *w, const char *request_id)
{
	enum writer_knowledge found = WRITER_UNKNOWN;

	pthread_mutex_lock(&w->mutex);
	if (jobs_have_id(&w->jobs, request_id))
		found = WRITER_PENDING;
	else if (w->jobs.unknown_lsn > w->committed_lsn)
		found = WRITER_UNSURE;
	pthread_mutex_unlock(&w->mutex);
	return found;
}

uint64_t writer_stuck_ms(struct writer *w)
{
	return work_pulse_stuck_ms(&w->pulse, clock_mono_ms());
}

void writer_get_counters(struct writer *w, struct writer_counters *out)
{
	pthread_mutex_lock(&w->mutex);
	out->batches_total = w->batches_total;
	out->jobs_total = w->jobs_total;
	out->queue_length = writer_waiting_count(w);
	memcpy(out->lock_ends_total, w->txn.lock.ends_total, sizeof(out->lock_ends_total));
	out->lock_total_us = w->txn.lock.held_total_us;
	out->dry_runs_total = w->dry_runs_total;
	for (int i = 0; i < ADOPTION_OUTCOME_COUNT; i++)
		out->adoptions_total[i] = w->adoptions_total[i];
	out->lockers_total = w->lockers_total;
	out->lock_waits_total = w->lock_waits_total;
	out->table_waiters = writer_count(w, JOB_AWAITS_TABLES);
	out->key_waiters = writer_count(w, JOB_AWAITS_KEYS);
	out->lock_waiters = writer_count(w, JOB_AWAITS_LOCK) + (w->txn.lock.holder != 0 ? writer_count(w, JOB_QUEUED) : 0);
	pthread_mutex_unlock(&w->mutex);
}

enum db_err writer_start(struct writer *w, struct errmsg *em)
{
	enum db_err err = thread_start(&w->writer_thread, "writer", 0, run_writer, w, em);

	if (err == DB_OK)
		err = thread_start(&w->sync_thread, "wal-sync", 0, run_sync, w, em);
	return err == DB_OK ? thread_start(&w->timeout_thread, "write-timeouts", 0, run_timeouts, w, em) : err;
}

static uint64_t open_lsn(void *arg)
{
	const struct writer *w = arg;

	return w->open_lsn;
}

enum db_err writer_connect(const struct writer *w, struct query_conn **out, sqlite3 *db,
			   struct query_conn_options options, struct errmsg *em)
{
	enum db_err err;

	options.node_id = w->options.node_id;
	options.extensions = w->options.extensions;
	options.receipts = w->options.receipts;
	options.event_bytes_max = store_transaction_bytes_max(w->options.store);
	err = query_conn_create(out, db, &options, em);
	if (err == DB_OK && grizzly_rows_register(db) != SQLITE_OK) /* a query_conn keeps none of the modules before */
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	return err;
}

enum db_err writer_create(struct writer **out, const struct writer_options *options, struct errmsg *em)
{
	struct writer *w = calloc(1, sizeof(*w));
	const struct query_conn_options conn_options = {.rowids = options->rowids,
							.yields = writer_must_preempt,
							.yields_arg = w,
							.next_lsn = open_lsn,
							.next_lsn_arg = w};
	enum db_err err;

	*out = NULL;
	if (w == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	w->options = *options;
	for (unsigned i = 0; i < DRY_RUN_THREADS; i++)
		w->dry_runs.threads[i].writer = w;
	pthread_cond_init(&w->dry_runs.work, NULL);
	pthread_cond_init(&w->dry_runs.pause, NULL);
	w->dry_runs.is_forced = getenv(FORCE_VARIABLE) != NULL;
	w->dry_runs.skips_indexes = getenv(STEPS_VARIABLE) != NULL;
	w->dry_runs.forced_percent = integer_or_zero(getenv(FORCE_VARIABLE), 100);
	if (options->group != NULL)
		w->group_hooks = *options->group;
	w->sealed_lsn = options->first_lsn;
	claim_note_change(&w->changes, NULL, store_tip_lsn(options->store));
	w->feed.is_current = options->feed == NULL;
	w->txn.written_us = MIN(store_changed_us(options->store), clock_wall_us()); /* The hosts' clocks differ. */
	w->txn.lock.wanted_max_us = options->lock_wanted_max_ms * 1000;
	STAILQ_INIT(&w->batches);
	work_pulse_init(&w->pulse);
	pthread_mutex_init(&w->mutex, NULL);
	pthread_cond_init(&w->work, NULL);
	pthread_cond_init(&w->sealed, NULL);
	err = store_open_writer(options->store, &w->db, em);
	if (err == DB_OK)
		err = writer_connect(w, &w->conn, w->db, conn_options, em);
	if (err == DB_OK)
		group_set_hooks(w->conn, &w->group_hooks);
	if (err != DB_OK) {
		writer_stop(w);
		writer_free(w);
		return err;
	}
	w->txn.delays_sync = true; /* until writer_start(), because the record cannot be replicated yet */
	writer_take_over(w);
	w->txn.delays_sync = false;
	*out = w;
	return DB_OK;
}

uint64_t writer_ready_lsn(const struct writer *w)
{
	return w->feed.ready_lsn;
}

void writer_stop(struct writer *w)
{
	struct batches in_doubt = STAILQ_HEAD_INITIALIZER(in_doubt);
	struct batch *batch;

	pthread_mutex_lock(&w->mutex);
	w->stopping = true;
	pthread_cond_broadcast(&w->work);
	pthread_cond_broadcast(&w->sealed);
	pthread_mutex_unlock(&w->mutex);
	thread_stop(&w->timeout_thread);
	if (w->writer_thread.started)
		sqlite3_interrupt(w->db);
	thread_join(&w->writer_thread);
	thread_join(&w->sync_thread);
	dry_runs_stop(w);
	if (w->open)
		query_batch_rollback(w->conn);
	writer_undo_txn(w);
	index_build_free(w->build);
	pthread_mutex_lock(&w->mutex);
	w->open = false;
	w->build = NULL;
	STAILQ_CONCAT(&in_doubt, &w->batches);
	w->in_flight = 0;
	jobs_abort(&w->jobs);
	writer_unlock(w);
	while ((batch = STAILQ_FIRST(&in_doubt)) != NULL) {
		STAILQ_REMOVE_HEAD(&in_doubt, entry);
		claims_heirs_release(batch->heirs);
		free(batch);
	}
}

void writer_free(struct writer *w)
{
	if (w == NULL)
		return;
	assert(w->stopping && !writer_has(w, JOB_QUEUED) && w->in_flight == 0);
	pthread_cond_destroy(&w->dry_runs.work);
	pthread_cond_destroy(&w->dry_runs.pause);
	query_conn_free(w->conn);
	sqlite3_free(w->statistics.table);
	pthread_cond_destroy(&w->work);
	pthread_cond_destroy(&w->sealed);
	pthread_mutex_destroy(&w->mutex);
	work_pulse_fini(&w->pulse);
	free(w);
}
