/*
 * receive_step.c - POST /partition: a step from another node of the group.
 *
 * It is dispatched like any request, so a replica forwards it, and a master waits for its lease. The reply of the
 * writer is the response. If there is none, or if the step has a query, the response is like that of POST /query.
 */
#include <stdlib.h>

#include "common/base/container.h"
#include "common/http/upload.h"
#include "engine/query/partition_rules/group.h"
#include "gateway/destinations.h"
#include "partition/claims/job_claims.h"
#include "partition/router/heartbeat.h"
#include "partition/transaction/claim_service.h"

struct received {
	struct write_job job;
	struct front_request *req;
	struct http_task task;
};

static void send_response(struct front_request *req, struct buf *body)
{
	http_reply(req->http, 200, req->step->query != NULL ? front_content_type(req->query) : STEP_TYPE, body);
	front_request_free(req);
}

static void on_written(struct http_task *task)
{
	struct received *r = CONTAINER_OF(task, struct received, task);
	struct front_request *req = r->req;

	front_request_speaks(req);
	if (r->job.outcome == WRITE_DONE) {
		fence_note_write(req->worker->frontend, &r->job);
		if (req->step->query == NULL)
			step_reply_set_lsn(&r->job.answer, r->job.lsn);
		send_response(req, &r->job.answer);
	} else if (r->job.outcome == WRITE_MOVED && !r->job.error.outcome_unknown) {
		front_request_dispatch(req);
	} else { /* only the sender may repeat a step that may have run */
		http_reply_error(req->http, &r->job.error);
		front_request_free(req);
	}
	buf_fini(&r->job.answer);
	free(r);
}

static void on_job_done(struct write_job *job)
{
	struct received *r = CONTAINER_OF(job, struct received, job);

	job_claims_end_write(r->req->worker->frontend, job);
	http_worker_post(r->req->worker->worker, &r->task);
}

static void write_step(struct front_request *req)
{
	struct received *r = malloc(sizeof(*r));
	struct query_error error;

	if (r == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	*r = (struct received){.req = req, .task.run = on_written};
	r->job = (struct write_job){.request = req->query,
				    .trace_id = req->query->trace_id,
				    .step = req->step,
				    .deadline_ms = req->deadline_ms,
				    .done = on_job_done};
	front_request_limit_wait(req, &r->job);
	if (step_submit(req->worker, &r->job, &error) == QUERY_OK)
		return;
	free(r);
	if (error.code == QUERY_NO_MASTER)
		park_request(req);
	else
		front_request_fail_with(req, &error);
}

/* ---- a bundle (send.h) */

struct bundle {
	struct front_request *req;
	unsigned count, pending;
	struct bundled {
		struct bundle *bundle;
		bool may_have_run;
		struct buf reply;
	} steps[STEP_BUNDLE_MAX];
};

static void count_bundled(struct bundle *b)
{
	struct buf answer = {0}, body = {0};

	if (--b->pending > 0)
		return;
	for (struct bundled *s = b->steps; s < b->steps + b->count; s++) {
		buf_put_u8(&answer, s->may_have_run || s->reply.failed);
		buf_put_blob(&answer, s->reply.data, s->reply.failed ? 0 : s->reply.len);
		buf_fini(&s->reply);
	}
	step_reply_encode_head(&body, &(struct step_reply){.answer = answer.data, .answer_len = answer.len});
	if (answer.failed || body.failed)
		front_request_fail_unknown(b->req, QUERY_INTERNAL, "out of memory");
	else
		send_response(b->req, &body);
	buf_fini(&answer);
	buf_fini(&body);
	free(b);
}

static void on_bundled(void *arg, unsigned, struct step_reply *reply)
{
	struct bundled *s = arg;

	s->may_have_run = reply->error.outcome_unknown;
	if (reply->status != STEP_STATUS_FAILED || front_status_settles(query_code_http_status(reply->error.code)))
		step_reply_encode_head(&s->reply, reply);
	for (size_t i = 0; i < reply->result_count; i++)
		step_result_encode(&s->reply, &reply->results[i]);
	step_reply_fini(reply);
	count_bundled(s->bundle);
}

static void write_bundle(struct front_request *req)
{
	struct step_sending sending = {req->worker, .deadline_ms = req->deadline_ms, .done = on_bundled};
	struct bundle *b = calloc(1, sizeof(*b));
	struct query_error error;
	struct rd in = req->step->bundled_steps;

	if (b == NULL || group_catalog(req->worker->conn, &sending.catalog, &error) != QUERY_OK ||
	    sending.catalog == NULL) {
		free(b);
		front_request_fail(req, QUERY_INTERNAL, "the steps cannot be executed together");
		return;
	}
	b->req = req;
	b->pending = 1;
	sending.partition = sending.catalog->self;
	while (in.left > 0 && b->count < STEP_BUNDLE_MAX) {
		size_t len = 0;
		const uint8_t *bytes = rd_blob(&in, SIZE_MAX, &len);
		struct step *step;

		b->steps[b->count].bundle = b;
		sending.arg = &b->steps[b->count++];
		if (bytes == NULL || step_decode(&step, bytes, len, &error) != QUERY_OK)
			break;
		step->may_wait = false;
		sending.step = step;
		if (step->kind <= STEP_KIND_FINISH && step->query == NULL)
			b->pending += step_send(&sending, &error) == QUERY_OK;
		free(step);
	}
	count_bundled(b);
}

/* ---- other steps */

static void answer_status(struct front_request *req)
{
	struct buf body = {0};

	claim_service_answer(req->worker->frontend, req->step, &body);
	send_response(req, &body);
}

void step_here(struct front_request *req)
{
	if (req->step->kind == STEP_KIND_RUN && req->step->run_op == RUN_BUNDLE)
		write_bundle(req);
	else if (step_is_job(req->step->kind))
		write_step(req);
	else if (req->step->kind == STEP_KIND_DESCRIBE && req->step->describe_op == DESCRIBE_HEARTBEAT)
		heartbeat_answer(req);
	else if (req->step->kind == STEP_KIND_DESCRIBE)
		describe_step(req);
	else if (req->step->kind == STEP_KIND_FEED)
		feed_step_here(req);
	else if (req->step->kind == STEP_KIND_STATUS)
		answer_status(req);
	else if (req->step->kind >= STEP_KIND_CLOCK && req->step->kind <= STEP_KIND_READ && req->step->query != NULL)
		cut_step(req);
	else
		front_request_fail(req, QUERY_BAD_REQUEST, "this node does not know the kind of the step");
}

/* ---- arrival */

/* A restored copy of a partition has another cluster id. The id is all zero when ADD PARTITION asks for it,
 * and in a group of one without an address, which reads from its own endpoint. Neither changes a table. */
static bool is_meant_for(const struct step *step, const struct cluster_config *config)
{
	static const uint8_t any[CATALOG_CLUSTER_ID_SIZE];

	return memcmp(step->cluster_id, config->cluster_id, sizeof(any)) == 0 ||
	       (memcmp(step->cluster_id, any, sizeof(any)) == 0 &&
		(step->kind == STEP_KIND_OPEN || !step_is_write(step->kind)));
}

static enum query_code parse(struct front_request *req, struct http_request *http, const struct cluster_config *config,
			     struct query_error *error)
{
	size_t len;
	const void *body = http_request_upload(http, &len);

	/* A step can change the addresses in the catalog, to which the first token is sent. */
	if (!http_request_has_first_token(http))
		return query_error_deny(error,
					"this route is for the partitions of the group, and needs the first token");
	if (body == NULL)
		body = http_request_body(http, &len);
	if (step_decode(&req->step, body, len, error) != QUERY_OK)
		return error->code;
	if (!is_meant_for(req->step, config))
		return query_error_set(error, QUERY_NOT_FOUND,
				       "another cluster answers at the partition's address, perhaps a restored copy");
	if (req->step->query != NULL && step_is_write(req->step->kind) && req->step->kind != STEP_KIND_OPEN)
		return query_error_set(error, QUERY_BAD_REQUEST, "a step of this kind cannot have a query");
	if (req->step->query == NULL)
		req->query = calloc(1, sizeof(*req->query));
	else if (query_request_parse(&req->query, req->step->query, req->step->query_len,
				     &(struct query_request_limits){0}, error) != QUERY_OK)
		return error->code;
	if (req->query == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	req->query->role = AUTH_READ;
	req->query->typed = req->step->query != NULL;
	req->query->request_id = req->step->request_id;
	strcpy(req->query->trace_id, http_request_id(http));
	return QUERY_OK;
}

void frontend_on_step(void *, struct http_request *http)
{
	const struct front_worker *w = http_worker_data(http_request_worker(http));
	const char *left = http_request_header(http, FORWARDED_TIMEOUT_HEADER);
	struct front_request *req = calloc(1, sizeof(*req));
	struct query_error error;

	if (req == NULL) {
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
	} else if (parse(req, http, frontend_get_options(w->frontend)->config, &error) != QUERY_OK) {
		http_reply_error(http, &error);
		front_request_free(req);
	} else {
		req->kind = REQUEST_STEP;
		front_request_init(req, http,
				   left != NULL                  ? strtoull(left, NULL, 10)
				   : req->query->timeout_ms != 0 ? req->query->timeout_ms
								 : req->step->timeout_ms);
		req->parsed_us = req->started_us;
		front_request_begin_activity(req);
		front_request_dispatch(req);
	}
}
