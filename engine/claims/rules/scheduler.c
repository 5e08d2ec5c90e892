/* scheduler.c - see scheduler.h, whose invariants the numbers refer to. */
#include "engine/claims/rules/scheduler_priv.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"

/* An owner's further claims get groups of their own. Each search looks at each group, so few owners may have any. */
#define SHARED_CLAIMS_MAX 1024

#define SMALL_REQUEST_MAX 64 /* claims */

/* ---- lists and chains */

/* list may be NULL. */
static void move_to(struct claim_owner *o, struct claim_owners *list)
{
	assert(o->blocker == NULL || o->list == &o->blocker->dependents); /* (1) */
	if (o->list != NULL)
		TAILQ_REMOVE(o->list, o, listed);
	if (list != NULL)
		TAILQ_INSERT_TAIL(list, o, listed);
	o->list = list;
	o->blocker = NULL;
}

void scheduler_uncheck(struct scheduler *s, struct claim_owner *waiter)
{
	move_to(waiter, &s->unchecked);
}

void scheduler_uncheck_dependents(struct scheduler *s, struct claim_owner *o)
{
	while (!TAILQ_EMPTY(&o->dependents))
		move_to(TAILQ_FIRST(&o->dependents), &s->unchecked);
}

/* False: memory was short for an entry. */
static bool index_chain(struct scheduler *s, struct claim_entry *chain, struct claim_index *x)
{
	bool is_complete = true;

	for (struct claim_entry *e = chain; e != NULL; e = e->next) {
		const bool is_apart = x == &s->held && e->position >= SHARED_CLAIMS_MAX; /* A queue needs one order. */

		claim_index_remove(e);
		is_complete &= is_apart ? claim_index_add_apart(x, e) : claim_index_add(x, e);
	}
	return is_complete;
}

static struct claim_entry *take_chain(struct scheduler *s, struct claim_entry **chain)
{
	struct claim_entry *first = *chain;

	for (struct claim_entry *e = first; e != NULL; e = e->next) {
		assert(s->counters.bytes >= e->bytes);
		s->counters.bytes -= e->bytes;
		claim_index_remove(e);
	}
	*chain = NULL;
	return first;
}

static void free_chain(struct scheduler *s, struct claim_entry **chain)
{
	for (struct claim_entry *e = take_chain(s, chain), *next; e != NULL; e = next) {
		next = e->next;
		free(e);
	}
}

/* ---- waits */

static void move_queue(struct claim_owner *head, uint64_t moved_ms)
{
	struct claim_owner *waiter;

	TAILQ_FOREACH(waiter, &head->dependents, listed)
		waiter->moved_ms = MAX(waiter->moved_ms, moved_ms);
}

static void end_wait(struct scheduler *s, struct claim_owner *o)
{
	if (o->verdict != CLAIMS_WAIT)
		return;
	s->counters.waiters--;
	move_to(o, &s->woken);
	move_queue(o, o->moved_ms);
	scheduler_uncheck_dependents(s, o);
}

static void drop_request(struct scheduler *s, struct claim_owner *o)
{
	if (o->asked != NULL)
		scheduler_uncheck_dependents(s, o);
	own_claims_drop_asked(o);
	free_chain(s, &o->asked);
	o->reads_by_key = 0;
	o->request = (struct claim_request){0};
}

/* Drops the owner's request, and ends its wait if it has one. */
static void scheduler_refuse(struct scheduler *s, struct claim_owner *o, enum claim_failure failure)
{
	end_wait(s, o);
	drop_request(s, o);
	o->verdict = CLAIMS_REFUSED;
	o->ticket = 0;
	if (failure != FAILURE_NONE)
		o->failure = failure;
}

static bool writes_unknown_rows(const struct claim_owner *o)
{
	return o->step == STEP_CLAIMS_LOCK || (o->step == STEP_CLAIMS_COMMIT && o->request.writes_any_table);
}

static void note_locks(struct scheduler *s, struct claim_owner *o)
{
	if (o->request.has_locks)
		o->lock_ticket = o->ticket;
	if (o->request.excludes_writers && !o->excludes_writers) {
		o->excludes_writers = true;
		TAILQ_INSERT_TAIL(&s->row_lockers, o, in_row_lockers);
	}
	if (writes_unknown_rows(o) && !o->has_write_lock) {
		o->has_write_lock = true;
		TAILQ_INSERT_TAIL(&s->write_lockers, o, in_write_lockers);
	}
}

static void grant(struct scheduler *s, struct claim_owner *o)
{
	if (!index_chain(s, o->asked, &s->held) && s->has_seen_locks) {
		scheduler_refuse(s, o, FAILURE_MEMORY);
		return;
	}
	end_wait(s, o);
	note_locks(s, o);
	o->verdict = snapshot_is_stale(s, o) ? CLAIMS_STALE : CLAIMS_GRANTED;
	o->has_moved = (o->claims_tables || o->is_read_committed) && o->verdict == CLAIMS_STALE;
}

static void pass_or_fail(struct scheduler *s, struct claim_owner *victim)
{
	if (victim->harm == HARM_LOCK || !blockers_pass(victim, victim->blocker, victim->harm)) {
		if (victim->harm >= HARM_WRITTEN) {
			scheduler_refuse(s, victim, FAILURE_DEADLOCK);
			return;
		}
		victim->has_timed_out = victim->skips_queue = true;
	}
	move_to(victim, &s->unchecked);
}

/* Restores (2), if the owner's new blocker has closed a cycle. Of equal waiters, the owner itself passes or fails. */
static void break_cycle(struct scheduler *s, struct claim_owner *o)
{
	struct claim_owner *least = o;
	uint64_t length = 0;

	if (TAILQ_EMPTY(&o->dependents))
		return;
	for (struct claim_owner *member = o->blocker; member != o; member = member->blocker) {
		if (member->blocker == NULL)
			return;
		length++;
		assert(length < s->counters.waiters); /* (2) */
		if (member->harm < least->harm)
			least = member;
	}
	if (least->harm > HARM_WRITE_LOCK && !o->has_deadlocked) {
		o->has_deadlocked = least->has_deadlocked = true;
		s->counters.deadlocks++;
	}
	pass_or_fail(s, least);
}

void scheduler_end_deadlock(struct scheduler *s, struct claim_owner *victim)
{
	assert(victim->verdict == CLAIMS_WAIT);
	if (victim->harm > HARM_WRITE_LOCK && !victim->has_deadlocked) {
		victim->has_deadlocked = true;
		s->counters.deadlocks++;
	}
	pass_or_fail(s, victim);
	scheduler_check_all(s);
}

static bool wants_taken_row(const struct scheduler *s, const struct claim_owner *o)
{
	for (const struct claim_entry *e = o->asked; e != NULL && o->request.no_wait; e = e->next)
		if (e->claim->no_wait && scheduler_is_taken(s, o, e->claim))
			return true;
	return false;
}

static void set_blocker(struct claim_owner *o, const struct wait_edge *b)
{
	assert(b->blocker != o);
	move_to(o, &b->blocker->dependents);
	o->blocker = b->blocker;
	o->blocked_claim = b->claim;
	o->blocker_number = b->blocker->number;
	o->harm = b->harm;
	o->reached = b->reached;
	o->waits_for_lock = b->is_for_lock;
	o->is_overtaken |= b->harm == HARM_LOCK && b->blocker->lock_ticket > o->ticket;
}

/* The end of one wait may decide a statement, so a small one runs again before it waits for something else. It keeps
 * its place in the queues. */
static bool runs_again_first(const struct claim_owner *o, const struct wait_edge *next)
{
	return o->is_read_committed && o->verdict == CLAIMS_WAIT && o->step != STEP_CLAIMS_LOCK &&
	       o->harm == HARM_LOCK &&
	       (next->blocker->number != o->blocker_number || next->claim != o->blocked_claim) &&
	       o->asked_count <= SMALL_REQUEST_MAX;
}

static void check(struct scheduler *s, struct claim_owner *o)
{
	struct wait_edge b;

	if (o->next_failure != FAILURE_NONE || wants_taken_row(s, o)) {
		scheduler_refuse(s, o, o->next_failure);
		o->next_failure = FAILURE_NONE;
		return;
	}
	b = blockers_find(s, o);
	if (b.blocker == NULL) {
		grant(s, o);
		return;
	}
	if (runs_again_first(o, &b)) {
		end_wait(s, o);
		o->verdict = CLAIMS_REFUSED;
		o->has_moved = false;
		return;
	}
	if (o->verdict != CLAIMS_WAIT) {
		o->verdict = CLAIMS_WAIT;
		s->counters.waiters++;
		s->counters.waits += !o->has_waited;
		o->has_waited = true;
		index_chain(s, o->asked, &s->wanted); /* Others may overtake a missing entry. */
	}
	set_blocker(o, &b);
	break_cycle(s, o);
}

/* This ends, because a waiter returns to the list only after a verdict, or with a higher harm that it may do. */
void scheduler_check_all(struct scheduler *s)
{
	while (!TAILQ_EMPTY(&s->unchecked))
		check(s, TAILQ_FIRST(&s->unchecked));
}

/* ---- requests */

static void begin_step(struct scheduler *s, struct claim_owner *o, enum claim_step step, uint64_t now_ms)
{
	/* The writer executes a commit again if its batch is rolled back, which does not renew its time to wait. */
	const bool is_repeated = o->ticket != 0 || (o->step == STEP_CLAIMS_COMMIT && o->has_waited);

	s->now_ms = MAX(s->now_ms, now_ms);
	drop_request(s, o);
	if (!is_repeated) {
		o->asked_ms = now_ms;
		o->snapshot_locks = 0;
		o->has_waited = o->has_deadlocked = o->has_timed_out = false;
		o->skips_queue = o->is_overtaken = o->yields = false;
	}
	if (step == STEP_CLAIMS_BEGIN)
		o->began_ms = now_ms;
	if (o->ticket == 0)
		o->ticket = ++s->last_ticket;
	if (o->last_read != 0)
		intents_note_followed(&s->intents, o->last_read);
	o->last_read = 0;
	o->step = step;
	scheduler_note_activity(o, now_ms);
}

/* The claims of a commit stay in `asked`, from where they go into the history. */
static void complete_step(struct claim_owner *o)
{
	o->ticket = 0;
	o->holds_locks |= o->request.has_locks;
	if (o->step >= STEP_CLAIMS_COMMIT)
		return;
	commit_order_keep_key(o);
	o->held_key_count += o->request.key_count;
	while (o->asked != NULL) {
		struct claim_entry *e = o->asked;

		o->asked = e->next;
		o->asked_count--;
		e->next = o->held;
		o->held = e;
		o->held_count++;
	}
}

static bool is_blocked_as_before(const struct scheduler *s, const struct claim_owner *o)
{
	struct wait_edge now;

	if (o->blocked_claim == NULL)
		return false;
	now = blockers_find_holder(s, o, o->blocked_claim, o->waits_for_lock);
	return now.blocker == o->blocker && now.harm == o->harm;
}

/* A check compares all claims of a request, so a large commit must not get one for each statement of its blocker. */
static void uncheck_freed_dependents(struct scheduler *s, struct claim_owner *o)
{
	for (struct claim_owner *waiter = TAILQ_FIRST(&o->dependents), *next; waiter != NULL; waiter = next) {
		next = TAILQ_NEXT(waiter, listed);
		if (!is_blocked_as_before(s, waiter))
			move_to(waiter, &s->unchecked);
	}
}

static void drop_transient_claims(struct scheduler *s, struct claim_owner *o)
{
	struct claim_entry *dropped = NULL;

	for (struct claim_entry **link = &o->asked, *e; (e = *link) != NULL;) {
		if (e->claim->shape.is_transient) {
			*link = e->next;
			e->next = dropped;
			dropped = e;
		} else {
			link = &e->next;
		}
	}
	if (dropped == NULL)
		return;
	own_claims_drop_transient(o);
	free_chain(s, &dropped);
	uncheck_freed_dependents(s, o);
	scheduler_check_all(s);
}

static void ask_for_set(struct scheduler *s, struct claim_owner *o, const struct claim_set *set)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(set, c)) != NULL;)
		own_claims_ask(s, o, c);
	o->request.is_incomplete |= set->bytes.failed;
	o->request.polled_table = set->polled_table;
	if (set->key.table != 0 && !ARRAY_RESERVE(o->keys, o->key_capacity, o->key_count + 1))
		o->next_failure = FAILURE_MEMORY;
	o->request.key = set->key;
}

/* Others need not wait for a reader that will probably end now, nor write after a commit that is on its way. */
static void release_waiters(struct scheduler *s, struct claim_owner *o)
{
	if (owner_only_reads(o)) {
		o->last_read = o->request.form;
		o->is_abandoned =
		    o->is_passed || (o->last_read != 0 && intents_is_always_last(&s->intents, o->last_read));
	}
	if (owner_is_committing(o))
		commit_order_mark_passed(s, o);
	else if (!o->is_abandoned)
		return;
	move_queue(o, s->now_ms);
	scheduler_uncheck_dependents(s, o);
	scheduler_check_all(s);
}

enum claim_verdict scheduler_request(struct scheduler *s, struct claim_owner *o, enum claim_step step,
				     const struct claim_set *set, uint64_t now_ms)
{
	const enum row_claim_kind use_of_schema = step == STEP_CLAIMS_LOCK ? CLAIM_WRITE : CLAIM_READ;
	union claim_buffer schema;

	assert(o->verdict != CLAIMS_WAIT && o->list == NULL);
	assert(step == STEP_CLAIMS_LOCK || (set == NULL) == (step == STEP_CLAIMS_BEGIN));
	begin_step(s, o, step, now_ms);
	if (step == STEP_CLAIMS_BEGIN || step == STEP_CLAIMS_LOCK)
		own_claims_ask(s, o, row_claim_init(&schema, use_of_schema, SCHEMA_TABLE, ALL_COLUMNS));
	if (set != NULL)
		ask_for_set(s, o, set);
	if (o->request.is_incomplete && s->has_seen_locks)
		scheduler_refuse(s, o, FAILURE_MEMORY);
	else
		check(s, o);
	scheduler_check_all(s);
	assert((o->verdict == CLAIMS_WAIT) == (o->blocker != NULL)); /* (1) */
	if (o->verdict != CLAIMS_WAIT)
		move_to(o, NULL);
	if (o->verdict == CLAIMS_GRANTED) {
		drop_transient_claims(s, o);
		complete_step(o);
		release_waiters(s, o);
	}
	return o->verdict;
}

struct claim_owner *scheduler_take_woken(struct scheduler *s)
{
	struct claim_owner *o = TAILQ_FIRST(&s->woken);

	if (o != NULL)
		move_to(o, NULL);
	return o;
}

/* ---- owners */

void scheduler_join(struct scheduler *s, struct claim_owner *o, uint64_t label)
{
	*o = (struct claim_owner){.label = label, .number = ++s->last_number};
	TAILQ_INIT(&o->dependents);
}

void scheduler_note_activity(struct claim_owner *o, uint64_t now_ms)
{
	o->active_ms = now_ms;
	o->is_abandoned = false;
}

void scheduler_note_snapshot(struct scheduler *s, struct claim_owner *o)
{
	if (o->key_count == 0 || !o->has_snapshot) {
		if (o->has_snapshot)
			TAILQ_REMOVE(&s->by_snapshot, o, by_snapshot);
		TAILQ_INSERT_TAIL(&s->by_snapshot, o, by_snapshot);
		o->history_from = s->history.last_commit;
	}
	o->has_snapshot = true;
	o->is_passed = false;
	o->snapshot = s->history.last_commit;
	o->snapshot_locks = o->verdict < CLAIMS_WAIT ? o->request.lock_hash : 0;
}

void scheduler_release_write_lock(struct scheduler *s, struct claim_owner *o)
{
	assert(o->has_write_lock && o->verdict != CLAIMS_WAIT);
	TAILQ_REMOVE(&s->write_lockers, o, in_write_lockers);
	o->has_write_lock = false;
	o->step = STEP_CLAIMS_STATEMENT;
	drop_request(s, o);
	scheduler_uncheck_dependents(s, o);
	scheduler_check_all(s);
}

void scheduler_undo_commit(struct scheduler *s, struct claim_owner *o)
{
	if (o->step != STEP_CLAIMS_COMMIT || o->verdict != CLAIMS_GRANTED)
		return;
	if (o->has_write_lock)
		TAILQ_REMOVE(&s->write_lockers, o, in_write_lockers);
	o->has_write_lock = false;
	if (o->ticket == 0)
		o->ticket = ++s->last_ticket;
	scheduler_uncheck_dependents(s, o);
	scheduler_check_all(s);
}

void scheduler_keep_request(struct claim_owner *o)
{
	if (o->step == STEP_CLAIMS_STATEMENT && o->ticket != 0 && o->verdict < CLAIMS_WAIT && !o->request.has_locks)
		complete_step(o);
}

static void update_history(struct scheduler *s, struct claim_owner *leaving)
{
	const struct claim_owner *oldest;

	if (leaving->has_snapshot)
		TAILQ_REMOVE(&s->by_snapshot, leaving, by_snapshot);
	oldest = TAILQ_FIRST(&s->by_snapshot);
	if (oldest != NULL && owner_is_committing(leaving))
		write_history_add(&s->history, take_chain(s, &leaving->asked));
	write_history_forget(&s->history, oldest != NULL ? oldest->history_from : s->history.last_commit);
}

/* Such owners do not count as progress of a queue, or slow pages that only read one row would run strictly in turn. */
static bool has_needless_intent(const struct claim_owner *o)
{
	if (o->has_written || o->holds_locks || o->step >= STEP_CLAIMS_COMMIT)
		return false;
	for (const struct claim_entry *e = o->held; e != NULL; e = e->next)
		if (e->claim->shape.kind == CLAIM_INTENT || e->claim->shape.kind == CLAIM_GUESS)
			return true;
	return false;
}

void scheduler_leave(struct scheduler *s, struct claim_owner *o)
{
	if (scheduler_blocks_others(o) && o->verdict != CLAIMS_WAIT && !has_needless_intent(o))
		move_queue(o, s->now_ms);
	s->counters.waiters -= o->verdict == CLAIMS_WAIT;
	move_to(o, NULL);
	for (const struct claim_entry *e = o->held; e != NULL; e = e->next)
		if (e->claim->form != 0)
			intents_count_use(&s->intents, e->claim->form, o->number,
					  o->has_written || o->step >= STEP_CLAIMS_COMMIT);
	if (o->has_write_lock)
		TAILQ_REMOVE(&s->write_lockers, o, in_write_lockers);
	if (o->excludes_writers)
		TAILQ_REMOVE(&s->row_lockers, o, in_row_lockers);
	update_history(s, o);
	free_chain(s, &o->asked);
	free_chain(s, &o->held);
	free(o->own);
	free(o->passed);
	free(o->keys);
	buf_fini(&o->overwritten);
	scheduler_uncheck_dependents(s, o);
	scheduler_check_all(s);
	assert(TAILQ_EMPTY(&o->dependents));
}

#define REPLACE_IN(list, o, heir, field)                                                                               \
	do {                                                                                                           \
		TAILQ_INSERT_AFTER(list, o, heir, field);                                                              \
		TAILQ_REMOVE(list, o, field);                                                                          \
	} while (0)

static void replace_owner(struct scheduler *s, struct claim_owner *o, struct claim_owner *heir)
{
	struct claim_owner *waiter;

	*heir = *o;
	o->overwritten = (struct buf){0};
	for (struct claim_entry *e = heir->held; e != NULL; e = e->next)
		e->owner = heir;
	for (struct claim_entry *e = heir->asked; e != NULL; e = e->next)
		e->owner = heir;
	TAILQ_INIT(&heir->dependents);
	TAILQ_CONCAT(&heir->dependents, &o->dependents, listed);
	TAILQ_FOREACH(waiter, &heir->dependents, listed) {
		waiter->blocker = heir;
		waiter->list = &heir->dependents;
	}
	if (o->has_snapshot)
		REPLACE_IN(&s->by_snapshot, o, heir, by_snapshot);
	if (o->has_write_lock)
		REPLACE_IN(&s->write_lockers, o, heir, in_write_lockers);
	if (o->excludes_writers)
		REPLACE_IN(&s->row_lockers, o, heir, in_row_lockers);
}

void scheduler_hand_over(struct scheduler *s, struct claim_owner *o, struct claim_owner *heir)
{
	if (o->verdict == CLAIMS_WAIT) /* A holder of the write lock has been aborted instead of waiting. */
		scheduler_refuse(s, o, FAILURE_NONE);
	move_to(o, NULL);
	if (heir != o)
		replace_owner(s, o, heir);
	heir->turn_ms = 0;
	heir->is_abandoned = true;
	scheduler_uncheck_dependents(s, heir);
	scheduler_check_all(s);
}

/* ---- the whole */

uint64_t scheduler_blocker_label(const struct scheduler *s, const struct claim_owner *o)
{
	const struct claim_owner *holder = NULL;

	assert(o->verdict == CLAIMS_WAIT);
	if (o->harm == HARM_QUEUE)
		holder = blockers_find_holder(s, o, o->blocked_claim, o->waits_for_lock).blocker;
	return holder != NULL ? holder->label : o->blocker->label;
}

bool scheduler_has_seen_locks(const struct scheduler *s)
{
	return s->has_seen_locks;
}

struct intent scheduler_intent(struct scheduler *s, uint64_t form)
{
	return intents_get(&s->intents, form);
}

struct claim_counters scheduler_counters(const struct scheduler *s)
{
	struct claim_counters counters = s->counters;

	counters.bytes += s->history.bytes;
	return counters;
}

struct scheduler *scheduler_create(void)
{
	struct scheduler *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return NULL;
	TAILQ_INIT(&s->unchecked);
	TAILQ_INIT(&s->woken);
	TAILQ_INIT(&s->by_snapshot);
	TAILQ_INIT(&s->write_lockers);
	TAILQ_INIT(&s->row_lockers);
	return s;
}

void scheduler_free(struct scheduler *s)
{
	assert(s == NULL || (s->counters.bytes == 0 && s->counters.waiters == 0 && s->history.bytes == 0));
	free(s);
}
