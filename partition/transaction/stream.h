/*
 * stream.h - the statements of a stream in a group of partitions (PLACE_GROUP).
 *
 * stream.c decides where each statement runs. It executes those that need no rows itself, on the HTTP worker, and sends
 * most others outside a transaction to /query. stream_call.c runs the rest, at a cut or in a group_txn.
 *
 * Until its first write, a deferred transaction reads one cut, and remembers a hash of each result. Then it repeats
 * these reads in a group_txn, under locks, and goes on there if no result has changed. BEGIN IMMEDIATE locks its keys
 * from the first read on. A parallel transaction takes only claims before its commit.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_STREAM_H
#define GRIZZLY_PARTITION_TRANSACTION_STREAM_H

#include "gateway/hrana/hrana.h"
#include "partition/snapshot/cut.h"
#include "partition/transaction/transaction.h"

/* The open transaction. */
struct stream_txn {
	struct group_txn *txn; /* NULL until it is needed */
	struct cut *cut;       /* NULL before the first read, and from the first write on */
	struct conn_state before;
	bool switched[SWITCH_COUNT]; /* as the PRAGMAs in txn have left them */

	struct stream_level {
		char name[CONTROL_ARGUMENT_MAX]; /* of a savepoint */
		bool is_begin;
	} * levels;
	size_t depth, level_capacity;
	size_t logged_depth; /* txn has a savepoint for each level below it */

	struct stream_read {
		struct query_request *request;
		struct counter_values counters;
		enum query_code code;
		uint64_t hash; /* of its rows, or of its error */
	} * reads;             /* at the cut */
	size_t read_count, read_capacity, verified_count;

	struct stream_guess {
		struct lock_guess reads;
		struct group_txn *txn; /* has only locks, until until_ms; may be NULL */
		uint64_t until_ms;
		size_t locked_count; /* of the reads */
		bool is_over;
	} guess;
};

enum stream_call_kind {
	STREAM_READ,     /* at the transaction's cut, or outside a transaction at one of its own */
	STREAM_WRITE,    /* outside a transaction */
	STREAM_EXECUTE,  /* in the group_txn, perhaps with the statements that follow */
	STREAM_LOCK_ALL, /* BEGIN EXCLUSIVE */
	STREAM_COMMIT,
	STREAM_ROLLBACK, /* of a transaction with row locks */
};

/* stream_call.c: runs the current statement, and then calls hrana_go_on(). It takes the request. */
void stream_call(struct hrana *h, enum stream_call_kind kind);

/* stream_guess.c: as stream_call() with STREAM_READ in a transaction, but it may first take locks (lock_guess.h). */
void stream_guess_and_read(struct hrana *h);
/* At the first write: returns an empty transaction with those locks, or NULL. */
struct group_txn *stream_take_guessed_locks(struct hrana *h);

/* stream_read.c: runs the current statement, a read outside a transaction. False: it needs another partition, must
 * wait, is long or fails, and the run is unchanged. */
bool stream_read_here(struct hrana *h, const struct query_statement *statement);

/* stream.c: the open transaction runs a statement; see group_txn_is_active(). */
void stream_note_use(struct hrana *h);
/* Aborts the transaction unless it was committed. If an error ends it, ON_UNDONE must come first. */
void stream_end_txn(struct hrana *h);

#endif
