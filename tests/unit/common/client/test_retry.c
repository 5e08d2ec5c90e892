/* test_retry.c - one test for each row of the table in retry.h. */
#include "common/client/retry.h"
#include "tests/unit/unit.h"

#define DUE(...)      retry_is_due(&(struct failed_try){.target = __VA_ARGS__})
#define READ_DUE(...) DUE(__VA_ARGS__, .is_repeatable = true)

UNIT_TEST(a_final_try_is_not_repeated)
{
	for (unsigned target = RETRY_MASTER; target <= RETRY_PARTITION; target++) {
		UNIT_EQ(READ_DUE(target, DB_IO, .may_recover = true), true);
		UNIT_EQ(READ_DUE(target, DB_IO, .may_recover = true, .is_final = true), false);
	}
}

UNIT_TEST(a_write_that_may_have_run_is_not_repeated)
{
	static const enum db_err errors[] = {DB_IO, DB_TIMEOUT, DB_CLOSED, DB_NOMEM};

	for (unsigned target = RETRY_MASTER; target <= RETRY_PARTITION; target++)
		for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
			UNIT_EQ(DUE(target, errors[i], .may_recover = true), false);
}

UNIT_TEST(an_unsent_or_cancelled_request_waits_for_a_master)
{
	UNIT_EQ(DUE(RETRY_MASTER, DB_UNAVAILABLE, .tries = 100), true);
	UNIT_EQ(READ_DUE(RETRY_MASTER, DB_CLOSED, .tries = 100), true);
}

UNIT_TEST(a_timeout_of_the_master_ends_the_request)
{
	UNIT_EQ(READ_DUE(RETRY_MASTER, DB_TIMEOUT), false);
}

UNIT_TEST(a_master_that_breaks_connections_gets_four_tries)
{
	UNIT_EQ(READ_DUE(RETRY_MASTER, DB_IO, .tries = 3), true);
	UNIT_EQ(READ_DUE(RETRY_MASTER, DB_IO, .tries = 4), false);
}

UNIT_TEST(a_cluster_that_has_broken_a_connection_gets_four_tries)
{
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_IO, .tries = 3), true);
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_IO, .tries = 4), false);
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_UNAVAILABLE, .tries = 2), true);
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_UNAVAILABLE, .tries = 4), false);
}

UNIT_TEST(an_unreachable_or_slow_cluster_gets_one_try)
{
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_UNAVAILABLE, .tries = 1), false);
	UNIT_EQ(READ_DUE(RETRY_CLUSTER, DB_TIMEOUT, .tries = 1), false);
}

UNIT_TEST(a_partition_whose_only_host_is_gone_is_given_up)
{
	UNIT_EQ(READ_DUE(RETRY_PARTITION, DB_CLOSED, .may_recover = true, .is_gone = true, .addresses = "a:1"), false);
	UNIT_EQ(READ_DUE(RETRY_PARTITION, DB_CLOSED, .may_recover = true, .is_gone = true, .addresses = "a:1,b:1"),
		true);
}

UNIT_TEST(a_partition_is_tried_while_it_may_recover)
{
	UNIT_EQ(DUE(RETRY_PARTITION, DB_UNAVAILABLE, .may_recover = true, .tries = 100), true);
	UNIT_EQ(READ_DUE(RETRY_PARTITION, DB_UNAVAILABLE), false);
}
