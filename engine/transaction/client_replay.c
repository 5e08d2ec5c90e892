/* client_replay.c - see client_replay.h. */
#include "engine/transaction/client_replay.h"

#include <assert.h>

/* A transaction in PLACE_BATCH ends in its request, which a client repeats under its idempotency key instead. */
bool client_replay_is_wanted(const struct segment *g)
{
	const struct stream_run *run = g->run;
	const struct pipeline_step *step = run_current(run);

	return run->options.signer != NULL && step->wants_replay_value && step->kind != STEP_SEQUENCE &&
	       run->at.state.txn != TXN_NONE && g->place != PLACE_BATCH;
}

/* Otherwise keys must have no gaps. A replay then generates them anew, and its client notices if they differ. */
static bool repeats_keys(const struct segment *g)
{
	const struct rowid_counters *counters = g->on.conn->options.rowids;

	return g->run->options.url == URL_PARALLEL || (counters != NULL && rowid_counters_are_permanent(counters));
}

/* At /parallel/, only BEGIN EXCLUSIVE counts as BEGIN_IMMEDIATE. */
static bool is_single_writer(const struct stream_state *state)
{
	return state->begin == BEGIN_IMMEDIATE || (state->begin == BEGIN_DEFERRED && !state->is_parallel);
}

void client_replay_begin(const struct segment *g, struct execution *x)
{
	const char *value = run_current(g->run)->replay_value;
	struct random_tape *tape = x->random;

	assert(tape != NULL && x->time_us != 0);
	x->signer = g->run->options.signer;
	if (value != NULL)
		replay_value_read(value, x->signer, x->statement, &x->time_us, tape);
	if (!repeats_keys(g)) {
		tape->first_rowid = 0;
		tape->has_old_rowids = false;
		return;
	}
	tape->is_for_client = true;
	tape->is_under_lock =
	    x->locks != NULL || claimant_has_locked(x->claimant) || is_single_writer(&g->run->at.state);
}

/* A script has no replay value, so the gap would move the keys of a migration that is replayed. */
bool client_replay_leaves_gap(const struct segment *g)
{
	return g->run->options.url == URL_PARALLEL && !(g->run->pipeline->is_replay && g->place == PLACE_LOCK);
}
