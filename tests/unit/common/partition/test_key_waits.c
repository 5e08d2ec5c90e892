/* test_key_waits.c - the victims of deadlocks in a group. */
#include <stdlib.h>

#include "common/partition/key_waits.h"
#include "tests/unit/unit.h"

static void put(struct buf *answer, uint64_t id, uint64_t holder, unsigned flags)
{
	key_waits_put(answer, &(struct step){.id = {id, id}, .flags = flags}, holder);
}

/* Returns a bit for each victim's id, and frees the answer. */
static unsigned victims_of(struct buf *answer)
{
	struct key_waits w = {0};
	unsigned victims = 0;

	UNIT_EQ(key_waits_read(&w, 1, (struct rd){.p = answer->data, .left = answer->len}), true);
	key_waits_choose_victims(&w);
	for (size_t i = 0; i < w.count; i++)
		victims |= (unsigned)w.items[i].is_victim << w.items[i].id.random;
	free(w.items);
	buf_fini(answer);
	return victims;
}

UNIT_TEST(each_cycle_loses_its_youngest_and_a_queue_loses_nobody)
{
	static const uint64_t waits[][2] = {{9, 2}, {1, 9}, {2, 4}, {4, 3}, {3, 2}, {6, 5}, {5, 6}, {7, 8}, {8, 10}};
	struct buf answer = {0};

	UNIT_EQ(victims_of(&answer), 0);
	for (size_t i = 0; i < sizeof(waits) / sizeof(*waits); i++)
		put(&answer, waits[i][0], waits[i][1], STEP_FLAG_KEEPS_LOCKS);
	UNIT_EQ(victims_of(&answer), 1 << 4 | 1 << 6);
}

UNIT_TEST(harm_counts_more_than_age)
{
	static const unsigned flags[] = {STEP_FLAG_GIVES_WAY | STEP_FLAG_KEEPS_LOCKS, STEP_FLAG_GIVES_WAY,
					 STEP_FLAG_KEEPS_LOCKS, 0};

	for (size_t i = 0; i < 3; i++) {
		struct buf answer = {0};

		put(&answer, 1, 2, flags[i]);
		put(&answer, 2, 1, flags[i + 1]);
		UNIT_EQ(victims_of(&answer), 1 << 1);
	}
}

UNIT_TEST(a_truncated_answer_is_refused)
{
	struct key_waits w = {0};

	UNIT_EQ(key_waits_read(&w, 1, (struct rd){.p = (const uint8_t *)"short", .left = 5}), false);
	UNIT_EQ(w.count, 0);
}

UNIT_TEST(a_cycle_of_claims_has_only_the_wait_in_the_lowest_partition)
{
	static const unsigned waits[][4] = {
	    {3, 1, 9, 1}, {2, 1, 2, 4}, {1, 2, 1, 9}}; /* partition, waiter, holder, harm */
	struct key_waits w = {.are_for_claims = true};

	for (size_t i = 0; i < 3; i++) {
		struct buf answer = {0};

		key_waits_put_claim(&answer, waits[i][1], waits[i][2], waits[i][3]);
		UNIT_EQ(key_waits_read(&w, waits[i][0], (struct rd){.p = answer.data, .left = answer.len}), true);
		buf_fini(&answer);
	}
	key_waits_choose_victims(&w);
	CU_ASSERT_FATAL(w.count == 2);
	CU_ASSERT(w.items[0].is_victim && w.items[0].partition == 2 && !w.items[1].is_victim);
	free(w.items);
}
