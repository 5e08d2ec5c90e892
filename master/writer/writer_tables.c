/*
 * writer_tables.c - jobs that wait for the tables of private runs (table_claims.h, writer_priv.h).
 *
 * A job holds its tables while it is JOB_DRY_RUN or JOB_MEASURED, and job_move() wakes its waiters afterwards.
 */
#include "master/writer/writer_priv.h"

/* Returns the job after `previous` that may hold tables, or the first after NULL. Mutex held. */
static struct write_job *next_run(const struct writer *w, const struct write_job *previous)
{
	struct write_job *next = previous != NULL ? previous->next : w->jobs.in[JOB_DRY_RUN].head;

	if (next == NULL && (previous == NULL || previous->state == JOB_DRY_RUN))
		return w->jobs.in[JOB_MEASURED].head;
	return next;
}

bool writer_has_table_claims(struct writer *w)
{
	bool has_runs = false;

	pthread_mutex_lock(&w->mutex);
	for (const struct write_job *run = NULL; !has_runs && (run = next_run(w, run)) != NULL;)
		has_runs = run->adoption.mode == RUN_PRIVATE && (run->adoption.hold_us > 0 || run->adoption.is_index);
	pthread_mutex_unlock(&w->mutex);
	return has_runs;
}

const struct write_job *writer_find_conflicting_run(struct writer *w, const struct write_job *job)
{
	for (struct write_job *run = NULL; (run = next_run(w, run)) != NULL;)
		if (run != job && table_claims_stop_run(&run->adoption.tables, &job->adoption.tables))
			return run;
	return NULL;
}

const struct write_job *writer_find_table_holder(struct writer *w, const struct claim_set *written)
{
	const struct write_job *holder = NULL;

	pthread_mutex_lock(&w->mutex);
	for (struct write_job *run = NULL; holder == NULL && (run = next_run(w, run)) != NULL;)
		for (const struct row_claim *c = NULL; holder == NULL && (c = claim_set_next(written, c)) != NULL;)
			if (table_claims_stop_write(&run->adoption.tables, c->shape.table))
				holder = run;
	pthread_mutex_unlock(&w->mutex);
	return holder;
}

void writer_note_written_tables(struct writer *w, const struct claim_set *written)
{
	pthread_mutex_lock(&w->mutex);
	for (struct write_job *run = NULL; (run = next_run(w, run)) != NULL;)
		for (const struct row_claim *c = NULL; (c = claim_set_next(written, c)) != NULL;)
			table_claims_note_write(&run->adoption.tables, c->shape.table);
	pthread_mutex_unlock(&w->mutex);
}

void writer_await_tables(struct writer *w, struct write_job *job, const struct write_job *holder)
{
	const struct write_job *run = next_run(w, NULL);

	while (run != NULL && run != holder)
		run = next_run(w, run);
	job->adoption.holder = run;
	if (run != NULL && job->request->activity != NULL)
		job->request->activity->awaited = activity_id(run->request->activity);
	job_move(&w->jobs, job, JOB_AWAITS_TABLES);
	if (run == NULL)
		job_move(&w->jobs, job, JOB_QUEUED);
}

void writer_yield_to_run(struct writer *w, struct write_job *job, const struct write_job *holder)
{
	job_extend_turn(job);
	pthread_mutex_lock(&w->mutex);
	writer_await_tables(w, job, holder);
	pthread_mutex_unlock(&w->mutex);
}
