/* head_start.c - see head_start.h. */
#include "gateway/hrana/head_start.h"

#include <assert.h>
#include <sys/param.h>

/* The first term has no replays. */
static void begin(struct head_start *h, uint64_t term, uint64_t now_ms)
{
	*h = (struct head_start){.term = term, .began_ms = MAX(now_ms, h->earliest_ms)};
	if (term > 1) {
		h->claims_from_ms = h->began_ms + HEAD_START_CLAIMS_MS;
		h->locks_from_ms = h->began_ms + HEAD_START_LOCKS_MS;
	}
}

/* A delay that has ended stays so, because the waiters have taken the rows by then. */
static void extend(uint64_t *end_ms, uint64_t wanted_ms, uint64_t latest_ms, uint64_t now_ms)
{
	if (now_ms < *end_ms)
		*end_ms = MAX(*end_ms, MIN(wanted_ms, latest_ms));
}

bool head_start_admit(struct head_start *h, uint64_t term, enum arrival arrival, uint64_t now_ms)
{
	if (term > h->term)
		begin(h, term, now_ms);
	switch (arrival) {
	case ARRIVAL_CLAIMS:
		return now_ms >= h->claims_from_ms;
	case ARRIVAL_LOCKS:
		return now_ms >= h->locks_from_ms;
	case ARRIVAL_REPLAY:
		extend(&h->claims_from_ms, now_ms + HEAD_START_CLAIMS_MS, h->began_ms + HEAD_START_CLAIMS_MS_MAX,
		       now_ms);
		extend(&h->locks_from_ms, now_ms + HEAD_START_CLAIMS_MS, h->began_ms + HEAD_START_LOCKS_MS_MAX, now_ms);
		break;
	case ARRIVAL_LOST_HOLDER:
		extend(&h->locks_from_ms, now_ms + HEAD_START_LOCKS_MS, h->began_ms + HEAD_START_LOCKS_MS_MAX, now_ms);
		break;
	case ARRIVAL_OTHER:
		break;
	}
	return true;
}

bool head_start_is_over(const struct head_start *h, uint64_t now_ms)
{
	assert(h->claims_from_ms <= h->locks_from_ms);
	return now_ms >= h->locks_from_ms;
}
