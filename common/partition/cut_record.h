/*
 * cut_record.h - the description of a group's backup: which LSN of which cluster belongs to one cut.
 *
 * It is the response of GET /backup/cut, and is stored as the last file or object of a backup: {"format": 1, "cut": 32
 * hex digits, "time_us", "version", "partitions": [{"partition", "addresses", "cluster", "lsn", "folder"}, …]}.
 * Pure.
 */
#ifndef GRIZZLY_COMMON_PARTITION_CUT_RECORD_H
#define GRIZZLY_COMMON_PARTITION_CUT_RECORD_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/partition/locks.h"

#define CUT_RECORD_BYTES_MAX ((size_t)1 << 20)
#define CUT_ID_TEXT_MAX      33

struct cut_part {
	unsigned number;
	char *addresses; /* as in the catalog; empty if the cluster has never had a second partition */
	uint8_t cluster_id[16];
	uint64_t lsn;
	unsigned folder; /* it archives below PREFIX/partitionFOLDER, which may have been a removed partition's */
};

/* Zero-initialise it. */
struct cut_record {
	struct txn_id id;
	uint64_t time_us; /* every write in the cut is older, by the clock of the node that took it */
	uint64_t version; /* of the catalog */
	unsigned count;
	struct cut_part parts[PARTITIONS_MAX]; /* in ascending order */
};

/* K, if the last component of the URL is partitionK; otherwise 0. */
unsigned cut_folder_of(const char *url);

void cut_id_format(char out[CUT_ID_TEXT_MAX], struct txn_id id);
bool cut_id_parse(struct txn_id *id, const char *text);

void cut_record_put(struct buf *out, const struct cut_record *r);
/* name is for the message. DB_CORRUPT, also for a later format; DB_NOMEM. Call cut_record_fini() in any case. */
enum db_err cut_record_parse(struct cut_record *r, const struct buf *text, const char *name, struct errmsg *em);
void cut_record_fini(struct cut_record *r); /* frees the addresses */

#endif
