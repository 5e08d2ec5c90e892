/* test_private_start.c - which writes of a known time run privately. */
#include "master/writer/private_start.h"
#include "tests/unit/unit.h"

#define CHOOSE(...) private_start_choose(&(struct private_start_facts){.has_idle_thread = true, __VA_ARGS__})
#define LONG_WRITE  .needed_us = 1000000, .remaining_us = 30000000

UNIT_TEST(a_write_runs_privately_only_for_the_sake_of_others)
{
	UNIT_EQ(CHOOSE(LONG_WRITE), PRIVATE_START_IF_OTHERS_COME);
	UNIT_EQ(CHOOSE(LONG_WRITE, .others_wait = true), PRIVATE_START_NOW);
	UNIT_EQ(CHOOSE(LONG_WRITE, .is_shared = true), PRIVATE_START_NOW);
	UNIT_EQ(private_start_window_us(1000000), 100000);
	UNIT_EQ(private_start_window_us(50000), 20000);
}

UNIT_TEST(a_write_does_not_wait_for_a_thread)
{
	UNIT_EQ(private_start_choose(&(struct private_start_facts){LONG_WRITE, .is_shared = true}),
		PRIVATE_START_NEVER);
}

UNIT_TEST(a_write_must_outweigh_the_parsing_of_the_schema)
{
	UNIT_EQ(CHOOSE(.is_in_place = true, .needed_us = 5000), PRIVATE_START_NEVER);
	UNIT_EQ(CHOOSE(.is_in_place = true, .needed_us = 50000, .schema_bytes = 20000), PRIVATE_START_NOW);
	UNIT_EQ(CHOOSE(.is_in_place = true, .needed_us = 50000, .schema_bytes = 4000000), PRIVATE_START_NEVER);
}

UNIT_TEST(a_write_keeps_the_time_to_run_on_the_writer_thread_after_a_refusal)
{
	UNIT_EQ(CHOOSE(.is_shared = true, .needed_us = 1000000, .remaining_us = 2000000), PRIVATE_START_NEVER);
	UNIT_EQ(CHOOSE(.has_run = true, .needed_us = 1000000, .remaining_us = 2000000), PRIVATE_START_NEVER);
}

UNIT_TEST(the_time_for_a_refusal_is_counted_by_the_clock)
{
	UNIT_EQ(CHOOSE(LONG_WRITE, .is_shared = true, .elapsed_us = 9000000), PRIVATE_START_NOW);
	UNIT_EQ(CHOOSE(LONG_WRITE, .is_shared = true, .elapsed_us = 11000000), PRIVATE_START_NEVER);
}

UNIT_TEST(a_write_avoids_the_holder_of_the_write_lock)
{
	UNIT_EQ(CHOOSE(LONG_WRITE, .lock_is_in_use = true, .others_wait = true), PRIVATE_START_NEVER);
	UNIT_EQ(CHOOSE(LONG_WRITE, .lock_is_in_use = true, .is_shared = true), PRIVATE_START_NEVER);
	UNIT_EQ(CHOOSE(LONG_WRITE, .lock_is_in_use = true, .is_shared = true, .has_run = true), PRIVATE_START_NEVER);
	UNIT_EQ(CHOOSE(LONG_WRITE, .has_run = true), PRIVATE_START_NOW);
	UNIT_EQ(CHOOSE(LONG_WRITE, .is_shared = true, .is_spoiled = true), PRIVATE_START_NEVER);
}
