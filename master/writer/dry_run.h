/*
 * dry_run.h - runs long writes concurrently with the writer, to measure whether and when they finish.
 *
 * Each dry run has a connection of its own over the visible snapshot (store_open_trial()), and is always rolled back.
 * The threads have a low priority, so that endless jobs take little from others. When more jobs wait than there are
 * threads, each gets a time slice (time_slice.h).
 */
#ifndef GRIZZLY_MASTER_WRITER_DRY_RUN_H
#define GRIZZLY_MASTER_WRITER_DRY_RUN_H

#include <pthread.h>

#include "master/writer/writer.h"

struct dry_runs;

/* All pointers are the writer's. */
struct dry_run_options {
	const struct writer_options *writer;
	struct query_conn *const *writer_conn; /* only for its recent notes (rebuild.h) */
	struct jobs *jobs;
	pthread_mutex_t *mutex; /* guards jobs */
	/* The job has its error and measured_us, and must be moved on. Called with the mutex held. */
	void (*finished)(void *arg, struct write_job *job);
	void *arg;
};

/* Mutex not held, as for the next two. */
enum db_err dry_runs_create(struct dry_runs **out, const struct dry_run_options *options, struct errmsg *em);
/* Ends the threads. Their jobs return to JOB_AWAITS_DRY_RUN. */
void dry_runs_stop(struct dry_runs *d);
void dry_runs_free(struct dry_runs *d); /* after dry_runs_stop(); NULL is fine */

/* Moves job to JOB_AWAITS_DRY_RUN. False: too many jobs wait, or no thread can start. Mutex held. */
bool dry_runs_add(struct dry_runs *d, struct write_job *job);

#endif
