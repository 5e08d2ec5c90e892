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
#include "common/archive/plan.h"
#include "common/archive/target.h"
#include "common/base/array.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "supervisor/backup/group_store.h"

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
	bucket_close(s->bucket);
	s->bucket = NULL;
	return bucket_open(&s->bucket, &options, em);
}

/* Adds a cluster if the name of the folder is a cluster id. */
static enum db_err add_cluster(struct bucket_source *s, const char *folder, size_t len, struct errmsg *em)
{
	struct catalog c = {.bucket = s->bucket};
	char id[33];

	snprintf(id, sizeof(id), "%s", folder);
	if (len != 32 || !hex_parse(c.cluster_id, sizeof(c.cluster_id), id))
		return DB_OK;
	if (!ARRAY_RESERVE(s->clusters, s->capacity, s->count + 1))
		return errmsg_set(em, DB_NOMEM, "out of memory");
	s->clusters[s->count++] = c;
	return DB_OK;
}

/* *is_cluster: the URL is the folder of one cluster. */
static enum db_err list_folders(struct bucket_source *s, const char *url, bool *is_cluster, struct errmsg *em)
{
	struct bucket_listing listing = {0};
	enum db_err err = open_bucket(s, url, em);

	if (err == DB_OK)
		err = bucket_list(s->bucket, &(struct bucket_query){.folders = true}, &listing, em);
	for (size_t i = 0; i < listing.count && err == DB_OK; i++) {
		const char *name = listing.entries[i].name, *slash = strchr(name, '/');

		*is_cluster |= strcmp(name, "backups/") == 0 || strcmp(name, "log/") == 0;
		if (cut_folder_of(name) != 0)
			partition_set_add(&s->folders, cut_folder_of(name));
		if (slash != NULL)
			err = add_cluster(s, name, (size_t)(slash - name), em);
	}
	bucket_listing_fini(&listing);
	return err;
}

/* The URL ends with a cluster id, so the bucket is opened again one level higher. */
static enum db_err open_one_cluster(struct bucket_source *s, struct errmsg *em)
{
	char *url = strdup(bucket_url(s->bucket));
	char *slash = url != NULL ? strrchr(url, '/') : NULL;
	enum db_err err = slash != NULL ? DB_OK : errmsg_set(em, DB_NOMEM, "out of memory");

	if (slash != NULL && slash[-1] != '/') {
		*slash = '\0';
		err = list_folders(s, url, &(bool){false}, em);
		s->count = 0;
		if (err == DB_OK)
			err = add_cluster(s, slash + 1, strlen(slash + 1), em);
	}
	free(url);
	return err;
}

enum db_err bucket_source_open(struct bucket_source *s, struct errmsg *em)
{
	bool is_cluster = false;
	const enum db_err err = list_folders(s, s->url, &is_cluster, em);

	return err == DB_OK && is_cluster && s->count == 0 ? open_one_cluster(s, em) : err;
}

enum db_err bucket_source_open_folder(struct bucket_source *s, const struct bucket_source *root, unsigned folder,
				      struct errmsg *em)
{
	char url[PATH_MAX];

	*s = (struct bucket_source){root->config, root->url, .strict = root->strict};
	group_store_place(url, bucket_url(root->bucket), &(struct cut_part){.number = folder, .folder = folder});
	return list_folders(s, url, &(bool){false}, em);
}

void bucket_source_close(struct bucket_source *s)
{
	for (size_t i = 0; i < s->count; i++)
		catalog_fini(&s->clusters[i]);
	free(s->clusters);
	bucket_close(s->bucket);
}

void bucket_source_select(struct bucket_source *s, const uint8_t cluster_id[16])
{
	const size_t count = s->count;

	s->count = 0;
	for (size_t i = 0; i < count; i++)
		if (memcmp(s->clusters[i].cluster_id, cluster_id, 16) == 0)
			s->clusters[s->count++] = s->clusters[i];
}

static enum db_err read_cluster(struct catalog *c, bool all, struct errmsg *em)
{
	enum db_err err = DB_NOTFOUND;

	for (unsigned i = 0; i < ATTEMPTS && err == DB_NOTFOUND; i++) {
		if ((err = catalog_list(c, em)) == DB_OK)
			err = catalog_measure(c, all, em);
		for (size_t k = 0; all && k < c->backups.count && err == DB_OK; k++)
			err = catalog_load(c, &c->backups.items[k], em);
	}
	return err;
}

enum db_err bucket_source_read(struct bucket_source *s, bool all, struct errmsg *em)
{
	enum db_err err = DB_OK;

	for (size_t i = 0; i < s->count && err == DB_OK; i++)
		err = read_cluster(&s->clusters[i], all, em);
	return err;
}

/* ---- restoring */

/* Returns the cluster from which c was restored if the goal precedes c, and otherwise c. */
static struct catalog *step_to_origin(const struct bucket_source *s, struct catalog *c, const struct replay_goal *goal)
{
	for (size_t i = 0; i < s->count && plan_goal_precedes(c, goal); i++)
		if (memcmp(s->clusters[i].cluster_id, catalog_origin_of(c)->cluster_id, sizeof(c->cluster_id)) == 0)
			return &s->clusters[i];
	return c;
}

/* Reads the catalogs, and finds the current cluster, or its origin if the goal precedes it. */
static enum db_err choose_cluster(struct bucket_source *s, const struct replay_goal *goal, struct catalog **out,
				  struct errmsg *em)
{
	char id[33], list[ERRMSG_TEXT_MAX] = "";
	bool is_ambiguous = false;
	enum db_err err = bucket_source_read(s, false, em);

	for (size_t i = 0; i < s->count && s->count > 1 && goal->until == REPLAY_TO_TIME && err == DB_OK; i++)
		err = catalog_load_intact(&s->clusters[i], true, em);
	if (err != DB_OK)
		return err;
	*out = NULL;
	for (size_t i = 0; i < s->count; i++) {
		struct catalog *c = &s->clusters[i];
		size_t len = strlen(list);

		hex_format(id, c->cluster_id, sizeof(c->cluster_id));
		if (c->from_lsn == 0)
			log_warn("cluster %s cannot be restored, because it has no complete backup", id);
		if (!plan_is_current(s->clusters, s->count, i))
			continue;
		snprintf(list + len, sizeof(list) - len, "%s%s (to LSN %" PRIu64 ")", len > 0 ? ", " : "", id,
			 c->to_lsn);
		for (size_t steps = 1; steps < s->count; steps++)
			c = step_to_origin(s, c, goal);
		is_ambiguous |= *out != NULL && *out != c;
		*out = c;
	}
	if (*out == NULL)
		return errmsg_set(em, DB_NOTFOUND, "there is no backup in \"%s\"", s->url);
	if (is_ambiguous)
		return errmsg_set(em, DB_INVALID, "\"%s\" holds several clusters; append one to the URL: %s", s->url,
				  list);
	hex_format(id, (*out)->cluster_id, sizeof((*out)->cluster_id));
	if (s->count > 1)
		log_warn(
		    "using cluster %s of the %zu that `archive list` shows; for another one, append its id to the URL",
		    id, s->count);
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

/* Restores from the newest of the first *count backups that fits, or else from the empty database. */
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

	return read_cluster(c, false, &em) == DB_OK && c->backups.count > 0 &&
	       c->backups.items[0].info.pos.lsn > oldest_lsn;
}

enum db_err bucket_source_restore(struct bucket_source *s, const struct replay_goal *goal, const char *scratch_dir,
				  struct replay_state *state, struct catalog_origin *origin, struct errmsg *em)
{
	struct object_keys keys;
	struct bucket_log log = {.bucket = s->bucket, .keys = &keys, .scratch_dir = scratch_dir};
	struct catalog *c = NULL;
	enum db_err err = object_keys_load(&keys, s->config->archive.key_file, em);

	if (err == DB_OK)
		err = choose_cluster(s, goal, &c, em);
	if (err != DB_OK)
		return err;
	log.cluster_id = memcpy(origin->cluster_id, c->cluster_id, sizeof(c->cluster_id));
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
