/* claim_service.c - see claim_service.h. */
#include "partition/transaction/claim_service.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/partition/key_waits.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/hrana/hrana.h"
#include "partition/claims/claimants.h"
#include "partition/router/send.h"
#include "partition/transaction/transaction.h"

#define STEP_MS            1000
#define QUESTIONS_PER_TICK 32

/* ---- wakeups */

static void send_wakeup(struct front_worker *w, struct wakeup wakeup)
{
	const struct step wake = {STEP_KIND_STATUS, .id.random = wakeup.claimant, .status_op = STATUS_WAKE};
	const struct step end = {STEP_KIND_EXECUTE, .flags = STEP_FLAG_RELEASE, .claimant = wakeup.claimant,
				 .claim_flags = CLAIM_FLAG_END};
	struct step_sending sending = {w, NULL, wakeup.partition, wakeup.is_end ? &end : &wake,
				       .deadline_ms = clock_coarse_ms() + STEP_MS};
	struct query_error error;

	if (!wakeup.is_end && group_txn_wake(w->frontend, wakeup.claimant))
		return;
	if (group_catalog(w->conn, &sending.catalog, &error) != QUERY_OK ||
	    (sending.catalog != NULL && wakeup.partition != sending.catalog->self &&
	     step_send(&sending, &error) != QUERY_OK))
		log_debug("a transaction was not woken or ended in partition %u: %s", wakeup.partition, error.message);
}

void claim_service_start(struct front_worker *w)
{
	wakeups_set_sender(group_claimants_wakeups(w->frontend->claimants), w, send_wakeup);
}

void claim_service_stop(struct front_worker *w)
{
	wakeups_set_sender(group_claimants_wakeups(w->frontend->claimants), NULL, NULL);
}

/* ---- transactions that have lost their routers */

struct question {
	struct group_claimants *all;
	uint64_t id;
};

static void on_status(void *arg, unsigned, struct step_reply *reply)
{
	struct question *q = arg;

	if (reply->status == STEP_STATUS_ABORTED)
		group_claimants_release(q->all, q->id, false);
	else
		group_claimants_note_router(q->all, q->id, reply->status == STEP_STATUS_OK);
	step_reply_fini(reply);
	free(q);
}

static void ask_router(struct front_worker *w, const struct catalog *catalog, const struct old_claimant *old)
{
	struct question *q = malloc(sizeof(*q));
	const struct step step = {STEP_KIND_STATUS, .id.random = old->id};
	const struct step_sending sending = {
	    w, catalog, old->router, &step, .deadline_ms = clock_coarse_ms() + STEP_MS, .done = on_status, .arg = q};
	struct step_reply reply = {.status = STEP_STATUS_FAILED};

	if (q == NULL)
		return; /* It is asked again later. */
	*q = (struct question){w->frontend->claimants, old->id};
	if (old->router == catalog->self)
		reply.status = group_txn_is_running(w->frontend, step.id) ? STEP_STATUS_OK : STEP_STATUS_ABORTED;
	else if (step_send(&sending, &reply.error) == QUERY_OK)
		return;
	on_status(q, old->router, &reply);
}

/* recovery.c ends a prepared transaction. But the job of its `finish` may have timed out before it was committed. */
static void check_prepared(struct front_worker *w, struct txn_id attempt)
{
	struct txn_facts facts;

	if (locks_read_facts(group_locks(w->conn), attempt, &facts) != SQLITE_OK)
		return; /* The requests that read this database report its errors. */
	if (facts.stored > STORED_PREPARED || (facts.stored == STORED_NOTHING && attempt.time_us <= facts.horizon_us))
		group_claimants_note_finish(w->frontend->claimants, attempt, facts.stored != STORED_ABORTED);
}

bool claim_service_tick(struct front_worker *w, const struct catalog *catalog)
{
	struct frontend *f = w->frontend;
	const struct roles_view view = role_view(&f->options.role);
	struct old_claimant old[QUESTIONS_PER_TICK];
	size_t total;
	const size_t count = group_claimants_sweep(f->claimants, view.role == WIRE_ROLE_MASTER ? view.term : 0, old,
						   catalog != NULL ? QUESTIONS_PER_TICK : 0, &total);

	for (size_t i = 0; i < count; i++) {
		if (old[i].prepared.time_us != 0)
			check_prepared(w, old[i].prepared);
		else
			ask_router(w, catalog, &old[i]);
	}
	if (total > 0)
		claims_check_waits(f->claims);
	return total > 0;
}

/* ---- the step `status` */

static void put_wait(void *answer, const struct group_wait *wait)
{
	key_waits_put_claim(answer, wait->waiter, wait->holder, wait->harm);
}

static bool end_deadlock(struct claims *claims, struct rd payload)
{
	struct key_waits waits = {0};
	const bool is_valid = key_waits_read(&waits, 0, payload) && waits.count == 1;

	if (is_valid)
		claims_end_deadlock(claims, &(struct group_wait){waits.items->id.random, waits.items->holder,
								 (enum claim_harm)waits.items->flags});
	free(waits.items);
	return is_valid;
}

static void note_holders(struct frontend *f, struct rd ids)
{
	while (ids.left >= sizeof(uint64_t))
		if (!group_claimants_have(f->claimants, rd_u64le(&ids)))
			hrana_note_arrival(f, claims_get_term(f->claims), ARRIVAL_LOST_HOLDER);
}

void claim_service_answer(struct frontend *f, const struct step *step, struct buf *out)
{
	struct buf answer = {0};
	const bool is_active = step->status_op == STATUS_IS_RUNNING && group_txn_is_active(f, step->id);
	bool is_ok = true;

	if (step->status_op == STATUS_WAKE)
		is_ok = group_txn_wake(f, step->id.random);
	else if (step->status_op == STATUS_CLAIM_WAITS)
		claims_each_group_wait(f->claims, put_wait, &answer);
	else if (step->status_op == STATUS_END_DEADLOCK)
		is_ok = end_deadlock(f->claims, step->payload);
	else if (step->status_op == STATUS_HOLDERS_LIVE)
		note_holders(f, step->payload);
	else if (step->status_op == STATUS_LOCKERS)
		group_txn_put_lockers(f, &answer);
	else
		is_ok = group_txn_is_running(f, step->id);
	step_reply_encode_head(out, &(struct step_reply){.status = is_ok ? STEP_STATUS_OK : STEP_STATUS_ABORTED,
							 .error.statement = -1,
							 .stamp = is_active ? STATUS_ACTIVE : 0,
							 .answer = answer.data,
							 .answer_len = answer.len});
	out->failed |= answer.failed;
	buf_fini(&answer);
}
