/* test_worker_count.c - the default of http.workers, by the host's cores and the node's other limits. */
#include "common/base/memory.h"
#include "node/worker_count.h"
#include "tests/unit/unit.h"

#define MIB ((uint64_t)1 << 20)

static const struct worker_resources plenty = {64, 768 * MIB, 50000, 4096, 2048};

static void expect(struct worker_resources resources, unsigned workers, const char *reason)
{
	const struct worker_count count = worker_count_for(&resources);

	UNIT_EQ(count.workers, workers);
	CU_ASSERT_STRING_EQUAL(count.reason, reason);
}

UNIT_TEST(there_is_one_worker_for_two_cores_from_2_to_8)
{
	static const unsigned cases[][2] = {{1, 2}, {2, 2}, {5, 2}, {6, 3}, {8, 4}, {15, 7}, {16, 8}, {8192, 8}};
	struct worker_resources r = plenty;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		r.cores = cases[i][0];
		expect(r, cases[i][1], "cores");
	}
}

UNIT_TEST(a_small_container_on_a_large_machine_keeps_two)
{
	static const unsigned cases[][2] = {{128, 2}, {512, 2}, {1024, 2}, {2048, 4}, {3072, 6}};
	struct worker_resources r = plenty;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		r.budget_bytes = (uint64_t)memory_limits_for(cases[i][0] * MIB, 3, 0).total_bytes;
		expect(r, cases[i][1], "memory");
	}
	r.budget_bytes = (uint64_t)memory_limits_for(4096 * MIB, 3, 0).total_bytes;
	expect(r, 8, "cores");
}

UNIT_TEST(further_workers_take_only_spare_descriptors)
{
	struct worker_resources r = plenty;

	r.spare_descriptors = WORKER_DESCRIPTORS - 1;
	expect(r, 2, "open_files");
	r.spare_descriptors = 3 * WORKER_DESCRIPTORS;
	expect(r, 5, "open_files");
	r.spare_descriptors = UINT64_MAX;
	expect(r, 8, "cores");
}

UNIT_TEST(few_connections_are_not_spread_over_many_workers)
{
	struct worker_resources r = plenty;

	r.address_connections_max = 8;
	expect(r, 2, "http.address_connections_max");
	r.address_connections_max = 0;
	expect(r, 8, "cores");
	r.connections_max = 256;
	expect(r, 4, "http.connections_max");
}
