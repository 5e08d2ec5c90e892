/*
 * marks.h - files in the data directory, with which a master tells a failover from an old or copied disk.
 *
 * Each holds a position as JSON. They are copied and rolled back together with the nodes' files. Only the mark of a
 * gap lies in the archive's directory, because the next master may run on another host.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_MARKS_H
#define GRIZZLY_COMMON_ARCHIVE_MARKS_H

#include "common/wal/record.h"

/* A master may override archived records up to here: this host sent them with "async", or `recover` gave them up. */
#define ARCHIVE_MARK_DISCARDABLE "archive.discardable"
/* The archive has another history here. The log shows that only until it is trimmed. */
#define ARCHIVE_MARK_CONFLICT "archive.conflict"
/* `recover` has given up records of this term and earlier ones, whose events the sinks may have delivered. */
#define ARCHIVE_MARK_RECOVERED "sinks.recovered"

struct wal_pos archive_mark_read(const char *path); /* zero if the file is missing or unreadable */
/* Durable. A zero position removes the file. */
enum db_err archive_mark_write(const char *path, struct wal_pos pos, struct errmsg *em) MUST_CHECK;

/* The first LSN after a gap that no backup follows yet; 0: there is none. archive is the result of archive_path(). */
uint64_t archive_gap_read(const char *archive);
enum db_err archive_gap_write(const char *archive, uint64_t first_lsn, struct errmsg *em) MUST_CHECK;
/* Removes that mark if the log after the gap continues a backup at backup_lsn. */
enum db_err archive_gap_cover(const char *archive, uint64_t backup_lsn, struct errmsg *em) MUST_CHECK;

#endif
