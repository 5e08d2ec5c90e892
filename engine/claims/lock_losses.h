/*
 * lock_losses.h - the row locks that have ended without their client's COMMIT or ROLLBACK, until the log says so.
 *
 * The client may replay its transaction on the next master, which does not know who has had the rows meanwhile. So
 * nobody gets these locks until a record that revokes their receipt is committed, or the term ends. Any thread.
 */
#ifndef GRIZZLY_ENGINE_CLAIMS_LOCK_LOSSES_H
#define GRIZZLY_ENGINE_CLAIMS_LOCK_LOSSES_H

#include "engine/claims/claims.h"

struct lock_loss {
	struct lock_receipt receipt;
	struct claimant heir; /* has the locks meanwhile */
	bool has_failed;      /* an attempt to record it */
	STAILQ_ENTRY(lock_loss) listed;
};

STAILQ_HEAD(lock_loss_list, lock_loss);

/* claimant_release() adds the loss of an aborted claimant. The writer ends the write lock without the holder's claimant,
 * so it adds the receipt alone, and grants that lock to nobody while there are losses. */
void lock_losses_add(struct claims *all, const struct lock_receipt *receipt);
bool lock_losses_exist(const struct claims *all); /* also those that are taken; it locks no mutex */

/* Moves the losses that nobody is recording to `out`. The caller ends each one, or returns it for another attempt. */
void lock_losses_take(struct claims *all, struct lock_loss_list *out);
void lock_loss_end(struct lock_loss *loss);
void lock_loss_return(struct lock_loss *loss);

#endif
