/*
 * blockers.c - see scheduler_priv.h.
 *
 * A new waiter queues behind the last earlier one. The waiters for a row thus form a chain, and a release checks only
 * the first of them.
 */
#include "engine/claims/rules/scheduler_priv.h"

#include "common/base/array.h"
#include "common/base/container.h"

/* The queue only makes waits fair, so these limits trade a little of that for bounded time. */
#define QUEUE_VISITS_MAX   64
#define COMPARED_PAIRS_MAX 4096

#define PASSED_MAX 256

struct blocker_search {
	struct claim_search search;
	const struct claim_owner *waiter;
	unsigned visits;
};

static struct passed_owner *find_passed(const struct claim_owner *o, const struct claim_owner *other)
{
	for (size_t i = 0; i < o->passed_count; i++)
		if (o->passed[i].number == other->number)
			return &o->passed[i];
	return NULL;
}

bool blockers_pass(struct claim_owner *o, const struct claim_owner *blocker, enum claim_harm harm)
{
	struct passed_owner *passed = find_passed(o, blocker);

	if (passed == NULL) {
		if (o->passed_count == PASSED_MAX || !ARRAY_RESERVE(o->passed, o->passed_capacity, o->passed_count + 1))
			return false;
		passed = &o->passed[o->passed_count++];
	}
	*passed = (struct passed_owner){blocker->number, harm};
	return true;
}

/* ---- holders */

static enum claim_harm harm_of(const struct claim_owner *o, const struct row_claim *c, const struct claim_entry *held)
{
	if (o->step == STEP_CLAIMS_COMMIT || owner_is_committing(held->owner))
		return HARM_COMMIT;
	if (c->shape.kind == CLAIM_GUESS || held->claim->shape.kind == CLAIM_GUESS)
		return HARM_GUESS;
	if (c->shape.kind == CLAIM_INTENT)
		return HARM_INTENT;
	return c->shape.kind == CLAIM_READ ? HARM_READ : HARM_WRITE;
}

static enum claim_visit visit_held(struct claim_search *search, const struct claim_entry *e)
{
	const struct claim_owner *o = CONTAINER_OF(search, struct blocker_search, search)->waiter;
	const struct passed_owner *passed;

	if (e->owner == o || e->owner->is_abandoned || !row_claims_conflict(search->claim, e->claim))
		return VISIT_NEXT;
	passed = find_passed(o, e->owner);
	return passed == NULL || passed->harm < harm_of(o, search->claim, e) ? VISIT_FOUND : VISIT_NEXT;
}

struct wait_edge blockers_find_holder(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c)
{
	struct blocker_search b = {.search = {.claim = c, .visit = visit_held}, .waiter = o};
	const struct claim_entry *e = claim_index_find(&s->held, &b.search);

	return e != NULL ? (struct wait_edge){e->owner, c, harm_of(o, c, e)} : (struct wait_edge){0};
}

/* ---- earlier waiters */

static bool may_wait_for(const struct claim_owner *waiter, const struct claim_owner *o)
{
	if (waiter->blocker == o || waiter->asked_count * o->held_count > COMPARED_PAIRS_MAX)
		return true;
	for (const struct claim_entry *held = o->held; held != NULL; held = held->next)
		for (const struct claim_entry *wanted = waiter->asked; wanted != NULL; wanted = wanted->next)
			if (row_claims_conflict(held->claim, wanted->claim))
				return true;
	return false;
}

static enum claim_visit visit_wanted(struct claim_search *search, const struct claim_entry *e)
{
	struct blocker_search *b = CONTAINER_OF(search, struct blocker_search, search);

	if (++b->visits > QUEUE_VISITS_MAX) {
		b->visits = 0;
		return VISIT_NEXT_GROUP;
	}
	if (e->owner->ticket >= b->waiter->ticket || !row_claims_conflict(search->claim, e->claim))
		return VISIT_NEXT;
	return find_passed(b->waiter, e->owner) != NULL || may_wait_for(e->owner, b->waiter) ? VISIT_NEXT : VISIT_FOUND;
}

static struct wait_edge find_waiter(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c)
{
	struct blocker_search b = {.search = {c, o->has_waited, visit_wanted}, .waiter = o};
	const struct claim_entry *e = claim_index_find(&s->wanted, &b.search);

	return e != NULL ? (struct wait_edge){e->owner, c, HARM_QUEUE} : (struct wait_edge){0};
}

struct wait_edge blockers_find(const struct scheduler *s, const struct claim_owner *o)
{
	struct wait_edge found = {0};

	if (o->has_timed_out)
		return found;
	for (const struct claim_entry *e = o->asked; e != NULL && found.blocker == NULL; e = e->next)
		found = find_waiter(s, o, e->claim);
	for (const struct claim_entry *e = o->asked; e != NULL && found.blocker == NULL; e = e->next)
		found = blockers_find_holder(s, o, e->claim);
	return found;
}
