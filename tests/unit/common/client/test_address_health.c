/* test_address_health.c - when a late request leaves its address, and which address follows. */
#include "common/client/address_health.h"
#include "common/client/address_rotation.h"
#include "tests/unit/unit.h"

#define START_MS 10000

static void probe(struct address_health *h, uint64_t sent_ms, uint64_t took_ms, int status)
{
	CU_ASSERT_FATAL(address_health_begin_probe(h, sent_ms));
	CU_ASSERT_FALSE(address_health_begin_probe(h, sent_ms + took_ms));
	address_health_end_probe(h, status, sent_ms + took_ms);
}

UNIT_TEST(an_address_is_left_only_for_one_that_overtakes_it)
{
	struct address_health own = {0}, far = {0}, unready = {0}, ready = {0};

	CU_ASSERT(address_health_begin_probe(&own, START_MS));
	probe(&far, START_MS, 2 * HEALTH_GRACE_MS, 200);
	probe(&unready, START_MS + HEALTH_GRACE_MS, 1, 503);
	probe(&ready, START_MS + HEALTH_GRACE_MS, 1, 200);
	CU_ASSERT_FALSE(address_health_is_worse(&own, &far, 1));
	CU_ASSERT_FALSE(address_health_is_worse(&own, &unready, 1));
	CU_ASSERT(address_health_is_worse(&own, &ready, 1));
	CU_ASSERT_FALSE(address_health_is_worse(&own, &ready, 2));
	address_health_end_probe(&own, 200, START_MS + 2 * HEALTH_GRACE_MS);
	CU_ASSERT_FALSE(address_health_is_worse(&own, &ready, 1));
}

UNIT_TEST(a_host_that_may_still_respond_is_waited_for)
{
	const uint64_t now_ms = START_MS + HEALTH_SILENT_MS;
	struct address_health gone = {0}, cut_off = {0};

	probe(&gone, START_MS, 1000, 0);
	probe(&cut_off, START_MS, 1000, 503);
	CU_ASSERT(address_health_is_lost(&gone, false, START_MS, now_ms));
	CU_ASSERT_FALSE(address_health_is_lost(&gone, false, START_MS + 1, now_ms));
	CU_ASSERT_FALSE(address_health_is_lost(&cut_off, false, START_MS, now_ms));
	CU_ASSERT(address_health_is_lost(&cut_off, true, START_MS, now_ms));
	CU_ASSERT(address_health_is_suspect(&cut_off, 1, now_ms));
}

UNIT_TEST(an_old_failure_is_forgotten)
{
	const uint64_t now_ms = START_MS + 2 * HEALTH_MEMORY_MS;
	struct address_health h = {0};

	probe(&h, START_MS, 1, 0);
	CU_ASSERT(address_health_begin_probe(&h, now_ms));
	CU_ASSERT_FALSE(address_health_is_suspect(&h, 1, now_ms));
	CU_ASSERT_FALSE(address_health_is_lost(&h, false, START_MS, now_ms));
}

UNIT_TEST(many_failures_of_one_address_move_the_rotation_once)
{
	struct address_rotation r;

	address_rotation_init(&r, "a:1,b:1,c:1");
	address_rotation_move(&r, "a:1", 2);
	address_rotation_advance(&r, "a:1");
	CU_ASSERT(address_rotation_is_at(&r, "c:1"));
	address_rotation_advance(&r, "c:1");
	CU_ASSERT(address_rotation_is_at(&r, "a:1"));
}
