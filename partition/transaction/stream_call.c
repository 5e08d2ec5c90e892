/*
 * stream_call.c - see stream.h: a statement that runs at a cut or in a group_txn.
 *
 * step_results.h turns its typed results into those of the steps.
 */
#include "partition/transaction/stream.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/api/request_copy.h"
#include "common/base/array.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/query/repeatable.h"
#include "engine/query/response_limits.h"
#include "engine/rows/results.h"
#include "engine/transaction/as_query.h"
#include "engine/transaction/commit_record.h"
#include "engine/transaction/keyed_run.h"
#include "engine/transaction/row_locks.h"
#include "engine/transaction/turn.h"
#include "partition/router/send.h"
#include "partition/transaction/replays.h"

#define READ_LOG_BYTES 32 /* a remembered read counts for this much beside its text and values */

struct stream_call {
	struct hrana *h;
	struct stream_txn *t; /* NULL: no transaction is open */
	enum stream_call_kind kind;
	struct as_query step;
	struct query_request *request; /* of STREAM_READ and STREAM_WRITE */
	struct buf response;
	struct http_task task;

	/* In a group_txn. */
	struct group_call call;
	void (*then)(struct stream_call *c); /* after an operation has succeeded */
	struct group_txn *own;               /* of STREAM_WRITE */
	struct cut *left_cut;                /* keeps new statistics back while its reads are repeated */
	struct query_request batch;          /* of STREAM_EXECUTE */
	struct batch_replay replay;          /* likewise */
	struct group_receipt receipt;        /* of STREAM_COMMIT with an idempotency key */
	struct partition_set unfenced;       /* likewise; see fence_next() */
	struct query_request *pragma;
	enum pragma_switch which; /* that it sets */

	/* At a cut. */
	struct cut *new_cut; /* for the transaction's first read, until that runs; may be NULL */
	struct slow_fill fill;
	const struct query_sink *sink;
};

/* ---- the end */

static void free_call(struct stream_call *c)
{
	group_txn_abort(c->own, c->h->req->worker);
	cut_free_on(c->left_cut, c->h->req->worker);
	cut_free_on(c->new_cut, c->h->req->worker);
	for (size_t i = 0; i < c->batch.statement_count; i++)
		free((void *)(uintptr_t)c->batch.statements[i].params);
	free(c->batch.statements);
	batch_replay_fini(&c->replay);
	query_request_free(c->request);
	query_request_free(c->pragma);
	buf_fini(&c->call.results);
	buf_fini(&c->response);
	buf_fini(&c->receipt.record);
	buf_fini(&c->receipt.found);
	free(c);
}

/* A connection that can prepare the statements of STREAM_EXECUTE. */
static struct query_conn *schema_of(const struct stream_call *c)
{
	struct query_conn *fork = c->t->txn != NULL ? group_txn_fork(c->t->txn) : NULL;

	return fork != NULL ? fork : c->h->req->worker->conn;
}

/* A copy that has committed since the key was looked up may have caused the error, as by a duplicate row. */
static bool may_have_met_copy(const struct stream_call *c, const struct query_error *error)
{
	const struct stream_run *run = &c->h->run;

	return error != NULL && !error->outcome_unknown && c->t != NULL && run->options.key != NULL && run->has_begun &&
	       !run->at.has_committed && run->next != PLACE_FAILED && !as_query_has_committed_copy(run);
}

/* Ends the statement, whose result c->step has got unless there is an error. ends: the transaction is over. */
static void finish(struct stream_call *c, const struct query_error *error, bool ends)
{
	struct hrana *h = c->h;
	const struct catalog *catalog;

	if (c->kind == STREAM_EXECUTE)
		as_query_begin(&c->step, &h->run, schema_of(c));
	if (ends && c->t != NULL && error != NULL)
		run_apply(&h->run, ON_UNDONE);
	as_query_end(&c->step, error);
	if (c->call.has_failed_counters)
		counter_values_add(&h->run.at.state.conn.counters, &c->call.failed_counters);
	h->has_written |= error != NULL && error->outcome_unknown; /* A later failure must not deny that. */
	if (ends && c->t != NULL)
		stream_end_txn(h);
	if (ends && c->t != NULL && error != NULL && error->code == QUERY_CONFLICT && !error->outcome_unknown)
		stream_run_repeat(&h->run);
	if (pipeline_is_cursor(&h->pipeline) && h->has_sent && atomic_load(http_stream_gone(h->reply)))
		stream_run_end_early(&h->run);
	catalog = may_have_met_copy(c, error) ? frontend_get_catalog(h->req->http) : NULL;
	free_call(c);
	if (catalog != NULL)
		hrana_look_up_in_group(h, catalog);
	else
		hrana_go_on(h);
}

/* Sets *error if the results were incomplete. */
static bool end_results(struct stream_call *c, bool whole, struct query_error *error)
{
	const struct query_error *found = step_results_finish(&c->step.results, whole, c->kind != STREAM_READ);

	if (found != NULL)
		*error = *found;
	return found == NULL;
}

static void fail(struct stream_call *c, enum query_code code, const char *message)
{
	struct query_error error;

	query_error_set(&error, code, "%s", message);
	finish(c, &error, true);
}

/* ---- requests */

static void set_client(const struct stream_call *c, struct query_request *request)
{
	request->stream_activity = c->h->run.options.activity;
	request->role = c->h->run.options.role;
	memcpy(request->trace_id, c->h->req->query->trace_id, sizeof(request->trace_id));
}

/* ---- at a cut */

static void take_piece(struct stream_call *c, struct buf *piece)
{
	step_results_feed_rows(&c->step.results, piece->data, piece->len);
	buf_clear(piece);
}

static bool send_piece(void *arg, struct buf *piece)
{
	struct stream_call *c = arg;
	struct step_answer *a = &c->h->run.answer;

	take_piece(c, piece);
	if (a->out.len < hrana_piece_bytes(c->h, c->sink->chunk_bytes))
		return true;
	a->sent_bytes += a->out.len;
	return hrana_prepare_piece(c->h) && c->sink->flush(c->sink->arg, &a->out);
}

/* NULL: the read needs a new one. */
static struct cut *cut_of(const struct stream_call *c)
{
	return c->t != NULL && c->t->cut != NULL ? c->t->cut : c->new_cut;
}

/* From the first read on, the stream holds a snapshot of this node, so that later reads are planned with its schema. */
static bool read_on_thread(struct slow_fill *fill, struct query_conn *conn, const struct query_sink *sink)
{
	struct stream_call *c = CONTAINER_OF(fill, struct stream_call, fill);
	struct stream_run *run = &c->h->run;
	struct stream *stream = run->stream;
	struct query_read_limits limits = run->options.limits;
	struct cut *cut = cut_of(c);
	enum query_outcome outcome = QUERY_FAILED;

	if (cut == NULL)
		cut = cut_create(c->h->req->worker->frontend, CUT_ON_MASTER | (c->t == NULL ? CUT_SINGLE : 0));
	c->new_cut = NULL;
	c->sink = sink;
	limits.ops_max = 0;
	limits.cancelled = http_stream_gone(fill->stream);
	store_read_at(conn->db, stream->snapshot.is_held ? &stream->snapshot : NULL);
	counters_set(&conn->counters, &run->at.state.conn.counters);
	query_error_set(&fill->error, QUERY_INTERNAL, "out of memory");
	if (cut != NULL)
		outcome =
		    cut_read(cut, conn, c->request, &limits, &(struct query_sink){send_piece, c, sink->chunk_bytes}, 0,
			     &c->response, &fill->error);
	counters_set(&conn->counters, &(struct counter_values){0});
	store_read_at(conn->db, NULL);
	if (outcome == QUERY_ANSWERED)
		fill->error.code = QUERY_OK;
	else if (outcome == QUERY_ABANDONED)
		query_error_set(&fill->error, QUERY_TIMEOUT, "the client has gone");
	take_piece(c, &c->response);
	if (c->t == NULL)
		cut_free(cut);
	else
		c->t->cut = cut;
	if (c->t != NULL && cut != NULL && cut_was_read(cut) && !stream->snapshot.is_held)
		store_hold(stream->holds, &stream->snapshot);
	return true;
}

/* Estimates the statement's size in the client's request. */
static size_t logged_bytes(const struct query_statement *s)
{
	size_t bytes = READ_LOG_BYTES + s->sql_len;

	for (const struct query_param *p = s->params; p < s->params + s->param_count; p++)
		bytes += 2 + (query_value_has_bytes(&p->value) ? p->value.data.len : 0);
	return bytes;
}

/* A transaction that cannot remember a read cannot write afterwards. Nothing can verify the rows that a cursor has
 * returned before an error. */
static void remember_read(struct stream_call *c, const struct query_error *error)
{
	struct txn_log_mark *log = &c->h->run.stream->log.end;
	const size_t bytes = logged_bytes(c->request->statements);
	uint64_t hash = c->step.results.hash;
	struct stream_txn *t = c->t;

	if (error->code != QUERY_OK) {
		log->has_gap |= c->step.results.row_count > 0 && pipeline_is_cursor(&c->h->pipeline);
		if (!cut_error_is_result(error))
			return;
		hash = group_txn_hash_error(error);
	}
	if (log->bytes + bytes > TXN_LOG_BYTES_MAX || !ARRAY_RESERVE(t->reads, t->read_capacity, t->read_count + 1)) {
		log->has_gap = true;
		return;
	}
	log->bytes += bytes;
	c->request->stream_activity = NULL; /* The read outlives its HTTP request. */
	t->reads[t->read_count++] =
	    (struct stream_read){c->request, c->h->run.at.state.conn.counters, error->code, hash};
	c->request = NULL;
}

static void on_read(struct slow_fill *fill)
{
	struct stream_call *c = CONTAINER_OF(fill, struct stream_call, fill);
	const struct query_error *error = &c->fill.error;

	log_set_request_id(c->h->req->query->trace_id);
	if (c->t != NULL && c->h->run.at.state.kind != KIND_SNAPSHOT && !pragma_ignores_data(c->request->statements))
		remember_read(c, error);
	if (error->code == QUERY_OK)
		end_results(c, true, &c->fill.error);
	finish(c, error->code != QUERY_OK ? error : NULL, error->code == QUERY_CONFLICT);
}

static void on_read_briefly(struct http_task *task)
{
	on_read(&CONTAINER_OF(task, struct stream_call, task)->fill);
}

/* A short read at the transaction's cut needs no other thread if this partition has its rows. The call goes on from the
 * worker's loop, because the reads of a long batch would nest without bound. */
static bool read_on_worker(struct stream_call *c)
{
	const struct stream_run *run = &c->h->run;
	struct front_worker *w = c->h->req->worker;
	bool has_read;

	if (cut_of(c) == NULL || w->stopping || run->answer.out.len > WORKER_ANSWER_BYTES_MAX)
		return false;
	counters_set(&w->conn->counters, &run->at.state.conn.counters);
	has_read = cut_read_briefly(cut_of(c), w->conn, c->request, &run->options.limits, &c->response);
	counters_set(&w->conn->counters, &(struct counter_values){0});
	if (!has_read)
		return false;
	c->t->cut = cut_of(c);
	c->new_cut = NULL;
	if (!run->stream->snapshot.is_held)
		store_hold(run->stream->holds, &run->stream->snapshot);
	take_piece(c, &c->response);
	c->task.run = on_read_briefly;
	http_worker_post(w->worker, &c->task);
	return true;
}

static void run_read(struct stream_call *c)
{
	struct hrana *h = c->h;
	struct front_worker *w = h->req->worker;

	if (read_on_worker(c))
		return;
	if (!hrana_open_reply(h)) {
		fail(c, QUERY_INTERNAL, "out of memory");
		return;
	}
	c->fill = (struct slow_fill){.request = h->req->query,
				     .read = read_on_thread,
				     .must_stay = true,
				     .may_be_shed = hrana_may_be_shed(h),
				     .stream = h->reply,
				     .deadline_ms = h->req->deadline_ms,
				     .worker = w->worker,
				     .done = on_read};
	if (h->timing == TIMING_READ_WHOLE)
		h->timing = TIMING_SLOW_WHOLE;
	if (!slow_step_submit(w, w->frontend->federated_pool, &c->fill))
		finish(c, &c->fill.error, true);
}

static void on_clocks(void *arg)
{
	struct stream_call *c = arg;

	front_request_speaks(c->h->req);
	if (c->h->req->worker->stopping)
		fail(c, QUERY_STREAM_EXPIRED, HRANA_MASTER_CHANGED);
	else
		run_read(c);
}

static void start_read(struct stream_call *c)
{
	const struct front_request *req = c->h->req;
	const struct cut_beginning beginning = {req->worker, c->request, req->deadline_ms, on_clocks, c};

	c->step.results.is_ordered = results_are_ordered(c->request->statements);
	step_results_prepare(&c->step.results); /* while this thread has the call */
	if (c->t != NULL && c->t->cut == NULL)
		c->new_cut = cut_create(req->worker->frontend, CUT_ON_MASTER);
	if (c->new_cut == NULL || !cut_begin(c->new_cut, &beginning))
		run_read(c);
}

/* ---- in a group_txn */

static void conflict(struct stream_call *c, const struct query_statement *changed)
{
	struct query_error error;

	front_count(&c->h->req->worker->counts.conflicts);
	stream_run_explain_conflict(&c->h->run, changed, &error);
	finish(c, &error, true);
}

static void on_outdated(struct stream_call *c, const struct stream_read *read)
{
	lock_guess_fail(c->h->run.stream->guesses, &c->t->guess.reads, (size_t)(read - c->t->reads));
	conflict(c, read->request->statements);
}

static void execute_next(struct stream_call *c);

static void on_repeated_read_failed(struct stream_call *c)
{
	const struct stream_read *read = &c->t->reads[c->t->verified_count++];

	if (read->code != QUERY_OK && group_txn_hash_error(&c->call.error) == read->hash)
		execute_next(c);
	else
		on_outdated(c, read);
}

/* Whether a partition has lost the row locks, and the client's receipts may get them back. */
static bool needs_lock_replay(const struct stream_call *c)
{
	const bool has_tried_receipt = c->replay.count > 0 && c->replay.statements->had_locks;

	return c->call.error.reason == QUERY_REASON_LOCK_LOST && !c->call.error.outcome_unknown && c->t != NULL &&
	       group_txn_has_receipts(c->t->txn) && !has_tried_receipt;
}

/* The first write has not got its locks, so the transaction goes on with its snapshot. */
static void return_to_cut(struct stream_call *c)
{
	struct stream *stream = c->h->run.stream;
	struct stream_txn *t = c->t;

	group_txn_abort(t->txn, c->call.worker);
	t->txn = NULL;
	t->cut = c->left_cut;
	c->left_cut = NULL;
	t->verified_count = t->logged_depth = 0;
	t->guess.is_over = true;
	memset(t->switched, 0, sizeof(t->switched));
	stream->has_used_partitions = false;
	store_hold(stream->holds, &stream->snapshot);
	finish(c, &c->call.error, false);
}

static void on_operation(struct http_task *task)
{
	struct stream_call *c = CONTAINER_OF(task, struct stream_call, task);
	struct query_error *error = &c->call.error;
	bool verifies = c->t != NULL && c->t->verified_count < c->t->read_count;
	bool commits = c->call.commits || (c->kind == STREAM_COMMIT && c->h->pipeline.baton != NULL);

	log_set_request_id(c->h->req->query->trace_id);
	if (c->call.end == GROUP_DONE) {
		c->then(c);
	} else if (c->call.end == GROUP_STATEMENT_FAILED && error->reason == QUERY_REASON_ROW_LOCKED &&
		   c->left_cut != NULL) {
		return_to_cut(c);
	} else if (c->call.end == GROUP_STATEMENT_FAILED && verifies) {
		on_repeated_read_failed(c);
	} else if (c->call.end == GROUP_CONFLICT) {
		conflict(c, group_txn_changed(c->t != NULL ? c->t->txn : c->own));
	} else if (c->call.end == GROUP_NOT_MASTER && !error->outcome_unknown) {
		fail(c, QUERY_STREAM_EXPIRED, HRANA_MASTER_CHANGED);
	} else if (needs_lock_replay(c)) {
		error->code = QUERY_STREAM_EXPIRED;
		finish(c, error, true);
	} else if (commits && error->outcome_unknown) { /* No later statement may say that it was undone. */
		struct hrana *h = c->h;

		h->run.error = *error;
		free_call(c);
		hrana_fail_with(h, &h->run.error);
	} else if (c->kind == STREAM_COMMIT && error->code == QUERY_CONSTRAINT && !error->outcome_unknown) {
		finish(c, error, !group_txn_reopen(c->t->txn)); /* A deferred foreign key is violated. */
	} else {
		finish(c, error, c->call.end != GROUP_STATEMENT_FAILED);
	}
}

/* Operations that end at once would nest without bound, so their calls go on from the worker's loop. */
static void on_operation_done(struct group_call *call)
{
	struct stream_call *c = CONTAINER_OF(call, struct stream_call, call);

	c->task.run = on_operation;
	if (call->worker->stopping || call->has_waited)
		on_operation(&c->task);
	else
		http_worker_post(call->worker->worker, &c->task);
}

/* A read of the cut, as the group_txn has repeated it. */
struct repeated_read {
	const struct stream_read *first;
	uint64_t hash;
	struct response_size size;
};

static bool take_repeated(void *arg, const struct step_result *result)
{
	struct repeated_read *repeated = arg;

	if (repeated->first->code == QUERY_OK)
		repeated->hash = results_hash(result, results_are_ordered(repeated->first->request->statements));
	else
		repeated->size.rows = results_count_rows(result);
	return true;
}

/* Only a read at a cut has these limits. They count the bytes of JSON. */
static bool exceeds_limits(struct stream_call *c, struct response_size size)
{
	const struct buf *list = &c->call.results;
	struct query_error error;

	buf_clear(&c->response);
	if (results_put_response(&c->response, list->data, list->len, NULL, 0, &error) != QUERY_OK)
		return false;
	size.bytes = c->response.len;
	return response_check_settings(&c->h->run.options.limits, UNIT_REQUEST, &size, &error) != QUERY_OK;
}

/* A read of the clock or of random numbers may have another result although no row has changed. */
static void on_verified(struct stream_call *c)
{
	const struct stream_read *read = &c->t->reads[c->t->verified_count++];
	struct repeated_read repeated = {.first = read};
	const struct buf *list = &c->call.results;

	if (results_each(list->data, list->len, take_repeated, &repeated, &c->call.error) != QUERY_OK)
		finish(c, &c->call.error, true);
	else if (read->code == QUERY_OK ? repeated.hash == read->hash || group_txn_adopt_cut(c->t->txn, c->left_cut)
					: read->code == QUERY_TOO_LARGE && exceeds_limits(c, repeated.size))
		execute_next(c);
	else
		on_outdated(c, read);
}

static void on_switched(struct stream_call *c)
{
	c->t->switched[c->which] ^= true;
	execute_next(c);
}

static void on_executed(struct stream_call *c)
{
	struct hrana *h = c->h;

	step_results_init(&c->step.results, &h->run, schema_of(c), c->batch.statement_count);
	batch_replay_format(&c->replay, &h->run);
	c->step.results.replay_values = c->replay.texts;
	step_results_feed_list(&c->step.results, c->call.results.data, c->call.results.len);
	if (!end_results(c, !c->call.results.failed, &h->run.error)) {
		h->run.error.outcome_unknown = c->call.commits;
		h->run.next = PLACE_FAILED;
	}
	step_results_fini(&c->step.results);
	h->run.at.state.conn.counters = *group_txn_counters(c->t->txn);
	for (size_t i = 0; i < c->batch.statement_count; i++)
		h->run.stream->log.end.bytes += statement_copy_size(&c->batch.statements[i]);
	h->has_written |= c->call.commits;
	if (c->call.commits && h->run.next != PLACE_FAILED) {
		stream_end_txn(h);
		run_pass_without_rows(&h->run);
	}
	free_call(c);
	hrana_go_on(h);
}

static void execute(struct stream_call *c, const struct query_request *request, const struct counter_values *counters,
		    void (*then)(struct stream_call *c))
{
	assert(c->t->cut == NULL); /* A read at the cut would miss the transaction's writes. */
	c->then = then;
	*group_txn_counters(c->t->txn) = *counters;
	group_txn_execute(c->t->txn, &c->call, request);
}

static void send_switch(struct stream_call *c, const struct conn_state *state)
{
	query_request_free(c->pragma);
	if ((c->pragma = as_query_switch_request(c->which, state->switched[c->which])) == NULL) {
		fail(c, QUERY_INTERNAL, "out of memory");
		return;
	}
	set_client(c, c->pragma);
	execute(c, c->pragma, &state->counters, on_switched);
}

/* A partition turns foreign keys on inside a savepoint only if it has turned them off there. */
static bool log_savepoints(struct stream_txn *t, const struct conn_state *state)
{
	assert(t->logged_depth <= t->depth);
	if (t->depth == 1 && t->levels->is_begin &&
	    state->switched[SWITCH_FOREIGN_KEYS] == t->before.switched[SWITCH_FOREIGN_KEYS])
		return true;
	while (t->logged_depth < t->depth && group_txn_savepoint(t->txn, "SAVEPOINT", t->logged_depth))
		t->logged_depth++;
	return t->logged_depth == t->depth;
}

static void execute_batch(struct stream_call *c)
{
	struct stream_run *run = &c->h->run;
	const struct query_statement first = run_statement(run);
	const struct statement_text text = run_text_of(run, &first);
	const bool locks = row_locks_are_wanted(run, &text);

	assert(c->t->verified_count == c->t->read_count); /* No write may depend on an unverified read. */
	c->batch.reports_positions = true;
	set_client(c, &c->batch);
	if (!as_query_copy_batch(run, locks ? 1 : group_txn_batch_max(c->t->txn), &c->batch, &c->call.commits) ||
	    !batch_replay_read(&c->replay, run, c->batch.statement_count)) {
		fail(c, QUERY_INTERNAL, "out of memory");
		return;
	}
	c->call.wants_advisory_lock = locks && !text.locks;
	c->call.commits &= !locks;
	c->call.replay = c->replay.count > 0 ? &c->replay : NULL;
	c->call.commits &= run->options.key == NULL; /* The record needs the results first. */
	execute(c, &c->batch, &run->at.state.conn.counters, on_executed);
}

/* The statement follows the reads of the cut, and the savepoints and PRAGMAs that the stream has executed by itself. */
static void execute_next(struct stream_call *c)
{
	const struct conn_state *state = &c->h->run.at.state.conn;
	struct stream_txn *t = c->t;

	if (t->verified_count < t->read_count) {
		execute(c, t->reads[t->verified_count].request, &t->reads[t->verified_count].counters, on_verified);
		return;
	}
	if (!log_savepoints(t, state)) {
		fail(c, QUERY_INTERNAL, "out of memory");
		return;
	}
	for (c->which = 0; c->which < SWITCH_COUNT; c->which++) {
		if (t->switched[c->which] != state->switched[c->which]) {
			send_switch(c, state);
			return;
		}
	}
	execute_batch(c);
}

static void on_written(struct stream_call *c)
{
	const bool is_list = result_list_is_wanted(c->request);
	struct buf *response = is_list ? &c->call.results : &c->response;

	if (is_list) {
		step_results_feed_list(&c->step.results, response->data, response->len);
	} else {
		buf_puts(response, "}");
		step_results_feed_json(&c->step.results, response->data, response->len);
	}
	c->h->has_written = true;
	finish(c, end_results(c, !response->failed, &c->call.error) ? NULL : &c->call.error, false);
}

static void on_control(struct stream_call *c)
{
	c->h->has_written |= c->kind == STREAM_COMMIT;
	finish(c, NULL, c->kind != STREAM_LOCK_ALL);
}

/* Another stream may have committed under the same key meanwhile. */
static void on_keyed_commit(struct stream_call *c)
{
	struct stream_run *run = &c->h->run;

	if (!keyed_run_take_receipt(run, &c->receipt.found)) {
		run->error.outcome_unknown = true;
		finish(c, &run->error, true);
		return;
	}
	run->at.has_committed = true;
	on_control(c);
}

/* The transaction begins again as a request to /query, which returns the other copy's results. If that request fails
 * again, the record belongs to other statements. */
static void yield_to_copy(struct stream_call *c)
{
	struct stream_run *run = &c->h->run;
	struct query_error error;

	if (run->has_met_copy) {
		receipts_refuse_reused_key(&error);
		finish(c, &error, true);
		return;
	}
	run->has_met_copy = true;
	run->splits_transactions = false;
	run->repeat = REPEAT_NONE;
	fail(c, QUERY_CONFLICT, "another request has committed with this idempotency key");
}

static void fence_next(struct stream_call *c);

static void on_fenced(void *arg, unsigned partition, struct step_reply *reply)
{
	struct stream_call *c = arg;
	const bool has_failed = reply->status == STEP_STATUS_FAILED;
	const bool has_record = step_answers(reply, RECEIPTS_COMMITTED);
	struct query_error error = reply->error;

	front_request_speaks(c->h->req);
	step_reply_fini(reply);
	partition_set_remove(&c->unfenced, partition);
	if (has_failed) {
		error.outcome_unknown = true; /* The partition may have a record. */
		finish(c, &error, true);
	} else if (has_record) {
		yield_to_copy(c);
	} else {
		fence_next(c);
	}
}

/* Another copy of a transaction that was split may run as a request to /query, and its decider would not see this one's
 * record. So the key is revoked there before the commit. That copy then fails, and is split too. */
static void fence_next(struct stream_call *c)
{
	struct step step = {.kind = STEP_KIND_RESOLVE, .request_id = c->receipt.request.request_id};
	const struct step_sending sending = {.worker = c->call.worker,
					     .catalog = group_txn_catalog(c->t->txn),
					     .partition = partition_set_next(c->unfenced, 0),
					     .step = &step,
					     .deadline_ms = c->call.deadline_ms,
					     .trace_id = c->h->req->query->trace_id,
					     .done = on_fenced,
					     .arg = c};
	struct query_error error;

	memcpy(step.fingerprint, receipts_revoked_fingerprint, sizeof(step.fingerprint));
	if (sending.partition == 0)
		group_txn_commit(c->t->txn, &c->call, 0, &c->receipt);
	else if (step_send(&sending, &error) != QUERY_OK)
		finish(c, &error, true);
}

static bool has_skipped_step(const struct stream_run *run)
{
	for (size_t i = run->begun.step; i < run->at.step; i++)
		if (run->pipeline->steps[i].outcome == STEP_SKIPPED)
			return true;
	return false;
}

static void commit_with_key(struct stream_call *c)
{
	const struct stream_run *run = &c->h->run;
	struct query_error error;
	enum query_code code;

	c->receipt.request =
	    (struct query_request){.request_id = run->options.key->id, .fingerprint = run->options.key->fingerprint};
	c->receipt.bucket = run->options.key->bucket;
	c->then = on_keyed_commit;
	if (run->at.has_committed || run->receipt.len > 0)
		code = receipts_refuse_reused_key(&error);
	else
		code = commit_record_encode(&c->receipt.record, run, RECORD_BEFORE_COMMIT, &error);
	if (run->splits_transactions && run->has_begun)
		c->unfenced = group_txn_other_deciders(c->t->txn, &c->receipt, !has_skipped_step(run));
	if (code != QUERY_OK)
		finish(c, &error, true);
	else
		fence_next(c);
}

static void start_operation(struct stream_call *c)
{
	struct hrana *h = c->h;
	struct stream *stream = h->run.stream;
	struct group_txn **txn = c->t != NULL ? &c->t->txn : &c->own;

	c->call = (struct group_call){.worker = h->req->worker,
				      .deadline_ms = h->req->deadline_ms,
				      .cancelled = h->req->query->cancelled,
				      .activity = h->req->query->activity,
				      .done = on_operation_done};
	if (h->run.at.state.busy_code != 0)
		c->call.busy_timeout_ms = MAX(stream_run_busy_timeout_ms(&h->run), 1);
	/* On a file, BEGIN IMMEDIATE would have failed, so the rest of a whole transaction must not commit. */
	c->call.outlasts_wait =
	    !stream_traits(&h->run.at.state)->takes_claims && !(h->run.has_begun && h->run.at.step < h->run.last_end);
	c->then = c->kind == STREAM_WRITE ? on_written : on_control;
	h->timing = TIMING_WRITE_WHOLE;
	if (c->t != NULL) {
		stream->has_used_partitions = true;
		c->left_cut = c->t->cut;
		c->t->cut = NULL;
		store_release(stream->holds, &stream->snapshot);
	}
	if (c->t != NULL && *txn == NULL)
		*txn = stream_take_guessed_locks(h);
	if (*txn == NULL && (*txn = group_txn_create(h->req->worker->frontend, h->run.options.role, NULL)) != NULL &&
	    c->t != NULL)
		group_txn_set_interactive(*txn, stream_traits(&h->run.at.state)->takes_claims &&
						    h->run.repeat == REPEAT_NONE);
	if (c->t != NULL)
		stream_note_use(h);
	if (stream->log.end.has_gap) {
		conflict(c, NULL);
	} else if (*txn == NULL) {
		fail(c, QUERY_INTERNAL, "out of memory");
	} else if (c->kind == STREAM_EXECUTE) {
		execute_next(c);
	} else if (c->kind == STREAM_WRITE) {
		*group_txn_counters(*txn) = h->run.at.state.conn.counters;
		group_txn_write(*txn, &c->call, c->request, &c->response);
	} else if (c->kind == STREAM_ROLLBACK) {
		group_txn_rollback(*txn, &c->call);
	} else if (c->kind == STREAM_LOCK_ALL) {
		group_txn_lock_all(*txn, &c->call);
	} else if (h->run.options.key != NULL) {
		commit_with_key(c);
	} else {
		group_txn_commit(*txn, &c->call, 0, NULL);
	}
}

static void start_request(struct stream_call *c)
{
	const struct front_request *req = c->h->req;
	const uint64_t timeout_ms = req->deadline_ms - req->started_us / 1000;
	struct query_error error;

	if (as_query_request(&c->step, &c->request, timeout_ms, &(struct query_request_limits){0}, &error) !=
	    QUERY_OK) {
		finish(c, &error, false);
		return;
	}
	set_client(c, c->request);
	if (c->kind == STREAM_READ)
		start_read(c);
	else
		start_operation(c);
}

void stream_call(struct hrana *h, enum stream_call_kind kind)
{
	struct stream_call *c = malloc(sizeof(*c));

	if (c == NULL) {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
		return;
	}
	*c = (struct stream_call){.h = h, .t = h->stream->in_group, .kind = kind};
	if (kind != STREAM_EXECUTE)
		as_query_begin(&c->step, &h->run, h->req->worker->conn);
	if (kind == STREAM_READ || kind == STREAM_WRITE)
		start_request(c);
	else
		start_operation(c);
}
