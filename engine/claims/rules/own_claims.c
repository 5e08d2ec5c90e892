/* own_claims.c - see scheduler_priv.h. */
#include "engine/claims/rules/scheduler_priv.h"

#include "common/base/array.h"

/* These keep the time of a long transaction linear. */
#define COMPARED_MAX     256 /* of its latest claims */
#define READS_BY_KEY_MAX 256 /* in one step */

static size_t first_compared(size_t count)
{
	return count > COMPARED_MAX ? count - COMPARED_MAX : 0;
}

static bool has_claim(const struct claim_owner *o, uint64_t hash)
{
	const size_t count = o->held_count + o->asked_count;

	for (size_t i = first_compared(count); i < count; i++)
		if (o->own[i].hash == hash)
			return true;
	return false;
}

/* A commit is checked even if the owner holds its claims, because it may have passed a reader to get them. */
static void add(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	const bool is_private = o->step < STEP_CLAIMS_COMMIT;
	const size_t count = o->held_count + o->asked_count;
	union claim_buffer whole_table;
	struct claim_entry *e;
	uint64_t hash = 0;

	if (s->counters.bytes >= EXACT_CLAIM_BYTES_MAX || (is_private && count >= OWNER_EXACT_CLAIMS_MAX))
		c = row_claim_init(&whole_table, c->shape.kind, c->shape.table, ALL_COLUMNS);
	if (is_private && has_claim(o, hash = row_claim_hash(c)))
		return;
	if (s->counters.bytes >= CLAIM_BYTES_MAX || !ARRAY_RESERVE(o->own, o->own_capacity, count + 1) ||
	    (e = claim_entry_create(c)) == NULL)
		return;
	o->own[count] = (struct own_claim){hash, c->shape.table, e->claim};
	e->bytes += 2 * sizeof(o->own[0]);
	e->owner = o;
	e->next = o->asked;
	o->asked = e;
	o->asked_count++;
	s->counters.bytes += e->bytes;
}

/* Adds a read of the rows that have the written row's values in the pinned columns. */
static void add_read_of(struct scheduler *s, struct claim_owner *o, const struct row_claim *write,
			struct intended_read read)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_copy(&buffer, write, read.pinned);

	c->shape.kind = CLAIM_READ;
	c->shape.columns = read.columns;
	c->form = 0;
	add(s, o, c);
}

/* Other transactions see the written row with other values, so their writes to it may lie outside the read's ranges. */
static bool needs_read_by_key(const struct row_claim *write, const struct row_claim *read)
{
	const uint64_t relevant = read->shape.ranged | (read->shape.columns & write->key);

	return (write->unsettled & relevant) != 0 && (write->key & ~read->shape.pinned) != 0 &&
	       row_claims_overlap(write, read, ~write->unsettled);
}

/* In each replay, a trigger's new row gets the rowid after the table's largest. It may so move into any read that is not
 * limited to smaller rowids, such as the check that a reserved rowid is free. */
static bool meets_moving_rowid(const struct row_claim *write, const struct row_claim *read)
{
	uint64_t ranged_key = write->key & write->shape.ranged & read->shape.ranged;

	if (write->shape.columns != ALL_COLUMNS || write->unsettled != write->key ||
	    ((read->shape.ranged | read->shape.columns) & write->key) == 0)
		return false;
	if (ranged_key != 0) {
		const int rowid = columns_take(&ranged_key);

		if (value_range_precedes(row_claim_range(read, rowid), row_claim_range(write, rowid)))
			return false;
	}
	return row_claims_overlap(write, read, ~write->key);
}

/* The rowid stays the same while nobody else inserts or deletes a row of the table. */
static void settle_rowid(struct scheduler *s, struct claim_owner *o, const struct row_claim *write)
{
	union claim_buffer buffer;
	const struct row_claim *all_rows = row_claim_init(&buffer, CLAIM_READ, write->shape.table, 0);

	add(s, o, all_rows);
	if (write->form != 0)
		intents_learn(&s->intents, write, all_rows);
}

static void compare_with_earlier(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	const enum row_claim_kind opposite = c->shape.kind == CLAIM_READ ? CLAIM_WRITE : CLAIM_READ;

	for (size_t i = first_compared(o->held_count); i < o->held_count; i++) {
		const struct row_claim *earlier = o->own[i].claim;

		if (o->own[i].table != c->shape.table || earlier->shape.kind != opposite)
			continue;
		if (earlier->form != 0 && row_claims_conflict(earlier, c))
			intents_learn(&s->intents, earlier, c);
		if (opposite == CLAIM_WRITE && meets_moving_rowid(earlier, c) && o->reads_by_key++ < READS_BY_KEY_MAX)
			settle_rowid(s, o, earlier);
		else if (opposite == CLAIM_WRITE && needs_read_by_key(earlier, c) &&
			 o->reads_by_key++ < READS_BY_KEY_MAX)
			add_read_of(s, o, earlier, (struct intended_read){c->shape.columns, earlier->key});
	}
}

static void add_intended_reads(struct scheduler *s, struct claim_owner *o, const struct row_claim *write)
{
	const struct intent intent = intents_get(&s->intents, write->form);

	for (size_t i = 0; i < INTENT_READS_MAX && intent.reads[i].columns != 0; i++)
		add_read_of(s, o, write, intent.reads[i]);
}

void own_claims_ask(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	/* A commit repeats the private writes, and does not tell which reads came before them. */
	const bool is_new = o->step == STEP_CLAIMS_STATEMENT || !o->has_written;

	add(s, o, c);
	if (is_new && c->shape.kind <= CLAIM_WRITE)
		compare_with_earlier(s, o, c);
	if (o->step != STEP_CLAIMS_STATEMENT || c->shape.kind != CLAIM_WRITE)
		return;
	o->has_written = true;
	if (c->form != 0)
		add_intended_reads(s, o, c);
}
