/* lock.h - flock() on a file or directory that is known by its path. Any thread. */
#ifndef GRIZZLY_COMMON_FILE_LOCK_H
#define GRIZZLY_COMMON_FILE_LOCK_H

#include <fcntl.h>
#include <stdbool.h>
#include <sys/file.h>

#include "common/base/err.h"

/* Opens path with these flags, and holds the lock until the caller closes *fd, which is -1 after an error. A new file
 * gets mode 0600. DB_BUSY: another process has the lock, with LOCK_NB, or has just removed or renamed the file. */
enum db_err file_lock(int *fd, const char *path, int flags, int operation, struct errmsg *em);
/* Whether another holder keeps LOCK_SH or LOCK_EX from being granted. False if path cannot be opened. */
bool file_is_locked(const char *path, int operation);

#endif
