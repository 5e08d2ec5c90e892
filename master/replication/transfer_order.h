/*
 * transfer_order.h - which replicas on the master's host receive a large record first.
 *
 * All later writes wait until a quorum has that record, and the transfers on one host share its processors. So a spare
 * replica, which the last commit did not need, is sent no piece while another one is taking pieces. It catches up
 * after the commit, or from the first tick after the others have stalled. So a replica that fails just then can delay
 * that commit by WALSENDER_IDLE_KEEPALIVE_MS.
 *
 * The senders of a master share one value, without a lock. The caller passes in the time.
 */
#ifndef GRIZZLY_MASTER_REPLICATION_TRANSFER_ORDER_H
#define GRIZZLY_MASTER_REPLICATION_TRANSFER_ORDER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define TRANSFER_ORDER_RECORD_BYTES_MIN ((uint64_t)1 << 20)
/* A replica that takes no piece for this long counts as stalled. It is then slower than about 6 MB/s. */
#define TRANSFER_ORDER_STALL_US 5000u

struct transfer_order {
	atomic_uint_fast64_t busy_until_us;
};

/* The record from which a sender is about to send the next piece. */
struct transfer {
	uint64_t record_bytes; /* 0: there is none */
	bool is_committed;
	bool is_to_spare;
};

/* False: the piece must wait. The sender asks again at its next tick. */
bool transfer_order_admit(struct transfer_order *order, const struct transfer *t, uint64_t now_us);

#endif
