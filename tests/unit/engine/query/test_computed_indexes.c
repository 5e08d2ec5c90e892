/* test_computed_indexes.c - the list of computed indexes follows the schema, and examines only what has changed. */
#include "common/sql/cursor.h"
#include "engine/query/stale_indexes/computed_indexes.h"
#include "tests/unit/unit.h"

static int count_index_pragmas(void *count, int action, const char *name, const char *argument, const char *schema,
			       const char *trigger)
{
	(void)argument, (void)schema, (void)trigger;
	*(unsigned *)count += action == SQLITE_PRAGMA && strcmp(name, "index_info") == 0;
	return SQLITE_OK;
}

/* Returns how many indexes were examined. */
static unsigned read_after(struct computed_indexes *list, sqlite3 *db, const char *ddl)
{
	unsigned count = 0;

	UNIT_EQ(sql_exec(db, "%s", ddl), SQLITE_OK);
	UNIT_EQ(sqlite3_set_authorizer(db, count_index_pragmas, &count), SQLITE_OK);
	UNIT_EQ(computed_indexes_read(list, db), SQLITE_OK);
	UNIT_EQ(sqlite3_set_authorizer(db, NULL, NULL), SQLITE_OK);
	return count;
}

UNIT_TEST(only_new_indexes_and_those_of_changed_tables_are_examined)
{
	struct computed_indexes list = {0};
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(read_after(&list, db, "CREATE TABLE a(x UNIQUE); CREATE TABLE b(x); CREATE INDEX i ON b(x)"), 2);
	UNIT_EQ(read_after(&list, db, "CREATE TABLE c(x)"), 0);
	UNIT_EQ(read_after(&list, db, "ALTER TABLE a ADD y"), 1);
	UNIT_EQ(read_after(&list, db, "CREATE INDEX j ON b(x DESC)"), 1);
	UNIT_EQ(list.count, 0);
	computed_indexes_fini(&list);
	sqlite3_close(db);
}

UNIT_TEST(an_index_with_the_same_text_becomes_computed_with_its_table)
{
	struct computed_indexes list = {0};
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	read_after(&list, db, "CREATE TABLE T(a, b UNIQUE); CREATE INDEX i ON t(b)");
	UNIT_EQ(list.count, 0);
	read_after(&list, db, "DROP TABLE t; CREATE TABLE T(a, b AS (a + 1) UNIQUE); CREATE INDEX i ON t(b)");
	UNIT_EQ(list.count, 2);
	read_after(&list, db, "CREATE INDEX j ON t(b, a); CREATE INDEX k ON t(a)");
	UNIT_EQ(list.count, 3);
	read_after(&list, db, "DROP INDEX k; CREATE INDEX k ON t(-a)");
	UNIT_EQ(list.count, 4);
	computed_indexes_fini(&list);
	sqlite3_close(db);
}
