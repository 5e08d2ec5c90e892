/*
 * deadlocks.c - ends the deadlocks of transactions that keep their locks while they wait.
 *
 * Every cycle has such a transaction, because others wait in the order of the partitions. While it waits, its router
 * asks all partitions for their waiting steps, and aborts the attempt of one victim on each cycle. The victim's router
 * then begins a new attempt. So a false alarm costs a replay, and a missed cycle lasts for query.turn_ms.
 *
 * The same search finds cycles of claims, whose victim passes its blocker or fails, as on one cluster. No cycle has both
 * kinds of wait, because a transaction that waits for claims has no key locks.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/partition/key_waits.h"
#include "partition/router/round.h"
#include "partition/transaction/transaction_priv.h"

#define PAUSE_MS_MIN 10 /* before a transaction's first search, and between two searches of a node */
#define PAUSE_MS_MAX 100
#define STEP_MS      1000

struct search {
	struct round round;
	struct front_worker *worker;
	struct catalog *catalog;
	bool is_for_claims;
};

/* The victim may be prepared in other partitions, but not where it waits. */
void txn_send_to_victim(struct front_worker *w, const struct catalog *catalog, const struct key_wait *victim,
			bool is_for_claims)
{
	struct step step = {STEP_KIND_RESOLVE, .id = victim->id};
	const struct step_sending sending = {w, catalog, victim->partition, &step,
					     .deadline_ms = clock_mono_ms() + STEP_MS};
	struct query_error error;
	struct buf wait = {0};

	if (is_for_claims) {
		key_waits_put_claim(&wait, victim->id.random, victim->holder, victim->flags);
		step =
		    (struct step){STEP_KIND_STATUS, .status_op = STATUS_END_DEADLOCK, .payload = {wait.data, wait.len}};
	}
	if (step_send(&sending, &error) != QUERY_OK)
		log_debug("a wait was not ended in partition %u: %s", victim->partition, error.message);
	buf_fini(&wait);
}

static void on_waits(struct round *round)
{
	struct search *s = round->arg;
	struct key_waits waits = {.are_for_claims = s->is_for_claims};

	for (unsigned p = 0; (p = partition_set_next(round->to, p)) != 0;)
		if (round->parts[p].error.code != QUERY_OK || !key_waits_read(&waits, p, round_rows(round, p)))
			log_debug("a search for deadlocks lacks the waits of partition %u", p);
	key_waits_choose_victims(&waits);
	for (size_t i = 0; i < waits.count; i++)
		if (waits.items[i].is_victim)
			txn_send_to_victim(s->worker, s->catalog, &waits.items[i], s->is_for_claims);
	atomic_store(&s->worker->frontend->deadlock_search_ms[s->is_for_claims], clock_mono_ms() + PAUSE_MS_MIN);
	free(waits.items);
	round_clear(round);
	catalog_unref(s->catalog);
	free(s);
}

struct step txn_step_for_waits(bool is_for_claims)
{
	if (is_for_claims)
		return (struct step){STEP_KIND_STATUS, .status_op = STATUS_CLAIM_WAITS};
	return (struct step){STEP_KIND_RUN, .run_op = RUN_WAITS};
}

static void search(struct front_worker *w, const struct catalog *catalog, bool is_for_claims)
{
	atomic_uint_fast64_t *next_ms = &w->frontend->deadlock_search_ms[is_for_claims];
	uint_fast64_t due_ms = atomic_load(next_ms);
	const uint64_t now_ms = clock_mono_ms();
	struct search *s;

	if (now_ms < due_ms || !atomic_compare_exchange_strong(next_ms, &due_ms, now_ms + STEP_MS))
		return;
	if ((s = malloc(sizeof(*s))) == NULL)
		return; /* The timer tries again. */
	s->worker = w;
	s->is_for_claims = is_for_claims;
	s->catalog = catalog_ref(catalog);
	s->round = (struct round){.catalog = s->catalog,
				  .to = catalog->members,
				  .step = txn_step_for_waits(is_for_claims),
				  .deadline_ms = now_ms + STEP_MS,
				  .done = on_waits,
				  .arg = s};
	round_start(&s->round, w);
}

static void schedule(struct group_txn *t, uint64_t ms)
{
	const struct timeval after = {.tv_usec = (suseconds_t)MIN(ms, PAUSE_MS_MAX) * 1000};

	if (t->op.deadlock_timer == NULL || evtimer_add(t->op.deadlock_timer, &after) != 0)
		log_error("cannot add a timer: a deadlock may last for query.turn_ms");
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	struct group_txn *t = arg;
	const uint64_t waited_ms = (clock_mono_us() - t->op.round_us) / 1000;

	schedule(t, PAUSE_MS_MIN + waited_ms / 4);
	if (t->commit.keeps_locks)
		search(t->op.call->worker, t->catalog, false);
	txn_pass_lockers(t, false);
}

void txn_search_claim_waits(struct group_txn *t)
{
	search(t->op.call->worker, t->catalog, true);
}

void txn_watch_for_deadlock(struct group_txn *t)
{
	if (t->op.deadlock_timer == NULL)
		t->op.deadlock_timer = evtimer_new(http_worker_base(t->op.call->worker->worker), on_timer, t);
	schedule(t, PAUSE_MS_MIN);
}

void txn_stop_watching(struct group_txn *t)
{
	if (t->op.deadlock_timer != NULL)
		event_free(t->op.deadlock_timer);
	t->op.deadlock_timer = NULL;
}
