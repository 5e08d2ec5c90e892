/* test_write_lock.c - when the write lock begins, and when it is taken away (master/writer/write_lock.h). */
#include "master/writer/write_lock.h"

#include "engine/transaction/lock_guess.h"
#include "tests/unit/unit.h"

#define LIMIT_US  5000000
#define WANTED_US 300000000
#define GUESS_US  (LOCK_GUESS_MS * 1000)

static const struct lock_facts nobody = {0}, a_write = {.writes_wait = true},
			       a_transaction = {.transactions_wait = true};

/* Stream 7 has had it, and has been silent, since the time 1. */
static struct write_lock held(void)
{
	struct write_lock t = {.wanted_max_us = WANTED_US};

	write_lock_grant(&t, 7, false, 1);
	write_lock_on_response(&t, LIMIT_US, 1);
	return t;
}

static void test_a_silent_holder_goes_on_until_somebody_waits(void)
{
	struct write_lock t = held();

	CU_ASSERT_EQUAL(write_lock_check(&t, &a_write, LIMIT_US), LOCK_KEPT);
	CU_ASSERT_EQUAL(write_lock_check(&t, &nobody, 9 * LIMIT_US), LOCK_KEPT);
	CU_ASSERT_EQUAL(write_lock_check(&t, &a_transaction, 9 * LIMIT_US), LOCK_EXPIRED);
}

UNIT_TEST(an_active_holder_outlasts_its_waiters_up_to_the_limit_from_the_first_wait_on)
{
	struct write_lock t = held();

	write_lock_on_request(&t);
	UNIT_EQ(write_lock_check(&t, &a_write, LIMIT_US), LOCK_KEPT);
	UNIT_EQ(write_lock_check(&t, &nobody, 2 * LIMIT_US), LOCK_KEPT);
	write_lock_on_response(&t, LIMIT_US, WANTED_US + 1);
	UNIT_EQ(write_lock_check(&t, &a_write, LIMIT_US + WANTED_US - 1), LOCK_KEPT);
	UNIT_EQ(write_lock_check(&t, &a_write, LIMIT_US + WANTED_US), LOCK_EXPIRED);
	write_lock_release(&t, LOCK_EXPIRED, LIMIT_US + WANTED_US);
	UNIT_EQ(t.busy_holder, 7);
}

UNIT_TEST(a_busy_timeout_counts_behind_one_holder_that_does_not_guess)
{
	struct write_lock t = held();

	CU_ASSERT(!write_lock_is_busy(&t, 10, 100, 109) && write_lock_is_busy(&t, 10, 100, 110));
	write_lock_release(&t, LOCK_FINISHED, 105);
	CU_ASSERT(!write_lock_is_busy(&t, 10, 100, 110));
	write_lock_grant(&t, 8, true, 120);
	CU_ASSERT(!write_lock_is_busy(&t, 10, 0, 1000));
	CU_ASSERT(!write_lock_confirm_guess(&t, 7, false, 1000) && write_lock_confirm_guess(&t, 8, false, 1000));
	CU_ASSERT(!write_lock_is_busy(&t, 10, 100, 1099) && write_lock_is_busy(&t, 10, 100, 1100));
}

UNIT_TEST(a_guess_ends_soon_unless_it_is_confirmed)
{
	struct write_lock t = {.wanted_max_us = WANTED_US};

	write_lock_grant(&t, 7, true, 1);
	UNIT_EQ(write_lock_check(&t, &a_write, GUESS_US), LOCK_KEPT);
	UNIT_EQ(write_lock_check(&t, &nobody, 1 + GUESS_US), LOCK_FINISHED);
	CU_ASSERT(!write_lock_confirm_guess(&t, 7, true, 2) && write_lock_confirm_guess(&t, 7, false, 2));
	UNIT_EQ(write_lock_check(&t, &a_write, 1 + GUESS_US), LOCK_KEPT);
	CU_ASSERT(write_lock_ends_guesses(&t, 1 + GUESS_US));
}

static void test_the_cluster_comes_first(void)
{
	const struct lock_facts switchover = {.transactions_wait = true, .cluster_waits = true};
	const struct lock_facts no_quorum = {.transactions_wait = true, .lacks_quorum = true};
	struct write_lock t = held();

	CU_ASSERT_EQUAL(write_lock_check(&t, &no_quorum, 2), LOCK_NO_QUORUM);
	CU_ASSERT_EQUAL(write_lock_check(&t, &switchover, 10), LOCK_KEPT);
	CU_ASSERT_EQUAL(write_lock_check(&t, &switchover, 10 + WRITE_LOCK_HURRY_US), LOCK_GAVE_WAY);
	CU_ASSERT_FALSE(write_lock_may_grant(&t, &a_transaction, LIMIT_US));
	write_lock_release(&t, LOCK_GAVE_WAY, LIMIT_US);
	CU_ASSERT_FALSE(write_lock_may_grant(&t, &switchover, LIMIT_US));
	CU_ASSERT_FALSE(write_lock_may_grant(&t, &no_quorum, LIMIT_US));
	CU_ASSERT(write_lock_may_grant(&t, &a_transaction, LIMIT_US));
}

static void test_writes_that_waited_long_get_as_much_time(void)
{
	static const uint64_t cases[][2] = {{1000, 0}, {20000, 20000}, {LIMIT_US, WRITE_LOCK_PAUSE_MAX_US}};
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct write_lock t = held();
		uint64_t end_us = 1 + cases[i][0], pause_us = cases[i][1];

		write_lock_check(&t, &a_write, 1);
		write_lock_release(&t, LOCK_FINISHED, end_us);
		CU_ASSERT(pause_us == 0 || !write_lock_may_grant(&t, &a_transaction, end_us + pause_us - 1));
		CU_ASSERT(write_lock_may_grant(&t, &a_transaction, end_us + pause_us));
	}
}

/* How many turns of turn_us each share one sync. */
static unsigned group_size(uint64_t turn_us, unsigned waiting_count)
{
	struct write_lock t = {.wanted_max_us = WANTED_US};
	uint64_t now_us = 1;

	do {
		write_lock_grant(&t, 7, false, now_us);
		now_us += turn_us;
		write_lock_release(&t, LOCK_FINISHED, now_us);
	} while (write_lock_delays_sync(&t, waiting_count, now_us));
	CU_ASSERT(now_us < t.sync_due_us);
	return t.delayed_count;
}

static void test_short_turns_share_a_sync_while_others_wait(void)
{
	CU_ASSERT_EQUAL(group_size(10, 1), 1);
	CU_ASSERT_EQUAL(group_size(10, 4), 12);
	CU_ASSERT_EQUAL(group_size(WRITE_LOCK_GROUP_US / 4, 8), 4);
	CU_ASSERT_EQUAL(group_size(WRITE_LOCK_GROUP_US, 8), 1);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a silent holder goes on until somebody waits", test_a_silent_holder_goes_on_until_somebody_waits},
	    {"the cluster comes first", test_the_cluster_comes_first},
	    {"writes that waited long get as much time", test_writes_that_waited_long_get_as_much_time},
	    {"short turns share a sync while others wait", test_short_turns_share_a_sync_while_others_wait},
	    {NULL, NULL},
	};

	return unit_run("write_lock", tests);
}
