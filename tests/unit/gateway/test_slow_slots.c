/* test_slow_slots.c - which reads of a slow-query pool may run. */
#include "gateway/slow_slots.h"
#include "tests/unit/unit.h"

UNIT_TEST(short_reads_have_slots_beside_any_number_of_others)
{
	struct slow_slots s = {.long_max = 4, .long_running = 30, .short_running = 1, .paused = 9, .blocked = 50};

	CU_ASSERT_TRUE(slots_admit_short(&s));
	s.short_running = 2;
	CU_ASSERT_FALSE(slots_admit_short(&s));
	s.long_running = 3;
	CU_ASSERT_TRUE(slots_admit_short(&s));
}

UNIT_TEST(long_reads_take_turns_in_order)
{
	struct slow_slots s = {.long_max = 2, .long_running = 1};
	struct turn_end read = {.can_pause = true};

	UNIT_EQ(slots_end_turn(&s, read), TURN_BECOME_LONG);
	read.others_wait = true;
	UNIT_EQ(slots_end_turn(&s, read), TURN_PAUSE);
	read = (struct turn_end){.is_long = true, .can_pause = true};
	s.long_running = 2;
	UNIT_EQ(slots_end_turn(&s, read), TURN_CONTINUE);
	s.long_running = 3;
	UNIT_EQ(slots_end_turn(&s, read), TURN_PAUSE);
}

UNIT_TEST(suspended_reads_have_bounded_threads_and_memory)
{
	struct slow_slots s = {.long_max = 1, .long_running = 1, .suspended_bytes_max = 100, .suspended_bytes = 60};
	struct turn_end read = {.can_pause = true, .can_restart = true, .bytes = 41};

	UNIT_EQ(slots_end_turn(&s, read), TURN_RESTART);
	CU_ASSERT_FALSE(slots_admit_blocked(&s, read.bytes));
	read.bytes = 40;
	UNIT_EQ(slots_end_turn(&s, read), TURN_PAUSE);
	CU_ASSERT_TRUE(slots_admit_blocked(&s, read.bytes));
	s.paused = SLOTS_PAUSED_MAX;
	s.blocked = SLOTS_BLOCKED_MAX;
	UNIT_EQ(slots_end_turn(&s, read), TURN_RESTART);
	CU_ASSERT_FALSE(slots_admit_blocked(&s, 0));
	read.can_restart = false;
	UNIT_EQ(slots_end_turn(&s, read), TURN_CONTINUE);
}

UNIT_TEST(waits_for_clusters_and_for_clients_have_separate_limits)
{
	struct slow_slots s = {.long_max = 1, .waiting = SLOTS_WAITING_MAX - 1, .suspended_bytes_max = 100};

	CU_ASSERT_TRUE(slots_admit_waiting(&s, 100));
	CU_ASSERT_FALSE(slots_admit_waiting(&s, 101));
	s.waiting++;
	CU_ASSERT_FALSE(slots_admit_waiting(&s, 0));
	CU_ASSERT_TRUE(slots_admit_blocked(&s, 0));
	UNIT_EQ(slots_threads_needed(&s), 1 + SLOTS_SHORT + SLOTS_WAITING_MAX);
}

UNIT_TEST(a_client_is_slow_only_after_a_while)
{
	CU_ASSERT_FALSE(slots_client_is_slow(0, 1000000));
	CU_ASSERT_TRUE(slots_client_is_slow(300000, 3000000));
	CU_ASSERT_FALSE(slots_client_is_slow(30000000, 3000000));
}
