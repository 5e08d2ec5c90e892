/*
 * bucket_check.h - checks whether the running cluster's own objects are intact, or a new backup is needed.
 *
 * An idle cluster runs these checks once in each backup interval, so the number of their requests does not grow with
 * the database or with the older log. They never write. One thread calls them, and the errors of bucket.h can occur.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_BUCKET_CHECK_H
#define GRIZZLY_SUPERVISOR_BACKUP_BUCKET_CHECK_H

#include "common/archive/catalog.h"
#include "supervisor/backup/online.h"

struct bucket_check {
	const struct cluster_config *config;
	const struct object_keys *keys;
	struct catalog *catalog; /* already listed */
	const struct online *nodes;
	struct online_source *master;
};

/* Waits until the master has archived lsn. DB_TIMEOUT. DB_UNAVAILABLE: it is gone, or its archiver refuses to write. */
enum db_err bucket_check_await(const struct bucket_check *k, uint64_t lsn, struct errmsg *em) MUST_CHECK;
/* Fails unless the bucket has the master's history; nothing may be written or deleted then. If usable is not NULL,
 * and an intact backup and the log lead to the master's state, *usable becomes that backup. */
enum db_err bucket_check_own(const struct bucket_check *k, struct catalog_backup **usable,
			     struct errmsg *em) MUST_CHECK;

#endif
