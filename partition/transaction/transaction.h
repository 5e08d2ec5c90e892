/*
 * transaction.h - a transaction over several partitions, at its router.
 *
 * A group_txn has a log of statements for single partitions, and the locks that they need. Each step sends a partition
 * its whole part of the log. If the locks are lost, the transaction takes them again and replays the log.
 *
 * Between operations it is plain data, which any one thread may use. An operation starts on an HTTP worker of the
 * master, and calls done() there exactly once, possibly before it returns.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_H
#define GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_H

#include "common/partition/step.h"
#include "common/query/counters.h"
#include "gateway/front_request.h"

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
	const atomic_bool *cancelled; /* the client has left; NULL: never */
	void (*done)(struct group_call *call);

	enum group_end end;
	struct query_error error;
	/* After group_txn_execute(); its rows are valid until the transaction is next used. */
	struct step_result result;
	uint64_t lsn;     /* after a commit: the decider's */
	bool notes_index; /* after group_txn_write(): the partitions have yet to build the request's index */
};

/* NULL: memory is short. With catalog NULL the transaction uses this node's. A caller that supplies a catalog may
 * only lock all and commit, and gets GROUP_CONFLICT instead of a replay if the locks were lost in between. */
struct group_txn *group_txn_create(struct frontend *f, enum auth_role role, const struct catalog *catalog);
/* Any thread, between operations. Partitions free the remaining locks when they next ask for the transaction. */
void group_txn_free(struct group_txn *t); /* NULL is fine */

/* ---- operations */

/* Runs the only statement of the request under its locks. BEGIN, COMMIT and savepoints are left to the caller. */
void group_txn_execute(struct group_txn *t, struct group_call *call, const struct query_request *request);
/* Takes the lock "all" in every partition. */
void group_txn_lock_all(struct group_txn *t, struct group_call *call);
/* With decider 0 the transaction chooses one. Only group_txn_free() may follow. */
void group_txn_commit(struct group_txn *t, struct group_call *call, unsigned decider);
/* Runs all statements of the request in an empty transaction, and commits. On GROUP_DONE, response has the response up
 * to its trailer. */
void group_txn_write(struct group_txn *t, struct group_call *call, const struct query_request *request,
		     struct buf *response);
/* Frees the locks without waiting for the partitions, and then the transaction. On the worker's thread. */
void group_txn_abort(struct group_txn *t, struct front_worker *worker);

/* ---- between operations */

/* For savepoints. A cut removes the later statements, and keeps their locks. */
size_t group_txn_mark(const struct group_txn *t);
void group_txn_cut(struct group_txn *t, size_t mark);

/* After a commit has failed for certain, lets the transaction go on. It takes its locks again when it is next used. */
void group_txn_reopen(struct group_txn *t);

/* A connection that has the schema as the transaction sees it: c, which is a reader, or the transaction's own. */
struct query_conn *group_txn_schema(struct group_txn *t, struct query_conn *c);

/* The values of last_insert_rowid(), changes() and total_changes(), which the caller may also set. */
struct counter_values *group_txn_counters(struct group_txn *t);

/* Appends a copy of one statement of the node's own, to run in these partitions at the commit. False: no memory. */
bool group_txn_add_trusted(struct group_txn *t, struct partition_set partitions,
			   const struct query_statement *statement);

/* The catalog that the last operation has used. */
const struct catalog *group_txn_catalog(const struct group_txn *t);

/* Appends ,"remote":[…] with the other partitions that the transaction has asked. */
void group_txn_put_remote(const struct group_txn *t, struct buf *out);

/* Whether this node still runs the attempt with that id, even if it is idle. Any thread. */
bool group_txn_is_running(struct frontend *f, struct txn_id id);

#endif
