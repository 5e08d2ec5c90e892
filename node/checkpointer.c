/* checkpointer.c - see checkpointer.h. A failed checkpoint is logged and tried again: the old one still stands. */
#include "node/checkpointer.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/thread.h"
#include "common/wal/retention.h"
#include "gateway/frontend.h"
#include "node/backup/archiver.h"
#include "node/backup/backup.h"
#include "node/health/disk_watch.h"
#include "node/env.h"
#include "node/roles.h"
#include "node/scrubber.h"

#define LOOK_MS        50   /* how often to look whether something is due */
#define IDLE_LOOK_MS   500  /* the same without commits, when only streams and snapshots can expire */
#define RETRY_AFTER_MS 2000 /* after a failure */

#define AT_STOP_BYTES_MAX ((uint64_t)16 << 20) /* a larger checkpoint would delay the stop */

struct checkpointer {
	struct node_env *env;
	uint64_t over_ms; /* not before this the log is looked at that could not be brought back to its bounds */
	struct thread thread;
};

/* False: the log is within its bounds, or was not brought back to them a moment ago. */
static bool decide(struct checkpointer *c, struct retention_plan *plan)
{
	const struct cluster_config *config = &c->env->config;
	const struct retention_policy policy = {.keep_bytes = config->log.keep_bytes,
						.max_bytes = config->log.max_bytes,
						.segment_size_bytes = config->store.segment_size_bytes};
	struct archiver_status archive;
	struct wal *wal = store_wal(c->env->own.store);
	struct retention_facts facts = {.log_bytes = wal_size_bytes(wal),
					.keep_lsn = wal_lsn_within(wal, policy.keep_bytes),
					.cut_lsn = wal_lsn_within(wal, retention_after_cut(&policy))};

	archiver_get_status(c->env->archiver, &archive);
	facts.archiving = archive.on;
	facts.archived_lsn = archive.archived_lsn;
	retention_decide(&policy, &facts, plan);
	return plan->over && clock_mono_ms() >= c->over_ms;
}

/* While a backup holds checkpoints back, images of all pages that change gather in scratch files
 * (common/store/images.h). On a replica these may be many times the log that they are made from: they must not fill the
 * disk, which would stop all writes. */
static void spare_disk(struct checkpointer *c)
{
	struct store *store = c->env->own.store;

	if (disk_watch_is_low(c->env->disk) && store_checkpoint_due(store))
		backups_cut(c->env->backups, store_visible_lsn(store),
			    "it holds checkpoints back, and the disk is nearly full");
}

/* No replica can catch up across a record that is beyond repair, so the log up to it goes once it is archived. */
static void trim_damage(struct checkpointer *c)
{
	uint64_t keep_lsn = scrubber_take_trim_lsn(c->env->scrubber);
	struct archiver_status archive;
	struct errmsg em = {0};

	if (keep_lsn == 0)
		return;
	archiver_get_status(c->env->archiver, &archive);
	if ((!archive.on || archive.archived_lsn + 1 >= keep_lsn) &&
	    store_checkpoint(c->env->own.store, keep_lsn, &em) != DB_OK)
		log_warn("checkpoint failed, the old one stands: %s", em.text);
}

static bool do_what_is_due(struct checkpointer *c)
{
	struct retention_plan plan;
	struct store_status before, after;
	struct errmsg em = {0};
	uint64_t started_ms = clock_mono_ms();
	enum db_err err = wal_prepare(store_wal(c->env->own.store), &em);
	bool ok = true, over;

	disk_watch_set_log_full(c->env->disk, err == DB_FULL);
	if (err != DB_OK) {
		log_warn("cannot prepare a log segment: %s", em.text);
		ok = false;
	}
	spare_disk(c);
	trim_damage(c);
	over = decide(c, &plan);
	frontend_sweep_streams(c->env->frontend, over ? plan.keep_lsn : 0);
	if (!over && !store_checkpoint_due(c->env->own.store))
		return ok;
	if (over) {
		roles_cut_slow(c->env->roles, plan.keep_lsn);
		backups_cut(c->env->backups, plan.keep_lsn, "it needs old log, and the log has reached log.max_bytes");
	}
	store_get_status(c->env->own.store, &before);
	if (store_checkpoint(c->env->own.store, plan.keep_lsn, &em) != DB_OK) {
		log_warn("checkpoint failed, the old one stands: %s", em.text);
		return false;
	}
	if (over && decide(c, &plan)) {
		log_warn("the log has %" PRIu64 " bytes, and what lies before its bounds is still being read",
			 wal_size_bytes(store_wal(c->env->own.store)));
		c->over_ms = clock_mono_ms() + RETRY_AFTER_MS;
	}
	store_get_status(c->env->own.store, &after);
	if (after.checkpoint_lsn > before.checkpoint_lsn) /* else a reader or a snapshot holds it back */
		log_info("checkpoint took %" PRIu64 " ms lsn=%" PRIu64, clock_mono_ms() - started_ms,
			 after.checkpoint_lsn);
	return ok;
}

/* An idle node keeps the short interval if the long one would let streams outlive their limit by more than 5%. */
static void run(void *arg)
{
	struct checkpointer *c = arg;
	const uint64_t idle_ms = c->env->config.query.stream_idle_ms < 20 * IDLE_LOOK_MS ? LOOK_MS : IDLE_LOOK_MS;
	bool ok;

	do
		ok = do_what_is_due(c);
	while (ok ? thread_poll(&c->thread, LOOK_MS, idle_ms) : thread_wait(&c->thread, RETRY_AFTER_MS));
}

void checkpointer_run_at_stop(struct node_env *env)
{
	struct disk_report disk;
	struct errmsg em = {0};

	/* With "async", the next master may lack committed records, which can be cut and salvaged only from the log. */
	if ((env->config.durability == DURABILITY_ASYNC && env->members > 1) || !standing_counts(env->own.standing))
		return;
	disk_watch_get_report(env->disk, &disk);
	if (store_checkpoint_backlog(env->own.store) > MIN(AT_STOP_BYTES_MAX, disk.free_bytes / env->members))
		return;
	if (store_checkpoint(env->own.store, 0, &em) != DB_OK)
		log_warn("checkpoint failed, the old one stands: %s", em.text);
}

void checkpointer_on_visible(struct checkpointer *c)
{
	if (c != NULL)
		thread_note_work(&c->thread);
}

enum db_err checkpointer_create(struct checkpointer **out, struct node_env *env, struct errmsg *em)
{
	struct checkpointer *c = calloc(1, sizeof(*c));

	*out = c;
	if (c == NULL)
		return errmsg_set(em, DB_NOMEM, "out of memory");
	c->env = env;
	return thread_start(&c->thread, "checkpointer", 0, run, c, em);
}

void checkpointer_free(struct checkpointer *c)
{
	if (c == NULL)
		return;
	thread_stop(&c->thread);
	free(c);
}
