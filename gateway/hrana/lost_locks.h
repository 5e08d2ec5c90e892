/*
 * lost_locks.h - commits a record when this master ends the locks of a transaction that its client may replay.
 *
 * The next master does not know who got the locks afterwards, so the record makes it refuse the replay. The record is a
 * revoked idempotency key (engine/transaction/lock_replay.h). Any thread.
 */
#ifndef GRIZZLY_GATEWAY_HRANA_LOST_LOCKS_H
#define GRIZZLY_GATEWAY_HRANA_LOST_LOCKS_H

#include "engine/claims/claims.h"
#include "gateway/role.h"

/* Calls release(arg) on any thread, once the record is committed or has failed. That takes about a second at most. */
void lost_locks_record(const struct role_functions *role, const struct lock_receipt *receipt,
		       void (*release)(void *arg), void *arg);

#endif
