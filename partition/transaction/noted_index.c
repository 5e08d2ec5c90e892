/*
 * noted_index.c - a master builds the index that a transaction has noted in _grizzly_indexes.
 *
 * The statement is an ordinary write job, which the writer runs in slices (master/index/index_build.h). A second job
 * removes the note, so a new master begins again if its predecessor has not finished. Other DDL waits for the removal.
 */
#include <stdlib.h>

#include "common/api/known_messages.h"
#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "engine/query/ddl/schema_edit.h"
#include "gateway/destinations.h"

#define BUILD_MS_MAX ((uint64_t)7 * 86400000)
#define RETRY_MS     5000

struct noted_index {
	struct front_worker *worker;
	struct query_statement statement;
	struct query_request request;
	struct write_job job;
	struct http_task task;
};

static void end(struct noted_index *n, const char *why)
{
	if (why != NULL)
		log_warn("cannot build this partition's part of an index, and will retry: %s", why);
	n->worker->index_due_ms = why != NULL ? clock_mono_ms() + RETRY_MS : 0;
	buf_fini(&n->job.answer);
	sqlite3_free((char *)n->statement.sql);
	free(n);
}

static void on_job_done(struct write_job *job)
{
	struct noted_index *n = CONTAINER_OF(job, struct noted_index, job);

	http_worker_post(n->worker->worker, &n->task);
}

static void submit(struct noted_index *n, const char *trusted_sql)
{
	const struct role_functions *role = &frontend_get_options(n->worker->frontend)->role;
	struct errmsg em = {0};
	enum db_err err;

	buf_fini(&n->job.answer);
	n->job = (struct write_job){.request = &n->request,
				    .trusted_sql = trusted_sql,
				    .deadline_ms = clock_mono_ms() + BUILD_MS_MAX,
				    .done = on_job_done};
	err = role->submit(role->roles, &n->job, &em);
	if (err != DB_OK)
		end(n, err == DB_CLOSED ? NULL : db_err_text(err));
}

static void on_written(struct http_task *task)
{
	struct noted_index *n = CONTAINER_OF(task, struct noted_index, task);
	const struct write_job *job = &n->job;

	/* The router has seen that the name was free, so an index of that name is the work of an earlier master. */
	if (job->outcome == WRITE_ERROR && !message_is(job->error.message, MESSAGE_ALREADY_EXISTS)) {
		end(n, job->error.message);
	} else if (job->outcome == WRITE_MOVED || job->trusted_sql != NULL) {
		end(n, NULL);
	} else {
		n->request.statement_count = 0;
		submit(n, "DELETE FROM _grizzly_indexes");
	}
}

void noted_index_look_after(struct front_worker *w)
{
	static const struct partition_claim waits_for_locks = {.all = true};
	const uint64_t lsn = front_visible_lsn(w);
	struct query_error error = {0};
	struct noted_index *n;
	char *sql;

	if (clock_mono_ms() < w->index_due_ms || lsn == w->no_index_lsn)
		return;
	sql = schema_ask(w->conn, &error, "SELECT sql FROM _grizzly_indexes");
	if (error.code != QUERY_OK) {
		log_warn("cannot look for an index to build: %s", error.message);
		w->index_due_ms = clock_mono_ms() + RETRY_MS;
	} else if (sql == NULL) {
		w->no_index_lsn = lsn;
	}
	if (sql == NULL || (n = calloc(1, sizeof(*n))) == NULL) {
		sqlite3_free(sql);
		return;
	}
	w->index_due_ms = UINT64_MAX;
	n->worker = w;
	n->task.run = on_written;
	n->statement = (struct query_statement){.sql = sql, .sql_len = strlen(sql)};
	n->request = (struct query_request){
	    .role = AUTH_ADMIN, .statements = &n->statement, .statement_count = 1, .claim = &waits_for_locks};
	submit(n, NULL);
}
