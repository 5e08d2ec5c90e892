/*
 * succession.h - decides whether a new cluster may archive beside the clusters that its archive holds already.
 *
 * From its first write on, it is the one that a restore chooses. So it must belong to their owner, they must have
 * ended, and it must not lack their last writes by mistake.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_SUCCESSION_H
#define GRIZZLY_SUPERVISOR_BACKUP_SUCCESSION_H

#include "supervisor/backup/bucket_source.h"

/* archive is archive.url, and has been read. Fills *record for the new cluster. origin->lsn is 0 if its data is not
 * from a bucket. DB_INVALID: it is refused. DB_DIVERGED: likewise, but the origin itself has the later writes. */
enum db_err succession_check(const struct bucket_source *archive, const struct catalog_origin *origin,
			     struct cluster_record *record, struct errmsg *em) MUST_CHECK;
/* The part of that check which needs no data, so that a refusal need not wait for a download. */
enum db_err succession_check_owner(const struct bucket_source *archive, struct errmsg *em) MUST_CHECK;
/* The check for archive.dir, where only the origin's own files can be compared. */
enum db_err succession_check_dir(const char *dir, const struct catalog_origin *origin, struct errmsg *em) MUST_CHECK;

#endif
