/* test_table_claims.c - the tables of private runs. */
#include "engine/claims/rules/row_claim.h"
#include "master/writer/table_claims.h"
#include "tests/unit/unit.h"

enum { ORDERS = 10, USERS, POSTS };

static struct table_claims run_of(uint64_t written, uint64_t read)
{
	struct table_claims c = {.are_held = true};

	table_claims_restart(&c);
	table_claims_add(&c, written, true);
	table_claims_add(&c, read, false);
	return c;
}

UNIT_TEST(held_claims_stop_writers_of_their_tables_and_of_the_schema)
{
	struct table_claims c = run_of(ORDERS, USERS);

	table_claims_note_write(&c, POSTS);
	CU_ASSERT(table_claims_stop_write(&c, ORDERS));
	CU_ASSERT(table_claims_stop_write(&c, USERS));
	CU_ASSERT(table_claims_stop_write(&c, SCHEMA_TABLE));
	CU_ASSERT_FALSE(table_claims_stop_write(&c, POSTS));
	c.are_held = false;
	CU_ASSERT_FALSE(table_claims_stop_write(&c, ORDERS));
	table_claims_fini(&c);
}

UNIT_TEST(a_late_claim_outdates_the_run_and_the_next_run_has_it_from_the_start)
{
	struct table_claims c = run_of(ORDERS, USERS);

	table_claims_note_write(&c, POSTS);
	CU_ASSERT_FALSE(c.is_outdated);
	table_claims_add(&c, POSTS, false);
	CU_ASSERT(c.is_outdated);
	table_claims_restart(&c);
	CU_ASSERT(table_claims_stop_write(&c, POSTS));
	table_claims_add(&c, POSTS, false);
	CU_ASSERT_FALSE(c.is_outdated);
	table_claims_fini(&c);
}

UNIT_TEST(runs_share_a_table_that_they_read_until_a_writer_waits_for_it)
{
	struct table_claims first = run_of(ORDERS, USERS), second = run_of(POSTS, USERS), third = run_of(POSTS, ORDERS);

	CU_ASSERT_FALSE(table_claims_stop_run(&first, &second));
	CU_ASSERT(table_claims_stop_run(&first, &third));
	CU_ASSERT(table_claims_stop_run(&third, &first));
	CU_ASSERT(table_claims_stop_write(&first, USERS));
	CU_ASSERT(table_claims_stop_run(&first, &second));
	table_claims_fini(&first);
	table_claims_fini(&second);
	table_claims_fini(&third);
}
