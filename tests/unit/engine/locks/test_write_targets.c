/* test_write_targets.c - a restricted write must change only its keys' rows, in linear time. */
#include "engine/locks/write_targets.h"

#include "tests/unit/unit.h"

#define ROWS 1000
#define FILL_SQL                                                                                                       \
	"CREATE TABLE t(a, b, n, PRIMARY KEY (a, b)); "                                                                \
	"WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 1000) INSERT INTO t SELECT i, i, 0 "     \
	"FROM s"

UNIT_TEST(a_row_is_not_compared_with_each_key_of_two_columns)
{
	const char sql[] = "UPDATE t SET n = 1 WHERE n = 0";
	struct buf picks = {0}, restricted = {0};
	sqlite3_stmt *stmt;
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, FILL_SQL, NULL, NULL, NULL), SQLITE_OK);
	buf_puts(&picks, "(t.a, t.b) IN (SELECT * FROM (VALUES (1, 1)");
	for (int i = 3; i < ROWS; i += 2)
		buf_printf(&picks, ", (%d, %d)", i, i);
	buf_puts(&picks, "))");
	write_targets_put_restricted(&restricted, &(struct query_statement){.sql = sql, .sql_len = strlen(sql)}, &picks,
				     true);
	UNIT_EQ(sqlite3_prepare_v2(db, (const char *)restricted.data, -1, &stmt, NULL), SQLITE_OK);
	UNIT_EQ(sqlite3_step(stmt), SQLITE_DONE);
	UNIT_EQ(sqlite3_changes(db), ROWS / 2);
	CU_ASSERT(sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_VM_STEP, 0) < 50 * ROWS);
	sqlite3_finalize(stmt);
	sqlite3_close(db);
	buf_fini(&picks);
	buf_fini(&restricted);
}
