/*
 * later_writes.h - finds out whether a restored cluster's own archive has writes that the restore has not seen.
 *
 * That happens if the archive was moved and the restore read the old place, or if the original has gone on writing.
 * These writes are safe, because each cluster writes and deletes only below its own id. The functions only read.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_LATER_WRITES_H
#define GRIZZLY_COMMON_ARCHIVE_LATER_WRITES_H

#include "common/archive/catalog.h"

/* Reads the origin from the cluster's backups. DB_NOTFOUND: it has no intact backup yet. */
enum db_err later_writes_read_origin(struct catalog_origin *origin, struct bucket *bucket, const uint8_t cluster_id[16],
				     struct errmsg *em) MUST_CHECK;

/* DB_DIVERGED: there are later writes of the origin, and the message says where. DB_OK: there are none. */
enum db_err later_writes_check_bucket(const struct catalog_origin *origin, struct bucket *bucket,
				      struct errmsg *em) MUST_CHECK;
enum db_err later_writes_check_dir(const struct catalog_origin *origin, const char *dir, struct errmsg *em) MUST_CHECK;
/* DB_EXISTS: the cluster with this id, in hexadecimal, has newer data than was restored. It may have replaced the
 * origin, or be only another copy of it. */
enum db_err later_writes_check_other(const struct catalog_origin *origin, struct bucket *bucket, const char *id,
				     struct errmsg *em) MUST_CHECK;

#endif
