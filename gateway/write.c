/*
 * write.c - writes on the master: handed to the writer, answered when they are committed.
 *
 * A write comes back undone when this node is no longer the master: it is dispatched again, to the new one. With a
 * request_id it does so also when it may have been done already (in_doubt): the new master does it, or knows that it is
 * done.
 */
#include <stdlib.h>

#include "common/api/admin_sql.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/feed/sink_table.h"
#include "engine/query/result_list.h"
#include "engine/transaction/turn.h"
#include "federation/reads/reads.h"
#include "gateway/hrana/hrana.h"

struct write {
	struct write_job job;
	struct front_request *req;
	struct http_task task;
	struct buf sql;    /* job.trusted_sql, for REMOVE SINK */
	char *sink;        /* its name */
};

static void write_free(struct write *w)
{
	buf_fini(&w->sql);
	free(w->sink);
	buf_fini(&w->job.answer);
	free(w);
}

static void end_json(const struct front_request *req, struct write *w)
{
	struct buf *body = &w->job.answer;

	if (w->sink != NULL)
		buf_puts(body, "{\"status\":\"ok\",\"rows_affected\":0,\"last_insert_id\":0");
	if (w->job.alone && w->job.feed == FEED_SWITCH_NONE && req->plan != NULL &&
	    catalog_has_others(req->plan->catalog))
		buf_printf(body, ",\"message\":\"only partition %u was vacuumed; repeat VACUUM at the others\"",
			   req->plan->catalog->self);
	partition_by_put_warning(req, body);
	answer_put_trailer_fields(body, w->job.lsn, frontend_get_options(req->worker->frontend)->node_id,
				  clock_mono_us() - req->started_us);
	if (req->reads != NULL)
		remote_reads_put_costs(req->reads, body);
	buf_puts(body, "}\n");
}

static void answer(struct front_request *req, struct write *w)
{
	const bool is_list = result_list_is_wanted(req->query);
	struct buf *body = &w->job.answer;

	if (req->load != NULL) {
		load_reply(req, &w->job.error);
		front_request_free(req);
		return;
	}
	if (req->kind == REQUEST_REVOKE) {
		revoke_reply(req, body);
		return;
	}
	if (!is_list)
		end_json(req, w);
	if (w->job.repeated_lsn != 0)
		req->query->activity->is_uncounted = true;
	http_reply(req->http, 200, is_list ? RESULT_LIST_TYPE : "application/json", body);
	timings_add(&req->worker->timings, TIMING_WRITE_PARSE, req->parsed_us - req->started_us);
	front_request_note(req, TIMING_WRITE_WHOLE);
	front_request_free(req);
}

bool write_outlasted_lease(const struct front_request *req)
{
	const struct frontend_options *options = frontend_get_options(req->worker->frontend);

	return options->config->durability == DURABILITY_ASYNC && req->lease_asked_us != 0 &&
	       options->role.is_cut_off(options->role.roles);
}

static void write_fetched(struct front_request *req, struct slow_fill *fill);

/* Back on the worker's thread with the writer's verdict. */
static void on_written(struct http_task *task)
{
	struct write *w = CONTAINER_OF(task, struct write, task);
	struct front_request *req = w->req;
	const char *outcome = w->job.error.code == QUERY_OK ? "ok" : w->job.error.message;

	front_request_speaks(req);
	if (w->job.feed != FEED_SWITCH_NONE && (w->job.outcome != WRITE_MOVED || w->job.error.code != QUERY_OK))
		http_request_audit_action(req->http, w->job.feed == FEED_SWITCH_ON ? "start feed" : "stop feed", "",
					  outcome);
	if (w->sink != NULL && w->job.outcome != WRITE_MOVED)
		http_request_audit_action(req->http, "remove sink", w->sink, outcome);
	claimant_release(&req->claimant);
	switch (w->job.outcome) {
	case WRITE_DONE:
		fence_note_write(req->worker->frontend, &w->job);
		if (write_outlasted_lease(req))
			front_request_fail_unknown(req, QUERY_NO_QUORUM, WRITE_LEASE_LOST);
		else
			answer(req, w);
		break;
	case WRITE_ERROR:
		if (w->job.error.reason == QUERY_REASON_REMOTE_MISS)
			slow_step(req, req->reads, write_fetched);
		else
			front_request_retry_or_fail(req, &w->job.error);
		break;
	case WRITE_MOVED:
		req->in_doubt = req->in_doubt || w->job.error.code != QUERY_OK;
		if (req->in_doubt && req->query->activity != NULL)
			req->query->activity->is_continuation = true;
		front_request_dispatch(req);
		break;
	}
	write_free(w);
}

static void on_job_done(struct write_job *job)
{
	struct write *w = CONTAINER_OF(job, struct write, job);

	http_worker_post(w->req->worker->worker, &w->task);
}

static struct write *write_create(struct front_request *req)
{
	struct write *w = malloc(sizeof(*w));

	if (w == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return NULL;
	}
	*w = (struct write){.req = req, .task.run = on_written};
	w->job.request =
	    req->plan != NULL && req->plan->with_ids.statements != NULL ? &req->plan->with_ids : req->query;
	w->job.trace_id = req->query->trace_id;
	w->job.deadline_ms = req->deadline_ms;
	w->job.done = on_job_done;
	w->job.is_of_stream = req->query->is_of_stream;
	if (w->job.is_of_stream)
		w->job.busy_timeout_ms = stream_run_busy_timeout_ms(&hrana_of_subrequest(req->http)->run);
	front_request_limit_wait(req, &w->job);
	return w;
}

static void on_claims(struct front_request *req, const struct query_error *error)
{
	if (error != NULL)
		claimant_release(&req->claimant);
	if (error == NULL)
		front_request_dispatch(req);
	else if (error->code == QUERY_NO_MASTER)
		park_request(req);
	else
		front_request_fail_with(req, error);
}

/* VACUUM and loads cannot be undone, so they claim everything first. False: the write must wait for that. */
static bool begin_claims(struct write *w)
{
	struct claimant *claimant = &w->req->claimant;
	const uint64_t label = activity_id(w->req->query->activity);

	if (w->job.feed != FEED_SWITCH_NONE || w->job.trusted_sql != NULL)
		return true;
	w->job.locker = claimant;
	if (w->job.alone)
		return claimant_claim_everything(claimant, label);
	w->job.claimant = claimant_begin_write(claimant, label) ? claimant : NULL;
	return true;
}

static void submit(struct write *w)
{
	struct front_request *req = w->req;
	const struct role_functions *role = &frontend_get_options(req->worker->frontend)->role;
	struct errmsg em = {0};
	enum db_err err;

	if (!begin_claims(w)) {
		write_free(w);
		wait_for_claims(req, &req->claimant, on_claims);
		return;
	}
	err = role->submit(role->roles, &w->job, &em);
	if (err == DB_OK) {
		front_count(&req->worker->counts.writes);
		return;
	}
	claimant_release(&req->claimant);
	if (w->job.is_blocked)
		front_request_fail_with(req, &stream_lock_out_error);
	else if (err == DB_BUSY)
		front_request_fail(req, QUERY_OVERLOADED, "too many writes are waiting; try again later");
	else if (err == DB_FULL)
		front_request_fail(req, QUERY_INTERNAL, em.text);
	else
		park_request(req);
	write_free(w);
}

/* Makes the job of REMOVE SINK. The sink's thread notices that the row is gone. */
static enum query_code prepare_sink_removal(struct write *w, struct query_error *error)
{
	struct errmsg em = {DB_NOMEM, "out of memory"};
	struct admin_statement statement;
	struct json *rows;
	bool exists;

	if (admin_sql_parse(w->req->query, &statement, error) != QUERY_OK)
		return error->code;
	sink_table_put_removal(&w->sql, statement.sink);
	buf_put_u8(&w->sql, '\0');
	w->sink = strdup(statement.sink);
	w->job.trusted_sql = (const char *)w->sql.data;
	w->job.is_patient = true;
	rows = w->sink != NULL && !w->sql.failed ? sink_table_read(w->req->worker->conn->db, NULL, &em) : NULL;
	if (rows == NULL)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	exists = sink_table_find(rows, w->sink) != NULL;
	json_free(rows);
	return exists ? QUERY_OK
		      : query_error_set(error, QUERY_NOT_FOUND, "no sink of this name has a stored position");
}

void write_here(struct front_request *req, bool alone)
{
	struct write *w = write_create(req);
	struct query_error error;

	if (w == NULL)
		return;
	if (req->kind == REQUEST_REMOVE_SINK && prepare_sink_removal(w, &error) != QUERY_OK) {
		write_free(w);
		front_request_fail_with(req, &error);
		return;
	}
	w->job.load = req->load;
	if (req->kind == REQUEST_START_FEED || req->kind == REQUEST_STOP_FEED)
		w->job.feed = req->kind == REQUEST_START_FEED ? FEED_SWITCH_ON : FEED_SWITCH_OFF;
	w->job.alone = alone || req->load != NULL || w->job.feed != FEED_SWITCH_NONE;
	submit(w);
}

static void write_fetched(struct front_request *req, struct slow_fill *fill)
{
	const struct query_error error = fill->error.code != QUERY_OK ? fill->error : req->reads->error;
	struct write *w;

	if (error.code != QUERY_OK) {
		front_request_fail_with(req, &error);
	} else if ((w = write_create(req)) != NULL) {
		w->job.request = &req->reads->request;
		submit(w);
	}
}

/* The writer answers such a request from its idempotency record, and never executes it. */
static bool was_committed(const struct front_request *req)
{
	const char *id = req->query->request_id;
	struct query_error ignored; /* The writer looks again. */
	bool found = false;
	uint64_t lsn;

	return id != NULL && query_find_write(req->worker->conn, id, &found, &lsn, &ignored) == QUERY_OK && found;
}

void fill_and_write(struct front_request *req)
{
	if (req->reads != NULL) /* The request has been planned again. */
		req->reads->ops->close(req->reads);
	req->reads = remote_reads_of_request(&req->worker->frontend->federation, req->federated);
	if (req->reads == NULL)
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
	else if (was_committed(req))
		write_here(req, false);
	else
		slow_step(req, req->reads, write_fetched);
}
