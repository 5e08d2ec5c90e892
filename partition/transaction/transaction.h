/*
 * transaction.h - a transaction over several partitions, at its router.
 *
 * A group_txn has a log of statements for single partitions, and the locks that they need. The commit sends each
 * partition its whole part of the log. If the locks are lost, the transaction takes them again and replays the log.
 *
 * Between operations it is plain data, which any one thread may use. An operation starts on an HTTP worker of the
 * master, and calls done() there exactly once, possibly before it returns.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_H
#define GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_H

#include "common/partition/step.h"
#include "engine/query/counters.h"
#include "gateway/front_request.h"
#include "gateway/slow_pool.h"

struct batch_replay;
struct cut;
struct group_txn;

enum group_end {
	GROUP_DONE,
	GROUP_STATEMENT_FAILED, /* the statement was undone, and the transaction goes on */
	/* After each of the following the transaction is over, and its locks are free. */
	GROUP_CONFLICT,   /* it lost its locks, and the catalog or the result of an earlier operation has changed */
	GROUP_NOT_MASTER, /* this node is no longer the master of a partition */
	GROUP_FAILED,     /* error.outcome_unknown says whether it may be committed nevertheless */
};

/* One operation. The caller fills the first part, and keeps the struct until done(). */
struct group_call {
	struct front_worker *worker;
	uint64_t deadline_ms;
	const atomic_bool *cancelled; /* by the client or an admin; NULL: never */
	struct activity *activity;    /* may be NULL */
	void (*done)(struct group_call *call);
	bool wants_advisory_lock;    /* for the only statement of group_txn_execute() */
	bool only_locks;             /* group_txn_execute() only locks the keys of the statements */
	uint64_t busy_timeout_ms;    /* the longest wait of a statement for one holder of key locks; 0: no limit */
	bool outlasts_wait;          /* a single statement that waits too long for key locks fails like NOWAIT */
	bool commits;                /* group_txn_execute() may also commit; it clears this if it does not */
	struct batch_replay *replay; /* of group_txn_execute(), which completes it; NULL: none */

	enum group_end end;
	bool has_new_locks; /* with only_locks */
	bool has_waited;    /* for an `execute` step, so the caller is not on the stack */
	struct query_error error;
	bool has_failed_counters; /* one partition has run the statement that failed, and OR FAIL may have kept rows */
	struct result_counters failed_counters;
	struct buf results; /* after group_txn_execute(): a list of results.h, which the caller frees */
	uint64_t lsn;       /* after a commit: the decider's */
	bool notes_index;   /* after group_txn_write(): the partitions have yet to build the request's index */

	/* Private: the large fields of struct txn_operation, which an idle transaction does not need. */
	struct group_txn *txn;
	struct query_request batch;     /* the request of group_txn_execute(), which may lose its last statements */
	char refusal[128];              /* why the last attempt was given up */
	struct query_error first_error; /* ROUTER_FINDING_FIRST_ERROR: the earliest so far */
	struct slow_fill fill;          /* ROUTER_PLANNING_SLOWLY: the thread's job */
};

/* NULL: memory is short. With catalog NULL the transaction uses this node's. A caller that supplies a catalog may
 * only lock all and commit, and gets GROUP_CONFLICT instead of a replay if the locks were lost in between. */
struct group_txn *group_txn_create(struct frontend *f, enum auth_role role, const struct catalog *catalog);
/* Any thread, between operations. Partitions free the remaining locks when they next ask for the transaction. */
void group_txn_free(struct group_txn *t); /* NULL is fine */

/* ---- operations */

/* Runs the first statement of the request, and as many more as succeed with it. Any error is that of the first. BEGIN,
 * COMMIT and savepoints are left to the caller. */
void group_txn_execute(struct group_txn *t, struct group_call *call, const struct query_request *request);
/* Takes the lock "all" in every partition. */
void group_txn_lock_all(struct group_txn *t, struct group_call *call);
struct group_receipt {
	struct query_request request; /* only its request_id and fingerprint */
	unsigned bucket;              /* for key_decider() */
	struct buf record, found;
};
/* With decider 0 the transaction chooses one. Only group_txn_free() may follow. receipt may be NULL. It is an
 * idempotency record, which the decider stores if the transaction has written. If the decider has one already, the
 * transaction is undone, and ends with GROUP_DONE and that record in `found`. */
void group_txn_commit(struct group_txn *t, struct group_call *call, unsigned decider, struct group_receipt *receipt);
/* Runs all statements of the request in an empty transaction, and commits. On GROUP_DONE, response has the response up
 * to its trailer, or call->results has it if result_list_is_wanted(). */
void group_txn_write(struct group_txn *t, struct group_call *call, const struct query_request *request,
		     struct buf *response);
/* Frees the locks, and waits until the partitions have released the row locks. Only group_txn_abort() may follow. */
void group_txn_rollback(struct group_txn *t, struct group_call *call);
/* Frees the locks without waiting for the partitions, and then the transaction. On the worker's thread. */
void group_txn_abort(struct group_txn *t, struct front_worker *worker);

/* ---- between operations */

/* Before the first operation: the transaction is a stream's. Its statements take claims, and unless it is parallel also
 * key locks. It keeps those while it waits for more, so its results stay valid unless it is the victim of a deadlock. */
void group_txn_set_interactive(struct group_txn *t, bool is_parallel);

/* Its client has sent a statement, and may then be idle for turn_ms. has_lease: the stream ends if the client fails to
 * renew a lease. NULL is fine. */
void group_txn_note_use(struct group_txn *t, uint64_t turn_ms, bool has_lease);
/* From that time on, group_txn_is_running() denies the transaction, so that partitions free its locks. 0: never. */
void group_txn_limit_locks(struct group_txn *t, uint64_t until_ms);

size_t group_txn_batch_max(const struct group_txn *t); /* the most statements for group_txn_execute() */

/* Before group_txn_lock_all(): it changes neither rows nor the catalog, so it need not wait for claims or row locks. */
void group_txn_spare_others(struct group_txn *t);

/* Appends SAVEPOINT, RELEASE or ROLLBACK TO for a level. Level 0 lasts until the commit, which also verifies the results
 * of the statements that were rolled back. False: no memory. */
bool group_txn_savepoint(struct group_txn *t, const char *verb, size_t level);

/* After a commit has failed for certain, lets the transaction go on. It takes its locks again when it is next used.
 * False: no memory. */
bool group_txn_reopen(struct group_txn *t);

/* Whether nobody has written its locked keys since the cut, so that all reads of them at that cut are still valid. From
 * then on it fails if that changes. */
bool group_txn_adopt_cut(struct group_txn *t, const struct cut *cut);

bool group_txn_has_receipts(const struct group_txn *t); /* with which its client can replay its row locks */
/* The client ends the transaction, so the end of its locks needs no record. NULL is fine. */
void group_txn_forgo_replay(struct group_txn *t);

/* The hash of what a client learns from a statement's error. It is never 0. */
uint64_t group_txn_hash_error(const struct query_error *error);

/* A connection that has the schema as the transaction sees it: c, which is a reader, or the transaction's own. */
struct query_conn *group_txn_schema(struct group_txn *t, struct query_conn *c);
/* The connection on which its last statement was planned, if that has followed DDL; else NULL. */
struct query_conn *group_txn_fork(const struct group_txn *t);

/* After GROUP_CONFLICT: the statement whose result has changed; NULL: unknown. */
const struct query_statement *group_txn_changed(const struct group_txn *t);

/* The values of last_insert_rowid(), changes() and total_changes(), which the caller may also set. */
struct counter_values *group_txn_counters(struct group_txn *t);

/* Appends a copy of one statement of the node's own, to run in these partitions at the commit. False: no memory. */
bool group_txn_add_trusted(struct group_txn *t, struct partition_set partitions,
			   const struct query_statement *statement);

bool group_txn_has_row_locks(const struct group_txn *t);

/* The partition that would decide a commit without a record. 0: it has not written. */
unsigned group_txn_suggest_decider(const struct group_txn *t);

/* The other partitions that could decide the same statements as one request with the receipt's id. is_complete: the
 * transaction has left out none of them. */
struct partition_set group_txn_other_deciders(const struct group_txn *t, const struct group_receipt *receipt,
					      bool is_complete);

/* The catalog that the last operation has used. */
const struct catalog *group_txn_catalog(const struct group_txn *t);

/* Appends ,"remote":[…] with the other partitions that the transaction has asked. */
void group_txn_put_remote(const struct group_txn *t, struct buf *out);

/* Whether this node still runs the attempt or the claimant with that id, even if it is idle. Any thread. */
bool group_txn_is_running(struct frontend *f, struct txn_id id);
/* Whether it is a stream's, and is in an operation, was used within its turn, or has row locks and a lease; but only
 * until it is query.timeout_max_ms old. Any thread. */
bool group_txn_is_active(struct frontend *f, struct txn_id id);
/* Ends the transaction's wait for claims. False: this node does not run it. Any thread. */
bool group_txn_wake(struct frontend *f, uint64_t claimant);
/* Appends the response to STATUS_LOCKERS. Any thread. */
void group_txn_put_lockers(struct frontend *f, struct buf *out);

#endif
