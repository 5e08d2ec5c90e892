/* restore_indexes.h - finds the wrong indexes of a file that is no backup, before any query can use them. */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_RESTORE_INDEXES_H
#define GRIZZLY_SUPERVISOR_BACKUP_RESTORE_INDEXES_H

#include "supervisor/backup/restore_source.h"

/* Makes them stale in a copy of the measured file, so the first master rebuilds them. */
enum db_err restore_indexes_check(struct restore_source *s, struct errmsg *em);

#endif
