/* own_claims.c - see scheduler_priv.h. */
#include "engine/claims/rules/scheduler_priv.h"

#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/container.h"

/* These keep the time of a long transaction linear. */
#define COMPARED_MAX     256 /* of its latest claims */
#define READS_BY_KEY_MAX 256 /* in one step */

#define FEW_CLAIMS 16 /* It is quicker to compare them all than to search the index. */

/* Beyond OWNER_EXACT_CLAIMS_MAX, a table with fewer of the latest claims still gets exact ones, up to twice as many. */
#define BUSY_TABLE_CLAIMS 16

static size_t first_compared(size_t count)
{
	return count > COMPARED_MAX ? count - COMPARED_MAX : 0;
}

static bool has_claim(const struct claim_owner *o, uint64_t hash, size_t first)
{
	first = MAX(first, first_compared(o->held_count + o->asked_count));
	for (size_t n = o->own_buckets[hash % OWN_BUCKET_COUNT]; n > first; n = o->own[n - 1].older)
		if (o->own[n - 1].hash == hash)
			return true;
	return false;
}

static void append_asked(struct claim_owner *o, const struct row_claim *c, uint64_t hash)
{
	const size_t position = o->held_count + o->asked_count++;
	uint32_t *bucket = &o->own_buckets[hash % OWN_BUCKET_COUNT];

	o->own[position] = (struct own_claim){hash, c->shape.table, c, *bucket};
	*bucket = (uint32_t)position + 1;
	if (c->unsettled != 0)
		o->unsettled_end = position + 1;
}

void own_claims_drop_asked(struct claim_owner *o)
{
	while (o->asked_count > 0) {
		const struct own_claim *last = &o->own[o->held_count + --o->asked_count];

		o->own_buckets[last->hash % OWN_BUCKET_COUNT] = last->older;
	}
}

void own_claims_drop_transient(struct claim_owner *o)
{
	const size_t end = o->held_count + o->asked_count;

	own_claims_drop_asked(o);
	for (size_t i = o->held_count; i < end; i++)
		if (!o->own[i].claim->shape.is_transient)
			append_asked(o, o->own[i].claim, o->own[i].hash);
}

static bool is_key_or_lock(const struct row_claim *c)
{
	return c->shape.columns == 0;
}

static void describe_request(struct claim_request *r, const struct row_claim *c, uint64_t hash)
{
	if (claim_is_lock(&c->shape))
		r->lock_hash += hash;
	r->checks_duplicates |= c->shape.key_check == KEY_CHECK_DUPLICATE;
	if (c->shape.is_transient)
		return;
	r->has_locks |= claim_is_lock(&c->shape);
	r->excludes_writers |= c->shape.kind == CLAIM_LOCK || c->shape.key_check != KEY_CHECK_NONE;
	r->writes_schema |= c->shape.kind == CLAIM_WRITE && c->shape.table == SCHEMA_TABLE;
	r->writes_any_table |= c->shape.table == ANY_TABLE;
	r->key_count += is_key_or_lock(c) || c->shape.key_check != KEY_CHECK_NONE;
}

/* A commit is checked even if the owner holds its claims, because it may have passed a reader to get them. Its claims
 * may exceed the limit on memory, because they are few and short-lived, and (4) needs them. */
static void add_entry(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	const bool is_private = o->step < STEP_CLAIMS_COMMIT, is_full = s->counters.bytes >= CLAIM_BYTES_MAX;
	const size_t count = o->held_count + o->asked_count;
	const uint64_t hash = is_private || c->shape.ranged == 0 ? row_claim_hash(c) : 0;
	struct claim_entry *e;

	if (hash != 0 && has_claim(o, hash, is_private ? 0 : o->held_count))
		return;
	if ((is_full && (is_private || c->no_wait)) || !ARRAY_RESERVE(o->own, o->own_capacity, count + 1) ||
	    (e = claim_entry_create(c)) == NULL) {
		o->has_dropped_claim = true;
		o->request.is_incomplete |=
		    !is_private || claim_is_lock(&c->shape) || c->shape.key_check != KEY_CHECK_NONE;
		return;
	}
	e->bytes += 2 * sizeof(o->own[0]);
	e->owner = o;
	e->next = o->asked;
	o->asked = e;
	e->position = count;
	append_asked(o, e->claim, hash);
	s->counters.bytes += e->bytes;
	describe_request(&o->request, c, hash);
}

/* An import should not claim the whole table of its rows' parent, or that of a row in which it notes its progress. */
static bool is_busy_table(const struct claim_owner *o, uint64_t table)
{
	const size_t count = o->held_count + o->asked_count;
	size_t found = 0;

	for (size_t i = first_compared(count); i < count && found < BUSY_TABLE_CLAIMS; i++)
		found += o->own[i].table == table;
	return found == BUSY_TABLE_CLAIMS;
}

/* A lock with no_wait stays exact, because its statement has checked only its own rows. */
static bool may_stay_exact(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c)
{
	const size_t key_count = o->held_key_count + o->request.key_count;
	const size_t count = o->held_count + o->asked_count - key_count;

	if (c->no_wait || s->counters.bytes >= EXACT_CLAIM_BYTES_MAX)
		return c->no_wait;
	if (o->step >= STEP_CLAIMS_COMMIT)
		return true;
	if (is_key_or_lock(c))
		return key_count < OWNER_KEYS_MAX;
	if (c->shape.key_check != KEY_CHECK_NONE) /* The other half is left to locks. */
		return key_count < OWNER_KEYS_MAX / 2;
	if (o->claims_tables || count >= 2 * OWNER_EXACT_CLAIMS_MAX)
		return false;
	return count < OWNER_EXACT_CLAIMS_MAX || !is_busy_table(o, c->shape.table);
}

/* Others may still change the columns that a read has not used, such as all but the key of a parent table. */
static uint64_t widened_columns(const struct row_claim *c)
{
	if (is_key_or_lock(c))
		return 0;
	return c->shape.kind == CLAIM_READ ? c->shape.columns | c->shape.ranged : ALL_COLUMNS;
}

static void add(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	union claim_buffer table_buffer, key_buffer;
	struct row_claim *whole_table;

	if (may_stay_exact(s, o, c)) {
		add_entry(s, o, c);
		return;
	}
	whole_table = row_claim_init(&table_buffer, c->shape.kind, c->shape.table, widened_columns(c));
	whole_table->shape.ignores_locks = c->shape.ignores_locks;
	whole_table->shape.has_old_rows = c->shape.has_old_rows;
	whole_table->shape.is_transient = c->shape.is_transient;
	if (c->shape.key_check == KEY_CHECK_DUPLICATE)
		whole_table->shape.key_check = KEY_CHECK_DUPLICATE;
	if (s->has_seen_locks && c->shape.kind == CLAIM_WRITE && !c->shape.ignores_locks && !is_key_or_lock(c)) {
		add(s, o, row_claim_key_of(&key_buffer, c));
		whole_table->shape.ignores_locks = whole_table->shape.has_old_rows = true;
	} else {
		whole_table->shape.takes_row = c->shape.takes_row;
	}
	add_entry(s, o, whole_table);
}

/* Adds a read of the rows that have the written row's values in the pinned columns. */
static void add_read_of(struct scheduler *s, struct claim_owner *o, const struct row_claim *write,
			struct intended_read read)
{
	union claim_buffer buffer;
	struct row_claim *c = row_claim_copy(&buffer, write, read.pinned);

	c->shape.kind = CLAIM_READ;
	c->shape.columns = read.columns;
	c->shape.ignores_locks = c->shape.takes_row = false;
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

struct own_search {
	struct claim_search base;
	const struct claim_owner *owner;
	size_t visited;
};

/* The index also has the claims of other owners, so a long search gives up. */
static enum claim_visit visit_held(struct claim_search *base, const struct claim_entry *e)
{
	struct own_search *search = CONTAINER_OF(base, struct own_search, base);

	if (++search->visited > FEW_CLAIMS)
		return VISIT_FOUND;
	return e->owner == search->owner && row_claims_conflict(e->claim, base->claim) ? VISIT_FOUND : VISIT_NEXT;
}

/* False: c conflicts with none of the claims that its owner holds, which is usual for the rows of an import. */
static bool may_conflict_with_own(const struct scheduler *s, const struct claim_owner *o, const struct row_claim *c)
{
	struct own_search search = {.base = {.claim = c, .visit = visit_held}, .owner = o};

	return o->held_count <= FEW_CLAIMS || claim_index_find(&s->held, &search.base) != NULL;
}

static void compare_with_earlier(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	const enum row_claim_kind opposite = c->shape.kind == CLAIM_READ ? CLAIM_WRITE : CLAIM_READ;
	const size_t first = first_compared(o->held_count);
	const bool may_conflict = may_conflict_with_own(s, o, c);

	if (!may_conflict && (opposite == CLAIM_READ || o->unsettled_end <= first))
		return;
	for (size_t i = first; i < o->held_count; i++) {
		const struct row_claim *earlier = o->own[i].claim;

		if (o->own[i].table != c->shape.table || earlier->shape.kind != opposite)
			continue;
		if (may_conflict && earlier->form != 0 && row_claims_conflict(earlier, c))
			intents_learn(&s->intents, earlier, c);
		if (opposite == CLAIM_WRITE && meets_moving_rowid(earlier, c) && o->reads_by_key++ < READS_BY_KEY_MAX)
			settle_rowid(s, o, earlier);
		else if (opposite == CLAIM_WRITE && !o->is_read_committed && needs_read_by_key(earlier, c) &&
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

bool own_claims_lock_in(const struct claim_request *r, uint64_t table)
{
	for (size_t i = 0; i < r->locked_table_count; i++)
		if (r->locked_tables[i] == table)
			return true;
	return false;
}

static void note_lock(struct claim_request *r, const struct row_claim *lock)
{
	const size_t count_max = sizeof(r->locked_tables) / sizeof(r->locked_tables[0]);

	r->no_wait |= lock->no_wait;
	if (r->locked_table_count < count_max && !own_claims_lock_in(r, lock->shape.table))
		r->locked_tables[r->locked_table_count++] = lock->shape.table;
}

/* A lock orders the writers of its rows already, so an intent would only hold up their readers. One for missing rows is
 * still needed by those who lock a key and then insert it. */
static bool is_needless_intent(const struct claim_owner *o, const struct claim_shape *shape)
{
	const struct claim_request *r = &o->request;

	if (shape->kind != CLAIM_INTENT && shape->kind != CLAIM_GUESS)
		return false;
	if (own_claims_lock_in(r, shape->table))
		return r->no_wait || !shape->is_phantom;
	return shape->kind == CLAIM_GUESS && (r->no_wait || (owner_only_reads(o) && !o->announces_write));
}

void own_claims_ask(struct scheduler *s, struct claim_owner *o, const struct row_claim *c)
{
	/* A commit repeats the private writes, and does not tell which reads came before them. */
	const bool is_new = o->step == STEP_CLAIMS_STATEMENT || !o->has_written;
	const bool is_exact = may_stay_exact(s, o, c);

	if (is_needless_intent(o, &c->shape))
		return;
	if (o->request.form == 0)
		o->request.form = c->form;
	commit_order_check_read(s, o, c);
	if (c->shape.kind == CLAIM_LOCK)
		note_lock(&o->request, c);
	s->has_seen_locks |= claim_is_lock(&c->shape) || c->shape.key_check != KEY_CHECK_NONE;
	if (c->shape.kind == CLAIM_WRITE)
		o->has_wide_writes |= !is_exact || (c->key & ~c->shape.pinned) != 0;
	add(s, o, c);
	o->has_written |= o->step == STEP_CLAIMS_STATEMENT && c->shape.takes_row; /* even if no value changes */
	o->has_taken_row |= c->shape.takes_row || c->shape.has_old_rows;
	if (is_key_or_lock(c) || c->shape.is_transient)
		return;
	if (is_new && is_exact &&
	    (c->shape.kind == CLAIM_READ || (c->shape.kind == CLAIM_WRITE && !o->is_read_committed)))
		compare_with_earlier(s, o, c);
	if (o->step != STEP_CLAIMS_STATEMENT || c->shape.kind != CLAIM_WRITE)
		return;
	o->has_written = true;
	if (c->form != 0)
		add_intended_reads(s, o, c);
}

void scheduler_list_deferred_checks(const struct claim_owner *o, struct claim_set *out)
{
	for (const struct claim_entry *e = o->held; e != NULL; e = e->next) {
		union claim_buffer buffer;
		struct row_claim *c;

		if (e->claim->shape.key_check != KEY_CHECK_DEFERRED)
			continue;
		c = row_claim_copy(&buffer, e->claim, ALL_COLUMNS);
		c->shape.key_check = KEY_CHECK_EXISTING;
		c->shape.is_transient = true;
		claim_set_add_exact(out, c);
	}
}
