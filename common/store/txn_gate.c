/* txn_gate.c - see txn_gate.h. Each side writes before it reads, so at least one of them sees the other. */
#include "common/store/txn_gate.h"

#include <assert.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/store/store_internal.h"

#define POLL_US 500 /* Waiting is too rare to make every commit signal a condition. */

void txn_gate_enter(struct store *s)
{
	struct txn_gate *g = &s->txn_gate;

	atomic_fetch_add(&g->inside, 1);
	while (atomic_load(&g->opens_lsn) > store_visible_lsn(s) && clock_mono_ms() < atomic_load(&g->opens_ms))
		usleep(POLL_US);
}

void txn_gate_leave(struct store *s)
{
	const unsigned before = atomic_fetch_sub(&s->txn_gate.inside, 1);

	assert(before > 0);
}

bool txn_gate_close(struct store *s)
{
	struct txn_gate *g = &s->txn_gate;
	uint64_t opens_lsn;

	if (atomic_load(&g->inside) > 0)
		return false;
	atomic_store(&g->opens_ms, clock_mono_ms() + TXN_GATE_WAIT_MS);
	opens_lsn = atomic_exchange(&g->opens_lsn, UINT64_MAX);
	if (atomic_load(&g->inside) == 0)
		return true;
	txn_gate_open_at(s, opens_lsn);
	return false;
}

void txn_gate_open_at(struct store *s, uint64_t lsn)
{
	atomic_store(&s->txn_gate.opens_lsn, lsn);
}
