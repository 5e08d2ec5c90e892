/* key_contention.c - see key_contention.h. */
#include "node/monitoring/key_contention.h"

bool key_contention_update(struct key_contention *k, uint64_t transactions, uint64_t waits, uint64_t now_ms)
{
	if (transactions < k->transactions || waits < k->waits)
		k->transactions = k->waits = 0;
	if (transactions - k->transactions >= KEY_CONTENTION_SAMPLE) {
		if (2 * (waits - k->waits) > transactions - k->transactions)
			k->high_until_ms = now_ms + KEY_CONTENTION_KEPT_MS;
		k->transactions = transactions;
		k->waits = waits;
	}
	return now_ms < k->high_until_ms;
}
