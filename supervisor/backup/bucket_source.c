/* bucket_source.c - see bucket_source.h. */
#include "supervisor/backup/bucket_source.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/archive/pieces.h"
#include "common/archive/stored_tokens.h"
#include "common/archive/target.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "supervisor/backup/group_store.h"
#include "supervisor/backup/restore_nodes.h"

#define ATTEMPTS 4 /* while the retention of a running cluster deletes objects that were just listed */

static bool is_stopping(void *arg)
{
	const struct bucket_source *s = arg;

	return s->stopping != NULL && atomic_load(s->stopping);
}

static enum db_err open_bucket(struct bucket_source *s, const char *url, struct errmsg *em)
{
	struct bucket_options options = archive_bucket_options(s->config);

	options.url = url;
	options.cancelled = is_stopping;
	options.arg = s;
	bucket_close(s->clusters.bucket);
	s->clusters.bucket = NULL;
	return bucket_open(&s->clusters.bucket, &options, em);
}

/* *is_cluster: the URL is the folder of one cluster. */
static enum db_err list_folders(struct bucket_source *s, const char *url, bool *is_cluster, struct errmsg *em)
{
	struct bucket_listing listing = {0};
	enum db_err err = open_bucket(s, url, em);

	if (err == DB_OK)
		err = bucket_list(s->clusters.bucket, &(struct bucket_query){.folders = true}, &listing, em);
	for (size_t i = 0; i < listing.count && err == DB_OK; i++) {
		const char *name = listing.entries[i].name;

		*is_cluster |= strcmp(name, "backups/") == 0 || strcmp(name, "log/") == 0;
		if (cut_folder_of(name) != 0)
			partition_set_add(&s->folders, cut_folder_of(name));
	}
	if (err == DB_OK)
		err = catalogs_take_listing(&s->clusters, &listing, em);
	bucket_listing_fini(&listing);
	return err;
}

/* If the URL ends with a cluster id, the bucket is opened again one level higher. */
static enum db_err open_one_cluster(struct bucket_source *s, struct errmsg *em)
{
	char *url = strdup(bucket_url(s->clusters.bucket));
	char *slash = url != NULL ? strrchr(url, '/') : NULL;
	enum db_err err = slash != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");
	uint8_t id[16];

	if (slash != NULL && slash[-1] != '/' && hex_parse(id, sizeof(id), slash + 1)) {
		*slash = '\0';
		err = list_folders(s, url, &(bool){false}, em);
		s->clusters.count = 0;
		if (err == DB_OK)
			err = catalogs_add(&s->clusters, id, em);
	}
	free(url);
	return err;
}

enum db_err bucket_source_open(struct bucket_source *s, struct errmsg *em)
{
	bool is_cluster = false;
	const enum db_err err = list_folders(s, s->url, &is_cluster, em);

	return err == DB_OK && is_cluster && s->clusters.count == 0 ? open_one_cluster(s, em) : err;
}

enum db_err bucket_source_open_folder(struct bucket_source *s, const struct bucket_source *root, unsigned folder,
				      struct errmsg *em)
{
	char url[PATH_MAX];

	*s = (struct bucket_source){root->config, root->url, .strict = root->strict, .asker = root->asker};
	group_store_place(url, bucket_url(root->clusters.bucket),
			  &(struct cut_part){.number = folder, .folder = folder});
	return list_folders(s, url, &(bool){false}, em);
}

void bucket_source_close(struct bucket_source *s)
{
	catalogs_fini(&s->clusters);
	bucket_close(s->clusters.bucket);
}

void bucket_source_select(struct bucket_source *s, const uint8_t cluster_id[16])
{
	const size_t count = s->clusters.count;

	s->clusters.count = 0;
	for (size_t i = 0; i < count; i++)
		if (memcmp(s->clusters.items[i].cluster_id, cluster_id, 16) == 0)
			s->clusters.items[s->clusters.count++] = s->clusters.items[i];
}

/* ---- restoring */

/* A gap is left to the replay, which names the missing object, and may not get that far. */
static enum db_err choose_cluster(struct bucket_source *s, const struct replay_goal *goal, struct catalog **out,
				  struct errmsg *em)
{
	const struct restore_query query = {&s->asker, .goal = *goal};
	struct catalogs *all = &s->clusters;
	struct restore_point point = {0};
	enum db_err err = catalogs_read(all, false, em);

	for (size_t i = 0; i < all->count && all->count > 1 && goal->until == REPLAY_TO_TIME && err == DB_OK; i++)
		err = catalog_load_intact(&all->items[i], true, em);
	if (err == DB_OK)
		err = restore_point_find(all, &query, &point, em);
	s->current = point.current;
	*out = point.cluster;
	if (err == DB_BUSY)
		return errmsg_context(em, "to give up its writes, append the id of another cluster to the URL");
	if (err != DB_OK && point.cluster == NULL)
		return em->err = err == DB_EXISTS ? DB_INVALID : err;
	if (all->count > 1)
		log_warn(
		    "using cluster %s of the %zu that `archive list` shows; for another one, append its id to the URL",
		    hex_id(point.cluster->cluster_id).text, all->count);
	return DB_OK;
}

/* Lowers *count until the first *count backups are not later than the goal, and loads the last of them. */
static enum db_err choose_backup(const struct catalog *c, const struct replay_goal *goal, size_t *count,
				 struct errmsg *em)
{
	for (; *count > 0; --*count) {
		struct catalog_backup *b = &c->backups.items[*count - 1];
		enum db_err err;

		if (goal->until == REPLAY_TO_LSN && b->info.pos.lsn > goal->lsn)
			continue;
		err = catalog_load(c, b, em);
		if (err != DB_OK || goal->until != REPLAY_TO_TIME || b->info.time_us <= goal->time_us)
			return err;
	}
	return DB_OK;
}

enum db_err bucket_source_fetch(const struct bucket_log *log, const struct catalog_backup *b,
				const struct replay_goal *goal, struct replay_state *state, struct errmsg *em)
{
	enum db_err err = pieces_download(log->bucket, log->keys, &b->info, state->fd, em);
	FILE *undo = state->undo;

	if (err != DB_OK)
		return err;
	*state = replay_state_of(&b->info, state->fd);
	if ((state->undo = undo) != NULL)
		rewind(undo);
	return bucket_replay(state, log, goal, em);
}

static enum db_err restore_cluster(const struct catalog *c, const struct bucket_log *log, struct replay_goal goal,
				   bool strict, struct replay_state *state, struct errmsg *em);

/* Repeats the restore that has made c, as restore_nodes() has ended it, and replays c's own log. */
static enum db_err restore_from_base(const struct catalog *c, const struct bucket_log *log,
				     const struct replay_goal *goal, struct replay_state *state, struct errmsg *em)
{
	const struct replay_goal base_goal = {.until = REPLAY_TO_LSN, .lsn = c->record.origin.restored_lsn};
	struct bucket_log base_log = *log;
	enum db_err err;

	base_log.cluster_id = c->base->cluster_id;
	if ((err = restore_cluster(c->base, &base_log, base_goal, false, state, em)) != DB_OK)
		return errmsg_context(em, "the cluster has no backup yet, and its origin cannot be restored");
	state->pos.term = RESTORE_FIRST_TERM;
	state->record_checksum = load_u64le(c->cluster_id);
	state->has_ended = false;
	if (state->undo != NULL)
		rewind(state->undo);
	return bucket_replay(state, log, goal, em);
}

/* Restores from the newest of the first *count backups that fits, or else from the origin or the empty database. */
static enum db_err restore_from(const struct catalog *c, const struct bucket_log *log, struct replay_goal goal,
				size_t *count, struct replay_state *state, struct errmsg *em)
{
	const struct catalog_backup empty = {.info.time_us = 1}, *backups = c->backups.items;
	enum db_err err = choose_backup(c, &goal, count, em);

	state->pos.lsn = 0;
	if (goal.until == REPLAY_TO_TIME && goal.lsn == 0 && *count < c->backups.count)
		goal.lsn = backups[*count].info.pos.lsn;
	if (err == DB_OK && ftruncate(state->fd, 0) != 0)
		err = errmsg_errno(em, errno, "cannot truncate the scratch copy");
	if (err == DB_OK && *count == 0 && c->base != NULL)
		return restore_from_base(c, log, &goal, state, em);
	if (err == DB_OK && (*count > 0 || c->from_lsn == 1))
		err = bucket_source_fetch(log, *count > 0 ? &backups[*count - 1] : &empty, &goal, state, em);
	if (err == DB_OK && state->pos.lsn == 0)
		err = errmsg_set(em, DB_INVALID, "the archive begins after that point, at LSN %" PRIu64, c->from_lsn);
	return err;
}

bool bucket_source_was_discarded(const struct catalog_backup *b, uint64_t term, const struct replay_state *state,
				 enum db_err err)
{
	return err == DB_DIVERGED && b->info.pos.term < term && state->pos.lsn == b->info.pos.lsn;
}

/* Steps back over discarded backups. *count ends with the last one that was tried. */
static enum db_err restore_valid(const struct catalog *c, const struct bucket_log *log, const struct replay_goal *goal,
				 size_t *count, struct replay_state *state, struct errmsg *em)
{
	enum db_err err;

	do
		err = restore_from(c, log, *goal, count, state, em);
	while (*count > 0 && bucket_source_was_discarded(&c->backups.items[*count - 1], c->last_term, state, err) &&
	       (--*count > 0 || c->from_lsn == 1));
	return err;
}

enum db_err bucket_source_fall_back(const struct catalog *c, const struct bucket_log *log,
				    const struct replay_goal *goal, size_t count, struct replay_state *state,
				    struct errmsg *em)
{
	enum db_err err;

	do
		err = restore_valid(c, log, goal, &count, state, em);
	while (catalog_is_damage(err) && state->pos.lsn == 0 && count-- > 0);
	return err;
}

static enum db_err restore_cluster(const struct catalog *c, const struct bucket_log *log, struct replay_goal goal,
				   bool strict, struct replay_state *state, struct errmsg *em)
{
	const struct catalog_backup *damaged;
	struct errmsg second = {0};
	size_t count = c->usable;
	enum db_err err;

	if (count > 0 && c->backups.items[count - 1].superseded)
		log_warn(
		    "a failover may have discarded the last writes in the newest backup, and no other one is usable");
	err = restore_valid(c, log, &goal, &count, state, em);
	if (strict || !catalog_is_damage(err) || state->pos.lsn != 0 || count == 0)
		return err;
	damaged = &c->backups.items[count - 1];
	log_warn("the backup at LSN %" PRIu64 " is damaged, so the restore tries the previous one: %s",
		 damaged->info.pos.lsn, em->text);
	if (goal.until == REPLAY_TO_TIME)
		goal.lsn = count < c->backups.count ? damaged[1].info.pos.lsn : UINT64_MAX;
	if (bucket_source_fall_back(c, log, &goal, count - 1, state, &second) != DB_OK)
		return catalog_is_damage(second.err) || second.err == DB_INVALID
			   ? err
			   : errmsg_set(em, second.err, "%s", second.text);
	/* The log may end before the damaged backup. A time may precede a backup without a description. */
	return state->pos.lsn >= damaged->info.pos.lsn || (goal.until == REPLAY_TO_TIME && !damaged->loaded) ? DB_OK
													     : err;
}

/* Reads c again. Returns true if its oldest backup has been deleted since the last time. */
static bool was_pruned(struct catalog *c)
{
	const uint64_t oldest_lsn = c->backups.count > 0 ? c->backups.items[0].info.pos.lsn : 0;
	struct errmsg em = {0};

	return catalogs_read_one(c, false, &em) == DB_OK && c->backups.count > 0 &&
	       c->backups.items[0].info.pos.lsn > oldest_lsn;
}

enum db_err bucket_source_restore(struct bucket_source *s, const struct replay_goal *goal, const char *scratch_dir,
				  struct replay_state *state, struct catalog_origin *origin, struct errmsg *em)
{
	struct object_keys keys;
	struct bucket_log log = {.bucket = s->clusters.bucket, .keys = &keys, .scratch_dir = scratch_dir};
	struct catalog *c = NULL;
	enum db_err err = object_keys_load(&keys, s->config->archive.key_file, em);

	if (err == DB_OK)
		err = choose_cluster(s, goal, &c, em);
	if (c != NULL)
		log.cluster_id = memcpy(origin->cluster_id, c->cluster_id, sizeof(c->cluster_id));
	if (err != DB_OK)
		return err;
	origin->is_foreign =
	    ownership_of(&c->record.owner, c->cluster_id, &s->asker) < OWNERSHIP_PARTLY && c->record.loaded;
	for (unsigned attempt = 1;; attempt++) {
		err = restore_cluster(c, &log, *goal, s->strict, state, em);
		origin->restored_us = clock_wall_us();
		origin->restored_lsn = state->pos.lsn;
		origin->data_us = state->time_us;
		origin->lsn = MAX(c->last_lsn, state->pos.lsn); /* the replay lists the log later than the catalog */
		if ((err != DB_NOTFOUND && err != DB_GAP) || attempt == ATTEMPTS || !was_pruned(c))
			return err;
	}
}

/* They are the newest cluster's even for an earlier goal, because a revoked token must not come back. */
enum db_err bucket_source_fetch_tokens(const struct bucket_source *s, struct token_file *out, struct errmsg *em)
{
	const struct catalog *c = s->current;
	struct object_keys keys;
	enum db_err err;

	if (!ownership_inherits_tokens(&c->record.owner, c->cluster_id, &s->asker,
				       archive_is_same_url(bucket_url(c->bucket), s->config->archive.url)))
		return DB_OK;
	if ((err = object_keys_load(&keys, s->config->archive.key_file, em)) == DB_OK)
		err = stored_tokens_get(c, &keys, out, em);
	if (err == DB_OK)
		err = token_file_inherit(out, c->cluster_id, em);
	if (err == DB_OK || err == DB_NOTFOUND) /* A cluster that has ended at once may have stored none. */
		return DB_OK;
	token_file_fini(out);
	if (!catalog_is_damage(err) && err != DB_FULL)
		return errmsg_context(em, "the tokens cannot be restored");
	log_error("the tokens cannot be restored, so create them again: %s", em->text);
	return DB_OK;
}
