/* tick_pace.c - see tick_pace.h. */
#include "master/replication/tick_pace.h"

#include <assert.h>

#include "common/base/thread.h"
#include "master/replication/walsender.h"

static void measure_rate(struct tick_pace *pace, const struct tick_facts *facts)
{
	const uint64_t elapsed_ms = facts->now_ms - pace->window_ms, records = facts->committed_lsn - pace->window_lsn;

	if (pace->window_lsn != 0 && elapsed_ms < TICK_PACE_WINDOW_MS)
		return;
	/* The first commit of a term also commits all earlier records, which says nothing about the rate. */
	pace->is_busy = pace->window_lsn != 0 && records * 1000 >= elapsed_ms * TICK_PACE_BUSY_RECORDS_PER_S;
	pace->window_ms = facts->now_ms;
	pace->window_lsn = facts->committed_lsn;
}

uint64_t tick_pace_next_ms(struct tick_pace *pace, const struct tick_facts *facts)
{
	const bool has_moved = facts->committed_lsn > pace->committed_lsn;

	assert(facts->committed_lsn >= pace->committed_lsn);
	measure_rate(pace, facts);
	pace->committed_lsn = facts->committed_lsn;
	pace->quiet_ticks = has_moved || facts->sends_snapshot ? 0 : pace->quiet_ticks + 1;
	if (pace->quiet_ticks > TICK_PACE_QUIET_TICKS + THREAD_BUSY_POLLS)
		return WALSENDER_IDLE_KEEPALIVE_MS;
	if (pace->quiet_ticks > TICK_PACE_QUIET_TICKS)
		return WALSENDER_KEEPALIVE_MS;
	if (has_moved && pace->is_busy && !facts->sends_snapshot && !facts->has_readers)
		return TICK_PACE_BUSY_MS;
	return WALSENDER_NOTICE_MS;
}
