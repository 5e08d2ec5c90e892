/*
 * turn.h - a stream's two limits on waits. With PRAGMA grizzly_turn_ms it may keep others waiting for longer than
 * query.turn_ms, and with PRAGMA busy_timeout it waits for the write lock for less than its time limit.
 *
 * The values belong to the stream and not to a connection, so neither a rollback nor a replay changes them.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TURN_H
#define GRIZZLY_ENGINE_TRANSACTION_TURN_H

#include "engine/transaction/stream.h"

#define TURN_SELECT_SIZE 64
#define TURN_MS_MAX      3600000 /* a baton has 22 bits for it, and 10 for the busy_code */

/* How long the stream's transactions may keep others waiting. It is never less than query.turn_ms. */
uint64_t stream_run_turn_ms(const struct stream_run *run);

/* The same between two requests of a holder of the write lock. */
uint64_t stream_run_idle_ms(const struct stream_run *run);

/* How long it waits for one holder of the write lock. */
uint64_t stream_run_busy_timeout_ms(const struct stream_run *run);

/* Tells its turn to those who wait for the claims which the stream has now. */
void turn_announce(const struct stream_run *run);

/* If the current statement is one of those PRAGMAs, this applies it, and replaces it by a SELECT of the result, which borrows
 * `select`. False: the statement has failed, and the run has moved on. */
bool turn_apply_pragma(struct stream_run *run, struct query_statement *statement, char select[TURN_SELECT_SIZE]);

#endif
