/* run_here.c - see run_here.h. */
#include "federation/run_here.h"

#include <stdio.h>

#include "federation/explain.h"
#include "federation/rewrite.h"
#include "federation/run_passes.h"
#include "federation/scan/scan.h"
#include "federation/scan/virtual_table.h"
#include "engine/query/run_encoding.h"

#define STATEMENTS_MAX 64
#define MEMORY_MAX     ((size_t)24 << 20) /* of rows that one query keeps; more go to disk */
#define DISK_MAX       ((size_t)2 << 30)

/* ---- in a snapshot */

/* The connection lends its sqlite3 handle, its guard and its authorizer; statements are prepared in a cache of their
 * own, because they hold the request's virtual tables. */
static enum query_outcome run_in_snapshot(struct remote_prepared *p, struct run *r, const struct remote_job *job,
					  uint64_t *lsn)
{
	struct remote_query *q = &p->query;
	struct query_conn *c = r->c;
	struct statement_cache *shared = c->cache;
	enum query_outcome outcome = QUERY_FAILED;
	int rc = conn_control(c, CONN_BEGIN);

	if (rc != SQLITE_OK) {
		conn_error(c, rc, r->error);
		return QUERY_FAILED;
	}
	conn_snapshot_lsn(c);
	if (p->statements == NULL)
		p->statements = statement_cache_create(c->db, &c->authorizer, STATEMENTS_MAX);
	c->cache = p->statements;
	guard_arm(&c->guard, 0, job->limits->deadline_ms, job->limits->cancelled);
	pace_begin(&c->pace, QUERY_PATIENT, r->request);
	if (c->cache != NULL)
		outcome = remote_is_explained(job->request) ? remote_explain(q, r, job->request)
							    : remote_run(q, r, job->sink, job->time_us);
	else
		query_error_set(r->error, QUERY_INTERNAL, "out of memory");
	pace_relax(&c->pace);
	*lsn = conn_snapshot_lsn(c);
	guard_disarm(&c->guard);
	c->cache = shared;
	if (outcome == QUERY_ANSWERED && (rc = conn_control(c, CONN_COMMIT)) != SQLITE_OK) {
		conn_error(c, rc, r->error);
		outcome = QUERY_FAILED;
	}
	if (outcome != QUERY_ANSWERED)
		conn_rollback(c);
	return outcome;
}

/* ---- around it */

/* The nodes in the order of their first mention. */
enum query_code remote_job_list_clusters(struct remote_job *job, struct query_error *error)
{
	const struct federated_request *fr = job->request;
	struct remote_asker *asker = job->asker;
	size_t i, j;

	asker->request = fr->request;
	for (i = 0; i < fr->request->statement_count; i++)
		for (j = 0; fr->texts[i] != NULL && j < fr->texts[i]->ref_count; j++)
			if (!remote_asker_mention(asker, fr->texts[i]->refs[j].address))
				return query_error_set(error, QUERY_INTERNAL, "out of memory");
	return QUERY_OK;
}

/* What SQLite does not find may be new in another node's table: what was remembered of it goes. */
static void doubt_schemas(struct remote_query *q)
{
	size_t i;

	for (i = 0; i < q->table_count; i++) {
		if (!q->tables[i]->cached)
			continue;
		remote_schemas_forget(q->schemas, q->tables[i]->address, REMOTE_ANY_VERSION);
		q->stale = true;
	}
}

void remote_consider_restart(struct remote_query *q, const struct query_error *error)
{
	if (error->code == QUERY_SQL_ERROR)
		doubt_schemas(q);
	if (!q->stale && (error->code == QUERY_SQL_ERROR || q->error.code == QUERY_TOO_LARGE))
		remote_tables_doubt_parts(q);
	q->stale |= q->asker->must_restart;
}

/* How this node's database keeps its texts, which is how it orders them. */
enum query_code remote_find_encoding(struct remote_query *q, struct query_conn *c, struct query_error *error)
{
	struct sql_cursor row = conn_open_cursor(c, "PRAGMA encoding");

	if (sql_next(&row))
		snprintf(q->encoding, sizeof(q->encoding), "%s", sql_text(&row, 0));
	return conn_close_cursor(c, &row, error);
}

/* Sets r->request to the request that runs here. */
static enum query_code rewrite(struct remote_query *q, struct run *r, const struct remote_job *job,
			       struct query_request *rewritten)
{
	if (remote_explains_whole(job->request)) {
		r->request = job->request->request;
		return QUERY_OK;
	}
	r->request = rewritten;
	if (job->rewrite != NULL)
		return job->rewrite(job->arg, q, rewritten, r->error);
	if (remote_find_encoding(q, r->c, r->error) != QUERY_OK)
		return r->error->code;
	return remote_rewrite(q, job->request, rewritten, r->error);
}

/* From the schemas to the end of the answer. *again: another node's schema turned out to have changed, or LIKE and GLOB
 * must be ours (pace.h), and nothing was sent. */
static enum query_outcome begin(struct remote_prepared *p, struct run *r, const struct remote_job *job, bool *again)
{
	struct remote_query *q = &p->query;
	struct query_request rewritten = {0};
	enum query_outcome outcome = QUERY_FAILED;
	size_t start = r->out->len;
	uint64_t lsn = 0;

	*again = false;
	if (rewrite(q, r, job, &rewritten) == QUERY_OK)
		outcome = run_in_snapshot(p, r, job, &lsn);
	if (outcome == QUERY_ANSWERED) {
		r->sink = job->sink;
		run_encode_trailer(r, job->rewrite != NULL ? job->lsn : lsn, job->started_us);
		if (run_is_one_object(r))
			remote_asker_put(q->asker, r->out);
		run_encode_success(r);
		if (r->out->failed)
			outcome = run_out_of_memory(r);
	}
	if (outcome != QUERY_ANSWERED) {
		remote_consider_restart(q, r->error);
		*again =
		    !q->sent && outcome == QUERY_FAILED && (q->stale || pace_runs_again(&r->c->pace, &r->c->guard));
		if (*again)
			r->out->len = start;
		else
			outcome = run_break_off(r, outcome);
	}
	remote_rewrite_fini(&rewritten);
	return outcome;
}

/* ---- the job */

void remote_job_init(struct remote_job *job, const struct federation *f, const struct federated_request *fr,
		     const struct query_read_limits *limits)
{
	*job = (struct remote_job){.federation = f, .request = fr, .limits = limits};
	job->asker = &job->own_asker;
	job->own_asker = (struct remote_asker){.pool = f->pool,
					       .access = f->access,
					       .releases = f->releases,
					       .waiter = f->waiter,
					       .deadline_ms = limits->deadline_ms,
					       .cancelled = limits->cancelled,
					       .hops = fr->hops};
	remote_asker_init(job->asker);
}

struct row_budget remote_job_budget(const struct remote_job *job)
{
	return (struct row_budget){MEMORY_MAX, DISK_MAX, job->federation->dir};
}

void remote_prepared_clear(struct remote_prepared *p, struct query_conn *c)
{
	statement_cache_free(p->statements);
	remote_vtab_unregister(&p->query, c->db);
	remote_scans_free(&p->query);
	remote_tables_free(&p->query);
	*p = (struct remote_prepared){0};
}

/* Drops all that belongs to the run that has succeeded. */
static void keep(struct remote_query *q)
{
	remote_scans_drop_rows(q);
	q->asker = NULL;
	q->group = NULL;
	q->sent = q->stale = false;
	q->is_prepared = true;
}

enum query_outcome remote_job_run(struct remote_job *job, const struct run *fresh)
{
	enum query_outcome outcome = QUERY_FAILED;
	struct remote_prepared own = {0}, *p = job->kept != NULL ? job->kept : &own;
	struct remote_query *q = &p->query;
	bool again = true, number_rows = false;
	unsigned i;

	if (job->rewrite == NULL && remote_job_list_clusters(job, fresh->error) != QUERY_OK)
		return QUERY_FAILED;
	for (i = 0; again && i < REMOTE_BEGINNINGS_MAX;) {
		struct run r = *fresh;

		q->asker = job->asker;
		q->schemas = job->federation->schemas;
		q->budget = remote_job_budget(job);
		q->beginnings = i;
		q->local = fresh->c;
		q->extensions = fresh->c->options.extensions;
		q->may_guess = true;
		q->number_rows |= number_rows;
		outcome = begin(p, &r, job, &again);
		job->rows = r.rows;
		number_rows = q->number_rows;
		if (outcome == QUERY_ANSWERED && p == job->kept)
			keep(q);
		else
			remote_prepared_clear(p, fresh->c);
		if (again && !remote_asker_restart(job->asker))
			i++;
	}
	return outcome;
}

enum query_outcome run_here(const struct federation *f, struct query_conn *c, const struct federated_request *fr,
			    const struct query_read_limits *limits, const struct query_sink *sink, uint64_t started_us,
			    struct buf *out, struct query_error *error)
{
	const struct run fresh = {.c = c,
				  .error = error,
				  .out = out,
				  .limits.bytes_max = limits->bytes_max,
				  .reading = true,
				  .start = out->len,
				  .whole = out->len};
	enum query_outcome outcome;
	struct remote_job job;

	remote_job_init(&job, f, fr, limits);
	job.sink = sink;
	job.started_us = started_us;
	outcome = remote_job_run(&job, &fresh);
	remote_asker_fini(job.asker);
	return outcome;
}
