/* lock_contention.c - see lock_contention.h. */
#include "node/monitoring/lock_contention.h"

bool lock_contention_update(struct lock_contention *k, uint64_t transactions, uint64_t waits, uint64_t now_ms)
{
	if (transactions < k->transactions || waits < k->waits)
		k->transactions = k->waits = 0;
	if (transactions - k->transactions >= LOCK_CONTENTION_SAMPLE) {
		if (2 * (waits - k->waits) > transactions - k->transactions)
			k->high_until_ms = now_ms + LOCK_CONTENTION_KEPT_MS;
		k->transactions = transactions;
		k->waits = waits;
	}
	return now_ms < k->high_until_ms;
}
