/* archive.c - `grizzly-supervisor archive list` and `archive verify`. Neither writes to the bucket. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/config_overrides.h"
#include "supervisor/backup/bucket_source.h"
#include "supervisor/backup/group_store.h"
#include "supervisor/backup/partition_file.h"
#include "supervisor/backup/sqlite_check.h"
#include "supervisor/commands/commands.h"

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

static enum db_err list(struct bucket_source *s, const struct archive_options *o, struct errmsg *em)
{
	struct json *all, *clusters;
	enum db_err err = bucket_source_read(s, true, em);

	if (err != DB_OK)
		return err;
	all = json_new_object();
	clusters = json_new_array();
	for (size_t i = 0; i < s->count; i++) {
		struct json *cluster = cluster_to_json(&s->clusters[i]);

		if (err == DB_OK)
			err = add_last_cut(cluster, &s->clusters[i], em);
		json_add(clusters, NULL, cluster);
	}
	json_add(all, "clusters", clusters);
	if (o->json && !json_print(all))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (struct json *c = json_first(json_get(all, "clusters")); c != NULL && !o->json; c = json_next(c))
		print_cluster(c);
	if (!o->json && s->count == 0)
		printf("there is no cluster in %s\n", s->url);
	json_free(all);
	return err;
}

/* ---- verify */

static const char *scratch_dir(const struct archive_options *o)
{
	const char *dir = getenv("TMPDIR");

	if (o->data_dir != NULL)
		return ".";
	if (dir != NULL && dir[0] != '\0')
		return dir;
	return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp"; /* /tmp is often in memory */
}

/* SQLite opens the scratch file while it is empty, so that it can be unlinked at once. */
static enum db_err verify(struct bucket_source *s, const struct archive_options *o, struct errmsg *em)
{
	char path[PATH_MAX], id[33], time[TIME_TEXT_MAX];
	struct sqlite_file file = {0};
	struct catalog_origin origin;
	struct replay_state state;
	enum db_err err;

	s->strict = true;
	if (o->data_dir != NULL && strcmp(s->url, s->config->archive.url) == 0)
		bucket_source_select(s, s->config->cluster_id);
	snprintf(path, sizeof(path), "%s/grizzly-verify-XXXXXX", scratch_dir(o));
	state = (struct replay_state){.fd = mkostemp(path, O_CLOEXEC)};
	if (state.fd < 0)
		return errmsg_errno(em, errno, "cannot create a scratch file in \"%s\"", scratch_dir(o));
	err = sqlite_file_open(&file, path, false, &s->config->sql.extensions, em);
	if (unlink(path) != 0 && err == DB_OK)
		err = errmsg_errno(em, errno, "cannot remove \"%s\"", path);
	if (err == DB_OK)
		err = bucket_source_restore(s, &(struct replay_goal){.until = REPLAY_TO_END}, scratch_dir(o), &state,
					    &origin, em);
	if (err == DB_OK && (err = sqlite_check(file.db, true, em)) != DB_OK)
		errmsg_context(em, "the restored database fails integrity_check");
	sqlite_file_close(&file);
	if (err == DB_OK)
		partition_file_warn(state.fd, "verify the others with --from PREFIX/partitionK");
	close(state.fd);
	if (err != DB_OK)
		return err;
	hex_format(id, origin.cluster_id, sizeof(origin.cluster_id));
	time_text_put(state.time_us, time);
	printf("verified cluster %s to lsn=%" PRIu64 " time=%s (%" PRIu64 " bytes)\n", id, state.pos.lsn, time,
	       (uint64_t)state.db_size_pages * WAL_PAGE_SIZE);
	return DB_OK;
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
