/*
 * sqlite_copy.h - copies an SQLite file together with its journal or WAL, so that SQLite can finish an interrupted
 * transaction.
 *
 * In place that would change the original, and is impossible in a read-only directory. Without its journal or WAL the
 * file may hold half a transaction. Used by the restore command; main thread.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_SQLITE_COPY_H
#define GRIZZLY_SUPERVISOR_BACKUP_SQLITE_COPY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

/* Does a journal or a log lie beside the file? path is without links, as SQLite looks for it. */
bool sqlite_copy_has_companion(const char *path);
/* Copies path, open as fd, with what lies beside it into the new directory dir; *made false: somebody has it open, so
 * that SQLite has to read it where it lies. DB_BUSY: it is being written. DB_EXISTS, DB_FULL, DB_IO. */
enum db_err sqlite_copy_make(const char *path, int fd, const char *dir, bool *made, struct errmsg *em);

#endif
