/* test_snapshot_use.c - when a statement names its snapshot, restarts or fails. */
#include "federation/remote/snapshot_use.h"

#include "tests/unit/unit.h"

static bool exchange(struct snapshot_use *u, uint32_t tag)
{
	return snapshot_use_request(u, false) && snapshot_use_response(u, tag);
}

UNIT_TEST(a_single_request_keeps_nothing_until_a_second_follows)
{
	struct snapshot_use u = {0};

	CU_ASSERT_TRUE(snapshot_use_request(&u, true) && snapshot_use_response(&u, 0));
	CU_ASSERT_FALSE(snapshot_use_is_named(&u) || u.needs_release);
	CU_ASSERT_FALSE(snapshot_use_request(&u, true));
	CU_ASSERT_TRUE(snapshot_use_loss(&u));
	UNIT_EQ(u.losses, 0);
	snapshot_use_restart(&u);
	CU_ASSERT_TRUE(snapshot_use_request(&u, true));
	CU_ASSERT_TRUE(snapshot_use_is_named(&u) && u.needs_release);
}

UNIT_TEST(only_requests_before_the_first_response_create_the_snapshot)
{
	struct snapshot_use u = {0};

	for (int i = 0; i < 2; i++)
		CU_ASSERT_TRUE(snapshot_use_request(&u, false));
	UNIT_EQ(u.mode, SNAPSHOT_CREATING);
	for (int i = 0; i < 2; i++)
		CU_ASSERT_TRUE(snapshot_use_response(&u, 7));
	UNIT_EQ(u.mode, SNAPSHOT_KEPT);
	CU_ASSERT_TRUE(u.needs_release);
}

UNIT_TEST(a_node_that_keeps_nothing_serves_one_request_and_needs_no_release)
{
	struct snapshot_use u = {0};

	CU_ASSERT_TRUE(snapshot_use_request(&u, false) && exchange(&u, 0));
	CU_ASSERT_FALSE(snapshot_use_response(&u, 0));
	CU_ASSERT_FALSE(snapshot_use_request(&u, false) || u.needs_release);
}

UNIT_TEST(repeated_losses_end_the_restarts)
{
	struct snapshot_use u = {0};

	for (uint32_t other_tag = 0; other_tag <= SNAPSHOT_LOSSES_MAX; other_tag++) {
		CU_ASSERT_TRUE(exchange(&u, 77));
		CU_ASSERT_FALSE(exchange(&u, other_tag));
		UNIT_EQ(snapshot_use_loss(&u), other_tag < SNAPSHOT_LOSSES_MAX);
		snapshot_use_restart(&u);
	}
}
