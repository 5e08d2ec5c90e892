/* test_sqlite_check.c - the findings that a check excuses do not hide others. */
#include <string.h>

#include "common/sql/cursor.h"
#include "supervisor/backup/sqlite_check.h"
#include "tests/unit/unit.h"

/* Changes what an index should hold, but not its entries. */
static void redefine(sqlite3 *db, const char *index, const char *key)
{
	UNIT_EQ(sql_exec(db,
			 "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = 'CREATE INDEX %s ON t(%s)' "
			 "WHERE name = %Q; PRAGMA writable_schema = RESET",
			 index, key, index),
		SQLITE_OK);
}

UNIT_TEST(damage_is_found_behind_a_stale_index)
{
	struct errmsg em = {0};
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sql_exec(db, "CREATE TABLE t(a, b); CREATE INDEX i ON t(a + 1); CREATE INDEX i2 ON t(a); "
			     "WITH n(v) AS (SELECT 1 UNION SELECT v + 1 FROM n LIMIT 300) "
			     "INSERT INTO t SELECT v, min(v, 299) FROM n"),
		SQLITE_OK);
	redefine(db, "i", "a + 2");
	UNIT_EQ(sqlite_check(db, true, &em), DB_OK);
	redefine(db, "i2", "b");
	UNIT_EQ(sqlite_check(db, true, &em), DB_CORRUPT);
	UNIT_EQ(strstr(em.text, "row 300 missing from index i2") != NULL, true);
	sqlite3_close(db);
}
