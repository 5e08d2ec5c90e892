/* test_read_costs.c - whether a long read will be answered in time. */
#include "gateway/read_costs.h"
#include "tests/unit/unit.h"

UNIT_TEST(each_form_has_its_cost_for_a_while)
{
	struct read_costs c = {0};

	read_costs_note_finished(&c, 1, 100, 0);
	read_costs_note_finished(&c, 2, 500, 0);
	UNIT_EQ(read_costs_expect(&c, 1, 1), 100);
	UNIT_EQ(read_costs_expect(&c, 2, 1), 500);
	UNIT_EQ(read_costs_expect(&c, 1 + READ_COSTS_FORMS, 1), 200);
	UNIT_EQ(read_costs_expect(&c, 2, READ_COSTS_KEPT_US), 0);
}

UNIT_TEST(a_stopped_read_only_raises_the_cost_of_its_own_form)
{
	struct read_costs c = {0};

	read_costs_note_finished(&c, 1, 100, 0);
	read_costs_note_stopped(&c, 1, 10, 0);
	UNIT_EQ(read_costs_expect(&c, 1, 1), 100);
	read_costs_note_stopped(&c, 1, 500, 0);
	UNIT_EQ(read_costs_expect(&c, 1, 1), 200);
	UNIT_EQ(read_costs_expect(&c, 2, 1), 100);
}

UNIT_TEST(a_read_is_refused_only_for_the_time_that_others_take_from_it)
{
	CU_ASSERT_TRUE(read_load_admits((struct read_load){5, 500}, 100, 650));
	CU_ASSERT_FALSE(read_load_admits((struct read_load){6, 600}, 100, 650));
	CU_ASSERT_TRUE(read_load_admits((struct read_load){6, 60000}, 10, 650));
	CU_ASSERT_TRUE(read_load_admits((struct read_load){60, 60}, 500, 650));
	CU_ASSERT_TRUE(read_load_admits((struct read_load){1, 9000}, 9000, 650));
}

UNIT_TEST(only_a_form_that_can_finish_counts_as_crowded_out)
{
	struct read_costs c = {0};

	read_costs_note_finished(&c, 1, 100, 1);
	read_costs_note_stopped(&c, 2, 100, 1);
	CU_ASSERT_FALSE(read_costs_are_crowded_out(&c, 1, 2));
	CU_ASSERT_FALSE(read_costs_are_crowded_out(&c, 2, 2));
	read_costs_note_stopped(&c, 1, 100, 2);
	CU_ASSERT_TRUE(read_costs_are_crowded_out(&c, 1, 3));
	CU_ASSERT_FALSE(read_costs_are_crowded_out(&c, 1, 2 + READ_COSTS_KEPT_US));
}
