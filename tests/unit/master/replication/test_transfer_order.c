/* test_transfer_order.c - when a spare replica waits for the pieces of a large record. */
#include "master/replication/transfer_order.h"

#include "tests/unit/unit.h"

#define LARGE    TRANSFER_ORDER_RECORD_BYTES_MIN
#define START_US 1000000u

static const struct transfer needed = {.record_bytes = LARGE};
static const struct transfer spare = {.record_bytes = LARGE, .is_to_spare = true};

UNIT_TEST(a_spare_replica_waits_until_the_others_stall)
{
	struct transfer_order order = {0};
	uint64_t now_us = START_US;

	for (int piece = 0; piece < 10; piece++) {
		UNIT_EQ(transfer_order_admit(&order, &needed, now_us), true);
		now_us += TRANSFER_ORDER_STALL_US - 1;
		UNIT_EQ(transfer_order_admit(&order, &spare, now_us), false);
	}
	UNIT_EQ(transfer_order_admit(&order, &spare, now_us + 1), true);
}

UNIT_TEST(replicas_of_one_kind_do_not_wait_for_each_other)
{
	struct transfer_order order = {0};

	UNIT_EQ(transfer_order_admit(&order, &spare, START_US), true);
	UNIT_EQ(transfer_order_admit(&order, &spare, START_US), true);
	UNIT_EQ(transfer_order_admit(&order, &needed, START_US), true);
	UNIT_EQ(transfer_order_admit(&order, &needed, START_US), true);
}

UNIT_TEST(small_and_committed_records_neither_wait_nor_delay)
{
	const struct transfer exempt[] = {{.record_bytes = LARGE - 1}, {.record_bytes = LARGE, .is_committed = true}};

	for (size_t i = 0; i < sizeof(exempt) / sizeof(exempt[0]); i++) {
		struct transfer_order order = {0};
		struct transfer t = exempt[i];

		UNIT_EQ(transfer_order_admit(&order, &t, START_US), true);
		UNIT_EQ(transfer_order_admit(&order, &spare, START_US), true);
		UNIT_EQ(transfer_order_admit(&order, &needed, START_US), true);
		t.is_to_spare = true;
		UNIT_EQ(transfer_order_admit(&order, &t, START_US), true);
	}
}
