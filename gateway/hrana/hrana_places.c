/* hrana_places.c - see hrana.h: takes a run to the thread and the connection of its next segment, and back. */
#include "gateway/hrana/hrana.h"
#include "gateway/remote_names.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/api/only_reads.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/transaction/guessed_lock.h"
#include "engine/transaction/turn.h"
#include "federation/reads/reads.h"
#include "gateway/hrana/lost_locks.h"

/* The statements of a transaction have each had a time limit, so their replay gets this multiple of their CPU time in
 * addition to that of its request. */
#define REPLAY_TIME_FACTOR 10

/* A segment on another thread. */
struct trip {
	struct hrana *hrana;
	struct http_task task;
	union {
		struct write_job job;
		struct slow_fill fill;
	};
	const struct query_sink *sink; /* the slow-query thread's */
};

/* NULL: the request has failed. */
static struct trip *trip_create(struct hrana *h)
{
	struct trip *t = calloc(1, sizeof(*t));

	if (t == NULL) {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
		return NULL;
	}
	t->hrana = h;
	return t;
}

/* ---- claims */

static void go_to_writer(struct hrana *h);

/* The run has waited for the write lock in vain. */
static void go_on_without_lock(struct hrana *h)
{
	if (h->run.next == PLACE_GUESS)
		guessed_lock_refuse(&h->run);
	else
		stream_run_lock_out(&h->run, h->req->worker->conn);
	h->req->deadline_ms = h->run.options.limits.deadline_ms;
	hrana_go_on(h);
}

static void on_claims(struct front_request *req, const struct query_error *error)
{
	struct hrana *h = req->hrana;

	if (error != NULL && error->code == QUERY_NO_MASTER) {
		hrana_fail(h, QUERY_STREAM_EXPIRED, HRANA_MASTER_CHANGED);
	} else if (error != NULL && h->run.next != PLACE_CLAIMS) {
		go_on_without_lock(h);
	} else if (error != NULL) {
		hrana_fail_with(h, error);
	} else if (h->run.next == PLACE_CLAIMS) {
		stream_run_end_wait(&h->run);
		hrana_go_on(h);
	} else {
		go_to_writer(h);
	}
}

/* A read keeps half of its time. */
static uint64_t guess_deadline_ms(const struct hrana *h)
{
	return (h->req->started_us / 1000 + h->run.options.limits.deadline_ms) / 2;
}

static void go_to_claims(struct hrana *h)
{
	if (h->run.next == PLACE_GUESS)
		h->req->deadline_ms = MIN(guess_deadline_ms(h), clock_mono_ms() + LOCK_GUESS_MS);
	wait_for_claims(h->req, &h->stream->stream.claimant, on_claims);
}

/* ---- the writer */

static void on_written(struct http_task *task)
{
	struct trip *t = CONTAINER_OF(task, struct trip, task);
	struct hrana *h = t->hrana;
	const struct write_job *job = &t->job;
	/* Otherwise its transaction may still be open. */
	bool is_committed = job->outcome == WRITE_DONE && job->lsn != 0 && h->run.at.state.txn != TXN_PRIVATE;

	log_set_request_id(job->trace_id);
	if (job->is_guess && job->outcome == WRITE_DONE) {
		guessed_lock_grant(&h->run, job->lsn);
		hrana_go_on(h);
	} else if (job->is_guess || job->is_blocked) {
		go_on_without_lock(h);
	} else if (job->outcome == WRITE_MOVED) {
		hrana_fail(h, QUERY_STREAM_EXPIRED, HRANA_MASTER_CHANGED);
	} else if (is_committed && write_outlasted_lease(h->req)) {
		hrana_fail_with(h, &(struct query_error){
				       .code = QUERY_NO_QUORUM, .outcome_unknown = true, .message = WRITE_LEASE_LOST});
	} else if (job->outcome == WRITE_DONE || job->error.code == QUERY_CONSTRAINT) { /* see stream_run_write() */
		/* A segment that only finds out that its first statement belongs elsewhere has written nothing. */
		h->has_written |=
		    is_committed && (h->run.at.step != h->run.start.step || h->run.at.offset != h->run.start.offset);
		hrana_go_on(h);
	} else {
		hrana_fail_with(h, &job->error);
	}
	free(t);
}

/* Those who wait for the transaction's claims need not also wait for its worker. */
static void on_job_done(struct write_job *job)
{
	struct trip *t = CONTAINER_OF(job, struct trip, job);
	const struct stream_run *run = &t->hrana->run;

	if (job->outcome == WRITE_DONE && run->next == PLACE_DONE && run->at.state.txn == TXN_NONE && !run->is_repeated)
		claimant_release(&run->stream->claimant);
	t->task.run = on_written;
	http_worker_post(t->hrana->req->worker->worker, &t->task);
}

/* claimant is NULL unless the job must claim its writes. */
static void submit(struct hrana *h, struct claimant *claimant)
{
	const struct role_functions *role = &frontend_get_options(h->req->worker->frontend)->role;
	struct trip *t = trip_create(h);
	struct errmsg em = {0};
	bool is_locked_out;
	enum db_err err;

	if (t == NULL)
		return;
	t->job.request = h->req->query;
	t->job.stream = &h->run;
	t->job.claimant = claimant;
	t->job.blocks_others = claimant_blocks_others(&h->stream->stream.claimant);
	t->job.lock_holder = h->run.next != PLACE_BATCH ? h->stream->stream.number : 0;
	t->job.is_guess = h->run.next == PLACE_GUESS;
	t->job.is_of_stream = true;
	t->job.busy_timeout_ms = stream_run_busy_timeout_ms(&h->run);
	t->job.has_lock = h->stream->stream.state.txn == TXN_LOCK;
	t->job.trace_id = h->req->query->trace_id;
	h->run.options.limits.deadline_ms += REPLAY_TIME_FACTOR * stream_run_replay_us(&h->run) / 1000;
	h->req->deadline_ms = h->run.options.limits.deadline_ms;
	t->job.deadline_ms = t->job.is_guess ? guess_deadline_ms(h) : h->req->deadline_ms;
	t->job.done = on_job_done;
	h->req->query->activity->is_continuation =
	    h->has_written || claimant_is_transaction(&h->stream->stream.claimant);
	if (!t->job.is_guess)
		h->timing = TIMING_WRITE_WHOLE;
	turn_announce(&h->run);
	err = role->submit(role->roles, &t->job, &em);
	if (err == DB_OK)
		return;
	is_locked_out = t->job.is_guess || t->job.is_blocked;
	free(t);
	if (is_locked_out)
		go_on_without_lock(h);
	else if (err == DB_BUSY)
		hrana_fail(h, QUERY_OVERLOADED, "too many writes are waiting; try again later");
	else if (err == DB_FULL && !pipeline_only_ends(&h->pipeline))
		hrana_fail(h, QUERY_INTERNAL, em.text);
	else
		hrana_fail(h, QUERY_STREAM_EXPIRED, HRANA_MASTER_CHANGED);
}

static bool has_ddl(const struct pipeline *p)
{
	for (const struct pipeline_step *step = p->steps; step < p->steps + p->step_count; step++)
		if (step_executes(step) && sql_may_change_schema(step->text.kind))
			return true;
	return false;
}

static void go_to_writer(struct hrana *h)
{
	struct stream *s = &h->stream->stream;
	const uint64_t label = activity_id(h->req->query->activity);

	if (h->run.next == PLACE_BATCH)
		hrana_key_select(h);
	if (s->state.txn == TXN_LOCK)
		claimant_note_activity(&s->claimant);
	s->claimant.runs_ddl = h->run.next == PLACE_LOCK && has_ddl(&h->pipeline);
	/* DDL waits for all open transactions. If it waited after its replay, it would need a second one. */
	if (h->run.next == PLACE_BATCH && s->log.has_left_lock && !claimant_claim_write_lock(&s->claimant, label))
		go_to_claims(h);
	else if (h->run.next == PLACE_BATCH)
		submit(h, claimant_begin_write(&s->claimant, label) ? &s->claimant : NULL);
	else if (s->state.txn == TXN_LOCK || claimant_claim_write_lock(&s->claimant, label))
		submit(h, NULL);
	else
		go_to_claims(h);
}

/* ---- a slow-query thread */

static bool send_piece(void *arg, struct buf *out)
{
	struct trip *t = arg;

	return hrana_prepare_piece(t->hrana) && t->sink->flush(t->sink->arg, out);
}

static bool read_on_thread(struct slow_fill *fill, struct query_conn *c, const struct query_sink *sink)
{
	struct trip *t = CONTAINER_OF(fill, struct trip, fill);
	struct stream_run *run = &t->hrana->run;
	const struct query_sink with_baton = {send_piece, t, hrana_piece_bytes(t->hrana, sink->chunk_bytes)};

	if (run->next == PLACE_SLOW_PRIVATE) {
		stream_run_private(run, c, http_stream_gone(fill->stream));
		return run->next != PLACE_SLOW_PRIVATE;
	}
	t->sink = sink;
	stream_run_read(run, c, &with_baton, http_stream_gone(fill->stream));
	return run->next != PLACE_SLOW_READER;
}

static void on_read(struct slow_fill *fill)
{
	struct trip *t = CONTAINER_OF(fill, struct trip, fill);
	struct hrana *h = t->hrana;

	log_set_request_id(h->req->query->trace_id);
	/* Programs drop a cursor when they have seen enough of it, and go on with its baton. */
	if (pipeline_is_cursor(&h->pipeline) && h->has_sent && atomic_load(http_stream_gone(h->reply)))
		stream_run_end_early(&h->run);
	if (t->fill.error.code == QUERY_OK)
		hrana_go_on(h);
	else
		hrana_fail_with(h, &t->fill.error);
	free(t);
}

static void go_to_slow_reader(struct hrana *h)
{
	struct front_worker *w = h->req->worker;
	struct trip *t = trip_create(h);

	if (t == NULL)
		return;
	if (h->timing == TIMING_READ_WHOLE)
		h->timing = TIMING_SLOW_WHOLE;
	if (hrana_open_reply(h)) {
		t->fill = (struct slow_fill){.request = h->req->query,
					     .read = read_on_thread,
					     .may_be_shed = hrana_may_be_shed(h),
					     .stream = h->reply,
					     .deadline_ms = h->req->deadline_ms,
					     .worker = w->worker,
					     .done = on_read};
		if (slow_step_submit(w, w->frontend->slow_pool, &t->fill))
			return;
		hrana_fail_with(h, &t->fill.error);
	} else {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
	}
	free(t);
}

/* ---- other clusters */

bool hrana_admits_names(struct stream_run *run, const struct query_statement *statement)
{
	return remote_names_check_new(CONTAINER_OF(run, struct hrana, run)->req, statement, &run->error) == QUERY_OK;
}

struct remote_reads *hrana_create_reads(struct stream_run *run, const struct query_statement *statement,
					struct query_conn *c, struct remote_reads_options options)
{
	const struct front_request *req = CONTAINER_OF(run, struct hrana, run)->req;
	struct query_statement only = *statement;
	struct query_request request = {QUERY_REQUEST_DEFAULTS, .role = run->options.role, .statements = &only,
					.statement_count = 1, .counters = run->at.state.conn.counters};

	memcpy(request.trace_id, req->query->trace_id, sizeof(request.trace_id));
	return remote_reads_of_statement(&req->worker->frontend->federation, &request, c, options, &run->error);
}

/* The statement itself reports an error of the other cluster. */
static void on_fetched(struct slow_fill *fill)
{
	struct trip *t = CONTAINER_OF(fill, struct trip, fill);
	struct hrana *h = t->hrana;

	log_set_request_id(h->req->query->trace_id);
	h->run.next = PLACE_READER;
	if (fill->error.code == QUERY_OK)
		hrana_go_on(h);
	else
		hrana_fail_with(h, &fill->error);
	free(t);
}

static void go_to_fetch(struct hrana *h)
{
	struct front_worker *w = h->req->worker;
	struct trip *t = trip_create(h);

	if (t == NULL)
		return;
	t->fill = (struct slow_fill){.reads = h->run.fetching,
				     .request = h->req->query,
				     .deadline_ms = h->req->deadline_ms,
				     .worker = w->worker,
				     .done = on_fetched};
	if (!slow_step_submit(w, w->frontend->federated_pool, &t->fill))
		on_fetched(&t->fill);
}

/* ---- the worker */

static void end_segment(struct hrana *h)
{
	const struct role_functions *role = &frontend_get_options(h->req->worker->frontend)->role;

	if (h->run.met_conflict)
		front_count(&h->req->worker->counts.conflicts);
	h->run.met_conflict = false;
	h->has_written |= h->run.is_repeated;
	turn_announce(&h->run);
	stream_run_go_on(&h->run);
	if (guessed_lock_update(h->run.stream))
		role->abandon_lock(role->roles, h->run.stream->number);
}

/* For a run whose next segment is the writer's. Without extensions, a read comes there only for its locks. */
static bool may_commit_next(const struct hrana *h)
{
	return h->req->worker->conn->options.extensions != NULL && h->run.next != PLACE_GUESS &&
	       (h->run.next == PLACE_BATCH || pipeline_ends_transaction(&h->pipeline));
}

void hrana_go_on(struct hrana *h)
{
	const struct frontend *f = h->req->worker->frontend;
	struct stream_run *run = &h->run;

	for (end_segment(h); run->next == PLACE_READER || run->next == PLACE_PRIVATE || run->next == PLACE_GROUP;
	     end_segment(h)) {
		if (run->next == PLACE_READER)
			stream_run_read(run, h->req->worker->conn, NULL, NULL);
		else if (run->next == PLACE_PRIVATE)
			stream_run_private(run, h->req->worker->conn, NULL);
		else if (!hrana_run_in_group(h))
			return;
	}
	lost_locks_record(f->claims, &f->options.role);
	if (activity_is_cancelled(run->options.activity) && run->next != PLACE_FAILED &&
	    (run->next != PLACE_DONE || stream_has_transaction(&run->at.state)))
		hrana_fail(h, QUERY_CANCELLED, ACTIVITY_CANCELLED);
	else if (run->next == PLACE_DONE)
		hrana_finish(h);
	else if (run->next == PLACE_FAILED)
		hrana_fail_with(h, &run->error);
	else if (run->next == PLACE_SLOW_READER || run->next == PLACE_SLOW_PRIVATE)
		go_to_slow_reader(h);
	else if (run->next == PLACE_CLAIMS)
		go_to_claims(h);
	else if (run->next == PLACE_FETCH)
		go_to_fetch(h);
	else if (run->next == PLACE_QUERY)
		hrana_ask_query(h);
	else if (front_request_must_only_read(h->req) && may_commit_next(h))
		hrana_fail(h, QUERY_CONFLICT, ONLY_READS_REFUSAL);
	else
		go_to_writer(h);
}
