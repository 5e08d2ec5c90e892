/*
 * index_trial.h - has SQLite fill or drop the unfinished index on a trial connection, and commits the trial's pages.
 *
 * This takes a fraction of the slices' CPU time (index_build.h). But the pages are one log record, for which other
 * writes wait. So the trial first measures the index, and refuses a large one.
 *
 * The functions are for the writer's thread. The trial has a thread of its own.
 */
#ifndef GRIZZLY_MASTER_INDEX_INDEX_TRIAL_H
#define GRIZZLY_MASTER_INDEX_INDEX_TRIAL_H

#include "common/base/thread.h"
#include "common/store/adoption/adoption.h"
#include "master/index/index_build.h"
#include "master/index/index_texts.h"

/* All zero at first. */
struct index_trial {
	const struct index_build_options *options;
	const struct index_texts *texts; /* NULL: the index is dropped */
	struct thread thread;
	atomic_bool is_done; /* then the writer's thread may use the following fields */
	bool has_duplicates; /* the snapshot violates the UNIQUE index */
	enum adoption_outcome outcome;
	struct errmsg reason; /* of a refusal */
	struct adoption *adoption;
};

/* Readers must see the unfinished index already. Both arguments are borrowed until index_trial_end(). */
void index_trial_start(struct index_trial *t, const struct index_build_options *options,
		       const struct index_texts *texts);
/* Commits the pages of a trial that is done, through a store_open_helper() connection. A refusal changes nothing. */
enum adoption_outcome index_trial_commit(struct index_trial *t, sqlite3 *helper);
/* Interrupts the trial if it still runs, and leaves t all zero. */
void index_trial_end(struct index_trial *t);

#endif
