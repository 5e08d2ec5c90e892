/*
 * key_waits.h - the transactions that wait for each other's keys or claims, and the victims of their deadlocks. Pure.
 *
 * Only the wait in a transaction's lowest partition counts, and it has one holder. So it is on at most one cycle.
 */
#ifndef GRIZZLY_COMMON_PARTITION_KEY_WAITS_H
#define GRIZZLY_COMMON_PARTITION_KEY_WAITS_H

#include "common/partition/step.h"

struct key_wait {
	struct txn_id id;
	uint64_t holder; /* the random part of its id */
	uint8_t flags;   /* of the waiting step; for claims, an enum claim_harm */
	unsigned partition;
	size_t walk; /* private: the first walk that has reached it */
	bool is_victim;
};

/* Zero-initialise it, and free `items`. */
struct key_waits {
	struct key_wait *items;
	size_t count, capacity;
	bool are_for_claims; /* the ids are claimants, and have no time */
};

/* Appends to a partition's answer to RUN_WAITS. */
void key_waits_put(struct buf *answer, const struct step *waiting, uint64_t holder);
/* Likewise for STATUS_CLAIM_WAITS. */
void key_waits_put_claim(struct buf *answer, uint64_t waiter, uint64_t holder, unsigned harm);
/* Adds the waits of such an answer. False: it is malformed, or memory is short. */
bool key_waits_read(struct key_waits *w, unsigned partition, struct rd answer);
/* Marks one victim on each cycle. The choice does not depend on the order of the waits, so all routers agree. */
void key_waits_choose_victims(struct key_waits *w);

#endif
