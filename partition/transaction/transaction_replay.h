/*
 * transaction_replay.h - gives the statements of a group_txn their old replay values, and collects the new ones.
 *
 * The router only carries the lock receipts, which each partition checks itself. A statement that locks rows is alone in
 * its operation. Each function does nothing unless the client keeps replay values.
 */
#ifndef GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_REPLAY_H
#define GRIZZLY_PARTITION_TRANSACTION_TRANSACTION_REPLAY_H

#include "partition/locks/row_search.h"
#include "partition/read/read.h"
#include "partition/transaction/transaction_priv.h"

/* ---- for the statement that is planned */

void txn_replay_seed_entry(struct group_txn *t, struct log_entry *e); /* before it counts in the log */
int64_t txn_replay_old_rowid(const struct group_txn *t);
/* These two enclose the run of a source. */
void txn_replay_begin_source(struct group_txn *t, struct group_reader *reader);
void txn_replay_end_source(struct group_txn *t, bool uses_time_or_seed);
/* Likewise for a search, whose picks take the place of the partitions' own. */
void txn_replay_begin_search(const struct group_txn *t, struct row_search *search);
void txn_replay_end_search(struct group_txn *t, const struct row_search *search);

/* ---- for the operation */

bool txn_replays_locks(const struct group_txn *t);
void txn_replay_fill_step(const struct group_txn *t, unsigned partition, struct step *execute);
void txn_replay_take_reply(struct group_txn *t, unsigned partition, struct step_reply *reply);
void txn_replay_forget_ids(struct group_txn *t); /* because another row may have one of the old ones */
void txn_replay_collect(struct group_txn *t);    /* once it has succeeded */

#endif
