/*
 * copy_mark.h - tells a copy of a data directory from the original (docs/recover/recovery-copies.md).
 *
 * A file in the directory holds its own inode number and birth time. A rename, a new mount and a new host name keep
 * both, but every copy of the file gets others. The operator confirms a copy by deleting the file. A copy of the whole
 * file system is not noticed.
 */
#ifndef GRIZZLY_COMMON_FILE_COPY_MARK_H
#define GRIZZLY_COMMON_FILE_COPY_MARK_H

#include "common/base/err.h"

#define COPY_MARK_PATH "directory.id"
#define COPY_MARK_TEXT                                                                                                 \
	"this data directory was copied, or moved to another disk, so it neither archives nor sends to sinks until "   \
	"you confirm it by deleting its file " COPY_MARK_PATH

/* DB_DIVERGED, with COPY_MARK_TEXT: dir is a copy. A directory without the file is no copy. */
enum db_err copy_mark_check(const char *dir, struct errmsg *em) MUST_CHECK;
/* Creates the file in the working directory, unless it is there. Several processes may do that at once. */
enum db_err copy_mark_create(struct errmsg *em) MUST_CHECK;

#endif
