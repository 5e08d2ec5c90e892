/*
 * exec_write.c - the writing half of exec.h. Called by the one writer thread of a master.
 *
 * A batch is one SQLite transaction, each request a savepoint in it. SQLite itself may end the whole transaction when a
 * statement fails; conn_in_transaction() tells afterwards, and the caller is told by *batch_lost.
 */
#include "engine/query/ddl/built_index.h"
#include "engine/query/feed/capture.h"
#include "engine/query/partition_rules/group_priv.h"
#include "engine/query/remote_reads.h"
#include "engine/query/result_list.h"
#include "engine/query/run.h"

enum db_err query_batch_begin(struct query_conn *c, struct errmsg *em)
{
	int rc = conn_control(c, CONN_BEGIN_IMMEDIATE);

	if (rc == SQLITE_OK && c->capture != NULL)
		rc = capture_begin_batch(c);
	if (rc != SQLITE_OK) {
		enum db_err err = conn_db_error(c, rc, em, "cannot begin a transaction");

		conn_rollback(c);
		return err;
	}
	c->in_batch = true;
	c->may_miscount_violations = false;
	return DB_OK;
}

enum db_err query_batch_commit(struct query_conn *c, struct errmsg *em)
{
	struct query_error error;
	enum db_err err = DB_OK;
	bool records_indexes;
	int rc;

	c->in_batch = false;
	if (!conn_in_transaction(c))
		return errmsg_set(em, DB_INVALID, "cannot commit: the transaction was rolled back before");
	if (c->ids.is_unstored && (rc = generated_ids_store(c)) != SQLITE_OK)
		err = conn_db_error(c, rc, em, "cannot reserve ids");
	records_indexes = err == DB_OK && index_libraries_is_due(c);
	if (records_indexes && index_libraries_record(c, &error) != QUERY_OK)
		err = errmsg_set(em, DB_IO, "cannot update _grizzly_libraries: %s", error.message);
	if (err == DB_OK && c->capture != NULL)
		err = capture_store(c, em);
	if (err == DB_OK && (rc = conn_control(c, CONN_COMMIT)) != SQLITE_OK)
		err = conn_db_error(c, rc, em, "cannot commit");
	conn_rollback(c); /* does nothing after a commit */
	if (err == DB_OK && records_indexes)
		index_libraries_on_commit(c);
	return err;
}

void query_batch_rollback(struct query_conn *c)
{
	c->in_batch = false;
	conn_rollback(c);
}

/* The guard may be armed, and must not interrupt it. */
static enum query_code control_unguarded(struct query_conn *c, enum conn_control which, struct query_error *error)
{
	bool armed = c->guard.armed;
	int rc;

	c->guard.armed = false;
	rc = conn_control(c, which);
	c->guard.armed = armed;
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, error);
}

enum query_code query_savepoint_open(struct query_conn *c, struct query_error *error)
{
	return control_unguarded(c, CONN_SAVEPOINT, error);
}

enum query_code query_savepoint_close(struct query_conn *c, bool keeps, struct query_error *error)
{
	enum query_code code = keeps ? QUERY_OK : control_unguarded(c, CONN_ROLLBACK_TO, error);

	if (code == QUERY_OK)
		code = control_unguarded(c, CONN_RELEASE, error);
	if (code != QUERY_OK) {
		guard_disarm(&c->guard);
		conn_rollback(c);
	}
	return code;
}

/* Undoes the request. Returns false when that took the whole transaction, or SQLite had taken it already. */
static bool undo(struct query_conn *c)
{
	return conn_in_transaction(c) && query_savepoint_close(c, false, &(struct query_error){0}) == QUERY_OK;
}

static enum query_outcome run_with_remote_rows(struct run *r, struct remote_reads *remote)
{
	enum query_outcome outcome;

	if (remote->ops->attach(remote, r->c, REMOTE_USE_REQUEST, r->error) != QUERY_OK)
		return QUERY_FAILED;
	outcome = run_request(r);
	remote->ops->detach(remote, r->c);
	return outcome;
}

static enum query_code run_guarded(struct run *r, uint64_t deadline_ms)
{
	enum query_outcome outcome;

	guard_arm(&r->c->guard, 0, deadline_ms, r->request->cancelled);
	pace_begin(&r->c->pace, r->c->write_pace, r->request);
	outcome = r->request->remote == NULL ? run_request(r) : run_with_remote_rows(r, r->request->remote);
	pace_relax(&r->c->pace);
	guard_disarm(&r->c->guard);
	if (outcome == QUERY_ABANDONED)
		return query_error_set(r->error, QUERY_TIMEOUT, "the client has left; its write was undone");
	return outcome == QUERY_ANSWERED ? QUERY_OK : r->error->code;
}

static enum query_code begin_request(struct run *r)
{
	int rc;

	authorizer_enter(&r->c->authorizer, AUTHORIZER_TRUSTED);
	rc = counters_begin_request(&r->c->counters);
	if (!counter_values_are_zero(&r->request->counters))
		counters_set(&r->c->counters, &r->request->counters);
	r->c->authorizer.phase = AUTHORIZER_STEP;
	return rc == SQLITE_OK ? QUERY_OK : conn_error(r->c, rc, r->error);
}

static enum query_code run_and_check(struct run *r, uint64_t deadline_ms)
{
	enum query_code code = group_begin_write(r->c, r->request->claim, false, r->error);

	if (code == QUERY_OK)
		code = begin_request(r);
	if (code == QUERY_OK)
		code = built_index_finish(r->c, r->error);
	if (code == QUERY_OK)
		code = run_guarded(r, deadline_ms);
	if (code == QUERY_OK)
		code = scope_check_deferred(r->c, r->error);
	if (code == QUERY_OK)
		code = scope_drop_temporary(r->c, r->error);
	if (code == QUERY_OK)
		code = group_check_schema(r->c, r->error);
	group_end(r->c);
	return code;
}

/* The same for a request with a request_id: not twice, and with a receipt. */
static enum query_code run_once(struct run *r, uint64_t deadline_ms)
{
	struct query_conn *c = r->c;
	bool found;
	enum query_code code;

	if (receipts_is_revocation(r->request))
		return receipts_revoke(c, r->request->request_id, r->out, r->error);
	code = receipts_find(c, r->request, LOOKUP_TO_DECIDE, r->out, &found, &c->repeated_lsn, r->error);
	if (code != QUERY_OK || found)
		return code;
	code = run_and_check(r, deadline_ms);
	if (code == QUERY_OK && r->wrote)
		code = receipts_keep(c, r->request, r->out->data + r->start, r->out->len - r->start, r->error);
	return code;
}

/* Runs the request between a savepoint and its release. */
static enum query_code run_in_savepoint(struct run *r, uint64_t deadline_ms)
{
	struct query_conn *c = r->c;
	enum query_code code;
	int rc = conn_control(c, CONN_SAVEPOINT);

	if (rc != SQLITE_OK)
		return conn_error(c, rc, r->error);
	code = r->request->request_id != NULL ? run_once(r, deadline_ms) : run_and_check(r, deadline_ms);
	if (code == QUERY_OK && c->capture != NULL)
		code = capture_end_transaction(c, r->request->request_id, r->error);
	if (code != QUERY_OK)
		return code;
	rc = conn_control(c, CONN_RELEASE); /* outside a batch this commits */
	return rc == SQLITE_OK ? QUERY_OK : conn_error(c, rc, r->error);
}

/* VACUUM refuses to run in any transaction, a savepoint included. */
static bool is_alone(struct query_conn *c, const struct query_request *request)
{
	struct query_error ignored; /* whatever it is, the run meets it again */
	enum query_kind kind;

	return !c->in_batch && query_classify(c, request, &kind, &ignored) == QUERY_OK &&
	       kind == QUERY_KIND_WRITE_ALONE;
}

enum query_code query_write_trusted(struct query_conn *c, const char *sql, struct query_error *error, bool *batch_lost)
{
	int rc;

	*batch_lost = !c->in_batch || !conn_in_transaction(c);
	if (*batch_lost)
		return query_error_set(error, QUERY_INTERNAL, "there is no transaction for it");
	if ((rc = conn_control(c, CONN_SAVEPOINT)) == SQLITE_OK)
		rc = conn_run(c, sql);
	if (strstr(sql, "_grizzly_group") != NULL)
		group_forget_catalog(c);
	if (rc == SQLITE_OK && (rc = conn_control(c, CONN_RELEASE)) == SQLITE_OK)
		return QUERY_OK;
	conn_error(c, rc, error);
	*batch_lost = !undo(c);
	return error->code;
}

/* VACUUM may renumber the rows of an ordinary table, which a prepared transaction must find again. */
static enum query_code run_alone(struct run *r, uint64_t deadline_ms)
{
	static const struct partition_claim ordinary = {.ordinary = true};
	enum query_code code = group_begin_write(r->c, r->request->claim != NULL ? &ordinary : NULL, true, r->error);

	group_end(r->c);
	return code == QUERY_OK ? run_guarded(r, deadline_ms) : code;
}

static enum query_code write_once(struct run *r, uint64_t deadline_ms, bool *batch_lost)
{
	struct query_conn *c = r->c;
	enum query_code code;

	*batch_lost = c->in_batch && !conn_in_transaction(c);
	c->repeated_lsn = 0;
	c->foreign_keys_failed = false;
	c->pace.outgrown = false; /* the request may fail before it has a pace */
	if (*batch_lost)
		return query_error_set(r->error, QUERY_INTERNAL,
				       "the transaction of this batch was rolled back before");
	r->alone_allowed = is_alone(c, r->request);
	c->rowids.leaves_gap = r->request->leaves_key_gap;
	code = r->alone_allowed ? run_alone(r, deadline_ms) : run_in_savepoint(r, deadline_ms);
	c->rowids.leaves_gap = false;
	if (code != QUERY_OK) {
		run_break_off(r, QUERY_FAILED);
		if (!r->alone_allowed && !undo(c))
			*batch_lost = c->in_batch;
	}
	scope_reset(c);
	return code;
}

enum query_code run_as_write(const struct run *fresh, uint64_t deadline_ms, bool *batch_lost)
{
	struct query_conn *c = fresh->c;
	struct query_error *error = fresh->error;
	const struct query_error none = *error;
	struct run r = *fresh;
	enum query_code code = write_once(&r, deadline_ms, batch_lost);

	while (code != QUERY_OK && !*batch_lost && pace_runs_again(&c->pace, &c->guard)) {
		*error = none;
		r = *fresh;
		code = write_once(&r, deadline_ms, batch_lost);
	}
	return code;
}

enum query_code query_write(struct query_conn *c, const struct query_request *request, uint64_t deadline_ms,
			    struct buf *out, struct query_error *error, bool *batch_lost)
{
	const struct run r = {
	    .c = c,
	    .request = request,
	    .error = error,
	    .out = out,
	    .limits.bytes_max = c->options.result_bytes_max,
	    .typed = result_list_is_wanted(request),
	    .start = out->len,
	    .whole = out->len,
	};

	return run_as_write(&r, deadline_ms, batch_lost);
}

bool query_write_outgrew_pace(const struct query_conn *c)
{
	return c->pace.outgrown && c->write_pace == QUERY_BRISK;
}
