/*
 * retention.h - deletes the backups and log objects of one cluster that plan.h no longer keeps.
 *
 * A backup's description goes first, and log objects go last, so the bucket can be restored after any interruption.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_RETENTION_H
#define GRIZZLY_COMMON_ARCHIVE_RETENTION_H

#include "common/archive/catalog.h"

/* c is listed. Nothing is deleted if keep_ms is 0 or c has no backup. *deleted counts the objects. */
enum db_err retention_apply(struct catalog *c, uint64_t keep_ms, uint64_t now_us, size_t *deleted,
			    struct errmsg *em) MUST_CHECK;

#endif
