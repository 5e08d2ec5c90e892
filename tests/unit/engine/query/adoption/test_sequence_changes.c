/* test_sequence_changes.c - compares the merged sqlite_sequence with that of plain SQLite, which runs the SQL last. */
#include "engine/query/adoption/sequence_changes.h"

#include "common/sql/cursor.h"
#include "tests/unit/unit.h"

#define KEY "(id INTEGER PRIMARY KEY AUTOINCREMENT);"
#define TABLES                                                                                                         \
	"CREATE TABLE mine" KEY "CREATE TABLE my_empty" KEY "CREATE TABLE other" KEY "CREATE TABLE other_empty" KEY    \
	"INSERT INTO other VALUES (7); INSERT INTO mine VALUES (50); DELETE FROM mine;"
#define ROWS "SELECT group_concat(format('%d %s %s', rowid, quote(name), quote(seq))) FROM sqlite_sequence"

static const char *const setups[] = {
    "",
    "DELETE FROM sqlite_sequence",
    "INSERT INTO sqlite_sequence VALUES ('mine', 900), ('MINE', 1), (NULL, NULL), (x'', 1.5), ('', x'00'), (3, 'x')",
    "INSERT INTO sqlite_sequence VALUES ('fresh', 70), (CAST('my_empty' AS BLOB), 4)",
    "UPDATE sqlite_sequence SET seq = seq || ' as text', rowid = -rowid",
    "UPDATE sqlite_sequence SET seq = NULL",
    NULL,
};

static const char *const runs[] = {
    "INSERT INTO mine VALUES (NULL), (NULL)",
    "INSERT INTO mine VALUES (20)",
    "INSERT INTO my_empty VALUES (NULL); INSERT INTO mine VALUES (NULL)",
    "INSERT INTO my_empty SELECT 1 WHERE 0",
    "DROP TABLE mine",
    "DROP TABLE my_empty",
    "ALTER TABLE mine RENAME TO fresh",
    "ALTER TABLE my_empty RENAME TO fresh",
    "DROP TABLE mine; CREATE TABLE mine" KEY "INSERT INTO mine VALUES (50)",
    "CREATE TABLE fresh" KEY "INSERT INTO fresh VALUES (NULL); DROP TABLE mine; ALTER TABLE fresh RENAME TO mine",
    NULL,
};

static const char *const concurrent_writes[] = {
    "INSERT INTO other VALUES (NULL)",
    "INSERT INTO other_empty VALUES (NULL)",
    "INSERT INTO my_empty SELECT 1 WHERE 0",
    "UPDATE sqlite_sequence SET seq = 1000",
    "UPDATE sqlite_sequence SET seq = 3 WHERE name = 'mine'",
    "UPDATE sqlite_sequence SET name = 'my_empty' WHERE name = 'other'",
    "DELETE FROM sqlite_sequence WHERE name = 'mine'",
    "INSERT INTO sqlite_sequence VALUES ('fresh', 80)",
    "INSERT INTO sqlite_sequence VALUES ('mine', 80)",
    "INSERT INTO sqlite_sequence(rowid, name, seq) VALUES (-9, 'mine', 80)",
    NULL,
};

static sqlite3 *open_with(const char *setup, const char *sql)
{
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "%s %s; %s", TABLES, setup, sql), SQLITE_OK);
	return db;
}

static void note_insert(void *arg, int op, const char *schema, const char *table, sqlite3_int64 rowid)
{
	(void)schema;
	(void)rowid;
	if (op == SQLITE_INSERT)
		private_rowids_add(arg, NULL, rowid_counters_hash(table));
}

static void compare(sqlite3 *merged, const char *setup, const char *run, const char *concurrent)
{
	sqlite3 *plain = open_with(setup, concurrent);
	int rc = sql_exec(plain, "%s", run);
	char *expected = sql_query_text(plain, &rc, "SELECT %Q || ifnull((%s), '')", run, ROWS);
	char *found = sql_query_text(merged, &rc, "SELECT %Q || ifnull((%s), '')", run, ROWS);

	CU_ASSERT_EQUAL_FATAL(rc, SQLITE_OK);
	UNIT_STR_EQ(found, expected);
	sqlite3_free(found);
	sqlite3_free(expected);
	sqlite3_close(plain);
}

/* Returns false after a refusal. */
static bool merge(const char *setup, const char *run, const char *concurrent)
{
	sqlite3 *reader = open_with(setup, ""), *trial = open_with(setup, ""), *writer = open_with(setup, concurrent);
	struct private_rowids inserts = {0};
	struct sequence_changes changes;
	bool is_valid;

	sqlite3_update_hook(trial, note_insert, &inserts);
	UNIT_EQ(sql_exec(trial, "BEGIN; %s", run), SQLITE_OK);
	UNIT_EQ(sequence_changes_find(&changes, trial, reader), SQLITE_OK);
	UNIT_EQ(changes.root, 3);
	UNIT_EQ(sequence_changes_check(&changes, &inserts, writer, &is_valid), SQLITE_OK);
	if (is_valid) {
		UNIT_EQ(sequence_changes_apply(&changes, writer), SQLITE_OK);
		compare(writer, setup, run, concurrent);
	}
	sequence_changes_fini(&changes);
	private_rowids_clear(&inserts);
	sqlite3_close(reader);
	sqlite3_close(trial);
	sqlite3_close(writer);
	return is_valid;
}

UNIT_TEST(every_accepted_merge_equals_plain_sqlite)
{
	for (const char *const *setup = setups; *setup != NULL; setup++) {
		for (const char *const *run = runs; *run != NULL; run++) {
			CU_ASSERT(merge(*setup, *run, ""));
			for (const char *const *write = concurrent_writes; *write != NULL; write++)
				merge(*setup, *run, *write);
		}
	}
}

UNIT_TEST(inserts_into_other_tables_are_accepted)
{
	for (const char *const *run = runs; *run != NULL; run++)
		CU_ASSERT(merge("", *run, "INSERT INTO other VALUES (NULL)"));
	for (const char *const *setup = setups; *setup != NULL; setup++)
		CU_ASSERT(merge(*setup, "INSERT INTO my_empty VALUES (NULL)", "INSERT INTO other_empty VALUES (NULL)"));
}

UNIT_TEST(a_key_that_was_rolled_back_has_relied_on_its_counter)
{
	CU_ASSERT_FALSE(merge("", "SAVEPOINT s; INSERT INTO mine VALUES (NULL) RETURNING id; ROLLBACK TO s",
			      "UPDATE sqlite_sequence SET seq = 1000"));
}
