/*
 * stream_guess.c - see stream.h: after a plain BEGIN, locks the keys of reads that a write will probably follow.
 *
 * The reads stay at a cut, and the first write verifies them as always. So the transaction loses nothing with these
 * locks, and it has them for LOCK_GUESS_MS at most. After new locks it moves to a new cut, if that has the same results.
 */
#include "partition/transaction/stream.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/progress.h"

struct guess_call {
	struct hrana *h;
	struct stream_txn *t;
	struct query_request current, all; /* `all` borrows the statements */
	struct group_call call;
	struct http_task task;
	struct slow_fill fill;
	struct cut *cut; /* a new one with the earlier results; NULL: there is none */
};

static void give_up(struct hrana *h)
{
	struct stream_txn *t = h->stream->in_group;

	group_txn_abort(t->guess.txn, h->req->worker);
	t->guess.txn = NULL;
	t->guess.is_over = true;
}

static void finish(struct guess_call *c, bool keeps_locks)
{
	struct hrana *h = c->h;

	if (!keeps_locks)
		give_up(h);
	if (c->current.statement_count > 0)
		free((void *)(uintptr_t)c->current.statements->params);
	free(c->current.statements);
	free(c->all.statements);
	buf_fini(&c->call.results);
	free(c);
	stream_call(h, STREAM_READ);
}

/* ---- the new cut */

static bool repeat_reads(struct slow_fill *fill, struct query_conn *conn, const struct query_sink *)
{
	struct guess_call *c = CONTAINER_OF(fill, struct guess_call, fill);
	const struct query_read_limits limits = {.deadline_ms = c->call.deadline_ms, .cancelled = c->call.cancelled};
	struct query_error error;

	c->cut = cut_create(c->h->req->worker->frontend, CUT_ON_MASTER);
	for (struct stream_read *read = c->t->reads; read < c->t->reads + c->t->read_count && c->cut != NULL; read++) {
		if (cut_hash_read(c->cut, conn, read->request, &read->counters, &limits, &error) != read->hash) {
			cut_free(c->cut);
			c->cut = NULL;
		}
	}
	return true;
}

/* With a NULL cut, the next read takes one. */
static void move_to_cut(struct guess_call *c)
{
	struct stream *stream = c->h->run.stream;

	cut_free_on(c->t->cut, c->h->req->worker);
	c->t->cut = c->cut;
	store_release(stream->holds, &stream->snapshot);
	if (c->cut != NULL)
		store_hold(stream->holds, &stream->snapshot);
	finish(c, true);
}

static void on_repeated(struct slow_fill *fill)
{
	struct guess_call *c = CONTAINER_OF(fill, struct guess_call, fill);

	log_set_request_id(c->h->req->query->trace_id);
	if (c->cut != NULL)
		move_to_cut(c);
	else
		finish(c, false);
}

static void renew_cut(struct guess_call *c)
{
	struct front_worker *w = c->h->req->worker;

	c->fill = (struct slow_fill){.request = c->h->req->query,
				     .read = repeat_reads,
				     .must_stay = true,
				     .deadline_ms = c->call.deadline_ms,
				     .worker = w->worker,
				     .done = on_repeated};
	if (c->t->read_count == 0)
		move_to_cut(c);
	else if (!slow_step_submit(w, w->frontend->federated_pool, &c->fill))
		finish(c, false);
}

/* ---- the locks */

static void on_locked(struct http_task *task)
{
	struct guess_call *c = CONTAINER_OF(task, struct guess_call, task);
	struct stream_guess *guess = &c->t->guess;

	log_set_request_id(c->h->req->query->trace_id);
	if (c->call.end != GROUP_DONE) {
		finish(c, false);
		return;
	}
	if (guess->until_ms == 0)
		guess->until_ms = clock_coarse_ms() + LOCK_GUESS_MS;
	group_txn_limit_locks(guess->txn, guess->until_ms);
	guess->locked_count = c->t->read_count + 1;
	if (c->call.has_new_locks)
		renew_cut(c);
	else
		finish(c, true);
}

/* The reads of a long batch would nest without bound. */
static void on_done(struct group_call *call)
{
	struct guess_call *c = CONTAINER_OF(call, struct guess_call, call);

	c->task.run = on_locked;
	if (call->worker->stopping)
		on_locked(&c->task);
	else
		http_worker_post(call->worker->worker, &c->task);
}

/* Lists the current read, and the earlier ones whose keys are not locked. False: memory is short. */
static bool list_reads(struct guess_call *c)
{
	const struct stream_txn *t = c->t;
	bool commits;

	if (!as_query_copy_batch(&c->h->run, 1, &c->current, &commits) ||
	    (c->all.statements = calloc(t->read_count + 1, sizeof(*c->all.statements))) == NULL)
		return false;
	c->all.role = c->h->run.options.role;
	for (size_t i = t->guess.locked_count; i < t->read_count; i++)
		c->all.statements[c->all.statement_count++] = *t->reads[i].request->statements;
	c->all.statements[c->all.statement_count++] = *c->current.statements;
	return true;
}

static bool wants_locks(struct hrana *h)
{
	struct stream_run *run = &h->run;
	const struct query_statement s = run_statement(run);
	struct stream_txn *t = h->stream->in_group;
	bool is_guessed;

	if (run->at.state.kind != KIND_DEFERRED || run->options.role < AUTH_WRITE)
		return false;
	is_guessed = lock_guess_read(run->stream->guesses, &t->guess.reads, t->read_count, s.sql, s.sql_len);
	if (run->stream->log.end.has_gap || t->read_count >= LOCK_GUESS_STATEMENTS ||
	    (t->guess.txn != NULL && clock_coarse_ms() >= t->guess.until_ms))
		give_up(h);
	return !t->guess.is_over && (is_guessed || t->guess.txn != NULL);
}

void stream_guess_and_read(struct hrana *h)
{
	const struct front_request *req = h->req;
	struct stream_txn *t = h->stream->in_group;
	struct guess_call *c = wants_locks(h) ? malloc(sizeof(*c)) : NULL;

	if (c == NULL) {
		stream_call(h, STREAM_READ);
		return;
	}
	*c = (struct guess_call){.h = h, .t = t};
	c->call = (struct group_call){.worker = req->worker,
				      .deadline_ms = (req->started_us / 1000 + req->deadline_ms) / 2,
				      .cancelled = req->query->cancelled,
				      .activity = req->query->activity,
				      .done = on_done,
				      .only_locks = true,
				      .busy_timeout_ms = LOCK_GUESS_MS};
	if (t->guess.txn == NULL &&
	    (t->guess.txn = group_txn_create(req->worker->frontend, h->run.options.role, NULL)) != NULL)
		group_txn_set_interactive(t->guess.txn, false);
	if (t->guess.txn != NULL && list_reads(c))
		group_txn_execute(t->guess.txn, &c->call, &c->all);
	else
		finish(c, false);
}

struct group_txn *stream_take_guessed_locks(struct hrana *h)
{
	struct stream_guess *guess = &h->stream->in_group->guess;
	struct group_txn *txn;

	if (clock_coarse_ms() >= guess->until_ms)
		give_up(h);
	if ((txn = guess->txn) != NULL)
		group_txn_limit_locks(txn, 0);
	guess->txn = NULL;
	return txn;
}
