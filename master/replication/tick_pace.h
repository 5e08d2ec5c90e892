/*
 * tick_pace.h - how long the ticker of replication.c waits before its next tick.
 *
 * A tick sends a spare replica on this host its records, and tells all replicas what has been committed. Each tick so
 * costs them a wake-up, and the spare one a sync. Under a steady load the ticks are therefore rarer, unless a replica
 * has readers, who would wait for them. If the replica that the commits have used stalls, one commit waits for a tick.
 *
 * A pure value, which only the ticker uses.
 */
#ifndef GRIZZLY_MASTER_REPLICATION_TICK_PACE_H
#define GRIZZLY_MASTER_REPLICATION_TICK_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define TICK_PACE_BUSY_MS            8u
#define TICK_PACE_BUSY_RECORDS_PER_S 150u /* below this, two records rarely share a tick */
#define TICK_PACE_WINDOW_MS          40u  /* over which that rate is measured */
#define TICK_PACE_QUIET_TICKS        3u   /* after so many without a commit, only keep-alives are due */

/* All zero at first. */
struct tick_pace {
	uint64_t committed_lsn; /* at the last tick */
	uint64_t quiet_ticks;   /* since it has moved */
	uint64_t window_ms;     /* when the present window began */
	uint64_t window_lsn;    /* what was committed then; 0: nothing yet */
	bool is_busy;           /* in the last whole window */
};

struct tick_facts {
	uint64_t now_ms;
	uint64_t committed_lsn;
	bool sends_snapshot; /* each tick lets it go on after a rest */
	bool has_readers;    /* some replica has, or cannot say */
};

/* Call it once for each tick. Returns WALSENDER_NOTICE_MS or TICK_PACE_BUSY_MS while commits go on, so that they need
 * not wake the ticker. Then it returns WALSENDER_KEEPALIVE_MS, and at last WALSENDER_IDLE_KEEPALIVE_MS. */
uint64_t tick_pace_next_ms(struct tick_pace *pace, const struct tick_facts *facts);

#endif
