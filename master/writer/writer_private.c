/*
 * writer_private.c - decides which jobs run privately (private_start.h, writer_priv.h).
 *
 * With the variable of writer.c, tests get a private run wherever one is possible: for a share of the short writes, and
 * for a long write even if nobody waits. These runs hold their tables without a limit, and delay neither the write lock
 * nor the first parallel transaction, so that tests can interfere with them.
 */
#include "master/writer/writer_priv.h"

#include <stdlib.h>

#include "engine/transaction/private.h"

/* ---- obstacles */

/* A group and an index build watch the rows on the writer's connection. Only that one refuses writes through a stale
 * index. */
enum adoption_outcome writer_find_obstacle(const struct writer *w, const struct write_job *job)
{
	if (job->step != NULL || group_last_catalog(w->conn) != NULL || w->feed.is_group)
		return ADOPTION_GROUP;
	if (!w->feed.is_current)
		return ADOPTION_FEED;
	if (w->options.extensions != NULL)
		return ADOPTION_EXTENSIONS;
	if (w->conn->row_hook != NULL || w->conn->libraries.has_stale)
		return ADOPTION_INDEX_BUILD;
	if (job->alone || job_claimant(job) == NULL || receipts_is_revocation(job->request))
		return ADOPTION_STATEMENT;
	return ADOPTION_OK;
}

static bool is_candidate(const struct write_job *job)
{
	return job->adoption.mode != RUN_REFUSED && !writer_is_index(job);
}

void writer_count_obstacle(struct writer *w, struct write_job *job)
{
	enum adoption_outcome obstacle;

	if (!is_candidate(job) || (obstacle = writer_find_obstacle(w, job)) == ADOPTION_OK)
		return;
	job->adoption.mode = RUN_REFUSED;
	writer_count_adoption(w, obstacle, NULL);
}

/* A transaction's own connection has captured no events. */
static bool may_commit_in_place(const struct writer *w, const struct write_job *job)
{
	return job->adoption.mode == RUN_UNDECIDED && job->stream != NULL && w->conn->capture == NULL &&
	       private_may_commit_in_place(job->stream);
}

/* ---- the start */

/* This walks the whole schema. */
static uint64_t schema_bytes(const struct writer *w)
{
	return sql_status(w->db, SQLITE_DBSTATUS_SCHEMA_USED);
}

/* 0: unknown, or endless. */
static uint64_t needed_us(const struct write_job *job, const struct slice_text *known)
{
	if (job->dry_runs > 0)
		return job->measured_us;
	if (job_is_measured_replay(job))
		return stream_run_replay_us(job->stream);
	return known != NULL && known->took_us != SLICE_UNLIMITED && !known->is_guess ? known->took_us : 0;
}

static bool starts_by_force(struct writer *w, struct write_job *job, uint64_t needed)
{
	const bool is_endless = w->slice.allowed_us == 0;

	w->slice.is_forced = true;
	job->adoption.hold_us = is_endless ? 0 : SLICE_UNLIMITED;
	return job->dry_runs > 0 || is_endless || needed >= PRIVATE_START_MIN_US ||
	       (job_is_measured_replay(job) && may_commit_in_place(w, job)) ||
	       (uint64_t)rand_r(&w->dry_runs.force_seed) % 100 < w->dry_runs.forced_percent;
}

/* All transactions end with the same text, and a COMMIT in place would never correct its time. */
static bool text_tells_time(const struct writer *w, const struct write_job *job)
{
	return !job_is_measured_replay(job) && !may_commit_in_place(w, job);
}

bool writer_starts_privately(struct writer *w, struct write_job *job, bool others_wait, uint64_t now_us)
{
	const struct slice_text *known =
	    text_tells_time(w, job) ? time_slice_find(&w->history, job->sql_hash, now_us) : NULL;
	struct private_start_facts f = {.needed_us = needed_us(job, known), .others_wait = others_wait};
	enum private_start start;

	job->adoption.hold_us = 0;
	if ((f.needed_us < PRIVATE_START_MIN_US && !w->dry_runs.is_forced) || !is_candidate(job) ||
	    writer_find_obstacle(w, job) != ADOPTION_OK)
		return false;
	if (w->dry_runs.is_forced)
		return starts_by_force(w, job, f.needed_us);
	f.elapsed_us = known != NULL ? known->elapsed_us : 0;
	f.remaining_us = job->deadline_ms * 1000 - now_us; /* The caller has ended a job that is late. */
	f.schema_bytes = schema_bytes(w);
	f.has_idle_thread = dry_runs_have_idle_thread(w);
	f.is_in_place = may_commit_in_place(w, job);
	f.has_run = job->dry_runs > 0;
	f.is_shared = known != NULL && known->is_shared;
	f.is_spoiled = known != NULL && known->spoiled_until_us > now_us;
	f.lock_is_in_use = writer_has(w, JOB_AWAITS_LOCK);
	start = private_start_choose(&f);
	if (start == PRIVATE_START_NOW)
		job->adoption.hold_us = w->slice.allowed_us;
	else if (start == PRIVATE_START_IF_OTHERS_COME)
		w->slice.window_us = private_start_window_us(f.needed_us);
	return start == PRIVATE_START_NOW;
}

bool writer_delays_lock(const struct writer *w)
{
	static const enum job_state states[] = {JOB_AWAITS_DRY_RUN, JOB_DRY_RUN, JOB_MEASURED};

	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]) && !w->dry_runs.is_forced; i++)
		for (const struct write_job *job = w->jobs.in [states[i]].head; job != NULL; job = job->next)
			if (job->adoption.mode == RUN_PRIVATE && job->adoption.hold_us > 0)
				return true;
	return false;
}

void writer_plan_private_run(struct writer *w, struct write_job *job)
{
	writer_count_obstacle(w, job);
	if (!is_candidate(job))
		return;
	job->adoption.mode = may_commit_in_place(w, job) ? RUN_IN_PLACE : RUN_PRIVATE;
	job->adoption.captures = w->conn->capture != NULL;
	writer_require_claims(w, job);
	job_extend_turn(job);
}
