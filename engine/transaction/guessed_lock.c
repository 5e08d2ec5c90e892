/* guessed_lock.c - see guessed_lock.h. */
#include "engine/transaction/guessed_lock.h"

#include <assert.h>

#include "common/base/clock.h"
#include "engine/transaction/temporaries.h"

bool guessed_lock_is_wanted(const struct segment *g, const struct query_statement *statement, enum sql_kind kind)
{
	const struct stream_run *run = g->run;
	struct stream *s = run->stream;

	if (run->at.state.txn != TXN_OPEN || run->at.state.kind != KIND_DEFERRED || segment_is_on_writer(g) ||
	    run->options.role < AUTH_WRITE || !sql_is_read_or_dml(kind) || run->at.step < run->last_end)
		return false;
	if (run->has_begun && run->at.step + 1 < run->last_write) /* It will start again with the lock. */
		return false;
	return lock_guess_read(s->guesses, &s->guess, g->log->end.count, statement->sql, statement->sql_len) &&
	       s->guess_state == GUESS_NONE && g->place == PLACE_READER && txn_log_is_short(g->log);
}

bool guessed_lock_is_useful(const struct stream_run *run, struct query_conn *c)
{
	const struct stream *s = run->stream;
	struct query_error error; /* The transaction's first write would report it. */

	if (!s->snapshot.is_held || store_hold_is_at_tip(s->holds, &s->snapshot))
		return true;
	if (temporaries_may_be_used(run, c) && temporaries_restore(c, &s->temporaries, &error) != QUERY_OK)
		return false;
	return txn_log_still_holds(&s->log, s->log.end.count, c);
}

void guessed_lock_grant(struct stream_run *run, uint64_t lsn)
{
	const struct store_hold checked = {.is_held = true, .snapshot.lsn = lsn};
	struct stream *s = run->stream;

	assert(run->next == PLACE_GUESS);
	if (s->snapshot.is_held && !store_hold_is_outdated(s->holds, &checked)) {
		store_release(s->holds, &s->snapshot);
		store_hold(s->holds, &s->snapshot);
		s->log.end.has_moved |= s->snapshot.snapshot.lsn != lsn;
	}
	s->guess_state = GUESS_GRANTED;
	s->guessed_ms = clock_mono_ms();
	run->next = PLACE_READER;
}

void guessed_lock_refuse(struct stream_run *run)
{
	assert(run->next == PLACE_GUESS);
	claimant_release(&run->stream->claimant);
	run->stream->guess_state = GUESS_OVER;
	run->next = PLACE_READER;
}

void guessed_lock_note_write(const struct segment *g, const struct query_statement *outdated)
{
	struct stream *s = g->run->stream;

	if (g->run->at.state.txn == TXN_NONE || g->run->at.state.kind != KIND_DEFERRED)
		return;
	if (outdated != NULL)
		lock_guess_fail(s->guesses, &s->guess, txn_log_position_of(g->log, outdated));
	else
		lock_guess_end(s->guesses, &s->guess, true);
}

bool guessed_lock_end_transaction(const struct segment *g)
{
	struct stream *s = g->run->stream;

	if (g->run->at.state.kind == KIND_DEFERRED)
		lock_guess_end(s->guesses, &s->guess, false);
	return s->guess_state != GUESS_NONE;
}

bool guessed_lock_update(struct stream *s)
{
	const bool is_granted = s->guess_state == GUESS_GRANTED;

	if (s->state.txn != TXN_OPEN) {
		s->guess_state = GUESS_NONE;
	} else if (is_granted && clock_mono_ms() >= s->guessed_ms + LOCK_GUESS_MS) {
		claimant_release(&s->claimant); /* or parallel transactions would go on waiting */
		s->guess_state = GUESS_OVER;
	}
	return is_granted && s->state.txn != TXN_OPEN && s->state.txn != TXN_LOCK;
}
