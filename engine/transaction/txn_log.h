/*
 * txn_log.h - the statements of an open transaction and what each has shown, from which the transaction can be made
 * again on any connection.
 *
 * A replay runs the statements with the time and the random bytes that they had. If each shows the same as before, the
 * client cannot tell that the transaction has moved to a newer state of the database. One thread at a time.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TXN_LOG_H
#define GRIZZLY_ENGINE_TRANSACTION_TXN_LOG_H

#include "engine/transaction/new_tables.h"
#include "engine/transaction/txn_entry.h"

/* Up to here a log is short: it can be replayed in about a millisecond. */
#define TXN_LOG_SHORT_COUNT 64
#define TXN_LOG_SHORT_OPS   20000
#define TXN_LOG_SHORT_BYTES ((size_t)256 << 10)

/* Beyond these a log is large: its replay does not fit into the writer's time slice, or was repeated too often. */
#define TXN_LOG_LARGE_OPS      500000
#define TXN_LOG_LARGE_BYTES    ((size_t)2 << 20)
#define TXN_LOG_LARGE_REPLAYED 10000

#define TXN_LOG_BYTES_MAX ((size_t)16 << 20) /* beyond it reads are not logged, and the log has a gap */

/* What SQLite keeps in a connection from statement to statement. A stream takes it along. */
struct conn_state {
	bool switched[SWITCH_COUNT];
	int analysis_limit;
	struct counter_values counters;
};

struct conn_state conn_state_get(const struct query_conn *c);
enum query_code conn_state_set(struct query_conn *c, const struct conn_state *state, struct query_error *error);
void conn_state_reset(struct query_conn *c); /* for whoever uses the connection next */

/* The CPU time is an estimate, which leaves out the first few short statements. */
struct txn_cost {
	uint64_t ops, cpu_us;
};

/* How far a log goes. */
struct txn_log_mark {
	struct txn_entry *last, *last_effect;
	size_t count, effect_count, bytes;
	size_t void_count; /* savepoint statements that have enclosed no effect; no replay runs them */
	struct txn_cost of_all, of_effects;
	uint64_t changed_rows;
	size_t early_count;  /* of the statements up to the last read with which the log was still short */
	size_t replayed;     /* statements that were repeated beside the writer */
	bool has_moved;      /* to a newer snapshot, on which no replay has checked the results yet */
	bool has_gap;        /* something was shown that is not logged: no replay can prove it unchanged */
	bool follows_clock;  /* one of its entries does */
	bool has_schema_sql; /* DDL or a PRAGMA with an effect, which make a connection prepare its statements anew */
};

/* All zero: empty. */
struct txn_log {
	struct conn_state before; /* the first statement */
	enum auth_role role;
	struct txn_entry *first, *first_effect;
	struct txn_log_mark end;
	struct rowid_holds rowids; /* until txn_log_clear() */
	bool is_slow;              /* its private segments run on slow-query threads */
	size_t deferred_count;     /* a replay leaves the reads among that many statements to txn_log_still_holds() */

	/* At READ COMMITTED, until txn_log_clear(). */
	struct provisional_columns provisional;
	bool has_unproven_rows; /* it has written or locked them, and the client has no replay value with their hash */

	/* For a parallel transaction that has taken the write lock. */
	uint64_t locked_ms;
	struct new_tables new_tables;
	bool has_left_lock;
};

/* Appends a copy of a statement that has run with x->random, and takes its proof, which may be NULL. False: there is no
 * room for a statement that has an effect, and the transaction cannot go on from this log. */
bool txn_log_add(struct txn_log *log, const struct execution *x, struct txn_cost cost, struct read_set *proof,
		 size_t bytes_max);
/* Describes the statement that was added last, if it has an effect. depth is that of the connection's savepoints. */
void txn_log_note_savepoints(struct txn_log *log, enum savepoint_use use, size_t depth);
void txn_log_truncate(struct txn_log *log, const struct txn_log_mark *mark);
void txn_log_clear(struct txn_log *log);
bool txn_log_is_short(const struct txn_log *log);
bool txn_log_is_large(const struct txn_log *log); /* The cost of reads does not count. */

/* Prepares the replay on a newer snapshot. */
void txn_log_move(struct txn_log *log);
/* Whether replays have cost several times as much as the statements, so that more could make the time quadratic. */
bool txn_log_is_replayed_often(const struct txn_log *log);
bool txn_replays_are_many(size_t replayed, size_t of_one); /* the same, for counts of statements */

enum replay_scope {
	REPLAY_EFFECTS, /* on the snapshot that the statements had: reads need not be repeated */
	REPLAY_ALL,
};

/* Runs the statements, and leaves their transaction open. EXECUTION_FAILED: one shows something else now, which
 * is *changed, or NULL if the log has a gap. */
enum execution_end txn_log_replay(const struct txn_log *log, const struct executor *on, enum replay_scope scope,
				  const struct query_statement **changed, struct query_error *error);

/* The number of statements up to the last one that REPLAY_EFFECTS leaves out. */
size_t txn_log_count_to_last_read(const struct txn_log *log);
size_t txn_log_position_of(const struct txn_log *log, const struct query_statement *statement); /* or the count */
bool txn_log_mentions(const struct txn_log *log, const char *word); /* anywhere in its SQL, in any case */

/* Whether the first `count` statements are short, and show the same in the writer's open batch. Rolls that back. */
bool txn_log_still_holds(const struct txn_log *log, size_t count, struct query_conn *c);

#endif
