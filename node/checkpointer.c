/* checkpointer.c - see checkpointer.h. A failed checkpoint is logged and tried again: the old one still stands. */
#include "node/checkpointer.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/container.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/thread.h"
#include "common/file/space.h"
#include "common/wal/retention.h"
#include "gateway/frontend.h"
#include "node/backup/archiver.h"
#include "node/backup/backup.h"
#include "node/disk_use.h"
#include "node/health/disk_watch.h"
#include "node/env.h"
#include "node/roles.h"
#include "node/scrubber.h"

#define LOOK_MS        50   /* how often to look whether something is due */
#define IDLE_LOOK_MS   500  /* the same without commits, when only streams and snapshots can expire */
#define RETRY_AFTER_MS 2000 /* after a failure */
#define RECLAIM_MS     60000 /* after space_reclaim() has failed */
#define DEMAND_MS      60000 /* for how long space is demanded after a quota has refused a write */
#define TIDY_MS        2000 /* how often to look for files that are larger than necessary */

#define TRIM_MEMORY_MS 10000
#define ARCHIVE_MS     10000 /* for how long a working archive keeps log beyond log.max_bytes */

#define AT_STOP_BYTES_MAX ((uint64_t)16 << 20) /* a larger checkpoint would delay the stop */

struct checkpointer {
	struct node_env *env;
	uint64_t over_ms; /* not before this the log is looked at that could not be brought back to its bounds */
	uint64_t archive_until_ms;   /* the end of await_archive(); 0: it does not wait */
	uint64_t checkpoint_ms;      /* after a failed checkpoint: the time of the next attempt */
	uint64_t reclaim_ms;         /* likewise for reclaiming its space */
	uint64_t prepare_ms;         /* likewise for a spare segment; 0: the last attempt has succeeded */
	uint64_t prepare_free_bytes; /* with more free space than at that failure, the next attempt is made at once */
	uint64_t tidy_ms, tidy_lsn;  /* the time of the last tidy(), and the visible LSN then */
	uint64_t failed_lsn;         /* the visible LSN when a checkpoint last failed */
	bool lacked_space;           /* that was the cause, and update_demand() has yet to see it */
	int demand_fd;               /* of space_demand(); -1: none */
	uint64_t demand_until_ms;
	uint64_t memory_trimmed_ms;
	struct write_job job;        /* of end_large_segment() */
	atomic_bool job_runs;
	struct thread thread;
};

/* Lowers an LSN up to which the log is to go, so that the archive keeps its records. */
static uint64_t spare_archive(struct checkpointer *c, uint64_t keep_lsn)
{
	const struct archiver_status archive = archiver_get_status(c->env->archiver);

	return archive.on ? MIN(keep_lsn, archive.archived_lsn + 1) : keep_lsn;
}

/* One large write takes the log over its limit before the archiver is due. So a master's archiver gets time for the
 * records that are to go, unless it fails. Its cursor then keeps those that it has begun. */
static void await_archive(struct checkpointer *c, const struct archiver_status *archive, struct retention_plan *plan)
{
	if (!plan->over || !archive->on || archive->archived_lsn + 1 >= plan->keep_lsn) {
		c->archive_until_ms = 0;
		return;
	}
	archiver_hurry(c->env->archiver, plan->keep_lsn - 1);
	if (c->archive_until_ms == 0)
		c->archive_until_ms = clock_mono_ms() + ARCHIVE_MS;
	if (roles_get_view(c->env->roles).role == WIRE_ROLE_MASTER && !archive->has_failed &&
	    clock_mono_ms() < c->archive_until_ms)
		plan->keep_lsn = archive->archived_lsn + 1;
}

/* False: the log is within its bounds, or was not brought back to them a moment ago. */
static bool decide(struct checkpointer *c, struct retention_plan *plan)
{
	const struct retention_policy policy = disk_use_policy(c->env);
	const struct archiver_status archive = archiver_get_status(c->env->archiver);
	struct wal *wal = store_wal(c->env->own.store);
	struct retention_facts facts = {.log_bytes = wal_size_bytes(wal),
					.keep_lsn = wal_lsn_within(wal, policy.keep_bytes),
					.cut_lsn = wal_lsn_within(wal, retention_after_cut(&policy))};

	facts.needed_lsn = wal_segment_first_lsn(wal, store_visible_lsn(c->env->own.store));
	facts.archiving = archive.on;
	facts.archived_lsn = archive.archived_lsn;
	retention_decide(&policy, &facts, plan);
	await_archive(c, &archive, plan);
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
	struct errmsg em = {0};

	if (keep_lsn != 0 && spare_archive(c, keep_lsn) == keep_lsn &&
	    store_checkpoint(c->env->own.store, keep_lsn, &em) != DB_OK)
		log_warn("checkpoint failed, the old one stands: %s", em.text);
}

/* The nodes on one disk retry at different times, because its space may suffice for only one checkpoint at a time.
 * Reclaiming occupies that space, so nodes that reclaimed after every failure would make each other fail for ever. */
static void schedule_retry(struct checkpointer *c, enum db_err err)
{
	const int64_t growth = store_checkpoint_growth(c->env->own.store);
	const struct space_request request = {.dir = c->env->options.id,
					      .bytes = (uint64_t)MAX(growth, 0),
					      .reserve_bytes = c->env->config.store.low_space_bytes};
	bool got_space = false;

	c->failed_lsn = store_visible_lsn(c->env->own.store);
	c->lacked_space = err == DB_FULL;
	if (err == DB_FULL && clock_mono_ms() >= c->reclaim_ms && space_free_bytes(request.dir) < request.bytes) {
		got_space = space_reclaim(&request);
		c->reclaim_ms = got_space ? 0 : clock_mono_ms() + RECLAIM_MS;
	}
	c->checkpoint_ms = clock_mono_ms() + (got_space ? 0 : RETRY_AFTER_MS) +
			   (uint64_t)(c->env->options.node % MEMBERS_MAX) * LOOK_MS;
	thread_note_work(&c->thread);
}

static bool checkpoint(struct checkpointer *c, uint64_t keep_lsn)
{
	struct store_status before, after;
	struct errmsg em = {0};
	uint64_t started_ms = clock_mono_ms();

	if (started_ms < c->checkpoint_ms)
		return false;
	before = store_get_status(c->env->own.store);
	if (store_checkpoint(c->env->own.store, keep_lsn, &em) != DB_OK) {
		log_warn("checkpoint failed, the old one stands: %s", em.text);
		schedule_retry(c, em.err);
		return false;
	}
	after = store_get_status(c->env->own.store);
	if (after.checkpoint_lsn > before.checkpoint_lsn) /* else a reader or a snapshot holds it back */
		log_info("checkpoint took %" PRIu64 " ms lsn=%" PRIu64, clock_mono_ms() - started_ms,
			 after.checkpoint_lsn);
	return true;
}

/* Removes the log before keep_lsn. The part that needs no checkpoint goes first, because a checkpoint takes space. */
static void shorten_log(struct checkpointer *c, uint64_t keep_lsn, size_t spares)
{
	struct store *store = c->env->own.store;
	struct wal *wal = store_wal(store);
	const struct store_status status = store_get_status(store);

	if (status.first_lsn < keep_lsn)
		store_trim(store, keep_lsn);
	wal_drop_spares(wal, spares);
	if (wal_bytes_from(wal, status.checkpoint_lsn + 1) > wal_bytes_from(wal, keep_lsn) && checkpoint(c, keep_lsn))
		wal_drop_spares(wal, spares);
}

static void on_job_done(struct write_job *job)
{
	struct checkpointer *c = CONTAINER_OF(job, struct checkpointer, job);

	if (job->error.code != QUERY_OK)
		log_debug("cannot begin a new log segment: %s", job->error.message);
	buf_fini(&job->answer);
	atomic_store(&c->job_runs, false);
}

/* The last segment is never trimmed. If a large record has filled the disk, no write may ever follow it, so the master
 * adds an empty record. That begins a new segment on every node. */
static void end_large_segment(struct checkpointer *c)
{
	static const struct query_request no_request;

	if (!wal_can_end_large_segment(store_wal(c->env->own.store)) || atomic_exchange(&c->job_runs, true))
		return;
	c->job = (struct write_job){.request = &no_request,
				    .is_empty_record = true,
				    .alone = true,
				    .uses_reserve = true,
				    .deadline_ms = clock_mono_ms() + RETRY_AFTER_MS,
				    .done = on_job_done};
	if (roles_submit(c->env->roles, &c->job, NULL) != DB_OK) /* as on a replica */
		atomic_store(&c->job_runs, false);
}

/* It is of no use to cut anybody off from records that the archive or a commit still waits for. */
static void cut_holders(struct checkpointer *c, uint64_t keep_lsn)
{
	struct wal *wal = store_wal(c->env->own.store);
	const uint64_t visible_lsn = store_visible_lsn(c->env->own.store);
	const uint64_t needed_lsn = spare_archive(c, MIN(keep_lsn, visible_lsn));
	const uint64_t lsn = wal_segment_first_lsn(wal, needed_lsn);

	if (lsn <= wal_first_lsn(wal) || lsn > needed_lsn)
		return;
	roles_cut_slow(c->env->roles, lsn, "the disk is nearly full");
	backups_cut(c->env->backups, lsn, "it needs old log, and the disk is nearly full");
	frontend_sweep_streams(c->env->frontend, lsn);
	frontend_disconnect_slow_clients(c->env->frontend, lsn);
	thread_note_work(&c->thread);
}

/* If a write is refused although the disk seems to have room, there is a quota. The other nodes probably share it. */
static void update_demand(struct checkpointer *c, bool seems_roomy)
{
	const bool was_refused = wal_take_full(store_wal(c->env->own.store)) || c->lacked_space;

	c->lacked_space = false;
	if (was_refused && seems_roomy) {
		c->demand_until_ms = clock_mono_ms() + DEMAND_MS;
		if (c->demand_fd < 0)
			c->demand_fd = space_demand(c->env->options.id);
	} else if (c->demand_fd >= 0 && clock_mono_ms() >= c->demand_until_ms) {
		close(c->demand_fd);
		c->demand_fd = -1;
	}
}

/* While space is demanded, a node keeps only the log that is needed. */
static struct retention_budget find_budget(struct checkpointer *c, const struct retention_disk *disk)
{
	const struct retention_policy policy = disk_use_policy(c->env);
	const struct retention_budget budget = retention_budget(&policy, disk);

	update_demand(c, budget.pressure < RETENTION_TIGHT);
	if (budget.pressure >= RETENTION_TIGHT || !space_is_demanded(c->env->options.id))
		return budget;
	/* Nothing keeps a headroom under a quota, so the log would soon take the space that the checkpoint needs. */
	if (store_visible_lsn(c->env->own.store) > c->failed_lsn)
		c->checkpoint_ms = 0;
	return (struct retention_budget){.pressure = RETENTION_TIGHT};
}

/* Gives up log if the disk is short of space. */
static void make_room(struct checkpointer *c)
{
	const struct retention_disk disk = disk_use_measure(c->env, space_free_bytes(c->env->options.id));
	const struct retention_budget budget = find_budget(c, &disk);
	struct wal *wal = store_wal(c->env->own.store);
	uint64_t keep_lsn;

	if (budget.pressure == RETENTION_ROOM)
		return;
	keep_lsn = wal_lsn_within(wal, budget.keep_bytes);
	if (spare_archive(c, keep_lsn) < keep_lsn)
		archiver_hurry(c->env->archiver, keep_lsn - 1);
	shorten_log(c, spare_archive(c, keep_lsn), 1);
	if (wal_bytes_from(wal, 0) < disk.segment_bytes) {
		thread_note_work(&c->thread); /* the next look comes soon, and tells whether that was enough */
		return;
	}
	if (budget.pressure >= RETENTION_TIGHT)
		end_large_segment(c);
	if (budget.pressure == RETENTION_CRITICAL && disk.segment_bytes > budget.hold_bytes)
		cut_holders(c, MIN(keep_lsn, wal_lsn_within(wal, budget.hold_bytes)));
}

/* Without further writes, no checkpoint would become due after a VACUUM, or after log.keep_bytes was lowered. */
static void tidy(struct checkpointer *c, uint64_t keep_lsn)
{
	struct store *store = c->env->own.store;
	const uint64_t lsn = store_visible_lsn(store);

	if (clock_mono_ms() - c->tidy_ms < TIDY_MS)
		return;
	if (store_checkpoint_growth(store) < 0)
		checkpoint(c, keep_lsn);
	if (lsn == c->tidy_lsn && wal_size_bytes(store_wal(store)) > c->env->config.log.keep_bytes)
		shorten_log(c, keep_lsn, 1);
	else if (wal_first_lsn(store_wal(store)) < keep_lsn)
		store_trim(store, keep_lsn);
	c->tidy_ms = clock_mono_ms();
	c->tidy_lsn = lsn;
}

static void prepare_segment(struct checkpointer *c)
{
	const char *dir = c->env->options.id;
	struct wal *wal = store_wal(c->env->own.store);
	struct errmsg em = {0};
	enum db_err err;

	if (clock_mono_ms() < c->prepare_ms && wal_spare_count(wal) == 0 &&
	    space_free_bytes(dir) <= c->prepare_free_bytes)
		return;
	err = wal_prepare(wal, &em);
	disk_watch_set_log_full(c->env->disk, err == DB_FULL);
	if (err == DB_OK) {
		c->prepare_ms = 0;
		return;
	}
	if (c->prepare_ms == 0)
		log_warn("cannot prepare a log segment: %s", em.text);
	c->prepare_ms = clock_mono_ms() + RETRY_AFTER_MS;
	c->prepare_free_bytes = space_free_bytes(dir);
}

/* Otherwise each of glibc's heaps would keep the pages of the largest requests that it has ever served. */
static void trim_memory(struct checkpointer *c)
{
	if (clock_mono_ms() - c->memory_trimmed_ms < TRIM_MEMORY_MS)
		return;
	memory_trim();
	c->memory_trimmed_ms = clock_mono_ms();
}

static void do_what_is_due(struct checkpointer *c)
{
	struct retention_plan plan;
	bool over;

	make_room(c);
	prepare_segment(c);
	spare_disk(c);
	trim_damage(c);
	trim_memory(c);
	over = decide(c, &plan);
	frontend_sweep_streams(c->env->frontend, over ? plan.keep_lsn : 0);
	tidy(c, plan.keep_lsn);
	if (!over && !store_checkpoint_due(c->env->own.store))
		return;
	if (over) {
		roles_cut_slow(c->env->roles, plan.keep_lsn, "the log has reached log.max_bytes");
		backups_cut(c->env->backups, plan.keep_lsn, "it needs old log, and the log has reached log.max_bytes");
	}
	if (checkpoint(c, plan.keep_lsn) && over && decide(c, &plan)) {
		log_warn("the log has %" PRIu64 " bytes, and what lies before its bounds is still being read",
			 wal_size_bytes(store_wal(c->env->own.store)));
		c->over_ms = clock_mono_ms() + RETRY_AFTER_MS;
	}
}

/* An idle node keeps the short interval if the long one would let streams outlive their limit by more than 5%. */
static void run(void *arg)
{
	struct checkpointer *c = arg;
	const uint64_t idle_ms = c->env->config.query.stream_idle_ms < 20 * IDLE_LOOK_MS ? LOOK_MS : IDLE_LOOK_MS;

	c->tidy_ms = clock_mono_ms(); /* replicas get time to say which log they need */
	do
		do_what_is_due(c);
	while (thread_poll(&c->thread, LOOK_MS, idle_ms));
}

void checkpointer_run_at_stop(struct node_env *env)
{
	struct errmsg em = {0};

	/* With "async", the next master may lack committed records, which can be cut and salvaged only from the log. */
	if ((env->config.durability == DURABILITY_ASYNC && env->members > 1) || !standing_counts(env->own.standing))
		return;
	if (store_checkpoint_backlog(env->own.store) >
	    MIN(AT_STOP_BYTES_MAX, disk_watch_get_report(env->disk).free_bytes / env->members))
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
	c->demand_fd = -1;
	return thread_start(&c->thread, "checkpointer", 0, run, c, em);
}

void checkpointer_free(struct checkpointer *c)
{
	if (c == NULL)
		return;
	thread_stop(&c->thread);
	if (c->demand_fd >= 0)
		close(c->demand_fd);
	free(c);
}
