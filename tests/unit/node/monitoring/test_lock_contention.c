/* test_lock_contention.c - when the notice about waits for locks appears and ends. */
#include "node/monitoring/lock_contention.h"
#include "tests/unit/unit.h"

UNIT_TEST(a_few_waits_are_no_contention)
{
	struct lock_contention k = {0};

	UNIT_EQ(lock_contention_update(&k, 99, 99, 1), false);
	UNIT_EQ(lock_contention_update(&k, 200, 100, 2), false);
}

UNIT_TEST(contention_after_a_calm_time_is_reported_for_an_hour)
{
	struct lock_contention k = {0};

	UNIT_EQ(lock_contention_update(&k, 10000, 0, 1), false);
	UNIT_EQ(lock_contention_update(&k, 10100, 51, 2), true);
	UNIT_EQ(lock_contention_update(&k, 20000, 51, 1 + LOCK_CONTENTION_KEPT_MS), true);
	UNIT_EQ(lock_contention_update(&k, 20000, 51, 2 + LOCK_CONTENTION_KEPT_MS), false);
}

UNIT_TEST(contention_is_counted_anew_in_a_new_term)
{
	struct lock_contention k = {0};

	UNIT_EQ(lock_contention_update(&k, 1000, 400, 1), false);
	UNIT_EQ(lock_contention_update(&k, 10, 0, 2), false);
	UNIT_EQ(lock_contention_update(&k, 100, 60, 3), true);
}
