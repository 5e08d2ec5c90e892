/*
 * lost_locks.h - commits a record for each loss of locks (engine/claims/lock_losses.h).
 *
 * The record is a revoked idempotency key, which makes the next master refuse the replay
 * (engine/transaction/lock_replay.h).
 */
#ifndef GRIZZLY_GATEWAY_HRANA_LOST_LOCKS_H
#define GRIZZLY_GATEWAY_HRANA_LOST_LOCKS_H

#include "engine/claims/lock_losses.h"
#include "gateway/role.h"

/* Submits the records that are due, and again those that have failed. Any thread but the writer's. */
void lost_locks_record(struct claims *claims, const struct role_functions *role);

#endif
