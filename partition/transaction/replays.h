/*
 * replays.h - the replay values (engine/transaction/group_value.h) of the statements in one group_txn_execute().
 *
 * stream_replay.c converts them from and to the client's texts, and transaction_replay.c applies and collects them.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_REPLAYS_H
#define GRIZZLY_PARTITION_TRANSACTION_REPLAYS_H

#include "engine/transaction/execution.h"
#include "engine/transaction/group_value.h"
#include "engine/transaction/stream.h"

struct statement_replay {
	bool is_wanted;
	bool had_locks; /* so it may lock only rows for which `old` has a valid receipt */
	struct group_value old, now;
	size_t first_entry; /* in the log */
};

/* All zero: the client keeps no replay values. */
struct batch_replay {
	struct statement_replay *statements;
	struct buf *texts; /* of their new values */
	size_t count;
	bool is_replay;      /* the request is a part of one */
	bool uses_values;    /* a statement has used the clock, random numbers or generated keys */
	uint64_t rowid_term; /* in which they have reserved AUTOINCREMENT keys */
};

/* For both, the run is at the batch's first statement. False: memory is short. */
bool batch_replay_read(struct batch_replay *b, const struct stream_run *run, size_t count);
void batch_replay_format(struct batch_replay *b, const struct stream_run *run);
void batch_replay_fini(struct batch_replay *b);

/* execution_run() with a replay value, for the current statement if it needs no rows and so no group_txn. */
enum execution_end stream_replay_run(const struct stream_run *run, const struct executor *on, struct execution *x);

#endif
