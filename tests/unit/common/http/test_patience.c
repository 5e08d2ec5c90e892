/* test_patience.c - what is learned from clients that leave, and what is not. */
#include "common/http/patience.h"

#include "tests/unit/unit.h"

#define CLIENT 7

/* Returns the time of the last departure. */
static uint64_t leave(struct patience *p, uint64_t client, unsigned count, uint64_t waited_ms, uint64_t now_ms)
{
	for (unsigned i = 0; i < count; i++) {
		now_ms += 50;
		patience_note_departure(p, client, waited_ms, now_ms);
	}
	return now_ms;
}

UNIT_TEST(a_timeout_is_learned_then_grows_and_is_forgotten)
{
	struct patience p = {0};
	uint64_t now_ms = leave(&p, CLIENT, 2, 1000, 0);

	UNIT_EQ(patience_ms(&p, CLIENT, now_ms), 0);
	now_ms = leave(&p, CLIENT, 1, 1000, now_ms);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms), 1000);
	UNIT_EQ(patience_ms(&p, CLIENT + PATIENCE_SETS, now_ms), 0);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms + 30000), 1000);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms + 45000), 2000);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms + 60000), 0);
}

UNIT_TEST(a_dying_process_and_quick_departures_teach_nothing)
{
	struct patience p = {0};

	for (unsigned i = 0; i < 1000; i++)
		patience_note_departure(&p, CLIENT, 500, 1000 + i / 100);
	UNIT_EQ(patience_ms(&p, CLIENT, leave(&p, CLIENT, 20, 99, 2000)), 0);
}

UNIT_TEST(clients_that_wait_longer_outweigh_those_that_left)
{
	struct patience p = {0};
	const uint64_t now_ms = leave(&p, CLIENT, 4, 1000, 0);

	patience_note_response(&p, CLIENT, 1100, now_ms);
	patience_note_response(&p, CLIENT, 5000, now_ms);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms), 1000);
	patience_note_response(&p, CLIENT, 5000, now_ms);
	UNIT_EQ(patience_ms(&p, CLIENT, now_ms), 0);
}

UNIT_TEST(a_full_set_drops_its_oldest_client)
{
	struct patience p = {0};
	uint64_t now_ms = 0;

	for (uint64_t i = 0; i <= PATIENCE_WAYS; i++)
		now_ms = leave(&p, i * PATIENCE_SETS, 3, 1000 + i, now_ms);
	for (uint64_t i = 0; i <= PATIENCE_WAYS; i++)
		UNIT_EQ(patience_ms(&p, i * PATIENCE_SETS, now_ms), i == 0 ? 0 : 1000 + i);
}
