/*
 * writer_priv.h - the writer's struct, shared by its files.
 *
 * writer.c has the threads and chooses what to do next. writer_run.c executes jobs, writer_batches.c commits them,
 * writer_index.c builds indexes, writer_txn.c runs interactive transactions, writer_feed.c keeps the change feed, and
 * writer_steps.c runs the steps of transactions over several partitions. writer_admission.c refuses jobs in overload,
 * and writer_claims.c makes them wait for parallel transactions. writer_private.c decides which jobs run privately,
 * writer_adoption.c commits the pages of those runs, and writer_tables.c makes other jobs wait for their tables.
 *
 * The mutex guards the jobs and the counters; SQL, sealing, syncing and done() run without it. Only the writer thread
 * moves jobs to or from JOB_EXECUTED, so it may read that list without the mutex.
 */
#ifndef GRIZZLY_MASTER_WRITER_WRITER_PRIV_H
#define GRIZZLY_MASTER_WRITER_WRITER_PRIV_H

#include <pthread.h>
#include <sys/queue.h>

#include "common/base/pulse.h"
#include "common/base/thread.h"
#include "engine/query/exec.h"
#include "engine/query/partition_rules/group.h"
#include "engine/transaction/stream.h"
#include "master/index/index_build.h"
#include "master/writer/private_start.h"
#include "master/writer/time_slice.h"
#include "master/writer/writer.h"

/* A sealed batch that waits for its commit. */
struct batch {
	STAILQ_ENTRY(batch) entry;
	uint64_t lsn;
	uint64_t sealed_us;
	uint64_t overdue_ms;       /* the time from which its quorum counts as lost */
	unsigned job_count;        /* when it was sealed */
	struct claims_heir *heirs; /* of its jobs that have timed out */
};
STAILQ_HEAD(batches, batch);

/* The time slice of the executing job. */
struct time_slice {
	uint64_t allowed_us; /* CPU time while others wait */
	uint64_t began_us, began_cpu_us;
	bool preempted;
	bool may_yield;        /* instead of waiting for the disk */
	uint32_t yielded_pgno; /* the page for which it has yielded; 0: it has not */
	bool is_load;          /* has no dry run, so it is preempted only when the writer stops */
	uint64_t window_us;    /* if others wait within this time, the job uses its slice in a private run */
	bool has_given_way;    /* that has happened */
	bool is_forced;        /* in tests: it is preempted after LONG_WRITE_US even if nobody waits */
	bool is_index;         /* is preempted even if nobody waits, and continues as a concurrent build */
};

/* Interactive transactions (writer_txn.c). */
struct writer_txn {
	struct write_lock lock; /* only the writer thread changes its holder */
	bool is_hurried;

	/* Writer thread only. */
	uint64_t written_us; /* the wall clock when a client's write was last sealed; at first, any write */
	uint64_t locked_lsn; /* the lock is not granted until this record is committed; see finish() */
	/* Of the holder's row locks, once its client may replay them. */
	struct lock_receipt receipt;
	struct claims *claims;
	bool is_running;     /* the executing job is the holder's */
	bool is_resumable;   /* the holder's transaction is still open on the connection */
	bool delays_sync;    /* the batch that is being sealed is not synced at once */
	enum lock_end stopped_by;
};

/* The change feed (writer_feed.c). */
struct writer_feed {
	bool is_current;                 /* capturing is on or off as the tables say; until then no job is executed */
	bool is_group;                   /* the feed is part of the group's */
	bool is_signed;                  /* _grizzly_feed has this term */
	uint64_t ready_lsn;              /* see writer_ready_lsn() */
	uint64_t retry_us;               /* when to repeat a failed attempt to resume or to prune; 0: none has failed */
	bool has_backlog;                /* rows may be waiting to be pruned */
	uint64_t pruned_us;              /* when a batch without jobs last pruned */
	struct feed_retention retention; /* the settings at that time */
	uint64_t added_bytes;            /* for feed_pruning_budget() */
};

/* The rebuild of stale indexes (writer_reindex.c). */
struct writer_reindex {
	uint64_t due_us;            /* when to call writer_reindex(); UINT64_MAX: never */
	struct query_error failure; /* of the last REINDEX, whose index is verified next */
	bool is_done;
};

/* The automatic ANALYZE (writer_statistics.c). */
struct writer_statistics {
	bool is_in_round;
	bool is_complete;       /* after this round, only a job starts another */
	bool has_settled;       /* this round has paused before its first table */
	uint64_t jobs_total;    /* when the last round began */
	uint64_t due_us;        /* of the next step */
	char *table;            /* the last one that this round has checked, or NULL */
	bool is_due;            /* that table needs new statistics; without a table, all must be removed */
	uint64_t waits_us;      /* since when it waits for transactions; 0: it does not */
	uint64_t holds_back_us; /* since when new transactions of a group wait for it; 0: they do not */
	struct statistics_policy policy;
};

#define DRY_RUN_THREADS 2 /* each may need as much memory and scratch space as the writer */

struct dry_run_thread {
	struct writer *writer;
	struct thread thread;
	/* Of the running job; only this thread and its helper use them. */
	struct write_job *job;
	uint64_t began_cpu_us, allowed_us;
	uint64_t collect_us; /* CPU time for checking the pages */
	bool has_tables;
	bool preempted;
};

struct dry_runs {
	struct dry_run_thread threads[DRY_RUN_THREADS];
	pthread_cond_t work;
	pthread_cond_t pause; /* is never signalled */
	bool skips_indexes;   /* only tests set this: writer_index.c */
	bool is_forced;       /* only tests set these two: writer_private.c */
	uint64_t forced_percent;
	unsigned force_seed;
	atomic_bool others_wait; /* a job is JOB_AWAITS_DRY_RUN, or was until it timed out; read without the mutex */
	atomic_bool stopping;    /* likewise */
};

struct writer {
	struct writer_options options;
	sqlite3 *db; /* belongs to conn; for sqlite3_interrupt() */
	struct query_conn *conn;
	struct group_hooks group_hooks;
	struct dry_runs dry_runs;
	struct thread writer_thread, sync_thread, timeout_thread;
	struct work_pulse pulse; /* detects a stall of the writer thread */

	/* Writer thread only. */
	struct time_slice slice;
	const struct query_request *stand_in; /* if set, it runs instead of the job's request */
	uint64_t open_lsn;                    /* the LSN that the open batch's record will have */
	uint64_t opened_us;                   /* when that batch began */
	struct writer_feed feed;
	struct writer_reindex reindex;
	struct writer_statistics statistics;
	uint64_t index_waits_us, index_due_us; /* since when, and until when, a built index waits for transactions */
	struct claim_changes changes;

	pthread_mutex_t mutex; /* guards everything below */
	pthread_cond_t work;   /* wakes the writer thread */
	pthread_cond_t sealed; /* wakes the sync thread */
	struct jobs jobs;
	struct {
		struct backlog queue, dry_runs;
	} backlogs; /* writer_admission.c */
	struct slice_history history;
	_Atomic uint64_t forms_until_us; /* while it knows long writes, jobs are hashed by form; needs no mutex */
	struct writer_txn txn;
	struct index_build *build; /* NULL: none; only the writer thread sets and uses it */
	struct batches batches;    /* sealed and not committed, in LSN order */
	unsigned in_flight;        /* their number */
	uint64_t sealed_lsn;
	uint64_t committed_lsn;
	bool open;       /* a batch has begun and is not sealed */
	bool is_working; /* the writer thread may append a record without a job, as in a step of an index build */
	bool draining;
	bool stopping;
	uint64_t batches_total, jobs_total, dry_runs_total;
	_Atomic uint64_t lockers_total, lock_waits_total;
	_Atomic uint64_t adoptions_total[ADOPTION_OUTCOME_COUNT];
	/* The likely size of the next batch: the jobs just committed, whose clients will write again, and those that
	 * wait already. A short wait for them pays, because a batch costs a sync and a dozen wake-ups on three nodes.
	 * With one client it is 1, and nothing ever waits. */
	unsigned expected_jobs;
	bool runs_early;          /* the open batch has some of the expected jobs, and waits for the others */
	uint64_t first_queued_us; /* when the queue last became non-empty */
	uint64_t last_queued_us;
};

/* Mutex held, as for the next three. */
static inline unsigned writer_count(const struct writer *w, enum job_state state)
{
	return w->jobs.in[state].count;
}

static inline bool writer_has(const struct writer *w, enum job_state state)
{
	return writer_count(w, state) > 0;
}

/* True if a job waits for nothing but the writer thread and a batch. */
static inline bool writer_has_ready(const struct writer *w)
{
	return writer_has(w, JOB_QUEUED) || writer_has(w, JOB_MEASURED);
}

static inline bool writer_is_lock_in_way(const struct writer *w, const struct write_job *job)
{
	return job->lock_holder != 0 || w->txn.lock.holder != 0;
}

/* writer.c. Takes db, and adds the options that the writer and its dry runs share. Free *out after an error too. */
enum db_err writer_connect(const struct writer *w, struct query_conn **out, sqlite3 *db,
			   struct query_conn_options options, struct errmsg *em);

/* writer_admission.c; mutex held */

unsigned writer_waiting_count(const struct writer *w);
bool writer_admits(const struct writer *w, const struct write_job *job); /* a new job */
bool writer_admits_dry_run(const struct writer *w, const struct write_job *job);
/* Ends a long job with OVERLOADED if its wait has left it too little time for needed_us. False: it may start. */
bool writer_shed_if_late(struct writer *w, struct write_job *job, uint64_t needed_us);
/* Moves the first job of JOB_QUEUED or JOB_MEASURED to JOB_EXECUTING, and notes that queue's speed. */
struct write_job *writer_start_next(struct writer *w, enum job_state from, uint64_t now_us);

/* dry_run.c */

/* Moves job to JOB_AWAITS_DRY_RUN. False: too many jobs wait, or no thread can start. Mutex held. */
bool dry_runs_add(struct writer *w, struct write_job *job);
bool dry_runs_have_idle_thread(const struct writer *w); /* Mutex held. */
/* Ends the threads. Their jobs return to JOB_AWAITS_DRY_RUN. Mutex not held. */
void dry_runs_stop(struct writer *w);

/* These three are shared with private_run.c. NULL: error is set. */
struct query_conn *dry_run_connect(const struct writer *w, bool (*yields)(void *arg), void *arg,
				   struct query_error *error);
enum query_code dry_run_write(struct query_conn *conn, const struct write_job *job, struct buf *answer,
			      struct query_error *error);
bool dry_run_must_preempt(void *thread);

/* private_run.c */

/* Sets job->adoption.result or the error. False: it sets neither, because another run has one of the job's tables. */
bool private_run_execute(struct dry_run_thread *t, struct write_job *job, struct query_error *error);

/* writer_private.c; on the writer thread */

enum adoption_outcome writer_find_obstacle(const struct writer *w, const struct write_job *job);
void writer_count_obstacle(struct writer *w, struct write_job *job); /* if a long job may not run privately */
/* Whether the job, whose slice is set, runs privately instead. If not, it may get a window for that. Mutex held. */
bool writer_starts_privately(struct writer *w, struct write_job *job, bool others_wait, uint64_t now_us);
/* Whether a private run stands for a time slice, during which nobody could get the write lock. Mutex held. */
bool writer_delays_lock(const struct writer *w);
void writer_plan_private_run(struct writer *w, struct write_job *job); /* before its dry run */

/* writer_adoption.c; on the writer thread */

/* Counts and logs the outcome of a long write. detail may be NULL. */
void writer_count_adoption(struct writer *w, enum adoption_outcome outcome, const char *detail);
/* Commits job->adoption.result, or moves the job to a state in which it waits. */
void writer_adopt(struct writer *w, struct write_job *job);

/* writer_tables.c */

/* These three take the mutex. */
bool writer_has_table_claims(struct writer *w);
const struct write_job *writer_find_table_holder(struct writer *w, const struct claim_set *written); /* or NULL */
void writer_note_written_tables(struct writer *w, const struct claim_set *written);
/* These two need it. The holder may be NULL, or have ended since it was found; the job is then queued. */
const struct write_job *writer_find_conflicting_run(struct writer *w, const struct write_job *job);
void writer_await_tables(struct writer *w, struct write_job *job, const struct write_job *holder);
/* The same for the executing job, whose claims must outlast the wait. Mutex not held. */
void writer_yield_to_run(struct writer *w, struct write_job *job, const struct write_job *holder);

/* writer_batches.c */

/* Releases the mutex, then calls done() of the jobs that have ended under it. */
void writer_unlock(struct writer *w);
/* True if the oldest batch has waited too long for its quorum. Mutex held. */
bool writer_lacks_quorum(const struct writer *w, uint64_t now_ms);
/* Ends the waiting jobs whose time is up, and starts a delayed sync that is late. */
void writer_sweep(struct writer *w);
/* The open batch is in the log: its jobs now wait for the commit. Takes batch, which is all zero. */
void writer_enqueue_batch(struct writer *w, struct batch *batch);
/* Has all sealed records synced and sent to the replicas. Writer thread or time-out thread. */
void writer_start_sync(struct writer *w);

/* writer_run.c; on the writer thread */

/* These three take the mutex. */
void writer_set_open(struct writer *w, bool is_open);
struct write_job *writer_take(struct writer *w, enum job_state from, enum job_state to);
void writer_move(struct writer *w, struct write_job *job, enum job_state to);
/* Ends the executing job, which has its error and has changed nothing. */
void writer_fail(struct writer *w, struct write_job *job);
/* Ends the jobs of the open batch, which has been rolled back. */
void writer_fail_batch(struct writer *w, enum query_code code, const char *message);
bool writer_begin_batch(struct writer *w);
bool writer_use_stores_reason(struct writer *w, struct query_error *error); /* as job_use_stores_reason() */
void writer_commit_batch(struct writer *w);
void writer_seal(struct writer *w); /* commits the open batch, if there is one */
/* Sends a long job, which was undone, to its dry run or to a concurrent index build. */
void writer_defer(struct writer *w, struct write_job *job);
/* Executes a job in the open batch, or in a new one. */
void writer_run_in_batch(struct writer *w, struct write_job *job);
/* Executes a job from the queue, and seals before and after it if it needs a batch of its own. */
void writer_run_job(struct writer *w, struct write_job *job);
bool writer_must_preempt(void *arg); /* for query_conn_options.yields */

/* writer_index.c; on the writer thread */

/* True if job seems to create or drop an index, which can be done concurrently. */
bool writer_is_index(const struct write_job *job);
/* True if job gets no time slice, because it drops an index that may be large, or its private run was refused. */
bool writer_goes_to_index_queue(const struct writer *w, const struct write_job *job);
/* When writer_run_index() has something to do; UINT64_MAX: not until something else happens. Mutex held. */
uint64_t writer_index_due_us(const struct writer *w, uint64_t now_us);
void writer_run_index(struct writer *w);
/* Starts to remove an unfinished index that an earlier master has left. */
void writer_find_left_index(struct writer *w);
/* Restarts the build for a VACUUM or a load, which change rowids and pages. */
void writer_restart_index(struct writer *w);

/* writer_reindex.c; on the writer thread */

/* Checks what earlier masters have left, and resumes the feed. Call it before the thread starts. */
void writer_take_over(struct writer *w);
/* Executes a job with a wrong_index. */
enum query_code writer_mark_index(struct writer *w, struct write_job *job, bool *batch_lost);
/* Rebuilds one stale index. */
void writer_reindex(struct writer *w);

/* writer_statistics.c; on the writer thread */

/* When to call writer_run_statistics(); UINT64_MAX: not before the next job. */
uint64_t writer_statistics_due_us(const struct writer *w);
void writer_run_statistics(struct writer *w);

/* writer_feed.c; on the writer thread */

typedef enum query_code work_fn(struct writer *w, struct query_error *error);
/* Calls work in a transaction without jobs, and queues the log record, if there is one, for sync and replication. */
enum query_code writer_run_batch(struct writer *w, work_fn *work, struct query_error *error);
/* The last record that may have pages. The first record of a term has none. */
struct wal_pos writer_last_write(struct wal *wal);
/* Switches capturing on if the feed is on, and stores the term. False: that has failed, and no write may run. */
bool writer_resume_feed(struct writer *w);
/* Stores the term, the cluster and the LSN in _grizzly_feed. Call it in a batch with the node's own writes, which make
 * no events, so that positions stay valid after a restore to that batch's LSN. */
enum query_code writer_sign_feed(struct writer *w, struct query_error *error);
/* Executes START FEED or STOP FEED in a transaction of its own. */
enum query_code writer_switch_feed(struct writer *w, struct write_job *job);
enum query_code writer_append_feed(struct writer *w, struct write_job *job, bool *batch_lost);
/* Stops capturing for the load of a SQLite file, whose rows make no events. */
void writer_prepare_load(struct writer *w, struct query_load *load);
/* Returns when to call writer_maintain_feed(), or to ask again; UINT64_MAX: never. */
uint64_t writer_feed_due_us(const struct writer *w, uint64_t now_us);
/* Resumes the feed or prunes it, in a batch without jobs. */
void writer_maintain_feed(struct writer *w);

/* writer_steps.c; on the writer thread */

enum query_code writer_execute_step(struct writer *w, struct write_job *job, bool *batch_lost);
/* True if a transaction of the group has locks in this partition, or if that cannot be read. */
bool writer_has_transactions(struct writer *w, bool only_prepared);
/* Notes the keys of an executed job that is no step. key_count: that of the generated ids when it began. */
void writer_note_change(struct writer *w, const struct write_job *job, uint64_t key_count);
/* Makes the executing job, which has failed with QUERY_REASON_LOCKED, wait. False: it has another error now. */
bool writer_await_keys(struct writer *w, struct write_job *job);
/* Stores the clock that the open batch's steps need, and puts it into their replies. An error rolls the batch back. */
enum db_err writer_store_clock(struct writer *w, struct errmsg *em);

/* writer_txn.c; on the writer thread */

/* True if writer_run_txn() has something to do. Mutex held. */
bool writer_txn_is_due(struct writer *w, uint64_t now_us);
/* Releases the write lock, or executes one job that needs it. */
void writer_run_txn(struct writer *w);
/* Rolls back the holder's transaction if it is open on the connection. */
void writer_undo_txn(struct writer *w);
/* True if a delayed sync must start now. Mutex held. */
bool writer_sync_is_due(const struct writer *w, uint64_t now_us);
/* True if the holder's running statement must be interrupted. */
bool writer_txn_must_stop(struct writer *w);

/* ---- writer_claims.c */

/* The claimant of a client's job, even if it need not claim its writes. NULL: it has none. */
struct claimant *job_claimant(const struct write_job *job);
void writer_require_claims(const struct writer *w, struct write_job *job); /* sets job->claimant to that */
/* Those who wait for the job's claims do not pass it after query.turn_ms, unless it is only counted. */
void job_extend_turn(struct write_job *job);
/* Whether it is a long write that needs neither row claims nor table claims. It then claims everything. */
bool job_needs_no_watch(const struct write_job *job);
/* Begins to collect the claims of the job's writes. NULL: it needs none, or memory is short. */
struct claim_finder *job_begin_claims(const struct write_job *job, struct query_conn *conn);
/* Outdates the snapshots at READ COMMITTED if a client's job has no row claims. Call it before the job's commit. */
void writer_note_if_unclaimed(const struct writer *w, const struct write_job *job);
/* Records the transactions that the open batch overwrites, for the next master. An error rolls the batch back. */
enum db_err writer_revoke_overwritten(struct writer *w, struct errmsg *em);
/* Other jobs pass a granted commit, whose changes they see. Call this, without the mutex, if those are undone. */
void job_undo_commit(const struct write_job *job);
void writer_await_claims(struct writer *w, struct write_job *job); /* which was undone */
void writer_check_claim_waits(struct writer *w);
/* Passes the claims of an ended job to job->heir, and that to the job's batch. Takes the mutex. */
void writer_keep_claims(struct writer *w, struct write_job *job);
void claims_heirs_release(struct claims_heir *first); /* and frees them. Mutex not held */

#endif
