/* test_moves.c - the shares of buckets, and the scan and the statements for rows that move. */
#include "common/partition/moved_rows.h"
#include "common/partition/shares.h"
#include "tests/unit/unit.h"

/* Checks the shares, and returns the number of buckets that have moved. */
static unsigned equalize(uint8_t *owners, struct partition_set members)
{
	unsigned count = partition_set_count(members), moved = 0, owned = 0;
	struct partition_set losers = {0}, winners = {0}, changed;
	uint8_t before[PARTITION_BUCKETS];

	memcpy(before, owners, sizeof(before));
	changed = shares_equalize(owners, members);
	for (unsigned bucket = 0; bucket < PARTITION_BUCKETS; bucket++) {
		if (before[bucket] == owners[bucket])
			continue;
		moved++;
		partition_set_add(&losers, before[bucket]);
		partition_set_add(&winners, owners[bucket]);
	}
	for (unsigned p = 0; (p = partition_set_next(members, p)) != 0; owned += shares_count(owners, p))
		UNIT_LE(shares_count(owners, p) - PARTITION_BUCKETS / count, 1);
	UNIT_EQ(owned, PARTITION_BUCKETS);
	UNIT_EQ(partition_set_count(changed), partition_set_count(losers) + partition_set_count(winners));
	return moved;
}

UNIT_TEST(only_the_share_of_a_new_or_removed_partition_moves)
{
	struct partition_set members = {0};
	uint8_t owners[PARTITION_BUCKETS];

	memset(owners, 1, sizeof(owners));
	partition_set_add(&members, 1);
	for (unsigned p = 2; p <= PARTITIONS_MAX; p++) {
		partition_set_add(&members, p);
		UNIT_EQ(equalize(owners, members), PARTITION_BUCKETS / p);
		UNIT_EQ(equalize(owners, members), 0);
	}
	for (unsigned p = 2; p <= PARTITIONS_MAX; p++) {
		unsigned share = shares_count(owners, p);

		partition_set_remove(&members, p);
		UNIT_EQ(equalize(owners, members), share);
	}
}

static struct catalog *open_group(sqlite3 **db)
{
	struct catalog *catalog = NULL;

	UNIT_EQ(sqlite3_open(":memory:", db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(*db,
			     CATALOG_CREATE_SQL
			     "CREATE TABLE a(k, v AS (1), s, n, PRIMARY KEY (k DESC, s COLLATE NOCASE, n DESC));"
			     "CREATE TABLE b(s, k, PRIMARY KEY (k, s DESC)) WITHOUT ROWID;"
			     "CREATE TABLE c(id INTEGER PRIMARY KEY, k, rowid, oid, _rowid_);"
			     "INSERT INTO _grizzly_tables(name, kind, key) VALUES ('a', 'partitioned', 'k'), "
			     "('b', 'partitioned', 'k'), ('c', 'partitioned', 'k');"
			     "CREATE VIEW v(x) AS VALUES (1), (2.5), ('a'), ('B'), (x'');"
			     "INSERT INTO a SELECT * FROM v, v v2, v v3; INSERT INTO b SELECT * FROM v, v v2;"
			     "INSERT INTO c(k) SELECT * FROM v",
			     NULL, NULL, NULL),
		SQLITE_OK);
	UNIT_EQ(catalog_read(*db, &catalog), SQLITE_OK);
	return catalog;
}

UNIT_TEST(a_catalog_of_a_newer_format_is_refused)
{
	struct catalog *catalog;
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, CATALOG_CREATE_SQL "UPDATE _grizzly_group SET format = format + 1", NULL, NULL, NULL),
		SQLITE_OK);
	UNIT_EQ(catalog_read(db, &catalog), SQLITE_FORMAT);
	sqlite3_close(db);
}

static int pause_at_row(void *arg, struct moved_table *table, const struct query_value *row)
{
	(void)arg;
	(void)table;
	(void)row;
	return SQLITE_ROW;
}

static int delete_row(void *arg, struct moved_table *table, const struct query_value *row)
{
	return moved_row_delete(arg, table, row);
}

UNIT_TEST(a_scan_that_pauses_visits_each_row_once)
{
	struct moved_tables m = {.kind = TABLE_PARTITIONED};
	struct catalog *catalog = open_group(&m.db);
	int changes = sqlite3_total_changes(m.db), rows = 0;
	struct buf position = {0};

	m.catalog = catalog;
	while (rows < 1000 && moved_tables_scan(&m, &position, false, pause_at_row, NULL) == SQLITE_ROW)
		rows++;
	UNIT_EQ(rows, 125 + 25 + 5);
	buf_clear(&position);
	UNIT_EQ(moved_tables_scan(&m, &position, true, delete_row, &m), SQLITE_DONE);
	UNIT_EQ(sqlite3_total_changes(m.db) - changes, rows);
	buf_fini(&position);
	moved_tables_fini(&m);
	catalog_unref(catalog);
	sqlite3_close(m.db);
}

UNIT_TEST(a_row_of_another_key_with_the_same_id_stays)
{
	const struct feed_description c = {.name = {QUERY_TEXT, .data = {"C", 1}}, .count = 5};
	struct query_value row[6] = {{0}, {QUERY_INTEGER, .integer = 1}, {QUERY_INTEGER, .integer = 2}};
	struct moved_tables m = {.kind = TABLE_PARTITIONED};
	struct catalog *catalog = open_group(&m.db);
	struct moved_table *table;

	m.catalog = catalog;
	UNIT_EQ(moved_tables_find(&m, &c, &table), SQLITE_OK);
	UNIT_EQ(moved_row_insert(&m, table, row), SQLITE_CONSTRAINT_PRIMARYKEY);
	UNIT_EQ(moved_row_delete(&m, table, row), SQLITE_OK);
	UNIT_EQ(sqlite3_changes(m.db), 0);
	row[2].integer = 1;
	UNIT_EQ(moved_row_insert(&m, table, row), SQLITE_OK);
	moved_tables_fini(&m);
	catalog_unref(catalog);
	sqlite3_close(m.db);
}
