/* test_backlog.c - admission to a queue, by examples and in a simulated overload. */
#include "common/base/backlog.h"

#include <sys/param.h>

#include "tests/unit/unit.h"

#define MS       UINT64_C(1000)
#define START_US (10000 * MS)

/* Starts requests that have all waited since START_US. Returns the time afterwards. */
static uint64_t drain(struct backlog *b, uint64_t now_us, unsigned count, uint64_t each_us)
{
	for (unsigned i = 0; i < count; i++) {
		now_us += each_us;
		backlog_note_start(b, START_US, now_us);
	}
	return now_us;
}

static struct response_due leaves_in(uint64_t ms, uint64_t now_us)
{
	return (struct response_due){.leaves_ms = now_us / MS + ms};
}

static struct response_due deadline_in(uint64_t ms, uint64_t now_us)
{
	return (struct response_due){.deadline_ms = now_us / MS + ms};
}

UNIT_TEST(a_request_is_refused_if_either_time_is_too_short)
{
	struct backlog b = {0};
	const uint64_t now_us = drain(&b, START_US, 200, 5 * MS);

	CU_ASSERT_TRUE(backlog_admits(&b, 139, START_US, leaves_in(1000, now_us), now_us));
	CU_ASSERT_FALSE(backlog_admits(&b, 140, START_US, leaves_in(1000, now_us), now_us));
	CU_ASSERT_TRUE(backlog_admits(&b, 139, START_US, deadline_in(1000, now_us), now_us));
	CU_ASSERT_FALSE(backlog_admits(&b, 140, START_US, deadline_in(1000, now_us), now_us));
	CU_ASSERT_TRUE(backlog_admits(&b, 0, START_US, leaves_in(1, now_us), now_us));
	CU_ASSERT_TRUE(backlog_admits(&b, 100000, START_US, (struct response_due){0}, now_us));
}

UNIT_TEST(the_request_of_a_client_that_has_left_is_admitted)
{
	struct backlog b = {0};
	const uint64_t now_us = drain(&b, START_US, 200, 5 * MS);

	CU_ASSERT_TRUE(backlog_admits(&b, 1000, START_US, leaves_in(500, START_US), now_us));
}

UNIT_TEST(a_stall_refuses_only_impatient_clients_and_only_while_it_lasts)
{
	struct backlog b = {0};
	uint64_t now_us = drain(&b, START_US, 2000, 100) + 5000 * MS;

	CU_ASSERT_FALSE(backlog_admits(&b, 1, START_US, leaves_in(1000, now_us), now_us));
	CU_ASSERT_TRUE(backlog_admits(&b, 1, START_US, deadline_in(1000, now_us), now_us));
	now_us = drain(&b, now_us, 1, 100);
	CU_ASSERT_TRUE(backlog_admits(&b, 4000, START_US, leaves_in(1000, now_us), now_us));
}

UNIT_TEST(long_requests_do_not_get_a_later_burst_refused)
{
	struct backlog b = {0};
	uint64_t now_us = drain(&b, START_US, 20, 1000 * MS);

	CU_ASSERT_TRUE(backlog_admits(&b, 4000, now_us - 2000 * MS, deadline_in(30000, now_us), now_us));
	now_us += 2000 * MS;
	CU_ASSERT_TRUE(backlog_admits(&b, 4000, now_us, leaves_in(1000, now_us), now_us));
}

/* Returns the percentage of 60 s that is spent on requests which end within 1 s. Every tenth takes long_us. */
static uint64_t simulate(uint64_t short_us, uint64_t long_us, unsigned overload)
{
	static uint64_t arrivals_us[1 << 16];
	const uint64_t gap_us = (9 * short_us + long_us) / 10 / overload;
	uint64_t free_us = 0, useful_us = 0;
	struct backlog b = {0};
	unsigned head = 0, tail = 0;

	for (uint64_t now_us = START_US; now_us < START_US + 60000 * MS; now_us += gap_us) {
		for (; head < tail && free_us <= now_us; head++) {
			const uint64_t start_us = MAX(free_us, arrivals_us[head]);

			backlog_note_start(&b, arrivals_us[head], start_us);
			free_us = start_us + (head % 10 == 9 ? long_us : short_us);
			if (free_us <= arrivals_us[head] + 1000 * MS)
				useful_us += free_us - start_us;
		}
		if (backlog_admits(&b, tail - head, arrivals_us[head], leaves_in(1000, now_us), now_us))
			arrivals_us[tail++] = now_us;
	}
	return useful_us / (600 * MS);
}

UNIT_TEST(an_overloaded_queue_keeps_its_capacity)
{
	CU_ASSERT(simulate(5 * MS, 5 * MS, 2) >= 99);
	CU_ASSERT(simulate(5 * MS, 5 * MS, 10) >= 95);
	CU_ASSERT(simulate(250 * MS, 250 * MS, 2) >= 95);
	CU_ASSERT(simulate(100, 100 * MS, 2) >= 95);
}
