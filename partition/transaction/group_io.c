/* group_io.c - see group_io.h. An HTTP worker or the writer does each operation, and posts io->done at its end. */
#include "partition/transaction/group_io.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"

#define DESCRIBE_MS 2000 /* a partition that is silent for longer is unreachable; a failover is shorter */
#define WRITE_MS    10000

/* ---- waiting for other threads */

static void wait_until_done(struct group_io *io)
{
	while (sem_wait(&io->done) != 0 && errno == EINTR)
		continue;
}

/* Runs start() on an HTTP worker, and waits until io->done is posted. */
static enum query_code call_worker(struct group_io *io, void (*start)(struct http_task *task))
{
	assert(io->round.pending == 0);
	io->task.run = start;
	pthread_mutex_lock(&io->f->mutex);
	io->call.worker = io->worker = LIST_FIRST(&io->f->workers);
	pthread_mutex_unlock(&io->f->mutex);
	if (io->worker == NULL)
		return query_error_set(&io->error, QUERY_NO_MASTER, "the node is starting");
	http_worker_post(io->worker->worker, &io->task);
	wait_until_done(io);
	return QUERY_OK;
}

static enum query_code take_error(struct group_io *io, const struct query_error *error)
{
	io->error = *error;
	io->error.statement = -1;
	if (query_reason_is_sent(error->reason)) /* It is about a step, not about the client's statement. */
		io->error.reason = QUERY_REASON_NONE;
	return error->code;
}

static void on_written(struct write_job *job)
{
	sem_post(&CONTAINER_OF(job, struct group_io, write)->done);
}

enum query_code group_io_write_job(struct group_io *io, struct write_job job)
{
	const struct role_functions *role = &io->f->options.role;
	struct errmsg em = {DB_CLOSED, "this node is no longer the master"};

	io->write = job;
	io->write.deadline_ms = clock_mono_ms() + WRITE_MS;
	io->write.done = on_written;
	if (role->submit(role->roles, &io->write, &em) != DB_OK)
		return query_error_set(&io->error, QUERY_NO_MASTER, "%s", em.text);
	wait_until_done(io);
	buf_fini(&io->write.answer);
	if (io->write.outcome == WRITE_MOVED)
		return query_error_set(&io->error, QUERY_NO_MASTER, "this node is no longer the master");
	return io->write.outcome == WRITE_DONE ? QUERY_OK : take_error(io, &io->write.error);
}

enum query_code group_io_write(struct group_io *io, const char *sql, enum feed_switch feed)
{
	static const struct query_request no_request;

	return group_io_write_job(io, (struct write_job){&no_request, .trusted_sql = sql, .is_patient = sql != NULL,
							 .feed = feed, .alone = sql == NULL});
}

/* ---- steps */

static void on_round(struct round *r)
{
	sem_post(&CONTAINER_OF(r, struct group_io, round)->done);
}

static void start_round(struct http_task *task)
{
	struct group_io *io = CONTAINER_OF(task, struct group_io, task);

	round_start(&io->round, io->worker);
}

enum query_code group_io_send_step(struct group_io *io, const struct catalog *catalog, struct partition_set to,
				   const struct step *step, const struct buf *payloads)
{
	struct round *r = &io->round;
	unsigned failed;

	round_clear(r);
	for (unsigned p = 0; payloads != NULL && (p = partition_set_next(to, p)) != 0;)
		if (payloads[p].failed)
			return group_io_check(io, SQLITE_NOMEM);
	if (partition_set_count(to) == 0)
		return QUERY_OK;
	r->catalog = catalog;
	r->to = to;
	r->payloads = payloads;
	r->step = *step;
	r->step.is_rejoin = io->repairs;
	r->deadline_ms =
	    clock_mono_ms() +
	    (step->kind == STEP_KIND_INTAKE || step->kind == STEP_KIND_FEED || io->repairs ? WRITE_MS : DESCRIBE_MS);
	if (io->deadline_ms != 0)
		r->deadline_ms = io->deadline_ms;
	r->done = on_round;
	if (call_worker(io, start_round) != QUERY_OK || (failed = round_failed(r)) == 0)
		return io->worker == NULL ? io->error.code : QUERY_OK;
	take_error(io, &r->parts[failed].error);
	io->error.outcome_unknown = false; /* clients see nothing of these steps */
	return io->error.code;
}

enum query_code group_io_ask(struct group_io *io, const struct catalog *catalog, struct partition_set to,
			     const struct step *step)
{
	return group_io_send_step(io, catalog, to, step, NULL);
}

/* ---- transactions */

static void on_call(struct group_call *call)
{
	sem_post(&CONTAINER_OF(call, struct group_io, call)->done);
}

static void start_lock(struct http_task *task)
{
	struct group_io *io = CONTAINER_OF(task, struct group_io, task);

	group_txn_lock_all(io->txn, &io->call);
}

/* Partition 1 decides, because it is never removed. */
static void start_commit(struct http_task *task)
{
	struct group_io *io = CONTAINER_OF(task, struct group_io, task);

	group_txn_commit(io->txn, &io->call, 1, NULL);
}

static void start_abort(struct http_task *task)
{
	struct group_io *io = CONTAINER_OF(task, struct group_io, task);

	group_txn_abort(io->txn, io->worker);
	io->txn = NULL;
	sem_post(&io->done);
}

static enum query_code call_txn(struct group_io *io, void (*start)(struct http_task *task), uint64_t wait_ms)
{
	io->call = (struct group_call){.deadline_ms = clock_mono_ms() + wait_ms, .done = on_call};
	if (call_worker(io, start) != QUERY_OK || io->call.end == GROUP_DONE)
		return io->worker == NULL ? io->error.code : QUERY_OK;
	if (io->call.end == GROUP_CONFLICT)
		return query_error_set(&io->error, QUERY_CONFLICT,
				       "the schema or the partitions have changed meanwhile");
	return take_error(io, &io->call.error);
}

static enum query_code take_locks(struct group_io *io, const struct catalog *catalog, uint64_t wait_ms)
{
	assert(io->txn == NULL);
	io->txn = group_txn_create(io->f, AUTH_ADMIN, catalog);
	if (io->txn == NULL)
		return group_io_check(io, SQLITE_NOMEM);
	if (io->spares_others)
		group_txn_spare_others(io->txn);
	if (call_txn(io, start_lock, wait_ms) == QUERY_OK)
		return QUERY_OK;
	group_txn_free(io->txn);
	io->txn = NULL;
	return io->error.code;
}

/* A node that is no longer the master gets its own partition's lock from its successor. Its database may then lack the
 * last writes before that lock, and a move would leave them behind. */
enum query_code group_io_lock(struct group_io *io, const struct catalog *catalog, uint64_t wait_ms)
{
	struct roles_view before, after;

	if (group_io_is_master(io, &before)) {
		if (take_locks(io, catalog, wait_ms) != QUERY_OK)
			return io->error.code;
		if (group_io_is_master(io, &after) && after.term == before.term)
			return QUERY_OK;
		group_io_unlock(io, catalog, NULL); /* an abort cannot fail */
	}
	return query_error_set(&io->error, QUERY_NO_MASTER, "this node is no longer the master");
}

enum query_code group_io_unlock(struct group_io *io, const struct catalog *catalog, const struct buf *sql)
{
	enum query_code code;
	bool commits;

	assert(io->txn != NULL);
	assert(sql == NULL || sql->failed || (sql->len > 0 && sql->data[sql->len - 1] == '\0'));
	commits =
	    sql != NULL && !sql->failed &&
	    group_txn_add_trusted(io->txn, catalog->members,
				  &(struct query_statement){.sql = (const char *)sql->data, .sql_len = sql->len - 1});
	code = commits ? call_txn(io, start_commit, WRITE_MS) : call_worker(io, start_abort);
	group_txn_free(io->txn);
	io->txn = NULL;
	return sql != NULL && !commits ? group_io_check(io, SQLITE_NOMEM) : code;
}

/* ---- the database */

enum query_code group_io_check(struct group_io *io, int rc)
{
	return rc == SQLITE_OK ? QUERY_OK : conn_error(io->conn, rc, &io->error);
}

enum query_code group_io_connect(struct group_io *io)
{
	const struct frontend_options *o = &io->f->options;
	const struct query_conn_options options = {
	    .node_id = o->node_id, .extensions = o->extensions, .watch_reads = store_watch_reads};
	struct errmsg em = {0};
	sqlite3 *db = NULL;

	if (io->conn != NULL || (store_open_reader(o->store, &db, &em) == DB_OK &&
				 query_conn_create(&io->conn, db, &options, &em) == DB_OK))
		return QUERY_OK;
	return query_error_set(&io->error, QUERY_INTERNAL, "%s", em.text);
}

void group_io_disconnect(struct group_io *io)
{
	query_conn_free(io->conn);
	io->conn = NULL;
}

/* ---- life */

bool group_io_is_master(struct group_io *io, struct roles_view *view)
{
	*view = role_view(&io->f->options.role);
	return view->role == WIRE_ROLE_MASTER && view->ready && !io->f->stopping &&
	       (io->thread == NULL || !io->thread->stopping);
}

struct group_io *group_io_create(struct frontend *f, const struct thread *thread)
{
	struct group_io *io = calloc(1, sizeof(*io));

	if (io == NULL)
		return NULL;
	io->f = f;
	io->thread = thread;
	sem_init(&io->done, 0, 0);
	return io;
}

void group_io_free(struct group_io *io)
{
	if (io == NULL)
		return;
	assert(io->txn == NULL);
	group_io_disconnect(io);
	round_clear(&io->round);
	sem_destroy(&io->done);
	free(io);
}
