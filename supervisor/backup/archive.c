/* archive.c - `grizzly-supervisor archive list` and `archive verify`. Neither writes to the bucket. */
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "common/api/known_messages.h"
#include "common/archive/last_stop.h"
#include "common/archive/marks.h"
#include "common/archive/stored_tokens.h"
#include "common/archive/target.h"
#include "common/base/hex.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/config_overrides.h"
#include "common/file/dirs.h"
#include "supervisor/backup/group_replay.h"
#include "supervisor/backup/group_store.h"
#include "supervisor/backup/online.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/owner_identity.h"
#include "supervisor/datadir/positions_file.h"

/* ---- list */

static struct json *cluster_to_json(const struct catalog *c)
{
	struct catalog_origin origin =
	    catalog_origin_of(c) != NULL ? *catalog_origin_of(c) : (struct catalog_origin){0};
	struct json *to = json_new_object(), *backups = json_new_array();

	json_add_string(to, "cluster", hex_id(c->cluster_id).text);
	json_add_int(to, "from_lsn", (int64_t)c->from_lsn);
	json_add_int(to, "to_lsn", (int64_t)c->to_lsn);
	origin.restored_lsn = 0; /* only a restore needs it */
	json_add(to, "origin", catalog_origin_to_json(&origin));
	for (size_t i = 0; i < c->backups.count; i++) {
		const struct catalog_backup *b = &c->backups.items[i];
		struct json *backup = json_add(backups, NULL, json_new_object());

		json_add_int(backup, "lsn", (int64_t)b->info.pos.lsn);
		json_add_string(backup, "time", time_text(b->info.time_us).text);
		json_add_bool(backup, "proved", b->proved);
		json_add_int(backup, "size_bytes", (int64_t)b->info.size_bytes);
		if (!b->loaded)
			json_add_bool(backup, "damaged", true);
		if (i >= c->usable)
			json_add_bool(backup, "superseded", true);
		else if (i + 1 == c->usable ? c->has_gap : b->to_lsn < b[1].info.pos.lsn)
			json_add_int(backup, "gap_after_lsn", (int64_t)b->to_lsn);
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
		printf("\n  backup lsn=%" PRId64, json_get_int(b, "lsn"));
		if (json_get_bool(b, "damaged"))
			printf(": its description is damaged");
		else
			printf(" time=%s (%" PRId64 " bytes), %s", json_get_string(b, "time"),
			       json_get_int(b, "size_bytes"), json_get_bool(b, "proved") ? "proved" : "not proved");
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
	enum db_err err = group_store_get(c->bucket, c->cluster_id, UINT64_MAX, &cut, em);

	if (cut.count > 1)
		json_add_string(to, "last_cut", time_text(cut.time_us).text);
	cut_record_fini(&cut);
	return err;
}

static enum db_err add_clusters(struct json *to, struct bucket_source *s, unsigned folder, struct errmsg *em)
{
	const size_t count = s->clusters.count; /* without the origins that the reading adds */
	enum db_err err = catalogs_read(&s->clusters, true, em);

	for (size_t i = 0; i < count && err == DB_OK; i++) {
		struct json *cluster = json_add(to, NULL, cluster_to_json(&s->clusters.items[i]));

		if (folder > 1)
			json_add_int(cluster, "folder", folder);
		else
			err = add_last_cut(cluster, &s->clusters.items[i], em);
	}
	return err;
}

static enum db_err list(struct bucket_source *s, const struct arguments *o, struct errmsg *em)
{
	struct json *all = json_new_object(), *clusters = json_add(all, "clusters", json_new_array());
	struct json *partitions =
	    partition_set_count(s->folders) > 0 ? json_add(all, "partitions", json_new_array()) : NULL;
	enum db_err err = add_clusters(clusters, s, 1, em);
	struct bucket_source folder;

	for (unsigned k = 0; err == DB_OK && (k = partition_set_next(s->folders, k)) != 0; bucket_source_close(&folder))
		if ((err = bucket_source_open_folder(&folder, s, k, em)) == DB_OK)
			err = add_clusters(partitions, &folder, k, em);
	if (err == DB_OK && o->json && !json_print(all))
		err = errmsg_set(em, DB_NOMEM, "out of memory");
	for (const struct json *array = json_first(all); array != NULL && !o->json; array = json_next(array))
		for (const struct json *c = json_first(array); c != NULL; c = json_next(c))
			print_cluster(c);
	if (!o->json && s->clusters.count == 0)
		printf("there is no cluster in %s\n", s->url);
	json_free(all);
	return err;
}

/* ---- verify */

static enum db_err verify_part(const struct replayed *r, struct errmsg *em)
{
	char partition[32] = "";

	if (r->file.has_others)
		snprintf(partition, sizeof(partition), " of partition %u", r->file.self);
	if (sqlite_check(r->sqlite.db, true, em) != DB_OK)
		return errmsg_context(em, "the restored database%s fails integrity_check", partition);
	printf("verified cluster %s to lsn=%" PRIu64 " time=%s (%" PRIu64 " bytes)%s\n",
	       hex_id(r->origin.cluster_id).text, r->state.pos.lsn, time_text(r->state.time_us).text,
	       (uint64_t)r->state.db_size_pages * WAL_PAGE_SIZE, partition);
	return DB_OK;
}

/* Returns all zero if no master responds, because a stopped cluster's archive can be verified too. */
static struct online_source ask_master(const struct cluster_config *config)
{
	struct online_source master = {0};
	struct online nodes = {0};

	if (online_find(&nodes, config, NULL, &(struct errmsg){0}) == DB_OK && online_master(&nodes) != NULL)
		master = *online_master(&nodes);
	online_fini(&nodes);
	return master;
}

/* DB_GAP: the cluster of --data-dir has writes after lsn that are not on their way to this archive. The master was
 * asked before the archive was read. */
static enum db_err check_current(uint64_t lsn, const struct online_source *master, struct errmsg *em)
{
	uint64_t stopped_lsn = 0;
	const char *cause;

	/* The LSNs of another history say nothing about this one. */
	if (last_stop_result(&stopped_lsn, em) != DB_OK &&
	    (stopped_lsn > lsn || message_is(em->text, MESSAGE_ARCHIVE_CONFLICT)))
		return DB_GAP;
	/* After a crash, neither a stop nor a master says how far the cluster has got. */
	if (master->committed_lsn == 0 && !last_stop_has_begun() && datadir_lock_holder() <= 0 &&
	    (stopped_lsn = ledger_lacked_lsn((struct wal_pos){0})) > lsn)
		return errmsg_set(em, DB_GAP, "the writes up to lsn=%" PRIu64 " are not archived: start the cluster",
				  stopped_lsn);
	if (master->archive_conflicts)
		return errmsg_set(em, DB_GAP, "%s", master->archive_error);
	if (master->committed_lsn <= lsn)
		return DB_OK;
	if (!master->has_archive)
		cause = "runs without archive.url";
	else if (master->archive_error[0] != '\0')
		cause = "cannot archive: ";
	else if (master->archived_lsn > lsn)
		cause = "archives to another place, or objects were deleted";
	else
		return DB_OK;
	return errmsg_set(em, DB_GAP,
			  "the archive ends at lsn=%" PRIu64 ", but the cluster is at lsn=%" PRIu64
			  ", so a restore loses writes. The master %s%s%s %s%s",
			  lsn, master->committed_lsn, master->id, master->host[0] != '\0' ? " on " : "", master->host,
			  cause, master->archive_error);
}

/* Fails unless a start of this host with an empty disk would restore the cluster of --data-dir. That one's own archive
 * is then complete, so later writes of its origin are no error. */
static enum db_err check_chosen(struct bucket_source *s, struct errmsg *em)
{
	const struct restore_query query = {&s->asker, s->config->cluster_id, {.until = REPLAY_TO_END}};
	const struct catalog *own;
	struct errmsg later = {0};
	enum db_err err = catalogs_add(&s->clusters, query.running_id, em);

	if (err == DB_OK)
		err = catalogs_read(&s->clusters, false, em);
	if (err == DB_OK && restore_point_check_origin(&s->clusters, query.running_id, &later) != DB_OK)
		fprintf(stderr, "warning: %s\n", later.text);
	if (err == DB_OK && (err = restore_point_check(&s->clusters, &query, &(struct restore_point){0}, em)) != DB_OK)
		errmsg_context(em, "this cluster cannot be restored");
	own = catalogs_find(&s->clusters, query.running_id);
	if (err == DB_OK && own->record.loaded)
		err = stored_tokens_await(own, s->config->archive.key_file, DATADIR_TOKENS, em);
	return err;
}

/* The archives of a running or crashed group end at slightly different moments, which is not an error. */
static enum db_err verify(struct bucket_source *s, const struct arguments *o, struct errmsg *em)
{
	const uint64_t lag_us = archive_lag_limit_ms(s->config) * 1000;
	struct group_replay g = {
	    s, {.until = REPLAY_TO_END}, .scratch_dir = o->data_dir != NULL ? "." : dirs_temporary()};
	char url[PATH_MAX];
	struct bucket_source group = {.config = s->config, .asker = s->asker};
	struct cut_record cut = {0};
	const bool is_own = o->data_dir != NULL && archive_is_same_url(s->url, s->config->archive.url);
	const struct online_source master = o->data_dir != NULL ? ask_master(s->config) : (struct online_source){0};
	bool wants_group, has_own = false;
	enum db_err err;

	s->strict = true;
	err = is_own ? check_chosen(s, em) : DB_OK;
	if (err == DB_OK)
		err = group_replay_run(&g, &cut, em);
	for (unsigned i = 0; i < cut.count && err == DB_OK; i++) {
		const struct replayed *part = g.parts[cut.parts[i].number];

		/* A group's cut may leave out some of the records that were read. */
		if (o->data_dir != NULL && memcmp(part->origin.cluster_id, s->config->cluster_id, 16) == 0) {
			has_own = true;
			err = check_current(MAX(part->goal.pos.lsn, part->state.pos.lsn), &master, em);
		}
		if (err != DB_OK && !is_own) /* --from may name a former archive or a copy. */
			fprintf(stderr, "warning: %s\n", em->text);
		if (err == DB_OK || !is_own)
			err = verify_part(part, em);
	}
	if (err == DB_OK && o->data_dir != NULL && o->from == NULL && !has_own)
		err = errmsg_set(em, DB_GAP, "the group that is restored from %s does not have this cluster", s->url);
	wants_group = err == DB_OK && o->from == NULL && g.parts[1]->file.self > 1 && cut_folder_of(s->url) != 0;
	if (err == DB_OK && cut.count == 1 && !wants_group && o->from == NULL && g.parts[1]->file.has_others)
		err = errmsg_set(em, DB_GAP,
				 "only this partition was verified, because its archive.url is no folder of the "
				 "group's: verify the group with --from the URL of partition 1, or this partition "
				 "alone with --from %s",
				 s->url);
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
	snprintf(url, sizeof(url), "%s", bucket_url(s->clusters.bucket));
	group.url = dirname(url);
	if ((err = bucket_source_open(&group, em)) == DB_OK)
		err = verify(&group, o, em);
	bucket_source_close(&group);
	return err;
}

static enum db_err read_file(const char *path, const struct archive_entry *entry, const uint8_t cluster_id[16],
			     uint64_t *checksum, bool is_first, struct errmsg *em)
{
	struct archive_file f = {0};
	struct wal_record r = {0};
	bool is_linked = is_first;
	enum db_err err = archive_file_open(&f, path, entry, cluster_id, em);

	while (err == DB_OK && r.lsn < entry->last_lsn && (err = archive_file_next(&f, &r, em)) == DB_OK)
		is_linked |= r.prev_checksum == *checksum;
	if (err == DB_OK && !is_linked)
		err = errmsg_set(em, DB_CORRUPT, "\"%s/%s\" does not continue the file before it", path, f.name);
	*checksum = r.checksum;
	archive_file_close(&f);
	return err;
}

/* A directory has no backups. So this reads the log since the last gap, with which any backup since then is restored. */
static enum db_err verify_directory(const struct cluster_config *config, struct errmsg *em)
{
	const struct online_source master = ask_master(config);
	const struct dirs_path dir = archive_path(config->archive.dir, config->cluster_id);
	const char *path = dir.text;
	struct archive_list list = {0};
	uint64_t first_lsn = 0, lsn = 0, checksum = 0;
	enum db_err err = archive_list_read(&list, path, em);

	for (const struct archive_entry *e = list.entries; e < list.entries + list.count; e++) {
		if (lsn == 0 || e->first_lsn > lsn + 1)
			first_lsn = e->first_lsn;
		lsn = MAX(lsn, e->last_lsn);
	}
	for (uint64_t next = first_lsn; next != 0 && next <= lsn && err == DB_OK;) {
		const struct archive_entry *e = archive_list_find(&list, next);

		err = read_file(path, e, config->cluster_id, &checksum, next == first_lsn, em);
		next = e->last_lsn + 1;
	}
	if (err == DB_OK && archive_gap_read(path) != 0)
		err = errmsg_set(em, DB_GAP, "the archive has a gap before LSN %" PRIu64 ", and no backup follows it",
				 archive_gap_read(path));
	if (err == DB_OK && lsn == 0)
		err = errmsg_set(em, DB_NOTFOUND, "there is no archived log in \"%s\"", path);
	if (err == DB_OK && (err = check_current(lsn, &master, em)) == DB_OK)
		printf("verified the log in %s: it leads from any backup at lsn=%" PRIu64 " or later to lsn=%" PRIu64
		       "\n",
		       path, first_lsn - 1, lsn);
	archive_list_fini(&list);
	return err;
}

/* ---- the commands */

static enum exit_code run(enum db_err (*work)(struct bucket_source *, const struct arguments *, struct errmsg *),
			  const struct arguments *o)
{
	struct cluster_config config = {0};
	struct bucket_source source = {.config = &config, .url = o->from != NULL ? o->from : config.archive.url};
	struct errmsg em = {0};
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	log_init("archive", LOG_LEVEL_WARN);
	err = config_load_for_command(&config, o->data_dir, o->config.settings, &em);
	if (err == DB_OK && o->data_dir != NULL) /* relative paths in the settings begin there */
		err = datadir_enter(o->data_dir, false, &em);
	if (err == DB_OK && o->data_dir != NULL && work == verify)
		err = command_check_extensions(&config, &em);
	if (err == DB_OK && source.url[0] == '\0' && work == verify && o->data_dir != NULL &&
	    config.archive.dir[0] != '\0')
		return command_report(verify_directory(&config, &em), &em);
	if (err == DB_OK && o->data_dir != NULL && work == verify)
		err = owner_identity_read(&source.asker, &config, "", NULL, &em);
	if (err == DB_OK && source.url[0] == '\0')
		err = errmsg_set(&em, DB_INVALID, "--from is missing, and archive.url is not set");
	if (err == DB_OK)
		err = bucket_source_open(&source, &em);
	if (err == DB_OK)
		err = work(&source, o, &em);
	bucket_source_close(&source);
	return command_report(err, &em);
}

enum exit_code command_archive_list(const struct arguments *o)
{
	return run(list, o);
}

enum exit_code command_archive_verify(const struct arguments *o)
{
	return run(verify, o);
}
