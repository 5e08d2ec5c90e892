/*
 * client_replay.h - lets a statement return a replay value (replay_value.h), and applies the one that a client brings
 * from a transaction that it has lost.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_CLIENT_REPLAY_H
#define GRIZZLY_ENGINE_TRANSACTION_CLIENT_REPLAY_H

#include "engine/transaction/segment.h"

/* Whether the current statement gets a value. It then needs a tape and a stopped clock, even if it is not logged. */
bool client_replay_is_wanted(const struct segment *g);
void client_replay_begin(const struct segment *g, struct execution *x);
void client_replay_put_value(const struct execution *x); /* for the end of its result, if it gets one */
/* Tells the claimant that a parallel statement on c has generated a key or used the clock. */
void client_replay_note_ordered_value(const struct execution *x, struct query_conn *c);

/* Whether the statement's new keys leave the gap for other clients' replays (rowid_counters.h). */
bool client_replay_leaves_gap(const struct segment *g);

#endif
