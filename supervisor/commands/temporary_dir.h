/*
 * temporary_dir.h - the directory of one run of `temporary`, and the removal of those that killed runs have left.
 *
 * Its name is "grizzly-temporary-" and 16 hexadecimal digits. Many users and runs may share its parent.
 *
 * Invariants: (1) A run holds an flock on its directory while it lives, and writes nothing there before it has the
 * lock. (2) Only the holder of that lock removes a directory. (3) A directory is removed only if it has such a name and
 * belongs to this user, and no link is followed.
 */
#ifndef GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_DIR_H
#define GRIZZLY_SUPERVISOR_COMMANDS_TEMPORARY_DIR_H

#include <limits.h>

#include "common/base/err.h"

#define TEMPORARY_DIR_DATA "data" /* the subdirectory that is the cluster's data directory */

struct temporary_dir {
	char path[PATH_MAX]; /* absolute, without links */
	int lock_fd;         /* -1: there is no directory */
};

/* Creates a directory below dirs_temporary(), with mode 0700. Before that it removes the abandoned ones there, and
 * prints a warning for each that it cannot remove. */
enum db_err temporary_dir_create(struct temporary_dir *dir, struct errmsg *em);
/* Kills the supervisors and nodes that still work in its data directory, and removes it. */
enum db_err temporary_dir_remove(struct temporary_dir *dir, struct errmsg *em);

#endif
