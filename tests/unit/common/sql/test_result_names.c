/* test_result_names.c - SQLite gives the columns the same names after a subquery has been rewritten. */
#include <sqlite3.h>

#include "common/sql/lock_clause.h"
#include "common/sql/result_names.h"
#include "tests/unit/unit.h"

#define SUBQUERY "(SELECT \"a\" FROM t LIMIT 1 FOR UPDATE)"

static void put_names(struct buf *out, sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;

	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) != SQLITE_OK)
		buf_printf(out, "%s: %s", sql, sqlite3_errmsg(db));
	for (int i = 0; i < sqlite3_column_count(stmt); i++)
		buf_printf(out, "%s|", sqlite3_column_name(stmt, i));
	buf_put_u8(out, '\0');
	sqlite3_finalize(stmt);
}

static void expect_same_names(sqlite3 *db, const char *before, const char *after)
{
	struct buf given = {0}, plain = {0}, named = {0}, wanted = {0}, got = {0};

	buf_printf(&given, "%s" SUBQUERY "%s", before, after);
	sql_put_without_locks(&plain, (char *)given.data, (char *)given.data + given.len);
	sql_put_with_result_names(&named, (struct sql_lexer){(char *)given.data, (char *)given.data + given.len});
	buf_put_u8(&named, '\0');
	memcpy(strstr((char *)named.data, "FOR UPDATE"), "OFFSET   0", strlen("FOR UPDATE"));
	put_names(&wanted, db, (char *)plain.data);
	put_names(&got, db, (char *)named.data);
	UNIT_STR_EQ((char *)got.data, (char *)wanted.data);
	buf_fini(&given);
	buf_fini(&plain);
	buf_fini(&named);
	buf_fini(&wanted);
	buf_fini(&got);
}

UNIT_TEST(each_form_of_a_column_keeps_its_name)
{
	static const char *const columns[][2] = {{"", ""},
						 {"-", " + a"},
						 {"", " /* note */ "},
						 {"", " COLLATE nocase"},
						 {"", " ISNULL"},
						 {"", " NOT NULL"},
						 {"", " IS NOT NULL"},
						 {"", " IS NOT DISTINCT FROM a"},
						 {"", " NOT LIKE match"},
						 {"", " + match"},
						 {"", " + end"},
						 {"", " || 'x'"},
						 {"", " BETWEEN t.a AND a"},
						 {"NOT EXISTS ", ""},
						 {"CAST(", " AS TEXT)"},
						 {"CASE WHEN ", " THEN a ELSE end END"},
						 {"sum(", ") FILTER (WHERE a) OVER w"}};
	static const char *const aliases[] = {"", " x", " AS x", " 'x'", " end"};
	static const char *const frames[][2] = {{"SELECT DISTINCT ", ", a FROM t WINDOW w AS ()"},
						{"SELECT * FROM (SELECT *, ", " FROM t WINDOW w AS ())"},
						{"WITH c AS (SELECT ", " FROM t WINDOW w AS ()) SELECT * FROM c"}};
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, "CREATE TABLE t(a, match, end, For)", NULL, NULL, NULL), SQLITE_OK);
	for (size_t f = 0; f < sizeof(frames) / sizeof(frames[0]); f++) {
		for (size_t c = 0; c < sizeof(columns) / sizeof(columns[0]); c++) {
			for (size_t a = 0; a < sizeof(aliases) / sizeof(aliases[0]); a++) {
				char before[100], after[100];

				sqlite3_snprintf(sizeof(before), before, "%s%s", frames[f][0], columns[c][0]);
				sqlite3_snprintf(sizeof(after), after, "%s%s%s", columns[c][1], aliases[a],
						 frames[f][1]);
				expect_same_names(db, before, after);
			}
		}
	}
	expect_same_names(db, "SELECT ", " -- note");
	expect_same_names(db, "SELECT ", ";");
	expect_same_names(db, "SELECT for, for.*, ", " FROM t for");
	expect_same_names(db, "SELECT for FROM (SELECT t.for, ", " FROM t)");
	expect_same_names(db, "DELETE FROM t RETURNING a, ", "");
	UNIT_EQ(sqlite3_close(db), SQLITE_OK);
}
