/* cut_read.c - the requests for which a federated slow-query thread takes a cut of its own (cut.h). */
#include <stdlib.h>

#include "common/base/container.h"
#include "gateway/destinations.h"
#include "partition/snapshot/cut.h"

#define EARLY_JOBS_MAX 64 /* Behind more jobs than these, a read would hold its snapshots for long, or be refused. */

/* ---- a client's read */

struct single_read {
	struct slow_reader reader;
	struct cut *cut;
	struct front_worker *worker;
	pthread_t worker_thread;
	struct front_request *req; /* until the pool has it */
};

struct release {
	struct http_task task;
	struct cut *cut;
	struct front_worker *worker;
};

static void on_release(struct http_task *task)
{
	struct release *release = CONTAINER_OF(task, struct release, task);

	cut_free_on(release->cut, release->worker);
	free(release);
}

/* The worker cannot stop before the response has ended, and that wakes it anyway. */
static void leave_release_to_worker(struct single_read *r)
{
	struct release *release = cut_needs_release(r->cut) ? malloc(sizeof(*release)) : NULL;

	if (release == NULL)
		return;
	*release = (struct release){.task.run = on_release, .cut = r->cut, .worker = r->worker};
	r->cut = NULL;
	http_worker_post(r->worker->worker, &release->task);
}

static enum query_outcome run_read(struct slow_reader *reader, const struct slow_read *job)
{
	struct single_read *r = CONTAINER_OF(reader, struct single_read, reader);
	const enum query_outcome outcome =
	    cut_read(r->cut, job->conn, job->request, job->limits, job->sink, job->started_us, job->out, job->error);

	if (outcome == QUERY_ANSWERED)
		leave_release_to_worker(r);
	return outcome;
}

/* If the pool has refused the read, it would also refuse the job that releases the snapshots. */
static void free_read(struct slow_reader *reader)
{
	struct single_read *r = CONTAINER_OF(reader, struct single_read, reader);

	cut_free_on(r->cut, pthread_equal(pthread_self(), r->worker_thread) ? r->worker : NULL);
	free(r);
}

static void on_clocks(void *arg)
{
	struct single_read *r = arg;

	front_request_speaks(r->req);
	if (!r->worker->stopping) {
		read_slowly_with(r->req, &r->reader);
		return;
	}
	front_request_fail(r->req, QUERY_NO_MASTER, FRONT_STOPPING);
	free_read(&r->reader);
}

/* gateway/route.c lets any node route this read, so it has not waited for the lease. */
void read_at_cut(struct front_request *req)
{
	struct frontend *f = req->worker->frontend;
	struct single_read *r = malloc(sizeof(*r));
	const struct cut_beginning beginning = {req->worker, req->query, req->deadline_ms, on_clocks, r};

	if (r == NULL || (r->cut = cut_create(f, CUT_SINGLE | (frontend_has_lease(f) ? CUT_ON_MASTER : 0))) == NULL) {
		free(r);
		front_request_fail(req, QUERY_INTERNAL, "out of memory");
		return;
	}
	r->reader = (struct slow_reader){.read = run_read, .free = free_read, .asks_others = true};
	r->worker = req->worker;
	r->req = req;
	r->worker_thread = pthread_self();
	if (slow_pool_count_jobs(f->federated_pool) > EARLY_JOBS_MAX || !cut_begin(r->cut, &beginning))
		read_slowly_with(req, &r->reader);
}

/* ---- GET /backup/cut */

struct backup_cut {
	struct slow_fill fill;
	struct frontend *frontend;
};

static bool take_backup_cut(struct slow_fill *fill, struct query_conn *c, const struct query_sink *sink)
{
	const struct backup_cut *b = CONTAINER_OF(fill, struct backup_cut, fill);
	const struct query_read_limits limits = {.deadline_ms = fill->deadline_ms,
						 .cancelled = http_stream_gone(fill->stream)};
	struct buf record = {0};

	if (cut_take_for_backup(b->frontend, c, &limits, &record, &fill->error) == QUERY_OK &&
	    (record.failed || !sink->flush(sink->arg, &record)))
		query_error_set(&fill->error, QUERY_INTERNAL, "cannot send the description of the cut");
	buf_fini(&record);
	return true;
}

static void end_backup_cut(struct slow_fill *fill)
{
	if (fill->error.code == QUERY_OK)
		http_stream_end(fill->stream, true);
	else
		http_stream_error(fill->stream, &fill->error);
	free(CONTAINER_OF(fill, struct backup_cut, fill));
}

void frontend_on_backup_cut(void *, struct http_request *http)
{
	struct backup_cut *b = calloc(1, sizeof(*b));
	struct front_request req = {0};

	front_request_init(&req, http, 0);
	if (b == NULL || http_stream_create(&b->fill.stream, http, 200, "application/json") != DB_OK) {
		free(b);
		http_reply_errorf(http, QUERY_INTERNAL, "out of memory");
		return;
	}
	b->frontend = req.worker->frontend;
	b->fill.read = take_backup_cut;
	b->fill.done = end_backup_cut;
	b->fill.deadline_ms = req.deadline_ms;
	if (!slow_step_submit(req.worker, b->frontend->federated_pool, &b->fill))
		end_backup_cut(&b->fill);
}
