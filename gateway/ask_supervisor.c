/*
 * ask_supervisor.c - ADD REPLICA, REMOVE REPLICA and SHOW REPLICAS of a client of the master: asked of the supervisor
 * by gateway/admin.h, answered on the HTTP worker like a write or a read. The statements that change a group of
 * partitions take the same way to the mover.
 */
#include <stddef.h>
#include <stdlib.h>

#include "common/base/container.h"
#include "common/api/admin_sql.h"
#include "gateway/admin.h"
#include "gateway/destinations.h"

static const char select_replicas[] =
    "SELECT value->>'id' AS id, value->>'address' AS address, value->>'replication' AS replication, "
    "value->>'role' AS role, value->>'voting' AS voting, value->>'state' AS state, "
    "value->>'durable_lsn' AS durable_lsn, value->>'applied_lsn' AS applied_lsn, value->>'lag_ms' AS lag_ms, "
    "value->>'member' AS member, value->>'host' AS host FROM json_each(?1, '$.replicas')";

/* A statement with the supervisor. */
struct asked {
	struct admin_job job;
	struct admin_statement statement;
	struct front_request *req;
	struct http_task task;
};

/* Back on the worker's thread with the supervisor's verdict. */
static void on_answered(struct http_task *task)
{
	struct asked *a = CONTAINER_OF(task, struct asked, task);
	struct front_request *req = a->req;

	front_request_speaks(req);
	if (a->job.error.code != QUERY_OK)
		front_request_fail_with(req, &a->job.error);
	else if (req->kind == REQUEST_SHOW_REPLICAS)
		show_rows(req, select_replicas, &a->job.text, "");
	else
		show_message(req, a->job.message);
	buf_fini(&a->job.text);
	free(a);
}

static void on_job_done(struct admin_job *job)
{
	struct asked *a = CONTAINER_OF(job, struct asked, job);

	http_worker_post(a->req->worker->worker, &a->task);
}

void ask_supervisor(struct front_request *req)
{
	struct asked *a = calloc(1, sizeof(*a));
	struct query_error error;

	if (a == NULL || admin_sql_parse(req->query, &a->statement, &error) != QUERY_OK) {
		free(a);
		front_request_fail(req, QUERY_INTERNAL, "out of memory"); /* it was parsed when it came */
		return;
	}
	a->req = req;
	a->task.run = on_answered;
	a->job.statement = &a->statement;
	a->job.deadline_ms = req->deadline_ms;
	a->job.done = on_job_done;
	a->job.request_id = req->query->trace_id;
	http_request_put_client(req->http, a->job.by, sizeof(a->job.by));
	a->job.has_first_token = http_request_has_first_token(req->http);
	if (req->kind == REQUEST_CHANGE_GROUP)
		mover_submit(req->worker->frontend->mover, &a->job);
	else
		admin_submit(req->worker->frontend->admin, &a->job);
}
