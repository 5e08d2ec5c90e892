/* receipt_ages.c - see receipt_ages.h. */
#include "engine/query/idempotency/receipt_ages.h"

/* A mark is replaced within its own interval, or when it is older than age_max_ms. */
static void set_mark(struct receipt_ages *a, int64_t seq, uint64_t now_ms)
{
	uint64_t interval_ms = a->age_max_ms / (RECEIPT_AGES_MARKS - 1) + 1;

	a->marks[now_ms / interval_ms % RECEIPT_AGES_MARKS] = (struct receipt_mark){seq, now_ms};
}

void receipt_ages_init(struct receipt_ages *a, uint64_t age_max_ms, uint64_t now_ms)
{
	*a = (struct receipt_ages){.age_max_ms = age_max_ms};
	set_mark(a, INT64_MAX, now_ms);
}

void receipt_ages_note(struct receipt_ages *a, int64_t seq, uint64_t now_ms)
{
	if (a->expired_seq >= seq)
		a->expired_seq = seq - 1;
	for (struct receipt_mark *m = a->marks; m < a->marks + RECEIPT_AGES_MARKS; m++) {
		if (m->seq >= seq)
			m->seq = seq - 1;
		if (now_ms - m->time_ms > a->age_max_ms && m->seq > a->expired_seq)
			a->expired_seq = m->seq;
	}
	set_mark(a, seq, now_ms);
}

int64_t receipt_ages_last_older(const struct receipt_ages *a, uint64_t age_ms, uint64_t now_ms)
{
	int64_t seq = a->expired_seq;

	for (const struct receipt_mark *m = a->marks; m < a->marks + RECEIPT_AGES_MARKS; m++)
		if (now_ms - m->time_ms >= age_ms && m->seq > seq)
			seq = m->seq;
	return seq;
}
