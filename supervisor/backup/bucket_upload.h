/* bucket_upload.h - streams a backup from a node into a bucket. The backup exists once its description is stored. */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_BUCKET_UPLOAD_H
#define GRIZZLY_SUPERVISOR_BACKUP_BUCKET_UPLOAD_H

#include "common/archive/catalog.h"
#include "supervisor/backup/online.h"

/* Adds a backup of the node `from` to c, lists c again, and describes the backup in *made. If made->origin is not set,
 * it is taken from an earlier backup. is_archive: c is below archive.url. */
enum db_err bucket_upload(struct catalog *c, bool is_archive, const struct object_keys *keys,
			  const struct online *nodes, const struct online_source *from, struct catalog_backup *made,
			  struct errmsg *em);
/* Stores text as one of the objects of b. */
enum db_err bucket_upload_text(const struct catalog *c, const struct catalog_backup *b, const char *ending,
			       const struct buf *text, struct errmsg *em);

#endif
