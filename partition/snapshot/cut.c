/*
 * cut.c - see cut.h.
 *
 * `clock` goes to all partitions of the cut, and the largest clock becomes its stamp. `cut` then goes to those that are
 * below the stamp or have prepared transactions, so an idle group needs no second round.
 */
#include "partition/snapshot/cut_priv.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/memory.h"
#include "common/partition/cut_record.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/typed_rows.h"
#include "engine/rows/results.h"
#include "federation/remote/ask.h"
#include "partition/read/read.h"
#include "partition/snapshot/brief_read.h"
#include "partition/snapshot/cut_message.h"

#define OPTIONAL_WAIT_MS 1000 /* for a partition that the request does not need */
#define HOST_WAIT_MS     2000 /* for one of a partition's several hosts */
#define BACKUP_KEEP_MS   30000
#define PAUSE_MAX_MS     20
#define BREAKS_MAX       2 /* retries of a read whose connection has broken */

/* One request's use of a cut. */
struct reading {
	struct cut *cut;
	struct remote_asker asker;
	struct partition_claim claim;
	struct partition_set needed;
	struct query_conn *here; /* not NULL: this connection may execute this partition's steps */
	bool needs_router;       /* no partition can run the request as it is */
	unsigned retries;
	uint64_t time_us;    /* see group_reader */
	bool asks_once;      /* see group_reader */
	enum step_kind kind; /* of the steps that are being sent */
	uint64_t rows[PARTITIONS_MAX + 1][CUT_COLUMNS];
	struct query_error *error;
};

static void reading_init(struct reading *r, struct cut *cut, const struct query_request *request,
			 const struct query_read_limits *limits, struct query_error *error)
{
	static const struct query_request own = {.role = AUTH_READ};
	const struct frontend_options *options = frontend_get_options(cut->frontend);

	*r = (struct reading){.cut = cut, .error = error};
	r->asker = (struct remote_asker){.pool = options->pool,
					 .access = options->access,
					 .request = request != NULL ? request : &own,
					 .deadline_ms = limits->deadline_ms,
					 .cancelled = limits->cancelled};
	remote_asker_init(&r->asker);
}

static void reading_fini(struct reading *r)
{
	claim_fini(&r->claim);
	remote_asker_fini(&r->asker);
}

/* ---- rounds of steps */

struct step cut_make_step(const struct cut *cut, enum step_kind kind, enum auth_role role, unsigned partition)
{
	struct step step = {.kind = kind,
			    .id = cut->id,
			    .router = cut->catalog->self,
			    .claim.version = cut->catalog->version,
			    .role = role,
			    .stamp = cut->stamp,
			    .keep_ms = cut->keep_ms,
			    .is_whole = cut->is_whole};

	memcpy(step.cluster_id, cut->catalog->partitions[partition].cluster_id, sizeof(step.cluster_id));
	return step;
}

/* The caller frees step->claim. False: memory is short. */
static bool fill_step(const struct reading *r, unsigned partition, struct step *step)
{
	*step = cut_make_step(r->cut, r->kind, r->asker.request->role, partition);
	step->time_us = r->time_us;
	return r->kind == STEP_KIND_READ || catalog_add_part(r->cut->catalog, &r->claim, partition, &step->claim);
}

static void put_step(void *arg, unsigned partition, struct buf *out)
{
	const struct reading *r = arg;
	struct step step;

	out->failed |= !fill_step(r, partition, &step);
	if (r->kind == STEP_KIND_READ && r->asks_once && r->cut->is_single && r->retries == 0) {
		step.keep_ms = 0; /* This saves the round that releases the snapshots. */
		partition_set_remove(&r->cut->holders, partition);
	}
	step_encode(out, &step);
	claim_fini(&step.claim);
}

/* False: the step must wait or has failed. It may be repeated, so a message then does the waiting or gets the error. */
static bool advance_here(struct reading *r, unsigned self)
{
	struct query_error error;
	struct step step;
	bool is_ready = fill_step(r, self, &step) &&
			kept_cuts_advance(r->cut->frontend->cuts, r->here, &step, r->rows[self], &error) == CUT_READY;

	assert(r->cut->is_on_master && !r->cut->was_read);
	claim_fini(&step.claim);
	if (is_ready && !r->rows[self][CUT_HAS_PREPARED])
		partition_set_remove(&r->cut->with_prepared, self);
	return is_ready;
}

/* The step `clock` or `cut` for one partition. */
struct call {
	unsigned partition;
	struct remote_ask *ask; /* NULL: it could not be sent */
	uint64_t deadline_ms, try_deadline_ms;
};

/* A host that has died closes no connection, so a try ends early if the partition has other hosts. */
static enum query_code send_step(struct reading *r, struct call *call, struct query_error *error)
{
	const struct remote_group group = {.catalog = r->cut->catalog, .put_step = put_step, .arg = r};
	const struct buf query = {(uint8_t[]){CUT_NO_STATEMENT}, .len = strlen(CUT_NO_STATEMENT)};
	const uint64_t early_ms = clock_mono_ms() + HOST_WAIT_MS;
	const bool has_hosts = strchr(group.catalog->partitions[call->partition].addresses, ',') != NULL;

	call->try_deadline_ms = has_hosts && early_ms + HOST_WAIT_MS < call->deadline_ms ? early_ms : call->deadline_ms;
	r->asker.deadline_ms = call->try_deadline_ms;
	return remote_ask_partitions(&call->ask, &r->asker, &group, partition_set_of(call->partition), &query,
				     (struct remote_taker){0}, error);
}

static enum query_code receive_row(struct remote_ask *ask, uint64_t row[CUT_COLUMNS], struct query_error *error)
{
	enum remote_event event;
	bool has_row = false;

	while ((event = remote_ask_next(ask, true, error, NULL)) != REMOTE_DONE) {
		if (event == REMOTE_FAILED)
			return error->code;
		has_row = event == REMOTE_ROW && cut_message_take_row(remote_ask_reader(ask), row);
	}
	return has_row ? QUERY_OK : query_error_set(error, QUERY_REMOTE_ERROR, "a partition did not send its clock");
}

/* A partition waits only briefly for a prepared transaction, so that it keeps no connection from that transaction. */
static bool must_send_again(const struct call *call, const struct query_error *error)
{
	return error->reason == QUERY_REASON_LOCKED ||
	       (call->try_deadline_ms < call->deadline_ms &&
		clock_mono_ms() + HOST_WAIT_MS / 10 >= call->try_deadline_ms && error->reason == QUERY_REASON_NONE);
}

/* A partition that is only late has the transaction prepared which has raised the version. */
bool cut_row_is_outdated(const struct cut *cut, const uint64_t row[CUT_COLUMNS])
{
	return row[CUT_VERSION] < cut->catalog->version && !row[CUT_HAS_PREPARED];
}

static enum query_code await_step(struct reading *r, struct call *call, struct query_error *error)
{
	uint64_t *row = r->rows[call->partition];

	r->asker.deadline_ms = call->try_deadline_ms;
	while (receive_row(call->ask, row, error) != QUERY_OK) {
		if (!must_send_again(call, error))
			return error->code;
		remote_ask_free(call->ask);
		if (send_step(r, call, error) != QUERY_OK)
			return error->code;
	}
	if (!row[CUT_HAS_PREPARED])
		partition_set_remove(&r->cut->with_prepared, call->partition);
	if (r->kind == STEP_KIND_CLOCK && cut_row_is_outdated(r->cut, row))
		return query_error_set(error, QUERY_REMOTE_ERROR, "an old copy of partition %u answers at its address",
				       call->partition);
	return QUERY_OK;
}

/* A partition that fails leaves the cut, which is an error only if it is needed. */
static enum query_code give_up_partition(struct reading *r, unsigned partition, const struct query_error *error)
{
	if (partition_set_has(r->needed, partition)) {
		*r->error = *error;
		return error->code;
	}
	partition_set_remove(&r->cut->members, partition);
	return QUERY_OK;
}

/* Sends a step to some partitions at once, and waits for their rows. */
static enum query_code run_round(struct reading *r, enum step_kind kind, struct partition_set to)
{
	const uint64_t deadline_ms = r->asker.deadline_ms;
	const uint64_t optional_ms = MIN(deadline_ms, clock_mono_ms() + OPTIONAL_WAIT_MS);
	const unsigned self = r->cut->catalog->self;
	struct call calls[PARTITIONS_MAX], *end = calls;
	enum query_code code = QUERY_OK;
	struct query_error error;

	assert(kind == STEP_KIND_CUT || (kind == STEP_KIND_CLOCK && r->cut->stamp == 0));
	r->kind = kind;
	if (r->here != NULL && !r->cut->was_read && partition_set_has(to, self) && advance_here(r, self))
		partition_set_remove(&to, self);
	for (unsigned p = 0; code == QUERY_OK && (p = partition_set_next(to, p)) != 0; end++) {
		*end = (struct call){p, .deadline_ms = partition_set_has(r->needed, p) ? deadline_ms : optional_ms};
		if (send_step(r, end, &error) != QUERY_OK)
			code = give_up_partition(r, p, &error);
	}
	for (struct call *call = calls; call < end; call++) {
		if (code == QUERY_OK && call->ask != NULL && await_step(r, call, &error) != QUERY_OK)
			code = give_up_partition(r, call->partition, &error);
		remote_ask_free(call->ask);
	}
	r->asker.deadline_ms = deadline_ms;
	return code;
}

/* ---- taking a cut, and giving it up */

void cut_open(struct cut *cut, const struct catalog *catalog, struct partition_set needed, uint64_t deadline_ms)
{
	const uint64_t now_ms = clock_mono_ms();

	assert(cut->catalog == NULL && partition_set_count(cut->with_prepared) == 0);
	cut->catalog = catalog_ref(catalog);
	cut->id.time_us = clock_wall_us();
	cut->keep_ms = cut->is_single ? MAX(deadline_ms, now_ms + 1) - now_ms
				      : frontend_get_options(cut->frontend)->config->query.timeout_max_ms;
	if (cut->terms.keep_ms != 0)
		cut->keep_ms = cut->terms.keep_ms;
	cut->renewed_ms = now_ms;
	sqlite3_randomness(sizeof(cut->id.random), &cut->id.random);
	cut->members = cut->is_single ? needed : catalog->members;
	for (unsigned p = 0; (p = partition_set_next(cut->terms.left_out, p)) != 0;)
		if (!partition_set_has(needed, p))
			partition_set_remove(&cut->members, p);
	cut->holders = cut->members;
}

/* Takes over the clocks of cut_begin(), and returns the members that have not sent theirs. */
static struct partition_set take_early_clocks(struct reading *r)
{
	struct cut *cut = r->cut;
	struct partition_set missing = cut->members;

	for (unsigned p = 0; cut->early != NULL && (p = partition_set_next(cut->early->answered, p)) != 0;) {
		memcpy(r->rows[p], cut->early->rows[p], sizeof(r->rows[p]));
		partition_set_remove(&missing, p);
		if (p != cut->catalog->self)
			remote_asker_count_step(&r->asker, cut->catalog, p, cut->early->waited_us);
	}
	free(cut->early);
	cut->early = NULL;
	return missing;
}

/* The cut is open. */
static enum query_code take(struct reading *r)
{
	struct cut *cut = r->cut;
	const struct catalog *catalog = cut->catalog;

	if (run_round(r, STEP_KIND_CLOCK, take_early_clocks(r)) != QUERY_OK)
		return r->error->code;
	cut->is_whole = partition_set_count(cut->members) == partition_set_count(catalog->members);
	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;) {
		cut->stamp = MAX(cut->stamp, r->rows[p][CUT_CLOCK]);
		cut->lsns[p] = r->rows[p][CUT_LSN];
	}
	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;)
		if (r->rows[p][CUT_CLOCK] < cut->stamp || r->rows[p][CUT_HAS_PREPARED])
			partition_set_add(&cut->with_prepared, p);
	return run_round(r, STEP_KIND_CUT, cut->with_prepared); /* It removes those that have none. */
}

static enum query_code fail_gone(struct query_error *error, const char *why)
{
	query_error_set(error, QUERY_CONFLICT, "%s; begin again", why);
	error->reason = QUERY_REASON_CUT_GONE;
	return error->code;
}

bool cut_has_new_keys(const struct cut *cut, const struct partition_claim *claim)
{
	bool has_any = claim->all || (claim->ordinary && !cut->resolved.ordinary);

	assert(!cut->resolved.all);
	for (size_t i = 0; !has_any && i < claim->count; i++)
		has_any = !claim_has_key(&cut->resolved, claim->keys[i]);
	return has_any;
}

bool cut_needs_renewal(const struct cut *cut)
{
	return clock_mono_ms() - cut->renewed_ms >= cut->keep_ms / 4;
}

/* A later request may need the outcomes for other keys. Now and then it also renews the snapshots that it does not
 * read. */
static enum query_code resume(struct reading *r, const struct catalog *catalog)
{
	struct cut *cut = r->cut;
	const bool renews = cut_needs_renewal(cut);
	struct partition_set to = renews ? cut->members : (struct partition_set){0};

	if (catalog->version != cut->catalog->version)
		return fail_gone(r->error, "the schema or the partitions have changed since the first read");
	for (unsigned p = 0; (p = partition_set_next(r->needed, p)) != 0;) {
		if (!partition_set_has(cut->members, p))
			return query_error_set(r->error, QUERY_REMOTE_ERROR,
					       "partition %u did not answer during an earlier read, so the snapshot "
					       "lacks it; begin again",
					       p);
		if (partition_set_has(cut->with_prepared, p) && cut_has_new_keys(cut, &r->claim))
			partition_set_add(&to, p);
	}
	if (renews)
		cut->renewed_ms = clock_mono_ms();
	return run_round(r, STEP_KIND_CUT, to);
}

static bool send_releases(struct slow_fill *fill, struct query_conn *, const struct query_sink *)
{
	struct cut *cut = CONTAINER_OF(fill, struct cut, release);
	struct reading r;

	cut->keep_ms = 0;
	reading_init(&r, cut, NULL, &(struct query_read_limits){.deadline_ms = UINT64_MAX}, &fill->error);
	run_round(&r, STEP_KIND_CUT, cut->holders); /* It cannot fail, because no partition is needed. */
	reading_fini(&r);
	return true;
}

static void on_released(struct slow_fill *fill)
{
	struct cut *cut = CONTAINER_OF(fill, struct cut, release);

	catalog_unref(cut->catalog);
	free(cut);
}

/* If this cannot tell the partitions, they release the snapshots after keep_ms. */
static void give_up(struct cut *cut)
{
	struct frontend *f = cut->frontend;
	struct cut *copy;

	assert(cut->catalog != NULL || partition_set_count(cut->holders) == 0);
	claim_fini(&cut->resolved);
	free(cut->early);
	cut->early = NULL;
	if (cut->catalog != NULL && kept_cuts_release(f->cuts, cut->id))
		partition_set_remove(&cut->holders, cut->catalog->self);
	copy = partition_set_count(cut->holders) > 0 && !atomic_load(&f->stopping) ? malloc(sizeof(*copy)) : NULL;
	if (copy == NULL) {
		catalog_unref(cut->catalog);
	} else {
		*copy = *cut;
		copy->release = (struct slow_fill){
		    .read = send_releases, .done = on_released, .deadline_ms = clock_mono_ms() + cut->keep_ms};
		if (slow_pool_submit_fill(f->federated_pool, &copy->release) != DB_OK)
			on_released(&copy->release);
	}
	*cut = (struct cut){
	    .frontend = f, .is_single = cut->is_single, .is_on_master = cut->is_on_master, .terms = cut->terms};
}

/* Returns whether to take another cut after an error. This node may first have to learn of a new catalog. A partition
 * that failed in the middle of its rows may have a new master; if not, the next `clock` fails. */
static bool pause_for_retry(struct reading *r, uint64_t until_ms)
{
	const bool is_outdated =
	    r->error->reason == QUERY_REASON_STALE_CATALOG || r->error->reason == QUERY_REASON_CUT_GONE;
	const bool has_broken =
	    r->error->code == QUERY_REMOTE_ERROR && r->kind == STEP_KIND_READ && r->retries < BREAKS_MAX;

	assert(!r->cut->was_read); /* Later reads must see the snapshots of the first. */
	give_up(r->cut);
	if ((is_outdated || has_broken) && clock_mono_ms() + 2 * PAUSE_MAX_MS < until_ms) {
		poll(NULL, 0, (int)MIN(r->retries, PAUSE_MAX_MS));
		*r->error = (struct query_error){.statement = -1};
		r->retries++;
		return true;
	}
	if (is_outdated && r->cut->is_single)
		query_error_set(
		    r->error, QUERY_TIMEOUT,
		    "the time ran out before this node and the partitions agreed on a schema and a snapshot");
	return false;
}

/* ---- reads */

enum query_code cut_plan(struct planner *planner, const struct query_request *request, struct partition_claim *claim,
			 struct partition_set *needed, bool *needs_router, struct query_error *error)
{
	struct plan_walk walk = {.request = request};
	struct statement_plan *plan;
	enum query_code code;

	while ((code = plan_next(planner, &walk, &plan, error)) == QUERY_OK && plan != NULL) {
		const bool ok = claim_add(claim, &plan->claim);

		*needed = partition_set_union(*needed, plan->partitions);
		*needs_router |= plan->action > PLAN_ONE || plan->writes || (plan->calls & CALLS_COUNTER);
		statement_plan_free(plan);
		if (!ok)
			return query_error_set(error, QUERY_INTERNAL, "out of memory");
	}
	if (partition_set_count(*needed) == 0)
		partition_set_add(needed, planner_catalog(planner)->self);
	return code;
}

/* With the same version of the catalog, cut_begin() has found the same keys and partitions. */
static enum query_code take_first(struct reading *r, const struct catalog *catalog)
{
	if (r->cut->early != NULL && r->cut->catalog->version != catalog->version)
		give_up(r->cut);
	if (r->cut->early == NULL)
		cut_open(r->cut, catalog, r->needed, r->asker.deadline_ms);
	return take(r);
}

static enum query_code prepare_read(struct reading *r, struct query_conn *c, struct group_reader *reader)
{
	const struct catalog *catalog;
	enum query_code code;

	if (planner_get(c, &reader->planner, r->error) != QUERY_OK)
		return r->error->code;
	if (reader->planner == NULL)
		return query_error_set(r->error, QUERY_INTERNAL, "this cluster is not a partition");
	memory_meter_start(NULL);
	claim_fini(&r->claim);
	r->needed = (struct partition_set){0};
	code = cut_plan(reader->planner, r->asker.request, &r->claim, &r->needed, &r->needs_router, r->error);
	if (memory_meter_excess() != MEMORY_WITHIN_LIMITS)
		code = query_error_set_memory(r->error);
	memory_meter_stop();
	if (code != QUERY_OK)
		return code;
	reader->partitions = r->needed;
	catalog = planner_catalog(reader->planner);
	/* The cause of a retry may be that this node is no longer the master. */
	r->here = r->cut->is_on_master && r->retries == 0 ? c : NULL;
	code = r->cut->was_read ? resume(r, catalog) : take_first(r, catalog);
	reader->lowest_lsn = r->rows[partition_set_next(r->needed, 0)][CUT_LSN];
	if (code != QUERY_OK || r->cut->is_single || !claim_add(&r->cut->resolved, &r->claim) || r->cut->resolved.all)
		claim_fini(&r->cut->resolved);
	return code;
}

enum query_code cut_take(struct cut *cut, struct query_conn *c, const struct query_request *request,
			 const struct query_read_limits *limits, struct query_error *error)
{
	struct group_reader reader = {0};
	enum query_code code;
	struct reading r;

	assert(!cut->is_single && !cut->was_read);
	reading_init(&r, cut, request, limits, error);
	do
		code = prepare_read(&r, c, &reader);
	while (code != QUERY_OK && pause_for_retry(&r, limits->deadline_ms));
	cut->was_read = code == QUERY_OK;
	reading_fini(&r);
	return code;
}

/* Whether this partition's snapshot alone answers the request. Call kept_cuts_return() in any case. */
static bool borrow_here(const struct reading *r, struct cut_view *view)
{
	const struct cut *cut = r->cut;
	struct query_error error; /* the message `read` then gets it */

	return cut->is_on_master && !r->needs_router && partition_set_count(r->needed) == 1 &&
	       partition_set_has(r->needed, cut->catalog->self) &&
	       kept_cuts_borrow(cut->frontend->cuts, cut->id, cut->keep_ms, view, &error) == QUERY_OK &&
	       view->replay_count == 0;
}

bool cut_read_own_snapshot(const struct cut *cut, struct query_conn *c, const struct query_request *request,
			   const struct query_read_limits *limits, struct buf *out)
{
	const struct partition_claim claim = {.version = cut->catalog->version};
	struct query_request claimed = *request;
	struct cut_view view = {0};
	struct query_error error;
	bool has_read;

	claimed.claim = &claim;
	has_read = kept_cuts_borrow(cut->frontend->cuts, cut->id, cut->keep_ms, &view, &error) == QUERY_OK &&
		   brief_read(cut->frontend, c, &view, &claimed, limits, out);
	kept_cuts_return(cut->frontend->cuts, &view);
	return has_read;
}

/* For struct remote_group: this partition's step `read`, if it is short. */
static bool read_own_part(void *arg, const struct buf *body, struct buf *out)
{
	const struct reading *r = arg;
	const struct query_read_limits limits = {.deadline_ms = r->asker.deadline_ms, .cancelled = r->asker.cancelled};
	struct activity *activity = r->asker.request->activity;
	struct query_request *request;
	struct query_error error;
	struct sql_work before, work;
	bool has_read;

	if (r->here == NULL ||
	    query_request_parse(&request, body->data, body->len, &(struct query_request_limits){0}, &error) != QUERY_OK)
		return false;
	request->role = AUTH_READ;
	request->typed = true;
	before = r->here->work;
	store_stop_clock(r->time_us); /* cut_read() lets it run again. */
	has_read = cut_read_own_snapshot(r->cut, r->here, request, &limits, out);
	query_request_free(request);
	work = sql_work_since(r->here->work, before);
	if (has_read && activity != NULL) {
		activity->step_work.scanned += work.scanned;
		activity->step_work.vm_steps += work.vm_steps;
	}
	return has_read;
}

bool cut_error_is_result(const struct query_error *error)
{
	return (error->code == QUERY_SQL_ERROR || error->code == QUERY_TOO_LARGE) &&
	       error->reason != QUERY_REASON_STALE_CATALOG;
}

bool cut_was_read(const struct cut *cut)
{
	return cut->was_read;
}

uint64_t cut_lsn(const struct cut *cut, unsigned partition)
{
	return cut->lsns[partition];
}

enum query_outcome cut_read(struct cut *cut, struct query_conn *c, const struct query_request *request,
			    const struct query_read_limits *limits, const struct query_sink *sink, uint64_t started_us,
			    struct buf *out, struct query_error *error)
{
	/* The caller of a longer cut may hold c at an old schema. */
	const uint64_t until_ms = cut->is_single ? limits->deadline_ms : clock_mono_ms() + OPTIONAL_WAIT_MS;
	struct reading r;
	struct group_reader reader = {.federation = &cut->frontend->federation,
				      .asker = &r.asker,
				      .put_step = put_step,
				      .arg = &r,
				      .read_here = read_own_part,
				      .asks_once = &r.asks_once};
	enum query_outcome outcome;

	reading_init(&r, cut, request, limits, error);
	do {
		struct cut_view view = {0};

		outcome = QUERY_FAILED;
		if (prepare_read(&r, c, &reader) != QUERY_OK)
			continue;
		r.kind = STEP_KIND_READ;
		if (borrow_here(&r, &view)) {
			struct query_request claimed = *request;

			claimed.claim = &(struct partition_claim){.version = cut->catalog->version};
			store_read_at(c->db, &view.hold);
			outcome = query_read(c, &claimed, limits, sink, started_us, out, error);
			store_read_at(c->db, NULL);
		} else {
			reader.time_us = r.time_us = clock_wall_us();
			outcome = group_read(&reader, request, limits, sink, started_us, out, error);
			store_stop_clock(0);
		}
		kept_cuts_return(cut->frontend->cuts, &view);
		cut->was_read |= outcome == QUERY_FAILED && !cut->is_single && cut_error_is_result(error);
	} while (outcome == QUERY_FAILED && !cut->was_read && pause_for_retry(&r, until_ms));
	assert(cut->early == NULL); /* It was taken over, or given up after an error. */
	cut->was_read = cut->catalog != NULL;
	if (outcome == QUERY_FAILED && (error->reason == QUERY_REASON_STALE_CATALOG ||
					(error->reason == QUERY_REASON_CUT_GONE && error->code != QUERY_CONFLICT)))
		fail_gone(error, "a partition has changed its master or its schema since the first read");
	reading_fini(&r);
	return outcome;
}

uint64_t cut_hash_read(struct cut *cut, struct query_conn *c, const struct query_request *request,
		       const struct counter_values *counters, const struct query_read_limits *limits,
		       struct query_error *error)
{
	struct buf rows = {0};
	uint64_t hash = 0;

	counters_set(&c->counters, counters);
	if (cut_read(cut, c, request, limits, NULL, 0, &rows, error) == QUERY_ANSWERED)
		hash = results_hash(&(struct step_result){.rows = rows.data + TYPED_ROWS_MAGIC_LEN,
							  .rows_len = rows.len - TYPED_ROWS_MAGIC_LEN},
				    results_are_ordered(request->statements));
	counters_set(&c->counters, &(struct counter_values){0});
	buf_fini(&rows);
	return hash;
}

/* ---- backups */

/* The snapshots are not replayed. A transaction that changes the catalog must therefore be in all of them or in none,
 * or it would store old addresses after a restore. */
static enum query_code take_whole(struct reading *r, const struct catalog *catalog, struct cut_record *record)
{
	r->needed = catalog->members;
	cut_open(r->cut, catalog, r->needed, clock_mono_ms() + BACKUP_KEEP_MS);
	if (take(r) != QUERY_OK)
		return r->error->code;
	assert(r->cut->is_whole);
	*record = (struct cut_record){.id = r->cut->id, .time_us = clock_wall_us(), .version = catalog->version};
	for (unsigned p = 0; (p = partition_set_next(r->needed, p)) != 0;) {
		struct cut_part *part = &record->parts[record->count++];

		if (r->rows[p][CUT_VERSION] != catalog->version)
			return fail_gone(r->error, "the schema has changed");
		*part = (struct cut_part){p, catalog->partitions[p].addresses, .lsn = r->rows[p][CUT_LSN],
					  .folder = r->rows[p][CUT_FOLDER] > 1 ? (unsigned)r->rows[p][CUT_FOLDER] : p};
		memcpy(part->cluster_id, catalog->partitions[p].cluster_id, sizeof(part->cluster_id));
	}
	return QUERY_OK;
}

enum query_code cut_take_for_backup(struct frontend *f, struct query_conn *c, const struct query_read_limits *limits,
				    struct buf *out, struct query_error *error)
{
	struct cut_record record = {.time_us = clock_wall_us(), .count = 1, .parts = {{1, (char[]){""}}}};
	struct cut cut = {.frontend = f, .is_single = true};
	const struct catalog *catalog;
	enum query_code code;
	struct reading r;

	memcpy(record.parts[0].cluster_id, frontend_get_options(f)->config->cluster_id, CATALOG_CLUSTER_ID_SIZE);
	reading_init(&r, &cut, NULL, limits, error);
	do {
		code = group_catalog(c, &catalog, error);
		if (code == QUERY_OK && catalog != NULL &&
		    catalog->partitions[partition_set_next(catalog->members, 0)].addresses[0] != '\0')
			code = take_whole(&r, catalog, &record);
	} while (code != QUERY_OK && pause_for_retry(&r, limits->deadline_ms));
	if (code == QUERY_OK)
		cut_record_put(out, &record);
	catalog_unref(cut.catalog);
	reading_fini(&r);
	return error->code;
}

/* ---- life */

struct cut *cut_create(struct frontend *f, unsigned flags)
{
	struct cut *cut = malloc(sizeof(*cut));

	if (cut != NULL)
		*cut =
		    (struct cut){.frontend = f, .is_single = flags & CUT_SINGLE, .is_on_master = flags & CUT_ON_MASTER};
	return cut;
}

void cut_free(struct cut *cut)
{
	if (cut != NULL)
		give_up(cut);
	free(cut);
}
