/* lock_losses.c - see lock_losses.h. */
#include "engine/claims/lock_losses.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "engine/claims/claims_priv.h"

static struct lock_loss *create(struct claims *all, const struct lock_receipt *receipt)
{
	struct lock_loss *loss = malloc(sizeof(*loss));

	if (loss == NULL) {
		log_error("no memory is left to record the end of a transaction's locks");
		return NULL;
	}
	*loss = (struct lock_loss){.receipt = *receipt, .heir.all = all};
	all->loss_count++;
	return loss;
}

void lock_losses_add(struct claims *all, const struct lock_receipt *receipt)
{
	struct lock_loss *loss = create(all, receipt);

	if (loss != NULL)
		lock_loss_return(loss);
}

void claimant_lose_locks(struct claimant *c)
{
	struct lock_loss *loss = create(c->all, &c->receipt);

	if (loss == NULL)
		return;
	claimant_hand_over(c, &loss->heir);
	c->failure = FAILURE_NONE;
	lock_loss_return(loss);
}

bool lock_losses_exist(const struct claims *all)
{
	return all->loss_count > 0;
}

void lock_losses_take(struct claims *all, struct lock_loss_list *out)
{
	STAILQ_INIT(out);
	pthread_mutex_lock(&all->mutex);
	STAILQ_CONCAT(out, &all->losses);
	pthread_mutex_unlock(&all->mutex);
}

void lock_loss_end(struct lock_loss *loss)
{
	struct claims *all = loss->heir.all;

	claimant_release(&loss->heir);
	free(loss);
	all->loss_count--;
}

void lock_loss_return(struct lock_loss *loss)
{
	struct claims *all = loss->heir.all;

	pthread_mutex_lock(&all->mutex);
	STAILQ_INSERT_TAIL(&all->losses, loss, listed);
	pthread_mutex_unlock(&all->mutex);
}
