/*
 * archive_end.h - finds where a master continues the archive, by comparing its last files with the master's log.
 *
 * Only committed records are archived, so a deposed master may write files that overlap, but none that differ. The
 * exceptions are an "async" failover and `recover`, which discard committed records. Files with such records are set
 * aside, and the master archives their LSNs again. Any other file that differs is from another copy of the disks.
 */
#ifndef GRIZZLY_NODE_BACKUP_ARCHIVE_END_H
#define GRIZZLY_NODE_BACKUP_ARCHIVE_END_H

#include "common/archive/target.h"
#include "common/store/store.h"

struct archive_search {
	struct archive_target *target;
	struct store *store;
	uint64_t term;
	uint64_t expected_lsn; /* the listing starts shortly before it, and further back only if it finds nothing */
	struct wal_pos discardable; /* files of older terms may differ if they end here or before */
	uint64_t conflict_lsn; /* of an earlier search; from here on, files that cannot be compared differ. 0: none */
};

struct archive_end {
	uint64_t lsn;            /* 0 if the archive is empty; it may lie before the start of the log */
	bool discards;           /* a restore uses discarded records until this master writes a file */
	struct wal_pos conflict; /* with DB_DIVERGED: the end of the first file of the other history */
};

/* DB_DIVERGED: the archive has another history, or this master is deposed. It must not write. */
enum db_err archive_end_find(const struct archive_search *s, struct archive_end *end, struct errmsg *em) MUST_CHECK;

#endif
