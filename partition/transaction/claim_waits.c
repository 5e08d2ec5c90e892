/*
 * claim_waits.c - a group_txn waits for claims in some partition, without a connection or a thread.
 *
 * The partition wakes it. A failover may lose that message, so the transaction also tries again now and then.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "gateway/destinations.h"
#include "partition/claims/job_claims.h"
#include "partition/router/send.h"
#include "partition/transaction/transaction_priv.h"

/* Both intervals grow with the wait. A check looks for a cancel, the deadline and deadlocks. */
#define CHECK_MS_MIN  5
#define CHECK_MS_MAX  50
#define REPEAT_MS_MIN 100
#define REPEAT_MS_MAX 1000

#define YIELD_MS 250 /* DDL that has waited so long in one partition lets transactions begin in the others */

/* A move has a short time limit, because its key locks stop all writes. It begins anew after a wait for claims. */
#define CHANGE_LOCK_MS_MIN 200

/* ---- waking */

struct waking {
	struct http_task task;
	struct frontend *frontend;
	struct front_worker *worker;
	uint64_t claimant;
};

static void end_pause(struct http_task *task)
{
	struct waking *waking = CONTAINER_OF(task, struct waking, task);
	const struct group_txn *t;
	bool waits_here;

	pthread_mutex_lock(&waking->frontend->mutex);
	t = txn_find(waking->frontend, waking->claimant);
	waits_here = t != NULL && t->claims.waits_on == waking->worker;
	pthread_mutex_unlock(&waking->frontend->mutex);
	if (waits_here)
		step_end_pause(waking->worker, t);
	free(waking);
}

/* The wakeup may overtake the reply BLOCKED. Without memory, the next check ends the wait. */
bool group_txn_wake(struct frontend *f, uint64_t claimant)
{
	struct waking *waking;
	struct group_txn *t;

	pthread_mutex_lock(&f->mutex);
	if ((t = txn_find(f, claimant)) != NULL)
		t->claims.is_woken = true;
	if (t != NULL && t->claims.waits_on != NULL && (waking = malloc(sizeof(*waking))) != NULL) {
		*waking = (struct waking){{.run = end_pause}, f, t->claims.waits_on, claimant};
		http_worker_post(waking->worker->worker, &waking->task);
	}
	pthread_mutex_unlock(&f->mutex);
	return t != NULL;
}

/* ---- waiting */

/* Returns whether the transaction has been woken since the last call. */
static bool set_waiting(struct group_txn *t, bool waits)
{
	bool is_woken;

	pthread_mutex_lock(&t->frontend->mutex);
	is_woken = t->claims.is_woken;
	t->claims.is_woken = false;
	t->claims.waits_on = waits ? t->op.call->worker : NULL;
	pthread_mutex_unlock(&t->frontend->mutex);
	return is_woken;
}

static bool must_stop(const struct group_txn *t, uint64_t now_ms)
{
	const struct group_call *call = t->op.call;

	return now_ms >= call->deadline_ms || atomic_load(&t->frontend->stopping) ||
	       (call->cancelled != NULL && atomic_load(call->cancelled));
}

static void end_wait(struct group_txn *t)
{
	set_waiting(t, false);
	activity_enter(t->op.call->activity, ACTIVITY_RUNNING);
	txn_resume(t);
}

static void on_check(void *arg, unsigned partition, struct step_reply *reply);
static bool probe(struct group_txn *t);

/* False: the operation has gone on, and may have ended. */
static bool keep_waiting(struct group_txn *t)
{
	struct group_call *call = t->op.call;
	const struct step_sending pause = {call->worker, .done = on_check, .arg = t};
	const uint64_t now_ms = clock_mono_ms(), waited_ms = now_ms - t->op.blocked_ms;
	const unsigned pause_ms = (unsigned)MIN(CHECK_MS_MIN + waited_ms / 2, CHECK_MS_MAX);
	bool waits;

	if (t->has_own_catalog && waited_ms < CLAIM_ALL_ROWS_WAIT_MS)
		call->deadline_ms = MAX(call->deadline_ms, now_ms + MAX(t->op.allowed_ms, CHANGE_LOCK_MS_MIN));
	waits = !set_waiting(t, true) && !must_stop(t, now_ms);
	if (waits && (now_ms < t->op.repeat_ms ? step_pause(&pause, pause_ms) : probe(t)))
		return true;
	end_wait(t);
	return false;
}

static void wait_until_repeat(struct group_txn *t)
{
	struct activity *activity = t->op.call->activity;
	const uint64_t now_ms = clock_mono_ms();

	t->op.repeat_ms = now_ms + MIN(REPEAT_MS_MIN + (now_ms - t->op.blocked_ms), REPEAT_MS_MAX);
	if (activity != NULL)
		activity->awaited = t->op.blocker;
	activity_enter(activity, ACTIVITY_AWAITS_KEYS);
	keep_waiting(t);
}

/* Each cycle over partitions has a member with claims in several. */
static void on_check(void *arg, unsigned, struct step_reply *)
{
	struct group_txn *t = arg;

	if (!keep_waiting(t))
		return;
	if (partition_set_count(t->claims.partitions) > 1)
		txn_search_claim_waits(t);
	txn_pass_lockers(t, true);
}

/* ---- a waiter that claims the schema */

/* It gives each partition up only once, or slow transactions in two of them could starve it. */
static void yield_other_partitions(struct group_txn *t)
{
	for (unsigned p = 0; (p = partition_set_next(t->parts, p)) != 0;) {
		if (p == t->op.blocked_in || partition_set_has(t->op.yielded, p) ||
		    partition_set_has(t->op.earlier_claims, p) || partition_set_has(t->claims.with_locks, p))
			continue;
		if (partition_set_has(t->claims.partitions, p)) {
			partition_set_add(&t->op.yielded, p);
			txn_release_claims(t, p);
		}
	}
}

static void on_probed(void *arg, unsigned, struct step_reply *reply)
{
	struct group_txn *t = arg;

	step_reply_fini(reply);
	if (reply->status != STEP_STATUS_BLOCKED) { /* The next attempt reports an error. */
		end_wait(t);
		return;
	}
	t->op.blocker = reply->claims.blocker;
	if (clock_mono_ms() >= t->op.blocked_ms + YIELD_MS)
		yield_other_partitions(t);
	wait_until_repeat(t);
}

/* Asks whether the transaction still waits, because a new attempt would claim the other partitions again. */
static bool probe(struct group_txn *t)
{
	struct step step = {STEP_KIND_OPEN,
			    .id = t->commit.id,
			    .router = t->catalog->self,
			    .role = t->role,
			    .claim.version = t->catalog->version,
			    .flags = STEP_FLAG_LOCKLESS};
	const struct step_sending sending = {
	    t->op.call->worker, t->catalog, t->op.blocked_in, &step, .deadline_ms = clock_mono_ms() + REPEAT_MS_MAX,
	    .done = on_probed,  .arg = t};
	struct query_error error;

	txn_put_claimant(t, t->op.blocked_in, &step);
	return (step.claim_flags & CLAIM_FLAG_SCHEMA) && step_send(&sending, &error) == QUERY_OK;
}

/* ---- an operation */

bool txn_join_waiters(struct group_txn *t)
{
	if (t->op.blocked_ms != 0)
		return true;
	t->op.blocked_ms = clock_mono_ms();
	return wait_for_claims_check_room(t->frontend, ++t->frontend->transaction_waiters, t->claims.has_begun,
					  &t->op.error) == QUERY_OK;
}

void txn_leave_waiters(struct group_txn *t)
{
	if (t->op.blocked_ms != 0)
		t->frontend->transaction_waiters--;
}

void txn_await_claims(struct group_txn *t)
{
	txn_move(t, ROUTER_PAUSED);
	txn_publish_tables(t);
	wait_until_repeat(t);
}
