/* client_replay.c - see client_replay.h. */
#include "engine/transaction/client_replay.h"

#include <assert.h>

#include "common/store/store.h"
#include "engine/transaction/lock_replay.h"
#include "engine/transaction/read_committed.h"

/* A transaction in PLACE_BATCH ends in its request, which a client repeats under its idempotency key instead. */
bool client_replay_is_wanted(const struct segment *g)
{
	const struct stream_run *run = g->run;
	const struct pipeline_step *step = run_current(run);

	return run->options.signer != NULL && step->wants_replay_value && step->kind != STEP_SEQUENCE &&
	       run->at.state.txn != TXN_NONE && g->place != PLACE_BATCH;
}

/* An invalid value leaves the hash of a write that stores nothing. */
static void apply_write_part(const struct segment *g, const struct execution *x, const char *value)
{
	struct read_committed *level = x->read_committed;
	struct lock_receipt old;

	level->is_replay = true;
	if (replay_value_read_locks(REPLAY_OF_WRITE, value, x->signer, level->given, &level->old_hash, &old,
				    &level->picks))
		lock_replay_use_receipt(x->claimant, g->on.conn, &old);
}

void client_replay_begin(const struct segment *g, struct execution *x)
{
	const char *value = run_current(g->run)->replay_value;
	struct random_tape *tape = x->random;

	assert(tape != NULL && x->time_us != 0);
	x->signer = g->run->options.signer;
	if (value != NULL)
		replay_value_read(value, x->signer, x->statement, &x->time_us, tape);
	if (value != NULL && x->read_committed != NULL)
		apply_write_part(g, x, value);
	if (!stream_traits(&g->run->at.state)->takes_claims) { /* Its client notices if it gets other keys. */
		tape->first_rowid = 0;
		tape->has_old_rowids = false;
		return;
	}
	tape->is_for_client = true;
	if (x->read_committed != NULL) /* Its keys are like those of a sequence. */
		return;
	tape->is_under_lock = x->locks != NULL || claimant_has_locked(x->claimant);
}

static const struct query_statement *given_statement(const struct execution *x)
{
	if (x->read_committed != NULL)
		return x->read_committed->given;
	return x->locks != NULL ? x->locks->search.statement : x->statement;
}

static void put_lock_part(struct buf *out, const struct execution *x)
{
	const struct read_committed *level = x->read_committed;
	const struct lock_search *search = &x->locks->search;
	const struct row_proof *proof = &search->proof;

	if (proof->is_old || (proof->queries.len > 0 && level != NULL && level->is_plain_read && level->may_mark)) {
		replay_value_format_locks(REPLAY_OF_ROWS, out, x->locks->signer, search->statement, &proof->hash,
					  &x->claimant->receipt, &proof->queries);
		return;
	}
	replay_value_format_locks(REPLAY_OF_LOCKS, out, x->locks->signer, search->statement, NULL,
				  &x->claimant->receipt, search->picks.len > 0 ? &search->picks : &search->locked_keys);
	if (search->values.hash != 0 && !search->values.is_incomplete)
		replay_value_format_locks(REPLAY_OF_VALUES, out, x->locks->signer, search->statement,
					  &search->values.hash, &x->claimant->receipt, &(struct buf){0});
}

void client_replay_put_value(const struct execution *x)
{
	const struct query_statement *given = given_statement(x);
	struct buf *out = &x->answer->replay_value;

	x->answer->needs_no_replay = read_committed_needs_no_replay(x);
	if (x->answer->needs_no_replay)
		return;
	if (x->locks != NULL && x->locks->signer != NULL)
		put_lock_part(out, x);
	if (x->signer != NULL && x->read_committed != NULL && x->is_dml)
		replay_value_format_locks(REPLAY_OF_WRITE, out, x->signer, given, &x->stored_hash,
					  &x->claimant->receipt, &x->read_committed->picks);
	if (out->len > 0 && x->claimant != NULL)
		x->claimant->may_be_replayed = claimant_has_locked(x->claimant);
	if (x->signer != NULL && x->needs_replay_value)
		replay_value_format(out, x->signer, given, x->time_us, x->random);
}

void client_replay_note_ordered_value(const struct execution *x, struct query_conn *c)
{
	struct ordered_value v = {.time_us = x->time_us,
				  .is_for_client = x->random->is_for_client,
				  .is_repeated = x->claimant->serves_replay || x->random->has_old_rowids,
				  .may_be_outdated = x->random->has_higher_row || store_stopped_clock_was_read()};

	v.is_revoked = v.is_repeated && lock_replay_may_be_revoked(c, &(struct lock_receipt){.attempt_us = v.time_us});
	claimant_note_ordered_value(x->claimant, &v);
}

/* A single write leaves it if the transactions of its client would. A script has no replay value, so the gap would move
 * the keys of a migration that is replayed. */
bool client_replay_leaves_gap(const struct segment *g)
{
	const struct stream_run *run = g->run;

	if (run->at.state.txn == TXN_NONE)
		return txn_traits_of[txn_kind_of_path(run->options.url)].takes_claims;
	return stream_traits(&run->at.state)->takes_claims && !(run->pipeline->is_replay && g->place == PLACE_LOCK);
}
