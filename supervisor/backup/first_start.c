/*
 * first_start.c - consults the bucket before `run` creates a cluster.
 *
 * An empty cluster must not hide one that the bucket holds, so such a start is refused. With --restore-from, the new
 * cluster is restored instead. While the store does not respond, the host waits and answers `status` and `stop`.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/target.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "supervisor/backup/group_restore.h"
#include "supervisor/backup/restore_nodes.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/join/standby.h"

#define RETRY_MS 100 /* each attempt has waited between its own requests */

struct first_start {
	const struct cluster_config *config;
	const char *restore_from;
	bool unfinished; /* the directory may hold a part of an earlier restore */
};

static enum db_err end_restore(struct errmsg *em)
{
	if (unlink(DATADIR_UNFINISHED) != 0)
		return errmsg_errno(em, errno, "cannot remove \"" DATADIR_UNFINISHED "\"");
	return dirs_sync(".", em);
}

static enum db_err restore(const struct cluster_config *config, struct bucket_source *from, struct errmsg *em)
{
	struct restore_source source = {.fd = -1};
	struct group_replay replay = {from, {.until = REPLAY_TO_END}, ".", .is_single = true};
	enum db_err err = group_replay_run(&replay, &(struct cut_record){0}, em);

	if (err == DB_OK)
		err = restore_source_take(&source, replay.parts[1], em);
	group_replay_fini(&replay);
	if (err == DB_OK)
		err = group_restore_adopt_whole(&source, config, NULL, em);
	if (err == DB_OK)
		err = textfile_write(DATADIR_UNFINISHED, &(struct buf){0}, NULL, em);
	if (err == DB_OK)
		err = restore_nodes(&source, config, em);
	if (err == DB_OK)
		err = end_restore(em);
	if (err == DB_OK)
		log_info("restored %s to LSN %" PRIu64, from->url, source.info.pos.lsn);
	if (source.fd >= 0)
		close(source.fd);
	return err;
}

/* from is open. Returns DB_OK if the host may restore it, or start empty because it holds nothing. */
static enum db_err judge(const struct first_start *f, const struct bucket_source *from, struct errmsg *em)
{
	for (size_t i = 0; i < from->count && f->restore_from != NULL; i++)
		if (memcmp(from->clusters[i].cluster_id, f->config->cluster_id, sizeof(f->config->cluster_id)) == 0)
			return errmsg_set(
			    em, DB_INVALID,
			    "a restored cluster needs a new id, but the settings have that of a cluster in %s: "
			    "remove \"cluster\" from them, and start with an empty data directory",
			    from->url);
	if (from->count > 0 && f->restore_from == NULL)
		return errmsg_set(
		    em, DB_INVALID,
		    "%s holds a cluster, which a new, empty one would hide: restore it with --restore-from "
		    "%s, or choose another archive.url",
		    from->url, from->url);
	if (from->count == 0 && (f->unfinished || !archive_is_same_url(from->url, f->config->archive.url)))
		return errmsg_set(em, DB_INVALID, "--restore-from: there is no cluster in %s", from->url);
	return DB_OK;
}

static enum db_err run_job(void *arg, struct standby *s, const atomic_bool *stopping, struct errmsg *em)
{
	const struct first_start *f = arg;
	const struct cluster_config config = *f->config; /* the main thread may reload the original */
	const char *url = f->restore_from != NULL ? f->restore_from : config.archive.url;
	char text[ERRMSG_TEXT_MAX + 64];
	enum db_err err = DB_UNAVAILABLE;

	snprintf(text, sizeof(text), "this host looks for an existing cluster in %.400s", url);
	while (err == DB_UNAVAILABLE) {
		struct bucket_source from = {.config = &config, .url = url, .stopping = stopping};

		standby_say(s, text);
		err = bucket_source_open(&from, em);
		if (err == DB_OK)
			err = judge(f, &from, em);
		if (err == DB_OK && from.count > 0) {
			snprintf(text, sizeof(text), "this host restores the cluster from %.400s", url);
			standby_say(s, text);
			err = restore(&config, &from, em);
		}
		bucket_source_close(&from);
		snprintf(text, sizeof(text), "this host waits for the object store: %s", em->text);
		if (err == DB_UNAVAILABLE)
			poll(NULL, 0, RETRY_MS);
	}
	return err;
}

enum db_err first_start_prepare(struct cluster_config *config, const char *restore_from, struct errmsg *em)
{
	struct first_start f = {config, restore_from, access(DATADIR_UNFINISHED, F_OK) == 0};
	struct coordinator_state stored;
	enum db_err err;

	if (!f.unfinished && (datadir_has_nodes() || (restore_from == NULL && config->archive.url[0] == '\0')))
		return DB_OK;
	err = coordinator_read(DATADIR_TERM, &stored, em);
	if (err != DB_OK)
		return err;
	if (stored.term > 0 || (members_name_hosts(&stored.members) && members_count(&stored.members) > 1))
		return f.unfinished ? end_restore(em) : DB_OK; /* it is restored, or has joined a cluster */
	if (f.unfinished && restore_from == NULL)
		return errmsg_set(
		    em, DB_INVALID,
		    "a restore into the data directory has not finished: repeat --restore-from, or empty the "
		    "directory for a new cluster");
	return standby_run_job(config, run_job, &f, em);
}
