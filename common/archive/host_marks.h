/*
 * host_marks.h - tells whether an archive directory has the files of all hosts.
 *
 * A master writes to archive.dir on its own host, so without a shared file system each host has only its own terms.
 * Each node therefore stores the voters that it knows in "<node>.members" there. A directory that is shared, or was
 * merged from all hosts, has such a mark of every voter. The mark of a cluster on one host lists no voters. Such a
 * cluster writes none until its members change, and 0.8.0 wrote none.
 */
#ifndef GRIZZLY_COMMON_ARCHIVE_HOST_MARKS_H
#define GRIZZLY_COMMON_ARCHIVE_HOST_MARKS_H

#include "common/config/members.h"

/* archive is the result of archive_path(), and node is an id such as "node1". */
bool host_mark_exists(const char *archive, const char *node);
enum db_err host_mark_write(const char *archive, const char *node, const struct members *members,
			    struct errmsg *em) MUST_CHECK;
/* DB_GAP: a voter of the newest mark has no mark of its own. */
enum db_err host_marks_check(const char *archive, struct errmsg *em) MUST_CHECK;

#endif
