/*
 * dirs.h - directories as a whole: removing, syncing and exchanging them, for whoever replaces a store by another one.
 *
 * Used by common/store/store.c and snapshot_copy.c, and by the node that sets a damaged store aside. Names are relative
 * to the working directory or absolute; each function blocks on the disk, and any thread may call it.
 */
#ifndef GRIZZLY_COMMON_FILE_DIRS_H
#define GRIZZLY_COMMON_FILE_DIRS_H

#include <dirent.h>
#include <limits.h>
#include <stdbool.h>

#include "common/base/err.h"

/* Formats a path. If it has to be cut, it is still too long for the kernel, so it never names another file. */
struct dirs_path {
	char text[PATH_MAX + 1];
};
struct dirs_path dirs_path(const char *fmt, ...) PRINTF_LIKE(1, 2);

/* The directory for large temporary files: TMPDIR, or else /var/tmp, or else /tmp. */
const char *dirs_temporary(void);

/* Gives the next entry other than "." and "..". At the end it closes dir, so the caller must not leave its loop early.
 * dir may be NULL, which has no entries. */
bool dirs_next(DIR *dir, const char **name);

/* Creates a directory durably, for its owner alone; DB_OK also when it exists. */
enum db_err dirs_create(const char *path, struct errmsg *em);
/* Removes path with everything below it; DB_OK also when there is none. */
enum db_err dirs_remove(const char *path, struct errmsg *em);
/* Removes everything in path but the entry `except`, which may be ""; DB_OK also when there is no such directory. */
enum db_err dirs_clear(const char *path, const char *except, struct errmsg *em);
/* Hidden entries do not count. False if path cannot be read. */
bool dirs_has_files(const char *path);
/* Makes the names in path durable; dirs_sync_parent(): those beside it. */
enum db_err dirs_sync(const char *path, struct errmsg *em);
enum db_err dirs_sync_parent(const char *path, struct errmsg *em);
/* Copies the file `name` from one directory to another, durably but for its name; DB_OK also when from has none. Meant
 * for small files. DB_EXISTS: to has one. */
enum db_err dirs_copy_file(const char *from, const char *to, const char *name, struct errmsg *em);
/* Puts the directory `fresh` in the place of dir, durably; what was dir is called fresh afterwards, if it was there at
 * all. A crash leaves either both as before or both exchanged. Some file systems cannot do that in one step (NFS, some
 * of FUSE and 9p): there a crash may leave dir as "<fresh>.outgoing", until dirs_finish_exchange() at the next start.
 */
enum db_err dirs_exchange(const char *fresh, const char *dir, struct errmsg *em);
/* Ends, or undoes, an exchange that was cut short; before anything else looks at dir. DB_OK also when there was none.
 */
enum db_err dirs_finish_exchange(const char *fresh, const char *dir, struct errmsg *em);

#endif
