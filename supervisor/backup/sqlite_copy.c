/* sqlite_copy.c - see sqlite_copy.h. */
#include "supervisor/backup/sqlite_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/file/dirs.h"

/* The bytes that SQLite's connections lock, by its file format: pending, reserved, and 510 for readers. */
#define LOCKS_FIRST   0x40000000
#define LOCKS_COUNT   512
#define READERS_FIRST (LOCKS_FIRST + 2)
#define READERS_COUNT 510

static const char *const companions[] = {"-journal", "-wal"};

bool sqlite_copy_has_companion(const char *path)
{
	char name[PATH_MAX + 16];
	struct stat st;
	size_t i;

	for (i = 0; i < sizeof(companions) / sizeof(companions[0]); i++) {
		snprintf(name, sizeof(name), "%s%s", path, companions[i]);
		/* If it cannot be looked at it may be there: copying it will say why it cannot be read. */
		if (stat(name, &st) == 0 ? st.st_size > 0 : errno != ENOENT)
			return true;
	}
	return false;
}

static bool is_open_elsewhere(int fd)
{
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = LOCKS_FIRST, .l_len = LOCKS_COUNT};

	return fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static enum db_err copy_all(const char *path, const char *dir, struct errmsg *em)
{
	const char *slash = strrchr(path, '/');
	char from[PATH_MAX], name[NAME_MAX + 16];
	enum db_err err;
	size_t i;

	snprintf(from, sizeof(from), "%.*s", slash == path ? 1 : (int)(slash - path), path);
	if (mkdir(dir, 0700) != 0)
		return errmsg_errno(em, errno, "cannot create \"%s\"", dir);
	err = dirs_copy_file(from, dir, slash + 1, em);
	for (i = 0; i < sizeof(companions) / sizeof(companions[0]) && err == DB_OK; i++) {
		snprintf(name, sizeof(name), "%.*s%s", NAME_MAX, slash + 1, companions[i]);
		err = dirs_copy_file(from, dir, name, em);
	}
	return err;
}

enum db_err sqlite_copy_make(const char *path, int fd, const char *dir, bool *made, struct errmsg *em)
{
	struct flock reader = {
	    .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = READERS_FIRST, .l_len = READERS_COUNT};
	enum db_err err;

	*made = !is_open_elsewhere(fd);
	if (!*made)
		return DB_OK;
	/* As a reader we keep others from writing to it meanwhile; the lock ends with the next close() of the file. */
	if (fcntl(fd, F_SETLK, &reader) != 0)
		return errmsg_set(em, DB_BUSY, "\"%s\" is being written by another program", path);
	err = copy_all(path, dir, em);
	if (err == DB_OK && is_open_elsewhere(fd))
		err = errmsg_set(em, DB_BUSY, "\"%s\" was opened by another program while it was copied", path);
	return err;
}
