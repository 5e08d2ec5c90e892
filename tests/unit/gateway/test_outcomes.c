/* test_outcomes.c - the memory of recent transactions is bounded, and never takes a commit for a rollback. */
#include <stdlib.h>

#include "gateway/hrana/outcomes.h"
#include "tests/unit/unit.h"

#define HASH 77

static void add_response(struct outcomes *o, uint64_t key, size_t len)
{
	struct buf response = {0};

	buf_printf(&response, "%*s", (int)len, "");
	outcomes_add_response(o, key, HASH, &response);
	buf_fini(&response);
}

static enum outcome find(const struct outcomes *o, uint64_t key, uint64_t hash)
{
	struct buf response = {0};
	enum outcome outcome = outcomes_find(o, key, hash, &response);

	UNIT_EQ(response.len > 0, outcome == OUTCOME_REPEATED);
	buf_fini(&response);
	return outcome;
}

UNIT_TEST(only_the_same_request_gets_a_response_again)
{
	struct outcomes *o = calloc(1, sizeof(*o));

	UNIT_EQ(find(o, 0, 0), OUTCOME_NOT_RECORDED);
	add_response(o, 1, OUTCOMES_RESPONSE_BYTES_MAX);
	add_response(o, 2, OUTCOMES_RESPONSE_BYTES_MAX + 1);
	outcomes_add_response(o, 3, HASH, NULL);
	UNIT_EQ(find(o, 1, HASH), OUTCOME_REPEATED);
	UNIT_EQ(find(o, 1, HASH + 1), OUTCOME_IN_DOUBT);
	UNIT_EQ(find(o, 2, HASH), OUTCOME_IN_DOUBT);
	UNIT_EQ(find(o, 3, HASH), OUTCOME_IN_DOUBT);
	free(o);
}

UNIT_TEST(commits_displace_older_commits_but_no_rollbacks)
{
	struct outcomes *o = calloc(1, sizeof(*o));

	outcomes_add_rollback(o, 1, false);
	outcomes_add_rollback(o, 2, true);
	for (uint64_t key = 3; key <= 3 + OUTCOMES_KEPT; key++)
		add_response(o, key, 1);
	UNIT_EQ(find(o, 1, HASH), OUTCOME_ROLLED_BACK);
	UNIT_EQ(find(o, 2, HASH), OUTCOME_CANCELLED);
	UNIT_EQ(find(o, 3, HASH), OUTCOME_NOT_RECORDED);
	UNIT_EQ(find(o, 4, HASH), OUTCOME_REPEATED);
	for (uint64_t i = 1; i < OUTCOMES_KEPT; i++)
		outcomes_add_rollback(o, UINT64_MAX - i, false);
	UNIT_EQ(find(o, 1, HASH), OUTCOME_NOT_RECORDED);
	UNIT_EQ(find(o, 2, HASH), OUTCOME_CANCELLED);
	free(o);
}

UNIT_TEST(large_responses_are_forgotten_sooner)
{
	struct outcomes *o = calloc(1, sizeof(*o));

	for (uint64_t key = 1; key <= 1 + OUTCOMES_BYTES_MAX / OUTCOMES_RESPONSE_BYTES_MAX; key++)
		add_response(o, key, OUTCOMES_RESPONSE_BYTES_MAX);
	UNIT_EQ(find(o, 1, HASH), OUTCOME_NOT_RECORDED);
	UNIT_EQ(find(o, 2, HASH), OUTCOME_REPEATED);
	free(o);
}

static void put_pattern(struct buf *out, uint64_t key, size_t len)
{
	for (size_t i = 0; i < len; i++)
		buf_put_u8(out, (uint8_t)((key + i) % 251));
}

UNIT_TEST(the_oldest_response_stays_whole_while_the_ring_wraps_around)
{
	const size_t len = 60001, kept = OUTCOMES_BYTES_MAX / len;
	struct outcomes *o = calloc(1, sizeof(*o));

	for (uint64_t key = 1; key <= 3 * kept + 1; key++) {
		const uint64_t oldest = key < kept ? 1 : key - kept + 1;
		struct buf added = {0}, expected = {0}, found = {0};

		put_pattern(&added, key, len);
		outcomes_add_response(o, key, HASH, &added);
		put_pattern(&expected, oldest, len);
		UNIT_EQ(outcomes_find(o, oldest, HASH, &found), OUTCOME_REPEATED);
		CU_ASSERT(found.len == len && memcmp(found.data, expected.data, len) == 0);
		UNIT_EQ(find(o, oldest - 1, HASH), OUTCOME_NOT_RECORDED);
		buf_fini(&added);
		buf_fini(&expected);
		buf_fini(&found);
	}
	free(o);
}
