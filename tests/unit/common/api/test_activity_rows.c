/* test_activity_rows.c - the rows' bytes, which nodes of other releases read. */
#include "common/api/activity_rows.h"
#include "common/api/statement_stats.h"
#include "tests/unit/unit.h"

/* Frees the rows. expected has ' for ". */
static void check(struct buf *rows, const char *expected)
{
	for (size_t i = 0; i < rows->len; i++)
		if (rows->data[i] == '"')
			rows->data[i] = '\'';
	buf_put_u8(rows, '\0');
	UNIT_STR_EQ((const char *)rows->data, expected);
	buf_fini(rows);
}

UNIT_TEST(a_query_has_only_the_keys_that_apply)
{
	const struct query_row row = {{"node1", 2}, "waiting",     .depth = 1,     .elapsed_ms = 30,
				      .id = 0xa,    .holder = 0xb, .token = "app", .sql = "SELECT\n1"};
	struct buf rows = {0};

	activity_rows_put_query(&rows, &row);
	activity_rows_put_silent_node(&rows, (struct node_place){"", 3});
	check(&rows, "{'node':'node1','partition':2,'state':'waiting','depth':1,'ms':30,'id':'000000000000000a',"
		     "'holder':'000000000000000b','token':'app','sql':'SELECT\\n1'},{'node':'','partition':3},");
}

UNIT_TEST(a_form_has_its_totals_in_a_fixed_order)
{
	char sql[] = "SELECT ?";
	const struct form_totals form = {UINT64_MAX,     sql,          strlen(sql),  .calls = 1,
					 .total_us = 2,  .max_us = 3,  .rows = 4,    .errors = 5,
					 .conflicts = 6, .scanned = 7, .vm_steps = 8};
	struct buf rows = {0};

	activity_rows_put_form(&rows, &form);
	activity_rows_put_silent_form(&rows, "node2");
	check(&rows, "[-1,'SELECT ?',1,2,3,4,5,6,7,8],['node2','-- no response from node2',0,0,0,0,0,0,0],");
}
