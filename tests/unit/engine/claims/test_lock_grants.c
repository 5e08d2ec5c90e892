/* test_lock_grants.c - the table of grants misses no other holder, and invents one only after it has overflowed. */
#include <stdlib.h>

#include "engine/claims/rules/lock_grants.h"
#include "tests/unit/unit.h"

enum { TABLE = 7, OTHER_TABLE, WHOLE = -1, NOW_US = 1000 };

static struct claim_set lock_of(uint64_t table, int64_t row)
{
	const struct query_value key = {.type = QUERY_INTEGER, .integer = row};
	const struct value_range range = value_range_of(COMPARE_EQUAL, &key, COLLATION_BINARY);
	struct claim_set set = {0};
	union claim_buffer buffer;
	struct row_claim *c = row_claim_init(&buffer, CLAIM_LOCK, table, 0);

	if (row != WHOLE) {
		c->key = COLUMN_BIT(0);
		row_claim_narrow(c, 0, &range);
	}
	claim_set_add_exact(&set, c);
	return set;
}

/* holder 0: a new one. */
static struct lock_receipt grant(struct lock_grants *g, uint64_t table, int64_t row, uint64_t holder)
{
	struct lock_receipt receipt = {.holder = holder};
	struct claim_set set = lock_of(table, row);

	lock_grants_add(g, &set, &receipt, NOW_US);
	buf_fini(&set.bytes);
	return receipt;
}

static bool is_lost(const struct lock_grants *g, int64_t row, struct lock_receipt receipt)
{
	struct claim_set set = lock_of(TABLE, row);
	const bool is_found = lock_grants_find_other(g, &set, &receipt, true);

	buf_fini(&set.bytes);
	return is_found;
}

UNIT_TEST(recent_grants_are_known_exactly)
{
	enum { COUNT = 3000, ROWS = 20, LOOK_BACK = 12 };
	struct lock_grants *g = calloc(1, sizeof(*g));
	struct lock_receipt receipts[COUNT];
	int64_t rows[COUNT];
	unsigned seed = 1;

	for (int last = 0; last < COUNT; last++) {
		const int asked = last - rand_r(&seed) % (last < LOOK_BACK ? last + 1 : LOOK_BACK);
		bool has_other = false;

		rows[last] = rand_r(&seed) % ROWS + WHOLE;
		receipts[last] = grant(g, TABLE, rows[last], (uint64_t)rand_r(&seed) % 3);
		grant(g, OTHER_TABLE, WHOLE, 0);
		for (int i = asked + 1; i <= last; i++)
			if (rows[i] == rows[asked] || rows[i] == WHOLE || rows[asked] == WHOLE)
				has_other |= receipts[i].holder != receipts[asked].holder;
		UNIT_EQ(is_lost(g, rows[asked], receipts[asked]), has_other);
	}
	free(g);
}

UNIT_TEST(a_forgotten_grant_still_counts)
{
	struct lock_grants *g = calloc(1, sizeof(*g));
	const struct lock_receipt kept = grant(g, TABLE, 0, 0), lost = grant(g, TABLE, 1, 0);
	int64_t row = 1;

	while (row < 10000)
		grant(g, TABLE, row++, 0);
	UNIT_EQ(is_lost(g, 0, kept), false);
	while (row < 300000)
		grant(g, TABLE, row++, 0);
	UNIT_EQ(is_lost(g, 1, lost), true);
	grant(g, TABLE, 1, lost.holder);
	UNIT_EQ(is_lost(g, 1, lost), true);
	free(g);
}

UNIT_TEST(only_a_receipt_of_the_previous_master_counts)
{
	struct lock_grants *g = calloc(1, sizeof(*g));
	struct lock_receipt old = {.term = 3, .grant = 99, .holder = 1};

	lock_grants_begin_term(g, 2, (struct previous_master){.term = 1}, NOW_US);
	grant(g, TABLE, 1, 0);
	lock_grants_begin_term(g, 6, (struct previous_master){.term = 3}, NOW_US);
	grant(g, TABLE, 2, 0);
	UNIT_EQ(is_lost(g, 1, old), false);
	UNIT_EQ(is_lost(g, 2, old), true);
	UNIT_EQ(is_lost(g, 1, (struct lock_receipt){0}), true);
	old.expiry_us = NOW_US;
	UNIT_EQ(is_lost(g, 1, old), true);
	old.expiry_us = NOW_US + 1;
	UNIT_EQ(is_lost(g, 1, old), false);
	lock_grants_begin_term(g, 7, (struct previous_master){.term = 6}, NOW_US);
	UNIT_EQ(is_lost(g, 1, old), true);
	free(g);
}

/* A write has used the rows from `first` to `last` without a change. */
static void use(struct lock_grants *g, int64_t first, int64_t last, bool is_duplicate)
{
	struct claim_set set = {0};

	for (int64_t row = first; row <= last; row++) {
		struct claim_set one = lock_of(TABLE, row);
		struct row_claim *c = claim_set_at(&one, 0);

		c->shape.kind = is_duplicate ? CLAIM_READ : CLAIM_WRITE;
		c->shape.key_check = is_duplicate ? KEY_CHECK_DUPLICATE : KEY_CHECK_NONE;
		c->is_unchanged = !is_duplicate;
		claim_set_add_all(&set, &one);
		buf_fini(&one.bytes);
	}
	lock_grants_add_uses(g, &set, 0, true);
	buf_fini(&set.bytes);
}

UNIT_TEST(a_use_counts_for_its_row_and_many_count_for_their_table)
{
	struct lock_grants *g = calloc(1, sizeof(*g));
	const struct lock_receipt first = grant(g, TABLE, 1, 0), second = grant(g, TABLE, 2, 0);
	struct claim_set set = lock_of(TABLE, 2);

	use(g, 1, 1, false);
	use(g, 2, 2, true);
	UNIT_EQ(is_lost(g, 1, first), true);
	UNIT_EQ(is_lost(g, 2, second), false);
	claim_set_at(&set, 0)->removes_key = true;
	UNIT_EQ(lock_grants_find_other(g, &set, &second, true), true);
	use(g, 10, 4000, false);
	UNIT_EQ(is_lost(g, 2, second), false);
	use(g, 10, 100000, false);
	UNIT_EQ(is_lost(g, 2, second), true);
	UNIT_EQ(lock_grants_find_other(g, &set, &second, false), false);
	buf_fini(&set.bytes);
	free(g);
}

UNIT_TEST(an_unknown_use_concerns_only_the_locks_from_before_a_loss)
{
	struct lock_grants *g = calloc(1, sizeof(*g));
	const struct lock_receipt lost = grant(g, TABLE, 1, 0);
	struct lock_receipt held;

	lock_grants_add_unknown_use(g);
	lock_grants_note_loss(g);
	UNIT_EQ(is_lost(g, 1, lost), false);
	held = grant(g, TABLE, 2, 0);
	lock_grants_add_unknown_use(g);
	UNIT_EQ(is_lost(g, 1, lost), true);
	UNIT_EQ(is_lost(g, 2, held), false);
	lock_grants_begin_term(g, 1, (struct previous_master){.term = 0}, NOW_US);
	UNIT_EQ(is_lost(g, 2, held), false);
	lock_grants_add_unknown_use(g);
	UNIT_EQ(is_lost(g, 2, held), true);
	free(g);
}
