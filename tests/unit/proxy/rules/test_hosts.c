/* test_hosts.c - proxy/rules/hosts.h. */
#include "proxy/rules/hosts.h"
#include "tests/unit/unit.h"

#define RETRY_MS 30000

static void probe(struct hosts *h, int host, enum host_state state, uint64_t term, uint64_t now_ms)
{
	if (!h->list[host].is_probing)
		hosts_probe_sent(h, host, now_ms);
	hosts_probe_ended(h, host, state, term, now_ms);
	hosts_choose(h, now_ms);
}

/* Host 0 is the master of term 5. */
static void start(struct hosts *h)
{
	hosts_init(h, 3, 1000);
	probe(h, 1, HOST_REPLICA, 5, 1000);
	UNIT_EQ(hosts_target(h), HOST_NONE);
	probe(h, 0, HOST_MASTER, 5, 1000);
	probe(h, 2, HOST_REPLICA, 5, 1000);
	UNIT_EQ(hosts_target(h), 0);
	UNIT_EQ(h->generation, 1);
}

UNIT_TEST(a_silent_master_is_left_as_soon_as_another_is_promoted)
{
	struct hosts h;

	start(&h);
	hosts_probe_sent(&h, 0, 2000);
	CU_ASSERT(hosts_probe_is_due(&h, 1, TRAFFIC_NONE, 2050));
	probe(&h, 1, HOST_REPLICA, 5, 2400);
	CU_ASSERT(hosts_target(&h) == 0 && !hosts_abandon(&h, 0, true, RETRY_MS, 2400));
	probe(&h, 1, HOST_MASTER, 6, 2500);
	CU_ASSERT(hosts_target(&h) == 1 && h.generation == 2);
	CU_ASSERT(hosts_abandon(&h, 0, true, RETRY_MS, 2500));
	CU_ASSERT(!hosts_abandon(&h, 0, false, RETRY_MS, 2500));
	CU_ASSERT(hosts_abandon(&h, 0, false, RETRY_MS, 3000));
}

UNIT_TEST(a_write_without_a_key_stays_on_a_host_that_responds)
{
	struct hosts h;

	start(&h);
	probe(&h, 0, HOST_UNREADY, 5, 2000);
	CU_ASSERT(hosts_are_down(&h) && !hosts_abandon(&h, 0, true, RETRY_MS, 2000));
	probe(&h, 2, HOST_MASTER, 6, 2100);
	CU_ASSERT(hosts_abandon(&h, 0, true, RETRY_MS, 2100) && !hosts_abandon(&h, 0, false, RETRY_MS, 99000));
	probe(&h, 0, HOST_REPLICA, 6, 2200);
	CU_ASSERT(!hosts_abandon(&h, 0, true, RETRY_MS, 2200));
}

UNIT_TEST(the_master_of_another_partition_takes_over_only_after_a_failure)
{
	struct hosts h;

	hosts_init(&h, 2, 1000);
	probe(&h, 0, HOST_MASTER, 1, 1000);
	probe(&h, 1, HOST_MASTER, 9, 1001);
	hosts_suspect(&h, 0);
	hosts_probe_sent(&h, 0, 2000);
	CU_ASSERT(!hosts_choose(&h, 2900) && h.chosen == 0);
	probe(&h, 0, HOST_MASTER, 1, 2900);
	probe(&h, 1, HOST_MASTER, 10, 3000);
	UNIT_EQ(hosts_target(&h), 0);
	probe(&h, 0, HOST_UNREACHABLE, 0, 4000);
	UNIT_EQ(hosts_target(&h), 1);
}

UNIT_TEST(a_restore_may_lower_the_term)
{
	struct hosts h;

	start(&h);
	probe(&h, 0, HOST_MASTER, 2, 2000);
	CU_ASSERT(hosts_target(&h) == 0 && h.generation == 2);
}

UNIT_TEST(a_probe_from_before_a_failure_proves_nothing)
{
	struct hosts h;

	start(&h);
	hosts_probe_sent(&h, 0, 2000);
	hosts_suspect(&h, 0);
	probe(&h, 0, HOST_MASTER, 5, 2001);
	CU_ASSERT(hosts_target(&h) == HOST_NONE && hosts_probe_is_due(&h, 0, TRAFFIC_NONE, 2001));
	probe(&h, 0, HOST_MASTER, 5, 2002);
	CU_ASSERT(hosts_target(&h) == 0 && h.generation == 1);
}

UNIT_TEST(no_request_goes_to_a_new_term_before_its_generation_begins)
{
	struct hosts h;

	start(&h);
	hosts_probe_sent(&h, 0, 2000);
	hosts_probe_ended(&h, 0, HOST_MASTER, 6, 2000);
	UNIT_EQ(hosts_target(&h), HOST_NONE);
}

UNIT_TEST(a_replica_is_the_last_choice)
{
	struct hosts h;

	start(&h);
	probe(&h, 0, HOST_UNREACHABLE, 0, 2000);
	CU_ASSERT(!hosts_choose(&h, 2999));
	CU_ASSERT(hosts_choose(&h, 3000) && hosts_target(&h) == 1);
	CU_ASSERT(!hosts_abandon(&h, 0, false, RETRY_MS, 4999) && hosts_abandon(&h, 0, false, RETRY_MS, 5000));
	probe(&h, 2, HOST_MASTER, 6, 5000);
	UNIT_EQ(hosts_target(&h), 2);
	hosts_init(&h, 1, 1000);
	probe(&h, 0, HOST_REPLICA, 5, 1000);
	UNIT_EQ(hosts_target(&h), 0);
}

UNIT_TEST(the_only_host_is_awaited_for_the_retry_time)
{
	struct hosts h;

	hosts_init(&h, 1, 1000);
	CU_ASSERT(!hosts_are_down(&h));
	probe(&h, 0, HOST_MASTER, 1, 1000);
	hosts_probe_sent(&h, 0, 2000);
	hosts_choose(&h, 3000);
	CU_ASSERT(hosts_are_down(&h) && !hosts_abandon(&h, 0, true, RETRY_MS, 31999));
	CU_ASSERT(hosts_abandon(&h, 0, false, RETRY_MS, 32000));
}

UNIT_TEST(waiting_is_useless_only_if_no_host_has_ever_matched)
{
	struct hosts h;

	hosts_init(&h, 1, 1000);
	for (int i = 0; i < 3; i++) {
		CU_ASSERT(!hosts_are_mismatched(&h));
		probe(&h, 0, HOST_MISMATCHED, 0, 1000);
	}
	CU_ASSERT(hosts_are_mismatched(&h));
	probe(&h, 0, HOST_UNREADY, 1, 1000);
	for (int i = 0; i < 3; i++)
		probe(&h, 0, HOST_MISMATCHED, 0, 1000);
	CU_ASSERT(!hosts_are_mismatched(&h));
}
