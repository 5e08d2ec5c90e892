/* test_partition_contacts.c - the choice of a partition's address and token. Nothing is sent. */
#include "common/client/partition_contacts.h"
#include "tests/unit/unit.h"

static struct partition_contacts *create_allowed(void)
{
	struct partition_contacts *c = partition_contacts_create();

	CU_ASSERT_PTR_NOT_NULL_FATAL(c);
	partition_contacts_allow(c);
	return c;
}

static const char *next_address(struct partition_contacts *c, struct partition_tries *tries)
{
	char token[REMOTE_TOKEN_MAX];

	UNIT_EQ(partition_contacts_choose(c, tries, token, NULL), DB_OK);
	return tries->address;
}

UNIT_TEST(only_a_repair_is_sent_before_the_node_is_allowed_to)
{
	struct partition_contacts *c = partition_contacts_create();
	struct partition_tries tries = {.partition = 2, .addresses = "a:1"};
	char token[REMOTE_TOKEN_MAX];

	UNIT_EQ(partition_contacts_choose(c, &tries, token, NULL), DB_UNAVAILABLE);
	CU_ASSERT_TRUE(partition_contacts_is_failing(c, 2));
	tries.is_repair = true;
	UNIT_STR_EQ(next_address(c, &tries), "a:1");
	partition_contacts_free(c);
}

UNIT_TEST(a_partition_that_is_too_old_gets_only_what_suits_any_release)
{
	struct partition_contacts *c = create_allowed();
	struct partition_tries any = {.partition = 2, .addresses = "a:1", .suits_any_release = true};
	struct partition_tries moved = {.partition = 2, .addresses = "b:1"},
			       other = {.partition = 1, .addresses = "c:1"};
	char token[REMOTE_TOKEN_MAX];
	struct errmsg em = {0};

	UNIT_STR_EQ(next_address(c, &any), "a:1");
	partition_contacts_set_too_old(c, 2, true);
	UNIT_STR_EQ(next_address(c, &any), "a:1");
	UNIT_STR_EQ(next_address(c, &other), "c:1");
	UNIT_EQ(partition_contacts_choose(c, &moved, token, &em), DB_UNAVAILABLE);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "runs a release before 0.8.0"));
	partition_contacts_set_too_old(c, 2, false);
	UNIT_STR_EQ(next_address(c, &moved), "b:1");
	partition_contacts_free(c);
}

UNIT_TEST(two_failures_at_one_address_skip_no_other)
{
	struct partition_contacts *c = create_allowed();
	struct partition_tries first = {.partition = 2, .addresses = "a:1,b:1,c:1"}, second = first;

	UNIT_STR_EQ(next_address(c, &first), "a:1");
	UNIT_STR_EQ(next_address(c, &second), "a:1");
	CU_ASSERT_TRUE(partition_contacts_failed(c, &first, 1));
	CU_ASSERT_TRUE(partition_contacts_failed(c, &second, 1));
	UNIT_STR_EQ(next_address(c, &first), "b:1");
	CU_ASSERT_TRUE(partition_contacts_is_failing(c, 2));

	partition_contacts_answered(c, &first);
	CU_ASSERT_FALSE(partition_contacts_is_failing(c, 2));
	UNIT_STR_EQ(next_address(c, &second), "b:1");
	CU_ASSERT_TRUE(partition_contacts_has_address(c, "c:1"));
	CU_ASSERT_FALSE(partition_contacts_has_address(c, "c:11"));
	partition_contacts_free(c);
}

UNIT_TEST(a_partition_is_given_up_after_the_time_of_a_failover)
{
	struct partition_contacts *c = create_allowed();
	struct partition_tries tries = {.partition = 2, .addresses = "a:1"};

	next_address(c, &tries);
	CU_ASSERT_TRUE(partition_contacts_failed(c, &tries, 1));
	CU_ASSERT_TRUE(partition_contacts_failed(c, &tries, REMOTE_PATIENCE_MS));
	CU_ASSERT_FALSE(partition_contacts_failed(c, &tries, REMOTE_PATIENCE_MS + 1));
	partition_contacts_free(c);
}

UNIT_TEST(a_refusal_switches_the_token_once)
{
	struct partition_contacts *c = create_allowed();
	struct partition_tries tries = {.partition = 2, .addresses = "a:1"};
	char token[REMOTE_TOKEN_MAX] = "";

	partition_contacts_set_token(c, "ours", 0);
	next_address(c, &tries);
	CU_ASSERT_FALSE(tries.has_partition_token);
	CU_ASSERT_TRUE(partition_contacts_refused(c, &tries));
	UNIT_EQ(partition_contacts_choose(c, &tries, token, NULL), DB_OK);
	UNIT_STR_EQ(token, "ours");
	CU_ASSERT_FALSE(partition_contacts_refused(c, &tries));
	partition_contacts_free(c);
}
