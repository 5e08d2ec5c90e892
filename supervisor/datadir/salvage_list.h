/*
 * salvage_list.h - lists the salvaged tails in the data directory, for status, the salvage command and the timeline.
 *
 * A node that cuts its log keeps the tail in files (replica/salvage/salvage.h). They stay until the operator removes
 * them. Reads only directories and the files' header lines. Any thread.
 */
#ifndef GRIZZLY_SUPERVISOR_DATADIR_SALVAGE_LIST_H
#define GRIZZLY_SUPERVISOR_DATADIR_SALVAGE_LIST_H

#include <stddef.h>

#include "common/base/err.h"
#include "common/json/json.h"

#define SALVAGE_DIR      "node%u.salvage"
#define SALVAGE_LIST_MAX 64 /* files listed for one node; there is hardly ever more than one */

/* Appends the node's files to an array, oldest first, as the objects of `salvage --json`. Their paths are relative to
 * the data directory. DB_IO: the directory cannot be read. */
enum db_err salvage_list(struct json *list, unsigned number, struct errmsg *em);
/* Describes one of these objects for people, like "2 inserted, 1 updated, 0 deleted rows". */
void salvage_describe(const struct json *file, char *out, size_t size);

#endif
