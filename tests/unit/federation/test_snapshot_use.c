/* test_snapshot_use.c - when a statement names its snapshot, restarts, or goes on without one. */
#include "federation/remote/snapshot_use.h"

#include "tests/unit/unit.h"

static bool exchange(struct snapshot_use *u, uint32_t tag, bool may_restart)
{
	return snapshot_use_request(u, false, may_restart) && snapshot_use_response(u, tag, may_restart);
}

UNIT_TEST(a_single_request_keeps_nothing_until_a_second_follows)
{
	struct snapshot_use u = {0};

	CU_ASSERT_TRUE(snapshot_use_request(&u, true, true) && snapshot_use_response(&u, 0, true));
	CU_ASSERT_FALSE(snapshot_use_is_named(&u) || u.needs_release || u.is_mixed);
	CU_ASSERT_FALSE(snapshot_use_request(&u, true, true));
	snapshot_use_restart(&u);
	CU_ASSERT_TRUE(snapshot_use_request(&u, true, true));
	CU_ASSERT_TRUE(snapshot_use_is_named(&u) && u.needs_release);
}

UNIT_TEST(only_requests_before_the_first_response_create_the_snapshot)
{
	struct snapshot_use u = {0};

	for (int i = 0; i < 2; i++)
		CU_ASSERT_TRUE(snapshot_use_request(&u, false, true));
	UNIT_EQ(u.mode, SNAPSHOT_CREATING);
	for (int i = 0; i < 2; i++)
		CU_ASSERT_TRUE(snapshot_use_response(&u, 7, true));
	UNIT_EQ(u.mode, SNAPSHOT_KEPT);
	CU_ASSERT_TRUE(u.needs_release && !u.is_mixed);
}

UNIT_TEST(a_node_that_keeps_nothing_causes_no_restart_and_no_release)
{
	struct snapshot_use u = {0};

	CU_ASSERT_TRUE(exchange(&u, 0, true));
	CU_ASSERT_FALSE(u.is_mixed);
	CU_ASSERT_TRUE(exchange(&u, 0, true));
	CU_ASSERT_TRUE(u.is_mixed && !u.needs_release);
}

UNIT_TEST(repeated_losses_end_the_restarts)
{
	struct snapshot_use u = {0};

	for (uint32_t other_tag = 0; other_tag < SNAPSHOT_LOSSES_MAX; other_tag++) {
		CU_ASSERT_TRUE(exchange(&u, 77, true));
		CU_ASSERT_FALSE(exchange(&u, other_tag, true));
		snapshot_use_restart(&u);
		CU_ASSERT_FALSE(u.is_mixed);
	}
	CU_ASSERT_TRUE(snapshot_use_request(&u, false, true));
	UNIT_EQ(u.mode, SNAPSHOT_UNKEPT);
}

UNIT_TEST(a_statement_that_cannot_restart_goes_on)
{
	struct snapshot_use u = {0};

	CU_ASSERT_TRUE(exchange(&u, 7, true) && snapshot_use_loss(&u, false));
	CU_ASSERT_FALSE(snapshot_use_is_named(&u));
	CU_ASSERT_TRUE(exchange(&u, 0, false));
	CU_ASSERT_TRUE(u.is_mixed && u.needs_release);
}
