/*
 * plan.h - the decisions about the backups in a bucket: when one is due, and which to keep.
 *
 * A round is one run of `archive backup`: it uploads a backup, verifies it, and applies the retention. Pure.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_PLAN_H
#define GRIZZLY_COMMON_ARCHIVE_PLAN_H

#include "common/archive/catalog.h"
#include "common/archive/round_state.h"

#define PLAN_LOG_BYTES_MIN ((uint64_t)1 << 30)
#define PLAN_LOG_FACTOR    4u
#define PLAN_LEFTOVER_US   ((uint64_t)86400 * 1000000) /* pieces without a description are deleted after this time */

/* The master's state. */
struct plan_master {
	uint64_t committed_lsn;
	uint64_t hole_lsn;  /* the first LSN after the newest gap in the archive; 0: none is known */
	uint64_t log_bytes; /* archived since the newest backup */
};

/* Whether a backup after the one in last is due. */
bool plan_backup_is_due(const struct round_state *last, const struct plan_master *m, uint64_t interval_ms,
			uint64_t now_us);

/* Whether b is loaded, and its data is older than keep_ms. */
bool plan_is_expired(const struct catalog_backup *b, uint64_t keep_ms, uint64_t now_us);
/* Returns the oldest backup that must stay. All backups and log objects before it may be deleted. NULL: all must stay.
 * That is the newest expired backup, or the newest proved one if that is older. */
const struct catalog_backup *plan_oldest_kept(const struct catalog_backups *backups, uint64_t keep_ms, uint64_t now_us);

#endif
