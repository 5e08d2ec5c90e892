/* test_optimizations.c - which optimizations of SQLite are off. test_planner_faults.py checks the results. */
#include "common/sql/cursor.h"
#include "common/sql/optimizations.h"
#include "tests/unit/unit.h"

UNIT_TEST(each_bit_has_an_effect_in_this_library)
{
	CU_ASSERT(optimizations_can_be_turned_off());
}

UNIT_TEST(a_new_connection_sorts_downwards_beside_an_unused_join)
{
	sqlite3 *db;

	UNIT_EQ(optimizations_install(), SQLITE_OK);
	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "CREATE TABLE o(id INTEGER PRIMARY KEY); CREATE TABLE i(o INT); CREATE INDEX io ON i(o);"
			     "INSERT INTO o VALUES (1); INSERT INTO i VALUES (1), (1)"),
		SQLITE_OK);
	UNIT_EQ(sql_query_int(db, NULL,
			      "SELECT i.rowid FROM o LEFT JOIN o u ON u.id = o.id LEFT JOIN i ON i.o = o.id "
			      "WHERE o.id = 1 ORDER BY 1 DESC"),
		2);
	sqlite3_close(db);
	sqlite3_reset_auto_extension();
}

UNIT_TEST(an_offset_counts_each_row_once_beside_exists)
{
	sqlite3 *db;

	UNIT_EQ(optimizations_install(), SQLITE_OK);
	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "CREATE TABLE o(id INTEGER PRIMARY KEY); CREATE TABLE i(o INT); CREATE INDEX io ON i(o);"
			     "INSERT INTO o VALUES (1), (2); INSERT INTO i VALUES (1), (1), (2)"),
		SQLITE_OK);
	UNIT_EQ(sql_query_int(db, NULL,
			      "SELECT id FROM o WHERE EXISTS (SELECT 1 FROM i WHERE i.o = o.id) "
			      "ORDER BY id LIMIT 1 OFFSET 1"),
		2);
	sqlite3_close(db);
	sqlite3_reset_auto_extension();
}
