/* test_index_list.c - the order of the checks, and how long a finding lasts. */
#include "node/index_list.h"
#include "tests/unit/unit.h"

UNIT_TEST(the_first_of_the_most_urgent_indexes_is_next)
{
	struct index_list l = {0};

	index_list_want(&l, "a", URGENCY_BACKGROUND);
	index_list_want(&l, "b", URGENCY_BUILT);
	index_list_want(&l, "c", URGENCY_BUILT);
	index_list_want(&l, "b", URGENCY_BACKGROUND);
	CU_ASSERT_STRING_EQUAL(index_list_next(&l)->name, "b");
	UNIT_EQ(l.count, 3);
	index_list_fini(&l);
}

UNIT_TEST(a_finding_is_checked_again_after_a_change_and_a_pause)
{
	struct index_list l = {0};
	struct listed_index *x = index_list_want(&l, "a", URGENCY_NONE);

	index_list_record(x, &(struct index_result){.verdict = INDEX_WRONG, .lsn = 7, .cpu_ms = 1000});
	index_list_want_retries(&l, 7, 60000);
	index_list_want_retries(&l, 8, 9000);
	CU_ASSERT_PTR_NULL(index_list_next(&l));
	index_list_want_retries(&l, 8, 10000);
	CU_ASSERT_PTR_EQUAL(index_list_next(&l), x);
	index_list_fini(&l);
}

UNIT_TEST(only_a_complete_check_clears_a_wrong_index)
{
	struct index_list l = {0};
	struct listed_index *x = index_list_want(&l, "a", URGENCY_NONE);

	CU_ASSERT(index_list_record(x, &(struct index_result){.verdict = INDEX_WRONG}));
	CU_ASSERT(!index_list_record(x, &(struct index_result){.verdict = INDEX_UNCHECKED}));
	index_list_prune(&l);
	UNIT_EQ(index_list_count(&l, INDEX_WRONG), 1);
	CU_ASSERT(index_list_record(x, &(struct index_result){.verdict = INDEX_INTACT}));
	index_list_prune(&l);
	UNIT_EQ(l.count, 0);
	index_list_fini(&l);
}
