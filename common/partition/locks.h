/*
 * locks.h - a partition's rows about transactions over several partitions: locks, outcomes, and the clock.
 *
 * They are ordinary rows, so a new master has them without any recovery. The functions run in the connection's
 * transaction if it has one, and return SQLite result codes. Those that write need an authorizer that allows it.
 */
#ifndef GRIZZLY_COMMON_PARTITION_LOCKS_H
#define GRIZZLY_COMMON_PARTITION_LOCKS_H

#include <sqlite3.h>

#include "common/api/answer.h"
#include "common/partition/marks.h"

/* `id` is the random part of a txn_id. A transaction's `keys` lists its locks, and `prepared` is above the clock of
 * every snapshot before its `prepare` (0: it is open). An outcome's stamp is 0 for "aborted", and `participants` has
 * bit p % 64 for each partition p. Older outcomes than the horizon may have been dropped. */
#define LOCKS_TABLES_SQL                                                                                               \
	"CREATE TABLE _grizzly_locks(key INTEGER PRIMARY KEY, id INTEGER NOT NULL);"                                   \
	"CREATE TABLE _grizzly_transactions(id INTEGER PRIMARY KEY, time_us INTEGER NOT NULL, "                        \
	"router INTEGER NOT NULL, decider INTEGER NOT NULL, began_us INTEGER NOT NULL, prepared INTEGER NOT NULL, "    \
	"keys BLOB, body BLOB);"                                                                                       \
	"CREATE TABLE _grizzly_outcomes(time_us INTEGER, id INTEGER, stamp INTEGER NOT NULL, "                         \
	"participants INTEGER NOT NULL, results BLOB, PRIMARY KEY (time_us, id)) WITHOUT ROWID;"                       \
	"CREATE TABLE _grizzly_horizon(time_us INTEGER NOT NULL); INSERT INTO _grizzly_horizon VALUES (0);"

/* Identifies one attempt of a transaction. Ids are ordered by time, and no two have the same random part. */
struct txn_id {
	uint64_t time_us, random;
};

/* The prepared statements of one connection. Set db and zero the rest; call locks_fini() before db is closed. */
struct locks {
	sqlite3 *db;
	sqlite3_stmt *statements[16];
};

void locks_fini(struct locks *l);

/* ---- reading */

/* A transaction that has locks in this partition. */
struct lock_holder {
	struct txn_id id;
	unsigned router, decider;
	uint64_t began_us; /* the master's wall clock at its first lock */
	uint64_t prepared; /* 0: it is open; see LOCKS_TABLES_SQL */
};

/* Calls visit() for the holder of each lock that conflicts with the claim, until it returns false. */
int locks_each_conflict(struct locks *l, const struct partition_claim *claim,
			bool (*visit)(void *arg, const struct lock_holder *holder), void *arg);
/* Finds one such holder other than `own`, which may be NULL. Without any locks this costs one short statement. */
int locks_find_conflict(struct locks *l, const struct partition_claim *claim, const struct txn_id *own,
			struct lock_holder *holder, bool *found);
/* Sets CONFLICT with QUERY_REASON_LOCKED. */
enum query_code locks_refuse(struct query_error *error);

enum txn_stored { STORED_NOTHING, STORED_OPEN, STORED_PREPARED, STORED_COMMITTED, STORED_ABORTED };

/* What a partition has stored about one id, and its clock. */
struct txn_facts {
	enum txn_stored stored;
	uint64_t stamp; /* of a committed transaction */
	uint64_t clock, horizon_us;
};

int locks_read_facts(struct locks *l, struct txn_id id, struct txn_facts *facts);
/* Appends the stored step of a prepared transaction; or the stored results of a decided one, if *has_any is set. */
int locks_read_body(struct locks *l, struct txn_id id, struct buf *out);
int locks_read_results(struct locks *l, struct txn_id id, struct buf *out, bool *has_any);

/* ---- writing */

/* Adds the claim, which conflicts with no other holder, to the locks of a transaction that is not prepared yet. body
 * is the step to store if holder->prepared is set. */
int locks_take(struct locks *l, const struct lock_holder *holder, const struct partition_claim *claim, const void *body,
	       size_t len);
int locks_release(struct locks *l, struct txn_id id);

/* results may be NULL. */
int locks_store_outcome(struct locks *l, struct txn_id id, uint64_t stamp, struct partition_set participants,
			const struct buf *results);
int locks_correct_stamp(struct locks *l, struct txn_id id, uint64_t stamp);
int locks_raise_clock(struct locks *l, uint64_t to);
/* A mark that its partition has verified replaces those of older generations. */
int locks_raise_mark(struct locks *l, unsigned partition, struct mark to, bool is_verified);

#endif
