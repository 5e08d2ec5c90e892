/*
 * group_backup.h - backs up all partitions of a group at one cut (group_store.h).
 *
 * Call these functions in the data directory of a running partition. A cluster without partitions counts as a group of
 * one.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_GROUP_BACKUP_H
#define GRIZZLY_SUPERVISOR_BACKUP_GROUP_BACKUP_H

#include "common/config/config.h"
#include "supervisor/backup/group_store.h"

struct group_target {
	const char *root; /* the absolute path of a directory, or an s3:// URL */
	bool is_bucket, force;
	const char *settings; /* as for config_load_for_command() */
	/* Is called now and then while the partitions send their files. It counts only complete uploads to a bucket. */
	void (*progress)(void *arg, uint64_t done, uint64_t total, bool last);
	void *arg;
};

/* Copies each partition's snapshot, and prints the result. */
enum db_err group_backup(const struct group_target *to, struct errmsg *em);

/* Records a cut in archive.url once the partitions' archives have reached it, and prints it. It does nothing unless
 * this cluster is the first partition of a group that has been written to since the last record. */
enum db_err group_record_cut(const struct cluster_config *config, struct errmsg *em);

#endif
