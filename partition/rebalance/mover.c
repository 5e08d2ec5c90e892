/* mover.c - see mover.h: the thread and its jobs. */
#include "partition/rebalance/mover.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/known_texts.h"
#include "common/base/log.h"
#include "common/json/json.h"
#include "common/partition/shares.h"
#include "engine/query/feed/feed_state.h"
#include "engine/query/partition_rules/group.h"
#include "partition/router/describe.h"
#include "partition/transaction/record_copies.h"

#define POLL_MS      1000 /* in a group: for a move whose beginning this master has missed */
#define RETRY_MS     250
#define PAUSE_FACTOR 3 /* a pause is so many times as long as the slice before it */

/* ---- steps and the catalog */

enum query_code mover_greet(struct mover *m, const struct catalog *catalog, struct partition_set to)
{
	if (group_io_ask(m->io, catalog, to, &(struct step){.kind = STEP_KIND_DESCRIBE}) != QUERY_OK)
		return m->io->error.code;
	for (unsigned p = 0; (p = partition_set_next(to, p)) != 0;)
		if (describe_shows_old_release(m->io->round.parts[p].answer.data, m->io->round.parts[p].answer.len))
			return query_error_set(&m->io->error, QUERY_REMOTE_ERROR, "partition %u " PEER_TOO_OLD, p);
	return QUERY_OK;
}

enum query_code mover_send(struct mover *m, const struct catalog *catalog, struct partition_set to, enum intake_op op,
			   const struct buf *payloads)
{
	const struct step step = {.kind = STEP_KIND_INTAKE, .intake_op = op, .id = {m->term, ++m->seq}};

	assert(op == INTAKE_ROWS || op == INTAKE_SWEEP || m->has_statement);
	return group_io_send_step(m->io, catalog, to, &step, payloads);
}

enum query_code mover_check(struct mover *m, int rc)
{
	if (rc == SQLITE_MISMATCH)
		return query_error_set(&m->io->error, QUERY_FORBIDDEN,
				       "the rows of a table cannot go to another partition, because it is virtual, or "
				       "its columns hide all three names of the rowid; rename one of them");
	return group_io_check(m->io, rc);
}

enum query_code mover_read_catalog(struct mover *m, struct catalog **out)
{
	enum query_code code;

	*out = NULL;
	if (group_io_connect(m->io) != QUERY_OK || mover_check(m, conn_control(m->io->conn, CONN_BEGIN)) != QUERY_OK)
		return m->io->error.code;
	authorizer_enter(&m->io->conn->authorizer, AUTHORIZER_TRUSTED);
	code = mover_check(m, catalog_read(m->io->conn->db, out));
	conn_rollback(m->io->conn);
	return code;
}

/* ---- jobs */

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

/* No proof by the address could replace this rule. A listener can pass a challenge on to a real node, or take over
 * that node's port later. */
#define NEEDS_FIRST_TOKEN                                                                                              \
	"this statement sends the first token to the addresses that it names, so only that token may run it; it is "   \
	"in the file \"token\" of the data directory"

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
		code = query_error_set(&m->io->error, QUERY_INTERNAL, "out of memory");
	else if (!group_io_is_master(m->io, &view))
		code =
		    query_error_set(&m->io->error, QUERY_NO_MASTER, "this node is not the master; nothing was changed");
	else if (s.list != NULL && !m->job->has_first_token)
		code = query_error_deny(&m->io->error, NEEDS_FIRST_TOKEN);
	else
		code = membership_execute(m, &s, (const char *)addresses.data, message);
	if (code == QUERY_OK && s.list != NULL && m->io->f->options.share_tokens != NULL)
		m->io->f->options.share_tokens(m->io->f->options.arg);
	log_info("partitions: %s: %s", actions[s.kind], code == QUERY_OK ? message : m->io->error.message);
	if (s.kind == ADMIN_ALTER_PARTITION || s.kind == ADMIN_REMOVE_PARTITION)
		snprintf(number, sizeof(number), "%u%s", s.partition, s.list != NULL ? " " : "");
	if (s.checks || s.repairs)
		snprintf(number, sizeof(number), "%s", s.checks ? "check" : "repair");
	snprintf(detail, sizeof(detail), "%s%s", number, addresses.failed ? "" : (const char *)addresses.data);
	audit_write(m->io->f->options.node_id, actions[s.kind], detail, by,
		    code == QUERY_OK ? "ok" : m->io->error.message);
	log_set_request_id(NULL);
	buf_fini(&addresses);
	if (m->job == NULL)
		return;
	m->job->error = m->io->error;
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
		query_error_set(&job->error, QUERY_TIMEOUT, "the request timed out, but %s",
				job->statement->checks || job->statement->repairs
				    ? "the statement continues; the master's log will have its result"
				    : "the change continues; see SHOW PARTITIONS");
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

	assert(m->io->txn == NULL); /* Clients would wait for the locks, and a job may need them. */
	for (uint64_t now_ms = clock_mono_ms(), end_ms = now_ms + ms;; thread_wait(&m->thread, end_ms - now_ms)) {
		if (m->has_statement)
			expire_jobs(m);
		else
			run_jobs(m);
		/* An ADD has a term of its own. */
		if (!group_io_is_master(m->io, &view) || (!m->has_statement && view.term != m->term))
			return query_error_set(&m->io->error, QUERY_NO_MASTER, "this node is no longer the master");
		if ((now_ms = clock_mono_ms()) >= end_ms)
			return QUERY_OK;
	}
}

enum query_code mover_pace(struct mover *m, uint64_t began_ms)
{
	uint64_t lsn = store_visible_lsn(m->io->f->options.store);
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

	if (feed_state_read(m->io->conn, &feed, &m->io->error) != QUERY_OK)
		return m->io->error.code;
	return feed.is_private ? group_io_write(m->io, NULL, FEED_SWITCH_PRIVATE_OFF) : QUERY_OK;
}

/* A partition without buckets may have been removed while it was away, or may have missed the outcome of its own
 * removal. Its copied tables are then out of date. */
static enum query_code notice_removal(struct mover *m, const struct catalog *catalog)
{
	static const char leave[] = "DELETE FROM _grizzly_partitions WHERE number = (SELECT self FROM _grizzly_group);"
				    "UPDATE _grizzly_group SET revision = revision + 1";
	static const struct step question = {STEP_KIND_DESCRIBE,
					     .describe_op = DESCRIBE_REPAIR}; /* also from a new address */
	struct json *description;
	bool is_removed;

	if (shares_count(catalog->owners, catalog->self) > 0 || !partition_set_has(catalog->members, catalog->self) ||
	    group_io_ask(m->io, catalog, partition_set_of(1), &question) != QUERY_OK)
		return QUERY_OK;
	description = round_description(&m->io->round, 1);
	is_removed = json_get_bool(description, "sender_is_removed");
	json_free(description);
	return is_removed ? group_io_write(m->io, leave, FEED_SWITCH_NONE) : QUERY_OK;
}

/* Sets *wait_ms to the time until it should be called again. */
static enum query_code look_after_group(struct mover *m, uint64_t *wait_ms)
{
	const struct catalog *cached;
	struct catalog *catalog;
	bool has_advanced = false;
	enum query_code code;

	if (group_io_connect(m->io) != QUERY_OK || group_catalog(m->io->conn, &cached, &m->io->error) != QUERY_OK)
		return m->io->error.code;
	if (cached == NULL)
		return QUERY_OK;
	catalog = catalog_ref(cached);
	code = notice_removal(m, catalog); /* first, because the move of a removed partition fails */
	if (code == QUERY_OK)
		code = move_advance(m, catalog, &has_advanced);
	if (code == QUERY_OK)
		code = stop_private_feed(m);
	if (code == QUERY_OK && !has_advanced && record_copies_expire(m->io) != QUERY_OK)
		log_debug("partitions: cannot delete old idempotency records yet: %s", m->io->error.message);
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
		bool may_move = group_io_is_master(m->io, &view) && fence_check(m->io->f, &m->io->error) == QUERY_OK;

		m->term = view.term;
		run_jobs(m);
		wait_ms = view.role == WIRE_ROLE_MASTER && !may_move ? RETRY_MS : THREAD_FOREVER;
		if (may_move && look_after_group(m, &wait_ms) != QUERY_OK) {
			if (strcmp(logged, m->io->error.message) != 0)
				log_warn("partitions: the move is paused, and will be retried: %s",
					 m->io->error.message);
			memcpy(logged, m->io->error.message, sizeof(logged));
			mover_report(m, 0, 0, MOVE_WAITING " %s", logged);
			mover_pause(m, RETRY_MS); /* the next pass notices a change of the role */
			wait_ms = 0;
		} else {
			logged[0] = '\0';
			mover_report(m, 0, 0, "%s", "");
		}
		round_clear(&m->io->round);
		if (wait_ms == THREAD_FOREVER)
			group_io_disconnect(m->io);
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

enum db_err mover_create(struct mover **out, struct frontend *f, struct errmsg *em)
{
	struct mover *m = calloc(1, sizeof(*m));

	*out = NULL;
	if (m == NULL || (m->io = group_io_create(f, &m->thread)) == NULL) {
		free(m);
		return errmsg_set(em, DB_NOMEM, "out of memory");
	}
	pthread_mutex_init(&m->mutex, NULL);
	*out = m;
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
	assert(m->job == NULL);
	group_io_free(m->io);
	pthread_mutex_destroy(&m->mutex);
	for (unsigned p = 1; p <= PARTITIONS_MAX; p++)
		sqlite3_free(m->named[p]);
	free(m);
}
