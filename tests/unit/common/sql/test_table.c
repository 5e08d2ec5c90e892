/* test_table.c - the description of a table, and the cursor that reads it. */
#include "common/sql/table.h"

#include "tests/unit/unit.h"

static sqlite3 *open_database(const char *sql)
{
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "%s", sql), SQLITE_OK);
	return db;
}

UNIT_TEST(a_cursor_keeps_its_first_error_and_the_message)
{
	sqlite3 *db = open_database("CREATE TABLE t(a UNIQUE)");
	struct sql_cursor q = sql_open(db, "SELECT ? FROM missing");
	sqlite3_stmt *cached = NULL;

	sql_bind_int(&q, 1);
	CU_ASSERT_FALSE(sql_next(&q));
	UNIT_EQ(sql_query_int(db, &q.rc, "SELECT 1"), 0);
	UNIT_EQ(sql_close(&q), SQLITE_ERROR);
	UNIT_CONTAINS(sqlite3_errmsg(db), "missing");
	for (int i = 0; i < 3; i++) {
		q = sql_open_cached(db, &cached, "INSERT INTO t VALUES (?)");
		sql_bind_int(&q, i / 2);
		UNIT_EQ(sql_run(&q), i == 1 ? SQLITE_CONSTRAINT : SQLITE_OK);
	}
	UNIT_EQ(sqlite3_stmt_status(cached, SQLITE_STMTSTATUS_RUN, 0), 3);
	sqlite3_finalize(cached);
	UNIT_EQ(sqlite3_close(db), SQLITE_OK);
}

UNIT_TEST(the_description_and_the_sql_expression_choose_the_same_free_name)
{
	static const char *const expected[] = {"_rowid_", "rowid", "_rowid_", "oid",
					       "_rowid_", "rowid", "_rowid_", NULL};
	sqlite3 *db = open_database("");
	struct sql_table t;

	for (int taken = 0; taken < 8; taken++) {
		UNIT_EQ(sql_exec(db, "DROP TABLE IF EXISTS t; CREATE TABLE t(a%s%s%s)",
				 (taken & 1) ? ", _ROWID_ AS (1)" : "", (taken & 2) ? ", RowId" : "",
				 (taken & 4) ? ", oid AS (1) STORED" : ""),
			SQLITE_OK);
		UNIT_EQ(sql_table_read(&t, db, "T"), SQLITE_OK);
		UNIT_EQ(sqlite3_stricmp(t.rowid_name, expected[taken]), 0);
		UNIT_EQ(sql_query_int(db, NULL, "SELECT %Q IS " SQL_ROWID_NAME("'t'"), expected[taken]), 1);
		sql_table_fini(&t);
	}
	UNIT_EQ(sqlite3_close(db), SQLITE_OK);
}

UNIT_TEST(a_key_has_its_own_order_and_collations)
{
	sqlite3 *db = open_database("CREATE TABLE t(_rowid_, g AS (1), b, PRIMARY KEY (b COLLATE RTRIM DESC, _rowid_)) "
				    "WITHOUT ROWID");
	struct sql_table t;

	UNIT_EQ(sql_table_read(&t, db, "t"), SQLITE_OK);
	CU_ASSERT(t.is_user_table && !t.has_rowid && sql_table_rowid(&t) == NULL);
	CU_ASSERT_FATAL(t.count == 2 && t.all_count == 3 && t.key.count == 2);
	CU_ASSERT(t.key.columns[0].cid == 2 && t.key.columns[0].is_descending && t.columns[1].position == 1);
	UNIT_STR_EQ(t.key.columns[0].collation, "RTRIM");
	sql_table_fini(&t);
	UNIT_EQ(sqlite3_close(db), SQLITE_OK);
}
