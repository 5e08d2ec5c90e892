/*
 * health.h - whether a stream's transaction is aborted or lost, and so whether its next statement runs. Pure.
 *
 * A transaction is aborted if an error has undone it on the master. It is lost if the master's part of the stream is
 * gone, as after a failover. Either way the client may still send the rest of it, which would commit statement by
 * statement if it ran. Drivers differ in how they end such a transaction, hence the number of states.
 *
 * A stream starts in the state that its baton encodes (baton.c). From then on only health_next() changes it. These are
 * the main moves; ROLLBACK leads from each of these states to OK.
 *
 *   OK --error--> ABORTED <--next error--> ABORTED_OPEN         (BEGIN also leads from both to OK)
 *                    |
 *                    +--the client sees autocommit mode-----------------+
 *                                                                       v
 *   baton --> LOST --statement fails--> LOST_TOLD --COMMIT fails--> ENDED --write or BEGIN--> OK
 *                                         |   ^                         ^
 *                         outcome unknown v   | no idempotency record   |
 *                                       LOST_IN_DOUBT --COMMIT fails----+
 *
 * Invariants:
 * (1) Statements run only in OK and ENDED.
 * (2) An aborted or lost transaction ends only by the client's ROLLBACK, COMMIT, BEGIN or close, when the client sees
 *     autocommit mode, or when an idempotency record proves that it has committed.
 * (3) Its COMMIT fails, unless it has only read and none of its statements was refused.
 * (4) Once its outcome was reported as unknown, only the idempotency records can settle it.
 * (5) If a stream without a transaction has lost anything, a statement fails before any runs.
 *
 * stream_state.lacks_temporaries is independent of all this.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_HEALTH_H
#define GRIZZLY_ENGINE_TRANSACTION_HEALTH_H

#include <stdbool.h>

enum health {
	/* Statements run, inside a transaction or outside one (enum txn_state). */
	HEALTH_OK,
	/* The client was told that its transaction is over, and has only read since. A ROLLBACK still succeeds. */
	HEALTH_ENDED,

	/* An error has undone the transaction, and statements fail with SQLITE_ABORT. The master keeps the stream. A
	 * client that asks is told that it is in autocommit mode. */
	HEALTH_ABORTED,
	/* The same, but the transaction counts as open, because SQLite would have kept it after the last error. */
	HEALTH_ABORTED_OPEN,

	/* The baton has a transaction that the master lacks. It counts as open, and statements fail with the cause. */
	HEALTH_LOST,
	HEALTH_LOST_TOLD,     /* a statement has failed, which has reported the loss */
	HEALTH_LOST_IN_DOUBT, /* its error has said that an earlier request may have committed the transaction */

	/* Like those three, but the client may have had no transaction, so BEGIN runs. The request with its BEGIN was
	 * refused, or a cursor has sent the baton before its end, or the baton has an unknown format. */
	HEALTH_UNSURE,
	HEALTH_UNSURE_TOLD,
	HEALTH_UNSURE_IN_DOUBT,

	/* No transaction was open, but the master lacks the stream and its stored SQL. One request fails to report that. */
	HEALTH_OBJECTS_LOST,
	HEALTH_OBJECTS_LOST_ENDED, /* the stream was in ENDED before */
	HEALTH_COUNT
};

enum health_event {
	/* The client's next statement. The action says what becomes of it. */
	ON_READ,
	ON_WRITE, /* or any other statement that is not named here */
	ON_BEGIN,
	ON_COMMIT,
	ON_COMMIT_OF_READS, /* see stream_loss.has_only_reads */
	ON_ROLLBACK,
	ON_DESCRIBE,
	ON_DESCRIBE_ROLLBACK,
	ON_DESCRIBE_CONTROL, /* of other transaction control */

	/* Errors on the master. */
	ON_UNDONE,            /* an error has undone the open transaction; one of the next two follows */
	ON_ERROR,             /* a step has failed */
	ON_ERROR_KEEPS_OPEN,  /* likewise, but its driver must be told that the transaction is still open */
	ON_AUTOCOMMIT_ASKED,  /* the next step shows the client whether it is in autocommit mode */
	ON_LONE_COMMIT_ENDED, /* the request was a single COMMIT */
	ON_CLOSE,

	/* Reports of a loss. */
	ON_REFUSED,         /* a statement has failed with the error of the loss */
	ON_COMMIT_REFUSED,  /* likewise, a COMMIT */
	ON_OUTCOME_UNKNOWN, /* follows those two if the error says so */
	ON_BEGIN_DROPPED,   /* follows DO_REFUSE_REST if the driver expects a transaction after this request */
	ON_OBJECTS_FOUND,   /* the master has closed the stream, but has kept everything that the client relies on */

	/* The look-up of the request's idempotency key. */
	ON_RECORD_MISSING, /* no copy of the request has committed */
	ON_RECORD_FOUND,
	HEALTH_EVENT_COUNT
};

enum health_action {
	DO_NOTHING,     /* never for a statement */
	DO_RUN,         /* the statement is executed or described as usual */
	DO_SUCCEED,     /* it gets an empty result without running */
	DO_ABORT,       /* it fails with SQLITE_ABORT */
	DO_REFUSE,      /* it fails with the error of the loss */
	DO_DESCRIBE,    /* it is described without the stream's state, or refused if that fails */
	DO_REFUSE_REST, /* all further statements of the request are refused, except ROLLBACK */
};

struct health_move {
	enum health next;
	enum health_action action;
};

struct health_move health_next(enum health state, enum health_event event);

static inline bool health_is_usable(enum health state)
{
	return state == HEALTH_OK || state == HEALTH_ENDED;
}

static inline bool health_is_aborted(enum health state)
{
	return state == HEALTH_ABORTED || state == HEALTH_ABORTED_OPEN;
}

bool health_has_loss(enum health state);       /* of a transaction or of objects */
bool health_is_lost(enum health state);        /* LOST, UNSURE and their variants */
bool health_is_surely_lost(enum health state); /* LOST and its variants */
bool health_is_in_doubt(enum health state);

#endif
