/*
 * execute_step.c - a master runs the step `execute`: statements of an open transaction, on its private connection.
 *
 * The step stores nothing, and the commit runs the statements again and compares their results. So a step that is lost,
 * late or repeated costs at most a replay. Each new snapshot gets a random name, which only its own reply has.
 */
#include <assert.h>
#include <stdlib.h>

#include "common/base/container.h"
#include "common/base/known_texts.h"
#include "engine/query/partition_rules/group.h"
#include "engine/transaction/conn_pool.h"
#include "gateway/destinations.h"
#include "partition/claims/execute_claims.h"
#include "partition/router/send.h"

#define WORKER_STATEMENTS_MAX 100

struct execute {
	struct frontend *frontend;
	struct write_job *job;
	uint64_t ops_max; /* 0 on a slow-query thread */
	struct step_reply reply;
	struct buf results;
	struct slow_fill fill;
	struct step_claims claims;
	struct txn_id holder; /* a prepared transaction for which the step must wait */
	bool awaits_claims;
};

static bool note_holder(void *arg, const struct lock_holder *holder)
{
	struct execute *x = arg;
	struct step_reply *reply = &x->reply;

	x->holder = holder->id;
	if (holder->prepared != 0 && holder->prepared <= reply->stamp)
		reply->status = STEP_STATUS_LOCKED;
	return reply->status == STEP_STATUS_OK;
}

/* A prepared transaction may have been acknowledged, so a snapshot that lacks its changes is too old. Those that were
 * prepared after the first refusal do not count, or a busy key could never be read. Returns an SQLite code. */
static int look_for_prepared(struct execute *x, struct query_conn *c)
{
	const struct step *step = x->job->step;
	struct step_reply *reply = &x->reply;
	struct txn_facts facts = {.clock = step->stamp};
	int rc;

	reply->stamp = step->stamp != 0 ? step->stamp : UINT64_MAX;
	rc = locks_each_conflict(group_locks(c), &step->claim, note_holder, x);
	if (rc == SQLITE_OK && reply->status == STEP_STATUS_LOCKED && step->stamp == 0)
		rc = locks_read_facts(group_locks(c), step->id, &facts);
	reply->stamp = facts.clock;
	return rc;
}

/* A new master has no claims for the transactions that were prepared before it. */
static bool must_look_for_prepared(const struct write_job *job)
{
	const struct step *step = job->step;

	if (!(step->flags & STEP_FLAG_LOCKLESS))
		return false;
	return !(step->flags & STEP_FLAG_SAME_KEYS) ||
	       (step->claim_flags & CLAIM_FLAG_STATEMENTS && !job->part->has_run);
}

static bool is_stopping(void *frontend)
{
	return atomic_load(&((struct frontend *)frontend)->stopping);
}

static enum step_status run_statements(struct execute *x, struct query_conn *c)
{
	struct write_job *job = x->job;
	struct query_error *error = &x->reply.error;
	const struct sql_work before = c->work;
	enum statements_end end;
	bool is_too_long;

	c->write_pace = x->ops_max != 0 ? QUERY_BRISK : QUERY_PATIENT;
	guard_arm(&c->guard, x->ops_max, job->deadline_ms, job->request->cancelled);
	c->guard.allocations_max = x->ops_max != 0 ? GUARD_BRIEF_ALLOCATIONS : GUARD_MOST_ALLOCATIONS;
	c->guard.yields = is_stopping;
	c->guard.yields_arg = x->frontend;
	end = step_statements_run(c, job->step, &x->claims, &x->results, error);
	if (end == STATEMENTS_DONE && job->step->query != NULL)
		end = step_statements_query(c, job->request, job->step->stamp, &x->claims, &job->answer, error);
	if (job->request->activity != NULL)
		job->request->activity->step_work = sql_work_since(c->work, before);
	is_too_long = c->guard.stop == GUARD_OVER_BUDGET || c->pace.outgrown;
	c->guard.yields = NULL;
	guard_disarm(&c->guard);
	if ((x->awaits_claims = end == STATEMENTS_WAIT)) {
		buf_clear(&x->results);
		return execute_claims_await(job, &x->claims, &x->reply);
	}
	x->reply.can_go_on = end == STATEMENTS_FAILED && conn_in_transaction(c);
	if (end == STATEMENTS_DONE || end == STATEMENTS_CHANGED)
		return end == STATEMENTS_DONE ? STEP_STATUS_OK : STEP_STATUS_CHANGED;
	return is_too_long && !x->reply.can_go_on ? STEP_STATUS_TOO_LONG : STEP_STATUS_FAILED;
}

/* The router may have planned with a table that the connection's snapshot lacks, before it noticed the new catalog. If
 * the lookup fails, the statement keeps its own error. */
static bool has_failed_on_old_schema(const struct execute *x, struct query_conn *own)
{
	const uint64_t version = x->job->step->claim.version;
	const struct catalog *catalog;
	struct query_error error;

	if (!x->reply.can_go_on || x->reply.error.code != QUERY_SQL_ERROR || version == 0)
		return false;
	return group_catalog(own, &catalog, &error) == QUERY_OK && catalog != NULL && catalog->version > version;
}

static enum step_status run_checked(struct execute *x, struct query_conn *own, struct query_conn *c)
{
	const struct step *step = x->job->step;
	struct step_reply *reply = &x->reply;
	int rc;

	authorizer_enter(&c->authorizer, AUTHORIZER_STEP);
	if (must_look_for_prepared(x->job) && (rc = look_for_prepared(x, c)) != SQLITE_OK) {
		conn_error(c, rc, &reply->error);
		return STEP_STATUS_FAILED;
	}
	if (reply->status != STEP_STATUS_OK)
		return execute_claims_await_prepared(x->job, x->holder, reply);
	x->claims = execute_claims_for(x->job, own, c);
	group_set_hooks(c,
			&(struct group_hooks){.is_async = x->frontend->options.config->durability == DURABILITY_ASYNC});
	if (!step->starts_over)
		group_continue(c, &step->claim);
	else if (group_begin(c, &step->claim, &reply->error) != QUERY_OK)
		return reply->error.reason == QUERY_REASON_STALE_CATALOG ? STEP_STATUS_STALE : STEP_STATUS_FAILED;
	return run_statements(x, c);
}

static void run_on_connection(struct execute *x, struct query_conn *own)
{
	const struct step *step = x->job->step;
	struct conn_pool *pool = x->frontend->conns;
	struct step_reply *reply = &x->reply;
	uint64_t name = step->connection;
	struct pooled_conn *p;

	if (step->starts_over)
		sqlite3_randomness(sizeof(name), &name);
	name |= CONN_OWNER_GROUP;
	reply->lsn = store_visible_lsn(x->frontend->options.store);
	p = conn_pool_take(pool, name, step->position, &reply->error);
	if (step->starts_over && step->connection != 0) /* only now, so that no new statistics come in between */
		conn_pool_drop(pool, step->connection | CONN_OWNER_GROUP);
	if (p == NULL) {
		reply->status = STEP_STATUS_FAILED;
		return;
	}
	reply->status = p->is_resumed || step->starts_over ? run_checked(x, own, p->conn) : STEP_STATUS_EVICTED;
	group_end(p->conn);
	if (has_failed_on_old_schema(x, own)) {
		reply->status = STEP_STATUS_STALE;
		reply->can_go_on = false;
		buf_clear(&x->results);
	}
	if (reply->status == STEP_STATUS_OK || reply->can_go_on) {
		reply->connection = name;
		conn_pool_keep(pool, p, (step->starts_over ? 0 : step->position) + step->statement_count);
	} else {
		conn_pool_release(pool, p);
	}
}

/* If the key locks were lost before a row lock was granted, the statement may have missed the last holder's changes. */
static void confirm_key_locks(struct execute *x, struct query_conn *own)
{
	const struct step *step = x->job->step;
	struct txn_facts facts;

	if (x->reply.status != STEP_STATUS_OK || step->flags & STEP_FLAG_LOCKLESS || step_find_locking(step) == NULL)
		return;
	if (locks_read_facts(group_locks(own), step->id, &facts) != SQLITE_OK || facts.stored != STORED_OPEN)
		x->reply.status = STEP_STATUS_ABORTED; /* The next attempt reports an error that lasts. */
}

/* own is the connection of the calling thread. */
static void run(struct execute *x, struct query_conn *own)
{
	if (execute_claims_begin(x->frontend, x->job, &x->reply))
		run_on_connection(x, own);
	confirm_key_locks(x, own);
	execute_claims_end(x->job, &x->claims, &x->reply);
}

/* After any error of a query but a wait for claims, the router sends it to the writer. */
static void finish(struct slow_fill *fill)
{
	struct execute *x = CONTAINER_OF(fill, struct execute, fill);
	struct write_job *job = x->job;

	if (x->reply.status != STEP_STATUS_FAILED && x->reply.status != STEP_STATUS_REFUSED)
		x->reply.error = (struct query_error){.statement = -1};
	if (job->step->query == NULL) {
		step_reply_encode_head(&job->answer, &x->reply);
		buf_put(&job->answer, x->results.data, x->results.len);
	}
	if (fill->error.code != QUERY_OK)
		job->error = fill->error;
	else if (job->answer.failed || x->results.failed)
		query_error_set(&job->error, QUERY_INTERNAL, "out of memory");
	else if (job->step->query != NULL && x->awaits_claims)
		query_error_set(&job->error, QUERY_CONFLICT, QUERY_AWAITS_CLAIMS);
	else if (job->step->query != NULL && x->reply.status != STEP_STATUS_OK)
		query_error_set(&job->error, QUERY_CONFLICT, "the transaction's connection cannot run the query");
	job->outcome = job->error.code == QUERY_OK ? WRITE_DONE : WRITE_ERROR;
	buf_fini(&x->results);
	buf_fini(&x->claims.restricted);
	buf_fini(&x->claims.receipt);
	free(x);
	job->done(job);
}

static bool run_on_thread(struct slow_fill *fill, struct query_conn *c, const struct query_sink *)
{
	run(CONTAINER_OF(fill, struct execute, fill), c);
	return true;
}

enum query_code execute_step(struct front_worker *w, struct write_job *job, struct query_error *error)
{
	const struct step *step = job->step;
	struct txn_facts facts = {.stored = STORED_OPEN};
	struct execute *x;
	int rc;

	assert(step->kind == STEP_KIND_EXECUTE);
	if (step->connection != 0 && step->flags & STEP_FLAG_RELEASE)
		conn_pool_drop(w->frontend->conns, step->connection | CONN_OWNER_GROUP);
	if (step->claim_flags & CLAIM_FLAG_END)
		group_claimants_release(w->frontend->claimants, step->claimant, step->replay.flags & REPLAY_FLAG_FINAL);
	if (!(step->flags & (STEP_FLAG_LOCKLESS | STEP_FLAG_RELEASE)) &&
	    (rc = locks_read_facts(group_locks(w->conn), step->id, &facts)) != SQLITE_OK)
		return conn_error(w->conn, rc, error);
	if ((x = malloc(sizeof(*x))) == NULL)
		return query_error_set(error, QUERY_INTERNAL, "out of memory");
	*x = (struct execute){w->frontend, job,
			      .fill = {.request = job->request,
				       .deadline_ms = job->deadline_ms,
				       .read = run_on_thread,
				       .must_stay = true,
				       .done = finish}};
	if (facts.stored != STORED_OPEN || step->flags & STEP_FLAG_RELEASE) {
		x->reply.status = STEP_STATUS_ABORTED;
	} else if (!(step->flags & STEP_FLAG_LONG) && step->statement_count <= WORKER_STATEMENTS_MAX) {
		x->ops_max = w->frontend->options.config->query.inline_ops;
		run(x, w->conn);
	} else if (slow_step_submit(w, w->frontend->slow_pool, &x->fill)) {
		return QUERY_OK;
	}
	finish(&x->fill);
	return QUERY_OK;
}
