/* bucket_check.c - see bucket_check.h. */
#include "supervisor/backup/bucket_check.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/archive/log_objects.h"
#include "common/archive/pieces.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/log.h"

#define POLL_MS         20
#define ARCHIVE_WAIT_MS 60000u /* in addition to archive.interval_ms */

enum db_err bucket_check_await(const struct bucket_check *k, uint64_t lsn, struct errmsg *em)
{
	const uint64_t deadline_ms = clock_mono_ms() + k->config->archive.interval_ms + ARCHIVE_WAIT_MS;
	struct online_source *m = k->master;
	enum db_err err;

	while ((err = online_look(k->nodes, m, em)) == DB_OK && m->archived_lsn < lsn) {
		if (m->archive_conflicts || m->archive_is_fenced)
			return errmsg_set(em, DB_UNAVAILABLE, "%s", m->archive_error);
		if (clock_mono_ms() > deadline_ms)
			return errmsg_set(em, DB_TIMEOUT, "%s has archived the log only up to LSN %" PRIu64, m->id,
					  m->archived_lsn);
		poll(NULL, 0, POLL_MS);
	}
	return err;
}

/* Finds the newest backup that the master's log may contain. *out stays NULL if its description is damaged. */
static enum db_err find_backup(const struct bucket_check *k, struct catalog_backup **out, struct errmsg *em)
{
	for (size_t i = k->catalog->backups.count; i-- > 0 && *out == NULL;) {
		struct catalog_backup *b = &k->catalog->backups.items[i];
		const enum db_err err = catalog_load(k->catalog, b, em);

		if (err != DB_OK)
			return catalog_is_damage(err) ? DB_OK : err;
		if (b->info.pos.lsn <= k->master->committed_lsn &&
		    (b->info.pos.term >= k->master->term || b->info.pos.lsn < k->master->term_start_lsn))
			*out = b;
	}
	return DB_OK;
}

/* Only the archiver can compare the objects with the log. It has accepted the last one once it reports that LSN, or
 * has overridden it in a later term. */
static enum db_err check_history(const struct bucket_check *k, const struct archive_list *log, struct errmsg *em)
{
	struct online_source *m = k->master;
	struct wal_pos end = {0};
	const enum db_err err = online_look(k->nodes, m, em); /* the term may have changed before the listing */

	if (err != DB_OK)
		return err;
	for (size_t i = 0; i < log->count; i++) {
		const struct wal_pos pos = {log->entries[i].term, log->entries[i].last_lsn};

		if (wal_pos_cmp(pos, end) > 0)
			end = pos;
	}
	if (end.term > m->term)
		return archive_target_conflict(k->config, end, em);
	return bucket_check_await(k, end.term < m->term ? MIN(end.lsn, m->term_start_lsn) : end.lsn, em);
}

/* Opens the first object after pos and the last of each term, because each master may have had another key. */
static enum db_err check_continues(const struct bucket_check *k, const struct archive_list *log, struct wal_pos pos,
				   uint64_t goal_lsn, struct errmsg *em)
{
	const struct wal_pos end = log_objects_reach(log, pos);
	struct log_plan plan = {0};
	enum db_err err = DB_OK;

	if (end.lsn < goal_lsn || log_objects_after_hole(log, end) != NULL || log_objects_supersede(log, pos))
		return errmsg_set(em, DB_GAP, "the log does not continue the backup at LSN %" PRIu64, pos.lsn);
	if (!log_plan_make(&plan, log, pos, end.lsn))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (size_t i = 0; i < plan.count && err == DB_OK; i++)
		if (i == 0 || i + 1 == plan.count || plan.steps[i].entry->term != plan.steps[i + 1].entry->term)
			err = log_object_read(k->catalog->bucket, k->keys, k->catalog->cluster_id, plan.steps[i].entry,
					      (struct byte_sink){0}, em);
	free(plan.steps);
	return err;
}

/* A backup that still needs its verification is read completely. */
static enum db_err check_pieces(const struct bucket_check *k, const struct catalog_backup *b, struct errmsg *em)
{
	const uint64_t turn = clock_wall_us() / 1000 / k->config->archive.backup_interval_ms;

	return b->proved || !k->config->archive.verify ? pieces_check(k->catalog->bucket, k->keys, &b->info, turn, em)
						       : pieces_download(k->catalog->bucket, k->keys, &b->info, -1, em);
}

enum db_err bucket_check_own(const struct bucket_check *k, struct catalog_backup **usable, struct errmsg *em)
{
	/* The master will not send the records up to here again. */
	const uint64_t sent_lsn = MAX(k->master->archived_lsn + 1, k->master->first_lsn) - 1;
	struct catalog_backup *b = NULL;
	struct archive_list log = {0};
	enum db_err err = find_backup(k, &b, em);

	if (err == DB_OK)
		err = log_objects_list(&log, k->catalog->bucket, k->catalog->cluster_id,
				       b != NULL ? b->info.pos.lsn - 1 : 0, em);
	if (err == DB_OK)
		err = check_history(k, &log, em);
	if (err == DB_OK && b != NULL && usable != NULL) {
		if ((err = check_continues(k, &log, b->info.pos, sent_lsn, em)) == DB_OK &&
		    (err = check_pieces(k, b, em)) == DB_OK)
			*usable = b;
		if (catalog_is_damage(err)) {
			log_warn("a new backup is needed: %s", em->text);
			err = DB_OK;
		}
	}
	archive_list_fini(&log);
	return err;
}
