/*
 * reserve.h - disk space that is set aside for elections and restarts on a copy-on-write file system.
 *
 * Such a file system needs free space even to overwrite a term. So the folder DIR/reserve holds small files, and a write
 * that must not fail deletes one at a time. They are separate files because btrfs frees no part of an extent, and
 * because whatever has filled the disk soon takes the released space. Any thread and any process.
 */
#ifndef GRIZZLY_COMMON_FILE_RESERVE_H
#define GRIZZLY_COMMON_FILE_RESERVE_H

#include <stdbool.h>

#include "common/base/err.h"

#define RESERVE_FOLDER "reserve"

/* Creates the missing files, if dir's file system needs them and has ample room. */
enum db_err reserve_fill(const char *dir, struct errmsg *em);

/* Call it after a failed write, and repeat that if it returns true: errno means a lack of space, and a file was deleted.
 * dir is relative to dir_fd, as for openat(). It preserves errno. */
bool reserve_release(int dir_fd, const char *dir);

#endif
