/*
 * ddl_waits.c - DDL passes the holders of row locks whose tables it does not concern, and those who wait for them.
 *
 * Only a transaction's router knows all its tables. So waiting DDL asks every router for them, asks the partitions whom
 * it waits for, and ends those waits with the messages that end a deadlock. A wrong decision costs the holder a
 * conflict (transaction_tables.c).
 */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/partition/key_waits.h"
#include "partition/router/round.h"
#include "partition/transaction/transaction_priv.h"

#define PAUSE_MS 100 /* before each inquiry, so that short transactions need no replay */
#define STEP_MS  1000

struct locker {
	uint64_t claimant;
	struct txn_id attempt;
	struct name_set tables;
};

/* It may outlast the DDL's transaction. */
struct inquiry {
	struct round round;
	struct front_worker *worker;
	struct catalog *catalog;
	struct schema_graph *schema;
	struct name_set changes;
	uint64_t waiter; /* the DDL's claimant, or its attempt if it waits for key locks */
	bool is_for_claims;
	uint64_t end_ms;
	struct locker *lockers;
	size_t count, capacity;
};

/* ---- STATUS_LOCKERS */

void group_txn_put_lockers(struct frontend *f, struct buf *out)
{
	const struct group_txn *t;

	pthread_mutex_lock(&f->mutex);
	for (size_t i = 0; i < sizeof(f->transactions) / sizeof(*f->transactions); i++) {
		LIST_FOREACH(t, &f->transactions[i], listed) {
			if (!t->tables.may_be_passed)
				continue;
			buf_put_u64le(out, t->claims.id);
			buf_put_u64le(out, t->listed_id.time_us);
			buf_put_u64le(out, t->listed_id.random);
			name_set_encode(out, &t->tables.published);
		}
	}
	pthread_mutex_unlock(&f->mutex);
}

/* Without memory, the DDL waits for the remaining lockers. */
static void read_lockers(struct inquiry *q, struct rd in)
{
	while (in.left > 0 && !in.bad && ARRAY_RESERVE(q->lockers, q->capacity, q->count + 1)) {
		struct locker *locker = &q->lockers[q->count++];

		locker->claimant = rd_u64le(&in);
		locker->attempt.time_us = rd_u64le(&in);
		locker->attempt.random = rd_u64le(&in);
		locker->tables = name_set_decode(&in);
	}
}

/* ---- passing one holder */

static struct locker *find_locker(const struct inquiry *q, uint64_t holder)
{
	for (size_t i = 0; i < q->count; i++)
		if ((q->is_for_claims ? q->lockers[i].claimant : q->lockers[i].attempt.random) == holder)
			return &q->lockers[i];
	return NULL;
}

/* Another waiter would get the holder's key locks too, and could change the rows that it has read. */
static bool has_other_waiter(const struct key_waits *waits, const struct key_wait *own)
{
	for (size_t i = 0; i < waits->count; i++)
		if (waits->items[i].holder == own->holder && waits->items[i].id.random != own->id.random)
			return true;
	return false;
}

/* False: the DDL has ended. */
static bool note_passed(const struct inquiry *q, const struct locker *locker)
{
	struct frontend *f = q->worker->frontend;
	struct group_txn *t;

	pthread_mutex_lock(&f->mutex);
	if ((t = txn_find(f, q->waiter)) != NULL)
		name_set_add_all(&t->tables.passed, &locker->tables);
	pthread_mutex_unlock(&f->mutex);
	return t != NULL;
}

static bool pass(const struct inquiry *q, const struct key_waits *waits, struct key_wait wait)
{
	struct locker *locker = wait.id.random == q->waiter ? find_locker(q, wait.holder) : NULL;

	if (locker == NULL || (q->is_for_claims ? wait.flags > HARM_WRITE_LOCK : has_other_waiter(waits, &wait)))
		return false;
	schema_graph_expand(q->schema, &locker->tables);
	if (name_sets_conflict(&q->changes, &locker->tables) || !note_passed(q, locker))
		return false;
	if (!q->is_for_claims)
		wait.id = locker->attempt;
	txn_send_to_victim(q->worker, q->catalog, &wait, q->is_for_claims);
	return true;
}

/* ---- an inquiry */

static void end_inquiry(struct inquiry *q)
{
	for (size_t i = 0; i < q->count; i++)
		name_set_fini(&q->lockers[i].tables);
	free(q->lockers);
	name_set_fini(&q->changes);
	schema_graph_unref(q->schema);
	catalog_unref(q->catalog);
	round_clear(&q->round);
	free(q);
}

static void ask(struct inquiry *q, struct step step, void (*done)(struct round *round))
{
	round_clear(&q->round);
	q->round = (struct round){q->catalog, q->catalog->members, step, clock_mono_ms() + STEP_MS, done, .arg = q};
	round_start(&q->round, q->worker);
}

/* A partition names one holder at a time. */
static void on_waits(struct round *round)
{
	struct inquiry *q = round->arg;
	struct key_waits waits = {0};
	bool has_passed = false;

	for (unsigned p = 0; (p = partition_set_next(round->to, p)) != 0;)
		if (round->parts[p].error.code != QUERY_OK || !key_waits_read(&waits, p, round_rows(round, p)))
			log_debug("waiting DDL lacks the waits of partition %u", p);
	for (size_t i = 0; i < waits.count; i++)
		has_passed |= pass(q, &waits, waits.items[i]);
	free(waits.items);
	if (has_passed && clock_mono_ms() < q->end_ms)
		ask(q, txn_step_for_waits(q->is_for_claims), on_waits);
	else
		end_inquiry(q);
}

static void on_lockers(struct round *round)
{
	struct inquiry *q = round->arg;

	for (unsigned p = 0; (p = partition_set_next(round->to, p)) != 0;)
		read_lockers(q, round_rows(round, p));
	if (q->count > 0)
		ask(q, txn_step_for_waits(q->is_for_claims), on_waits);
	else
		end_inquiry(q);
}

void txn_pass_lockers(struct group_txn *t, bool is_for_claims)
{
	const uint64_t now_ms = clock_mono_ms();
	struct inquiry *q;

	if (t->op.inquiry_ms == 0)
		t->op.inquiry_ms = now_ms + PAUSE_MS;
	if (!txn_may_pass_lockers(t) || now_ms < t->op.inquiry_ms || (q = calloc(1, sizeof(*q))) == NULL)
		return;
	q->worker = t->op.call->worker;
	q->catalog = catalog_ref(t->catalog);
	q->schema = schema_graph_ref(t->tables.schema);
	q->changes = txn_find_changes(t);
	q->waiter = is_for_claims ? t->claims.id : t->commit.id.random;
	q->is_for_claims = is_for_claims;
	q->end_ms = t->op.inquiry_ms = now_ms + PAUSE_MS;
	ask(q, (struct step){STEP_KIND_STATUS, .status_op = STATUS_LOCKERS}, on_lockers);
}

/* ---- the later statements of a migration */

static bool concerns_passed_locker(struct group_txn *t)
{
	struct name_set passed = {0}, changes = {0};
	bool concerns;

	pthread_mutex_lock(&t->frontend->mutex);
	name_set_add_all(&passed, &t->tables.passed);
	pthread_mutex_unlock(&t->frontend->mutex);
	if (passed.count > 0)
		changes = txn_find_changes(t);
	concerns = name_sets_conflict(&changes, &passed);
	name_set_fini(&changes);
	name_set_fini(&passed);
	return concerns;
}

/* A new claimant has passed nobody. The old id cannot serve, because its release may arrive after the next step. */
bool txn_revoke_passes(struct group_txn *t)
{
	if (!t->claims.changes_schema || group_txn_has_row_locks(t) || !concerns_passed_locker(t))
		return false;
	txn_release_all(t, t->op.call->worker);
	pthread_mutex_lock(&t->frontend->mutex);
	name_set_fini(&t->tables.passed);
	t->claims.id = txn_new_claimant(t);
	pthread_mutex_unlock(&t->frontend->mutex);
	t->op.earlier_claims = (struct partition_set){0};
	return true;
}
