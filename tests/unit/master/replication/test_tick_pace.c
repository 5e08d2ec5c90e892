/* test_tick_pace.c - how long the ticker waits, by the load and the replicas' readers. */
#include "master/replication/tick_pace.h"

#include "common/base/thread.h"
#include "master/replication/walsender.h"
#include "tests/unit/unit.h"

struct ticker {
	struct tick_pace pace;
	struct tick_facts facts;
};

static struct ticker start(void)
{
	return (struct ticker){.facts = {.now_ms = 5000, .committed_lsn = 900}};
}

static uint64_t tick(struct ticker *t, uint64_t after_ms, uint64_t records)
{
	t->facts.now_ms += after_ms;
	t->facts.committed_lsn += records;
	return tick_pace_next_ms(&t->pace, &t->facts);
}

/* One record in each interval, for three windows. Returns the last wait. */
static uint64_t commit_every(struct ticker *t, uint64_t interval_ms)
{
	uint64_t wait_ms = 0;

	for (uint64_t ms = 0; ms < 3 * TICK_PACE_WINDOW_MS; ms += interval_ms)
		wait_ms = tick(t, interval_ms, 1);
	return wait_ms;
}

UNIT_TEST(the_ticks_follow_the_rate_of_records)
{
	struct ticker t = start();

	UNIT_EQ(commit_every(&t, 7), WALSENDER_NOTICE_MS);
	UNIT_EQ(commit_every(&t, 6), TICK_PACE_BUSY_MS);
	UNIT_EQ(commit_every(&t, 1), TICK_PACE_BUSY_MS);
	UNIT_EQ(commit_every(&t, 7), WALSENDER_NOTICE_MS);
}

UNIT_TEST(a_reader_gets_the_short_tick_at_once)
{
	struct ticker t = start();

	UNIT_EQ(commit_every(&t, 1), TICK_PACE_BUSY_MS);
	t.facts.has_readers = true;
	UNIT_EQ(tick(&t, 0, 1), WALSENDER_NOTICE_MS);
	UNIT_EQ(commit_every(&t, 1), WALSENDER_NOTICE_MS);
	t.facts.has_readers = false;
	UNIT_EQ(tick(&t, 1, 1), TICK_PACE_BUSY_MS);
}

UNIT_TEST(a_snapshot_gets_the_short_tick_with_any_load)
{
	struct ticker t = start();

	t.facts.sends_snapshot = true;
	UNIT_EQ(commit_every(&t, 1), WALSENDER_NOTICE_MS);
	for (unsigned i = 0; i < 2 * THREAD_BUSY_POLLS; i++)
		UNIT_EQ(tick(&t, 1, 0), WALSENDER_NOTICE_MS);
}

UNIT_TEST(without_commits_the_ticks_get_short_and_then_only_keep_alive)
{
	struct ticker t = start();

	UNIT_EQ(commit_every(&t, 1), TICK_PACE_BUSY_MS);
	for (unsigned i = 0; i < TICK_PACE_QUIET_TICKS; i++)
		UNIT_EQ(tick(&t, 1, 0), WALSENDER_NOTICE_MS);
	for (unsigned i = 0; i < THREAD_BUSY_POLLS; i++)
		UNIT_EQ(tick(&t, WALSENDER_KEEPALIVE_MS, 0), WALSENDER_KEEPALIVE_MS);
	UNIT_EQ(tick(&t, WALSENDER_KEEPALIVE_MS, 0), WALSENDER_IDLE_KEEPALIVE_MS);
	UNIT_EQ(tick(&t, 1, 1), WALSENDER_NOTICE_MS);
}

UNIT_TEST(the_first_commit_of_a_term_is_no_load)
{
	struct ticker t = {.facts = {.now_ms = 5000}};

	UNIT_EQ(tick(&t, 0, 0), WALSENDER_NOTICE_MS);
	UNIT_EQ(tick(&t, TICK_PACE_WINDOW_MS, 1000000), WALSENDER_NOTICE_MS);
	UNIT_EQ(tick(&t, TICK_PACE_WINDOW_MS, 1), WALSENDER_NOTICE_MS);
}
