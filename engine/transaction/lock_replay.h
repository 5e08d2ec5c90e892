/* lock_replay.h - applies the lock receipt (replay_value.h) with which a client replays a statement that locks rows. */
#ifndef GRIZZLY_ENGINE_TRANSACTION_LOCK_REPLAY_H
#define GRIZZLY_ENGINE_TRANSACTION_LOCK_REPLAY_H

#include "engine/transaction/segment.h"

/* Follows row_locks_begin(). The claimant will then refuse the locks if another client may have had them. */
void lock_replay_begin(struct statement_locks *locks, const struct segment *g);
/* The same for a receipt that has been read. NULL stands for an invalid one. */
void lock_replay_apply(struct lock_search *search, struct query_conn *c, const struct lock_receipt *old);
void lock_replay_use_receipt(struct claimant *claimant, struct query_conn *c,
			     const struct lock_receipt *old); /* of a write */

/* The idempotency key that a master revokes before it takes the locks from that attempt of the transaction. With the
 * term 0 and a statement's time, it stands for an ordered value (claims.h). */
void lock_replay_format_id(char out[KEY_ID_SIZE], const struct lock_receipt *receipt);
/* A discarded record and a failed lookup count too. The client's budget does not pay for it. */
bool lock_replay_may_be_revoked(struct query_conn *c, const struct lock_receipt *receipt);

#endif
