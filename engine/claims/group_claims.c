/* group_claims.c - see group_claims.h. */
#include "engine/claims/group_claims.h"

#include "common/base/container.h"
#include "engine/claims/claims_priv.h"

/* ---- requests */

static void add_scope(struct claim_set *set, enum claim_scope scope)
{
	union claim_buffer buffer;

	if (scope >= SCOPE_SCHEMA)
		claim_set_add(set, row_claim_init(&buffer, CLAIM_WRITE, SCHEMA_TABLE, ALL_COLUMNS));
	if (scope >= SCOPE_ALL_ROWS)
		claim_set_add(set, row_claim_init(&buffer, CLAIM_WRITE, ANY_TABLE, 0));
}

void claimant_add_scope(struct claimant *c)
{
	add_scope(&c->locks, c->scope);
}

bool claimant_widen_scope(struct claimant *c, enum claim_scope scope, uint64_t label)
{
	if (scope <= c->scope)
		return true;
	pthread_mutex_lock(&c->all->mutex);
	claims_join_as_transaction(c, label);
	claims_unlock(c->all);
	c->runs_ddl = true;
	c->passes_claims = false;
	add_scope(&c->locks, scope);
	if (claimant_request(c, STEP_CLAIMS_STATEMENT, &(struct claim_set){0}) != CLAIMS_GRANTED)
		return false;
	c->scope = scope;
	return true;
}

void claimant_order_commit(struct claimant *c, uint64_t unwatched_since_us)
{
	pthread_mutex_lock(&c->all->mutex);
	c->unwatched_since_us = unwatched_since_us;
	c->orders_commit = true;
	pthread_mutex_unlock(&c->all->mutex);
}

void claimant_keep_request(struct claimant *c)
{
	pthread_mutex_lock(&c->all->mutex);
	scheduler_keep_request(&c->owner);
	pthread_mutex_unlock(&c->all->mutex);
}

void claims_stay_in_use(struct claims *all)
{
	pthread_mutex_lock(&all->mutex);
	all->in_use_until_ms = UINT64_MAX;
	pthread_mutex_unlock(&all->mutex);
}

/* ---- waits */

uint64_t claimant_get_blocker_label(const struct claimant *c)
{
	uint64_t label = 0;

	pthread_mutex_lock(&c->all->mutex);
	if (c->owner.verdict == CLAIMS_WAIT)
		label = scheduler_blocker_label(c->all->scheduler, &c->owner);
	pthread_mutex_unlock(&c->all->mutex);
	return label;
}

/* Mutex held. Returns the owner whose wait has the least harm, or NULL if c waits for no transaction of the group. */
static struct claim_owner *follow_wait(struct claimant *c, struct group_wait *wait)
{
	struct claim_owner *least = &c->owner;

	for (struct claim_owner *o = &c->owner; c->group_id != 0 && o->blocker != NULL; o = o->blocker) {
		const struct claimant *holder = CONTAINER_OF(o->blocker, struct claimant, owner);

		if (o->harm < least->harm)
			least = o;
		if (holder->group_id != 0) {
			*wait = (struct group_wait){c->group_id, holder->group_id, least->harm};
			return least;
		}
	}
	return NULL;
}

void claims_each_group_wait(struct claims *all, void (*visit)(void *arg, const struct group_wait *wait), void *arg)
{
	struct group_wait wait;
	struct claimant *c;

	pthread_mutex_lock(&all->mutex);
	TAILQ_FOREACH(c, &all->waiting, listed)
		if (follow_wait(c, &wait) != NULL)
			visit(arg, &wait);
	pthread_mutex_unlock(&all->mutex);
}

void claims_end_deadlock(struct claims *all, const struct group_wait *victim)
{
	struct claim_owner *least = NULL;
	struct group_wait wait = {0};
	struct claimant *c;

	pthread_mutex_lock(&all->mutex);
	TAILQ_FOREACH(c, &all->waiting, listed)
		if (c->group_id == victim->waiter)
			least = follow_wait(c, &wait);
	if (least != NULL && wait.holder == victim->holder && wait.harm == victim->harm)
		scheduler_end_deadlock(all->scheduler, least);
	claims_unlock(all);
}
