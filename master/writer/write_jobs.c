/* write_jobs.c - see write_jobs.h. Cannot fail. */
#include "master/writer/write_jobs.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/partition/lock_wait.h"
#include "common/sql/form.h"
#include "engine/transaction/stream.h"
#include "master/writer/private_result.h"
#include "master/writer/time_slice.h"

#define FORM_BYTES_MAX 4096 /* a longer text is mostly data, on whose amount its time depends */
#define FORMS_MAX      16   /* the same holds for a job with more distinct texts */

#define TO(state) (1u << (state))

static const struct {
	unsigned moves; /* the states that may follow */
	bool waits;     /* to be executed, so it has no result (2) */
	bool expires;   /* jobs_expire() looks at it; a thread is about to move jobs out of the other states */
} states[JOB_STATE_COUNT] = {
    [JOB_IDLE] = {TO(JOB_QUEUED) | TO(JOB_AWAITS_LOCK) | TO(JOB_HOLDS_LOCK) | TO(JOB_PATIENT)},
    [JOB_QUEUED] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_AWAITS_TABLES] = {TO(JOB_QUEUED) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_AWAITS_DRY_RUN] = {TO(JOB_DRY_RUN) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_DRY_RUN] = {TO(JOB_MEASURED) | TO(JOB_AWAITS_DRY_RUN) | TO(JOB_AWAITS_TABLES) | TO(JOB_AWAITS_INDEX) |
		     TO(JOB_ENDED)},
    [JOB_MEASURED] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_AWAITS_LOCK] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_HOLDS_LOCK] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true},
    [JOB_AWAITS_KEYS] = {TO(JOB_QUEUED) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_AWAITS_CLAIMS] = {TO(JOB_QUEUED) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_AWAITS_INDEX] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_INDEXING] = {TO(JOB_EXECUTING) | TO(JOB_AWAITS_INDEX) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_PATIENT] = {TO(JOB_EXECUTING) | TO(JOB_ENDED), .waits = true, .expires = true},
    [JOB_EXECUTING] = {TO(JOB_EXECUTED) | TO(JOB_QUEUED) | TO(JOB_AWAITS_DRY_RUN) | TO(JOB_AWAITS_TABLES) |
		       TO(JOB_AWAITS_KEYS) | TO(JOB_AWAITS_CLAIMS) | TO(JOB_AWAITS_INDEX) | TO(JOB_INDEXING) | TO(JOB_ENDED)},
    [JOB_EXECUTED] = {TO(JOB_SEALED) | TO(JOB_QUEUED) | TO(JOB_ENDED)},
    [JOB_SEALED] = {TO(JOB_ENDED), .expires = true},
    [JOB_ENDED] = {TO(JOB_IDLE)},
};

/* ---- moves */

static void unlink_job(struct job_list *list, struct write_job *job)
{
	assert(list->count > 0);
	*(job->previous != NULL ? &job->previous->next : &list->head) = job->next;
	*(job->next != NULL ? &job->next->previous : &list->tail) = job->previous;
	list->count--;
}

uint64_t job_waits_since_us(const struct write_job *job)
{
	return job->submitted_us - job->waited_ms * 1000;
}

static void link_job(struct job_list *list, struct write_job *job, bool first, bool by_age)
{
	job->previous = first ? NULL : list->tail;
	while (by_age && job->previous != NULL && job_waits_since_us(job->previous) > job_waits_since_us(job))
		job->previous = job->previous->previous;
	job->next = job->previous != NULL ? job->previous->next : list->head;
	*(job->previous != NULL ? &job->previous->next : &list->head) = job;
	*(job->next != NULL ? &job->next->previous : &list->tail) = job;
	list->count++;
}

bool job_may_move(enum job_state from, enum job_state to)
{
	return (states[from].moves & TO(to)) != 0;
}

/* A job that runs is not counted, or its own response could get it refused. */
static void count_response(struct write_job *job)
{
	memory_release_response(job->response_bytes);
	job->response_bytes = 0;
	if (job->state != JOB_IDLE && job->state != JOB_EXECUTING && job->state != JOB_DRY_RUN)
		job->response_bytes = job->stream != NULL ? job->stream->answer.out.cap : job->answer.cap;
	memory_hold_response(job->response_bytes);
}

/* Of the steps of a transaction over several partitions, only `decide` commits it. */
static enum activity_state activity_state_of(const struct write_job *job)
{
	switch (job->state) {
	case JOB_QUEUED:
	case JOB_MEASURED:
	case JOB_HOLDS_LOCK:
		return ACTIVITY_AWAITS_WRITER;
	case JOB_AWAITS_LOCK:
	case JOB_AWAITS_INDEX:
		return ACTIVITY_AWAITS_LOCK;
	case JOB_AWAITS_KEYS:
	case JOB_AWAITS_CLAIMS:
	case JOB_AWAITS_TABLES:
		return ACTIVITY_AWAITS_KEYS;
	case JOB_AWAITS_DRY_RUN:
		return ACTIVITY_WAITING;
	case JOB_EXECUTING:
		return job->lock_holder != 0 ? ACTIVITY_LOCKING : ACTIVITY_WRITING;
	case JOB_EXECUTED:
	case JOB_SEALED:
		return job->step == NULL || job->step->kind == STEP_KIND_DECIDE ? ACTIVITY_COMMITTING : ACTIVITY_WAITING;
	default:
		return ACTIVITY_RUNNING;
	}
}

static void release_tables(struct jobs *jobs, struct write_job *holder)
{
	holder->adoption.tables.are_held = false;
	for (struct write_job *job = jobs->in[JOB_AWAITS_TABLES].head, *next; job != NULL; job = next) {
		next = job->next;
		if (job->adoption.holder == holder)
			job_move(jobs, job, JOB_QUEUED);
	}
}

void job_move(struct jobs *jobs, struct write_job *job, enum job_state to)
{
	enum job_state from = job->state;
	/* A job that is sent back through no fault of its own keeps its place before the jobs that came later. */
	bool first = states[to].waits && (from == JOB_EXECUTED || from == JOB_AWAITS_KEYS || from == JOB_INDEXING);

	assert(job_may_move(from, to));
	if (from == JOB_MEASURED || (from == JOB_DRY_RUN && to != JOB_MEASURED))
		release_tables(jobs, job);
	if (from != JOB_IDLE)
		unlink_job(&jobs->in[from], job);
	job->state = to;
	if (job->trusted_sql != NULL)
		jobs->own_count += (unsigned)((to == JOB_QUEUED) - (from == JOB_QUEUED));
	if (to != JOB_IDLE)
		link_job(&jobs->in[to], job, first,
			 to == JOB_AWAITS_KEYS || from == JOB_AWAITS_CLAIMS || from == JOB_AWAITS_TABLES);
	assert(jobs->in[JOB_EXECUTING].count <= 1); /* (1) */
	if (states[to].waits) {                     /* (2) */
		memset(&job->error, 0, sizeof(job->error));
		buf_fini(&job->answer);
		job->repeated_lsn = 0;
		job->clock = (struct step_clock){0};
	}
	count_response(job);
	if (to == JOB_AWAITS_KEYS && job->request->activity != NULL)
		job->request->activity->awaited = job->blocker;
	activity_enter(job->request->activity, activity_state_of(job));
}

struct write_job *jobs_take(struct jobs *jobs, enum job_state from, enum job_state to)
{
	struct write_job *job = jobs->in[from].head;

	if (job != NULL)
		job_move(jobs, job, to);
	return job;
}

void jobs_requeue(struct jobs *jobs)
{
	while (jobs->in[JOB_EXECUTED].tail != NULL)
		job_move(jobs, jobs->in[JOB_EXECUTED].tail, JOB_QUEUED);
}

void jobs_wake(struct jobs *jobs, const uint64_t *holder)
{
	for (struct write_job *job = jobs->in[JOB_AWAITS_KEYS].tail, *previous; job != NULL; job = previous) {
		previous = job->previous;
		if (holder == NULL || job->blocker == *holder || job->blocker == 0)
			job_move(jobs, job, JOB_QUEUED);
	}
}

bool jobs_wake_due(struct jobs *jobs, uint64_t now_ms)
{
	unsigned count = jobs->in[JOB_AWAITS_KEYS].count;

	for (struct write_job *job = jobs->in[JOB_AWAITS_KEYS].tail, *previous; job != NULL; job = previous) {
		previous = job->previous;
		if (now_ms >= job->recheck_ms)
			job_move(jobs, job, JOB_QUEUED);
	}
	return jobs->in[JOB_AWAITS_KEYS].count < count;
}

void jobs_seal(struct jobs *jobs, uint64_t lsn, uint64_t overdue_ms)
{
	struct write_job *job = jobs->in[JOB_SEALED].tail;

	assert(job == NULL || job->record_lsn <= lsn); /* (3) */
	while ((job = jobs_take(jobs, JOB_EXECUTED, JOB_SEALED)) != NULL) {
		job->record_lsn = lsn;
		job->overdue_ms = overdue_ms;
	}
}

bool jobs_have_id(const struct jobs *jobs, const char *request_id)
{
	for (enum job_state state = JOB_QUEUED; state < JOB_STATE_COUNT; state++)
		for (const struct write_job *job = jobs->in[state].head; job != NULL; job = job->next)
			if (job->request->request_id != NULL && strcmp(job->request->request_id, request_id) == 0)
				return true;
	return false;
}

bool job_is_measured_replay(const struct write_job *job)
{
	return job->stream != NULL && job->dry_runs == 0 && stream_run_replay_us(job->stream) > SLICE_MIN_US;
}

const char *job_receipt_id(const struct write_job *job)
{
	const struct stream_run *run = job->stream;

	if (run == NULL)
		return job->request->request_id;
	return run->options.key != NULL && !run->start.has_committed ? run->options.key->id : NULL;
}

/* ---- outcomes */

void job_end(struct jobs *jobs, struct write_job *job, enum write_outcome outcome)
{
	assert(outcome != WRITE_DONE || job->error.code == QUERY_OK);
	job->outcome = outcome;
	job->lsn = 0;
	job_move(jobs, job, JOB_ENDED);
}

void jobs_commit(struct jobs *jobs, uint64_t lsn)
{
	struct write_job *job;

	while ((job = jobs->in[JOB_SEALED].head) != NULL && job->record_lsn <= lsn) {
		job_end(jobs, job, job->error.code == QUERY_OK ? WRITE_DONE : WRITE_ERROR);
		job->lsn = job->outcome == WRITE_DONE && job->repeated_lsn != 0 ? job->repeated_lsn : job->record_lsn;
	}
}

/* True if the job's changes are in the log, where they may yet be committed. */
static bool is_in_log(const struct write_job *job)
{
	return job->state == JOB_SEALED && job->error.code == QUERY_OK;
}

static void set_unknown(struct query_error *error)
{
	query_error_set(error, QUERY_NO_QUORUM,
			"not enough replicas confirmed the write in time; it may still be committed");
	error->outcome_unknown = true;
}

static void expire(struct jobs *jobs, struct write_job *job, bool lacks_quorum)
{
	struct query_error *error = &job->error;

	if (is_in_log(job)) {
		/* The submitter of a step keeps its claims itself. Without memory, the job waits for the next sweep. */
		if (job->step == NULL && (job->stream != NULL || job->locker != NULL) &&
		    (job->heir = malloc(sizeof(*job->heir))) == NULL)
			return;
		set_unknown(error);
		if (job->request->request_id != NULL && job->record_lsn > jobs->unknown_lsn)
			jobs->unknown_lsn = job->record_lsn;
	} else if (lacks_quorum) {
		query_error_set(error, QUERY_NO_QUORUM, "not enough replicas answer; the write was not executed");
	} else if (job->state == JOB_AWAITS_CLAIMS) {
		query_error_set(error, QUERY_TIMEOUT,
				"the write waited too long for its turn and was not executed: another transaction has "
				"locked its rows");
	} else if (job->state == JOB_AWAITS_TABLES) {
		query_error_set(error, QUERY_TIMEOUT,
				"the write waited too long for its turn and was not executed: a long write uses its table");
	} else if (job->state == JOB_AWAITS_KEYS) {
		lock_wait_time_out(error, job->decider);
	} else if (job->state == JOB_INDEXING || job->state == JOB_AWAITS_INDEX) {
		query_error_set(error, QUERY_TIMEOUT,
				"the time ran out before the index was ready, so the write was not executed; send it "
				"again with a larger timeout_ms");
	} else if (job->state == JOB_SEALED) { /* not its own error: the writes that caused that may still be lost */
		query_error_set(error, QUERY_TIMEOUT,
				"the write was undone; the time ran out while it waited for the commit of other "
				"writes, which made it fail");
	} else {
		query_error_set(error, QUERY_TIMEOUT, "the write waited too long for its turn and was not executed");
	}
	job_end(jobs, job, WRITE_ERROR);
}

/* The oldest job stays while its holder is young: between two tries it would lose its keys to newer transactions. */
static bool must_be_sent_again(const struct write_job *job, uint64_t now_ms)
{
	return job->waits_briefly && (job->previous != NULL || now_ms >= job->holds_back_ms) &&
	       lock_wait_is_over(job->submitted_us / 1000, job->deadline_ms, now_ms);
}

void jobs_expire(struct jobs *jobs, uint64_t now_ms, uint64_t commit_timeout_ms, bool lacks_quorum)
{
	struct write_job *job, *next;

	for (enum job_state state = JOB_QUEUED; state < JOB_STATE_COUNT; state++) {
		for (job = states[state].expires ? jobs->in[state].head : NULL; job != NULL; job = next) {
			bool stalled = state == JOB_SEALED ? now_ms >= job->overdue_ms : lacks_quorum;

			next = job->next;
			if (now_ms >= job->deadline_ms ||
			    (state != JOB_SEALED && activity_is_cancelled(job->request->activity)) ||
			    (stalled && now_ms >= job->submitted_us / 1000 + commit_timeout_ms)) {
				expire(jobs, job, stalled);
			} else if (state == JOB_AWAITS_KEYS && must_be_sent_again(job, now_ms)) {
				locks_refuse(&job->error);
				job_end(jobs, job, WRITE_ERROR);
			}
		}
	}
}

static bool gives_up(const struct write_job *job, const struct write_lock *lock, uint64_t now_us)
{
	if (job->is_guess)
		return write_lock_ends_guesses(lock, now_us);
	if (now_us / 1000 >= job->deadline_ms)
		return lock->holder != 0 || job->state == JOB_AWAITS_LOCK;
	return write_lock_is_busy(lock, job->submitted_us, job->busy_timeout_ms * 1000, now_us);
}

void jobs_lock_out(struct jobs *jobs, const struct write_lock *lock, uint64_t now_us)
{
	static const enum job_state waiting[] = {JOB_QUEUED, JOB_MEASURED, JOB_AWAITS_LOCK};
	struct write_job *job, *next;

	for (size_t i = 0; i < sizeof(waiting) / sizeof(waiting[0]); i++) {
		for (job = jobs->in[waiting[i]].head; job != NULL; job = next) {
			next = job->next;
			if (!job->is_of_stream || !gives_up(job, lock, now_us))
				continue;
			job->is_blocked = true;
			job->error = stream_lock_out_error;
			job_end(jobs, job, WRITE_ERROR);
		}
	}
}

void jobs_abort(struct jobs *jobs)
{
	struct write_job *job;

	assert(jobs->in[JOB_EXECUTING].count == 0 && jobs->in[JOB_DRY_RUN].count == 0);
	for (enum job_state state = JOB_QUEUED; state < JOB_ENDED; state++) {
		while ((job = jobs->in[state].head) != NULL) {
			bool in_log = is_in_log(job),
			     is_repeatable = job->request->request_id != NULL || job->step != NULL;

			/* The next master executes a job that is not in the log, even a failed one: the writes that made
			 * it fail may be lost. For a job in the log it can find the outcome only by a request_id. */
			if (in_log)
				set_unknown(&job->error);
			else
				memset(&job->error, 0, sizeof(job->error));
			job_end(jobs, job, in_log && !is_repeatable ? WRITE_ERROR : WRITE_MOVED);
		}
	}
}

struct write_job *jobs_take_ended(struct jobs *jobs)
{
	struct write_job *first = NULL, *job;

	while ((job = jobs->in[JOB_ENDED].tail) != NULL) {
		job_move(jobs, job, JOB_IDLE);
		job->next = first;
		first = job;
	}
	return first;
}

/* Logs which record has the changes of a request: replicas know it by its LSN only. */
static void log_record(const char *what, const struct write_job *job, uint64_t lsn)
{
	char text[24];

	if (job->trace_id == NULL || lsn == 0 || !log_is_wanted(LOG_LEVEL_DEBUG))
		return;
	snprintf(text, sizeof(text), "%" PRIu64, lsn);
	log_set_request_id(job->trace_id);
	log_event(LOG_LEVEL_DEBUG, what, (const struct log_field[]){{"lsn", text}}, 1);
	log_set_request_id(NULL);
}

void jobs_deliver(struct write_job *ended)
{
	struct write_job *job;

	while ((job = ended) != NULL) {
		assert(job->state == JOB_IDLE);
		ended = job->next;
		if (job->claims_writer != NULL)
			claimant_cancel_wait(job->claimant);
		if (job->adoption.has_long_turn)
			claimant_set_turn(job->claimant, 0);
		private_result_free(job->adoption.result);
		table_claims_fini(&job->adoption.tables);
		job->adoption = (struct job_adoption){0};
		if (job->outcome == WRITE_DONE)
			log_record("write committed", job, job->lsn);
		else if (job->error.outcome_unknown)
			log_record("write in doubt", job, job->record_lsn);
		job->done(job);
	}
}

/* ---- errors */

bool job_error_depends_on_data(enum query_code code)
{
	return code != QUERY_TIMEOUT && code != QUERY_INTERNAL && code != QUERY_OVERLOADED && code != QUERY_TOO_LARGE;
}

bool job_use_stores_reason(struct query_error *error, const struct errmsg *why)
{
	if (error->code != QUERY_INTERNAL || why->err == DB_OK)
		return false;
	query_error_set(error, why->err == DB_TOO_LARGE ? QUERY_TOO_LARGE : QUERY_INTERNAL, "%s", why->text);
	return true;
}

/* Normalizing a text costs more than running a prepared INSERT, and a bulk request repeats a few texts. */
struct job_forms {
	struct {
		uint64_t text, form;
	} hashes[FORMS_MAX];
	size_t count;
};

/* Returns `text`, which is the hash of the SQL as it is, if the statement is not worth normalizing. */
static uint64_t find_form(struct job_forms *forms, const struct query_statement *s, uint64_t text)
{
	for (size_t i = 0; i < forms->count; i++)
		if (forms->hashes[i].text == text)
			return forms->hashes[i].form;
	if (forms->count == FORMS_MAX || s->sql_len == 0 || s->sql_len > FORM_BYTES_MAX)
		return text;
	forms->hashes[forms->count].text = text;
	forms->hashes[forms->count].form = sql_form_hash(s->sql, s->sql_len, 0);
	return forms->hashes[forms->count++].form;
}

static uint64_t hash_statement(const struct query_statement *s, struct job_forms *forms, uint64_t seed)
{
	const uint64_t text = XXH3_64bits(s->sql, s->sql_len);
	const uint64_t hash = forms != NULL ? find_form(forms, s, text) : text;

	return XXH3_64bits_withSeed(&hash, sizeof(hash), seed);
}

uint64_t job_hash_sql(const struct write_job *job, bool by_form)
{
	struct job_forms seen = {0};
	struct job_forms *forms = by_form ? &seen : NULL;
	uint64_t hash = 0;

	for (size_t i = 0; job->step != NULL && i < job->step->statement_count; i++)
		hash = hash_statement(&job->step->statements[i].statement, forms, hash);
	for (size_t i = 0; i < job->request->statement_count; i++)
		hash = hash_statement(&job->request->statements[i], forms, hash);
	return hash != 0 ? hash : 1;
}
