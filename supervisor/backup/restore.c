/*
 * restore.c - `grizzly-supervisor restore`: a data directory for a new cluster, from a backup, any SQLite file, a
 * bucket or a running cluster, moved forward to a chosen point by archived log if that is wanted.
 *
 * Everything is made in "<D>.restoring" and renamed to D as the last step: D is a whole data directory or not there.
 * Where D cannot be replaced (a mount point, the service's own directory) everything is made in "D/restoring" and moved
 * up: until that has ended no cluster starts in D. The other partitions of a group are made in subdirectories of that
 * working directory, so they appear together with the first.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/config/config_overrides.h"
#include "common/file/dirs.h"
#include "common/file/lock.h"
#include "common/file/owner.h"
#include "common/file/reserve.h"
#include "common/file/textfile.h"
#include "supervisor/backup/group_restore.h"
#include "supervisor/backup/online.h"
#include "supervisor/backup/restore_nodes.h"
#include "supervisor/commands/commands.h"
#include "supervisor/datadir/owner_identity.h"
#include "supervisor/process/procfs.h"

struct restore {
	const struct arguments *options;
	struct restore_source source;
	char archive[PATH_MAX];
	char dir[PATH_MAX];     /* D */
	char working[PATH_MAX]; /* <D>.restoring, or D/restoring */
	bool inside;
	int dir_fd; /* of working, locked */
	char original_path[PATH_MAX];
	struct cluster_config config;
	struct group_restore group;
	struct group_replay replay;
	unsigned folder;    /* of the bucket that was read, as in struct cut_part */
	struct buf results; /* the lines to print at the end */
};

/* ---- the directory */

/* Entries of a data directory that counts as empty: the package's link to its logs, and what mkfs makes. */
static bool is_furniture(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "log") == 0 ||
	       strcmp(name, "lost+found") == 0;
}

/* "partition", with or without a number. */
static bool is_of_partition(const char *name)
{
	const size_t len = strlen(CONFIG_PARTITION_PATH);

	return strncmp(name, CONFIG_PARTITION_PATH, len) == 0 && name[len + strspn(name + len, "0123456789")] == '\0';
}

/* Entries that may be removed: run/ and reserve/ of a cluster that ended, and, if a restore was interrupted, what it
 * had moved up. */
static bool is_left_over(const char *name, bool interrupted)
{
	return strcmp(name, DATADIR_RUN) == 0 || strcmp(name, RESERVE_FOLDER) == 0 ||
	       (interrupted &&
		(strncmp(name, "node", 4) == 0 || strcmp(name, DATADIR_TERM) == 0 ||
		 strcmp(name, DATADIR_ORIGIN) == 0 || strcmp(name, RESTORED_FROM_PATH) == 0 ||
		 strcmp(name, DATADIR_TOKEN) == 0 ||
		 strcmp(name, DATADIR_TOKENS) == 0 || strcmp(name, DATADIR_RESTORED) == 0 || is_of_partition(name)));
}

/* Whether a directory beside D can be renamed to D: not if D is a mount point or a link, nor if we may not write to the
 * directory that D is in. */
static bool can_be_replaced(const char *path)
{
	char parent[PATH_MAX];
	struct stat here, above;

	snprintf(parent, sizeof(parent), "%.*s/..", PATH_MAX - 8, path);
	return lstat(path, &here) == 0 && S_ISDIR(here.st_mode) && stat(parent, &above) == 0 &&
	       here.st_dev == above.st_dev && eaccess(parent, W_OK) == 0;
}

/* If D exists, enters it as its owner, checks that it is empty, and decides whether to work beside it or inside. */
static enum db_err look_at_place(struct restore *r, struct errmsg *em)
{
	DIR *dir = opendir(r->dir);
	enum db_err err;
	bool interrupted;

	if (dir == NULL)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot look into \"%s\"", r->dir);
	err = datadir_enter(r->dir, false, em);
	if (err == DB_OK)
		err = owner_act(DATADIR_ROSTER, em);
	interrupted = access(DATADIR_RESTORING, F_OK) == 0 && access(DATADIR_CONFIG, F_OK) != 0;
	r->inside = interrupted || !can_be_replaced(r->dir);
	for (const char *name; dirs_next(dir, &name);) {
		r->inside = r->inside || name[0] != '.';
		if (err == DB_OK && !is_furniture(name) && strcmp(name, DATADIR_RESTORING) != 0 &&
		    !is_left_over(name, interrupted))
			err = errmsg_set(em, DB_EXISTS, "\"%s\" is not empty: a restore makes a new data directory",
					 r->dir);
	}
	if (err == DB_OK && (datadir_lock_holder() > 0 || resident_any_node()))
		err = errmsg_set(em, DB_BUSY, "a cluster runs in \"%s\"", r->dir);
	if (r->inside)
		snprintf(r->working, sizeof(r->working), "%.*s/" DATADIR_RESTORING, PATH_MAX - 16, r->dir);
	return err;
}

static enum db_err lock_working(struct restore *r, struct errmsg *em)
{
	const enum db_err err = file_lock(&r->dir_fd, r->working, O_RDONLY | O_DIRECTORY, LOCK_EX | LOCK_NB, em);

	return err == DB_BUSY ? errmsg_set(em, err, "another restore works in \"%s\"", r->working) : err;
}

/* Whether the absolute path leads to or through the entry, which remove_entry() would delete. */
static bool passes_through(const char *path, const char *entry)
{
	char real[PATH_MAX], part[PATH_MAX];
	const char *const spellings[] = {path, realpath(path, real)};
	struct stat doomed, st;

	for (size_t i = 0; i < 2 && spellings[i] != NULL && lstat(entry, &doomed) == 0; i++) {
		snprintf(part, sizeof(part), "%s", spellings[i]);
		for (char *end = part + strlen(part); end != NULL; end = strrchr(part, '/')) {
			*end = '\0';
			if (lstat(part, &st) == 0 && st.st_dev == doomed.st_dev && st.st_ino == doomed.st_ino)
				return true;
		}
	}
	return false;
}

/* Fails if the entry holds anything that this restore reads. */
static enum db_err check_removable(const struct restore *r, const char *entry, struct errmsg *em)
{
	const struct arguments *o = r->options;
	const char *const inputs[] = {o->from_bucket || o->from_cluster ? "" : r->source.path,
				      r->archive,
				      o->from_token_file,
				      o->from_ca_file,
				      o->config.token_file,
				      o->config.settings,
				      o->config.config_path};

	for (size_t i = 0; i < sizeof(inputs) / sizeof(inputs[0]); i++) {
		const char *path = inputs[i];

		if (path != NULL && path[0] != '\0' &&
		    passes_through(dirs_path("%s/%s", path[0] == '/' ? "" : r->original_path, path).text, entry))
			return errmsg_set(em, DB_INVALID, "a restore removes \"%s\": move \"%s\" elsewhere first",
					  entry, path);
	}
	return DB_OK;
}

static enum db_err remove_entry(const struct restore *, const char *entry, struct errmsg *em)
{
	return dirs_remove(entry, em);
}

/* Visits what an interrupted restore has left; the working directory last, as it shows that there was one. */
static enum db_err visit_left_over(const struct restore *r,
				   enum db_err (*visit)(const struct restore *, const char *entry, struct errmsg *),
				   struct errmsg *em)
{
	DIR *dir = r->inside ? opendir(r->dir) : NULL;
	enum db_err err = DB_OK;

	for (const char *name; dirs_next(dir, &name);)
		if (err == DB_OK && is_left_over(name, true))
			err = visit(r, dirs_path("%s/%s", r->dir, name).text, em);
	return err == DB_OK ? visit(r, r->working, em) : err;
}

static enum db_err make_working(struct restore *r, struct errmsg *em)
{
	enum db_err err = visit_left_over(r, check_removable, em);

	if (err == DB_OK && access(r->working, F_OK) == 0)
		err = lock_working(r, em);
	if (err == DB_OK)
		err = visit_left_over(r, remove_entry, em);
	if (r->dir_fd >= 0)
		close(r->dir_fd);
	r->dir_fd = -1;
	if (err == DB_OK)
		err = datadir_enter(r->working, true, em);
	if (err == DB_OK)
		err = lock_working(r, em);
	return err;
}

static enum db_err resolve(struct restore *r, struct errmsg *em)
{
	size_t len;
	enum db_err err = datadir_absolute(r->source.path, r->options->from, em);

	if (err == DB_OK && r->options->archive != NULL)
		err = datadir_absolute(r->archive, r->options->archive, em);
	if (err == DB_OK)
		err = datadir_absolute(r->original_path, ".", em);
	if (err == DB_OK)
		err = datadir_absolute(r->dir, r->options->data_dir, em);
	if (err != DB_OK)
		return err;
	for (len = strlen(r->dir); len > 1 && r->dir[len - 1] == '/'; len--)
		r->dir[len - 1] = '\0';
	if (snprintf(r->working, sizeof(r->working), "%.*s.restoring", PATH_MAX - 16, r->dir) >= PATH_MAX - 1)
		return errmsg_set(em, DB_INVALID, "\"%s\" is too long", r->dir);
	return DB_OK;
}

/* Everything goes from D/restoring to D; cluster.json last, for until then a start is refused. */
static enum db_err move_up(const struct restore *r, struct errmsg *em)
{
	DIR *dir = opendir(".");
	enum db_err err = dir == NULL ? errmsg_errno(em, errno, "cannot look into \"%s\"", r->working) : DB_OK;

	for (const char *name; dirs_next(dir, &name);) {
		if (err == DB_OK && is_left_over(name, true) && rename(name, dirs_path("../%s", name).text) != 0)
			err = errmsg_errno(em, errno, "cannot move \"%s\" to \"%s\"", name, r->dir);
	}
	if (err == DB_OK)
		err = dirs_sync("..", em);
	if (err == DB_OK && (rename(DATADIR_CONFIG, "../" DATADIR_CONFIG) != 0 || rmdir(r->working) != 0))
		err = errmsg_errno(em, errno, "cannot move \"" DATADIR_CONFIG "\" to \"%s\"", r->dir);
	return err == DB_OK ? dirs_sync("..", em) : err;
}

static enum db_err put_in_place(struct restore *r, struct errmsg *em)
{
	if (fsync(r->dir_fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", r->working);
	if (r->inside)
		return move_up(r, em);
	if (rename(r->working, r->dir) != 0) /* over an empty directory, or to where nothing is */
		return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", r->working, r->dir);
	return dirs_sync_parent(r->dir, em);
}

/* ---- one cluster */

static enum db_err read_file(struct restore *r, struct errmsg *em)
{
	enum db_err err = restore_source_open(&r->source, em);

	if (err == DB_OK && r->options->archive != NULL)
		err = restore_source_replay(&r->source, r->archive, &r->options->goal, em);
	return err;
}

/* Gives r->source the database of the only cluster that is restored. */
static enum db_err read_source(struct restore *r, struct errmsg *em)
{
	const struct arguments *o = r->options;
	struct partition_file file;
	enum db_err err;

	if (o->from_bucket)
		err = restore_source_take(&r->source, r->replay.parts[1], em);
	else if (o->from_cluster)
		err = restore_source_download(&r->source, o->from, o->from_token_file, o->from_ca_file, em);
	else
		err = read_file(r, em);
	if (err != DB_OK || !o->refuses_groups)
		return err;
	err = partition_file_read(&file, r->source.fd, em);
	return err == DB_OK && file.has_others ? errmsg_set(em, DB_INVALID, ONLINE_GROUP_REFUSAL) : err;
}

/* The current directory is a new one, so a relative path in the settings begins where the command was given. */
static enum db_err resolve_setting(const struct restore *r, char path[CONFIG_PATH_MAX], struct errmsg *em)
{
	char relative[CONFIG_PATH_MAX];

	memcpy(relative, path, sizeof(relative));
	if (path[0] == '\0' || path[0] == '/' ||
	    snprintf(path, CONFIG_PATH_MAX, "%s/%s", r->original_path, relative) < CONFIG_PATH_MAX)
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "the absolute path of \"%s\" is too long", relative);
}

static enum db_err read_bucket(struct restore *r, struct errmsg *em)
{
	const struct arguments *o = r->options;
	struct cluster_config config = r->config;
	struct bucket_source from = {.config = &config, .url = o->from}, folder = {0};
	enum db_err err = resolve_setting(r, config.archive.key_file, em);

	if (err == DB_OK)
		err = resolve_setting(r, config.archive.credentials_file, em);
	if (err == DB_OK)
		err = resolve_setting(r, config.archive.ca_file, em);
	if (err == DB_OK)
		err = owner_identity_read(&from.asker, &config, o->config.token_file, r->dir, em);
	if (err == DB_OK)
		err = bucket_source_open(&from, em);
	r->replay =
	    (struct group_replay){&from, o->goal, ".", .is_single = o->partition != 0 && o->partitions_at == NULL,
				  .is_by_host = o->partitions_at != NULL};
	r->replay.is_single |= o->refuses_groups;
	if (err == DB_OK && r->replay.is_single && partition_set_has(from.folders, o->partition))
		err = bucket_source_open_folder(r->replay.from = &folder, &from, o->partition, em);
	if (err == DB_OK && (err = group_replay_run(&r->replay, &r->group.cut, em)) == DB_OK)
		r->folder = cut_folder_of(bucket_url(r->replay.from->clusters.bucket));
	/* The other partitions of a group get them from the first. */
	if (err == DB_OK && r->replay.from == &from &&
	    (o->partition == 0 || (o->partition == 1 && o->partitions_at != NULL)))
		err = bucket_source_fetch_tokens(&from, &r->source.tokens, em);
	r->replay.from = NULL;
	bucket_source_close(&folder);
	bucket_source_close(&from);
	return err;
}

/* Makes the nodes in the current directory from r->source. folder: where that directory will be below D. */
static enum db_err write_cluster(struct restore *r, const char *folder, struct errmsg *em)
{
	const unsigned nodes = config_node_count(&r->config);
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err == DB_OK)
		err = restore_nodes(&r->source, &r->config, em);
	buf_printf(&r->results, "restored lsn=%" PRIu64 " time=%s (%" PRIu64 " bytes) for %u node%s in %s%s\n",
		   r->source.info.pos.lsn, time_text(r->source.info.time_us).text,
		   (uint64_t)r->source.db_size_pages * WAL_PAGE_SIZE, nodes, nodes == 1 ? "" : "s", r->dir, folder);
	return err == DB_OK ? restore_source_close(&r->source, em) : err;
}

/* Makes the cluster archive below PREFIX/partitionFOLDER. */
static enum db_err write_folder(const struct restore *r, unsigned folder, struct errmsg *em)
{
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err == DB_OK && cut_folder_of(r->config.archive.url) == 0)
		err = textfile_printf(CONFIG_PARTITION_PATH, NULL, em, "%u\n", folder);
	return err;
}

static enum db_err restore_whole(struct restore *r, struct errmsg *em)
{
	const struct arguments *o = r->options;
	const bool wants_group = o->from_bucket && o->partition == 0 && r->replay.parts[1]->file.self == 1;
	unsigned number = 1;
	enum db_err err;

	if (r->group.cut.count > 0 && !o->from_bucket)
		group_store_place(r->source.path, r->group.root,
				  &(struct cut_part){.number = o->partition > 0 ? o->partition : 1});
	err = read_source(r, em);
	if (err == DB_OK)
		err = group_restore_adopt_whole(&r->source, &r->config, wants_group ? NULL : &number, em);
	if (err == DB_OK && o->partitions_at != NULL)
		return errmsg_set(em, DB_INVALID, "--partitions-at needs the backup of a group of several partitions");
	if (err == DB_OK && o->partition != 0 && o->partition != number)
		return errmsg_set(em, DB_INVALID,
				  "this is partition %u; give --from the backup or the archive.url of partition %u",
				  number, o->partition);
	if (err == DB_OK && number > 1)
		err = write_folder(r, r->folder != 0 ? r->folder : number, em);
	return err == DB_OK ? write_cluster(r, "", em) : err;
}

/* ---- a group of partitions */

static enum db_err restore_partition(struct restore *r, unsigned index, const char *folder, struct errmsg *em)
{
	const struct cut_part *part = &r->group.cut.parts[index];
	enum db_err err = part->number > 1 ? write_folder(r, part->folder, em) : DB_OK;

	owner_return();
	r->source =
	    (struct restore_source){.fd = -1, .extensions = &r->config.sql.extensions, .tokens = r->source.tokens};
	group_store_place(r->source.path, r->group.root, part);
	if (err == DB_OK)
		err = r->options->from_bucket ? restore_source_take(&r->source, r->replay.parts[part->number], em)
					      : read_file(r, em);
	if (err == DB_OK)
		err = group_restore_adopt(&r->group, index, &r->source, em);
	if (err == DB_OK)
		err = write_cluster(r, folder, em);
	if (err != DB_OK)
		errmsg_context(em, "partition %u", part->number);
	return err;
}

static enum db_err restore_beside_first(struct restore *r, unsigned index, struct errmsg *em)
{
	const struct cut_part *part = &r->group.layout.parts[index];
	char folder[32];
	enum db_err err;

	snprintf(folder, sizeof(folder), "/partition%u", part->number);
	memcpy(r->config.cluster_id, part->cluster_id, sizeof(r->config.cluster_id));
	err = datadir_enter(folder + 1, true, em);
	if (err == DB_OK)
		err = group_restore_copy_settings(part, r->config.http_port, em);
	if (err == DB_OK)
		err = restore_partition(r, index, folder, em);
	if (err == DB_OK)
		err = dirs_sync(".", em);
	return err == DB_OK ? datadir_enter("..", false, em) : err;
}

static enum db_err restore_side_by_side(struct restore *r, struct errmsg *em)
{
	enum db_err err = group_restore_place_here(&r->group, &r->config, em);

	if (err == DB_OK)
		err = datadir_token(&r->config, &r->options->config, em);
	if (err == DB_OK)
		err = restore_partition(r, 0, "", em);
	for (unsigned i = 1; i < r->group.cut.count && err == DB_OK; i++)
		err = restore_beside_first(r, i, em);
	return err;
}

/* The settings were needed to find the cut, and are now written again with the id that follows from it. */
static enum db_err restore_one_of_group(struct restore *r, struct datadir_options *options, struct errmsg *em)
{
	const struct cut_part *part = r->group.layout.parts;
	enum db_err err = group_restore_place_at(&r->group, r->options->partitions_at, em);

	if (err != DB_OK)
		return err;
	if (r->replay.has_successor && memcmp(part->cluster_id, r->replay.successor, sizeof(part->cluster_id)) != 0)
		return errmsg_set(em, DB_NOTFOUND,
				  "the group in the bucket was restored to another point or list of addresses, "
				  "and one of its partitions has no archive yet; `archive verify` names it");
	while (part->number != r->options->partition)
		if (++part == r->group.layout.parts + r->group.layout.count)
			return errmsg_set(em, DB_INVALID, "the backup has no partition %u", r->options->partition);
	buf_puts(&r->results, "restore all of them with the same --partitions-at and token\n");
	options->cluster_id = part->cluster_id;
	if (!options->has_http_port && options->config_path == NULL) {
		options->has_http_port = true;
		options->http_port = (unsigned)strtoul(strrchr(part->addresses, ':') + 1, NULL, 10);
	}
	err = dirs_remove(DATADIR_CONFIG, em);
	if (err == DB_OK)
		err = datadir_config(&r->config, options, em);
	return err == DB_OK ? restore_partition(r, (unsigned)(part - r->group.layout.parts), "", em) : err;
}

static enum db_err restore_group(struct restore *r, struct datadir_options *options, struct errmsg *em)
{
	enum db_err err = owner_act(DATADIR_ROSTER, em);

	if (err != DB_OK)
		return err;
	if (r->options->archive != NULL)
		return errmsg_set(em, DB_INVALID,
				  "a group of partitions is restored only to the moment of a backup, because each "
				  "partition's archive ends at another one; leave out --archive");
	buf_printf(&r->results, "the backup has %u partitions, as of time=%s\n", r->group.cut.count,
		   time_text(r->group.cut.time_us).text);
	return r->options->partitions_at != NULL ? restore_one_of_group(r, options, em) : restore_side_by_side(r, em);
}

/* ---- the command */

static enum db_err make_datadir(struct restore *r, struct errmsg *em)
{
	struct datadir_options options = r->options->config;
	enum db_err err;

	options.new_cluster = true;
	err = look_at_place(r, em);
	if (err == DB_OK)
		err = make_working(r, em);
	if (err == DB_OK)
		err = datadir_config(&r->config, &options, em);
	if (err == DB_OK && options.token_file[0] != '\0')
		err = datadir_renew_token(&options, em);
	owner_return(); /* what it is made from may be root's */
	r->source.extensions = &r->config.sql.extensions;
	if (err == DB_OK && !r->options->from_cluster)
		err = r->options->from_bucket ? read_bucket(r, em)
					      : group_restore_find_files(&r->group, r->source.path, em);
	if (err == DB_OK && r->options->refuses_groups && r->group.cut.count > 1)
		err = errmsg_set(em, DB_INVALID, ONLINE_GROUP_REFUSAL);
	if (err == DB_OK)
		err = r->group.cut.count > 1 && (r->options->partition == 0 || r->options->partitions_at != NULL)
			  ? restore_group(r, &options, em)
			  : restore_whole(r, em);
	return err == DB_OK ? put_in_place(r, em) : err;
}

/* After a failure, the files that were moved up to D are removed too, unless cluster.json has followed them. */
static void clean_up(struct restore *r, bool made)
{
	const bool is_complete = access(dirs_path("%s/" DATADIR_CONFIG, r->dir).text, F_OK) == 0 || errno != ENOENT;
	struct errmsg em = {0};

	token_file_fini(&r->source.tokens);
	if (r->source.fd >= 0)
		close(r->source.fd);
	if (r->dir_fd >= 0 && !made &&
	    (is_complete ? dirs_remove(r->working, &em) : visit_left_over(r, remove_entry, &em)) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
	if (r->dir_fd >= 0)
		close(r->dir_fd);
}

enum exit_code command_restore(const struct arguments *options)
{
	struct restore *r = calloc(1, sizeof(*r));
	struct errmsg em = {0};
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	log_init("restore", LOG_LEVEL_WARN);
	if (r == NULL)
		return command_error(EXIT_FAILED, "out of memory");
	r->options = options;
	r->source.fd = r->dir_fd = -1;
	err = resolve(r, &em);
	if (err == DB_OK)
		err = make_datadir(r, &em);
	clean_up(r, err == DB_OK);
	if (err == DB_OK && !r->results.failed)
		fwrite(r->results.data, 1, r->results.len, stdout);
	buf_fini(&r->results);
	group_replay_fini(&r->replay);
	cut_record_fini(&r->group.cut);
	cut_record_fini(&r->group.layout);
	free(r);
	return command_report(err, &em);
}
