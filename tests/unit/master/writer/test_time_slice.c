/*
 * test_time_slice.c - who may hold the writer for how long. Times are made up: time_slice.h asks no clock.
 */
#include "master/writer/time_slice.h"

#include "tests/unit/unit.h"

#define SECOND_US 1000000

static struct slice_history t;
static uint64_t now_us;

static void start(void)
{
	t = (struct slice_history){0};
	now_us = 1000 * (uint64_t)SECOND_US;
}

static void test_an_unknown_write_has_a_short_turn(void)
{
	start();
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 5, now_us), SLICE_FIRST_US);
	CU_ASSERT_FALSE(time_slice_is_over(SLICE_FIRST_US, SLICE_FIRST_US - 1, SLICE_FIRST_US));
	CU_ASSERT(time_slice_is_over(SLICE_FIRST_US, SLICE_FIRST_US, SLICE_FIRST_US));
	CU_ASSERT(time_slice_is_over(SLICE_FIRST_US, 0, 5 * SLICE_FIRST_US)); /* it waits for something */
	CU_ASSERT_FALSE(time_slice_is_over(SLICE_UNLIMITED, SECOND_US, SECOND_US));
}

static void test_what_a_text_took_is_remembered_for_a_while(void)
{
	start();
	time_slice_note(&t, 5, 300000, now_us);
	time_slice_note(&t, 6, SLICE_UNLIMITED, now_us);
	time_slice_note(&t, 7, 10, now_us); /* not worth a place */
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 5, now_us), SLICE_FIRST_US + 600000);
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 6, now_us), 0); /* to its trial at once */
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 7, now_us), SLICE_FIRST_US);
	time_slice_note(&t, 6, 10, now_us); /* with other parameters it ended */
	CU_ASSERT(time_slice_first_us(&t, 6, now_us) >= SLICE_FIRST_US);
	now_us += 61 * (uint64_t)SECOND_US;
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 5, now_us), SLICE_FIRST_US);
	time_slice_note(&t, 5 + SLICE_TEXTS, SLICE_UNLIMITED, now_us); /* the same place */
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 5, now_us), SLICE_FIRST_US);
}

/* However many texts without end come, each new, they take no more than a part of the writer's time. */
static void test_turns_broken_off_shorten_the_next(void)
{
	uint64_t lost_us = 0, turn_us, text, began_us;

	start();
	began_us = now_us;
	for (text = 1; text < 1000; text++) {
		turn_us = time_slice_first_us(&t, text * 1000, now_us);
		CU_ASSERT(turn_us >= SLICE_MIN_US && turn_us <= SLICE_FIRST_US);
		lost_us += turn_us;
		now_us += 30000;
		time_slice_note_preempted(&t, turn_us, now_us);
	}
	CU_ASSERT(lost_us < (now_us - began_us) / 8);
	now_us += 10 * (uint64_t)SECOND_US;
	CU_ASSERT_EQUAL(time_slice_first_us(&t, 1, now_us), SLICE_FIRST_US);
}

static void test_a_proven_write_has_the_time_it_needs(void)
{
	CU_ASSERT(time_slice_measured_us(SECOND_US, 1) >= 2 * SECOND_US);
	CU_ASSERT(time_slice_measured_us(SECOND_US, 2) >= 2 * time_slice_measured_us(SECOND_US, 1) - SLICE_FIRST_US);
	CU_ASSERT(time_slice_measured_us(3600 * (uint64_t)SECOND_US, 100) < SLICE_UNLIMITED / 1000);
	CU_ASSERT_EQUAL(time_slice_background_us(1), 2 * time_slice_background_us(0));
	CU_ASSERT(time_slice_background_us(1000) > 600 * (uint64_t)SECOND_US);
}

static void test_after_a_long_turn_the_others_have_as_much(void)
{
	start();
	CU_ASSERT(now_us >= t.next_long_us);
	time_slice_note_long(&t, SECOND_US, now_us);
	CU_ASSERT_FALSE(now_us + SECOND_US - 1 >= t.next_long_us);
	CU_ASSERT(now_us + SECOND_US >= t.next_long_us);
}

static void test_an_index_pauses_only_while_clients_write(void)
{
	start();
	time_slice_note_index_step(&t, 10000, now_us);
	CU_ASSERT(time_slice_index_due_us(&t, false) <= now_us);
	CU_ASSERT_EQUAL(time_slice_index_due_us(&t, true), now_us + 20000);
	t.committed_us = now_us + 500;
	CU_ASSERT_EQUAL(time_slice_index_due_us(&t, false), now_us + 500 + SLICE_IDLE_US);
	t.committed_us = now_us + 19999;
	CU_ASSERT_EQUAL(time_slice_index_due_us(&t, false), now_us + 20000);
}

static void test_a_late_start_does_not_make_a_text_endless(void)
{
	start();
	time_slice_note(&t, 5, 170000, now_us);
	time_slice_note_timeout(&t, 5, (struct slice_run){90000, 90000}, now_us);
	UNIT_EQ(time_slice_expected_us(&t, 5, now_us), 170000);
	time_slice_note_speed(&t, (struct slice_run){100000, 200000});
	UNIT_EQ(time_slice_expected_us(&t, 5, now_us), 340000);
	time_slice_note_timeout(&t, 5, (struct slice_run){900000, 900000}, now_us);
	UNIT_EQ(time_slice_first_us(&t, 5, now_us), 0);
	UNIT_EQ(time_slice_expected_us(&t, 5, now_us), 0);
}

static void test_a_starved_dry_run_earns_one_long_slice(void)
{
	const struct slice_run starved = {50000, 900000};

	start();
	time_slice_note_timeout(&t, 5, starved, now_us);
	CU_ASSERT(time_slice_first_us(&t, 5, now_us) > 170000);
	time_slice_refute_guess(&t, 5);
	time_slice_note_timeout(&t, 5, starved, now_us);
	UNIT_EQ(time_slice_first_us(&t, 5, now_us), 0);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"an unknown write has a short turn", test_an_unknown_write_has_a_short_turn},
	    {"what a text took is remembered for a while", test_what_a_text_took_is_remembered_for_a_while},
	    {"turns that are broken off shorten the next", test_turns_broken_off_shorten_the_next},
	    {"a proven write has the time it needs", test_a_proven_write_has_the_time_it_needs},
	    {"after a long turn the others have as much", test_after_a_long_turn_the_others_have_as_much},
	    {"an index pauses only while clients write", test_an_index_pauses_only_while_clients_write},
	    {"a late start does not make a text endless", test_a_late_start_does_not_make_a_text_endless},
	    {"a starved dry run earns one long slice", test_a_starved_dry_run_earns_one_long_slice},
	    {NULL, NULL},
	};

	return unit_run("turns", tests);
}
