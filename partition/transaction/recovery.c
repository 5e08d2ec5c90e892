/*
 * recovery.c - ends the transactions whose routers have failed, and drops old outcomes. One HTTP worker does this
 * while its node is the master of a partition.
 *
 * For each transaction that has had its locks for a while, an inquiry asks the router. If that no longer runs it, the
 * inquiry gets the outcome from the decider, and finishes the transaction here. Whatever fails is repeated.
 *
 * A holder that is overdue (overdue.h) also ends, unless its router says that it is active.
 *
 * An outcome is dropped after a minute, unless another partition still has the transaction prepared, or may have.
 *
 * Its timer also drives the heartbeats and claim_service.c.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "partition/router/heartbeat.h"
#include "partition/router/round.h"
#include "partition/transaction/claim_service.h"
#include "partition/transaction/transaction.h"

#define TICK_MS    25
#define OLD_MS     100 /* the router is asked about a transaction of this age */
#define STEP_MS    5000
#define DROP_MS    1000
#define OUTCOME_US ((uint64_t)60000000)

/* Thousands of abandoned transactions must not keep the worker busy. */
#define SCANNED_PER_MS      20
#define MS_PER_OPEN_INQUIRY 2

/* How long the router may be silent. To end an open transaction by mistake costs its client more. */
#define SILENCE_MS(prepared) ((prepared) ? 200 : 1000)

/* ?1: the time of the newest id to drop. ?2: the clock before the other partitions were asked. ?3: those that have not
 * answered. ?4: the ids that they have prepared. */
#define DROPPABLE                                                                                                      \
	"time_us <= ?1 AND stamp <= ?2 AND participants & ?3 = 0 AND id NOT IN (SELECT value FROM json_each(?4))"
#define DROP_SQL                                                                                                       \
	"UPDATE _grizzly_horizon SET time_us = max(time_us, (SELECT ifnull(max(time_us), 0) FROM "                     \
	"(SELECT time_us FROM _grizzly_outcomes WHERE " DROPPABLE " ORDER BY 1 LIMIT 50000)));"                        \
	"DELETE FROM _grizzly_outcomes WHERE time_us <= (SELECT time_us FROM _grizzly_horizon) AND " DROPPABLE
#define PREPARED_SQL                                                                                                   \
	"SELECT clock, (SELECT group_concat(id) FROM _grizzly_transactions WHERE prepared) FROM _grizzly_group"

struct inquiry {
	struct inquiry *next;
	struct recovery *recovery;
	struct lock_holder holder;
	enum step_kind asked; /* the step that is under way */
	bool is_busy, is_overdue;
	bool is_in_doubt, is_unfinished, has_warned;
	uint64_t due_ms;
};

struct dropping {
	struct round round;
	uint64_t due_ms;
	uint64_t until_us, clock; /* ?1 and ?2 of DROPPABLE */
	/* The newest id at a moment. A minute later it is old, whatever the clock of its router said. */
	uint64_t sample_us, sampled_ms, aged_us;
};

struct recovery {
	struct front_worker *worker;
	struct event *timer;
	struct catalog *catalog;   /* as of the last tick */
	struct inquiry *inquiries; /* in the order of _grizzly_transactions */
	struct inquiry **cursor;
	uint64_t holder_count, scanned_ms; /* of the last scan */
	struct dropping dropping;
	struct heartbeat heartbeat;
	uint64_t seen_lsn;
	bool is_idle; /* no transaction holds locks at seen_lsn */
};

/* ---- inquiries */

static void on_reply(void *arg, unsigned partition, struct step_reply *reply);

static void rest(struct inquiry *q)
{
	uint64_t age_ms = (clock_wall_us() - q->holder.began_us) / 1000;
	uint64_t open_ms = MAX(MIN(age_ms / 4, 1000), q->recovery->holder_count * MS_PER_OPEN_INQUIRY);

	q->is_busy = false;
	q->due_ms = clock_mono_ms() + (q->holder.prepared != 0 ? MIN(age_ms / 4, 250) : open_ms);
}

static void ask(struct inquiry *q, unsigned partition, enum step_kind kind, uint64_t stamp)
{
	const struct catalog *catalog = q->recovery->catalog;
	/* A cluster that is being added has no address in its own catalog until that very transaction commits. */
	const bool lacks_address = partition == catalog->self && !partition_set_has(catalog->members, partition);
	const struct step step = {
	    .kind = kind, .id = q->holder.id, .decider = q->holder.decider, .commits = stamp != 0, .stamp = stamp};
	const struct step_sending sending = {
	    .worker = q->recovery->worker,
	    .catalog = catalog,
	    .partition = partition,
	    .step = &step,
	    .addresses = lacks_address ? "" : NULL,
	    .deadline_ms = clock_mono_ms() + (kind == STEP_KIND_STATUS ? SILENCE_MS(q->holder.prepared) : STEP_MS),
	    .done = on_reply,
	    .arg = q};
	struct step_reply failure = {.status = STEP_STATUS_FAILED};

	q->asked = kind;
	q->is_busy = true;
	if (step_send(&sending, &failure.error) != QUERY_OK)
		on_reply(q, partition, &failure);
}

/* `resolve` aborts a transaction that is not prepared wherever it is sent, so that one needs no decider. */
static void resolve(struct inquiry *q)
{
	ask(q, q->holder.prepared != 0 ? q->holder.decider : q->recovery->catalog->self, STEP_KIND_RESOLVE, 0);
}

static void on_status(struct inquiry *q, bool is_running, bool is_active)
{
	const bool expires = q->is_overdue && is_running && !is_active && q->holder.prepared == 0;

	if (expires)
		log_info("partition: transaction %016" PRIx64 " loses its key locks why=expired", q->holder.id.random);
	if (expires || !is_running)
		resolve(q);
	else
		rest(q);
}

static void on_failure(struct inquiry *q, const struct query_error *error)
{
	q->is_in_doubt = q->asked == STEP_KIND_RESOLVE && q->holder.prepared != 0;
	if (q->asked == STEP_KIND_FINISH && !q->is_unfinished) {
		q->is_unfinished = true;
		q->has_warned = false; /* An earlier warning had another cause. */
	}
	if (!q->has_warned && !q->recovery->worker->stopping)
		log_warn("partition: transaction %016" PRIx64 " %s, and keeps its keys locked: %s", q->holder.id.random,
			 q->is_in_doubt ? "is in doubt" : "cannot be finished yet", error->message);
	q->has_warned = true;
	rest(q);
}

static void on_reply(void *arg, unsigned, struct step_reply *reply)
{
	struct inquiry *q = arg;
	enum step_status status = reply->status;

	step_reply_fini(reply);
	if (q->asked == STEP_KIND_STATUS) {
		on_status(q, status == STEP_STATUS_OK, reply->stamp == STATUS_ACTIVE);
	} else if (status == STEP_STATUS_FAILED) {
		on_failure(q, &reply->error);
	} else if (q->asked == STEP_KIND_RESOLVE && q->holder.prepared != 0 && status != STEP_STATUS_OK) {
		if (q->is_in_doubt || !q->has_warned)
			log_info("partition: transaction %016" PRIx64 " ends without its router outcome=%s",
				 q->holder.id.random, status == STEP_STATUS_COMMITTED ? "committed" : "aborted");
		q->is_in_doubt = false;
		ask(q, q->recovery->catalog->self, STEP_KIND_FINISH,
		    status == STEP_STATUS_COMMITTED ? reply->stamp : 0);
	} else {
		rest(q);
	}
}

static void inquire(struct inquiry *q)
{
	struct frontend *f = q->recovery->worker->frontend;

	if (q->holder.router != q->recovery->catalog->self)
		ask(q, q->holder.router, STEP_KIND_STATUS, 0);
	else
		on_status(q, group_txn_is_running(f, q->holder.id), group_txn_is_active(f, q->holder.id));
}

/* Moves the cursor to the inquiry for that holder, or with NULL to the end. Those on the way have no locks any more. */
static void pass_inquiries(struct recovery *r, const struct lock_holder *holder)
{
	for (struct inquiry *q = *r->cursor; q != NULL; q = *r->cursor) {
		if (holder != NULL && (int64_t)q->holder.id.random >= (int64_t)holder->id.random)
			return;
		q->is_in_doubt = q->is_unfinished = false;
		if (q->is_busy) {
			r->cursor = &q->next;
		} else {
			*r->cursor = q->next;
			free(q);
		}
	}
}

static bool note_holder(void *arg, const struct lock_holder *holder)
{
	struct recovery *r = arg;
	struct inquiry *q;

	r->is_idle = false;
	r->holder_count++;
	if (clock_wall_us() - holder->began_us < OLD_MS * 1000)
		return true;
	pass_inquiries(r, holder);
	if ((q = *r->cursor) == NULL || q->holder.id.random != holder->id.random) {
		if ((q = malloc(sizeof(*q))) == NULL)
			return true; /* until the next tick */
		*q = (struct inquiry){.next = *r->cursor, .recovery = r};
		*r->cursor = q;
	}
	if (q->holder.prepared != holder->prepared)
		q->due_ms = MIN(q->due_ms, r->scanned_ms + OLD_MS);
	if (!q->is_busy)
		q->holder = *holder;
	r->cursor = &q->next;
	return true;
}

static void look_at_holders(struct recovery *r, bool is_master, uint64_t now_ms)
{
	const uint64_t lsn = front_visible_lsn(r->worker);
	unsigned in_doubt = 0, unfinished = 0;

	if ((r->is_idle && lsn == r->seen_lsn) || now_ms < r->scanned_ms + r->holder_count / SCANNED_PER_MS)
		return;
	r->scanned_ms = now_ms;
	r->holder_count = 0;
	r->is_idle = is_master && lsn == r->seen_lsn && r->inquiries == NULL;
	r->seen_lsn = lsn;
	r->cursor = &r->inquiries;
	if (is_master && locks_each_conflict(group_locks(r->worker->conn), &(struct partition_claim){.all = true},
					     note_holder, r) != SQLITE_OK) {
		r->is_idle = false;
		return; /* the requests that read this database report its errors */
	}
	pass_inquiries(r, NULL);
	for (struct inquiry *q = r->inquiries; q != NULL; q = q->next) {
		if (!q->is_busy)
			q->is_overdue = overdue_take(&r->worker->frontend->overdue, q->holder.id.random);
		if (!q->is_busy && (q->is_overdue || now_ms >= q->due_ms))
			inquire(q);
		in_doubt += q->is_in_doubt;
		unfinished += q->is_unfinished;
	}
	atomic_store(&r->worker->frontend->in_doubt, in_doubt);
	atomic_store(&r->worker->frontend->unfinished, unfinished);
}

/* ---- old outcomes */

static bool read_number(struct front_worker *w, const char *sql, uint64_t *number)
{
	struct query_error error;
	int64_t answer = 0;
	bool ok = conn_ask(w->conn, sql, NULL, &answer, &error) == QUERY_OK;

	*number = (uint64_t)answer;
	return ok;
}

static void on_dropped(struct round *round)
{
	if (round_failed(round) != 0)
		log_debug("partition: cannot delete old outcomes yet: %s",
			  round->parts[round_failed(round)].error.message);
	round_clear(round);
}

/* Takes the rows of PREPARED_SQL. A backup has the snapshots of one clock, so the record that drops an outcome gets a
 * clock above that of every snapshot in which the transaction is still prepared. */
static void drop_outcomes(struct round *round)
{
	struct recovery *r = round->arg;
	uint64_t away = 0, clock = r->dropping.clock;
	struct buf ids = {0};

	buf_puts(&ids, "[0");
	for (unsigned p = 0; (p = partition_set_next(round->to, p)) != 0;) {
		struct query_value row[2];

		if (!round_read_row(round, p, row, 2)) {
			away |= (uint64_t)1 << p % 64;
			continue;
		}
		clock = MAX(clock, (uint64_t)row[0].integer);
		if (row[1].type == QUERY_TEXT)
			buf_printf(&ids, ",%.*s", (int)row[1].data.len, row[1].data.bytes);
	}
	buf_put_u8(&ids, ']');
	round_clear(round);
	if (!ids.failed) {
		const struct query_param params[] = {
		    {.value = {QUERY_INTEGER, .integer = (int64_t)r->dropping.until_us}},
		    {.value = {QUERY_INTEGER, .integer = (int64_t)r->dropping.clock}},
		    {.value = {QUERY_INTEGER, .integer = (int64_t)away}},
		    {.value = {QUERY_TEXT, .data = {(const char *)ids.data, ids.len}}}};

		*round = (struct round){r->catalog, partition_set_of(r->catalog->self), .step.stamp = clock + 1,
					.deadline_ms = clock_mono_ms() + STEP_MS, .done = on_dropped};
		round_start_sql(round, r->worker, DROP_SQL, params, 4);
	}
	buf_fini(&ids);
}

static void begin_dropping(struct recovery *r, uint64_t now_ms)
{
	struct partition_set others = r->catalog->members;
	struct dropping *d = &r->dropping;
	uint64_t oldest_us;

	d->due_ms = now_ms + DROP_MS;
	if (d->sampled_ms == 0 || now_ms >= d->sampled_ms + OUTCOME_US / 1000) {
		d->aged_us = d->sample_us;
		d->sampled_ms = now_ms;
		read_number(r->worker, "SELECT max(time_us) FROM _grizzly_outcomes", &d->sample_us);
	}
	d->until_us = MAX(clock_wall_us() - OUTCOME_US, d->aged_us);
	if (!read_number(r->worker, "SELECT min(time_us) FROM _grizzly_outcomes", &oldest_us) || oldest_us == 0 ||
	    oldest_us > d->until_us || !read_number(r->worker, "SELECT clock FROM _grizzly_group", &d->clock))
		return;
	partition_set_remove(&others, r->catalog->self);
	d->round = (struct round){r->catalog, others, .deadline_ms = clock_mono_ms() + STEP_MS, .done = drop_outcomes,
				  .arg = r};
	round_start_sql(&d->round, r->worker, PREPARED_SQL, NULL, 0);
}

/* ---- life */

bool frontend_get_lock_counters(struct http_request *http, struct lock_counters *out)
{
	struct front_worker *w = http_worker_data(http_request_worker(http));

	out->in_doubt = atomic_load(&w->frontend->in_doubt);
	return read_number(w, "SELECT count(*) FROM _grizzly_locks", &out->locks) &&
	       read_number(w, "SELECT count(*) FROM _grizzly_transactions WHERE prepared", &out->prepared);
}

/* Notes the catalog. False: this node is not the master of a partition. */
static bool is_in_charge(struct recovery *r)
{
	const struct catalog *catalog;
	struct query_error error;
	const struct roles_view view = role_view(&frontend_get_options(r->worker->frontend)->role);

	if (view.role != WIRE_ROLE_MASTER || !view.ready || fence_check(r->worker->frontend, &error) != QUERY_OK ||
	    group_catalog(r->worker->conn, &catalog, &error) != QUERY_OK || catalog == NULL)
		return false;
	catalog_unref(r->catalog);
	r->catalog = catalog_ref(catalog);
	return true;
}

static void schedule(struct recovery *r, unsigned ms)
{
	const struct timeval after = {ms / 1000, ms % 1000 * 1000};

	if (evtimer_add(r->timer, &after) != 0)
		log_error("cannot add a timer: transactions over partitions may keep their locks");
}

static void on_timer(evutil_socket_t, short, void *arg)
{
	struct recovery *r = arg;
	uint64_t now_ms = clock_mono_ms();
	unsigned pause_ms;
	bool is_master, has_claimants;

	log_set_request_id(NULL);
	pause_ms = heartbeat_tick(&r->heartbeat);
	is_master = is_in_charge(r);
	look_at_holders(r, is_master, now_ms);
	has_claimants = claim_service_tick(r->worker, is_master ? r->catalog : NULL);
	if (is_master && r->dropping.round.pending == 0 && now_ms >= r->dropping.due_ms)
		begin_dropping(r, now_ms);
	if (is_master)
		noted_index_look_after(r->worker);
	/* An idle master is not late for a new transaction, because that must first reach OLD_MS. */
	schedule(r, is_master ? MIN(pause_ms, r->is_idle && !has_claimants ? OLD_MS : TICK_MS) : pause_ms);
}

bool recovery_start(struct front_worker *w)
{
	struct recovery *r = calloc(1, sizeof(*r));

	if (r == NULL || (r->timer = evtimer_new(http_worker_base(w->worker), on_timer, r)) == NULL) {
		free(r);
		return false;
	}
	r->worker = r->heartbeat.worker = w;
	w->recovery = r;
	claim_service_start(w);
	schedule(r, TICK_MS);
	return true;
}

void recovery_on_role_change(struct front_worker *w)
{
	if (w->recovery != NULL)
		schedule(w->recovery, 0);
}

void recovery_free(struct recovery *r)
{
	if (r == NULL)
		return;
	claim_service_stop(r->worker);
	r->cursor = &r->inquiries;
	pass_inquiries(r, NULL);
	event_free(r->timer);
	catalog_unref(r->catalog);
	free(r);
}
