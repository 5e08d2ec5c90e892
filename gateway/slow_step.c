/*
 * slow_step.c - a part of a request that takes long and comes before its answer: done by a slow-query thread, after
 * which the request goes on on its worker. See destinations.h.
 */
#include <stdlib.h>

#include "common/base/container.h"
#include "gateway/destinations.h"

struct slow_step {
	struct slow_fill fill;
	struct front_request *req;
	void (*then)(struct front_request *req, struct slow_fill *result);
	struct http_task task;
};

static void step_free(struct slow_step *s)
{
	query_request_free(s->fill.filled);
	request_plan_free(s->fill.plan);
	buf_fini(&s->fill.remote);
	free(s);
}

/* Back on the worker's thread. */
static void on_task(struct http_task *task)
{
	struct slow_step *s = CONTAINER_OF(task, struct slow_step, task);

	front_request_speaks(s->req);
	s->then(s->req, &s->fill);
	step_free(s);
}

static void on_done(struct slow_fill *fill)
{
	struct slow_step *s = CONTAINER_OF(fill, struct slow_step, fill);

	http_worker_post(s->req->worker->worker, &s->task);
}

void slow_step(struct front_request *req, const struct federated_request *federated,
	       void (*then)(struct front_request *req, struct slow_fill *result))
{
	struct frontend *f = req->worker->frontend;
	struct slow_pool *pool = federated != NULL ? f->federated_pool : f->slow_pool;
	struct slow_step *s = calloc(1, sizeof(*s));
	enum db_err err = DB_NOMEM;

	if (s != NULL) {
		s->fill = (struct slow_fill){
		    .federated = federated, .request = req->query, .deadline_ms = req->deadline_ms, .done = on_done};
		s->req = req;
		s->then = then;
		s->task.run = on_task;
		err = slow_pool_submit_fill(pool, &s->fill);
	}
	if (err == DB_OK) {
		front_worker_arm_tick(req->worker);
		return;
	}
	free(s);
	if (err == DB_BUSY)
		front_request_fail(req, QUERY_OVERLOADED, "too many long queries are running; try again later");
	else
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
}
