/* test_rowid_set.c - a set of rowids never loses one, and is exact while it has room. */
#include "engine/query/functions/rowid_set.h"
#include "tests/unit/unit.h"

UNIT_TEST(a_small_set_of_rowids_is_exact)
{
	enum { ROWIDS = 211 };
	bool expected[ROWIDS + 3] = {false};
	struct rowid_set set = {0};

	for (int i = 0; i < ROWIDS; i++) {
		const struct rowid_range range = {i * 89 % ROWIDS, i * 89 % ROWIDS + i % 3};

		rowid_set_add(&set, range);
		for (int rowid = 0; rowid < ROWIDS + 3; rowid++) {
			expected[rowid] |= rowid >= range.first && rowid <= range.last;
			UNIT_EQ(rowid_set_has(&set, rowid), expected[rowid]);
		}
	}
	UNIT_EQ(set.count, 1);
	rowid_set_clear(&set);
}

UNIT_TEST(a_full_set_of_rowids_fills_its_lowest_holes)
{
	const int64_t last = 4 * ROWID_SET_RANGES_MAX;
	struct rowid_set set = {0};

	rowid_set_add(&set, (struct rowid_range){INT64_MAX, INT64_MAX});
	rowid_set_add(&set, (struct rowid_range){INT64_MIN, INT64_MIN});
	for (int64_t rowid = 0; rowid <= last; rowid += 2)
		rowid_set_add(&set, (struct rowid_range){rowid, rowid});
	for (int64_t rowid = 0; rowid <= last; rowid += 2)
		UNIT_EQ(rowid_set_has(&set, rowid), true);
	UNIT_EQ(rowid_set_has(&set, 1), true);
	UNIT_EQ(rowid_set_has(&set, last - 1), false);
	UNIT_EQ(set.count, ROWID_SET_RANGES_MAX - 1);
	rowid_set_clear(&set);
}
