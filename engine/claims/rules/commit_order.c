/*
 * commit_order.c - see scheduler_priv.h: the results that show the order of commits, which no replay checks.
 *
 * A replay repeats generated keys and the time, so it accepts an order of commits that contradicts them. An owner fails
 * instead in two cases: it reads a higher key than its own, or another commit overwrites its row after it has generated
 * a key or used the clock, as for a row's history. partition/claims/README.md has what a group adds.
 */
#include "engine/claims/rules/scheduler_priv.h"

#include "common/base/container.h"

/* ---- higher keys */

static const struct generated_key *find_key(const struct claim_owner *o, uint64_t table)
{
	for (size_t i = 0; i < o->key_count; i++)
		if (o->keys[i].table == table)
			return &o->keys[i];
	return NULL;
}

void commit_order_keep_key(struct claim_owner *o)
{
	if (o->request.key.table != 0 && !o->has_key_locks && find_key(o, o->request.key.table) == NULL)
		o->keys[o->key_count++] = o->request.key;
}

/* Only a read such as max(id) is assumed to meet rows that are unknown, or that a claim has merged into a range. */
static bool asks_for_any_row(const struct row_claim *read)
{
	return read->shape.pinned == 0;
}

/* Returns the part of a read that could show higher keys than its owner's first, or NULL. A lookup of one key does not
 * count, because that may be the owner's own, which another commit has inserted and undone. */
static const struct row_claim *read_of_higher_keys(union claim_buffer *b, const struct claim_owner *o,
						   const struct row_claim *read)
{
	const struct generated_key *key = read->shape.kind == CLAIM_READ ? find_key(o, read->shape.table) : NULL;
	struct value_range higher;

	if (key == NULL || !(read->shape.columns & ~read->shape.pinned & COLUMN_BIT(key->column)))
		return NULL;
	higher = value_range_of(COMPARE_ABOVE, &(struct query_value){.type = QUERY_INTEGER, .integer = key->rowid},
				COLLATION_BINARY);
	return row_claim_narrow(row_claim_copy(b, read, ALL_COLUMNS), key->column, &higher) ? &b->claim : NULL;
}

bool commit_order_hides(const struct claim_owner *o, const struct row_claim *read, const struct row_claim *write)
{
	union claim_buffer buffer;
	const struct row_claim *higher = read_of_higher_keys(&buffer, o, read);

	if (higher == NULL || write->shape.kind != CLAIM_WRITE || !write->shape.ignores_locks)
		return false;
	if (!asks_for_any_row(read) && !(write->shape.pinned & COLUMN_BIT(find_key(o, read->shape.table)->column)))
		return false;
	return row_claims_conflict(higher, write);
}

struct owner_search {
	struct claim_search search;
	const struct claim_owner *owner;
};

/* An entry of the history has no owner. */
static enum claim_visit visit_committed(struct claim_search *search, const struct claim_entry *e)
{
	const struct claim_owner *o = CONTAINER_OF(search, struct owner_search, search)->owner;

	if (e->owner == NULL && e->commit <= o->history_from)
		return VISIT_NEXT_GROUP;
	if (e->owner != NULL && (e->owner == o || !owner_is_committing(e->owner)))
		return VISIT_NEXT_OWNER;
	return commit_order_hides(o, search->claim, e->claim) ? VISIT_FOUND : VISIT_NEXT;
}

static bool may_miss_higher_key(const struct scheduler *s, const struct claim_owner *o, uint64_t table)
{
	return find_key(o, table)->has_higher_row || write_history_lacks_rows(&s->history, o->history_from, table);
}

void commit_order_check_read(const struct scheduler *s, struct claim_owner *o, const struct row_claim *read)
{
	union claim_buffer buffer;
	struct owner_search higher = {{read_of_higher_keys(&buffer, o, read), .visit = visit_committed, .ignored = o},
				      o};

	if (higher.search.claim == NULL)
		return;
	o->reads_largest_key |= asks_for_any_row(read);
	if ((asks_for_any_row(read) && may_miss_higher_key(s, o, read->shape.table)) ||
	    claim_index_find(&s->history.index, &higher.search) != NULL ||
	    claim_index_find(&s->held, &higher.search) != NULL)
		o->next_failure = FAILURE_HIGHER_KEY;
}

/* ---- the holders that a commit has passed */

/* A transaction that has claimed the write lock may still be in the writer's queue for it. */
static bool may_commit_later(const struct claim_owner *o)
{
	return !owner_is_committing(o) || (o->step == STEP_CLAIMS_LOCK && o->has_snapshot);
}

struct passed_search {
	struct claim_search search;
	struct claim_owner *committer;
};

static void fail_overwritten(struct claim_owner *holder, struct claim_owner *committer)
{
	if (holder->next_failure != FAILURE_OVERWRITTEN && holder->ordered_us != 0)
		buf_put_u64le(&committer->overwritten, holder->ordered_us);
	holder->next_failure = FAILURE_OVERWRITTEN;
}

static enum claim_visit visit_passed(struct claim_search *search, const struct claim_entry *e)
{
	struct claim_owner *committer = CONTAINER_OF(search, struct passed_search, search)->committer;
	const bool is_schema = e->claim->shape.table == SCHEMA_TABLE;
	struct claim_owner *holder = e->owner;
	/* A write of unknown rows, such as a load, meets each holder only in its read of the schema. */
	const bool overwrites = e->claim->shape.kind == CLAIM_WRITE ||
				(is_schema && committer->request.writes_any_table && holder->has_taken_row);

	if (holder == committer || !row_claims_conflict(search->claim, e->claim))
		return VISIT_NEXT;
	holder->is_overwritten |= overwrites; /* A group may undo a granted commit. */
	if (!may_commit_later(holder))
		return VISIT_NEXT;
	/* Of two claims of the write lock, only the rows show which the writer has served first. */
	if (is_schema && owner_is_committing(holder) && committer->step == STEP_CLAIMS_LOCK)
		return VISIT_NEXT;
	holder->is_passed |= owner_only_reads(holder) && !holder->has_key_locks;
	if (overwrites && e->position < holder->ordered_count && !holder->has_key_locks)
		fail_overwritten(holder, committer);
	if (is_schema ? holder->reads_largest_key : commit_order_hides(holder, e->claim, search->claim))
		holder->next_failure = FAILURE_HIGHER_KEY;
	return VISIT_NEXT;
}

void commit_order_mark_passed(struct scheduler *s, struct claim_owner *committer)
{
	for (const struct claim_entry *e = committer->asked; e != NULL; e = e->next) {
		struct passed_search passed = {{.claim = e->claim, .visit = visit_passed, .ignored = committer},
					       committer};

		if (e->claim->shape.kind == CLAIM_WRITE)
			claim_index_find(&s->held, &passed.search);
	}
}

void scheduler_note_ordered_value(struct claim_owner *o, uint64_t time_us)
{
	o->ordered_count = o->held_count;
	if (o->ordered_us == 0 && o->has_taken_row)
		o->ordered_us = time_us;
}

void scheduler_fail_overwritten(struct claim_owner *o)
{
	o->next_failure = FAILURE_OVERWRITTEN;
}

bool scheduler_has_other_ordered_values(const struct scheduler *s, const struct claim_owner *o)
{
	const struct claim_owner *other;

	TAILQ_FOREACH(other, &s->by_snapshot, by_snapshot)
		if (other != o && other->ordered_count > 0 && may_commit_later(other))
			return true;
	return false;
}
