/*
 * shared_cut.c - a cut that the concurrent requests of another cluster's statement read (gateway/kept_snapshots.h).
 *
 * The shared cut never changes, and each request reads through a copy. Requests that arrive together each take a cut
 * instead of waiting for each other, and all use the one that is ready first.
 */
#include <sys/param.h>

#include "common/base/clock.h"
#include "partition/snapshot/cut_priv.h"

/* A cut needs masters, which a stale read of one partition does not. So time must remain for a read without a cut. */
#define TAKE_MS_MAX     2000
#define TAKE_TIME_SHARE 4

/* Waiting for a partition that is down would delay the statements that do not need it. */
static struct partition_set find_away(struct frontend *f)
{
	struct partition_set away;

	pthread_mutex_lock(&f->mutex);
	away = f->partitions_away;
	pthread_mutex_unlock(&f->mutex);
	return away;
}

static enum query_code take_and_share(struct frontend *f, struct cut *_Atomic *shared, const struct slow_read *job)
{
	const uint64_t now_ms = clock_mono_ms();
	struct cut *cut = cut_create(f, frontend_has_lease(f) ? CUT_ON_MASTER : 0), *none = NULL;
	struct query_read_limits limits = *job->limits;
	enum query_code code;

	if (cut == NULL)
		return query_error_set(job->error, QUERY_INTERNAL, "out of memory");
	cut->terms.keep_ms = MAX(limits.deadline_ms, now_ms + 1) - now_ms;
	cut->terms.left_out = find_away(f);
	limits.deadline_ms = now_ms + MIN(cut->terms.keep_ms / TAKE_TIME_SHARE, TAKE_MS_MAX);
	code = cut_take(cut, job->conn, job->request, &limits, job->error);
	if (code != QUERY_OK || !atomic_compare_exchange_strong(shared, &none, cut))
		cut_free(cut);
	if (code == QUERY_TIMEOUT) /* The request itself still has time. */
		return query_error_set(job->error, QUERY_REMOTE_ERROR, "the partitions did not agree on it in time");
	return code;
}

enum query_outcome shared_cut_read(struct frontend *f, struct cut *_Atomic *shared, const struct slow_read *job)
{
	enum query_outcome outcome;
	struct cut copy;

	if (atomic_load(shared) == NULL && take_and_share(f, shared, job) != QUERY_OK)
		return QUERY_FAILED;
	copy = *atomic_load(shared);
	copy.resolved = (struct partition_claim){0};
	copy.renewed_ms = clock_mono_ms(); /* The partitions keep it until the statement's deadline anyway. */
	outcome =
	    cut_read(&copy, job->conn, job->request, job->limits, job->sink, job->started_us, job->out, job->error);
	claim_fini(&copy.resolved);
	return outcome;
}

void shared_cut_free(struct cut *cut)
{
	cut_free(cut);
}
