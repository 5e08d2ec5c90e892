/* steps.c - see steps.h. */
#include "partition/participant/steps.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/partition/exact_hash.h"
#include "engine/query/feed/capture.h"
#include "engine/query/idempotency/dropped_answer.h"
#include "engine/query/partition_rules/group.h"
#include "engine/query/partition_rules/group_rows.h"
#include "engine/rows/results.h"
#include "engine/transaction/txn_log.h"
#include "partition/participant/intake.h"
#include "partition/participant/step_statements.h"
#include "partition/plan/wide_scans.h"

#define STORED_RESULTS_MAX ((size_t)64 << 10) /* bytes that an outcome keeps for a `decide` whose reply is lost */

static const struct partition_claim whole_partition = {.all = true};

struct work {
	struct step_run *run;
	struct query_conn *c;
	const struct step *step;
	struct query_request request; /* stands for the client's, for the receipt */
	struct step_facts facts;
	struct step_verdict verdict;
	struct step_reply reply;
	struct buf results, answer;
	struct partition_set participants;
	uint64_t exact_hash;
};

/* Takes the result of a function of locks.h, which has run with a trusting authorizer. */
static enum query_code check(struct query_conn *c, int rc, struct query_error *error)
{
	c->authorizer.phase = AUTHORIZER_STEP;
	if (rc != SQLITE_OK && conn_error(c, rc, error) != QUERY_TOO_LARGE)
		error->code = QUERY_INTERNAL;
	return rc == SQLITE_OK ? QUERY_OK : error->code;
}

/* ---- statements */

/* Ends the request as query_write() does. Temporary tables would hide stored ones from the schema's check. */
static enum query_code end_request(struct query_conn *c, const struct step *step, struct query_error *error)
{
	c->scope.temporary_last = false; /* Only the router knows what the client has sent after that statement. */
	if (scope_finish(c, true, error) != QUERY_OK || scope_check_deferred(c, error) != QUERY_OK ||
	    scope_drop_temporary(c, error) != QUERY_OK || group_check_schema(c, error) != QUERY_OK)
		return error->code;
	return c->capture != NULL ? capture_end_part(c, step, error) : QUERY_OK;
}

/* Ends the savepoint of the statements. An error means that the batch is lost. */
static enum query_code close_savepoint(struct query_conn *c, bool keeps, struct query_error *error)
{
	enum query_code code = conn_in_transaction(c) ? query_savepoint_close(c, keeps, error) : QUERY_INTERNAL;

	conn_state_reset(c);
	return code;
}

/* The statements have succeeded once and nobody could touch their keys since, so no limit may stop them now. */
static enum query_code replay_step(struct query_conn *c, struct step *body, struct query_error *error)
{
	uint64_t event_bytes_max = c->options.event_bytes_max;
	const struct catalog *catalog;
	enum query_code code;

	if (group_catalog(c, &catalog, error) != QUERY_OK || query_savepoint_open(c, error) != QUERY_OK)
		return error->code;
	body->claim.version = catalog->version;
	c->options.event_bytes_max = 0;
	c->commits_prepared = c->authorizer.allows_quoted_strings = true;
	guard_arm(&c->guard, 0, 0, NULL);
	memory_meter_stop();
	if (group_begin(c, &body->claim, error) != QUERY_OK ||
	    step_statements_run(c, body, &(struct step_claims){0}, NULL, error) != STATEMENTS_DONE)
		code = error->code;
	else
		code = end_request(c, body, error);
	guard_disarm(&c->guard);
	group_end(c);
	c->options.event_bytes_max = event_bytes_max;
	c->commits_prepared = c->authorizer.allows_quoted_strings = false;
	return close_savepoint(c, code == QUERY_OK, error) == QUERY_OK ? code : error->code;
}

static void note_change(const struct step_run *run, const struct step *step)
{
	bool is_checked = step->kind != STEP_KIND_INTAKE;

	for (size_t i = 0; i < step->statement_count; i++)
		is_checked &=
		    !step->statements[i].is_trusted || strcmp(step->statements[i].statement.sql, STEP_ORDERED_SQL) == 0;
	if (run->changes != NULL && (step->statement_count > 0 || !is_checked))
		claim_note_change(run->changes, is_checked ? &step->claim : NULL, run->lsn);
}

static enum query_code replay(const struct step_run *run, struct txn_id id, struct partition_set *participants,
			      struct query_error *error)
{
	struct query_conn *c = run->conn;
	struct step *body = NULL;
	struct buf bytes = {0};
	enum query_code code;

	authorizer_enter(&c->authorizer, AUTHORIZER_TRUSTED);
	code = check(c, locks_read_body(run->locks, id, &bytes), error);
	if (code == QUERY_OK)
		code = step_decode(&body, bytes.data, bytes.len, error);
	buf_fini(&bytes);
	if (code == QUERY_OK) {
		*participants = body->participants;
		note_change(run, body);
		code = replay_step(c, body, error);
	}
	free(body);
	return code;
}

enum query_code steps_replay(struct query_conn *c, struct locks *locks, struct txn_id id, struct query_error *error)
{
	return replay(&(struct step_run){.conn = c, .locks = locks}, id, &(struct partition_set){0}, error);
}

static enum query_code keep_receipt(struct work *w, struct query_error *error)
{
	struct buf encoded = {0}, response = {0};
	struct step_reply own = {0};
	enum query_code code;

	assert(w->verdict.stores == STORED_COMMITTED);
	if (receipts_is_of_pipeline(w->step->other_results, w->step->other_results_len))
		return receipts_keep(w->c, &w->request, w->step->other_results, w->step->other_results_len, error);
	step_reply_encode_head(&encoded, &own);
	buf_put(&encoded, w->results.data, w->results.len);
	if (encoded.failed || !step_reply_decode(&own, w->step->kind, encoded.data, encoded.len))
		code = query_error_set(error, QUERY_INTERNAL, "out of memory");
	else
		code = results_put_response(&response, w->step->other_results, w->step->other_results_len, own.results,
					    own.result_count, error);
	if (code == QUERY_OK)
		code = receipts_keep(w->c, &w->request, response.data, response.len, error);
	step_reply_fini(&own);
	buf_fini(&encoded);
	buf_fini(&response);
	return code;
}

/* Runs the step's own statements and all checks after them. The status is OK unless an error is returned. */
static enum query_code run_checked(struct work *w, enum step_status *status, struct query_error *error)
{
	const struct step *step = w->step;
	struct query_conn *c = w->c;
	struct step_claims claims = {.rowids = w->run->rowids, .watched_end = w->run->watched_end};
	enum statements_end end = step_statements_run(c, step, &claims, &w->results, error);

	*status = end == STATEMENTS_CHANGED ? STEP_STATUS_CHANGED : STEP_STATUS_FAILED;
	w->reply.can_go_on = end == STATEMENTS_FAILED && step->kind == STEP_KIND_OPEN;
	if (end != STATEMENTS_DONE)
		return error->code;
	if (step->query != NULL)
		end = step_statements_query(c, w->run->query, step->stamp, &claims, w->run->out, error);
	if (step->kind == STEP_KIND_OPEN)
		return end == STATEMENTS_DONE ? QUERY_OK : error->code;
	if (end_request(c, step, error) != QUERY_OK)
		return error->code;
	w->reply.copied_hash = group_end(c);
	w->exact_hash = group_exact_hash(c);
	if (step->kind != STEP_KIND_DECIDE)
		return QUERY_OK;
	if (step->has_copied_hash && step->copied_hash != w->reply.copied_hash)
		return query_error_set(error, QUERY_FORBIDDEN, "%s", STEP_COPIES_DIFFER);
	if (exact_hashes_differ(exact_hash_of_step(step), w->exact_hash))
		return query_error_set(error, QUERY_FORBIDDEN, "%s", EXACT_HASH_DIFFERS);
	guard_disarm(&c->guard);
	return step->request_id != NULL ? keep_receipt(w, error) : QUERY_OK;
}

/* SQLite also counts the copies of moving rows as children of a copied row, although their owner may have deleted
 * them. */
static void explain_foreign_key(struct query_conn *c, struct query_error *error)
{
	const struct catalog *catalog = group_last_catalog(c);
	size_t len = strlen(error->message);

	if (c->foreign_keys_failed && catalog != NULL && catalog->partitions[catalog->self].is_moving &&
	    group_end(c) != 0)
		snprintf(error->message + len, sizeof(error->message) - len,
			 "; while rows move between partitions their old copies count too, so try again afterwards");
}

/* An error that is the request's fault becomes the reply, and changes the verdict. */
static enum query_code run_statements(struct work *w, struct query_error *error)
{
	struct query_conn *c = w->c;
	enum step_status status;
	enum query_code code;

	if (query_savepoint_open(c, error) != QUERY_OK)
		return error->code;
	guard_arm(&c->guard, 0, w->run->deadline_ms, w->run->query != NULL ? w->run->query->cancelled : NULL);
	code = run_checked(w, &status, error);
	guard_disarm(&c->guard);
	if (close_savepoint(c, code == QUERY_OK && w->verdict.keeps, error) != QUERY_OK)
		return error->code;
	if (code == QUERY_OK || w->step->query != NULL || (execution_code_of(code) == NULL && code != QUERY_CONFLICT))
		return code;
	if (code == QUERY_CONSTRAINT)
		explain_foreign_key(c, error);
	w->reply.error = *error;
	w->verdict =
	    step_refuse(w->step, &w->facts, error->reason == QUERY_REASON_STALE_CATALOG ? STEP_STATUS_STALE : status);
	return QUERY_OK;
}

/* ---- facts and rows */

static bool until_other_prepared(void *arg, const struct lock_holder *holder)
{
	struct work *w = arg;

	w->facts.is_locked = holder->prepared != 0 && holder->id.random != w->step->id.random;
	return !w->facts.is_locked;
}

/* No row that `finish` will look at may change before it. An open transaction need not end for that, because the lock
 * of the partition keeps it from committing. */
static int widen_locks(struct work *w)
{
	w->run->locks_partition = wide_scans_affect(w->c, w->step);
	authorizer_enter(&w->c->authorizer, AUTHORIZER_TRUSTED);
	if (!w->run->locks_partition)
		return SQLITE_OK;
	return locks_each_conflict(w->run->locks, &whole_partition, until_other_prepared, w);
}

/* A dropped response is the router's to report. It would take a failed step for one whose outcome is in doubt. */
static enum query_code find_receipt(struct work *w, struct query_error *error)
{
	const enum receipt_lookup lookup = w->step->kind == STEP_KIND_DECIDE ? LOOKUP_TO_DECIDE : LOOKUP_ONLY;
	struct query_error why = *error;
	const enum query_code code =
	    receipts_find(w->c, &w->request, lookup, &w->answer, &w->facts.has_receipt, &w->reply.lsn, &why);

	if (code != QUERY_GONE || !w->facts.has_receipt) {
		*error = why;
		return code;
	}
	buf_puts(&w->answer, DROPPED_ANSWER);
	return w->answer.failed ? query_error_set_memory(error) : QUERY_OK;
}

static enum query_code gather_facts(struct work *w, struct query_error *error)
{
	const struct step *step = w->step;
	bool has_claim = step->kind != STEP_KIND_FINISH && step->kind != STEP_KIND_RESOLVE;
	bool is_unchecked = step->kind == STEP_KIND_RUN && step->claim.version == 0;
	struct step_facts *facts = &w->facts;
	struct lock_holder holder = {0};
	int rc;

	if (has_claim && group_begin(w->c, &step->claim, &w->reply.error) != QUERY_OK) {
		facts->is_stale = w->reply.error.reason == QUERY_REASON_STALE_CATALOG;
		if (!facts->is_stale)
			return (*error = w->reply.error).code;
	}
	if (is_unchecked)
		return QUERY_OK;
	authorizer_enter(&w->c->authorizer, AUTHORIZER_TRUSTED);
	rc = locks_read_facts(w->run->locks, step->id, &facts->txn);
	if (rc == SQLITE_OK && has_claim)
		rc = locks_find_conflict(w->run->locks, &step->claim, &step->id, &holder, &facts->is_locked);
	if (rc == SQLITE_OK && step->kind == STEP_KIND_PREPARE && !facts->is_stale && !facts->is_locked)
		rc = widen_locks(w);
	if (check(w->c, rc, error) != QUERY_OK)
		return error->code;
	facts->is_wanted = w->run->is_wanted;
	if (step->request_id == NULL || step->kind == STEP_KIND_FINISH)
		return QUERY_OK;
	if (step->kind == STEP_KIND_RESOLVE && receipts_is_revocation(&w->request))
		return receipts_revoke(w->c, step->request_id, &w->answer, error);
	return find_receipt(w, error);
}

static int store_verdict(struct work *w)
{
	const struct step_verdict *v = &w->verdict;
	const struct step *step = w->step;
	struct locks *locks = w->run->locks;
	bool keeps_results = v->status == STEP_STATUS_COMMITTED && w->results.len <= STORED_RESULTS_MAX;
	int rc = SQLITE_OK;

	if (v->stores == STORED_OPEN || v->stores == STORED_PREPARED) {
		const struct lock_holder holder = {step->id, step->router, step->decider, w->run->wall_us,
						   v->stores == STORED_PREPARED ? v->stamp : 0};

		assert(!w->facts.is_locked && !w->facts.is_stale);
		assert(w->facts.txn.stored == STORED_NOTHING || w->facts.txn.stored == STORED_OPEN);
		return locks_take(locks, &holder, w->run->locks_partition ? &whole_partition : &step->claim,
				  step->message, step->message_len);
	}
	w->run->has_released = w->facts.txn.stored != STORED_NOTHING;
	if (w->run->has_released)
		rc = locks_release(locks, step->id);
	if (rc != SQLITE_OK)
		return rc;
	if (v->stores == STORED_ABORTED)
		return locks_store_outcome(locks, step->id, 0, (struct partition_set){0}, NULL);
	return locks_store_outcome(locks, step->id, v->stamp, w->participants, keeps_results ? &w->results : NULL);
}

/* These rows have no savepoint of their own, so a failure costs the batch. */
static enum query_code update_rows(struct work *w, struct query_error *error)
{
	int64_t changes = sqlite3_total_changes64(w->c->db);
	bool has_results = true;
	int rc = SQLITE_OK;

	authorizer_enter(&w->c->authorizer, AUTHORIZER_TRUSTED);
	if (w->verdict.stores != STORED_NOTHING)
		rc = store_verdict(w);
	else if (w->verdict.status == STEP_STATUS_COMMITTED)
		rc = locks_read_results(w->run->locks, w->step->id, &w->results, &has_results);
	w->reply.lacks_results = !has_results;
	w->run->has_stored = sqlite3_total_changes64(w->c->db) != changes;
	if (check(w->c, rc, error) == QUERY_OK)
		return QUERY_OK;
	conn_rollback(w->c);
	return error->code;
}

/* ---- the step */

/* For the replies on which a later step depends (marks_needed()). Steps with a claim have just read the catalog. */
static enum query_code note_generation(struct work *w, struct query_error *error)
{
	const struct catalog *catalog = group_last_catalog(w->c);
	const enum step_kind kind = w->step->kind;

	if (kind == STEP_KIND_OPEN || kind == STEP_KIND_FINISH || step_is_repair(w->step))
		return QUERY_OK;
	if (kind > STEP_KIND_DECIDE && group_catalog(w->c, &catalog, error) != QUERY_OK)
		return error->code;
	w->reply.generation = catalog != NULL ? catalog->generation : 0;
	return QUERY_OK;
}

static enum query_code put_reply(struct work *w, struct query_error *error)
{
	struct step_reply *reply = &w->reply;
	struct buf *out = w->run->out;

	reply->status = w->verdict.status;
	if (reply->status == STEP_STATUS_OK || reply->status == STEP_STATUS_COMMITTED)
		reply->error.code = QUERY_OK; /* a repeated step may have met a newer catalog */
	else
		reply->generation = 0;
	/* With a generation the LSN is a mark, and that of a receipt may come from another log. 0 stands for the LSN of
	 * this step's record (step_reply_set_lsn()). */
	if (reply->generation != 0 && reply->lsn >= w->run->lsn)
		reply->lsn = 0;
	reply->stamp = w->verdict.stamp;
	reply->horizon_us = w->facts.txn.horizon_us;
	exact_hash_put_in_reply(reply, w->exact_hash);
	if (w->step->kind == STEP_KIND_OPEN && reply->status == STEP_STATUS_OK && w->run->changes != NULL)
		reply->lsn = claim_last_change(w->run->changes, &w->step->claim);
	reply->answer = w->answer.data;
	reply->answer_len = w->answer.len;
	step_reply_encode_head(out, reply);
	buf_put(out, w->results.data, w->results.len);
	if (!out->failed)
		return QUERY_OK;
	conn_rollback(w->c);
	return query_error_set(error, QUERY_INTERNAL, "out of memory");
}

static enum query_code refuse_query(const struct work *w, struct query_error *error)
{
	if (w->verdict.status == STEP_STATUS_STALE)
		return (*error = w->reply.error).code;
	return query_error_set(error, QUERY_CONFLICT, "the transaction has lost its locks in this partition");
}

static enum query_code execute(struct work *w, struct query_error *error)
{
	const struct step *step = w->step;
	enum query_code code = gather_facts(w, error);

	if (code != QUERY_OK || (code = note_generation(w, error)) != QUERY_OK)
		return code;
	w->verdict = step_judge(step, &w->facts);
	if (w->verdict.waits)
		return locks_refuse(error);
	if (step->query != NULL && !w->verdict.runs)
		return refuse_query(w, error);
	if (w->verdict.runs && step->kind == STEP_KIND_FINISH)
		code = replay(w->run, step->id, &w->participants, error);
	else if (w->verdict.runs)
		code = run_statements(w, error);
	if (code == QUERY_OK)
		code = update_rows(w, error);
	return code == QUERY_OK && step->query == NULL ? put_reply(w, error) : code;
}

static enum query_code execute_intake(struct work *w, struct query_error *error)
{
	enum query_code code = query_savepoint_open(w->c, error);

	if (code != QUERY_OK)
		return code;
	code = intake_run(w->c, w->step, &w->answer, error);
	if (close_savepoint(w->c, code == QUERY_OK, error) != QUERY_OK)
		return error->code;
	return code == QUERY_OK ? put_reply(w, error) : code;
}

/* A `run` with a stamp changes only the node's own records. */
static bool is_bookkeeping(const struct work *w, int64_t changes_before)
{
	return w->step->kind == STEP_KIND_RUN &&
	       (w->step->stamp != 0 || sqlite3_total_changes64(w->c->db) == changes_before);
}

enum query_code steps_execute(struct step_run *run, struct query_error *error, bool *batch_lost)
{
	const struct step *step = run->step;
	struct work w = {
	    .run = run,
	    .c = run->conn,
	    .step = step,
	    .request = {.request_id = step->request_id, .fingerprint = step->fingerprint, .claim = &step->claim},
	    .reply.error.statement = -1,
	    .participants = step->participants};
	const int64_t changes = sqlite3_total_changes64(w.c->db);
	enum query_code code;

	w.c->pace.outgrown = false;
	code = step->kind == STEP_KIND_INTAKE ? execute_intake(&w, error) : execute(&w, error);
	group_end(w.c);
	if ((w.verdict.keeps && !is_bookkeeping(&w, changes)) || step->kind == STEP_KIND_INTAKE)
		note_change(run, step);
	run->clock = code == QUERY_OK ? w.verdict.clock : (struct step_clock){0};
	*batch_lost = !conn_in_transaction(w.c);
	buf_fini(&w.results);
	buf_fini(&w.answer);
	return code;
}
