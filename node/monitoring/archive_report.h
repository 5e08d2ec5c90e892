/*
 * archive_report.h - GET /archive: this cluster's backups, and the ranges of time to which they can be restored.
 *
 * The ranges come from a listing of the archive, so they show retention and lost files. Only the files at their ends
 * are read. Backups outside a bucket are the user's files: of those, the last one that each node has sent is known.
 */
#ifndef GRIZZLY_NODE_MONITORING_ARCHIVE_REPORT_H
#define GRIZZLY_NODE_MONITORING_ARCHIVE_REPORT_H

#include "common/archive/target.h"
#include "common/json/json.h"

/* Opens and closes the target, and blocks meanwhile. nodes is that array of the cluster's status. */
enum db_err archive_report_put(struct buf *out, struct archive_target *t, const struct json *nodes, struct errmsg *em);

#endif
