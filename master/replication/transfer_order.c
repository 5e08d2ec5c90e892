/* transfer_order.c - see transfer_order.h. */
#include "master/replication/transfer_order.h"

bool transfer_order_admit(struct transfer_order *order, const struct transfer *t, uint64_t now_us)
{
	if (t->record_bytes < TRANSFER_ORDER_RECORD_BYTES_MIN || t->is_committed)
		return true;
	if (t->is_to_spare)
		return now_us >= atomic_load(&order->busy_until_us);
	atomic_store(&order->busy_until_us, now_us + TRANSFER_ORDER_STALL_US);
	return true;
}
