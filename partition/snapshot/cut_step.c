/*
 * cut_step.c - a master answers the steps `clock`, `cut` and `read` (kept_cuts.h).
 *
 * The first two wait on no thread, and briefly. A long `read` needs a slow-query thread but waits for nothing except
 * its router, whose own threads are in the federated pool. So nodes that ask each other cannot block each other's pools.
 */
#include <assert.h>
#include <stdlib.h>

#include "common/base/container.h"
#include "common/partition/cut_record.h"
#include "engine/query/functions/functions.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/typed_rows.h"
#include "engine/rows/grizzly_rows.h"
#include "gateway/destinations.h"
#include "partition/participant/steps.h"
#include "partition/router/kept_cuts.h"
#include "partition/router/send.h"
#include "partition/snapshot/brief_read.h"

/* ---- `read` */

struct cut_reader {
	struct slow_reader reader;
	struct frontend *frontend;
	struct cut_view view;
	struct partition_claim claim; /* has only the version of the router's catalog */
	uint64_t time_us;             /* of the step */
};

/* Opens a private connection on which the cut's prepared transactions are finished, in a transaction that stays open.
 * The caller frees *out also after an error. */
static enum query_code replay(struct query_conn **out, const struct cut_reader *r, const struct query_conn *like,
			      struct query_error *error)
{
	sqlite3 *db = NULL;
	struct errmsg em = {0};
	struct query_conn *c;
	enum query_code code;
	int rc;

	if (store_open_trial(frontend_get_options(r->frontend)->store, &db, &em) != DB_OK ||
	    query_conn_create(out, db, &like->options, &em) != DB_OK)
		return query_error_set(error, QUERY_INTERNAL, "%s", em.text);
	c = *out;
	c->guard.yields = NULL;
	store_read_at(c->db, &r->view.hold);
	rc = grizzly_rows_register(c->db);
	if (rc == SQLITE_OK)
		rc = conn_control(c, CONN_BEGIN);
	code = rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
	for (size_t i = 0; i < r->view.replay_count && code == QUERY_OK; i++)
		code = steps_replay(c, group_locks(c), r->view.replays[i], error);
	c->guard.yields = like->guard.yields;
	/* Otherwise a long LIKE pattern would roll the transaction back, and run the read again without it (pace.h). */
	if (code == QUERY_OK && (rc = functions_install_patterns(c->db, &c->guard)) != SQLITE_OK)
		code = conn_error(c, rc, error);
	c->pace.own_patterns = true;
	return code;
}

static enum query_outcome read_cut(struct slow_reader *reader, const struct slow_read *job)
{
	const struct cut_reader *r = CONTAINER_OF(reader, struct cut_reader, reader);
	/* The limits for results apply to the router's answer. */
	const struct query_read_limits limits = {.deadline_ms = job->limits->deadline_ms,
						 .cancelled = job->limits->cancelled};
	struct query_conn *trial = NULL, *c = job->conn;
	enum query_outcome outcome = QUERY_FAILED;

	assert(r->view.hold.is_held);
	store_read_at(c->db, &r->view.hold);
	if (r->view.replay_count > 0)
		c = replay(&trial, r, c, job->error) == QUERY_OK ? trial : NULL;
	store_stop_clock(r->time_us);
	if (c != NULL)
		outcome = query_read(c, job->request, &limits, job->sink, job->started_us, job->out, job->error);
	store_stop_clock(0);
	query_conn_free(trial);
	store_read_at(job->conn->db, NULL);
	return outcome;
}

static void free_reader(struct slow_reader *reader)
{
	struct cut_reader *r = CONTAINER_OF(reader, struct cut_reader, reader);

	kept_cuts_return(r->frontend->cuts, &r->view);
	free(r);
}

/* True: it has taken the request. */
static bool answer_briefly(struct front_request *req, const struct cut_view *view)
{
	const struct query_read_limits limits = {.deadline_ms = req->deadline_ms};
	struct front_worker *w = req->worker;
	bool has_read;

	buf_clear(&w->answer);
	store_stop_clock(req->step->time_us);
	has_read = brief_read(w->frontend, w->conn, view, req->query, &limits, &w->answer);
	store_stop_clock(0);
	if (!has_read)
		return false;
	front_count(&w->counts.reads_here);
	http_reply(req->http, 200, TYPED_ROWS_TYPE, &w->answer);
	front_request_free(req);
	return true;
}

static void start_read(struct front_request *req)
{
	struct cut_reader *r = calloc(1, sizeof(*r));
	struct query_error error;

	if (r == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	r->reader = (struct slow_reader){.read = read_cut, .free = free_reader};
	r->frontend = req->worker->frontend;
	r->time_us = req->step->time_us;
	r->claim.version = req->step->claim.version;
	req->query->claim = &r->claim;
	if (kept_cuts_borrow(r->frontend->cuts, req->step->id, req->step->keep_ms, &r->view, &error) != QUERY_OK) {
		free_reader(&r->reader);
		front_request_fail_with(req, &error);
	} else if (answer_briefly(req, &r->view)) {
		free_reader(&r->reader);
	} else {
		read_slowly_with(req, &r->reader);
	}
}

/* ---- `clock` and `cut` */

static void answer_row(struct front_request *req, uint64_t row[CUT_COLUMNS])
{
	struct buf *out = &req->worker->answer;

	row[CUT_FOLDER] = cut_folder_of(frontend_get_options(req->worker->frontend)->config->archive.url);
	buf_clear(out);
	typed_rows_put_magic(out);
	buf_put_u8(out, TYPED_ROWS_COLUMNS);
	typed_number_put(out, CUT_COLUMNS);
	for (size_t i = 0; i < 2 * CUT_COLUMNS; i++) /* empty names and types */
		typed_number_put(out, 0);
	buf_put_u8(out, TYPED_ROWS_ROW);
	for (size_t i = 0; i < CUT_COLUMNS; i++)
		typed_value_put(out, &(struct query_value){.type = QUERY_INTEGER, .integer = (int64_t)row[i]});
	typed_rows_put_result_end(out, 1);
	typed_rows_put_end(out, 1, row[CUT_LSN]);
	http_reply(req->http, 200, TYPED_ROWS_TYPE, out);
	front_request_free(req);
}

static void on_raised(void *arg, unsigned, struct step_reply *reply)
{
	if (reply->status == STEP_STATUS_OK)
		front_request_dispatch(arg);
	else
		front_request_fail(arg, reply->error.code != QUERY_OK ? reply->error.code : QUERY_INTERNAL,
				   reply->error.message);
	step_reply_fini(reply);
}

/* The write ignores locks. It makes every later transaction here get a stamp above the cut's, even after a failover. */
static void raise_clock(struct front_request *req)
{
	struct step raise = {.kind = STEP_KIND_RUN, .role = AUTH_ADMIN, .stamp = req->step->stamp};
	struct step_sending sending = {.worker = req->worker,
				       .step = &raise,
				       .deadline_ms = req->deadline_ms,
				       .trace_id = req->query->trace_id,
				       .done = on_raised,
				       .arg = req};
	struct query_error error;

	assert(req->step->kind == STEP_KIND_CUT);
	if (group_catalog(req->worker->conn, &sending.catalog, &error) == QUERY_OK) {
		sending.partition = sending.catalog->self;
		if (!partition_set_has(sending.catalog->members, sending.partition)) /* It has just been removed. */
			group_fail_stale(&error);
		else if (step_send(&sending, &error) == QUERY_OK)
			return;
	}
	front_request_fail_with(req, &error);
}

void cut_step(struct front_request *req)
{
	struct front_worker *w = req->worker;
	struct query_error error = {.statement = -1};
	uint64_t row[CUT_COLUMNS] = {0};

	if (req->step->kind == STEP_KIND_READ) {
		start_read(req);
		return;
	}
	switch (kept_cuts_advance(w->frontend->cuts, w->conn, req->step, row, &error)) {
	case CUT_READY:
		answer_row(req, row);
		break;
	case CUT_AWAITS_OUTCOMES:
		req->lock_wait.clock = row[CUT_CLOCK];
		if (!wait_for_locks(req, &req->step->claim)) /* They have just ended. */
			park_request(req);
		break;
	case CUT_AWAITS_CLOCK:
		raise_clock(req);
		break;
	case CUT_FAILED:
		front_request_fail_with(req, &error);
		break;
	}
}
