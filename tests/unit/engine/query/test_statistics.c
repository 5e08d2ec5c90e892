/* test_statistics.c - when the master gathers statistics, and which ones it takes for its own. */
#include "common/sql/cursor.h"
#include "engine/query/statistics/policy.h"
#include "engine/query/statistics/statistics.h"
#include "tests/unit/unit.h"

#define ACTION(...) statistics_policy_of(&(struct statistics_facts){__VA_ARGS__}).action

UNIT_TEST(statistics_are_gathered_only_where_they_change_no_result)
{
	UNIT_EQ(ACTION(.is_enabled = true), STATISTICS_GATHER);
	UNIT_EQ(ACTION(.is_enabled = false), STATISTICS_KEEP);
	UNIT_EQ(ACTION(.is_enabled = true, .members = STATISTICS_MEMBER_UNKNOWN), STATISTICS_KEEP);
	UNIT_EQ(ACTION(.is_enabled = true, .members = STATISTICS_MEMBER_OLDER), STATISTICS_REMOVE);
	UNIT_EQ(ACTION(.is_enabled = true, .has_faulty_sqlite = true), STATISTICS_REMOVE);
	UNIT_EQ(ACTION(.is_enabled = false, .has_faulty_sqlite = true), STATISTICS_REMOVE);
}

static sqlite3 *open_with_statistics_for_a(enum statistics_run run)
{
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(
	    sql_exec(db,
		     "CREATE TABLE a(n UNIQUE); CREATE TABLE b(n UNIQUE); CREATE TABLE c(n UNIQUE);"
		     "WITH s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s LIMIT 3000) INSERT INTO a SELECT n FROM s;"
		     "INSERT INTO b SELECT n FROM a; INSERT INTO c VALUES (1)"),
	    SQLITE_OK);
	UNIT_EQ(statistics_gather(db, "a", run), SQLITE_OK);
	return db;
}

static bool is_due(sqlite3 *db, const char *table)
{
	bool are_due;

	UNIT_EQ(statistics_are_due(db, table, STATISTICS_AUTOMATIC, &are_due), SQLITE_OK);
	return are_due;
}

UNIT_TEST(a_run_that_is_out_of_time_still_records_every_size)
{
	sqlite3 *db = open_with_statistics_for_a(STATISTICS_AUTOMATIC);

	UNIT_EQ(statistics_cover_tables(db, 0), SQLITE_OK);
	UNIT_EQ(sql_query_int(db, NULL, "SELECT stat FROM sqlite_stat1 WHERE tbl = 'b' AND idx IS NULL"), 3000);
	UNIT_EQ(sql_query_int(db, NULL, "SELECT stat FROM sqlite_stat1 WHERE tbl = 'c' AND idx IS NULL"), 300);
	CU_ASSERT(!is_due(db, "a") && is_due(db, "b") && !is_due(db, "c"));
	sqlite3_close(db);
}

static bool counts_as_automatic(sqlite3 *db, const char *stat)
{
	bool are_found;

	UNIT_EQ(sql_exec(db, "UPDATE sqlite_stat1 SET stat = %Q; UPDATE _grizzly_statistics SET stat = %Q", stat, stat),
		SQLITE_OK);
	UNIT_EQ(statistics_find_automatic(db, false, &are_found), SQLITE_OK);
	return are_found;
}

UNIT_TEST(only_rows_without_a_recorded_run_are_judged_by_their_size)
{
	sqlite3 *db = open_with_statistics_for_a(STATISTICS_REQUESTED);

	CU_ASSERT(!counts_as_automatic(db, "1048576 1"));
	UNIT_EQ(sql_exec(db, "DROP TABLE _grizzly_statistics_runs"), SQLITE_OK);
	CU_ASSERT(!counts_as_automatic(db, "3000 1"));
	CU_ASSERT(counts_as_automatic(db, "5000000 1"));
	UNIT_EQ(sql_exec(db, "UPDATE _grizzly_statistics_state SET is_hidden = 0"), SQLITE_OK);
	CU_ASSERT(!counts_as_automatic(db, "5000000 1"));
	CU_ASSERT(counts_as_automatic(db, "1048576 1"));
	sqlite3_close(db);
}
