/*
 * restore.c - `grizzly-supervisor restore`: a data directory for a new cluster, from a backup, any SQLite file or a
 * bucket, moved forward to a chosen point by archived log if that is wanted.
 *
 * Everything is made in "<D>.restoring" and renamed to D as the last step: D is a whole data directory or not there.
 * Where D cannot be replaced (a mount point, the service's own directory) everything is made in "D/restoring" and moved
 * up: until that has ended no cluster starts in D.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/file/owner.h"
#include "common/file/dirs.h"
#include "supervisor/commands/commands.h"
#include "supervisor/commands/backup/restore_nodes.h"
#include "common/base/time_text.h"
#include "supervisor/process/procfs.h"

struct restore {
	const struct restore_options *options;
	struct restore_source source;
	char archive[PATH_MAX];
	char dir[PATH_MAX];     /* D */
	char working[PATH_MAX]; /* <D>.restoring, or D/restoring */
	bool inside;
	int dir_fd; /* of working, locked */
	int original_dir;
	char original_path[PATH_MAX];
	struct cluster_config config;
};

/* ---- the directory */

/* Entries of a data directory that counts as empty: the package's link to its logs, and what mkfs makes. */
static bool is_furniture(const char *name)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "log") == 0 ||
	       strcmp(name, "lost+found") == 0;
}

/* Entries that may be removed: the run/ of a cluster that ended, and, if a restore was interrupted, what it had moved
 * up. */
static bool is_left_over(const char *name, bool interrupted)
{
	return strcmp(name, DATADIR_RUN) == 0 ||
	       (interrupted && (strncmp(name, "node", 4) == 0 || strcmp(name, DATADIR_TERM) == 0 ||
				strcmp(name, DATADIR_ORIGIN) == 0));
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
	struct dirent *entry;
	enum db_err err;
	bool interrupted;

	if (dir == NULL)
		return errno == ENOENT ? DB_OK : errmsg_errno(em, errno, "cannot look into \"%s\"", r->dir);
	err = datadir_enter(r->dir, false, em);
	if (err == DB_OK)
		err = owner_act(DATADIR_ROSTER, em);
	interrupted = access(DATADIR_RESTORING, F_OK) == 0 && access(DATADIR_CONFIG, F_OK) != 0;
	r->inside = interrupted || !can_be_replaced(r->dir);
	while (err == DB_OK && (entry = readdir(dir)) != NULL) {
		r->inside = r->inside || entry->d_name[0] != '.';
		if (!is_furniture(entry->d_name) && strcmp(entry->d_name, DATADIR_RESTORING) != 0 &&
		    !is_left_over(entry->d_name, interrupted))
			err = errmsg_set(em, DB_EXISTS, "\"%s\" is not empty: a restore makes a new data directory",
					 r->dir);
	}
	closedir(dir);
	if (err == DB_OK && (datadir_lock_holder() > 0 || resident_any_node()))
		err = errmsg_set(em, DB_BUSY, "a cluster runs in \"%s\"", r->dir);
	if (r->inside)
		snprintf(r->working, sizeof(r->working), "%.*s/" DATADIR_RESTORING, PATH_MAX - 16, r->dir);
	return err;
}

static enum db_err lock_working(struct restore *r, struct errmsg *em)
{
	r->dir_fd = open(r->working, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (r->dir_fd < 0)
		return errmsg_errno(em, errno, "cannot open \"%s\"", r->working);
	if (flock(r->dir_fd, LOCK_EX | LOCK_NB) == 0)
		return DB_OK;
	close(r->dir_fd);
	r->dir_fd = -1;
	return errmsg_set(em, DB_BUSY, "another restore works in \"%s\"", r->working);
}

/* Removes what an interrupted restore has left; the working directory last, as it shows that there was one. */
static enum db_err remove_left_over(const struct restore *r, struct errmsg *em)
{
	DIR *dir = r->inside ? opendir(r->dir) : NULL;
	struct dirent *entry;
	enum db_err err = DB_OK;
	char path[PATH_MAX];

	while (dir != NULL && err == DB_OK && (entry = readdir(dir)) != NULL)
		if (is_left_over(entry->d_name, true)) {
			snprintf(path, sizeof(path), "%.*s/%s", PATH_MAX - 260, r->dir, entry->d_name);
			err = dirs_remove(path, em);
		}
	if (dir != NULL)
		closedir(dir);
	return err == DB_OK ? dirs_remove(r->working, em) : err;
}

static enum db_err make_working(struct restore *r, struct errmsg *em)
{
	enum db_err err = access(r->working, F_OK) == 0 ? lock_working(r, em) : DB_OK;

	if (err == DB_OK)
		err = remove_left_over(r, em);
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

/* ---- the command */

/* Everything goes from D/restoring to D; cluster.json last, for until then a start is refused. */
static enum db_err move_up(const struct restore *r, struct errmsg *em)
{
	DIR *dir = opendir(".");
	struct dirent *entry;
	enum db_err err = dir == NULL ? errmsg_errno(em, errno, "cannot look into \"%s\"", r->working) : DB_OK;
	char to[NAME_MAX + 4];

	while (err == DB_OK && (entry = readdir(dir)) != NULL) {
		snprintf(to, sizeof(to), "../%s", entry->d_name);
		if (is_left_over(entry->d_name, true) && rename(entry->d_name, to) != 0)
			err = errmsg_errno(em, errno, "cannot move \"%s\" to \"%s\"", entry->d_name, r->dir);
	}
	if (dir != NULL)
		closedir(dir);
	if (err == DB_OK)
		err = dirs_sync("..", em);
	if (err == DB_OK && (rename(DATADIR_CONFIG, "../" DATADIR_CONFIG) != 0 || rmdir(r->working) != 0))
		err = errmsg_errno(em, errno, "cannot move \"" DATADIR_CONFIG "\" to \"%s\"", r->dir);
	return err == DB_OK ? dirs_sync("..", em) : err;
}

static enum db_err put_in_place(struct restore *r, struct errmsg *em)
{
	enum db_err err = restore_source_close(&r->source, em);

	if (err != DB_OK)
		return err;
	if (fsync(r->dir_fd) != 0)
		return errmsg_errno(em, errno, "cannot sync \"%s\"", r->working);
	if (r->inside)
		return move_up(r, em);
	if (rename(r->working, r->dir) != 0) /* over an empty directory, or to where nothing is */
		return errmsg_errno(em, errno, "cannot rename \"%s\" to \"%s\"", r->working, r->dir);
	return dirs_sync_parent(r->dir, em);
}

static enum db_err read_file(struct restore *r, struct errmsg *em)
{
	enum db_err err = restore_source_open(&r->source, em);

	if (err == DB_OK && r->options->archive != NULL)
		err = restore_source_replay(&r->source, r->archive, &r->options->goal, em);
	return err;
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
	struct cluster_config config = r->config;
	struct bucket_source from = {.config = &config, .url = r->options->from};
	enum db_err err = resolve_setting(r, config.archive.key_file, em);

	if (err == DB_OK)
		err = resolve_setting(r, config.archive.credentials_file, em);
	if (err == DB_OK)
		err = resolve_setting(r, config.archive.ca_file, em);
	if (err == DB_OK)
		err = bucket_source_open(&from, em);
	if (err == DB_OK)
		err = restore_source_download(&r->source, &from, &r->options->goal, em);
	bucket_source_close(&from);
	return err;
}

static enum db_err make_datadir(struct restore *r, struct errmsg *em)
{
	struct datadir_options options = r->options->config;
	enum db_err err;

	options.new_cluster = true;
	err = look_at_place(r, em);
	if (err == DB_OK)
		err = make_working(r, em);
	if (err == DB_OK)
		err = datadir_config(&r->config, &options, r->original_dir, em);
	owner_return(); /* what it is made from may be root's */
	r->source.extensions = &r->config.sql.extensions;
	if (err == DB_OK)
		err = r->options->from_bucket ? read_bucket(r, em) : read_file(r, em);
	if (err == DB_OK)
		err = owner_act(DATADIR_ROSTER, em);
	if (err == DB_OK)
		err = restore_nodes(&r->source, &r->config, em);
	return err == DB_OK ? put_in_place(r, em) : err;
}

static void clean_up(struct restore *r, bool made)
{
	struct errmsg em = {0};

	if (r->source.fd >= 0)
		close(r->source.fd);
	if (r->dir_fd >= 0 && !made && dirs_remove(r->working, &em) != DB_OK)
		fprintf(stderr, "grizzly-supervisor: %s\n", em.text);
	if (r->dir_fd >= 0)
		close(r->dir_fd);
	if (r->original_dir >= 0)
		close(r->original_dir);
}

static void print_result(const struct restore *r)
{
	char time[TIME_TEXT_MAX];

	time_text_put(r->source.info.time_us, time);
	printf("restored lsn=%" PRIu64 " time=%s (%" PRIu64 " bytes) for %u node%s in %s\n", r->source.info.pos.lsn,
	       time, (uint64_t)r->source.db_size_pages * WAL_PAGE_SIZE, config_node_count(&r->config),
	       config_node_count(&r->config) == 1 ? "" : "s", r->dir);
}

enum exit_code command_restore(const struct restore_options *options)
{
	struct restore *r = calloc(1, sizeof(*r));
	struct errmsg em = {0};
	enum db_err err;

	signal(SIGPIPE, SIG_IGN);
	log_init("restore", LOG_LEVEL_WARN);
	if (r == NULL) {
		fprintf(stderr, "grizzly-supervisor: out of memory\n");
		return EXIT_FAILED;
	}
	r->options = options;
	r->source.fd = r->dir_fd = -1;
	r->original_dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	err = r->original_dir < 0 ? errmsg_errno(&em, errno, "cannot open the current directory") : resolve(r, &em);
	if (err == DB_OK)
		err = make_datadir(r, &em);
	clean_up(r, err == DB_OK);
	if (err == DB_OK)
		print_result(r);
	free(r);
	return command_report(err, &em);
}
