/* mover.c - see mover.h: the thread, its jobs, and its calls to the workers and the writer. */
#include "partition/rebalance/mover.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/json/json.h"
#include "common/partition/shares.h"
#include "common/query/feed/feed_state.h"
#include "common/query/partition_rules/group.h"

#define POLL_MS      1000 /* in a group: for a move whose beginning this master has missed */
#define RETRY_MS     250
#define DESCRIBE_MS  2000 /* a partition that is silent for longer is away; a failover is shorter */
#define WRITE_MS     10000
#define PAUSE_FACTOR 3 /* a pause is so many times as long as the slice before it */

/* ---- waiting for other threads */

static void wait_until_done(struct mover *m)
{
	while (sem_wait(&m->done) != 0 && errno == EINTR)
		continue;
}

/* Runs start() on an HTTP worker, and waits until m->done is posted. */
static enum query_code call_worker(struct mover *m, void (*start)(struct http_task *task))
{
	assert(m->round.pending == 0);
	m->task.run = start;
	pthread_mutex_lock(&m->f->mutex);
	m->call.worker = m->worker = LIST_FIRST(&m->f->workers);
	pthread_mutex_unlock(&m->f->mutex);
	if (m->worker == NULL)
		return query_error_set(&m->error, QUERY_NO_MASTER, "the node is starting");
	http_worker_post(m->worker->worker, &m->task);
	wait_until_done(m);
	return QUERY_OK;
}

static enum query_code take_error(struct mover *m, const struct query_error *error)
{
	m->error = *error;
	m->error.statement = -1;
	if (query_reason_is_sent(error->reason)) /* It is about a step, not about the client's statement. */
		m->error.reason = QUERY_REASON_NONE;
	return error->code;
}

static void on_written(struct write_job *job)
{
	sem_post(&CONTAINER_OF(job, struct mover, write)->done);
}

enum query_code mover_write_job(struct mover *m, struct write_job job)
{
	const struct role_functions *role = &m->f->options.role;
	struct errmsg em = {DB_CLOSED, "this node is no longer the master"};
	enum db_err err;

	m->write = job;
	m->write.deadline_ms = clock_mono_ms() + WRITE_MS;
	m->write.done = on_written;
	while ((err = role->submit(role->roles, &m->write, &em)) == DB_UNAVAILABLE && !m->f->stopping)
		poll(NULL, 0, RETRY_MS); /* A new master soon knows the versions of its replicas, or stops asking. */
	if (err != DB_OK)
		return m->write.error.code != QUERY_OK ? take_error(m, &m->write.error)
						       : query_error_set(&m->error, QUERY_NO_MASTER, "%s", em.text);
	wait_until_done(m);
	buf_fini(&m->write.answer);
	if (m->write.outcome == WRITE_MOVED)
		return query_error_set(&m->error, QUERY_NO_MASTER, "this node is no longer the master");
	return m->write.outcome == WRITE_DONE ? QUERY_OK : take_error(m, &m->write.error);
}

enum query_code mover_write(struct mover *m, const char *sql, enum feed_switch feed)
{
	static const struct query_request no_request;

	return mover_write_job(m, (struct write_job){&no_request, .trusted_sql = sql, .is_patient = sql != NULL,
						     .feed = feed, .alone = sql == NULL});
}

/* ---- steps */

static void on_round(struct round *r)
{
	sem_post(&CONTAINER_OF(r, struct mover, round)->done);
}

static void start_round(struct http_task *task)
{
	struct mover *m = CONTAINER_OF(task, struct mover, task);

	round_start(&m->round, m->worker);
}

enum query_code mover_send_step(struct mover *m, const struct catalog *catalog, struct partition_set to,
				const struct step *step, const struct buf *payloads)
{
	struct round *r = &m->round;
	unsigned failed;

	round_clear(r);
	for (unsigned p = 0; payloads != NULL && (p = partition_set_next(to, p)) != 0;)
		if (payloads[p].failed)
			return mover_check(m, SQLITE_NOMEM);
	if (partition_set_count(to) == 0)
		return QUERY_OK;
	r->catalog = catalog;
	r->to = to;
	r->payloads = payloads;
	r->stranger = &m->stranger;
	r->step = *step;
	r->step.is_rejoin = m->repairs;
	r->deadline_ms =
	    clock_mono_ms() +
	    (step->kind == STEP_KIND_INTAKE || step->kind == STEP_KIND_FEED || m->repairs ? WRITE_MS : DESCRIBE_MS);
	r->done = on_round;
	if (call_worker(m, start_round) != QUERY_OK || (failed = round_failed(r)) == 0)
		return m->worker == NULL ? m->error.code : QUERY_OK;
	take_error(m, &r->parts[failed].error);
	m->error.outcome_unknown = false; /* clients see nothing of these steps */
	return m->error.code;
}

enum query_code mover_ask(struct mover *m, const struct catalog *catalog, struct partition_set to,
			  const struct step *step)
{
	return mover_send_step(m, catalog, to, step, NULL);
}

enum query_code mover_greet(struct mover *m, const struct catalog *catalog, struct partition_set to)
{
	return mover_ask(m, catalog, to, &(struct step){.kind = STEP_KIND_DESCRIBE});
}

enum query_code mover_send(struct mover *m, const struct catalog *catalog, struct partition_set to, enum intake_op op,
			   const struct buf *payloads)
{
	const struct step step = {.kind = STEP_KIND_INTAKE, .intake_op = op, .id = {m->term, ++m->seq}};

	assert(op == INTAKE_ROWS || op == INTAKE_SWEEP || m->has_statement);
	return mover_send_step(m, catalog, to, &step, payloads);
}

/* ---- transactions */

static void on_call(struct group_call *call)
{
	sem_post(&CONTAINER_OF(call, struct mover, call)->done);
}

static void start_lock(struct http_task *task)
{
	struct mover *m = CONTAINER_OF(task, struct mover, task);

	group_txn_lock_all(m->txn, &m->call);
}

/* Partition 1 decides, because it is never removed. */
static void start_commit(struct http_task *task)
{
	struct mover *m = CONTAINER_OF(task, struct mover, task);

	group_txn_commit(m->txn, &m->call, 1);
}

static void start_abort(struct http_task *task)
{
	struct mover *m = CONTAINER_OF(task, struct mover, task);

	group_txn_abort(m->txn, m->worker);
	m->txn = NULL;
	sem_post(&m->done);
}

static enum query_code call_txn(struct mover *m, void (*start)(struct http_task *task), uint64_t wait_ms)
{
	m->call = (struct group_call){.deadline_ms = clock_mono_ms() + wait_ms, .done = on_call};
	if (call_worker(m, start) != QUERY_OK || m->call.end == GROUP_DONE)
		return m->worker == NULL ? m->error.code : QUERY_OK;
	if (m->call.end == GROUP_CONFLICT)
		return query_error_set(&m->error, QUERY_CONFLICT,
				       "the schema or the partitions have changed meanwhile");
	return take_error(m, &m->call.error);
}

enum query_code mover_lock(struct mover *m, const struct catalog *catalog, uint64_t wait_ms)
{
	assert(m->txn == NULL);
	m->txn = group_txn_create(m->f, AUTH_ADMIN, catalog);
	if (m->txn == NULL)
		return mover_check(m, SQLITE_NOMEM);
	if (call_txn(m, start_lock, wait_ms) == QUERY_OK)
		return QUERY_OK;
	group_txn_free(m->txn);
	m->txn = NULL;
	return m->error.code;
}

enum query_code mover_unlock(struct mover *m, const struct catalog *catalog, const struct buf *sql)
{
	enum query_code code;
	bool commits;

	assert(m->txn != NULL);
	assert(sql == NULL || sql->failed || (sql->len > 0 && sql->data[sql->len - 1] == '\0'));
	commits =
	    sql != NULL && !sql->failed &&
	    group_txn_add_trusted(m->txn, catalog->members,
				  &(struct query_statement){.sql = (const char *)sql->data, .sql_len = sql->len - 1});
	code = commits ? call_txn(m, start_commit, WRITE_MS) : call_worker(m, start_abort);
	group_txn_free(m->txn);
	m->txn = NULL;
	return sql != NULL && !commits ? mover_check(m, SQLITE_NOMEM) : code;
}

/* ---- the database */

enum query_code mover_check(struct mover *m, int rc)
{
	if (rc == SQLITE_MISMATCH)
		return query_error_set(&m->error, QUERY_FORBIDDEN,
				       "the rows of a table cannot go to another partition, because it is virtual, or "
				       "its columns hide all three names of the rowid; rename one of them");
	return rc == SQLITE_OK ? QUERY_OK : conn_error(m->conn, rc, &m->error);
}

enum query_code mover_connect(struct mover *m)
{
	const struct frontend_options *o = &m->f->options;
	const struct query_conn_options options = {
	    .node_id = o->node_id, .extensions = o->extensions, .watch_reads = store_watch_reads};
	struct errmsg em = {0};
	sqlite3 *db = NULL;

	if (m->conn != NULL ||
	    (store_open_reader(o->store, &db, &em) == DB_OK && query_conn_create(&m->conn, db, &options, &em) == DB_OK))
		return QUERY_OK;
	sqlite3_close(db);
	return query_error_set(&m->error, QUERY_INTERNAL, "%s", em.text);
}

enum query_code mover_read_catalog(struct mover *m, struct catalog **out)
{
	enum query_code code;

	*out = NULL;
	if (mover_connect(m) != QUERY_OK || mover_check(m, conn_control(m->conn, CONN_BEGIN)) != QUERY_OK)
		return m->error.code;
	authorizer_enter(&m->conn->authorizer, AUTHORIZER_TRUSTED);
	code = mover_check(m, catalog_read(m->conn->db, out));
	conn_rollback(m->conn);
	return code;
}

/* ---- jobs */

bool mover_is_master(struct mover *m, struct roles_view *view)
{
	*view = role_view(&m->f->options.role);
	return view->role == WIRE_ROLE_MASTER && view->ready && !m->f->stopping && !m->thread.stopping;
}

/* Takes the oldest job whose deadline is before due_ms; NULL: there is none. */
static struct admin_job *take_job(struct mover *m, uint64_t due_ms)
{
	struct admin_job *job, *oldest = NULL;

	pthread_mutex_lock(&m->mutex);
	LIST_FOREACH(job, &m->jobs, listed)
		if (job->deadline_ms <= due_ms)
			oldest = job;
	if (oldest != NULL)
		LIST_REMOVE(oldest, listed);
	pthread_mutex_unlock(&m->mutex);
	return oldest;
}

/* Asking an address for a proof first would not help, because it can pose as a release that gives none. */
static enum query_code execute(struct mover *m, const struct admin_statement *s, const char *addresses,
			       char message[ERRMSG_TEXT_MAX])
{
	struct errmsg em = {0};
	enum query_code code;

	m->stranger.addresses = m->job->has_first_token ? NULL : addresses;
	m->stranger.is_joining = s->kind == ADMIN_ADD_PARTITION;
	code = membership_execute(m, s->kind, s->partition, addresses, s->is_confirmed, message);
	if (code != QUERY_OK && m->stranger.was_reached &&
	    remote_access_note_exposure(m->f->options.access, addresses, &em) != DB_OK)
		log_error("partitions: cannot record that the first token was sent to %s: %s", addresses, em.text);
	m->stranger = (struct stranger){0};
	return code;
}

static void run_job(struct mover *m)
{
	static const char *const actions[ADMIN_KIND_COUNT] = {[ADMIN_ADD_PARTITION] = "add partition",
							      [ADMIN_ALTER_PARTITION] = "alter partition",
							      [ADMIN_REMOVE_PARTITION] = "remove partition",
							      [ADMIN_STOP_REBALANCE] = "stop rebalance",
							      [ADMIN_REBALANCE_PARTITIONS] = "rebalance partitions"};
	const struct admin_statement s = *m->job->statement; /* the job may be answered and freed before it ends */
	char message[ERRMSG_TEXT_MAX] = "", detail[ERRMSG_TEXT_MAX], by[AUDIT_BY_MAX], number[16] = "";
	struct roles_view view;
	struct buf addresses = {0};
	enum query_code code;

	memcpy(by, m->job->by, sizeof(by));
	log_set_request_id(m->job->request_id);
	admin_sql_put_addresses(&addresses, &s);
	if (addresses.failed)
		code = query_error_set(&m->error, QUERY_INTERNAL, "out of memory");
	else if (!mover_is_master(m, &view))
		code = query_error_set(&m->error, QUERY_NO_MASTER, "this node is not the master; nothing was changed");
	else
		code = execute(m, &s, (const char *)addresses.data, message);
	if (code == QUERY_OK && s.list != NULL && m->f->options.share_tokens != NULL)
		m->f->options.share_tokens(m->f->options.arg);
	log_info("partitions: %s: %s", actions[s.kind], code == QUERY_OK ? message : m->error.message);
	if (s.kind == ADMIN_ALTER_PARTITION || s.kind == ADMIN_REMOVE_PARTITION)
		snprintf(number, sizeof(number), "%u%s", s.partition, s.list != NULL ? " " : "");
	snprintf(detail, sizeof(detail), "%s%s", number, addresses.failed ? "" : (const char *)addresses.data);
	audit_write(m->f->options.node_id, actions[s.kind], detail, by, code == QUERY_OK ? "ok" : m->error.message);
	log_set_request_id(NULL);
	buf_fini(&addresses);
	if (m->job == NULL)
		return;
	m->job->error = m->error;
	m->job->error.code = code;
	memcpy(m->job->message, message, sizeof(message));
	m->job->done(m->job);
}

static void run_jobs(struct mover *m)
{
	assert(!m->has_statement && m->job == NULL);
	m->has_statement = true;
	while ((m->job = take_job(m, UINT64_MAX)) != NULL)
		run_job(m);
	m->has_statement = false;
}

/* A statement that outlasts its request goes on, because the copied tables may be of any size. */
static void expire_jobs(struct mover *m)
{
	struct admin_job *job = m->job;

	if (job != NULL && clock_mono_ms() >= job->deadline_ms) {
		query_error_set(&job->error, QUERY_TIMEOUT,
				"the request timed out, but the change continues; see SHOW PARTITIONS");
		job->error.outcome_unknown = true;
		m->job = NULL;
		job->done(job);
	}
	while ((job = take_job(m, clock_mono_ms())) != NULL) {
		query_error_set(&job->error, QUERY_TIMEOUT,
				"another change of the partitions is under way; the request was not executed");
		job->done(job);
	}
}

enum query_code mover_pause(struct mover *m, uint64_t ms)
{
	struct roles_view view;

	assert(m->txn == NULL); /* Clients would wait for the locks, and a job may need them. */
	for (uint64_t now_ms = clock_mono_ms(), end_ms = now_ms + ms;; thread_wait(&m->thread, end_ms - now_ms)) {
		if (m->has_statement)
			expire_jobs(m);
		else
			run_jobs(m);
		/* An ADD has a term of its own. */
		if (!mover_is_master(m, &view) || (!m->has_statement && view.term != m->term))
			return query_error_set(&m->error, QUERY_NO_MASTER, "this node is no longer the master");
		if ((now_ms = clock_mono_ms()) >= end_ms)
			return QUERY_OK;
	}
}

enum query_code mover_pace(struct mover *m, uint64_t began_ms)
{
	uint64_t lsn = store_visible_lsn(m->f->options.store);
	bool others_write = lsn > m->paced_lsn + 1;

	m->paced_lsn = lsn;
	return mover_pause(m, others_write ? MIN(PAUSE_FACTOR * (clock_mono_ms() - began_ms), POLL_MS) : 0);
}

/* ---- the thread */

void mover_report(struct mover *m, uint64_t rows_sent, uint64_t rows_deleted, const char *format, ...)
{
	va_list arguments;

	pthread_mutex_lock(&m->mutex);
	m->status.rows_sent += rows_sent;
	m->status.rows_deleted += rows_deleted;
	va_start(arguments, format);
	vsnprintf(m->status.progress, sizeof(m->status.progress), format, arguments);
	va_end(arguments);
	pthread_mutex_unlock(&m->mutex);
}

/* Also for a feed that an earlier master has left behind. */
static enum query_code stop_private_feed(struct mover *m)
{
	struct feed_state feed;

	if (feed_state_read(m->conn, &feed, &m->error) != QUERY_OK)
		return m->error.code;
	return feed.is_private ? mover_write(m, NULL, FEED_SWITCH_PRIVATE_OFF) : QUERY_OK;
}

/* A partition without buckets may have been removed while it was away. Its copied tables are then out of date. */
static enum query_code notice_removal(struct mover *m, const struct catalog *catalog)
{
	static const char leave[] = "DELETE FROM _grizzly_partitions WHERE number = (SELECT self FROM _grizzly_group);"
				    "UPDATE _grizzly_group SET revision = revision + 1";
	static const struct step question = {STEP_KIND_DESCRIBE,
					     .describe_op = DESCRIBE_REPAIR}; /* also from a new address */
	struct json *description;
	bool is_removed;

	if (shares_count(catalog->owners, catalog->self) > 0 || !partition_set_has(catalog->members, catalog->self) ||
	    mover_ask(m, catalog, partition_set_of(1), &question) != QUERY_OK)
		return QUERY_OK;
	description = round_description(&m->round, 1);
	is_removed = json_get_bool(description, "sender_is_removed");
	json_free(description);
	return is_removed ? mover_write(m, leave, FEED_SWITCH_NONE) : QUERY_OK;
}

/* Sets *wait_ms to the time until it should be called again. */
static enum query_code look_after_group(struct mover *m, uint64_t *wait_ms)
{
	const struct catalog *cached;
	struct catalog *catalog;
	bool has_advanced = false;
	enum query_code code;

	if (mover_connect(m) != QUERY_OK || group_catalog(m->conn, &cached, &m->error) != QUERY_OK)
		return m->error.code;
	if (cached == NULL)
		return QUERY_OK;
	catalog = catalog_ref(cached);
	code = move_advance(m, catalog, &has_advanced);
	if (code == QUERY_OK)
		code = stop_private_feed(m);
	if (code == QUERY_OK && !has_advanced)
		code = notice_removal(m, catalog);
	catalog_unref(catalog);
	*wait_ms = has_advanced ? 0 : POLL_MS;
	return code;
}

static void run(void *arg)
{
	struct mover *m = arg;
	char logged[ERRMSG_TEXT_MAX] = "";
	struct roles_view view;
	uint64_t wait_ms = THREAD_FOREVER;

	while (thread_wait(&m->thread, wait_ms)) {
		bool may_move = mover_is_master(m, &view) && fence_check(m->f, &m->error) == QUERY_OK;

		m->term = view.term;
		run_jobs(m);
		wait_ms = view.role == WIRE_ROLE_MASTER && !may_move ? RETRY_MS : THREAD_FOREVER;
		if (may_move && look_after_group(m, &wait_ms) != QUERY_OK) {
			if (strcmp(logged, m->error.message) != 0)
				log_warn("partitions: the move is paused, and will be retried: %s", m->error.message);
			memcpy(logged, m->error.message, sizeof(logged));
			mover_report(m, 0, 0, MOVE_WAITING " %s", logged);
			mover_pause(m, RETRY_MS); /* the next pass notices a change of the role */
			wait_ms = 0;
		} else {
			logged[0] = '\0';
			mover_report(m, 0, 0, "%s", "");
		}
		round_clear(&m->round);
		if (wait_ms == THREAD_FOREVER) {
			query_conn_free(m->conn);
			m->conn = NULL;
		}
	}
}

void mover_submit(struct mover *m, struct admin_job *job)
{
	pthread_mutex_lock(&m->mutex);
	LIST_INSERT_HEAD(&m->jobs, job, listed);
	pthread_mutex_unlock(&m->mutex);
	mover_wake(m);
}

void mover_wake(struct mover *m)
{
	thread_wake(&m->thread);
}

void mover_get_status(struct mover *m, struct mover_status *out)
{
	pthread_mutex_lock(&m->mutex);
	*out = m->status;
	pthread_mutex_unlock(&m->mutex);
}

struct mover *mover_create_passive(struct frontend *f)
{
	struct mover *m = calloc(1, sizeof(*m));

	if (m == NULL)
		return NULL;
	m->f = f;
	pthread_mutex_init(&m->mutex, NULL);
	sem_init(&m->done, 0, 0);
	return m;
}

enum db_err mover_create(struct mover **out, struct frontend *f, struct errmsg *em)
{
	struct mover *m = *out = mover_create_passive(f);

	if (m == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	return thread_start(&m->thread, "mover", 0, run, m, em);
}

void mover_stop(struct mover *m)
{
	if (m == NULL)
		return;
	thread_stop(&m->thread);
	run_jobs(m);
}

void mover_free(struct mover *m)
{
	if (m == NULL)
		return;
	assert(m->txn == NULL && m->job == NULL);
	query_conn_free(m->conn);
	round_clear(&m->round);
	sem_destroy(&m->done);
	pthread_mutex_destroy(&m->mutex);
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++)
		sqlite3_free(m->named[p]);
	free(m);
}
