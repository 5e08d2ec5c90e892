/* blockage.c - see blockage.h. */
#include "master/blockage.h"

void blockage_note(struct blockage *b, struct wal_pos record, uint64_t now_ms)
{
	if (now_ms >= b->until_ms + b->hold_ms)
		b->hold_ms = BLOCKAGE_HOLD_MS_MIN;
	else if (record.term != b->record.term && b->hold_ms < BLOCKAGE_HOLD_MS_MAX)
		b->hold_ms *= 2;
	b->record = record;
	b->until_ms = now_ms + b->hold_ms;
}

bool blockage_check(struct blockage *b, const struct wire_node_status *status, uint64_t now_ms)
{
	if (status->role != WIRE_ROLE_MASTER)
		return now_ms < b->until_ms;
	if (status->promised_term != b->record.term)
		return false;
	if (status->committed_lsn >= b->record.lsn)
		*b = (struct blockage){0};
	return b->record.term != 0;
}
