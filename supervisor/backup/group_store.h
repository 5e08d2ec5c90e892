/*
 * group_store.h - the layout of the backups of a group of partitions.
 *
 *   DIR/partitionK.db             each partition's backup (common/archive/backup_file.h)
 *   DIR/group.json                the record of their cut, written last
 *   PREFIX, PREFIX/partitionK     the archives of partition 1 and of the others (common/archive/catalog.h)
 *   PREFIX/CLUSTER/cuts/TIME.json the record of a cut that these archives contain, below partition 1's cluster id
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_GROUP_STORE_H
#define GRIZZLY_SUPERVISOR_BACKUP_GROUP_STORE_H

#include <limits.h>

#include "common/bucket/bucket.h"
#include "common/partition/cut_record.h"

#define GROUP_RECORD_NAME "group.json"

/* Writes the path of a partition's file in the directory root, or the URL of its archive below the URL root. */
void group_store_place(char out[PATH_MAX], const char *root, const struct cut_part *part);

/* Stores r, and deletes the earlier records that are older than keep_ms, unless that is 0. */
enum db_err group_store_put(struct bucket *b, const struct cut_record *r, uint64_t keep_ms, struct errmsg *em);
/* Reads a cluster's last record that is not later than time_us. r->count stays 0 if there is none. */
enum db_err group_store_get(struct bucket *b, const uint8_t cluster_id[16], uint64_t time_us, struct cut_record *r,
			    struct errmsg *em);

#endif
