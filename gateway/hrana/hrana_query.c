/*
 * hrana_query.c - see hrana.h: a segment that runs as a subrequest to /query (engine/transaction/as_query.h). A long
 * answer goes on to the client piece by piece, and the subrequest is paused while the client is slow.
 */
#include "gateway/hrana/hrana.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/container.h"
#include "engine/query/result_list.h"
#include "engine/query/typed_rows.h"
#include "engine/transaction/as_query.h"

#define PIECE_BYTES ((size_t)64 << 10)

struct subquery {
	struct hrana *hrana;
	struct as_query steps;
	struct http_task task;
};

static enum query_code make_query(void *arg, struct query_request **out, const struct query_request_limits *limits,
				  struct query_error *error)
{
	struct subquery *q = arg;
	const struct front_request *req = q->hrana->req;

	return as_query_request(&q->steps, out, req->deadline_ms - req->started_us / 1000, limits, error);
}

const struct hrana *hrana_of_subrequest(const struct http_request *sub)
{
	const struct http_subrequest_handler *handler = http_subrequest_handler(sub);

	assert(handler != NULL && handler->make_query == make_query);
	return ((const struct subquery *)handler->arg)->hrana;
}

static void on_room(void *arg)
{
	const struct hrana *h = arg;

	if (h->subrequest != NULL)
		http_subrequest_pause(h->subrequest, false);
}

static void on_body(void *arg, const void *bytes, size_t len)
{
	struct subquery *q = arg;
	struct hrana *h = q->hrana;
	struct step_answer *a = &h->run.answer;
	enum db_err err = DB_NOMEM;

	if (http_subrequest_has_type(h->subrequest, RESULT_LIST_TYPE))
		step_results_feed_list(&q->steps.results, bytes, len);
	else if (http_subrequest_has_type(h->subrequest, TYPED_ROWS_TYPE))
		step_results_feed_rows(&q->steps.results, bytes, len);
	else
		step_results_feed_json(&q->steps.results, bytes, len);
	if (a->out.len < hrana_piece_bytes(h, PIECE_BYTES))
		return;
	a->sent_bytes += a->out.len;
	if (hrana_open_reply(h) && hrana_prepare_piece(h)) {
		http_stream_set_wakeup(h->reply, on_room, h);
		err = http_stream_put(h->reply, &a->out);
	}
	if (err == DB_BUSY)
		http_subrequest_pause(h->subrequest, true);
	else if (err != DB_OK)
		http_subrequest_cancel(h->subrequest);
}

static void on_task(struct http_task *task)
{
	struct subquery *q = CONTAINER_OF(task, struct subquery, task);
	struct hrana *h = q->hrana;

	free(q);
	hrana_go_on(h);
}

/* The run goes on from the worker's loop: answers that come at once would nest without bound. */
static void on_end(void *arg, bool whole)
{
	struct subquery *q = arg;
	struct hrana *h = q->hrana;

	h->subrequest = NULL;
	as_query_end(&q->steps, step_results_finish(&q->steps.results, whole, q->steps.may_write));
	h->run.is_in_subrequest = h->run.next == PLACE_FAILED;
	h->has_written = h->has_written || (q->steps.may_write && h->run.next != PLACE_FAILED);
	if (h->run.next == PLACE_FAILED)
		on_task(&q->task); /* perhaps because the worker stops */
	else
		http_worker_post(h->req->worker->worker, &q->task);
}

/* In a group, only /query finds out whether a SELECT writes. It ignores the key if not. */
static void key_hidden_write(struct subquery *q)
{
	struct hrana *h = q->hrana;

	if (h->has_key && h->run.at.state.is_in_group && !q->steps.is_federated && hrana_may_hide_commit(h))
		q->steps.may_write = q->steps.is_transaction ? hrana_is_keyed(h) : hrana_key_select(h);
}

void hrana_ask_query(struct hrana *h)
{
	struct front_request *req = h->req;
	struct subquery *q = calloc(1, sizeof(*q));
	const struct http_subrequest_handler handler = {on_body, on_end, q, make_query};

	if (q == NULL) {
		hrana_fail(h, QUERY_INTERNAL, "out of memory");
		return;
	}
	q->hrana = h;
	q->task.run = on_task;
	h->run.is_in_subrequest = true;
	req->query->activity->may_have_committed = h->has_written;
	as_query_begin(&q->steps, &h->run, req->worker->conn);
	key_hidden_write(q);
	h->subrequest = http_subrequest_create(req->http, "", 0, q->steps.role, &handler);
	if (h->subrequest == NULL) {
		on_end(q, false);
		return;
	}
	http_request_activity(h->subrequest)->is_tentative = q->steps.is_transaction && !q->steps.is_federated;
	frontend_on_query(h->subrequest);
}
