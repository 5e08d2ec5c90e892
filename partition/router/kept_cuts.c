/* kept_cuts.c - see kept_cuts.h. The static functions are called with the mutex held. */
#include "partition/router/kept_cuts.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/clock.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"

#define CUTS_MAX 10000

/* A transaction that is prepared in a cut's snapshot. */
struct prepared {
	struct lock_holder holder;
	bool is_awaited; /* by the current step */
	bool has_outcome, is_in_cut;
};

struct kept_cut {
	LIST_ENTRY(kept_cut) listed;
	struct txn_id id;
	uint64_t expires_ms;
	uint64_t first_clock;   /* when the first `clock` step came */
	struct store_hold hold; /* not held until `clock` is answered */
	uint64_t stamp;         /* the snapshot is the cut of this clock */
	struct prepared *prepared;
	size_t prepared_count, prepared_capacity;
};

struct kept_cuts {
	struct store_holds *holds;
	pthread_mutex_t mutex; /* guards what follows */
	LIST_HEAD(, kept_cut) cuts;
	size_t count;
};

/* One step's work. */
struct advance {
	struct kept_cuts *kept;
	struct kept_cut *cut;
	const struct step *step;
	struct query_conn *c;
	struct query_error *error;
	uint64_t prepared_max; /* of the holders that find_prepared() accepts */
	bool has_prepared;
};

static enum query_code gone(struct query_error *error)
{
	query_error_set(error, QUERY_REMOTE_ERROR,
			"the snapshot that the read began with is gone, as after a failover; send the read again");
	error->reason = QUERY_REASON_CUT_GONE;
	return error->code;
}

static struct kept_cut *find(const struct kept_cuts *k, struct txn_id id)
{
	struct kept_cut *cut;

	LIST_FOREACH(cut, &k->cuts, listed)
		if (cut->id.random == id.random && cut->id.time_us == id.time_us)
			break;
	return cut;
}

static void drop(struct kept_cuts *k, struct kept_cut *cut)
{
	assert(k->count > 0);
	LIST_REMOVE(cut, listed);
	k->count--;
	store_release(k->holds, &cut->hold);
	free(cut->prepared);
	free(cut);
}

/* ---- reading a snapshot; NULL is the visible one. Each function that returns false has set the error. */

static bool check(struct advance *a, int rc)
{
	store_read_at(a->c->db, NULL);
	if (rc != SQLITE_OK)
		conn_error(a->c, rc, a->error);
	return a->error->code == QUERY_OK;
}

static bool read_facts(struct advance *a, const struct store_hold *at, struct txn_id id, struct txn_facts *facts)
{
	store_read_at(a->c->db, at);
	return check(a, locks_read_facts(group_locks(a->c), id, facts));
}

static bool visit_holders(struct advance *a, const struct partition_claim *claim,
			  bool (*visit)(void *arg, const struct lock_holder *holder))
{
	assert(a->cut->hold.is_held);
	store_read_at(a->c->db, &a->cut->hold);
	return check(a, locks_each_conflict(group_locks(a->c), claim, visit, a));
}

static bool note_prepared(void *arg, const struct lock_holder *holder)
{
	struct advance *a = arg;

	a->has_prepared = holder->prepared != 0 && holder->prepared <= a->prepared_max;
	return !a->has_prepared;
}

static bool find_prepared(struct advance *a, const struct partition_claim *claim, uint64_t prepared_max)
{
	a->prepared_max = prepared_max;
	a->has_prepared = false;
	return visit_holders(a, claim, note_prepared);
}

/* ---- the step `clock` */

static bool add_cut(struct advance *a)
{
	struct txn_facts now = {0};

	assert(a->cut == NULL && a->kept->count <= CUTS_MAX);
	if (a->kept->count == CUTS_MAX)
		query_error_set(a->error, QUERY_OVERLOADED, "too many reads over several partitions are open");
	else if (read_facts(a, NULL, a->step->id, &now) && (a->cut = calloc(1, sizeof(*a->cut))) == NULL)
		query_error_set(a->error, QUERY_INTERNAL, "out of memory");
	if (a->cut == NULL)
		return false;
	*a->cut = (struct kept_cut){.id = a->step->id, .first_clock = now.clock};
	LIST_INSERT_HEAD(&a->kept->cuts, a->cut, listed);
	a->kept->count++;
	return true;
}

/* A transaction that was prepared before the first try may have been acknowledged. Once it has finished here, the clock
 * is at least its stamp. */
static enum cut_progress hold_visible(struct advance *a)
{
	struct kept_cut *cut = a->cut;
	struct txn_facts held;

	assert(a->step->kind == STEP_KIND_CLOCK);
	store_hold(a->kept->holds, &cut->hold);
	if (read_facts(a, &cut->hold, cut->id, &held) && find_prepared(a, &a->step->claim, cut->first_clock) &&
	    !a->has_prepared) {
		cut->stamp = held.clock;
		return CUT_READY;
	}
	store_release(a->kept->holds, &cut->hold);
	return a->error->code == QUERY_OK ? CUT_AWAITS_OUTCOMES : CUT_FAILED;
}

/* ---- the step `cut` */

static bool hold_at(struct advance *a, struct store_hold *hold, uint64_t lsn)
{
	assert(!hold->is_held);
	return store_hold_at(a->kept->holds, hold, lsn) || gone(a->error) == QUERY_OK;
}

/* Moves the hold to the first snapshot whose clock is the stamp, or else to the last one below the stamp. Later writes
 * stay out of the cut, although they may leave the clock as it is. */
static enum cut_progress move_hold(struct advance *a)
{
	const uint64_t stamp = a->step->stamp;
	uint64_t below = a->cut->hold.snapshot.lsn, above;
	struct txn_facts facts, at_above;
	struct store_hold probe = {0};
	bool ok;

	assert(a->cut->hold.is_held); /* It keeps the later snapshots readable. */
	store_hold(a->kept->holds, &probe);
	above = probe.snapshot.lsn;
	ok = read_facts(a, &probe, a->cut->id, &at_above);
	store_release(a->kept->holds, &probe);
	if (ok && at_above.clock < stamp)
		return CUT_AWAITS_CLOCK;
	while (ok && above - below > 1) {
		const uint64_t lsn = below + (above - below) / 2;

		ok = hold_at(a, &probe, lsn) && read_facts(a, &probe, a->cut->id, &facts);
		store_release(a->kept->holds, &probe);
		if (ok && facts.clock >= stamp)
			at_above = facts;
		*(ok && facts.clock >= stamp ? &above : &below) = lsn;
	}
	if (!ok || !hold_at(a, &probe, at_above.clock == stamp ? above : below))
		return CUT_FAILED;
	store_release(a->kept->holds, &a->cut->hold);
	ok = hold_at(a, &a->cut->hold, probe.snapshot.lsn);
	store_release(a->kept->holds, &probe);
	a->cut->stamp = stamp;
	return ok ? CUT_READY : CUT_FAILED;
}

static bool await_prepared(void *arg, const struct lock_holder *holder)
{
	struct advance *a = arg;
	struct kept_cut *cut = a->cut;
	size_t i = 0;

	if (holder->prepared == 0)
		return true;
	while (i < cut->prepared_count && cut->prepared[i].holder.id.random != holder->id.random)
		i++;
	if (!ARRAY_RESERVE(cut->prepared, cut->prepared_capacity, i + 1))
		return query_error_set(a->error, QUERY_INTERNAL, "out of memory") == QUERY_OK;
	if (i == cut->prepared_count)
		cut->prepared[cut->prepared_count++] = (struct prepared){.holder = *holder};
	cut->prepared[i].is_awaited = !cut->prepared[i].has_outcome;
	return true;
}

/* `clock` has waited only for the first read's keys. Another transaction of that time may have been acknowledged too,
 * by a decider whose clock the cut does not cover. */
static bool may_have_missed(const struct advance *a, const struct prepared *p, const struct txn_facts *facts)
{
	return facts->stamp > a->cut->stamp && p->holder.prepared <= a->cut->first_clock && !a->step->is_whole;
}

static enum cut_progress learn_outcomes(struct advance *a)
{
	struct kept_cut *cut = a->cut;
	enum cut_progress progress = visit_holders(a, &a->step->claim, await_prepared) ? CUT_READY : CUT_FAILED;
	struct txn_facts facts;

	assert(cut->stamp == a->step->stamp);
	for (size_t i = 0; i < cut->prepared_count; i++) {
		struct prepared *p = &cut->prepared[i];
		const bool looks = p->is_awaited && progress != CUT_FAILED;

		p->is_awaited = false;
		if (!looks)
			continue;
		assert(!p->has_outcome && !p->is_in_cut);
		if (!read_facts(a, NULL, p->holder.id, &facts)) {
			progress = CUT_FAILED;
		} else if (facts.stored == STORED_PREPARED) {
			progress = CUT_AWAITS_OUTCOMES;
		} else if (facts.stored == STORED_NOTHING || may_have_missed(a, p, &facts)) {
			gone(a->error);
			progress = CUT_FAILED;
		} else {
			p->has_outcome = true;
			p->is_in_cut = facts.stored == STORED_COMMITTED && facts.stamp <= cut->stamp;
		}
	}
	return progress;
}

/* ---- both steps */

static bool describe(struct advance *a, uint64_t row[CUT_COLUMNS])
{
	const struct catalog *catalog = NULL;

	store_read_at(a->c->db, &a->cut->hold);
	group_catalog(a->c, &catalog, a->error);
	if (!check(a, SQLITE_OK) || !find_prepared(a, &(struct partition_claim){.all = true}, UINT64_MAX))
		return false;
	row[CUT_LSN] = a->cut->hold.snapshot.lsn;
	row[CUT_VERSION] = catalog->version;
	row[CUT_HAS_PREPARED] = a->has_prepared;
	return true;
}

static enum cut_progress advance(struct advance *a, uint64_t row[CUT_COLUMNS])
{
	const struct step *step = a->step;
	enum cut_progress progress = CUT_READY;

	if (step->kind == STEP_KIND_CLOCK && a->cut == NULL && !add_cut(a))
		return CUT_FAILED;
	if (step->kind == STEP_KIND_CUT && (a->cut == NULL || !a->cut->hold.is_held || step->stamp < a->cut->stamp)) {
		gone(a->error);
		return CUT_FAILED;
	}
	a->cut->expires_ms = clock_mono_ms() + step->keep_ms;
	if (!a->cut->hold.is_held)
		progress = hold_visible(a);
	if (step->kind == STEP_KIND_CUT && step->stamp > a->cut->stamp)
		progress = move_hold(a);
	if (step->kind == STEP_KIND_CUT && progress == CUT_READY)
		progress = learn_outcomes(a);
	row[CUT_CLOCK] = a->cut->hold.is_held ? a->cut->stamp : a->cut->first_clock;
	return progress == CUT_READY && !describe(a, row) ? CUT_FAILED : progress;
}

bool kept_cuts_release(struct kept_cuts *k, struct txn_id id)
{
	struct kept_cut *cut;
	bool is_kept;

	pthread_mutex_lock(&k->mutex);
	if ((is_kept = (cut = find(k, id)) != NULL))
		drop(k, cut);
	pthread_mutex_unlock(&k->mutex);
	return is_kept;
}

enum cut_progress kept_cuts_advance(struct kept_cuts *k, struct query_conn *c, const struct step *step,
				    uint64_t row[CUT_COLUMNS], struct query_error *error)
{
	struct advance a = {.kept = k, .step = step, .c = c, .error = error};
	enum cut_progress progress;

	assert(step->kind == STEP_KIND_CLOCK || step->kind == STEP_KIND_CUT);
	error->code = QUERY_OK;
	if (step->keep_ms == 0) {
		kept_cuts_release(k, step->id);
		return CUT_READY;
	}
	pthread_mutex_lock(&k->mutex);
	a.cut = find(k, step->id);
	progress = advance(&a, row);
	pthread_mutex_unlock(&k->mutex);
	return progress;
}

/* ---- readers */

enum query_code kept_cuts_borrow(struct kept_cuts *k, struct txn_id id, uint64_t keep_ms, struct cut_view *view,
				 struct query_error *error)
{
	enum query_code code = QUERY_OK;
	struct kept_cut *cut;

	assert(!view->hold.is_held && view->replay_count == 0);
	pthread_mutex_lock(&k->mutex);
	cut = find(k, id);
	if (cut == NULL || !cut->hold.is_held || !store_hold_at(k->holds, &view->hold, cut->hold.snapshot.lsn))
		code = gone(error);
	else if (cut->prepared_count > 0 && (view->replays = calloc(cut->prepared_count, sizeof(id))) == NULL)
		code = query_error_set(error, QUERY_INTERNAL, "out of memory");
	for (size_t i = 0; code == QUERY_OK && i < cut->prepared_count; i++)
		if (cut->prepared[i].is_in_cut)
			view->replays[view->replay_count++] = cut->prepared[i].holder.id;
	if (code == QUERY_OK && keep_ms == 0)
		drop(k, cut);
	else if (code == QUERY_OK)
		cut->expires_ms = clock_mono_ms() + keep_ms;
	pthread_mutex_unlock(&k->mutex);
	return code;
}

void kept_cuts_return(struct kept_cuts *k, struct cut_view *view)
{
	store_release(k->holds, &view->hold);
	free(view->replays);
}

bool kept_cuts_pin(struct kept_cuts *k, struct txn_id id, uint64_t keep_ms, struct store_hold *hold)
{
	struct kept_cut *cut;
	bool is_held;

	assert(!hold->is_held);
	pthread_mutex_lock(&k->mutex);
	cut = find(k, id);
	if (cut == NULL && k->count < CUTS_MAX / 2 && (cut = calloc(1, sizeof(*cut))) != NULL) {
		cut->id = id;
		store_hold(k->holds, &cut->hold);
		LIST_INSERT_HEAD(&k->cuts, cut, listed);
		k->count++;
	}
	if (cut != NULL)
		cut->expires_ms = clock_mono_ms() + keep_ms;
	is_held = cut != NULL && cut->hold.is_held && store_hold_at(k->holds, hold, cut->hold.snapshot.lsn);
	pthread_mutex_unlock(&k->mutex);
	return is_held;
}

/* ---- life */

void kept_cuts_sweep(struct kept_cuts *k, uint64_t keep_lsn)
{
	const uint64_t now_ms = clock_mono_ms();
	struct kept_cut *cut, *next;

	pthread_mutex_lock(&k->mutex);
	for (cut = LIST_FIRST(&k->cuts); cut != NULL; cut = next) {
		next = LIST_NEXT(cut, listed);
		if (now_ms >= cut->expires_ms || (cut->hold.is_held && cut->hold.snapshot.lsn < keep_lsn))
			drop(k, cut);
	}
	pthread_mutex_unlock(&k->mutex);
}

struct kept_cuts *kept_cuts_create(struct store *store)
{
	struct kept_cuts *k = calloc(1, sizeof(*k));

	if (k == NULL || (k->holds = store_holds_create(store)) == NULL) {
		free(k);
		return NULL;
	}
	pthread_mutex_init(&k->mutex, NULL);
	return k;
}

void kept_cuts_free(struct kept_cuts *k)
{
	if (k == NULL)
		return;
	while (!LIST_EMPTY(&k->cuts))
		drop(k, LIST_FIRST(&k->cuts));
	assert(k->count == 0);
	store_holds_free(k->holds);
	pthread_mutex_destroy(&k->mutex);
	free(k);
}
