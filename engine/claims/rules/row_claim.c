/* row_claim.c - see row_claim.h. */
#include "engine/claims/rules/row_claim.h"

#include <assert.h>
#include <string.h>
#include <xxhash.h>

static size_t position_of(const struct row_claim *c, int column)
{
	return (size_t)__builtin_popcountll(c->shape.ranged & (COLUMN_BIT(column) - 1));
}

static size_t range_count(const struct row_claim *c)
{
	return position_of(c, COLUMN_EXISTENCE);
}

struct row_claim *row_claim_init(union claim_buffer *b, enum row_claim_kind kind, uint64_t table, uint64_t columns)
{
	b->claim = (struct row_claim){.shape = {.table = table, .columns = columns, .kind = kind}};
	if (kind == CLAIM_READ)
		b->claim.shape.columns |= COLUMN_BIT(COLUMN_EXISTENCE);
	return &b->claim;
}

struct row_claim *row_claim_copy(union claim_buffer *b, const struct row_claim *from, uint64_t ranged)
{
	struct value_range *next = b->claim.ranges;

	assert(from != &b->claim);
	b->claim = *from;
	b->claim.shape.ranged &= ranged;
	b->claim.shape.pinned &= ranged;
	for (uint64_t left = b->claim.shape.ranged; left != 0;)
		*next++ = *row_claim_range(from, columns_take(&left));
	return &b->claim;
}

struct row_claim *row_claim_key_of(union claim_buffer *b, const struct row_claim *write)
{
	struct row_claim *c = row_claim_copy(b, write, write->key);

	c->shape.columns = c->form = c->unsettled = 0;
	c->shape.ignores_locks = false;
	return c;
}

bool row_claim_narrow(struct row_claim *c, int column, const struct value_range *range)
{
	const size_t position = position_of(c, column);
	struct value_range *own = &c->ranges[position];

	assert(column < COLUMN_EXISTENCE);
	if (column == COLUMN_OTHERS)
		return true;
	if (range->hash != 0)
		c->shape.pinned |= COLUMN_BIT(column);
	if (c->shape.ranged & COLUMN_BIT(column))
		return value_range_intersect(own, range);
	memmove(own + 1, own, (range_count(c) - position) * sizeof(*own));
	*own = *range;
	c->shape.ranged |= COLUMN_BIT(column);
	return true;
}

uint64_t row_claim_hash(const struct row_claim *c)
{
	const struct claim_shape *s = &c->shape;
	const uint64_t ranges = XXH3_64bits(c->ranges, range_count(c) * sizeof(c->ranges[0]));
	const uint64_t fields[] = {s->table,         s->columns,      s->ranged,    s->kind, s->is_phantom,
				   s->ignores_locks, c->form,         c->unsettled, ranges,  s->key_check,
				   s->is_transient,  s->has_old_rows, s->takes_row};

	return XXH3_64bits(fields, sizeof(fields));
}

size_t row_claim_size(const struct row_claim *c)
{
	return sizeof(*c) + range_count(c) * sizeof(c->ranges[0]);
}

const struct value_range *row_claim_range(const struct row_claim *c, int column)
{
	assert(c->shape.ranged & COLUMN_BIT(column));
	return &c->ranges[position_of(c, column)];
}

/* ---- two claims */

static bool are_similar(const struct claim_shape *a, const struct claim_shape *b)
{
	return a->table == b->table && a->kind == b->kind && a->ranged == b->ranged && a->is_phantom == b->is_phantom &&
	       a->ignores_locks == b->ignores_locks && a->key_check == b->key_check &&
	       a->is_transient == b->is_transient && a->takes_row == b->takes_row;
}

bool claim_shapes_equal(const struct claim_shape *a, const struct claim_shape *b)
{
	return are_similar(a, b) && a->columns == b->columns && a->pinned == b->pinned;
}

static bool lock_excludes(const struct claim_shape *lock, const struct claim_shape *other)
{
	return claim_is_lock(other) ||
	       (lock->kind == CLAIM_LOCK && other->kind == CLAIM_WRITE && !other->ignores_locks);
}

bool claim_shapes_conflict(const struct claim_shape *a, const struct claim_shape *b)
{
	const struct claim_shape *read = a->kind == CLAIM_READ ? a : b, *write = a->kind == CLAIM_READ ? b : a;

	if (a->table != b->table)
		return false;
	if (claim_is_lock(a) || claim_is_lock(b))
		return claim_is_lock(a) ? lock_excludes(a, b) : lock_excludes(b, a);
	if (claims_are_writes(a, b))
		return a->takes_row && b->takes_row;
	if (read->kind != CLAIM_READ || write->kind == CLAIM_READ)
		return false;
	return (a->columns & b->columns) != 0 && !(write->is_phantom && (write->ranged & ~read->ranged) != 0);
}

static bool checks_key_of(const struct claim_shape *check, const struct claim_shape *write)
{
	return check->key_check != KEY_CHECK_NONE && write->kind == CLAIM_WRITE &&
	       (check->key_check == KEY_CHECK_DUPLICATE || (check->ranged & ~(check->pinned & write->pinned)) == 0);
}

bool claim_shapes_exclude(const struct claim_shape *a, const struct claim_shape *b)
{
	return claim_is_lock(a) || claim_is_lock(b) || checks_key_of(a, b) || checks_key_of(b, a);
}

bool row_claims_overlap(const struct row_claim *a, const struct row_claim *b, uint64_t columns)
{
	for (uint64_t left = a->shape.ranged & b->shape.ranged & columns; left != 0;) {
		const int column = columns_take(&left);

		if (!value_ranges_overlap(row_claim_range(a, column), row_claim_range(b, column)))
			return false;
	}
	return true;
}

bool row_claims_conflict(const struct row_claim *a, const struct row_claim *b)
{
	return claim_shapes_conflict(&a->shape, &b->shape) &&
	       row_claims_overlap(a, b, claim_compared_columns(a, &b->shape));
}

/* ---- sets */

static void widen(struct row_claim *c, const struct row_claim *similar)
{
	uint64_t left = c->shape.ranged;

	c->shape.columns |= similar->shape.columns;
	c->shape.has_old_rows |= similar->shape.has_old_rows;
	c->unsettled |= similar->unsettled;
	c->is_unchanged |= similar->is_unchanged;
	for (size_t i = 0; left != 0; i++) {
		const int column = columns_take(&left);

		value_range_widen(&c->ranges[i], &similar->ranges[i]);
		if (c->ranges[i].hash == 0)
			c->shape.pinned &= ~COLUMN_BIT(column);
	}
}

struct row_claim *claim_set_at(const struct claim_set *set, size_t offset)
{
	return offset < set->bytes.len ? (void *)(set->bytes.data + offset) : NULL;
}

void claim_set_add(struct claim_set *set, const struct row_claim *c)
{
	for (struct row_claim *m = claim_set_at(set, set->merged_from); m != NULL; m = claim_set_next(set, m)) {
		if (are_similar(&m->shape, &c->shape)) {
			widen(m, c);
			return;
		}
	}
	buf_put(&set->bytes, c, row_claim_size(c));
	if (!claim_set_is_full(set))
		set->merged_from = set->bytes.len;
	set->count++;
}

void claim_set_add_exact(struct claim_set *set, const struct row_claim *c)
{
	buf_put(&set->bytes, c, row_claim_size(c));
	set->count++;
	set->merged_from = set->bytes.len;
}

void claim_set_add_all(struct claim_set *set, const struct claim_set *other)
{
	for (const struct row_claim *c = NULL; (c = claim_set_next(other, c)) != NULL;)
		claim_set_add_exact(set, c);
	set->bytes.failed |= other->bytes.failed;
	if (other->key.table != 0)
		set->key = other->key;
}

void claim_set_clear(struct claim_set *set)
{
	buf_clear(&set->bytes);
	set->count = set->merged_from = 0;
	set->polled_table = set->key.table = 0;
}

struct row_claim *claim_set_next(const struct claim_set *set, const struct row_claim *previous)
{
	if (previous == NULL)
		return claim_set_at(set, 0);
	return claim_set_at(set, (size_t)((const uint8_t *)previous - set->bytes.data) + row_claim_size(previous));
}
