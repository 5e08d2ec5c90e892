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
};

/* Back on the worker's thread. */
static void on_done(struct slow_fill *fill)
{
	struct slow_step *s = CONTAINER_OF(fill, struct slow_step, fill);

	front_request_speaks(s->req);
	s->then(s->req, &s->fill);
	request_plan_free(s->fill.plan);
	free(s);
}

bool slow_step_submit(struct front_worker *w, struct slow_pool *pool, struct slow_fill *fill)
{
	enum db_err err = slow_pool_submit_fill(pool, fill);

	if (err == DB_OK)
		front_worker_arm_tick(w);
	else if (err == DB_BUSY)
		query_error_set(&fill->error, QUERY_OVERLOADED, SLOW_POOL_FULL);
	else
		query_error_set(&fill->error, QUERY_INTERNAL, "out of memory");
	return err == DB_OK;
}

void slow_step(struct front_request *req, struct remote_reads *reads,
	       void (*then)(struct front_request *req, struct slow_fill *result))
{
	struct frontend *f = req->worker->frontend;
	struct slow_pool *pool = reads != NULL ? f->federated_pool : f->slow_pool;
	struct slow_step *s = malloc(sizeof(*s));

	if (s == NULL) {
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	*s = (struct slow_step){.req = req, .then = then};
	s->fill = (struct slow_fill){.reads = reads,
				     .request = req->query,
				     .deadline_ms = req->deadline_ms,
				     .worker = req->worker->worker,
				     .done = on_done};
	if (!slow_step_submit(req->worker, pool, &s->fill)) {
		front_request_fail_with(req, &s->fill.error);
		free(s);
	}
}
