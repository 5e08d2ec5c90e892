/*
 * private_run.c - a dry run whose pages are kept for the writer (see writer_priv.h).
 *
 * The run claims each table when it first uses it. It holds those claims only if it stands for a time slice of the
 * writer thread, and only for that long. It never waits while it holds claims: if another run has the table, it stops
 * and gives up its own. master/writer/README.md has the reasons.
 */
#include "master/writer/writer_priv.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/sql/cursor.h"
#include "common/store/txn_gate.h"
#include "engine/locks/locked_rows.h"
#include "engine/query/feed/capture.h"
#include "engine/transaction/private.h"
#include "master/writer/private_result.h"
#include "master/writer/table_watch.h"

/* A run that finds a table changed starts again if it is young. An older one goes on, to find all its tables. */
#define RESTART_US   100000
#define RESTARTS_MAX 8

/* Other writes wait while an adopted index is logged, so a larger one is built in steps. The page cache holds 32 MB
 * more. */
#define INDEX_SPILLED_PAGES_MAX 8192

#define COMMIT_POLL_US 500
#define COMMIT_WAIT_US 1000000

struct private_run {
	struct dry_run_thread *thread;
	struct writer *writer;
	struct write_job *job;
	struct private_result *result;
	struct table_watch watch;
	uint64_t polled_ms;
	uint64_t restarts_until_us; /* of the thread's CPU time */
	unsigned excess_count;      /* of its memory meter, at the start */
	bool must_restart, must_wait;
};

/* ---- claims */

/* Mutex held. */
static void check_other_runs(struct private_run *run)
{
	struct table_claims *tables = &run->job->adoption.tables;

	run->must_wait |= tables->are_held && writer_find_conflicting_run(run->writer, run->job) != NULL;
	tables->are_held &= !run->must_wait;
}

static void claim_table(void *arg, uint64_t table, bool writes)
{
	struct private_run *run = arg;
	struct table_claims *tables = &run->job->adoption.tables;
	const bool is_young = thread_cpu_us() < run->restarts_until_us;

	pthread_mutex_lock(&run->writer->mutex);
	table_claims_add(tables, table, writes);
	check_other_runs(run);
	run->must_restart = tables->are_held && tables->is_outdated && (is_young || run->must_restart);
	pthread_mutex_unlock(&run->writer->mutex);
}

/* Jobs that the writer has executed before the claims must be in the snapshot. Mutex held. */
static void await_earlier_writes(struct writer *w)
{
	const uint64_t until_us = clock_mono_us() + COMMIT_WAIT_US, sealed_lsn = store_tip_lsn(w->options.store);

	while ((w->open || w->in_flight > 0 || writer_has(w, JOB_EXECUTING)) && w->committed_lsn <= sealed_lsn &&
	       !w->stopping && clock_mono_us() < until_us)
		clock_wait(&w->dry_runs.pause, &w->mutex, clock_mono_us() + COMMIT_POLL_US);
}

static void begin_claims(struct private_run *run)
{
	struct job_adoption *a = &run->job->adoption;

	pthread_mutex_lock(&run->writer->mutex);
	table_claims_restart(&a->tables);
	a->tables.are_held = a->hold_us > 0;
	check_other_runs(run);
	if (!run->must_wait)
		await_earlier_writes(run->writer);
	pthread_mutex_unlock(&run->writer->mutex);
}

/* As on the writer thread, a job that exceeds its time slice is preempted once it keeps somebody waiting. */
static void check_time_slice(struct private_run *run)
{
	struct dry_run_thread *t = run->thread;
	const struct job_adoption *a = &run->job->adoption;

	if (a->hold_us == 0 ||
	    !time_slice_is_over(a->hold_us, thread_cpu_us() - t->began_cpu_us, clock_mono_us() - a->began_us))
		return;
	pthread_mutex_lock(&run->writer->mutex);
	t->preempted |= writer_has(run->writer, JOB_AWAITS_TABLES) || writer_has(run->writer, JOB_AWAITS_LOCK);
	pthread_mutex_unlock(&run->writer->mutex);
}

/* The run of an index holds no tables. Once its own is written, it can only be refused. */
static bool leaves_index_to_steps(const struct private_run *run)
{
	const struct job_adoption *a = &run->job->adoption;

	if (!a->is_index || run->watch.db == NULL)
		return false;
	return a->tables.is_outdated ||
	       sql_status(run->watch.db, SQLITE_DBSTATUS_CACHE_SPILL) > INDEX_SPILLED_PAGES_MAX;
}

static bool must_stop(void *arg)
{
	struct private_run *run = arg;
	const uint64_t now_ms = clock_coarse_ms();

	if (now_ms != run->polled_ms && !guard_is_in_allocator()) {
		run->polled_ms = now_ms;
		table_watch_poll(&run->watch);
		check_time_slice(run);
		run->thread->preempted |= leaves_index_to_steps(run);
	}
	return run->must_restart || run->must_wait || dry_run_must_preempt(run->thread);
}

/* ---- a run on a new connection */

/* A web request first reads its session and its user. The writer checks such reads, so their tables need no claims. */
static enum query_code write_without_early_reads(struct private_run *run, struct query_conn *conn,
						 struct query_error *error)
{
	const struct write_job *job = run->job;
	struct txn_log *log;
	enum query_code code;

	if (job->stream == NULL || job->stream->start.state.txn != TXN_PRIVATE)
		return dry_run_write(conn, job, &run->result->answer, error);
	log = &job->stream->stream->log;
	log->deferred_count = run->result->unchecked_count = log->end.early_count;
	code = dry_run_write(conn, job, &run->result->answer, error);
	log->deferred_count = 0;
	return code;
}

static enum query_code write_with_claims(struct private_run *run, struct query_conn *conn, struct query_error *error)
{
	const struct write_job *job = run->job;
	const struct row_locker locker = {locked_rows_hook, job->locker, locked_rows_end_hook};
	struct claim_finder *finder = job_begin_claims(job, conn);
	enum query_code code;

	if (finder == NULL)
		return query_error_set_memory(error);
	conn->locker = job->locker != NULL ? &locker : NULL;
	code = write_without_early_reads(run, conn, error);
	conn->locker = NULL;
	claim_set_add_all(&run->result->written_rows, claim_finder_end_commit(finder));
	return code;
}

/* Claims need copies of the rows, and on the writer thread a job does not share its resources with another. What the
 * store refuses would fail a dry run too. */
static bool has_met_shortage(const struct private_run *run, struct query_conn *conn)
{
	struct errmsg why = {0};

	return memory_meter_excess_count() != run->excess_count ||
	       (run->job->adoption.hold_us > 0 && (conn == NULL || store_trial_error(conn->db, &why) != DB_OK));
}

static void leave_shortage_to_writer(struct private_run *run, struct query_conn *conn, struct query_error *error)
{
	if (error->code == QUERY_OK || error->code == QUERY_TIMEOUT || run->thread->preempted || run->must_restart ||
	    run->must_wait || !has_met_shortage(run, conn))
		return;
	errmsg_set(&run->result->why, DB_IO, "%s", error->message);
	run->result->outcome = ADOPTION_FAILED;
	run->result->is_partial = true;
	*error = (struct query_error){.statement = -1};
}

/* The job may repeat one that its snapshot lacks. The writer can tell that without running the SQL again. */
static void leave_error_to_writer(struct private_run *run, struct query_error *error)
{
	if (job_receipt_id(run->job) == NULL || !job_error_depends_on_data(error->code) ||
	    error->reason == QUERY_REASON_LOCKED)
		return;
	run->result->error = *error;
	*error = (struct query_error){.statement = -1};
}

static void collect(struct private_run *run, struct query_conn *conn)
{
	const uint64_t began_us = thread_cpu_us();

	run->result->outcome = private_result_collect(run->result, conn, run->job);
	run->thread->collect_us = thread_cpu_us() - began_us;
}

static void execute(struct private_run *run, struct query_conn *conn, struct query_error *error)
{
	const char *id = job_receipt_id(run->job);
	struct errmsg em = {0};

	if (id != NULL && !receipts_prove_unused(conn, id)) { /* The writer answers a repeated request at once. */
		run->result->outcome = ADOPTION_REPEATED;
		run->result->is_partial = true;
		return;
	}
	if (run->job->adoption.captures) {
		if (capture_start(conn, NULL, NULL, error) != QUERY_OK)
			return;
		capture_use_settings(conn, run->writer->options.feed, false);
	}
	conn->receipts.deferred = &run->result->receipt;
	group_set_hooks(conn, &run->writer->group_hooks);
	reserved_rowids_begin_private_run(conn, run->writer->options.rowids);
	adoption_track_reads(conn->db);
	if (query_batch_begin(conn, &em) != DB_OK) {
		query_error_set(error, QUERY_INTERNAL, "%s", em.text);
		return;
	}
	if (table_watch_begin(&run->watch, conn, error) != QUERY_OK)
		return;
	if (!job_needs_no_watch(run->job))
		table_watch_writes(&run->watch, conn);
	if (write_with_claims(run, conn, error) != QUERY_OK) {
		leave_error_to_writer(run, error);
		return;
	}
	table_watch_poll(&run->watch);
	if (leaves_index_to_steps(run))
		query_error_set(error, QUERY_TOO_LARGE, "the index must be built in steps");
	else if (!run->must_restart && !run->must_wait)
		collect(run, conn);
}

static void connect_and_execute(struct private_run *run, struct query_error *error)
{
	struct store *store = run->writer->options.store;
	struct query_conn *conn;

	txn_gate_enter(store); /* New statistics would change the schema. */
	run->watch = (struct table_watch){.on_use = claim_table, .arg = run};
	if ((conn = dry_run_connect(run->writer, must_stop, run, error)) != NULL)
		execute(run, conn, error);
	leave_shortage_to_writer(run, conn, error);
	query_conn_free(conn);
	table_watch_fini(&run->watch);
	txn_gate_leave(store);
}

/* ---- the COMMIT of a transaction, on the connection that has its writes */

static void commit_in_place(struct write_job *job, struct private_result *result)
{
	struct stream *s = job->stream->stream;
	struct pooled_conn *p = private_take_for_commit(s);

	result->outcome = ADOPTION_REPLAY;
	if (p == NULL)
		return;
	p->conn->receipts.deferred = &result->receipt;
	result->unchecked_count = p->unchecked_count;
	claim_set_clear(&job->claimant->locks);
	if (claimant_list_writes(job->claimant, s->log.end.has_schema_sql, &result->written_rows) &&
	    stream_run_commit_in_place(job->stream, p->conn))
		result->outcome = private_result_collect(result, p->conn, job);
	conn_pool_close(p);
}

/* ---- the whole */

static void run_once(struct private_run *run, struct query_error *error)
{
	*error = (struct query_error){.statement = -1};
	if ((run->result = calloc(1, sizeof(*run->result))) == NULL) {
		query_error_set_memory(error);
	} else if (run->job->adoption.mode == RUN_IN_PLACE) {
		commit_in_place(run->job, run->result);
	} else {
		begin_claims(run);
		if (!run->must_wait)
			connect_and_execute(run, error);
	}
	if (error->code == QUERY_OK && !run->must_restart && !run->must_wait)
		run->job->adoption.result = run->result;
	else
		private_result_free(run->result);
}

bool private_run_execute(struct dry_run_thread *t, struct write_job *job, struct query_error *error)
{
	for (unsigned restarts = 0;; restarts++) {
		struct private_run run = {.thread = t, .writer = t->writer, .job = job};

		run.excess_count = memory_meter_excess_count();
		t->began_cpu_us = thread_cpu_us();
		t->collect_us = 0;
		run.restarts_until_us = restarts < RESTARTS_MAX ? t->began_cpu_us + RESTART_US : 0;
		run_once(&run, error);
		if (!run.must_restart)
			return !run.must_wait;
	}
}
