/*
 * router_state.h - the states of a group_txn, and the moves between them. Pure. transaction.c gives the reasons.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_ROUTER_STATE_H
#define GRIZZLY_PARTITION_TRANSACTION_ROUTER_STATE_H

#include "partition/transaction/commit.h"

/* One for each operation of transaction.h. */
enum txn_operation_kind { TXN_OP_EXECUTE, TXN_OP_LOCK_ALL, TXN_OP_COMMIT, TXN_OP_WRITE };

enum router_state {
	ROUTER_IDLE,     /* between operations */
	ROUTER_PLANNING, /* the HTTP worker adds the operation's statements to the log */

	/* The operation waits, until txn_resume(). */
	ROUTER_PLANNING_SLOWLY,      /* a slow-query thread plans; the worker must not touch the transaction */
	ROUTER_PAUSED,               /* before a new attempt, also for claims, or until the worker sees the catalog */
	ROUTER_OPENING,              /* `open` steps take locks and run statements */
	ROUTER_REPEATING_FAILURE,    /* an `open` step runs a statement that has failed under lost locks */
	ROUTER_COMMITTING,           /* `prepare`, `decide`, perhaps `resolve`, and `finish` */
	ROUTER_FINDING_FIRST_ERROR,  /* a statement has failed; `open` steps run those before it */
	ROUTER_ABORTING_TO_RETRY,    /* `finish` steps free the locks, and then a new attempt begins */
	ROUTER_ABORTING_FOR_CATALOG, /* likewise, and that attempt takes the newest catalog */
	ROUTER_ABORTING_TO_FAIL,     /* likewise, but no attempt follows */
	ROUTER_FINDING_RECEIPT,      /* `resolve` steps look for the idempotency record of an earlier execution */

	/* The transaction is over. */
	ROUTER_COMMITTED, /* now, or by that earlier execution */
	ROUTER_FAILED,    /* or its outcome is unknown */
	ROUTER_STATE_COUNT
};

/* Whether a transaction whose current attempt has that outcome may make this move. */
bool router_may_move(enum router_state from, enum router_state to, enum txn_outcome outcome);

#endif
