/* test_worker_load.c - when the notice about busy workers appears and ends. */
#include "node/monitoring/worker_load.h"
#include "tests/unit/unit.h"

#define SAMPLE_US ((uint64_t)WORKER_LOAD_SAMPLE_MS * 1000)

UNIT_TEST(only_a_whole_busy_sample_counts_and_is_kept)
{
	struct worker_load load = {.workers = 2, .cores = 4};
	uint64_t now_ms = 1, cpu_us = 100 * SAMPLE_US;

	UNIT_EQ(worker_load_update(&load, cpu_us, now_ms), false);
	UNIT_EQ(worker_load_update(&load, cpu_us + SAMPLE_US, now_ms + WORKER_LOAD_SAMPLE_MS / 2), false);
	UNIT_EQ(worker_load_update(&load, cpu_us += SAMPLE_US * 16 / 10 - 1, now_ms += WORKER_LOAD_SAMPLE_MS), false);
	UNIT_EQ(worker_load_update(&load, cpu_us += SAMPLE_US * 16 / 10, now_ms += WORKER_LOAD_SAMPLE_MS), true);
	UNIT_EQ(worker_load_update(&load, cpu_us, now_ms + WORKER_LOAD_KEPT_MS - 1), true);
	UNIT_EQ(worker_load_update(&load, cpu_us, now_ms + WORKER_LOAD_KEPT_MS), false);
}

UNIT_TEST(there_is_no_notice_without_a_core_for_another_worker)
{
	struct worker_load load = {.workers = 2, .cores = 3};

	UNIT_EQ(worker_load_update(&load, 0, 1), false);
	UNIT_EQ(worker_load_update(&load, 2 * SAMPLE_US, 1 + WORKER_LOAD_SAMPLE_MS), false);
}
