/*
 * write_jobs.h - a write job, its states, and the set of all jobs in the writer.
 *
 * A job is in exactly one state, and each state but JOB_IDLE has a list. Only job_move() changes the state; the table
 * in write_jobs.c has the allowed moves. Most jobs go IDLE, QUEUED, EXECUTING, EXECUTED, SEALED, ENDED, IDLE.
 *
 * Invariants: (1) At most one job is JOB_EXECUTING. (2) A job that waits to be executed has no result. (3) Sealed jobs
 * are listed in the order of their records.
 *
 * No clock and no lock: the writer's mutex guards a struct jobs. Only jobs_deliver() is called without it.
 */
#ifndef GRIZZLY_MASTER_WRITER_WRITE_JOBS_H
#define GRIZZLY_MASTER_WRITER_WRITE_JOBS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/api/answer.h"
#include "common/api/request.h"
#include "engine/claims/claims.h"
#include "master/writer/table_claims.h"
#include "master/writer/write_lock.h"
#include "partition/participant/step_rules.h"

enum job_state {
	JOB_IDLE,           /* belongs to its submitter */
	JOB_QUEUED,         /* waits for the writer thread */
	JOB_AWAITS_TABLES,  /* writes a table that a private run has claimed; jobs_abort() ends it before that run */
	JOB_AWAITS_DRY_RUN, /* exceeded its time slice, and waits for a thread of dry_run.c */
	JOB_DRY_RUN,        /* runs on that thread */
	JOB_MEASURED,       /* finished its dry run, and waits for the writer thread */
	JOB_AWAITS_LOCK,    /* is the first write of an interactive transaction, and waits for the write lock */
	JOB_HOLDS_LOCK,     /* is a later request of that transaction, and waits for the writer thread */
	JOB_AWAITS_KEYS,    /* waits for keys that a transaction over several partitions has locked */
	JOB_AWAITS_CLAIMS,  /* waits for rows that a parallel transaction has read */
	JOB_AWAITS_INDEX,   /* creates or drops an index, and waits for the index builds before it */
	JOB_INDEXING,       /* waits while its index is built */
	JOB_PATIENT,        /* waits until the write lock is free, without limiting its holder's time */
	JOB_EXECUTING,      /* the writer thread works on it */
	JOB_EXECUTED,       /* is part of the open batch, whether it succeeded or failed */
	JOB_SEALED,         /* its batch is in the log, and waits for the commit */
	JOB_ENDED,          /* has its outcome, which jobs_deliver() reports once the mutex is released */
	JOB_STATE_COUNT
};

enum write_outcome {
	WRITE_DONE,  /* answer holds everything but the trailer, lsn is committed */
	WRITE_ERROR, /* error says why */
	/* This node is no longer the master, and the request may be sent to the new one. Either it was not executed, or
	 * it has a request_id and error says that its outcome is unknown. */
	WRITE_MOVED,
};

/* How a job is executed again. */
enum job_retry {
	RETRY_NONE,
	RETRY_APART,    /* in a batch of its own: it is long, or may have caused the rollback of its batch */
	RETRY_TOGETHER, /* another job caused the rollback */
};

/* common/feed/reader.h explains the states. */
enum feed_switch {
	FEED_SWITCH_NONE,
	FEED_SWITCH_ON,
	FEED_SWITCH_OFF,
	FEED_SWITCH_GROUP_CHECK, /* changes nothing */
	FEED_SWITCH_GROUP_ON,
	FEED_SWITCH_GROUP_OFF,  /* leaves any other feed alone */
	FEED_SWITCH_PRIVATE_ON, /* these two leave a feed alone that clients have started */
	FEED_SWITCH_PRIVATE_OFF,
};

/* The state of a job that may run privately. */
struct job_adoption {
	enum {
		RUN_UNDECIDED,
		RUN_IN_PLACE, /* its COMMIT runs on the transaction's own connection */
		RUN_PRIVATE,  /* its SQL runs on a new connection */
		RUN_REFUSED,  /* it runs on the writer thread */
	} mode;
	unsigned refusals;              /* of its private runs */
	struct private_result *result;  /* owned; NULL: it has none to adopt */
	struct table_claims tables;     /* guarded by the writer's mutex */
	const struct write_job *holder; /* for which it is JOB_AWAITS_TABLES */
	uint64_t hold_us;               /* the time slice that its run stands for; 0: it blocks nobody */
	uint64_t began_us;              /* of its last private run */
	uint64_t jobs_total;            /* the writer's at that time */
	bool captures;                  /* that run collects the events of the change feed */
	bool was_counted;               /* so on the writer thread, nobody would watch its rows */
	bool has_failed;                /* a private run has, perhaps for the memory that watching needs */
	bool has_released_tables;       /* while its result waited for claims */
	bool is_index;                  /* its run stands for an index build in steps (writer_index.c) */
	bool has_long_turn;             /* see job_extend_turn() */
};

/* Keeps the claims of a job that has timed out, until its record is committed and so visible. */
struct claims_heir {
	struct claims_heir *next;
	struct claimant claimant;
};

/* One write request. The submitter zeroes it and fills the first part; the writer owns it until it calls done().
 * All pointers are borrowed. */
struct write_job {
	const struct query_request *request; /* an empty one with trusted_sql or load */
	const char *trace_id;                /* for log lines; NULL for the node's own writes */
	const char *trusted_sql;             /* if set, these statements of the node run instead of the request */
	struct stream_run *stream;           /* if set, its next segment runs instead of the request */
	const struct step *step;             /* if set, it runs instead, and answer gets its encoded reply */
	const struct feed_append *append;    /* if set, it is added to the group's feed; needs an empty trusted_sql */
	const char *wrong_index;             /* if set, it is made stale and rebuilt; needs an empty trusted_sql */
	const char *index_failure;           /* if set, wrong_index is not rebuilt, for this reason */
	struct claimant *claimant;           /* if set, it must get the claims for the rows that the job writes */
	struct claimant *locker;             /* if set, it gets the request's row locks, even without claims */
	struct group_claimant *part;         /* the submitter's: see partition/claims/job_claims.h */
	struct rowid_holds *rowids;          /* if set, the step's INSERTs reserve their rowids */
	unsigned watched_end;                /* as in struct step_claims */
	bool returns_if_blocked;             /* by claims; the submitter then waits for them */
	uint64_t waited_ms;                  /* for locked keys, in earlier tries of the request */
	bool waits_briefly;                  /* for locked keys; then it fails with QUERY_REASON_LOCKED */
	struct query_load *load;             /* if set, it runs instead of the request; needs `alone` */
	uint64_t lock_holder;                /* if not 0, the job needs the write lock for the stream of this number */
	bool has_lock;                       /* an earlier job of the stream got the lock */
	bool is_guess;                       /* it only gets the lock, and runs no segment (guessed_lock.h) */
	bool is_of_stream;                   /* it runs a segment, or a statement of as_query.h */
	uint64_t busy_timeout_ms;            /* how long such a job waits for one holder of the write lock */
	bool alone;                          /* runs outside any transaction: QUERY_KIND_WRITE_ALONE */
	bool uses_reserve;                   /* it may write below store.low_space_bytes */
	bool is_empty_record;                /* it only appends a record that changes nothing; needs `alone` */
	bool is_patient;                     /* with trusted_sql: it waits as JOB_PATIENT, and gets its own batch */
	bool blocks_others;                  /* transactions wait for its claims, until it is committed */
	enum feed_switch feed;               /* if set, it starts or stops the change feed; needs `alone` */
	uint64_t deadline_ms;                /* clock_mono_ms() */
	void (*done)(struct write_job *job); /* any thread, no lock held; the writer's last access */

	/* The result. */
	enum write_outcome outcome;
	bool is_blocked; /* it has not run: see returns_if_blocked; of a stream, because of the write lock */
	struct buf answer;
	struct query_error error;
	uint64_t lsn; /* of the write; for a repeated request_id, of the first execution */

	/* Private to the writer. */
	enum job_state state;
	struct write_job *next, *previous;
	uint64_t submitted_us;
	uint64_t sql_hash; /* see job_hash_sql() */
	bool has_started;  /* the writer thread has taken it before */
	enum job_retry retry;
	unsigned dry_runs;            /* how many it has had */
	uint64_t measured_us;         /* the CPU time of the last one */
	unsigned yields;              /* how often other jobs ran while the disk read a page for it */
	uint32_t awaited_pgno;        /* the last of these pages */
	bool in_one_piece;            /* its index cannot be built concurrently (index_build.h) */
	bool has_tried_private_run;   /* for its index */
	bool has_tried_removal;       /* of an unfinished index that was in its way */
	uint64_t blocker;             /* JOB_AWAITS_KEYS: the id of the keys' holder; 0: it waits behind an older job */
	unsigned decider;             /* of that holder; 0: it is not prepared */
	uint64_t recheck_ms;          /* when it runs again even if no holder has ended */
	uint64_t holds_back_ms;       /* until when it keeps new transactions from its keys */
	bool locks_partition;         /* as in struct step_run, when it last ran */
	bool keeps_nothing;           /* it is an `open` step that has taken no new lock, or RUN_WAITS */
	struct writer *claims_writer; /* set once it has waited for claims */
	bool has_claims;              /* that wait is over */
	struct claims_heir *heir;     /* owned; set by jobs_expire() if the job's claims must outlast it */
	struct job_adoption adoption;
	struct step_clock clock;
	size_t response_bytes; /* as passed to memory_hold_response() */
	uint64_t repeated_lsn; /* if not 0, its request_id was executed before, in this record */
	uint64_t record_lsn;   /* from JOB_SEALED on: the record of its batch */
	uint64_t overdue_ms;   /* and the time from which the quorum for that record counts as lost */
};

struct job_list {
	struct write_job *head, *tail;
	unsigned count;
};

/* All zero at first. */
struct jobs {
	struct job_list in[JOB_STATE_COUNT];
	unsigned own_count;   /* of the queued jobs that have trusted_sql */
	uint64_t unknown_lsn; /* the last record whose job has a request_id and timed out with an unknown outcome */
};

/* A hash of its SQL without the parameters; never 0. by_form leaves the literals out too, but takes longer. */
uint64_t job_hash_sql(const struct write_job *job, bool by_form);

/* Whether the job replays a transaction whose private run has measured it. The text COMMIT says nothing about that. */
bool job_is_measured_replay(const struct write_job *job);

/* The id of the idempotency record that the job must look up, or NULL. */
const char *job_receipt_id(const struct write_job *job);

bool job_may_move(enum job_state from, enum job_state to);
void job_move(struct jobs *jobs, struct write_job *job, enum job_state to);
/* Moves the first job of a state and returns it. NULL: there is none. */
struct write_job *jobs_take(struct jobs *jobs, enum job_state from, enum job_state to);
/* Moves the open batch to the front of the queue, in its order. */
void jobs_requeue(struct jobs *jobs);
/* Queues the jobs that wait for the keys of that transaction, or behind another job. NULL: all that wait for keys. */
void jobs_wake(struct jobs *jobs, const uint64_t *holder);
/* Queues those whose recheck_ms has come. False: there is none. */
bool jobs_wake_due(struct jobs *jobs, uint64_t now_ms);
uint64_t job_waits_since_us(const struct write_job *job); /* including the earlier tries of its request */
/* Moves the open batch to JOB_SEALED. */
void jobs_seal(struct jobs *jobs, uint64_t lsn, uint64_t overdue_ms);
bool jobs_have_id(const struct jobs *jobs, const char *request_id);

/* Moves a job to JOB_ENDED without an LSN. */
void job_end(struct jobs *jobs, struct write_job *job, enum write_outcome outcome);
/* Ends the jobs of all records up to lsn. */
void jobs_commit(struct jobs *jobs, uint64_t lsn);
/* Ends the waiting jobs that are late or cancelled. Without a quorum it also ends those older than commit_timeout_ms. */
void jobs_expire(struct jobs *jobs, uint64_t now_ms, uint64_t commit_timeout_ms, bool lacks_quorum);
/* Ends the jobs of streams that have waited for the write lock for long enough. Call it before jobs_expire(). */
void jobs_lock_out(struct jobs *jobs, const struct write_lock *lock, uint64_t now_us);
/* Ends all jobs, because the master stops. None may be running. */
void jobs_abort(struct jobs *jobs);

/* Moves the ended jobs to JOB_IDLE and returns them as a chain for jobs_deliver(), which calls done() for each. */
struct write_job *jobs_take_ended(struct jobs *jobs);
void jobs_deliver(struct write_job *ended);

/* True if uncommitted writes of other jobs may have caused the error. Such an error is reported after their commit,
 * because they may still be lost. Any other error, such as a time-out, is reported at once. */
bool job_error_depends_on_data(enum query_code code);
/* Replaces SQLite's INTERNAL error by the store's reason for it. False: it is another error, or there is no reason. */
bool job_use_stores_reason(struct query_error *error, const struct errmsg *why);

#endif
