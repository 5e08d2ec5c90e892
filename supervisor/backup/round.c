/*
 * round.c - `grizzly-supervisor archive backup`: one round of uploading a backup, verifying it, and deleting old ones.
 *
 * The supervisor runs it when a backup is due (supervisor/daemon/rounds.h). It may be killed at any point: a backup
 * exists only once its description is stored, and nothing is deleted unless the verification has succeeded. In
 * partition 1 of a group the round ends by recording a cut, which is all that `archive cut` does.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/api/known_messages.h"
#include "common/archive/pieces.h"
#include "common/archive/retention.h"
#include "common/archive/round_state.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/config_overrides.h"
#include "common/file/copy_mark.h"
#include "common/file/lock.h"
#include "common/file/owner.h"
#include "common/file/space.h"
#include "common/file/spill.h"
#include "supervisor/backup/bucket_check.h"
#include "supervisor/backup/bucket_source.h"
#include "supervisor/backup/bucket_upload.h"
#include "supervisor/backup/group_backup.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/origin_file.h"

#define LOCK_PATH    "run/backups.lock"
#define NICENESS     10
#define REPLAY_BYTES ((uint64_t)64 << 20) /* the scratch space of bucket_replay() */

#define MASTER_WAIT_MS 10000u
#define MASTER_POLL_MS 100

struct round {
	struct cluster_config config;
	struct object_keys keys;
	struct catalog catalog;
	struct online online;
	struct bucket_check check;  /* has the master */
	struct catalog_backup made; /* the new backup, as the master's response describes it */
	struct round_state state;
	bool only_cut; /* `archive cut` */
};

/* r->check.master stays NULL if only other nodes respond. */
static enum db_err look_for_master(struct round *r, struct errmsg *em)
{
	struct online_source *master;
	enum db_err err;

	r->online = (struct online){0};
	err = online_find(&r->online, &r->config, NULL, em);
	master = online_master(&r->online);
	if (r->check.master == NULL && master != NULL)
		r->check = (struct bucket_check){&r->config, &r->keys, &r->catalog, &r->online, master};
	return err;
}

/* A failover may be under way. And on a busy host, this process may run too slowly to get the master's status. */
static enum db_err find_master(struct round *r, struct errmsg *em)
{
	const uint64_t deadline_ms = clock_mono_ms() + MASTER_WAIT_MS;
	enum db_err err = look_for_master(r, em);

	if (err == DB_OK && r->check.master == NULL)
		log_warn("no master responds; waiting up to %u s for one", MASTER_WAIT_MS / 1000);
	while (err == DB_OK && r->check.master == NULL && clock_mono_ms() < deadline_ms) {
		poll(NULL, 0, MASTER_POLL_MS);
		err = look_for_master(r, em);
	}
	return err == DB_OK && r->check.master == NULL ? errmsg_set(em, DB_UNAVAILABLE, "the cluster has no master")
						       : err;
}

/* Returns the new backup as the store lists it. NULL: the listing lacks it. */
static struct catalog_backup *find_made(const struct round *r)
{
	for (size_t i = 0; i < r->catalog.backups.count; i++) {
		struct catalog_backup *b = &r->catalog.backups.items[i];

		if (b->info.pos.lsn == r->made.info.pos.lsn && b->info.record_checksum == r->made.info.record_checksum)
			return b;
	}
	return NULL;
}

/* ---- verifying */

/* The nodes stop accepting writes when less than store.low_space_bytes is free. */
static enum db_err open_scratch(const struct round *r, uint64_t bytes, int *fd, struct errmsg *em)
{
	uint64_t needed = bytes + REPLAY_BYTES + 2 * r->config.store.low_space_bytes;
	uint64_t reserve = r->config.store.low_space_bytes;
	const struct space_request request = {.dir = ".",
					      .bytes = needed - reserve,
					      .reserve_bytes = reserve,
					      .shortfall_max = (r->config.replicas + 1) * r->config.log.keep_bytes};

	if (!space_reclaim(&request))
		return errmsg_set(em, DB_FULL,
				  "a test restore needs %" PRIu64
				  " bytes of free space on the disk of the data directory; "
				  "make room, or set archive.verify to false",
				  needed);
	return spill_open_unlinked(".", fd, em);
}

/* Restores the backup `before`, replays the log on it, and compares the result with b. */
static enum db_err verify_log(struct round *r, struct catalog_backup *before, const struct catalog_backup *b,
			      struct errmsg *em)
{
	const struct bucket_log log = {r->catalog.bucket, &r->keys, r->catalog.cluster_id, "."};
	const struct replay_goal goal = {.until = REPLAY_TO_LSN, .lsn = b->info.pos.lsn};
	struct replay_state state = {.fd = -1};
	enum db_err err = bucket_check_await(&r->check, goal.lsn, em);

	if (err == DB_OK && r->check.master->hole_lsn > before->info.pos.lsn + 1)
		return DB_OK; /* the archiver has reported this gap, and b begins after it */
	if (err == DB_OK)
		err = catalog_load(&r->catalog, before, em);
	if (err == DB_OK || catalog_is_damage(err))
		err = open_scratch(r, MAX(before->info.size_bytes, b->info.size_bytes), &state.fd, em);
	if (err == DB_OK)
		err = before->loaded ? bucket_source_fetch(&log, before, &goal, &state, em) : em->err;
	r->catalog.from_lsn = 1; /* the catalog is not measured, so the replay shows whether the log begins there */
	if (catalog_is_damage(err) && state.pos.lsn == 0 &&
	    bucket_source_fall_back(&r->catalog, &log, &goal, (size_t)(before - r->catalog.backups.items), &state,
				    &(struct errmsg){0}) == DB_OK)
		err = DB_OK; /* a restore does not need the damaged backup either */
	if (err == DB_OK &&
	    (state.db_checksum != b->info.db_checksum || state.record_checksum != b->info.record_checksum))
		err = errmsg_set(em, DB_DIVERGED, "it leads to another database than the new backup");
	if (bucket_source_was_discarded(before, b->info.pos.term, &state, err))
		err = DB_OK; /* b does not depend on that backup */
	if (state.fd >= 0)
		close(state.fd);
	if (err != DB_OK)
		errmsg_context(
		    em, "nothing was deleted, because the log from LSN %" PRIu64 " to %" PRIu64 " failed verification",
		    before->info.pos.lsn, goal.lsn);
	return err;
}

/* Marks b as proved if it is intact, and the backup before it and the log lead to the same database. */
static enum db_err verify(struct round *r, struct catalog_backup *b, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err = pieces_download(r->catalog.bucket, &r->keys, &b->info, -1, em);

	if (err == DB_OK && b != r->catalog.backups.items) {
		err = verify_log(r, b - 1, b, em);
		r->state.done = catalog_is_damage(err); /* only the next backup can be proved */
	}
	if (err != DB_OK)
		return err;
	buf_printf(&text, "%s\n", time_text(clock_wall_us()).text);
	err = bucket_upload_text(&r->catalog, b, ".proved", &text, em);
	buf_fini(&text);
	b->proved |= err == DB_OK;
	r->state.done = err == DB_OK;
	return err;
}

/* ---- the round */

static void note_backup(struct round *r, const struct catalog_backup *b)
{
	r->state.lsn = b->info.pos.lsn;
	r->state.size_bytes = b->info.size_bytes;
	r->state.backup_us = b->created_us;
	for (size_t i = 0; i < r->catalog.backups.count; i++)
		if (r->catalog.backups.items[i].proved)
			r->state.proved_us = MAX(r->state.proved_us, r->catalog.backups.items[i].created_us);
}

static enum db_err work(struct round *r, bool if_needed, struct errmsg *em)
{
	const bool was_done = r->state.done, verifies = r->config.archive.verify;
	struct catalog_backup *b = NULL;
	size_t deleted = 0;
	enum db_err err = catalog_list(&r->catalog, em);

	if (err == DB_OK && r->catalog.backups.count == 0) /* the state may be that of another archive.url */
		r->state = (struct round_state){0};
	r->state.done = false;
	if (err == DB_OK)
		err = find_master(r, em);
	if (err == DB_OK)
		err = bucket_check_own(&r->check, if_needed ? &b : NULL, em);
	if (b != NULL && (b->proved || !verifies)) {
		if (!was_done || r->state.lsn != b->info.pos.lsn)
			r->state.error[0] = '\0';
		note_backup(r, b);
		r->state.done = true;
		printf("the backup at lsn=%" PRIu64 " is sufficient\n", b->info.pos.lsn);
		return DB_OK;
	}
	if (err == DB_OK && b == NULL) {
		origin_file_read(&r->made.origin);
		r->check.master->may_lag = true;
		err = bucket_upload(&r->catalog, true, &r->keys, &r->online, r->check.master, &r->made, em);
		b = find_made(r);
	}
	if (err != DB_OK || b == NULL)
		return err != DB_OK ? err : errmsg_set(em, DB_UNAVAILABLE, "the store does not list the new backup");
	err = catalog_load(&r->catalog, b, em);
	if (err != DB_OK)
		return err;
	r->state.done = !verifies;
	err = verifies ? verify(r, b, em) : DB_OK;
	note_backup(r, b);
	if (err == DB_OK)
		err =
		    retention_apply(&r->catalog, &r->keys, b, r->config.archive.keep_ms, clock_wall_us(), &deleted, em);
	if (err != DB_OK)
		return err;
	r->state.error[0] = '\0';
	printf("backup at lsn=%" PRIu64 " time=%s: %" PRIu64 " bytes in %s, %s; %zu old objects deleted\n",
	       b->info.pos.lsn, time_text(b->info.time_us).text, b->info.size_bytes, r->config.archive.url,
	       b->proved ? "proved" : "not proved", deleted);
	return DB_OK;
}

/* Waits for a round that is running. *lock_fd holds the lock. */
static enum db_err prepare(struct round *r, const struct arguments *o, int *lock_fd, struct errmsg *em)
{
	enum db_err err = datadir_enter(o->data_dir, false, em);

	if (err == DB_OK)
		err = config_load_for_command(&r->config, ".", o->config.settings, em);
	if (err == DB_OK && r->config.archive.url[0] == '\0')
		err = errmsg_set(em, DB_INVALID, "archive.url is not set; `backup --to FILE` writes a local backup");
	if (err == DB_OK)
		err = owner_become(DATADIR_ROSTER, em);
	return err == DB_OK ? file_lock(lock_fd, LOCK_PATH, O_RDWR | O_CREAT, LOCK_EX, em) : err;
}

static enum db_err record_cut(struct round *r, struct errmsg *em)
{
	const enum db_err err = group_record_cut(&r->config, em);

	if (message_is(r->state.error, MESSAGE_CUT_UNRECORDED))
		r->state.error[0] = '\0';
	r->state.owes_cut = err != DB_OK;
	r->state.done &= err == DB_OK; /* so the supervisor tries again */
	if (err != DB_OK)
		errmsg_context(em, CUT_UNRECORDED);
	return err;
}

static enum db_err run(struct round *r, const struct arguments *o, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(&r->config);
	struct errmsg write_em = {0};
	enum db_err err = object_keys_load(&r->keys, r->config.archive.key_file, em);

	options.retry_ms = MIN(BUCKET_RETRY_MS, r->config.archive.backup_interval_ms); /* to report a failure in time */
	round_state_read(&r->state);
	memcpy(r->catalog.cluster_id, r->config.cluster_id, sizeof(r->config.cluster_id));
	if (err == DB_OK)
		err = bucket_open(&r->catalog.bucket, &options, em);
	r->state.done &= err == DB_OK;
	if (err == DB_OK && !r->only_cut)
		err = work(r, o->if_needed, em);
	/* A mere check takes no cut, because it follows a start, when other partitions may still be down. */
	if (err == DB_OK && (!o->if_needed || r->state.owes_cut))
		err = record_cut(r, em);
	/* The next cut clears its own error, so that one must not replace another. */
	if (err != DB_OK && (!r->only_cut || r->state.error[0] == '\0'))
		snprintf(r->state.error, sizeof(r->state.error), "%s", em->text);
	if (round_state_write(&r->state, &write_em) != DB_OK && err == DB_OK)
		err = errmsg_set(em, write_em.err, "%s", write_em.text);
	online_fini(&r->online);
	catalog_fini(&r->catalog);
	bucket_close(r->catalog.bucket);
	return err;
}

static enum exit_code run_round(const struct arguments *o, bool only_cut)
{
	struct round r = {.only_cut = only_cut};
	struct errmsg em = {0};
	int lock_fd = -1;
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	log_init("archive", LOG_LEVEL_WARN);
	if (getpriority(PRIO_PROCESS, 0) < NICENESS && setpriority(PRIO_PROCESS, 0, NICENESS) != 0)
		log_warn("cannot lower the priority: %s", strerror(errno));
	/* A round uploads and deletes objects, and a copy of the data directory must do neither in its original's bucket. */
	err = copy_mark_check(o->data_dir, &em);
	if (err == DB_OK)
		err = prepare(&r, o, &lock_fd, &em);
	if (err == DB_OK)
		err = run(&r, o, &em);
	if (lock_fd >= 0)
		close(lock_fd);
	return command_report(err, &em);
}

enum exit_code command_archive_backup(const struct arguments *a)
{
	return run_round(a, false);
}

enum exit_code command_archive_cut(const struct arguments *a)
{
	return a->if_needed ? EXIT_OK : run_round(a, true);
}
