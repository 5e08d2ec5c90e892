/* archive.c - `grizzly-supervisor archive list` and `archive verify`. Neither writes to the bucket. */
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/archive/later_writes.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/config_overrides.h"
#include "common/file/dirs.h"
#include "supervisor/backup/group_replay.h"
#include "supervisor/backup/group_store.h"
#include "supervisor/backup/online.h"
#include "supervisor/commands/commands.h"

#define UPLOAD_MS 5000 /* an archive may lag by this time, and three intervals */

/* ---- list */

static struct json *cluster_to_json(const struct catalog *c)
{
	const struct catalog_backup *newest = catalog_newest(c);
	struct catalog_origin origin = newest != NULL ? newest->origin : (struct catalog_origin){0};
	struct json *to = json_new_object(), *backups = json_new_array();
	char id[33], time[TIME_TEXT_MAX];

	hex_format(id, c->cluster_id, sizeof(c->cluster_id));
	json_add_string(to, "cluster", id);
	json_add_int(to, "from_lsn", (int64_t)c->from_lsn);
	json_add_int(to, "to_lsn", (int64_t)c->to_lsn);
	origin.restored_lsn = 0; /* only a restore needs it */
	json_add(to, "origin", catalog_origin_to_json(&origin));
	for (size_t i = 0; i < c->backups.count; i++) {
		const struct catalog_backup *b = &c->backups.items[i];
		struct json *backup = json_new_object();

		time_text_put(b->info.time_us, time);
		json_add_int(backup, "lsn", (int64_t)b->info.pos.lsn);
		json_add_string(backup, "time", time);
		json_add_bool(backup, "proved", b->proved);
		json_add_int(backup, "size_bytes", (int64_t)b->info.size_bytes);
		if (i >= c->usable)
			json_add_bool(backup, "superseded", true);
		else if (i + 1 == c->usable ? c->has_gap : b->to_lsn < b[1].info.pos.lsn)
			json_add_int(backup, "gap_after_lsn", (int64_t)b->to_lsn);
		json_add(backups, NULL, backup);
	}
	json_add(to, "backups", backups);
	return to;
}

static void print_cluster(const struct json *c)
{
	const struct json *origin = json_get(c, "origin");

	if (json_get(c, "folder") != NULL)
		printf("partition%" PRId64 "/ has ", json_get_int(c, "folder"));
	printf("cluster %s: ", json_get_string(c, "cluster"));
	if (json_get_int(c, "from_lsn") > 0)
		printf("lsn=%" PRId64 " to lsn=%" PRId64, json_get_int(c, "from_lsn"), json_get_int(c, "to_lsn"));
	else
		printf("no complete backup");
	if (json_get(origin, "cluster") != NULL)
		printf(", restored from %s", json_get_string(origin, "cluster"));
	for (const struct json *b = json_first(json_get(c, "backups")); b != NULL; b = json_next(b)) {
		printf("\n  backup lsn=%" PRId64 " time=%s (%" PRId64 " bytes), %s", json_get_int(b, "lsn"),
		       json_get_string(b, "time"), json_get_int(b, "size_bytes"),
		       json_get_bool(b, "proved") ? "proved" : "not proved");
		if (json_get_bool(b, "superseded"))
			printf(", superseded by a failover");
		if (json_get(b, "gap_after_lsn") != NULL)
			printf("\n  the log has a gap after lsn=%" PRId64, json_get_int(b, "gap_after_lsn"));
	}
	if (json_get(c, "last_cut") != NULL)
		printf("\n  the last cut of its group of partitions is at time=%s", json_get_string(c, "last_cut"));
	putchar('\n');
}

static enum db_err add_last_cut(struct json *to, const struct catalog *c, struct errmsg *em)
{
	struct cut_record cut = {0};
	char time[TIME_TEXT_MAX];
	enum db_err err = group_store_get(c->bucket, c->cluster_id, UINT64_MAX, &cut, em);

	time_text_put(cut.time_us, time);
	if (cut.count > 1)
		json_add_string(to, "last_cut", time);
	cut_record_fini(&cut);
	return err;
}

static enum db_err add_clusters(struct json *to, struct bucket_source *s, unsigned folder, struct errmsg *em)
{
	enum db_err err = bucket_source_read(s, true, em);

	for (size_t i = 0; i < s->count && err == DB_OK; i++) {
		struct json *cluster = cluster_to_json(&s->clusters[i]);

		if (folder > 1)
			json_add_int(cluster, "folder", folder);
		else
			err = add_last_cut(cluster, &s->clusters[i], em);
		json_add(to, NULL, cluster);
	}
	return err;
}

static enum db_err list(struct bucket_source *s, const struct archive_options *o, struct errmsg *em)
{
	struct json *all = json_new_object(), *clusters = json_new_array(), *partitions = json_new_array();
	enum db_err err = add_clusters(clusters, s, 1, em);
	struct bucket_source folder;

	for (unsigned k = 0; err == DB_OK && (k = partition_set_next(s->folders, k)) != 0; bucket_source_close(&folder))
		if ((err = bucket_source_open_folder(&folder, s, k, em)) == DB_OK)
			err = add_clusters(partitions, &folder, k, em);
	json_add(all, "clusters", clusters);
	if (partition_set_count(s->folders) > 0)
		json_add(all, "partitions", partitions);
	else
		json_free(partitions);
	if (err == DB_OK && o->json && !json_print(all))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (const struct json *array = json_first(all); array != NULL && !o->json; array = json_next(array))
		for (const struct json *c = json_first(array); c != NULL; c = json_next(c))
			print_cluster(c);
	if (!o->json && s->count == 0)
		printf("there is no cluster in %s\n", s->url);
	json_free(all);
	return err;
}

/* ---- verify */

static const char *scratch_dir(const struct archive_options *o)
{
	return o->data_dir != NULL ? "." : dirs_temporary();
}

static enum db_err verify_part(const struct replayed *r, struct errmsg *em)
{
	char id[33], time[TIME_TEXT_MAX], partition[32] = "";

	if (r->file.has_others)
		snprintf(partition, sizeof(partition), " of partition %u", r->file.self);
	if (sqlite_check(r->sqlite.db, true, em) != DB_OK)
		return errmsg_context(em, "the restored database%s fails integrity_check", partition);
	hex_format(id, r->origin.cluster_id, sizeof(r->origin.cluster_id));
	time_text_put(r->state.time_us, time);
	printf("verified cluster %s to lsn=%" PRIu64 " time=%s (%" PRIu64 " bytes)%s\n", id, r->state.pos.lsn, time,
	       (uint64_t)r->state.db_size_pages * WAL_PAGE_SIZE, partition);
	return DB_OK;
}

/* Returns all zero if no master responds, because a stopped cluster's archive can be verified too. */
static struct online_source ask_master(const struct cluster_config *config)
{
	struct online_source master = {0};
	struct online nodes = {0};

	if (online_find(&nodes, config, NULL, &(struct errmsg){0}) == DB_OK)
		for (unsigned i = 0; i < nodes.count; i++)
			if (nodes.sources[i].whole && !nodes.sources[i].replica)
				master = nodes.sources[i];
	online_fini(&nodes);
	return master;
}

/* DB_GAP: the master, which was asked before the replay, has writes that are not on their way to this archive. */
static enum db_err check_current(const struct replayed *r, const struct online_source *master, struct errmsg *em)
{
	const char *cause;

	if (master->committed_lsn <= r->state.pos.lsn)
		return DB_OK;
	if (!master->has_archive)
		cause = "runs without archive.url";
	else if (master->archive_error[0] != '\0')
		cause = "cannot archive: ";
	else if (master->archived_lsn > r->state.pos.lsn && !r->file.has_others) /* A group's replay may end early. */
		cause = "archives to another place, or objects were deleted";
	else
		return DB_OK;
	return errmsg_set(em, DB_GAP,
			  "the archive ends at lsn=%" PRIu64 ", but the cluster is at lsn=%" PRIu64
			  ", so a restore loses writes. The master %s%s%s %s%s",
			  r->state.pos.lsn, master->committed_lsn, master->id, master->host[0] != '\0' ? " on " : "",
			  master->host, cause, master->archive_error);
}

/* s has only the cluster of --data-dir. Its own archive is complete, so later writes of its origin are no error. */
static void warn_of_later_writes(const struct bucket_source *s)
{
	const struct catalog_origin *origin = s->count > 0 ? catalog_origin_of(s->clusters) : NULL;
	struct errmsg em = {0};

	if (origin != NULL && origin->lsn > 0 && later_writes_check_bucket(origin, s->bucket, &em) != DB_OK)
		fprintf(stderr, "warning: %s%s\n",
			em.err == DB_DIVERGED ? "" : "cannot look for later writes: ", em.text);
}

/* The archives of a running or crashed group end at slightly different moments, which is not an error. */
static enum db_err verify(struct bucket_source *s, const struct archive_options *o, struct errmsg *em)
{
	const uint64_t lag_us = (3 * s->config->archive.interval_ms + UPLOAD_MS) * 1000;
	struct group_replay g = {s, {.until = REPLAY_TO_END}, .scratch_dir = scratch_dir(o)};
	char url[PATH_MAX];
	struct bucket_source group = {.config = s->config};
	struct cut_record cut = {0};
	const bool is_own = o->data_dir != NULL && strcmp(s->url, s->config->archive.url) == 0;
	const struct online_source master = o->data_dir != NULL ? ask_master(s->config) : (struct online_source){0};
	bool wants_group;
	enum db_err err;

	s->strict = true;
	if (is_own)
		bucket_source_select(s, s->config->cluster_id);
	err = group_replay_run(&g, &cut, em);
	for (unsigned i = 0; i < cut.count && err == DB_OK; i++) {
		const struct replayed *part = g.parts[cut.parts[i].number];

		if (memcmp(part->origin.cluster_id, s->config->cluster_id, sizeof(s->config->cluster_id)) == 0)
			err = check_current(part, &master, em);
		if (err != DB_OK && !is_own) /* --from may name a former archive or a copy. */
			fprintf(stderr, "warning: %s\n", em->text);
		if (err == DB_OK || !is_own)
			err = verify_part(part, em);
	}
	if (err == DB_OK && is_own)
		warn_of_later_writes(s);
	wants_group = err == DB_OK && o->from == NULL && g.parts[1]->file.self > 1 && cut_folder_of(s->url) != 0;
	if (err == DB_OK && cut.count == 1 && !wants_group)
		partition_file_warn(g.parts[1]->state.fd, "verify the group with --from the URL of partition 1");
	for (unsigned p = 0; err == DB_OK && (p = partition_set_next(g.short_archives, p)) != 0;)
		if (g.parts[p]->undone_us > lag_us)
			err =
			    errmsg_set(em, DB_GAP, "partition %u has stopped archiving, so a restore loses writes", p);
	cut_record_fini(&cut);
	group_replay_fini(&g);
	if (!wants_group)
		return err;
	snprintf(url, sizeof(url), "%s", bucket_url(s->bucket));
	group.url = dirname(url);
	if ((err = bucket_source_open(&group, em)) == DB_OK)
		err = verify(&group, o, em);
	bucket_source_close(&group);
	return err;
}

/* ---- the commands */

static enum exit_code run(enum db_err (*work)(struct bucket_source *, const struct archive_options *, struct errmsg *),
			  const struct archive_options *o)
{
	struct cluster_config config = {0};
	struct bucket_source source = {.config = &config, .url = o->from != NULL ? o->from : config.archive.url};
	struct errmsg em = {0};
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	log_init("archive", LOG_LEVEL_WARN);
	err = config_load_for_command(&config, o->data_dir, o->settings, &em);
	if (err == DB_OK && o->data_dir != NULL) /* relative paths in the settings begin there */
		err = datadir_enter(o->data_dir, false, &em);
	if (err == DB_OK && o->data_dir != NULL && work == verify)
		err = command_check_extensions(&config, &em);
	if (err == DB_OK && source.url[0] == '\0')
		err = errmsg_set(&em, DB_INVALID, "--from is missing, and archive.url is not set");
	if (err == DB_OK)
		err = bucket_source_open(&source, &em);
	if (err == DB_OK)
		err = work(&source, o, &em);
	bucket_source_close(&source);
	return command_report(err, &em);
}

enum exit_code command_archive_list(const struct archive_options *o)
{
	return run(list, o);
}

enum exit_code command_archive_verify(const struct archive_options *o)
{
	return run(verify, o);
}
