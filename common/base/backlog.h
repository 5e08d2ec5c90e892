/*
 * backlog.h - estimates the wait in a FIFO queue, and decides whether a request may join it.
 *
 * The estimate is the queue's length times the recent interval between two starts. Only time in which a request waited
 * counts, in windows of at least 50 ms. The slowest window is left out, because one stall says nothing about the
 * requests behind it.
 *
 * A pure core: no clock and no lock. All times are those of clock_mono_us() or clock_mono_ms().
 */
#ifndef GRIZZLY_COMMON_BASE_BACKLOG_H
#define GRIZZLY_COMMON_BASE_BACKLOG_H

#include <stdbool.h>
#include <stdint.h>

#define BACKLOG_WINDOWS 9

struct backlog_window {
	uint64_t us, starts;
};

/* All zero at first. */
struct backlog {
	struct backlog_window windows[BACKLOG_WINDOWS]; /* a ring */
	uint64_t full_windows;                          /* the next one is being filled */
	uint64_t last_start_us;
};

/* When a response becomes useless. A time that is 0 does not apply. */
struct response_due {
	uint64_t deadline_ms; /* the request's own time limit */
	uint64_t leaves_ms;   /* its client will probably have left (common/http/patience.h) */
};

/* A request that has waited since queued_us leaves the queue to run. */
void backlog_note_start(struct backlog *b, uint64_t queued_us, uint64_t now_us);

/* False: the response would come too late behind `ahead` others, of which the first has waited since oldest_us. */
bool backlog_admits(const struct backlog *b, uint64_t ahead, uint64_t oldest_us, struct response_due due,
		    uint64_t now_us);

#endif
