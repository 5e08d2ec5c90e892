/*
 * first_start.c - consults the archive before `run` creates a cluster, or starts one that `restore` has made.
 *
 * An empty cluster must not hide one that the bucket holds, so such a start is refused. With --restore-from, the new
 * cluster is restored instead. A restored cluster must be a rightful successor (succession.h), and says so in the
 * bucket before it serves. While the store does not respond, the host waits and answers `status` and `stop`.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/cluster_record.h"
#include "common/archive/stored_tokens.h"
#include "common/archive/target.h"
#include "common/base/log.h"
#include "common/file/dirs.h"
#include "common/file/textfile.h"
#include "common/store/standing.h"
#include "supervisor/backup/group_restore.h"
#include "supervisor/backup/restore_nodes.h"
#include "supervisor/backup/succession.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/datadir.h"
#include "supervisor/datadir/origin_file.h"
#include "supervisor/datadir/owner_identity.h"
#include "supervisor/join/standby.h"

#define RETRY_MS      100 /* each attempt has waited between its own requests */
#define DOWNLOADS_MAX 3   /* the last upload of a dead master may arrive during one */

struct first_start {
	const struct cluster_config *config;
	const char *restore_from, *token_file;
	bool unfinished; /* the directory may hold a part of an earlier restore */
	bool has_data;
	/* The job sets these. */
	struct standby *standby;
	struct bucket_source blank; /* has no URL, and is not open */
};

static enum db_err remove_mark(const char *path, struct errmsg *em)
{
	return unlink(path) == 0 ? dirs_sync(".", em) : errmsg_errno(em, errno, "cannot remove \"%s\"", path);
}

static void say(const struct first_start *f, const char *what, const char *subject)
{
	char text[ERRMSG_TEXT_MAX + 64];

	snprintf(text, sizeof(text), "this host %s %s", what, subject);
	standby_say(f->standby, text);
}

/* Call bucket_source_close() also after an error. */
static enum db_err read_clusters(const struct first_start *f, const char *url, struct bucket_source *out,
				 struct errmsg *em)
{
	*out = f->blank;
	out->url = url;
	say(f, "looks for an existing cluster in", url);
	return bucket_source_open(out, em) == DB_OK ? catalogs_read(&out->clusters, false, em) : em->err;
}

static bool has_cluster(const struct bucket_source *s)
{
	const struct restore_query query = {&s->asker, .goal.until = REPLAY_TO_END};

	return restore_point_find(&s->clusters, &query, &(struct restore_point){0}, NULL) != DB_NOTFOUND;
}

/* ---- the cluster's own archive */

/* The record comes last, so that no restore finds it without the tokens. */
static enum db_err announce(const struct cluster_config *config, struct catalog *own, struct errmsg *em)
{
	struct token_file tokens = {0};
	struct object_keys keys;
	enum db_err err = object_keys_load(&keys, config->archive.key_file, em);

	memcpy(own->cluster_id, config->cluster_id, sizeof(own->cluster_id));
	if (err == DB_OK && (err = token_file_load(&tokens, DATADIR_TOKENS, config->cluster_id, em)) == DB_OK)
		err = stored_tokens_put(own, &keys, &tokens, em);
	token_file_fini(&tokens);
	return err == DB_OK || err == DB_NOTFOUND ? cluster_record_store(own, em) : err;
}

/* origin is NULL before the download. */
static enum db_err check_succession(const struct first_start *f, const struct catalog_origin *origin, bool announces,
				    struct errmsg *em)
{
	const struct cluster_config *config = f->blank.config;
	struct bucket_source archive;
	struct catalog own = {0};
	enum db_err err;

	if (config->archive.dir[0] != '\0' && origin != NULL && origin->lsn != 0)
		return succession_check_dir(config->archive.dir, origin, em);
	if (config->archive.url[0] == '\0')
		return DB_OK;
	if ((err = read_clusters(f, config->archive.url, &archive, em)) == DB_OK)
		err = origin != NULL ? succession_check(&archive, origin, &own.record, em)
				     : succession_check_owner(&archive, em);
	own.bucket = archive.clusters.bucket;
	if (err == DB_OK && announces)
		err = announce(config, &own, em);
	bucket_source_close(&archive);
	return err;
}

static enum db_err start_restored(const struct first_start *f, struct errmsg *em)
{
	struct catalog_origin origin = {0};

	origin_file_read(&origin);
	return check_succession(f, &origin, true, em) == DB_OK ? remove_mark(DATADIR_RESTORED, em) : em->err;
}

/* ---- an empty data directory */

static enum db_err restore(struct first_start *f, struct bucket_source *from, struct errmsg *em)
{
	const struct cluster_config *config = from->config;
	struct restore_source source = {.fd = -1};
	struct group_replay replay = {from, {.until = REPLAY_TO_END}, ".", .is_single = true};
	enum db_err err = check_succession(f, NULL, false, em);

	say(f, "restores the cluster from", from->url);
	if (err == DB_OK)
		err = group_replay_run(&replay, &(struct cut_record){0}, em);
	if (err == DB_OK)
		err = restore_source_take(&source, replay.parts[1], em);
	group_replay_fini(&replay);
	if (err == DB_OK)
		err = bucket_source_fetch_tokens(from, &source.tokens, em);
	if (err == DB_OK)
		err = group_restore_adopt_whole(&source, config, NULL, em);
	if (err == DB_OK)
		err = check_succession(f, &source.origin, false, em);
	if (err == DB_OK)
		err = textfile_write(DATADIR_UNFINISHED, &(struct buf){0}, NULL, em);
	if (err == DB_OK)
		err = restore_nodes(&source, config, em);
	if (err == DB_OK)
		err = remove_mark(DATADIR_UNFINISHED, em);
	if (err == DB_OK)
		log_info("restored %s to LSN %" PRIu64, from->url, source.info.pos.lsn);
	f->has_data = err == DB_OK;
	token_file_fini(&source.tokens);
	if (source.fd >= 0)
		close(source.fd);
	return err;
}

/* Returns DB_OK if the host may restore from, or start empty because it holds nothing. */
static enum db_err judge(const struct first_start *f, const struct bucket_source *from, struct errmsg *em)
{
	if (f->restore_from != NULL && catalogs_find(&from->clusters, from->config->cluster_id) != NULL)
		return errmsg_set(em, DB_INVALID,
				  "a restored cluster needs a new id, but the settings have that of a cluster in %s: "
				  "remove \"cluster\" from them, and start with an empty data directory",
				  from->url);
	if (has_cluster(from) && f->restore_from == NULL)
		return errmsg_set(
		    em, DB_INVALID,
		    "%s holds a cluster, which a new, empty one would hide: restore it with --restore-from "
		    "%s, or choose another archive.url",
		    from->url, from->url);
	if (!has_cluster(from) && (f->unfinished || !archive_is_same_url(from->url, from->config->archive.url)))
		return errmsg_set(em, DB_INVALID, "--restore-from: there is no cluster in %s", from->url);
	return DB_OK;
}

static enum db_err fill_directory(struct first_start *f, struct errmsg *em)
{
	const char *url = f->restore_from != NULL ? f->restore_from : f->blank.config->archive.url;
	struct bucket_source from;
	enum db_err err = read_clusters(f, url, &from, em);

	if (err == DB_OK)
		err = judge(f, &from, em);
	if (err == DB_OK && has_cluster(&from))
		err = restore(f, &from, em);
	bucket_source_close(&from);
	return err;
}

/* ---- the job */

static enum db_err attempt(struct first_start *f, struct errmsg *em)
{
	const bool rereads =
	    f->restore_from != NULL && archive_is_same_url(f->restore_from, f->blank.config->archive.url);
	enum db_err err = DB_OK;

	for (unsigned i = 0; !f->has_data && (i == 0 || (err == DB_DIVERGED && rereads && i < DOWNLOADS_MAX)); i++)
		err = fill_directory(f, em);
	return err == DB_OK && f->has_data ? start_restored(f, em) : err;
}

static enum db_err run_job(void *arg, struct standby *s, const atomic_bool *stopping, struct errmsg *em)
{
	struct first_start *f = arg;
	const struct cluster_config config = *f->config; /* the main thread may reload the original */
	enum db_err err;

	f->standby = s;
	f->blank = (struct bucket_source){.config = &config, .stopping = stopping};
	if ((err = owner_identity_read(&f->blank.asker, &config, f->token_file, NULL, em)) != DB_OK)
		return err;
	while ((err = attempt(f, em)) == DB_UNAVAILABLE) {
		say(f, "waits for the object store:", em->text);
		poll(NULL, 0, RETRY_MS);
	}
	return em->err = err == DB_DIVERGED ? DB_INVALID : err;
}

/* A node's directory may have been emptied, or be a mount point. */
static bool has_store(void)
{
	for (unsigned node = 0; (node = datadir_next_node(node, "")) != 0;)
		if (standing_look(dirs_path("node%u", node).text) != STANDING_STORE_NONE)
			return true;
	return false;
}

enum db_err first_start_prepare(struct cluster_config *config, const char *restore_from, const char *token_file,
				struct errmsg *em)
{
	struct first_start f = {config, restore_from, token_file, .unfinished = access(DATADIR_UNFINISHED, F_OK) == 0};
	struct coordinator_state stored;
	enum db_err err = coordinator_read(DATADIR_TERM, &stored, em);

	if (err != DB_OK)
		return err;
	f.has_data = stored.term > 0 || (members_name_hosts(&stored.members) && members_count(&stored.members) > 1) ||
		     (!f.unfinished && has_store());
	if (f.has_data && f.unfinished && (err = remove_mark(DATADIR_UNFINISHED, em)) != DB_OK)
		return err;
	if (f.has_data && access(DATADIR_RESTORED, F_OK) != 0)
		return DB_OK;
	if (f.has_data && !config_has_archive(config))
		return remove_mark(DATADIR_RESTORED, em);
	if (!f.has_data && f.unfinished && restore_from == NULL)
		return errmsg_set(
		    em, DB_INVALID,
		    "a restore into the data directory has not finished: repeat --restore-from, or empty the "
		    "directory for a new cluster");
	if (!f.has_data && restore_from == NULL && config->archive.url[0] == '\0')
		return DB_OK;
	return standby_run_job(config, run_job, &f, em);
}
