/* temporary_dir.c - see temporary_dir.h. */
#include "supervisor/commands/temporary_dir.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/hex.h"
#include "common/file/dirs.h"
#include "common/file/lock.h"
#include "supervisor/commands/scratch_cluster.h"

#define PREFIX           "grizzly-temporary-"
#define ID_BYTES         8
#define CREATE_TRIES_MAX 100

static bool is_own_name(const char *name)
{
	uint8_t id[ID_BYTES];

	return strncmp(name, PREFIX, strlen(PREFIX)) == 0 && hex_parse(id, sizeof(id), name + strlen(PREFIX));
}

static enum db_err set_path(struct temporary_dir *dir, const char *parent, const char *name, struct errmsg *em)
{
	if (snprintf(dir->path, sizeof(dir->path), "%s/%s", strcmp(parent, "/") == 0 ? "" : parent, name) < PATH_MAX)
		return DB_OK;
	return errmsg_set(em, DB_INVALID, "\"%s\" is too long", parent);
}

/* DB_BUSY: another process has the lock. DB_NOTFOUND: another process has removed the directory. */
static enum db_err lock(struct temporary_dir *dir, struct errmsg *em)
{
	return file_lock(&dir->lock_fd, dir->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, LOCK_EX | LOCK_NB, em);
}

/* ---- removing */

enum db_err temporary_dir_remove(struct temporary_dir *dir, struct errmsg *em)
{
	enum db_err err;

	assert(dir->lock_fd >= 0); /* (2) */
	/* The run's own processes end with it, but its command may have started the cluster again. */
	err = scratch_cluster_kill_all(dirs_path("%s/" TEMPORARY_DIR_DATA, dir->path).text, em);
	if (err == DB_OK)
		err = dirs_remove(dir->path, em);
	close(dir->lock_fd);
	dir->lock_fd = -1;
	return err;
}

static enum db_err remove_if_abandoned(const char *parent, const char *name, struct errmsg *em)
{
	struct temporary_dir dir = {.lock_fd = -1};
	struct stat st;
	enum db_err err = set_path(&dir, parent, name, em);

	if (err != DB_OK)
		return err;
	if (lstat(dir.path, &st) != 0 || !S_ISDIR(st.st_mode) || st.st_uid != geteuid())
		return DB_OK; /* (3) */
	err = lock(&dir, em);
	if (err == DB_BUSY || err == DB_NOTFOUND)
		return DB_OK; /* Its run lives, or another run removes it. */
	return err == DB_OK ? temporary_dir_remove(&dir, em) : err;
}

static void remove_abandoned(const char *parent)
{
	DIR *listing = opendir(parent);
	struct errmsg em = {0};

	if (listing == NULL) {
		fprintf(stderr, "grizzly-supervisor: warning: cannot look for abandoned clusters in \"%s\": %s\n",
			parent, strerror(errno));
		return;
	}
	for (const char *name; dirs_next(listing, &name);)
		if (is_own_name(name) && remove_if_abandoned(parent, name, &em) != DB_OK)
			fprintf(stderr, "grizzly-supervisor: warning: an abandoned cluster stays: %s\n", em.text);
}

/* ---- creating */

static enum db_err make_unlocked(struct temporary_dir *dir, const char *parent, struct errmsg *em)
{
	char name[sizeof(PREFIX) + 2 * ID_BYTES] = PREFIX;
	uint8_t id[ID_BYTES];
	enum db_err err;

	arc4random_buf(id, sizeof(id));
	hex_format(name + strlen(PREFIX), id, sizeof(id));
	err = set_path(dir, parent, name, em);
	if (err == DB_OK && mkdir(dir->path, 0700) != 0)
		err = errmsg_errno(em, errno, "cannot create a directory in \"%s\" (see TMPDIR)", parent);
	return err;
}

enum db_err temporary_dir_create(struct temporary_dir *dir, struct errmsg *em)
{
	char parent[PATH_MAX];
	unsigned tries = 0;
	enum db_err err;

	dir->lock_fd = -1;
	if (realpath(dirs_temporary(), parent) == NULL)
		return errmsg_errno(em, errno, "cannot use \"%s\" (see TMPDIR)", dirs_temporary());
	remove_abandoned(parent);
	/* Until the new directory is locked, another run can take it for abandoned, and remove it. */
	do {
		err = make_unlocked(dir, parent, em);
		if (err != DB_OK)
			return err;
		err = lock(dir, em);
	} while ((err == DB_BUSY || err == DB_NOTFOUND) && ++tries < CREATE_TRIES_MAX);
	return err;
}
