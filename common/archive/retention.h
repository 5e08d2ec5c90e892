/*
 * retention.h - deletes the backups and log objects of one cluster that plan.h no longer keeps.
 *
 * A backup's description goes first, and log objects go last, so the bucket can be restored after any interruption.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_RETENTION_H
#define GRIZZLY_COMMON_ARCHIVE_RETENTION_H

#include "common/archive/catalog.h"

/* newest is the backup in c that this round has made, and it is loaded. Backups with a higher LSN do not count, because
 * a failover may have discarded their records. Nothing of a later term is deleted, because this round's master may have
 * been deposed. With keep_ms 0, nothing is deleted at all. *deleted counts the objects. */
enum db_err retention_apply(struct catalog *c, const struct object_keys *keys, const struct catalog_backup *newest,
			    uint64_t keep_ms, uint64_t now_us, size_t *deleted, struct errmsg *em) MUST_CHECK;

#endif
