/* test_memory.c - memory meters, and the limits that follow from a host's memory. */
#include <pthread.h>

#include "common/base/buf.h"
#include "common/base/memory.h"
#include "tests/unit/unit.h"

#define MIB ((int64_t)1 << 20)

UNIT_TEST(limits_follow_the_host)
{
	UNIT_EQ(memory_limits_for(65536 * MIB, 3, 0).request_bytes, 400 * MIB);
	UNIT_EQ(memory_limits_for(65536 * MIB, 3, 0).held_bytes, 256 * MIB);
	UNIT_EQ(memory_limits_for(900 * MIB, 1, 0).bulk_bytes, 300 * MIB);
	UNIT_EQ(memory_limits_for(900 * MIB, 3, 0).held_bytes, 60 * MIB);
	UNIT_EQ(memory_limits_for(MIB, 1, 0).total_bytes, 64 * MIB);
	UNIT_EQ(memory_limits_for(900 * MIB, 1, 800 * MIB).total_bytes, 800 * MIB);
}

UNIT_TEST(a_meter_counts_what_is_not_freed)
{
	struct buf b = {0};

	memory_meter_start(NULL);
	for (int i = 0; i < 30; i++) {
		CU_ASSERT(buf_reserve(&b, 16 * MIB));
		buf_fini(&b);
	}
	memory_meter_start(NULL);
	memory_meter_stop(); /* the outer start still holds */
	CU_ASSERT(!buf_reserve(&b, 500 * MIB));
	UNIT_EQ(memory_meter_excess(), MEMORY_OVER_REQUEST);
	UNIT_EQ(memory_meter_stop(), 0);
	CU_ASSERT(memory_charge(5000 * MIB));
}

static void *run_beside_a_greedy_request(void *arg)
{
	memory_meter_start(NULL);
	CU_ASSERT(memory_charge(10 * MIB));
	CU_ASSERT(!memory_charge(80 * MIB));
	UNIT_EQ(memory_meter_excess(), MEMORY_OVER_TOTAL);
	memory_meter_stop();
	memory_meter_favor();
	memory_meter_start(NULL);
	CU_ASSERT(memory_charge(90 * MIB));
	memory_meter_stop();
	return arg;
}

UNIT_TEST(modest_requests_run_when_the_total_is_used_up)
{
	pthread_t thread;

	for (int round = 0; round < 2; round++) {
		memory_meter_start(NULL);
		memory_meter_allow_bulk();
		CU_ASSERT(memory_charge(768 * MIB));
		CU_ASSERT_FATAL(pthread_create(&thread, NULL, run_beside_a_greedy_request, NULL) == 0);
		pthread_join(thread, NULL);
		memory_meter_stop();
	}
}
