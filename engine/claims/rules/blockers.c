/*
 * blockers.c - see scheduler_priv.h.
 *
 * A new waiter queues behind the last earlier one. The waiters for a row thus form a chain, and a release checks only
 * the first of them.
 */
#include "engine/claims/rules/scheduler_priv.h"

#include <assert.h>

#include "common/base/array.h"
#include "common/base/container.h"

/* The queue only makes waits fair, so these limits trade a little of that for bounded time. */
#define QUEUE_VISITS_MAX   64
#define COMPARED_PAIRS_MAX 4096

#define PASSED_MAX 256

struct blocker_search {
	struct claim_search search;
	const struct claim_owner *waiter;
	bool is_for_lock; /* it finds either the conflicts that involve a lock, or the others */
	unsigned visits;
};

static bool involves_lock(const struct row_claim *a, const struct row_claim *b)
{
	return claim_shapes_exclude(&a->shape, &b->shape);
}

static bool is_key_check(const struct row_claim *c)
{
	return c->shape.key_check != KEY_CHECK_NONE;
}

/* A wide write at READ COMMITTED comes with exact key checks. Those find a real conflict in the checker's own writes,
 * if these are exact. Its commit has nothing new for which it would have to wait. */
static bool needs_no_wide_write(const struct claim_owner *checker, const struct claim_owner *writer)
{
	if (!writer->is_read_committed || !writer->has_written)
		return false;
	return !checker->has_wide_writes || (writer->step == STEP_CLAIMS_COMMIT && !owner_is_committing(writer));
}

static bool check_ignores(const struct row_claim *check, const struct claim_owner *checker,
			  const struct row_claim *write, const struct claim_owner *writer)
{
	if (check->shape.key_check == KEY_CHECK_DEFERRED)
		return writer->step < STEP_CLAIMS_COMMIT || !write->shape.ignores_locks;
	if (check->shape.key_check == KEY_CHECK_DUPLICATE && write->shape.kind == CLAIM_WRITE)
		return write->shape.ignores_locks && !write->shape.has_old_rows;
	/* An intent has no computed columns. */
	if (is_key_check(check) && write->shape.kind != CLAIM_WRITE &&
	    (check->shape.ranged & ~write->shape.ranged) != 0)
		return true;
	if (is_key_check(check) && !involves_lock(check, write))
		return !check->shape.is_transient && needs_no_wide_write(checker, writer);
	return check->shape.key_check == KEY_CHECK_EXISTING && write->shape.ignores_locks;
}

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
	if (involves_lock(c, held->claim))
		return claim_is_lock(&held->claim->shape) || held->owner->is_read_committed ||
			       owner_is_committing(held->owner)
			   ? HARM_LOCK
			   : HARM_WRITTEN;
	if (owner_is_committing(held->owner))
		return HARM_COMMIT;
	/* A commit with DDL claims its rows separately. */
	if (o->step == STEP_CLAIMS_COMMIT)
		return c->shape.table == SCHEMA_TABLE ? HARM_WRITE_LOCK : HARM_COMMIT;
	if (o->step == STEP_CLAIMS_LOCK || o->request.writes_schema)
		return HARM_WRITE_LOCK;
	/* One rare transaction may have taught an intent, so it gives way before a real write does. */
	if (c->shape.kind == CLAIM_INTENT || c->shape.kind == CLAIM_GUESS || held->claim->shape.kind == CLAIM_GUESS)
		return HARM_GUESS;
	return c->shape.kind == CLAIM_READ ? HARM_READ : HARM_WRITE;
}

/* A new master guesses a write for every read. Replays would miss their head start if they waited for such guesses. */
static bool passes_guess(const struct claim_owner *o, const struct row_claim *c, const struct row_claim *other)
{
	return o->is_replay && (c->shape.kind == CLAIM_GUESS || other->shape.kind == CLAIM_GUESS);
}

/* A write waits until the order of the row's commits is certain. The commit of a transaction has waited in its
 * statements, and the writer orders the writes that have no statements. */
static bool passes_write(const struct claim_owner *o, const struct row_claim *c, const struct claim_entry *other)
{
	if (!claims_are_writes(&c->shape, &other->claim->shape))
		return false;
	if (other->owner->only_prepares && o->step == STEP_CLAIMS_STATEMENT)
		return false;
	return owner_is_committing(other->owner) ||
	       (o->step == STEP_CLAIMS_COMMIT && (o->has_written || !other->owner->has_written));
}

/* After a wait for a higher key, a read such as max(id) would fail. So the other commit waits instead. */
static bool passes_higher_key(const struct claim_owner *o, const struct row_claim *c, const struct claim_entry *held)
{
	return c->shape.pinned == 0 && !owner_is_committing(held->owner) && commit_order_hides(o, c, held->claim);
}

static enum claim_visit visit_held(struct claim_search *search, const struct claim_entry *e)
{
	const struct blocker_search *b = CONTAINER_OF(search, struct blocker_search, search);
	const struct claim_owner *o = b->waiter;
	const struct passed_owner *passed;

	if (involves_lock(search->claim, e->claim) != b->is_for_lock)
		return VISIT_NEXT_GROUP;
	/* The writer could not commit that write before the holder of the write lock has ended. */
	if (o->has_write_lock && !claim_is_lock(&e->claim->shape) && !is_key_check(e->claim))
		return VISIT_NEXT_GROUP;
	if (e->owner == o || (e->owner->is_abandoned && !b->is_for_lock))
		return VISIT_NEXT_OWNER;
	if (!row_claims_conflict(search->claim, e->claim))
		return VISIT_NEXT;
	/* The writer orders an earlier holder of the write lock, or a single write, before or after this holder. */
	if (o->has_write_lock && o->step == STEP_CLAIMS_LOCK && !e->owner->has_snapshot)
		return VISIT_NEXT_OWNER;
	/* Key locks order these two. Waiting for a claim would cost the winner of their deadlock its locks. */
	if (!b->is_for_lock && o->has_key_locks && e->owner->has_key_locks && e->owner->ticket == 0 &&
	    e->claim->shape.table != SCHEMA_TABLE && !owner_is_committing(e->owner))
		return VISIT_NEXT_OWNER;
	if (passes_guess(o, search->claim, e->claim) || check_ignores(search->claim, o, e->claim, e->owner) ||
	    check_ignores(e->claim, e->owner, search->claim, o))
		return VISIT_NEXT_OWNER;
	if (passes_write(o, search->claim, e))
		return VISIT_NEXT_OWNER;
	/* The writer has executed that commit before this one. */
	if (search->claim->shape.is_transient && o->step == STEP_CLAIMS_COMMIT && owner_is_committing(e->owner))
		return VISIT_NEXT_OWNER;
	passed = find_passed(o, e->owner);
	if (passed != NULL && passed->harm >= harm_of(o, search->claim, e))
		return VISIT_NEXT_OWNER;
	return passes_higher_key(o, search->claim, e) ? VISIT_NEXT : VISIT_FOUND;
}

struct wait_edge blockers_find_holder(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c,
				      bool is_for_lock)
{
	struct blocker_search b = {
	    .search = {.claim = c, .visit = visit_held, .ignored = o}, .waiter = o, .is_for_lock = is_for_lock};
	const struct claim_entry *e = claim_index_find(&s->held, &b.search);

	return e != NULL ? (struct wait_edge){e->owner, c, harm_of(o, c, e), is_for_lock, 0} : (struct wait_edge){0};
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

/* A private write has a lock for each row, and a commit has only the write. */
static bool stands_for_row(const struct claim_owner *o, const struct row_claim *c)
{
	return claim_is_lock(&c->shape) || (o->step == STEP_CLAIMS_COMMIT && c->shape.kind == CLAIM_WRITE);
}

static bool is_reached(const struct claim_entry *wanted)
{
	const struct claim_owner *o = wanted->owner;

	return o->reached == 0 || (wanted->position - o->held_count < o->reached && stands_for_row(o, wanted->claim));
}

/* A lock with no_wait may take a free row that a waiter wants together with others, but not again and again. */
static bool is_ahead(const struct claim_entry *wanted, const struct claim_owner *o, const struct row_claim *c)
{
	if (!is_reached(wanted))
		return false;
	if (c->no_wait)
		return wanted->owner != o && wanted->owner->is_overtaken;
	if (wanted->owner->yields && c->shape.table == SCHEMA_TABLE && !o->will_lock)
		return false;
	return wanted->owner->ticket < o->ticket;
}

static enum claim_visit visit_wanted(struct claim_search *search, const struct claim_entry *e)
{
	struct blocker_search *b = CONTAINER_OF(search, struct blocker_search, search);

	if (involves_lock(search->claim, e->claim) != b->is_for_lock)
		return VISIT_NEXT_GROUP;
	if (passes_guess(b->waiter, search->claim, e->claim))
		return VISIT_NEXT_GROUP;
	/* As in PostgreSQL, a constraint waits only for the keys that others have already written. */
	if (is_key_check(search->claim) || is_key_check(e->claim))
		return VISIT_NEXT_GROUP;
	if (++b->visits > QUEUE_VISITS_MAX) {
		b->visits = 0;
		return VISIT_NEXT_GROUP;
	}
	if (!is_ahead(e, b->waiter, search->claim) || !row_claims_conflict(search->claim, e->claim) ||
	    passes_write(b->waiter, search->claim, e) || passes_higher_key(b->waiter, search->claim, e))
		return VISIT_NEXT;
	return find_passed(b->waiter, e->owner) != NULL || may_wait_for(e->owner, b->waiter) ? VISIT_NEXT : VISIT_FOUND;
}

static struct wait_edge find_waiter(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c,
				    bool is_for_lock)
{
	struct blocker_search b = {
	    .search = {c, o->has_waited || c->no_wait, .visit = visit_wanted}, .waiter = o, .is_for_lock = is_for_lock};
	const struct claim_entry *e = o->has_write_lock ? NULL : claim_index_find(&s->wanted, &b.search);

	return e != NULL ? (struct wait_edge){e->owner, c, HARM_QUEUE, is_for_lock, 0} : (struct wait_edge){0};
}

/* ---- a request */

static struct claim_owner *other_row_locker(const struct scheduler *s, const struct claim_owner *o)
{
	struct claim_owner *first = TAILQ_FIRST(&s->row_lockers);

	return first == o ? TAILQ_NEXT(first, in_row_lockers) : first;
}

bool scheduler_has_other_locker(const struct scheduler *s, const struct claim_owner *o)
{
	return other_row_locker(s, o) != NULL;
}

bool scheduler_is_taken(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *lock)
{
	assert(lock->no_wait);
	return blockers_find_holder(s, o, lock, true).blocker != NULL || find_waiter(s, o, lock, true).blocker != NULL;
}

/* A request with no_wait still waits in the tables that it only reads. Otherwise two workers would both read a parent
 * row that they will rewrite, and one would fail after its job. */
static bool passes_claims(const struct claim_owner *o, const struct row_claim *c)
{
	return o->request.no_wait && o->step == STEP_CLAIMS_STATEMENT &&
	       own_claims_lock_in(&o->request, c->shape.table);
}

static struct wait_edge find_for_rows(const struct scheduler *s, const struct claim_owner *o, bool is_for_lock)
{
	const bool queues = !o->skips_queue && !(is_for_lock && o->request.no_wait);
	struct wait_edge found = {0};

	for (const struct claim_entry *e = o->asked; e != NULL && found.blocker == NULL && queues; e = e->next)
		if (is_for_lock || !passes_claims(o, e->claim))
			found = find_waiter(s, o, e->claim, is_for_lock);
	for (const struct claim_entry *e = o->asked; e != NULL && found.blocker == NULL; e = e->next)
		if (is_for_lock || !passes_claims(o, e->claim))
			found = blockers_find_holder(s, o, e->claim, is_for_lock);
	return found;
}

/* PostgreSQL locks one row after another, so a waiter does not delay the users of its later rows. */
static struct wait_edge find_first_locked_row(const struct scheduler *s, const struct claim_owner *o)
{
	struct wait_edge found = {0};

	for (size_t i = 0; i < o->asked_count && found.blocker == NULL; i++) {
		const struct row_claim *c = o->own[o->held_count + i].claim;

		if (!stands_for_row(o, c) && !is_key_check(c))
			continue;
		if (!o->skips_queue && !o->request.no_wait)
			found = find_waiter(s, o, c, true);
		if (found.blocker == NULL)
			found = blockers_find_holder(s, o, c, true);
		found.reached = i + 1;
	}
	return found;
}

static bool needs_known_writes(const struct claim_owner *o)
{
	if (o->passes_claims)
		return o->request.excludes_writers;
	return o->request.has_locks || o->request.checks_duplicates ||
	       ((o->has_taken_row || o->reads_largest_key) && !o->is_read_committed && !o->has_key_locks);
}

static struct wait_edge find_for_locks(const struct scheduler *s, const struct claim_owner *o)
{
	struct wait_edge found = find_for_rows(s, o, true);

	if (found.blocker != NULL) {
		const struct wait_edge first = o->is_read_committed ? find_first_locked_row(s, o) : found;

		return first.blocker != NULL ? first : found;
	}
	found = (struct wait_edge){.harm = HARM_LOCK, .is_for_lock = true};
	if (needs_known_writes(o) && o->step == STEP_CLAIMS_STATEMENT && !o->has_write_lock)
		found.blocker = TAILQ_FIRST(&s->write_lockers); /* (5) */
	if (found.blocker == NULL && o->request.writes_any_table)
		found.blocker = other_row_locker(s, o);
	return found;
}

struct wait_edge blockers_find(const struct scheduler *s, const struct claim_owner *o)
{
	const bool may_meet_lock = s->has_seen_locks || !TAILQ_EMPTY(&s->write_lockers);
	const struct wait_edge found = may_meet_lock ? find_for_locks(s, o) : (struct wait_edge){0};

	if (found.blocker != NULL || o->has_timed_out || o->passes_claims || o->has_write_lock ||
	    owner_keeps_snapshot(o))
		return found;
	return find_for_rows(s, o, false);
}
