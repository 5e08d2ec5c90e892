/*
 * partition_file.h - reads and rewrites the catalog (common/partition/catalog.h) in a database file outside of a node.
 *
 * fd is an open SQLite file that is not in WAL mode. It need not have a name.
 */
#ifndef GRIZZLY_SUPERVISOR_BACKUP_PARTITION_FILE_H
#define GRIZZLY_SUPERVISOR_BACKUP_PARTITION_FILE_H

#include "common/archive/replay.h"
#include "common/partition/cut_record.h"
#include "common/partition/marks.h"

/* All zero for a database without a catalog. */
struct partition_file {
	unsigned self;
	uint64_t version;
	bool has_others;     /* the catalog has another partition, so the file lacks rows */
	bool has_addresses;  /* the catalog has the address and the id of a cluster */
	bool is_alone;       /* it was restored without the others, and has not rejoined */
	uint64_t generation; /* 0: release 0.3.0 has written it, so it has no marks */
	struct partition_set members;
	uint8_t ids[PARTITIONS_MAX + 1][16];
	struct mark marks[PARTITIONS_MAX + 1];
};

enum db_err partition_file_read(struct partition_file *out, int fd, struct errmsg *em);
/* Undoes records while the mark for a partition is beyond end; it may stop earlier. *time_us is that of the last one. */
enum db_err partition_file_undo(struct replay_state *s, unsigned partition, struct mark end, uint64_t *time_us,
				struct errmsg *em);
/* Prints a warning that ends with advice, if the database is only one of several partitions. */
void partition_file_warn(int fd, const char *advice);
/* Stores the addresses and the cluster ids of layout. The partitions that it lacks can no longer be reached. */
enum db_err partition_file_rewrite(int fd, const struct cut_record *layout, struct errmsg *em);

#endif
