/*
 * transaction_priv.h - the private state of a group_txn. transaction_log.c keeps its statements and claims,
 * transaction_plan.c fills that log from a request, transaction_steps.c sends it to the partitions, and transaction.c
 * decides what happens next.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_PRIV_H
#define GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_PRIV_H

#include "common/transaction/execution.h"
#include "federation/remote/ask.h"
#include "gateway/slow_pool.h"
#include "partition/plan/plan.h"
#include "partition/transaction/commit.h"
#include "partition/transaction/transaction.h"

#define TXN_RESULTS_BYTES_MAX ((size_t)64 << 20) /* as for a write on one cluster */
#define TXN_TOO_LARGE         "the answer is larger than 64 MiB, the most a request that writes may return"
#define TXN_CLIENT_LEFT       "the client has left; its write was undone"

enum txn_need {
	TXN_NEEDS_NOTHING, /* all statements are in the log */
	TXN_NEEDS_OPEN,    /* the next one needs its locks, or the earlier results */
	TXN_NEEDS_THREAD,
	TXN_NEEDS_TIME,       /* the connection does not see the transaction's catalog yet */
	TXN_NEEDS_CATALOG,    /* it sees a newer one */
	TXN_NEEDS_OTHER_NODE, /* it sees none */
	TXN_NEEDS_CONFLICT,
	TXN_NEEDS_TO_FAIL, /* t->error says why */
};

struct log_entry {
	struct step_statement s;                /* wants_result: the result has not arrived yet */
	void *memory;                           /* of s.statement; NULL if an earlier entry owns it */
	struct partition_set partitions, unrun; /* where it belongs, and where it has not run yet */
	unsigned reporter; /* the partition whose result counts; 0 until txn_pending() has chosen any */
	bool is_control;   /* it runs in every partition that takes part */
	bool is_source;    /* the router runs it itself, through read.h or rewrite_write.h */
	bool needs_fork;   /* later statements are planned on a private schema */
	bool is_dml, has_inserted;
	uint64_t key;       /* the hash of the only key that it touches; 0: it may touch other rows */
	uint64_t read_hash; /* of what a source has made of the rows that it read; 0: it has read none */
	struct counter_values result;
	size_t bytes; /* with its memory */
};

struct group_txn {
	size_t log_bytes;
	enum query_code log_refusal;  /* TOO_LARGE or OVERLOADED: a memory limit has refused an entry */
	LIST_ENTRY(group_txn) listed; /* frontend's mutex guards the list and listed_id */
	struct txn_id listed_id;
	struct frontend *frontend;
	enum auth_role role;
	struct catalog *catalog; /* NULL until the first operation */
	bool has_own_catalog;
	bool has_history; /* an operation has succeeded */
	bool locks_all, has_ddl, has_begin;
	struct txn_commit commit;
	struct remote_asker asker;
	uint64_t random; /* the state of the generator for seeds and ids */

	/* The log. */
	struct log_entry *entries;
	size_t count, capacity;
	size_t settled;                 /* the entries before this one have run in all their partitions */
	size_t verified;                /* the sources before this one have run in this attempt */
	struct partition_set parts;     /* the partitions that take part */
	struct partition_set locked;    /* those that have granted their whole claim to this attempt */
	struct partition_set replayed;  /* those that have run their part of the log in this attempt */
	unsigned home;                  /* the owner of the first key that the request names; 0: none */
	struct counter_values counters; /* before the operation */
	unsigned next_index;            /* likewise */
	struct planner *fork;           /* has the effect of the entries before `applied` */
	size_t applied;
	struct id_stock *ids;
	struct step_statement *scratch;
	size_t scratch_capacity;

	/* The operation. */
	struct group_call *call;
	const struct query_request *request; /* NULL: it has no statements */
	struct buf *response;                /* of group_txn_write(); else NULL */
	bool commits;
	unsigned decider;
	size_t start; /* its first entry */
	struct plan_walk walk;
	struct statement_plan *plan; /* waits for its locks, or for a slow-query thread */
	unsigned index;              /* of the statement that is planned */
	bool is_planned;
	struct counter_values running; /* after the entries before `counted` */
	size_t counted;
	struct buf results, rows;
	struct query_error error;
	struct query_error first_error; /* while earlier statements run, to see whether one of them fails too */
	struct query_error dump_error;  /* while a dump runs again, with foreign keys checked at its end */
	enum group_end end;
	bool has_receipt;   /* `response` is complete */
	bool lacks_results; /* the decider has committed, but its reply was lost */
	bool is_broken;     /* a statement's error has ended the transaction */
	unsigned tries, lookups;
	char refusal[128];                 /* why the last attempt was given up */
	uint64_t round_us;                 /* when the last step was sent */
	void (*then)(struct group_txn *t); /* follows an abort */
	struct slow_fill fill;
	struct http_task task;
	enum txn_need need; /* from the slow-query thread */

	struct partition_claim claims[PARTITIONS_MAX + 1];
};

static inline bool is_sql_error(const struct query_error *error)
{
	return execution_code_of(error->code) != NULL;
}

/* ---- transaction_log.c; false and NULL mean that memory is short */

uint64_t txn_random(struct group_txn *t);
/* Appends an entry with a copy of the statement, or with that of the previous entry. It lasts until the next call. */
struct log_entry *txn_append(struct group_txn *t, const struct query_statement *statement, bool shares);
void txn_assign(struct log_entry *e, unsigned partition);
bool txn_claim(struct group_txn *t, struct partition_set partitions, const struct partition_claim *claim);
/* A partition that takes part already, or else this one. */
unsigned txn_any_partition(const struct group_txn *t);
/* Gives the entries that may run anywhere to `any`. Returns the partitions that have entries to run. */
struct partition_set txn_pending(struct group_txn *t, unsigned any);
/* Completes a step for one partition with the first `count` entries. It borrows from t until the next call. */
bool txn_fill_step(struct group_txn *t, unsigned partition, size_t count, struct step *step);
/* Notes what a partition has answered to a step with its statements. False: the results do not match them. */
bool txn_take_reply(struct group_txn *t, unsigned partition, const struct step_reply *reply);
/* Adds the results of the first `count` entries, which have all arrived, to `running`. */
void txn_count(struct group_txn *t, size_t count);

/* ---- transaction_state.c */

void txn_begin_attempt(struct group_txn *t);  /* with a new id, and without locks */
void txn_forget_catalog(struct group_txn *t); /* and the claims that depend on it */

/* ---- transaction_steps.c */

/* These two prepare a round, and return false if no partition needs a step. */
bool txn_start_opening(struct group_txn *t);
bool txn_start_deciding(struct group_txn *t);
void txn_run_round(struct group_txn *t);        /* and then calls txn_on_round_end() */
void txn_look_for_receipt(struct group_txn *t); /* and then calls txn_report_failure() */

/* ---- transaction.c */

void txn_on_round_end(struct group_txn *t);
void txn_report_failure(struct group_txn *t);

/* ---- transaction_plan.c */

/* Plans as far as it can. is_slow: c belongs to a federated slow-query thread. */
enum txn_need txn_plan(struct group_txn *t, struct query_conn *c, bool is_slow);

#endif
