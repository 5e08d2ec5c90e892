/* fetch.c - see reads.h: gets the remote rows, on a thread that may wait for the network. */
#include "federation/reads/reads_priv.h"

#include <sys/param.h>

#include "common/file/space.h"
#include "common/store/store.h"
#include "federation/reads/key_query.h"
#include "federation/rewrite.h"
#include "federation/run_passes.h"
#include "federation/scan/scan_keys.h"
#include "federation/scan/scan_result.h"
#include "federation/scan/scan_study.h"
#include "federation/scan/virtual_table.h"

#define DISK_BYTES_OF_A_BYTE 256 /* so that the limits of a transaction's log also bound its files */
#define BYTES_OF_A_SCAN      512

/* A read can stream a table of any size, but here all rows are kept. So they may use more of the disk. */
static struct row_budget budget_of(const struct fetched_rows *f)
{
	struct row_budget budget = remote_job_budget(&f->job);

	budget.disk_left = MAX(budget.disk_left, space_free_bytes(budget.dir) / 2);
	if (f->options.memory_bytes != 0)
		budget.memory_left = f->options.memory_bytes;
	return budget;
}

static size_t count_bytes(const struct fetched_rows *f)
{
	const struct remote_query *q = &f->query;
	size_t bytes = sizeof(*f) + f->random.bytes.cap + q->table_count * sizeof(struct remote_table);

	bytes += f->budget.memory_left - q->budget.memory_left;
	bytes += (f->budget.disk_left - q->budget.disk_left) / DISK_BYTES_OF_A_BYTE;
	return bytes + q->scan_count * BYTES_OF_A_SCAN;
}

/* True: there were too many keys for the plan, so SQLite must make another one. */
static bool replans(struct remote_query *q)
{
	if (!q->replan)
		return false;
	q->prefer_keys = q->replan = false;
	return true;
}

/* ---- the first fetch */

static enum query_code run_passes(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	const struct query_request *request = &f->reads.request;
	struct remote_query *q = &f->query;

	remote_results_prefetch(q);
	for (int pass = 0; pass < REMOTE_PASSES_MAX && q->error.code == QUERY_OK; pass++) {
		q->missed = q->abort = false;
		f->random.read = 0;
		if (!remote_key_queries_run(q, c, request) && !f->options.has_own_schema && c->guard.stop == GUARD_GO)
			remote_tables_doubt_parts(q);
		if (q->stale && q->error.code == QUERY_OK)
			return query_error_set(error, QUERY_INTERNAL, "the rewritten statement cannot be prepared");
		if (q->error.code == QUERY_OK && c->guard.stop != GUARD_GO)
			return conn_error(c, SQLITE_INTERRUPT, error);
		if (q->error.code != QUERY_OK || !q->missed || remote_keys_fetch(q) != QUERY_OK)
			break;
		if (replans(q) && remote_study(q, c, request, error) != QUERY_OK)
			return error->code;
	}
	return QUERY_OK;
}

static enum query_code find_rows(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	struct run r = {.c = c, .request = &f->reads.request, .error = error};
	enum query_code code;

	c->randomness.source = &f->random;
	store_stop_clock(remote_reads_time(&f->reads));
	code = remote_prepare(&f->query, &r);
	counters_set(&c->counters, &r.request->counters);
	if (code == QUERY_OK && !f->options.needs_only_schemas)
		code = run_passes(f, c, error);
	counters_set(&c->counters, &(struct counter_values){0});
	store_stop_clock(0);
	c->randomness.source = NULL;
	statement_cache_clear(c->cache);
	remote_vtab_unregister(&f->query, c->db);
	return code;
}

static size_t count_remote_statements(const struct federated_request *fr)
{
	size_t count = 0;

	for (size_t i = 0; i < fr->request->statement_count; i++)
		for (size_t j = 0; fr->texts[i] != NULL && j < fr->texts[i]->statement_count; j++)
			count += fr->texts[i]->statements[j].ref_count > 0;
	return count;
}

static enum query_code rewrite(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	struct query_request *rewritten = &f->reads.request;
	struct remote_query *q = &f->query;

	q->local = c;
	q->has_own_schema = f->options.has_own_schema;
	q->extensions = c->options.extensions;
	q->schemas = f->job.federation->schemas;
	q->budget = f->budget = budget_of(f);
	q->keeps_rows = true;
	q->expects_misses = f->options.has_own_schema || f->options.has_own_rows || f->reads.has_missed;
	q->prefer_keys = f->options.has_own_schema; /* The tables that cannot be counted here are usually small. */
	q->trial.rows = UINT64_MAX;
	q->is_batch = count_remote_statements(f->job.request) > REMOTE_BATCH_MIN;
	if (conn_ask(c, "PRAGMA main.schema_version", NULL, &f->schema_version, error) != QUERY_OK ||
	    remote_find_encoding(q, c, error) != QUERY_OK ||
	    remote_rewrite(q, f->job.request, rewritten, error) != QUERY_OK)
		return error->code;
	rewritten->asked = f->job.request->request;
	rewritten->remote = &f->reads;
	return QUERY_OK;
}

static enum query_code fetch_first(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	const int rc = conn_control(c, CONN_BEGIN);
	enum query_code code = rc == SQLITE_OK ? rewrite(f, c, error) : conn_error(c, rc, error);

	guard_arm(&c->guard, 0, f->job.asker->deadline_ms, f->job.asker->cancelled);
	if (code == QUERY_OK)
		code = find_rows(f, c, error);
	guard_disarm(&c->guard);
	conn_rollback(c);
	return code;
}

/* ---- any fetch */

/* An error in the statement is the client's only if the remote schemas are confirmed, so that comes last. */
static enum query_code try_fetch(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	struct remote_query *q = &f->query;

	q->mode = REMOTE_FETCHING;
	q->asker = f->job.asker;
	if (f->reads.request.statements == NULL && fetch_first(f, c, error) != QUERY_OK)
		return error->code;
	if (q->error.code == QUERY_OK && remote_results_settle(q) == QUERY_OK && remote_keys_fetch(q) == QUERY_OK) {
		replans(q);
		remote_tables_confirm(q);
	}
	if (q->error.code != QUERY_OK)
		*error = q->error;
	return q->error.code;
}

static enum query_code fetch(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	struct remote_query *q = &f->query;

	if (++f->fetch_count > REMOTE_PASSES_MAX)
		return remote_refuse_passes(error);
	if (remote_job_list_clusters(&f->job, error) != QUERY_OK)
		return error->code;
	do {
		if (q->stale) {
			fetched_rows_clear(f);
			q->beginnings += !remote_asker_restart(f->job.asker);
		}
		*error = (struct query_error){.statement = -1};
		if (try_fetch(f, c, error) != QUERY_OK)
			remote_consider_restart(q, error);
	} while (error->code != QUERY_OK && q->stale && q->beginnings < REMOTE_BEGINNINGS_MAX);
	q->asker = NULL; /* Other threads use the rows. */
	q->local = NULL;
	return error->code;
}

void remote_reads_fetch(struct remote_reads *reads, struct query_conn *c, const struct query_read_limits *limits)
{
	struct fetched_rows *f = fetched_rows_of(reads);

	f->job.asker->deadline_ms = limits->deadline_ms;
	f->job.asker->cancelled = limits->cancelled;
	if (fetch(f, c, &reads->error) == QUERY_OK) {
		reads->bytes = count_bytes(f);
		return;
	}
	fetched_rows_clear(f);
	if (limits->cancelled != NULL && atomic_load(limits->cancelled))
		query_error_set(&reads->error, QUERY_NO_MASTER, "the node is stopping; the request was not executed");
}
