/* test_drain.c - the stages in which a proxy on an inherited socket stops. */
#include "proxy/rules/drain.h"
#include "tests/unit/unit.h"

#define GRACE_MS 60000
#define TICK_MS  10

/* Returns how long the stage has lasted. */
static uint64_t finish_stage(struct drain *d, struct drain_facts facts)
{
	const struct drain before = *d;

	for (uint64_t now_ms = d->stage_began_ms + TICK_MS; d->stage == before.stage; now_ms += TICK_MS)
		drain_advance(d, &facts, now_ms);
	return d->stage_began_ms - before.stage_began_ms;
}

static struct drain paused(void)
{
	struct drain d = drain_begin(GRACE_MS, 0);

	while (d.stage != DRAIN_PAUSE)
		UNIT_EQ(finish_stage(&d, (struct drain_facts){0}), TICK_MS);
	return d;
}

UNIT_TEST(an_idle_proxy_stops_accepting_and_is_done)
{
	struct drain d = paused();

	UNIT_EQ(finish_stage(&d, (struct drain_facts){0}), TICK_MS);
	UNIT_EQ(d.stage, DRAIN_DONE);
}

UNIT_TEST(a_replay_during_the_pause_is_awaited_for_half_of_the_time)
{
	const struct drain_facts replayed = {.has_awaited_work = true};
	struct drain d = paused();

	finish_stage(&d, replayed);
	UNIT_EQ(d.stage, DRAIN_SERVE);
	finish_stage(&d, replayed);
	UNIT_EQ(d.stage_began_ms, GRACE_MS / 2);
}

UNIT_TEST(endless_load_delays_no_client_for_long_and_leaves_time_for_the_last_requests)
{
	const struct drain_facts busy = {.has_connections = true, .has_requests = true, .has_transactions = true};
	struct drain d = paused();

	while (d.stage != DRAIN_DONE) {
		const uint64_t limit_ms = d.stage == DRAIN_PAUSE ? 1500 : 3000;

		UNIT_EQ(finish_stage(&d, busy) <= limit_ms, true);
	}
	UNIT_EQ(d.stage_began_ms, 45000);
}
