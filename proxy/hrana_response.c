/*
 * hrana_response.c - see hrana_job.h: passes the node's response on, or makes the proxy's own.
 *
 * A short response is held until it is whole. A long one is passed on while it has no failure. If it then breaks off,
 * the next attempt continues it, provided that it begins with the same results.
 *
 * A response arrives no faster than its client reads, unless the stream's next request waits for the journal. If the rest
 * of such a cursor is too long to buffer, the cursor is detached: it gives up the journal, and is never repeated.
 */
#include "proxy/hrana_job.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/memory.h"
#include "engine/hrana/step_answer.h"
#include "engine/transaction/effects.h"
#include "proxy/background.h"
#include "proxy/replay.h"
#include "proxy/rules/as_cursor.h"
#include "proxy/rules/refusal.h"

#define RESULT_DIFFERS "the response broke off in a failover, and its first rows had changed when it was repeated"

#define PIECE_BYTES ((size_t)60 << 10)
/* A pipeline has its baton at the end, and a driver that gets none may forget its transaction. */
#define HELD_BYTES_OF_PIPELINE    ((size_t)1 << 20)
#define HELD_BYTES_IN_TRANSACTION ((size_t)8 << 20)
#define HELD_BYTES_MAX            ((size_t)128 << 20) /* of a converted cursor, or after a failure */
#define READ_AHEAD_BYTES_MAX      ((size_t)64 << 20)  /* the longest result in a transaction that writes */

/* ---- the journal */

/* A ROLLBACK succeeds on a lost stream, and so does a write whose record is found. The stored SQL is gone then. The client
 * gets the baton of a lost stream, so that a replay stores it again. Returns whether that is needed. */
static bool keeps_lost_sql(struct hrana_job *h)
{
	uint64_t random[2];
	char baton[BATON_SIZE];

	if (h->job.stream != NULL || !journal_can_restore_sql(h->journal, &h->pipeline, h->scan.baton))
		return false;
	strcpy(baton, h->scan.baton);
	arc4random_buf(random, sizeof(random));
	baton_add_stream(baton, random[0] | 1, random[1] | 1);
	response_scan_replace_baton(&h->scan, &h->job.out, baton);
	return true;
}

/* The shell sends a COMMIT by itself. If that fails and the transaction goes on, it has changed nothing. */
static bool is_refused_commit(const struct hrana_job *h)
{
	return h->job.proxy->options->shells_secret != NULL && h->outcome.plan.may_commit &&
	       h->outcome.plan.is_in_transaction && h->pipeline.step_count == 3 &&
	       h->pipeline.steps[1].outcome == STEP_FAILED;
}

/* is_whole: the scan has seen the entire response, so a replay can be compared with it. */
static void keep_journal(struct hrana_job *h, bool is_whole)
{
	const bool is_lost = keeps_lost_sql(h), is_refused = is_refused_commit(h);
	const struct plan *plan = &h->outcome.plan;
	struct journal *j = h->journal;
	const struct journal_update update = {
	    .body = h->job.body.p,
	    .len = span_len(h->job.body),
	    .step_count = h->pipeline.step_count,
	    .form = h->pipeline.form,
	    .hash = response_scan_replay_hash(&h->scan),
	    .hints = &h->scan.hints,
	    .is_replayable = (is_refused || (!plan->may_commit && !plan->as_pipeline)) && !plan->hides_locks &&
			     !h->scan.is_aborted && is_whole,
	    .is_omitted = is_refused ||
			  (j->prefix == URL_READ_COMMITTED && plan_replay_can_omit(plan, &h->pipeline, h->scan.hints)),
	    .changes_stored_sql = plan->changes_stored_sql,
	    .baton = h->scan.baton,
	    .clients_baton = h->has_passed_baton ? h->passed_baton : h->scan.baton};

	if (!baton_names_stream(update.baton) || !baton_names_stream(update.clients_baton))
		return;
	if (!plan->is_in_transaction)
		j->began_with_begin = plan_begins_with_begin(&h->pipeline);
	else if (plan->may_commit || pipeline_ends_transaction(&h->pipeline))
		j->began_with_begin = false;
	if (plan->has_statements) /* Other requests also succeed on a lost stream. */
		j->generation = h->job.upstream.generation;
	if (is_lost) {
		j->generation = j->checked_generation = 0;
		h->job.proxy->recovery.has_backlog = true;
		proxy_wake(h->job.proxy);
	}
	buf_clear(&j->headers);
	span_put(&j->headers, job_shared_headers(&h->job));
	if (j->can_replay)
		j->replay_failure.kind = NO_FAILURE;
	j->stale_baton[0] = '\0';
	j->bucket = h->scan.bucket;
	journal_keep(&h->job.proxy->journals, hrana_job_release_journal(h), &update, clock_mono_ms());
	h->job.may_leave_locks = j->is_in_transaction;
}

/* ---- while the response arrives */

void hrana_response_begin(struct hrana_job *h)
{
	response_scan_fini(&h->scan);
	h->scan.pipeline = &h->pipeline;
	h->scan.is_cursor = pipeline_is_cursor(&h->pipeline) && !h->outcome.plan.as_pipeline;
	h->scan.passes_bucket = h->wants_bucket;
	h->scan.skip = h->passed;
	for (size_t i = 0; i < h->pipeline.step_count; i++)
		h->pipeline.steps[i].outcome = STEP_SKIPPED;
	buf_clear(&h->job.out);
}

static size_t held_bytes(const struct hrana_job *h)
{
	const struct plan *plan = &h->outcome.plan;

	if (plan->as_pipeline || h->scan.error.code != QUERY_OK)
		return SIZE_MAX;
	if (h->is_awaited) /* Smaller pieces would not count for memory_responses_are_full(). */
		return MEMORY_SMALL_BYTES + 1;
	if (h->scan.is_cursor || h->job.stream != NULL)
		return PIECE_BYTES;
	return plan->is_in_transaction || plan->may_begin ? HELD_BYTES_IN_TRANSACTION : HELD_BYTES_OF_PIPELINE;
}

/* The rest of the response is of no use. */
static void break_off(struct hrana_job *h, const char *why)
{
	upstream_cancel(&h->job.upstream);
	failure_set(&h->failure, FAILURE_TRUNCATED, why);
	h->has_response = false;
	h->outcome.is_in_doubt |= h->outcome.plan.may_commit;
	hrana_response_end(h);
}

static void on_detached_end(struct upstream *u)
{
	struct hrana_job *h = CONTAINER_OF(u, struct hrana_job, job.upstream);

	h->failure = u->failure;
	response_scan_take_failure(&h->scan, &h->failure);
	h->has_response = h->failure.kind == NO_FAILURE || h->failure.kind == FAILURE_REPORTED;
	h->outcome.is_in_doubt = h->outcome.plan.may_commit && (!h->has_response || h->failure.error.outcome_unknown);
	hrana_response_end(h);
}

static void detach(struct hrana_job *h)
{
	struct journals *journals = &h->job.proxy->journals;

	if (h->journal->can_replay && h->outcome.plan.wants_values)
		journal_overflow(journals, h->journal);
	keep_journal(h, false);
	if (h->journal != NULL) /* The master keeps no stream. */
		journal_free(journals, hrana_job_release_journal(h));
	h->job.upstream.on_end = on_detached_end;
}

static void pass_piece(struct hrana_job *h)
{
	const struct buf *out = &h->job.out;

	h->passed = response_scan_mark(&h->scan);
	h->has_passed_line = out->data[out->len - 1] == '\n';
	if (h->scan.has_baton && !h->has_passed_baton) {
		strcpy(h->passed_baton, h->scan.baton);
		h->has_passed_baton = true;
		LIST_INSERT_HEAD(&h->job.proxy->open_cursors, h, open_cursor);
	}
	if (h->is_awaited) {
		h->read_ahead_bytes += out->len;
		if (h->read_ahead_bytes > READ_AHEAD_BYTES_MAX || memory_responses_are_full())
			detach(h);
	}
	job_flush(&h->job);
}

bool hrana_response_take(struct upstream *u, struct span piece)
{
	struct hrana_job *h = CONTAINER_OF(u, struct hrana_job, job.upstream);
	struct buf *out = &h->job.out;

	if (!h->is_awaited && !job_has_room(&h->job))
		return false;
	response_scan_feed(&h->scan, piece, out);
	if (out->failed || out->len > HELD_BYTES_MAX) {
		break_off(h, "the proxy has no memory for the response");
	} else if (h->scan.differs && h->scan.error.code == QUERY_OK) {
		break_off(h, RESULT_DIFFERS);
	} else if (out->len >= held_bytes(h) && !h->scan.is_invalid) {
		pass_piece(h);
	}
	return true;
}

/* ---- the end */

/* The node has refused the request before it looked at the stream, as for an expired token. The baton is still valid. */
static bool has_left_stream(const struct hrana_job *h)
{
	return h->job.upstream.status != 200 && h->baton.id != NULL && h->outcome.plan.is_known &&
	       !h->outcome.is_in_doubt && !h->outcome.plan.changes_stored_sql;
}

/* After a lost response the master may still have the transaction. A request that stores SQL gets the baton of a new
 * stream, so the client's ROLLBACK would not reach it. */
static bool abandons_transaction(const struct hrana_job *h)
{
	const struct plan *plan = &h->outcome.plan;

	return h->failure.error.code == QUERY_STREAM_EXPIRED && h->journal->unanswered_ms != 0 && plan->is_known &&
	       plan->is_in_transaction && plan->changes_stored_sql && !plan->may_commit;
}

static void pass_response(struct hrana_job *h)
{
	struct job *job = &h->job;
	const char *content_type = job->upstream.content_type;

	if (h->failure.kind == NO_FAILURE)
		keep_journal(h, true);
	else if (has_left_stream(h))
		hrana_job_release_journal(h);
	else if (abandons_transaction(h))
		background_close(job->proxy, h->prefix, job_shared_headers(job), h->journal->baton);
	if (h->outcome.plan.as_pipeline && job->upstream.status == 200) {
		struct buf lines = {0};

		as_cursor_put(&lines, span_of(&job->out));
		buf_fini(&job->out);
		job->out = lines;
		content_type = content_type_of_form(FORM_CURSOR);
	}
	job_respond(job, content_type);
}

static void refuse(struct hrana_job *h, const struct query_error *error)
{
	struct job *job = &h->job;
	struct query_error ignored;
	struct pipeline fresh;
	bool has_baton;

	buf_clear(&job->out);
	if (job->stream != NULL && h->scan.is_cursor && h->has_passed_line) {
		step_answer_put_cursor_error(&job->out, error);
		job_respond_own(job, "");
		return;
	}
	if (job->stream != NULL || error->code == QUERY_UNAUTHORIZED) {
		job_fail(job, error);
		return;
	}
	if (pipeline_parse(&fresh, job->body.p, span_len(job->body), h->pipeline.form,
			   &(struct query_request_limits){0}, &ignored) != QUERY_OK) {
		pipeline_fini(&fresh);
		job_drop(job);
		return;
	}
	has_baton = refusal_put(&job->out, &fresh, h->journal->baton, error);
	pipeline_fini(&fresh);
	if (has_baton)
		job_respond_own(job, content_type_of_form(h->pipeline.form));
	else
		job_fail(job, error);
}

static void count_outcome(const struct hrana_job *h)
{
	struct proxy_counters *counters = &h->job.proxy->counters;
	const bool is_lost = h->failure.kind == FAILURE_TRUNCATED || failure_is_failover(&h->failure) ||
			     (h->failure.kind != NO_FAILURE && h->failure.error.code == QUERY_STREAM_EXPIRED);

	if (h->outcome.is_in_doubt)
		counters->unknown_outcomes += h->outcome.plan.may_commit;
	else if (is_lost && h->outcome.plan.is_in_transaction && !h->pipeline.wants_replay_values)
		counters->lost_transactions++;
}

/* The stream belongs to later requests by now, so the cursor must neither close it nor count it as lost. */
static void end_detached(struct hrana_job *h)
{
	const struct query_error error = outcome_error(&h->outcome, &h->failure);

	h->job.proxy->counters.unknown_outcomes += h->outcome.is_in_doubt;
	if (h->has_response)
		job_respond(&h->job, h->job.upstream.content_type);
	else
		refuse(h, &error);
}

void hrana_response_end(struct hrana_job *h)
{
	struct query_error error;

	if (h->journal == NULL) {
		end_detached(h);
		return;
	}
	replay_cancel(h->journal);
	if (h->has_response && h->job.stream != NULL &&
	    (h->job.upstream.status != 200 || !response_scan_has_resumed(&h->scan))) {
		h->has_response = false;
		if (h->failure.kind == NO_FAILURE) {
			failure_set(&h->failure, FAILURE_TRUNCATED, RESULT_DIFFERS);
			h->outcome.is_in_doubt = h->outcome.plan.may_commit;
		}
	}
	outcome_close(&h->outcome, &h->failure);
	count_outcome(h);
	if (h->has_response && outcome_is_told_by(&h->outcome, &h->failure)) {
		pass_response(h);
		return;
	}
	error = outcome_error(&h->outcome, &h->failure);
	/* The client has the baton of another stream, or will get none. */
	if (h->job.stream != NULL && h->scan.has_baton && strcmp(h->scan.baton, h->passed_baton) != 0)
		background_close(h->job.proxy, h->prefix, job_shared_headers(&h->job), h->scan.baton);
	refuse(h, &error);
}

/* A client that has left without its baton cannot come back for its transaction. But a cursor sends its baton first. */
void hrana_response_drop(struct hrana_job *h)
{
	const bool is_scan_current = h->scan.has_baton && h->replay_count == h->journal->replay_count;
	const char *baton = is_scan_current ? h->scan.baton : h->journal->baton;

	replay_cancel(h->journal);
	if (h->job.proxy->options->shells_secret != NULL && h->job.began_in_transaction && h->outcome.plan.is_known &&
	    !h->outcome.plan.may_commit)
		hrana_job_release_journal(h); /* After Ctrl-C, the shell goes on with its previous baton. */
	else if (h->has_passed_baton && is_scan_current && response_scan_has_resumed(&h->scan) &&
		 !h->outcome.plan.may_commit)
		keep_journal(h, false);
	else if (strcmp(baton, h->passed_baton) != 0)
		background_close(h->job.proxy, h->prefix, job_shared_headers(&h->job), baton);
}
