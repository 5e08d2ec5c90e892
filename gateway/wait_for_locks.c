/*
 * wait_for_locks.c - reads that wait for prepared transactions, on no thread of their own.
 *
 * A transaction may be acknowledged while this partition has only prepared it. So a read waits for those that it meets
 * first on its keys. Any snapshot after that has every write that was acknowledged before the read began.
 */
#include "common/base/clock.h"
#include "engine/query/conn.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"

#define EAGER_MS 50 /* a read that has waited longer is checked with each tick, instead of after each commit */

struct search {
	uint64_t clock; /* later transactions do not count; 0: all do */
	uint64_t newest, holder;
	unsigned decider;
};

static bool note_holder(void *arg, const struct lock_holder *holder)
{
	struct search *s = arg;

	if (holder->prepared > s->newest && (s->clock == 0 || holder->prepared <= s->clock)) {
		s->newest = holder->prepared;
		s->holder = holder->id.random;
		s->decider = holder->decider;
	}
	return true;
}

/* Sets s->newest if the request must wait. An SQLite result code. */
static int search(struct front_worker *w, const struct partition_claim *claim, struct search *s)
{
	uint64_t lsn = front_visible_lsn(w);
	bool has_any;
	int rc;

	if (lsn == w->unlocked_lsn)
		return SQLITE_OK;
	rc = locks_find_conflict(group_locks(w->conn), &(struct partition_claim){.all = true}, NULL,
				 &(struct lock_holder){0}, &has_any);
	if (rc == SQLITE_OK && !has_any && lsn == front_visible_lsn(w))
		w->unlocked_lsn = lsn;
	return rc == SQLITE_OK && has_any ? locks_each_conflict(group_locks(w->conn), claim, note_holder, s) : rc;
}

bool read_meets_locks(struct front_worker *w, const struct partition_claim *claim)
{
	struct search s = {0};

	return search(w, claim, &s) != SQLITE_OK || s.newest != 0;
}

/* A subrequest has the headers of its pipeline, whose earlier statements may have committed. */
bool front_request_is_passed_on(struct front_request *req)
{
	if ((!req->is_forwarded && req->step == NULL && req->sender_version == 0) || http_is_subrequest(req->http))
		return false;
	lock_wait_read_header(&req->lock_wait, http_request_header(req->http, LOCK_WAIT_HEADER), clock_mono_ms());
	return true;
}

void front_request_limit_wait(struct front_request *req, struct write_job *job)
{
	job->waits_briefly = front_request_is_passed_on(req);
	job->waited_ms = req->lock_wait.since_ms != 0 ? clock_mono_ms() - req->lock_wait.since_ms : 0;
}

/* False: the request need not wait any longer, and is still the caller's. */
static bool keep_waiting(struct front_request *req)
{
	struct front_worker *w = req->worker;
	struct query_error error;
	struct search s = {.clock = req->lock_wait.clock};
	uint64_t now_ms, lsn = front_visible_lsn(w);
	int rc = search(w, req->awaited, &s);

	if (rc == SQLITE_OK && s.newest == 0)
		return false;
	if (front_request_is_over(req))
		return true;
	now_ms = clock_mono_ms();
	req->lock_wait.clock = s.newest;
	if (req->lock_wait.since_ms == 0)
		req->lock_wait.since_ms = now_ms;
	if (rc != SQLITE_OK) {
		conn_error(w->conn, rc, &error);
	} else if (now_ms >= req->deadline_ms) {
		lock_wait_time_out(&error, s.decider);
	} else if (front_request_is_passed_on(req) &&
		   lock_wait_is_over(req->started_us / 1000, req->deadline_ms, now_ms)) {
		lock_wait_refuse(&req->lock_wait, &error);
	} else {
		if (req->query->activity != NULL)
			req->query->activity->awaited = s.holder;
		activity_enter(req->query->activity, ACTIVITY_AWAITS_KEYS);
		TAILQ_INSERT_TAIL(&w->locked, req, listed);
		atomic_store(&w->waits_for_lsn, true); /* as in wait_for_lsn() */
		if (front_visible_lsn(w) != lsn)
			wait_for_lsn_on_visible(w);
		front_worker_arm_tick(w);
		return true;
	}
	http_reply_error(req->http, &error);
	front_request_free(req);
	return true;
}

bool wait_for_locks(struct front_request *req, const struct partition_claim *claim)
{
	if (claim == NULL || claim->version == 0 || (req->step == NULL && req->query->consistency == QUERY_STALE))
		return false;
	front_request_is_passed_on(req);
	req->awaited = claim;
	return keep_waiting(req);
}

void wait_for_locks_look_after(struct front_worker *w, bool is_tick)
{
	struct request_list taken = TAILQ_HEAD_INITIALIZER(taken);
	struct front_request *req;

	TAILQ_CONCAT(&taken, &w->locked, listed);
	while ((req = TAILQ_FIRST(&taken)) != NULL) {
		TAILQ_REMOVE(&taken, req, listed);
		if (!is_tick && clock_coarse_ms() > req->lock_wait.since_ms + EAGER_MS)
			TAILQ_INSERT_TAIL(&w->locked, req, listed);
		else if (!keep_waiting(req))
			front_request_dispatch(req);
	}
}
