/*
 * turn.h - PRAGMA grizzly_turn_ms, with which a stream may keep others waiting for longer than query.turn_ms.
 *
 * The value belongs to the stream and not to a connection, so neither a rollback nor a replay changes it.
 */
#ifndef GRIZZLY_ENGINE_TRANSACTION_TURN_H
#define GRIZZLY_ENGINE_TRANSACTION_TURN_H

#include "engine/transaction/stream.h"

#define TURN_SELECT_SIZE 64

/* How long the stream's transactions may keep others waiting. It is never less than query.turn_ms. */
uint64_t stream_run_turn_ms(const struct stream_run *run);

/* Tells that to those who wait for the claims which the stream has now. */
void turn_announce(const struct stream_run *run);

/* If the current statement is that PRAGMA, this applies it, and replaces it by a SELECT of the result, which borrows
 * `select`. False: the statement has failed, and the run has moved on. */
bool turn_apply_pragma(struct stream_run *run, struct query_statement *statement, char select[TURN_SELECT_SIZE]);

#endif
