/*
 * receipt_ages.h - which receipts are certainly older than a given age.
 *
 * Wall clocks jump and differ between hosts, so only this process's monotonic clock counts. A receipt that an earlier
 * master wrote is taken to be as old as this struct. Receipts are grouped by the time of their writing, so one stays up
 * to 1/31 of the age longer. Pure.
 *
 * Invariant: every receipt with a seq up to a mark's was written at or before the mark's time.
 */
#ifndef GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_RECEIPT_AGES_H
#define GRIZZLY_ENGINE_QUERY_IDEMPOTENCY_RECEIPT_AGES_H

#include <stdint.h>

#define RECEIPT_AGES_MARKS 32

struct receipt_mark {
	int64_t seq;
	uint64_t time_ms;
};

struct receipt_ages {
	uint64_t age_max_ms;
	int64_t expired_seq; /* receipts up to this one are older than age_max_ms */
	struct receipt_mark marks[RECEIPT_AGES_MARKS];
};

void receipt_ages_init(struct receipt_ages *a, uint64_t age_max_ms, uint64_t now_ms);
/* Notes a new receipt and updates expired_seq. After a rollback a seq may come again. */
void receipt_ages_note(struct receipt_ages *a, int64_t seq, uint64_t now_ms);
/* Like expired_seq, but for a lower age. Call receipt_ages_note() first. */
int64_t receipt_ages_last_older(const struct receipt_ages *a, uint64_t age_ms, uint64_t now_ms);

#endif
