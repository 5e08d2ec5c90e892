/* test_head_start.c - how long a new master delays transactions for the sake of replays. */
#include "gateway/hrana/head_start.h"
#include "tests/unit/unit.h"

#define START_MS 5000

/* Returns the waiter's delay, if a request of the other kind arrives in each of the first other_ms milliseconds. */
static uint64_t delay_ms(enum arrival waiter, enum arrival other, uint64_t other_ms)
{
	struct head_start h = {0};
	uint64_t ms = 0;

	for (; !head_start_admit(&h, 2, waiter, START_MS + ms); ms++) {
		UNIT_EQ(head_start_is_over(&h, START_MS + ms), false);
		if (ms <= other_ms)
			UNIT_EQ(head_start_admit(&h, 2, other, START_MS + ms), true);
	}
	return ms;
}

UNIT_TEST(without_replays_the_delay_is_shortest)
{
	UNIT_EQ(delay_ms(ARRIVAL_CLAIMS, ARRIVAL_OTHER, UINT64_MAX), HEAD_START_CLAIMS_MS);
	UNIT_EQ(delay_ms(ARRIVAL_LOCKS, ARRIVAL_OTHER, UINT64_MAX), HEAD_START_LOCKS_MS);
}

UNIT_TEST(replays_extend_the_delay_up_to_a_limit)
{
	UNIT_EQ(delay_ms(ARRIVAL_CLAIMS, ARRIVAL_REPLAY, 500), 500 + HEAD_START_CLAIMS_MS);
	UNIT_EQ(delay_ms(ARRIVAL_LOCKS, ARRIVAL_REPLAY, 500), 500 + HEAD_START_CLAIMS_MS);
	UNIT_EQ(delay_ms(ARRIVAL_CLAIMS, ARRIVAL_REPLAY, UINT64_MAX), HEAD_START_CLAIMS_MS_MAX);
	UNIT_EQ(delay_ms(ARRIVAL_LOCKS, ARRIVAL_REPLAY, UINT64_MAX), HEAD_START_LOCKS_MS_MAX);
}

UNIT_TEST(a_working_holder_delays_only_locks)
{
	UNIT_EQ(delay_ms(ARRIVAL_CLAIMS, ARRIVAL_LOST_HOLDER, 2000), HEAD_START_CLAIMS_MS);
	UNIT_EQ(delay_ms(ARRIVAL_LOCKS, ARRIVAL_LOST_HOLDER, 2000), 2000 + HEAD_START_LOCKS_MS);
	UNIT_EQ(delay_ms(ARRIVAL_LOCKS, ARRIVAL_LOST_HOLDER, UINT64_MAX), HEAD_START_LOCKS_MS_MAX);
}

UNIT_TEST(each_term_after_the_first_has_one_head_start)
{
	const uint64_t late_ms = START_MS + HEAD_START_LOCKS_MS;
	struct head_start h = {0};

	UNIT_EQ(head_start_admit(&h, 1, ARRIVAL_LOCKS, START_MS), true);
	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_LOCKS, START_MS), false);
	head_start_admit(&h, 2, ARRIVAL_REPLAY, late_ms);
	head_start_admit(&h, 2, ARRIVAL_LOST_HOLDER, late_ms);
	UNIT_EQ(head_start_is_over(&h, late_ms), true);
	UNIT_EQ(head_start_admit(&h, 4, ARRIVAL_CLAIMS, late_ms), false);
}

UNIT_TEST(the_delays_after_an_early_election_count_from_the_end_of_the_lease)
{
	struct head_start h = {.earliest_ms = START_MS + 200};

	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_REPLAY, START_MS), true);
	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_CLAIMS, START_MS + 199 + HEAD_START_CLAIMS_MS), false);
	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_CLAIMS, START_MS + 200 + HEAD_START_CLAIMS_MS), true);
	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_LOCKS, START_MS + 199 + HEAD_START_LOCKS_MS), false);
	UNIT_EQ(head_start_admit(&h, 2, ARRIVAL_LOCKS, START_MS + 200 + HEAD_START_LOCKS_MS), true);
}
