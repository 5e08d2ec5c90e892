/*
 * wait_for_lsn.c - reads that ask for an LSN which this node does not show yet. They wait on no thread of their own.
 *
 * The thread that moves the visible LSN sees the worker's flag waits_for_lsn, and posts visible_task to it.
 */
#include "common/base/clock.h"
#include "gateway/destinations.h"

#define AS_OF_WAIT_MS 5000 /* a mistyped LSN must not block the shell for its whole timeout */

static bool is_overdue(const struct front_request *req, uint64_t now_ms)
{
	return now_ms >= req->deadline_ms ||
	       (req->query->as_of[0] != '\0' && now_ms >= req->started_us / 1000 + AS_OF_WAIT_MS);
}

void wait_for_lsn_on_visible(struct front_worker *w)
{
	if ((atomic_load(&w->waits_for_lsn) || atomic_load(&w->live_waits)) &&
	    !atomic_exchange(&w->visible_task_posted, true))
		http_worker_post(w->worker, &w->visible_task);
}

void wait_for_lsn(struct front_request *req)
{
	struct front_worker *w = req->worker;

	if (front_request_is_over(req))
		return;
	if (is_overdue(req, clock_mono_ms())) {
		front_request_fail(req, QUERY_TIMEOUT,
				   req->query->as_of[0] != '\0'
				       ? "this node did not reach the requested LSN in time"
				       : "this node did not reach the requested min_lsn in time");
		return;
	}
	TAILQ_INSERT_TAIL(&w->waiting, req, listed);
	/* Either the thread that moves the visible LSN sees the flag, or we see where it moved to. */
	atomic_store(&w->waits_for_lsn, true);
	if (front_visible_lsn(w) >= req->query->min_lsn)
		wait_for_lsn_on_visible(w);
	front_worker_arm_tick(w);
}

void wait_for_lsn_dispatch_due(struct front_worker *w)
{
	uint64_t lsn = front_visible_lsn(w), now_ms = clock_mono_ms();
	struct request_list due = TAILQ_HEAD_INITIALIZER(due);
	struct front_request *req, *next;

	for (req = TAILQ_FIRST(&w->waiting); req != NULL; req = next) {
		next = TAILQ_NEXT(req, listed);
		if (req->query->min_lsn > lsn && !is_overdue(req, now_ms) &&
		    !atomic_load(http_request_gone(req->http)))
			continue;
		TAILQ_REMOVE(&w->waiting, req, listed);
		TAILQ_INSERT_TAIL(&due, req, listed);
	}
	front_dispatch_list(&due);
	atomic_store(&w->waits_for_lsn, !TAILQ_EMPTY(&w->waiting) || !TAILQ_EMPTY(&w->locked));
}
