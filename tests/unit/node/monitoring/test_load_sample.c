/* test_load_sample.c - the load samples. */
#include "node/monitoring/load_sample.h"
#include "tests/unit/unit.h"

#define SECOND_US UINT64_C(1000000)

static void test_a_sample_counts_only_its_interval(void)
{
	struct timings before = {0}, after = {0};
	struct load_sample sample;

	timings_add_many(&before, TIMING_READ_WHOLE, SECOND_US, 500);
	timings_collect(&after, &before);
	timings_add_many(&after, TIMING_READ_WHOLE, 90, 95);
	timings_add_many(&after, TIMING_WRITE_WHOLE, 9000, 5);
	sample = load_sample_between(&before, &after);
	CU_ASSERT(sample.reads == 95 && sample.writes == 5 && sample.forwarded == 0 && sample.quorum_p99_us == 0);
	CU_ASSERT(sample.p50_us > 50 && sample.p50_us <= 100);
	CU_ASSERT(sample.p99_us > 5000 && sample.p99_us <= 10000);
}

static void test_a_percentile_can_exceed_the_last_bound(void)
{
	struct timings before = {0}, after = {0};
	struct load_sample sample;

	timings_add(&before, TIMING_SLOW_WHOLE, 500 * SECOND_US);
	timings_collect(&after, &before);
	timings_add(&after, TIMING_SLOW_WHOLE, 94 * SECOND_US);
	sample = load_sample_between(&before, &after);
	CU_ASSERT(sample.p50_us == 94 * SECOND_US && sample.p99_us == 94 * SECOND_US);

	timings_add_many(&after, TIMING_WRITE_WHOLE, 140000, 20);
	sample = load_sample_between(&before, &after);
	CU_ASSERT(sample.p50_us > 100000 && sample.p50_us <= 200000);
	CU_ASSERT(sample.p99_us > 93 * SECOND_US && sample.p99_us < 95 * SECOND_US);
}

static void test_an_estimate_stays_in_its_bucket(void)
{
	struct timings before = {0}, after = {0};

	timings_add_many(&after, TIMING_READ_WHOLE, 5 * SECOND_US + 1, 20);
	timings_add(&after, TIMING_READ_WHOLE, 11 * SECOND_US);
	CU_ASSERT_EQUAL(load_sample_between(&before, &after).p99_us, 10 * SECOND_US);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a sample counts only its interval", test_a_sample_counts_only_its_interval},
	    {"a percentile can exceed the last bound", test_a_percentile_can_exceed_the_last_bound},
	    {"an estimate stays in its bucket", test_an_estimate_stays_in_its_bucket},
	    {NULL, NULL},
	};

	return unit_run("console", tests);
}
