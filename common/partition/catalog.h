/*
 * catalog.h - which partitions a group has, which buckets each owns, and how each table is spread.
 *
 * Every partition stores the catalog in tables. Except for addresses, it changes only in a transaction that locks all
 * partitions and raises its version, as any DDL does. A database without these tables is a plain cluster. A struct
 * catalog is an immutable, reference-counted copy of the rows, so any thread may use it. partition/README.md
 * defines the terms.
 */
#ifndef GRIZZLY_COMMON_PARTITION_CATALOG_H
#define GRIZZLY_COMMON_PARTITION_CATALOG_H

#include <stdatomic.h>

#include "common/partition/claim.h"
#include "common/partition/key.h"
#include "common/partition/locks.h"

/* _grizzly_layout is part of the catalog, and has at most one row. The other two are local to a partition: the progress
 * of the rows that it sends (partition/rebalance/move.c), and its last `intake` step (partition/participant/intake.c).
 */
#define CATALOG_MOVES_SQL                                                                                              \
	"CREATE TABLE _grizzly_layout(targets, leaving, last_number);"                                                 \
	"CREATE TABLE _grizzly_progress(epoch, event, receipt, position, scanned);"                                    \
	"CREATE TABLE _grizzly_intake(epoch, term, seq, filled);"

/* The newest _grizzly_group.format that catalog_read() accepts; it returns SQLITE_FORMAT for a later one. */
#define CATALOG_FORMAT 1

/* The tables that a catalog of release 0.3.0 lacks. A master adds them; the SQL is idempotent. */
#define CATALOG_ADDITIONS_SQL MARKS_TABLES_SQL FORMER_TABLES_SQL RECEIPT_COPIES_SQL

/* owners has the number of a partition for each bucket. addresses is "host:port,host:port…". kind is 'partitioned' or
 * 'copied'; ordinary tables have no row. _grizzly_indexes has the CREATE INDEX that this partition has yet to run. */
#define CATALOG_TABLES_SQL                                                                                             \
	"CREATE TABLE _grizzly_group(version INTEGER NOT NULL, self INTEGER NOT NULL, clock INTEGER NOT NULL, "        \
	"owners BLOB NOT NULL, ids INTEGER NOT NULL DEFAULT 0, revision INTEGER NOT NULL DEFAULT 0, restored, "        \
	"format INTEGER NOT NULL DEFAULT 1);"                                                                          \
	"CREATE TABLE _grizzly_partitions(number INTEGER PRIMARY KEY, addresses TEXT NOT NULL, "                       \
	"cluster_id BLOB NOT NULL, moving INTEGER NOT NULL DEFAULT 0);"                                                \
	"CREATE TABLE _grizzly_tables(name TEXT PRIMARY KEY COLLATE NOCASE, kind TEXT NOT NULL, key TEXT) "            \
	"WITHOUT ROWID; CREATE TABLE _grizzly_indexes(sql TEXT NOT NULL);" LOCKS_TABLES_SQL CATALOG_MOVES_SQL

/* The catalog of a group of one partition, whose address and cluster id are not known yet. */
#define CATALOG_CREATE_SQL                                                                                             \
	CATALOG_TABLES_SQL                                                                                             \
	"INSERT INTO _grizzly_group(version, self, clock, owners) "                                                    \
	"VALUES (1, 1, 0, CAST(replace(hex(zeroblob(2048)), '0', char(1)) AS BLOB));"                                  \
	"INSERT INTO _grizzly_partitions(number, addresses, cluster_id) VALUES (1, '', "                               \
	"zeroblob(16));" CATALOG_ADDITIONS_SQL

/* A router sends this text after an import of ids. A partition then also raises its revision, by which open
 * transactions tell an import from DDL. */
#define CATALOG_IMPORT_SQL "UPDATE _grizzly_group SET version = version + 1"

/* The stored values of is_refilled in FORMER_TABLES. */
enum former_state {
	FORMER_VACANT = 0,
	FORMER_REFILLED = 1,  /* a RENAME or an INSERT … SELECT has made a successor */
	FORMER_CAME_BACK = 2, /* the successor got its kind only after the old table was gone */
};

/* The names that tables of the catalog have had. */
#define FORMER_TABLES "_grizzly_former_tables"
#define FORMER_TABLES_SQL                                                                                              \
	"CREATE TABLE IF NOT EXISTS " FORMER_TABLES "(name TEXT PRIMARY KEY COLLATE NOCASE, is_refilled) WITHOUT "     \
	"ROWID;"

/* For each such name, the tables that looked like copies when it was given up. key is the copy's column for the
 * partition key, or NULL for a reference table. The table appears with its first row. */
#define FORMER_COPIES "_grizzly_former_copies"
#define FORMER_COPIES_SQL                                                                                              \
	"CREATE TABLE IF NOT EXISTS " FORMER_COPIES "(name TEXT COLLATE NOCASE, copy TEXT COLLATE NOCASE, key TEXT, "  \
	"PRIMARY KEY (name, copy)) WITHOUT ROWID"

/* Copies of other partitions' idempotency records (partition/transaction/record_copies.h), with their time. */
#define RECEIPT_COPIES "_grizzly_receipt_copies"
#define RECEIPT_COPIES_SQL                                                                                             \
	"CREATE TABLE IF NOT EXISTS " RECEIPT_COPIES "(seq INTEGER PRIMARY KEY, source, source_seq, time_ms, "         \
	"request_id TEXT, lsn, fingerprint, answer, UNIQUE (source, source_seq), UNIQUE (request_id, source));"

#define CATALOG_CLUSTER_ID_SIZE 16

enum table_kind { TABLE_ORDINARY, TABLE_PARTITIONED, TABLE_COPIED };

struct catalog_table {
	char *name;
	enum table_kind kind;
	/* The rest is set for a partitioned table. */
	char *key;                  /* the column's name */
	int key_cid;                /* its index among all columns, including generated ones */
	enum sql_affinity affinity; /* of the key: INTEGER, TEXT or BLOB */
	char *id;                   /* the INTEGER PRIMARY KEY column, whose values the group generates; NULL: none */
	int id_cid;                 /* -1: none. It may equal key_cid; otherwise a client may not choose the value */
};

struct catalog_partition {
	char *addresses; /* NULL: there is no partition of this number. Empty in a group that never had a second one */
	uint8_t cluster_id[CATALOG_CLUSTER_ID_SIZE];
	bool is_moving; /* it may have rows of buckets that it does not own */
};

struct catalog {
	atomic_uint references;
	uint64_t version;
	uint64_t revision; /* this partition's count of changes outside a transaction, such as new addresses */
	uint64_t generation, first_generation; /* marks.h; 0: it lacks CATALOG_ADDITIONS_SQL */
	unsigned witness;                      /* marks.h; 0: this partition is not known to be outdated */
	unsigned self;
	struct partition_set members;
	struct catalog_partition partitions[PARTITIONS_MAX + 1]; /* by number */
	struct catalog_table *tables;                            /* sorted by name, ignoring case */
	size_t table_count, table_capacity;
	uint8_t owners[PARTITION_BUCKETS];
	uint8_t targets[PARTITION_BUCKETS]; /* the owners after the move; without one, the same */
	unsigned leaving;                   /* the partition that is removed after the move; 0: none */
	unsigned last_number;               /* the highest that a partition has ever had; numbers are not reused */
};

/* Reads the catalog that db sees; *out is NULL for a plain cluster. db must be in a transaction, and its authorizer
 * must allow PRAGMAs. Returns an SQLite result code, SQLITE_CORRUPT for rows that contradict each other. */
int catalog_read(sqlite3 *db, struct catalog **out);

/* Whether the statement creates a table, drops an index, or indexes, alters or drops an ordinary table. Such DDL reads
 * no rows of the catalog's tables, and leaves their entries as they are. After an error the answer is no. */
bool catalog_is_ordinary_ddl(const struct catalog *c, const char *sql, const char *end);

struct catalog *catalog_ref(const struct catalog *c);
void catalog_unref(struct catalog *c); /* NULL is fine */

/* NULL for an ordinary table, and for any other name. */
const struct catalog_table *catalog_find_table(const struct catalog *c, const char *name);

static inline unsigned catalog_owner(const struct catalog *c, uint64_t hash)
{
	return c->owners[key_bucket(hash)];
}

/* Whether other clusters have some of the rows. c may be NULL. */
static inline bool catalog_has_others(const struct catalog *c)
{
	return c != NULL && partition_set_count(c->members) > partition_set_has(c->members, c->self);
}

/* Whether an ADD PARTITION of this cluster has begun, and has not finished. */
static inline bool catalog_is_joining(const struct catalog *c)
{
	return c->self > c->last_number;
}

/* FORBIDDEN if this cluster is joining, or has been removed: its tables are not kept up to date. */
enum query_code catalog_check_member(const struct catalog *c, struct query_error *error);
bool catalog_is_moving(const struct catalog *c); /* in any partition */

struct partition_set catalog_owners(const struct catalog *c); /* those that have buckets, or are about to get some */

/* The partitions that a claim concerns. */
struct partition_set catalog_partitions_of(const struct catalog *c, const struct partition_claim *claim);

/* Adds the part of `whole` that concerns one partition to *part. False: memory is short. */
bool catalog_add_part(const struct catalog *c, const struct partition_claim *whole, unsigned partition,
		      struct partition_claim *part);

#endif
