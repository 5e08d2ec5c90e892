/*
 * index_verification.h - has SQLite check the unfinished index, on the snapshot in which it was first complete.
 *
 * The functions are for the writer's thread. The check has a thread of its own.
 */
#ifndef GRIZZLY_MASTER_INDEX_INDEX_VERIFICATION_H
#define GRIZZLY_MASTER_INDEX_INDEX_VERIFICATION_H

#include "common/base/thread.h"
#include "common/store/holds.h"
#include "engine/query/index_check/index_check.h"
#include "master/index/index_build.h"

enum verification_state {
	VERIFICATION_NONE,
	VERIFICATION_WANTED, /* until readers see the snapshot */
	VERIFICATION_RUNNING,
	VERIFICATION_PASSED,
	VERIFICATION_SKIPPED, /* for lack of time, or because the log has grown too much */
};

/* All zero at first. */
struct index_verification {
	enum verification_state state;
	const struct index_build_options *options;
	const char *definition;
	uint64_t lsn, start_log_bytes;
	struct store_holds *holds;
	struct store_hold earlier; /* keeps checkpoints from passing lsn */
	struct thread thread;
	atomic_bool is_done; /* then the writer's thread may use the following fields */
	enum index_verdict verdict;
	struct errmsg reason;
};

/* The index must be complete at the log's tip. Both arguments are borrowed until index_verification_end(). */
enum db_err index_verification_begin(struct index_verification *v, const struct index_build_options *options,
				     const char *definition, struct errmsg *em);
bool index_verification_is_pending(const struct index_verification *v);
bool index_verification_is_due(const struct index_verification *v, uint64_t committed_lsn);
/* Starts the check or takes its result, if that is due. After an error the index must not get its name. */
enum db_err index_verification_step(struct index_verification *v, struct errmsg *em);
/* Gives up the check, without waiting for its thread. */
void index_verification_skip(struct index_verification *v);
/* Interrupts the check if it still runs, and leaves v all zero. */
void index_verification_end(struct index_verification *v);

#endif
