/*
 * archive_end.h - finds where a master continues the archive, by comparing its last files with the master's log.
 *
 * Only committed records are archived, so a deposed master may write files that overlap, but none that differ. The
 * exception is durability "async", where a failover discards committed records. Files of an older term that differ are
 * set aside, and the master archives their LSNs again.
 */
#ifndef GRIZZLY_NODE_BACKUP_ARCHIVE_END_H
#define GRIZZLY_NODE_BACKUP_ARCHIVE_END_H

#include "common/archive/target.h"
#include "common/store/store.h"

/* The listing starts shortly before expected_lsn, and further back only if it finds nothing. *end_lsn is 0 if the
 * archive is empty, and may lie before the start of the log. DB_STALE_TERM: a file of this term or a later one differs
 * from the log, so this master must not write. */
enum db_err archive_end_find(struct archive_target *target, struct store *store, uint64_t term, uint64_t expected_lsn,
			     uint64_t *end_lsn, struct errmsg *em) MUST_CHECK;

#endif
