/* snapshots.c - see scheduler_priv.h: whether an owner's snapshot is recent enough for a statement. */
#include "engine/claims/rules/scheduler_priv.h"

#include <assert.h>

#include "common/base/container.h"

struct write_search {
	struct claim_search search;
	const struct claim_owner *writer; /* NULL: any whose commit has been granted its claims */
};

static bool has_claimed_commit(const struct claim_owner *o)
{
	return o->step == STEP_CLAIMS_COMMIT && owner_is_committing(o);
}

static enum claim_visit visit_write(struct claim_search *search, const struct claim_entry *e)
{
	const struct claim_owner *writer = CONTAINER_OF(search, struct write_search, search)->writer;

	if (writer != NULL ? e->owner != writer : !has_claimed_commit(e->owner))
		return VISIT_NEXT_OWNER;
	return row_claims_conflict(search->claim, e->claim) ? VISIT_FOUND : VISIT_NEXT;
}

static bool meets_held_write(const struct scheduler *s, const struct row_claim *read, const struct claim_owner *writer)
{
	struct write_search w = {{.claim = read, .visit = visit_write}, writer};

	return claim_index_find(&s->held, &w.search) != NULL;
}

bool scheduler_may_bypass_snapshot(const struct scheduler *s, const struct claim_owner *o,
				   const struct claim_set *reads)
{
	if (o->has_dropped_claim || reads->bytes.failed || o->snapshot < s->history.last_forgotten)
		return false;
	for (const struct row_claim *c = NULL; (c = claim_set_next(reads, c)) != NULL;)
		if (c->shape.kind != CLAIM_READ || meets_held_write(s, c, o))
			return false;
	return true;
}

static bool is_outdated(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c)
{
	union claim_buffer buffer;
	struct row_claim *read;

	if (!claim_is_lock(&c->shape))
		return c->shape.kind == CLAIM_READ && write_history_outdates(&s->history, o->snapshot, c);
	read = row_claim_copy(&buffer, c, ALL_COLUMNS);
	read->shape.kind = CLAIM_READ;
	read->shape.columns = ALL_COLUMNS;
	return write_history_outdates(&s->history, o->snapshot, read);
}

/* A commit enters the history when its owner leaves. Before that, it may be visible, and a retry may succeed. */
bool scheduler_is_outdated(const struct scheduler *s, const struct claim_owner *o, const struct claim_set *set)
{
	union claim_buffer buffer;

	assert(o->has_snapshot);
	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;)
		if (is_outdated(s, o, c) || (c->shape.kind == CLAIM_READ && meets_held_write(s, c, NULL)))
			return true;
	if (meets_held_write(s, row_claim_init(&buffer, CLAIM_READ, SCHEMA_TABLE, ALL_COLUMNS), NULL))
		return true;
	return set->bytes.failed || o->snapshot < s->history.last_forgotten;
}

bool snapshot_is_stale(const struct scheduler *s, const struct claim_owner *o)
{
	const bool has_new_locks = o->is_read_committed && o->request.lock_hash != o->snapshot_locks;
	const uint64_t polled = o->request.polled_table;
	union claim_buffer buffer;

	if (!o->has_snapshot || o->step >= STEP_CLAIMS_COMMIT)
		return false;
	if (o->is_passed) /* The replay at its first write tells whether it can go on. */
		return !owner_keeps_snapshot(o);
	/* It has held these claims since its snapshot. A long replay could outlast the history again and again. */
	if (o->has_moved && !(o->is_read_committed ? has_new_locks : o->request.has_locks) &&
	    o->snapshot < s->history.last_forgotten)
		return false;
	for (const struct claim_entry *e = o->asked; e != NULL; e = e->next)
		if ((has_new_locks || !claim_is_lock(&e->claim->shape)) && is_outdated(s, o, e->claim))
			return true;
	return polled != 0 && write_history_outdates(&s->history, o->snapshot,
						     row_claim_init(&buffer, CLAIM_READ, polled, ALL_COLUMNS));
}
