/*
 * group_replay.h - downloads the database of a cluster, or those of all partitions of its group at one cut.
 *
 * Each partition is replayed to the goal. Records are then undone until no partition has a mark
 * (common/partition/marks.h) beyond another's LSN. That gives the newest cut up to the goal, which depends only on the
 * archives. Partition 1 decides every change of the members, so its catalog names them. If a partition has no marks,
 * or the bucket has only backups, the last recorded cut is used (group_store.h).
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_GROUP_REPLAY_H
#define GRIZZLY_SUPERVISOR_BACKUP_GROUP_REPLAY_H

#include "supervisor/backup/bucket_source.h"
#include "supervisor/backup/partition_file.h"
#include "supervisor/backup/sqlite_check.h"

struct replayed {
	struct replay_state state;
	struct replay_state goal; /* the state before any record was undone */
	struct catalog_origin origin;
	struct partition_file file;
	struct sqlite_file sqlite; /* open if from->strict */
	uint64_t undone_us;        /* if its archive is short: the longest span of records undone elsewhere */
	unsigned folder;           /* as in struct cut_part */
	uint64_t from_lsn;         /* as in struct catalog */
	bool has_log;              /* likewise */
};

/* The caller sets the first part, and zeroes the rest. */
struct group_replay {
	struct bucket_source *from; /* open */
	struct replay_goal goal;
	const char *scratch_dir;
	bool is_single;  /* the other partitions are not wanted */
	bool is_by_host; /* another host may have restored and started partition 1 already */

	struct replayed *parts[PARTITIONS_MAX + 1]; /* by number; a single database is parts[1] */
	struct partition_set short_archives;        /* they lack records that another partition knows of */
	bool has_successor; /* with is_by_host: the cut is valid only if it gives partition 1 the following id */
	uint8_t successor[16];
};

/* Describes the result in *cut, which has no addresses. The errors are those of bucket_source_restore(). */
enum db_err group_replay_run(struct group_replay *g, struct cut_record *cut, struct errmsg *em);
void group_replay_fini(struct group_replay *g);

#endif
