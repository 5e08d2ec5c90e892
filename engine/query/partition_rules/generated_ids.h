/*
 * generated_ids.h - the values of an INTEGER PRIMARY KEY that a partition generates: a count × 128 + its own number.
 *
 * The writer of the partition that will store a row generates its id, so any log that has the row also has the id's
 * reservation. The count is in memory, where no rollback resets it. Before a batch commits, _grizzly_group.ids is
 * raised beyond it, by 1024 at a time. A new writer continues from there. Use these functions on the connection's
 * thread. A stock of ids in the router would save a request, but the ids of one key would then no longer ascend.
 *
 * grizzly_id(table[, above]) returns a new id, which is larger than `above` if that is below GENERATED_IDS_JUMP_MAX.
 * With NULL for the table it only makes later ids larger; that needs a lock of the whole partition, or a dump's PRAGMA
 * ignore_check_constraints. With a third argument it fails with FORBIDDEN and that message.
 * grizzly_id_taken() fails with QUERY_REASON_STALE_CATALOG, so that the router generates other ids.
 */
#ifndef GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GENERATED_IDS_H
#define GRIZZLY_ENGINE_QUERY_PARTITION_RULES_GENERATED_IDS_H

#include "common/partition/catalog.h"

#define GENERATED_ID_FUNCTION       "grizzly_id"
#define GENERATED_ID_TAKEN_FUNCTION "grizzly_id_taken"

/* The count never jumps past larger ids that clients have chosen, so that one such id cannot exhaust it. */
#define GENERATED_IDS_JUMP_MAX 4503599627370496 /* 2^52 */
#define GENERATED_IDS_RESERVE  1024             /* counts that are stored ahead */
#define GENERATED_IDS_FINDS    32

struct query_conn;

/* Zero-initialise it. */
struct generated_ids {
	unsigned self;      /* the partition's number when the stored count was read; 0: it was not */
	uint64_t version;   /* the catalog's version plus its revision at that time */
	int64_t next;       /* the next count */
	bool is_unstored;   /* the count has risen since the last commit */
	uint64_t last_key;  /* if is_unstored: the hash of the last id that is a key. No claim could name it */
	uint64_t key_count; /* of such ids, since the connection was opened */
	sqlite3_stmt *finds[GENERATED_IDS_FINDS]; /* by the table's position in the catalog */
	sqlite3_stmt *store;
};

/* These functions return an SQLite result code. */
int generated_ids_install(struct query_conn *c);
/* Call it before a batch commits, if c->ids.is_unstored. */
int generated_ids_store(struct query_conn *c);
/* Raises the count beyond the ids that are older than their table's partitioning. Call it after DDL. */
int generated_ids_pass_old(struct query_conn *c, const struct catalog *catalog);

void generated_ids_fini(struct generated_ids *ids);

/* The partition that generates ids which are keys. That is the preferred one (0: this one), if it owns enough buckets.
 * A request with an id gets the same partition at every endpoint, so that a repeat finds its receipt. */
unsigned generated_id_partition(const struct catalog *catalog, const char *request_id, unsigned preferred);

#endif
