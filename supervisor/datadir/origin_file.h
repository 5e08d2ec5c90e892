/*
 * origin_file.h - D/origin, the cluster from which this one was restored (common/archive/catalog.h).
 *
 * A restore writes it, and each host that joins gets a copy, because any of them may take the first backup.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_ORIGIN_FILE_H
#define GRIZZLY_SUPERVISOR_DATADIR_ORIGIN_FILE_H

#include "common/archive/catalog.h"

/* Returns false, and sets origin->lsn to 0, if the file is missing or unreadable. */
bool origin_file_read(struct catalog_origin *origin);
enum db_err origin_file_write(const struct catalog_origin *origin, struct errmsg *em); /* durably */

#endif
