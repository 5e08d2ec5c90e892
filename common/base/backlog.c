/* backlog.c - see backlog.h. Cannot fail. */
#include "common/base/backlog.h"

#include <sys/param.h>

#define WINDOW_US     50000
#define WINDOWS_MIN   3       /* fewer give no estimate */
#define OUTDATED_US   1000000 /* a queue that was empty for so long forgets its windows */
#define LEFT_US       1000    /* a client with no more time than this counts as gone */
#define MARGIN_US_MAX 500000

static uint64_t elapsed_us(uint64_t from_us, uint64_t to_us)
{
	return to_us > from_us ? to_us - from_us : 0;
}

static bool is_outdated(const struct backlog *b, uint64_t oldest_us)
{
	return oldest_us > b->last_start_us + OUTDATED_US;
}

void backlog_note_start(struct backlog *b, uint64_t queued_us, uint64_t now_us)
{
	struct backlog_window *window;

	if (is_outdated(b, queued_us))
		*b = (struct backlog){0};
	window = &b->windows[b->full_windows % BACKLOG_WINDOWS];
	window->us += elapsed_us(MAX(queued_us, b->last_start_us), now_us);
	window->starts++;
	b->last_start_us = now_us;
	if (window->us >= WINDOW_US) {
		b->full_windows++;
		b->windows[b->full_windows % BACKLOG_WINDOWS] = (struct backlog_window){0};
	}
}

/* How long so many requests take; 0: unknown. */
static uint64_t estimate_us(const struct backlog *b, uint64_t count, uint64_t oldest_us)
{
	struct backlog_window sum = {0}, slowest = {.starts = 1};

	if (b->full_windows < WINDOWS_MIN || is_outdated(b, oldest_us))
		return 0;
	for (unsigned i = 0; i < BACKLOG_WINDOWS; i++) {
		const struct backlog_window *window = &b->windows[i];

		sum.us += window->us;
		sum.starts += window->starts;
		if (window->us * slowest.starts > slowest.us * window->starts)
			slowest = *window;
	}
	return count * (sum.us - slowest.us) / (sum.starts - slowest.starts);
}

/* The margin is for the commit and for the estimate's error: 0.7 s of 1 s are usable, and 28 s of 30 s. */
static uint64_t usable_us(uint64_t due_ms, uint64_t now_us)
{
	const uint64_t left_us = elapsed_us(now_us, due_ms * 1000);

	return left_us - MIN(left_us / 4, MARGIN_US_MAX) - left_us / 20;
}

bool backlog_admits(const struct backlog *b, uint64_t ahead, uint64_t oldest_us, struct response_due due,
		    uint64_t now_us)
{
	const uint64_t stalled_us = elapsed_us(MAX(oldest_us, b->last_start_us), now_us);
	const uint64_t until_leaving_us = usable_us(due.leaves_ms, now_us);
	const uint64_t until_deadline_us = usable_us(due.deadline_ms, now_us);

	if (ahead == 0)
		return true;
	/* A client that has left already cannot be told of a refusal, and its write is promised to continue. */
	if (until_leaving_us > LEFT_US && MAX(estimate_us(b, ahead + 1, oldest_us), stalled_us) > until_leaving_us)
		return false;
	/* The estimate is far too high for a burst of short requests that follows long ones. So a client that waits
	 * for its response is refused only once the queue has really become slow. */
	if (until_deadline_us == 0 || elapsed_us(oldest_us, now_us) < until_deadline_us / 2)
		return true;
	return estimate_us(b, ahead + 1, oldest_us) <= until_deadline_us;
}
