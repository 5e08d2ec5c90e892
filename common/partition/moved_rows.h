/*
 * moved_rows.h - scans, inserts and deletes the rows that go from one partition to another.
 *
 * A row is an array of values as in the change feed (event.h): the rowid, then all columns but the generated ones. Its
 * identity is the primary key. A rowid that is not a column is kept only in a copied table, where it is the identity.
 *
 * The connection must be in a transaction, and its authorizer must allow everything. The functions return SQLite's
 * result codes.
 */
#ifndef GRIZZLY_COMMON_PARTITION_MOVED_ROWS_H
#define GRIZZLY_COMMON_PARTITION_MOVED_ROWS_H

#include "common/feed/table.h"
#include "common/partition/catalog.h"

struct moved_table {
	const struct catalog_table *entry;
	struct sql_table t;
	size_t key; /* the partition key's index in a row; 0 in a copied table */

	/* Private. */
	const struct sql_index_column *identity; /* t.key's columns, or `rowid` */
	size_t identity_count;
	struct sql_index_column rowid;
	struct query_value *row;
	sqlite3_stmt *insert, *delete, *find, *exists;
};

/* The tables of one kind. Set the first three members, and zero the rest. */
struct moved_tables {
	sqlite3 *db;
	const struct catalog *catalog;
	enum table_kind kind;
	struct moved_table *tables; /* parallel to the catalog's; each is described when it is first needed */
};

void moved_tables_fini(struct moved_tables *m);

/* Finds the table of a feed's description; *out is NULL if it is of another kind. SQLITE_MISMATCH: its columns differ,
 * or its rows have no identity. */
int moved_tables_find(struct moved_tables *m, const struct feed_description *d, struct moved_table **out);

/* Returns SQLITE_OK for the next row, SQLITE_ROW to pause the scan, or an error. It may delete the row. */
typedef int moved_row_fn(void *arg, struct moved_table *table, const struct query_value *row);

/* Visits the rows after *position, which is empty at first, and advances it. With keys_only, a row has only its
 * identity and its key. Returns SQLITE_ROW after a pause, and SQLITE_DONE at the end of the last table. */
int moved_tables_scan(struct moved_tables *m, struct buf *position, bool keys_only, moved_row_fn *visit, void *arg);

/* Appends a row in the feed's format; with keys_only, NULL stands for the other columns. */
void moved_row_put(struct buf *out, const struct moved_table *table, const struct query_value *row, bool keys_only);

static inline unsigned moved_row_bucket(const struct moved_table *table, const struct query_value *row)
{
	return key_bucket(key_hash(&row[table->key]));
}

/* Replaces the rows that have its identity or one of its UNIQUE values. SQLITE_CONSTRAINT_PRIMARYKEY: a row with
 * another key has its generated id, and is left alone. */
int moved_row_insert(struct moved_tables *m, struct moved_table *table, const struct query_value *row);
int moved_row_delete(struct moved_tables *m, struct moved_table *table, const struct query_value *row);

/* Sets *is_gone if the row is deleted, and its generated id may so belong to another key by now. */
int moved_row_has_lost_id(struct moved_tables *m, struct moved_table *table, const struct query_value *row,
			  bool *is_gone);

#endif
