/*
 * cut_worker.c - see cut.h: the parts of a cut that an HTTP worker can do, because they do not block.
 *
 * All of them only save work. Whatever fails or would have to wait here is left to cut.c, on a slow-query thread.
 */
#include "partition/snapshot/cut_priv.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "partition/snapshot/cut_message.h"

#define CLOCK_WAIT_MS   200 /* A read waits so much longer for a partition that has just stopped answering. */
#define RELEASE_WAIT_MS 1000

/* ---- the clocks */

static void note_clock(struct cut *cut, unsigned partition, const uint64_t *row)
{
	if (row == NULL || cut_row_is_outdated(cut, row))
		return;
	memcpy(cut->early->rows[partition], row, sizeof(cut->early->rows[partition]));
	partition_set_add(&cut->early->answered, partition);
}

static void on_clock(void *arg, unsigned partition, const uint64_t *row)
{
	struct cut *cut = arg;
	struct early_clocks *early = cut->early;

	assert(early->pending > 0);
	note_clock(cut, partition, row);
	if (--early->pending > 0)
		return;
	early->waited_us = clock_mono_us() - early->began_us;
	early->done(early->arg);
}

static void ask_clock(struct cut *cut, const struct cut_beginning *b, const struct partition_claim *claim,
		      unsigned partition)
{
	struct step step = cut_make_step(cut, STEP_KIND_CLOCK, b->request->role, partition);
	const struct cut_message message = {.worker = b->worker,
					    .catalog = cut->catalog,
					    .partition = partition,
					    .step = &step,
					    .deadline_ms = MIN(b->deadline_ms, clock_mono_ms() + CLOCK_WAIT_MS),
					    .trace_id = b->request->trace_id,
					    .done = on_clock,
					    .arg = cut};
	uint64_t row[CUT_COLUMNS] = {0};
	struct query_error error;

	if (!catalog_add_part(cut->catalog, claim, partition, &step.claim)) {
		claim_fini(&step.claim);
		return;
	}
	if (partition != cut->catalog->self || !cut->is_on_master)
		cut->early->pending += cut_message_send(&message);
	else if (kept_cuts_advance(cut->frontend->cuts, b->worker->conn, &step, row, &error) == CUT_READY)
		note_clock(cut, partition, row);
	claim_fini(&step.claim);
}

/* Returns the catalog, or NULL if planning fails or takes long. */
static const struct catalog *plan_briefly(struct query_conn *c, const struct query_request *request,
					  struct partition_claim *claim, struct partition_set *needed)
{
	struct query_error error = {.statement = -1};
	struct planner *planner;
	bool needs_router = false, ok;

	guard_arm(&c->guard, 0, 0, NULL);
	c->guard.allocations_max = GUARD_BRIEF_ALLOCATIONS;
	ok = planner_get(c, &planner, &error) == QUERY_OK && planner != NULL &&
	     cut_plan(planner, request, claim, needed, &needs_router, &error) == QUERY_OK;
	guard_disarm(&c->guard);
	return ok ? planner_catalog(planner) : NULL;
}

bool cut_begin(struct cut *cut, const struct cut_beginning *b)
{
	struct partition_claim claim = {0};
	struct partition_set needed = {0};
	const struct catalog *catalog = plan_briefly(b->worker->conn, b->request, &claim, &needed);

	assert(cut->catalog == NULL && cut->early == NULL);
	if (catalog != NULL)
		cut->early = malloc(sizeof(*cut->early));
	if (cut->early == NULL) {
		claim_fini(&claim);
		return false;
	}
	*cut->early = (struct early_clocks){.began_us = clock_mono_us(), .done = b->done, .arg = b->arg};
	cut_open(cut, catalog, needed, b->deadline_ms);
	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;)
		ask_clock(cut, b, &claim, p);
	claim_fini(&claim);
	return cut->early->pending > 0;
}

/* ---- reads */

/* Whether the snapshots of cut_begin() are the cut already, so that it needs no step `cut`. */
static bool clocks_agree(const struct cut *cut)
{
	const struct early_clocks *early = cut->early;

	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;)
		if (!partition_set_has(early->answered, p) || early->rows[p][CUT_HAS_PREPARED])
			return false;
	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;)
		if (early->rows[p][CUT_CLOCK] != early->rows[cut->catalog->self][CUT_CLOCK])
			return false;
	return true;
}

static bool is_taken(const struct cut *cut)
{
	if (cut->catalog == NULL || !partition_set_has(cut->members, cut->catalog->self))
		return false;
	return cut->early != NULL ? clocks_agree(cut) : cut->was_read && !cut_needs_renewal(cut);
}

/* Whether the plan needs only this partition's snapshot, and no outcome that the partition may not know yet. */
static bool is_ready_here(const struct cut *cut, const struct request_plan *plan)
{
	const unsigned self = cut->catalog->self;

	return plan->claim.version == cut->catalog->version && plan->partition == self &&
	       !(partition_set_has(cut->with_prepared, self) && cut_has_new_keys(cut, &plan->claim));
}

static void fix_snapshots(struct cut *cut)
{
	assert(!cut->is_single && !cut->was_read);
	cut->stamp = cut->early->rows[cut->catalog->self][CUT_CLOCK];
	for (unsigned p = 0; (p = partition_set_next(cut->members, p)) != 0;)
		cut->lsns[p] = cut->early->rows[p][CUT_LSN];
	cut->is_whole = true;
	cut->was_read = true;
	free(cut->early);
	cut->early = NULL;
}

bool cut_read_briefly(struct cut *cut, struct query_conn *c, const struct query_request *request,
		      const struct query_read_limits *limits, struct buf *out)
{
	struct query_error error = {.statement = -1};
	struct request_plan *plan = NULL;
	bool is_ready;

	if (!cut->is_on_master || cut->is_single || !is_taken(cut))
		return false;
	is_ready = request_plan_briefly(c, request, &plan, &error) == QUERY_ANSWERED && plan != NULL &&
		   is_ready_here(cut, plan);
	request_plan_free(plan);
	if (!is_ready || !cut_read_own_snapshot(cut, c, request, limits, out))
		return false;
	if (cut->early != NULL)
		fix_snapshots(cut);
	return true;
}

/* ---- the end */

bool cut_needs_release(const struct cut *cut)
{
	struct partition_set others = cut->holders;

	if (cut->catalog != NULL && cut->is_on_master)
		partition_set_remove(&others, cut->catalog->self);
	return partition_set_count(others) > 0;
}

/* A snapshot whose release is lost expires after keep_ms. */
void cut_free_on(struct cut *cut, struct front_worker *w)
{
	if (cut == NULL)
		return;
	for (unsigned p = 0; w != NULL && (p = partition_set_next(cut->holders, p)) != 0;) {
		struct step step = cut_make_step(cut, STEP_KIND_CUT, AUTH_READ, p);
		const struct cut_message message = {.worker = w,
						    .catalog = cut->catalog,
						    .partition = p,
						    .step = &step,
						    .deadline_ms = clock_mono_ms() + RELEASE_WAIT_MS};

		step.keep_ms = 0;
		if ((p != cut->catalog->self || !cut->is_on_master) && cut_message_send(&message))
			partition_set_remove(&cut->holders, p);
	}
	cut_free(cut);
}
