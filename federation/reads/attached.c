/* attached.c - see engine/query/remote_reads.h: runs statements over the fetched rows. It never uses the network. */
#include "federation/reads/reads_priv.h"

#include <assert.h>

#include "common/store/store.h"
#include "federation/pushdown/pushdown.h"
#include "federation/reads/key_query.h"
#include "federation/run_passes.h"
#include "federation/scan/scan_study.h"
#include "federation/scan/virtual_table.h"

static void begin_pass(struct remote_query *q, enum remote_mode mode)
{
	q->mode = mode;
	q->missed = q->abort = false;
}

/* A pass that only reads what is there leaves no trace of its failure. */
static void forget_failure(struct remote_query *q)
{
	q->error.code = QUERY_OK;
	q->stale = false;
}

/* The next fetch also deals with a virtual table's error, for which it may begin anew. */
static bool needs_fetch(const struct remote_query *q)
{
	return q->missed || q->stale || q->error.code != QUERY_OK;
}

static enum query_code report_miss(struct fetched_rows *f, struct query_error *error)
{
	f->reads.has_missed = true;
	query_error_set(error, QUERY_OVERLOADED, "the statement needs other remote rows each time that it runs");
	error->reason = QUERY_REASON_REMOTE_MISS;
	return error->code;
}

/* The rewrite may depend on the types and collations of local columns. */
static enum query_code check_schema(struct fetched_rows *f, struct query_conn *c, struct query_error *error)
{
	int64_t version;

	if (f->options.has_own_schema)
		return remote_check_names(&f->query, c, error);
	if (conn_ask(c, "PRAGMA main.schema_version", NULL, &version, error) != QUERY_OK)
		return error->code;
	if (version != f->schema_version || c->scope.temporary)
		f->options.has_own_schema = f->query.stale = true;
	return QUERY_OK;
}

static void look_for_misses(struct fetched_rows *f, struct query_conn *c)
{
	begin_pass(&f->query, REMOTE_COLLECTING);
	remote_key_queries_run(&f->query, c, &f->reads.request);
}

enum query_code attached_begin(struct remote_reads *reads, struct query_conn *c, enum remote_use use,
			       struct query_error *error)
{
	struct fetched_rows *f = fetched_rows_of(reads);
	struct remote_query *q = &f->query;
	int rc;

	assert(c->remote == NULL && reads->error.code == QUERY_OK && reads->request.statements != NULL);
	f->mode = use == REMOTE_USE_REPLAY ? REMOTE_REPLAYING : REMOTE_STRICT;
	begin_pass(q, f->mode);
	error->code = QUERY_OK;
	if (use != REMOTE_USE_REPLAY && check_schema(f, c, error) != QUERY_OK)
		return error->code;
	if (use == REMOTE_USE_REQUEST)
		store_stop_clock(remote_reads_time(reads));
	c->remote = reads;
	c->randomness.source = &f->random;
	f->random.read = 0;
	rc = remote_vtab_register(q, c->db);
	if (rc == SQLITE_OK && use == REMOTE_USE_STREAM && !needs_fetch(q))
		look_for_misses(f, c);
	if (rc != SQLITE_OK || c->guard.stop != GUARD_GO)
		conn_error(c, rc != SQLITE_OK ? rc : SQLITE_INTERRUPT, error);
	else if (needs_fetch(q))
		report_miss(f, error);
	if (error->code != QUERY_OK)
		attached_end(reads, c);
	return error->code;
}

/* An R*Tree keeps a blob open from a write until the next savepoint, and SQLite removes no collation meanwhile. If this
 * fails, the collations stay as scan/missing_collations.h describes, and the caller notices any lost transaction. */
static void close_blobs(struct query_conn *c)
{
	struct query_error error;

	if (conn_in_transaction(c) && query_savepoint_open(c, &error) == QUERY_OK)
		query_savepoint_close(c, true, &error);
}

void attached_end(struct remote_reads *reads, struct query_conn *c)
{
	struct fetched_rows *f = fetched_rows_of(reads);

	statement_cache_clear(c->cache); /* SQLite expires all statements anyway when a virtual table goes. */
	if (!SLIST_EMPTY(&f->query.missing_collations))
		close_blobs(c);
	remote_vtab_unregister(&f->query, c->db);
	if (f->mode == REMOTE_REPLAYING)
		forget_failure(&f->query);
	store_stop_clock(0);
	c->randomness.source = NULL;
	c->remote = NULL;
}

/* ---- a statement */

/* The key query must generate no rowids, and the savepoint undoes what its functions may write. */
static enum query_code collect_keys(struct fetched_rows *f, const struct statement_run *r, size_t first_param)
{
	const struct binder binder = {.params = r->binder->params, .count = r->binder->count, .taken = first_param};
	struct query_conn *c = r->on->conn;

	reserved_rowids_end(c);
	if (r->on->may_write && query_savepoint_open(c, r->error) != QUERY_OK)
		return r->error->code;
	begin_pass(&f->query, REMOTE_COLLECTING);
	remote_key_query_run(c, r->statement, &binder);
	return r->on->may_write ? query_savepoint_close(c, false, r->error) : QUERY_OK;
}

enum execution_end attached_run(struct remote_reads *reads, struct statement_run *r, size_t first_param,
				enum execution_end (*run)(struct statement_run *r))
{
	struct fetched_rows *f = fetched_rows_of(reads);
	struct query_conn *c = r->on->conn;
	const struct counter_values counters = counters_get(&c->counters);
	const size_t random_read = f->random.read;
	struct query_error refusal;
	enum execution_end end;

	begin_pass(&f->query, f->mode);
	if (f->mode == REMOTE_REPLAYING)
		return run(r);
	/* Its plan may differ from that of the first fetch, which may not even have known its tables. */
	if (remote_study_statement(&f->query, c, r->statement, r->text) && f->options.has_own_schema &&
	    pushdown_check_again(&f->query, c, sqlite3_sql(r->statement->stmt), &refusal) != QUERY_OK)
		return executor_refuse(r, "SQLITE_ERROR", refusal.message);
	if (f->query.stale) {
		report_miss(f, r->error);
		return EXECUTION_FATAL;
	}
	end = run(r);
	if (end == EXECUTION_DONE && f->query.error.code != QUERY_OK) /* See scan/missing_collations.h. */
		return executor_abort(r, f->query.error.code, f->query.error.message);
	if (end != EXECUTION_FAILED || !needs_fetch(&f->query))
		return end;
	counters_set(&c->counters, &counters);
	if (c->random != NULL)
		c->random->read = 0;
	else
		f->random.read = random_read;
	if (f->query.error.code == QUERY_OK && collect_keys(f, r, first_param) != QUERY_OK)
		return EXECUTION_FATAL;
	if (c->guard.stop != GUARD_GO)
		return executor_fail(r, SQLITE_INTERRUPT);
	report_miss(f, r->error);
	return EXECUTION_FATAL;
}

/* ---- the probe that finds claims */

int attached_lend(struct remote_reads *reads, sqlite3 *db)
{
	struct remote_query *q = &fetched_rows_of(reads)->query;

	begin_pass(q, REMOTE_REPLAYING);
	return remote_vtab_register(q, db);
}

void attached_take_back(struct remote_reads *reads, sqlite3 *db)
{
	struct remote_query *q = &fetched_rows_of(reads)->query;

	remote_vtab_unregister(q, db);
	forget_failure(q);
}
