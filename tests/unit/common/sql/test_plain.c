/* test_plain.c - which statements are plain, and which look a distant row up by a random value. */
#include <sqlite3.h>

#include "common/base/buf.h"
#include "common/sql/cursor.h"
#include "engine/query/plain_schema.h"
#include "tests/unit/unit.h"

/* The table `far` is distant. A column `n` is NOCASE, and a column `x` is opaque. `j` may be JSON. */
static const char schema_sql[] =
    "CREATE TABLE far(id INTEGER PRIMARY KEY, a TEXT, n TEXT COLLATE NOCASE, x, \"left\" INT);"
    "CREATE TABLE doc(id, j);"
    "CREATE TABLE near(id INTEGER PRIMARY KEY, a TEXT, b INT);"
    "CREATE TABLE odd(id);"
    "CREATE VIEW simple AS SELECT id, n AS name FROM far;"
    "CREATE VIEW renamed(one, two) AS SELECT x, id + 1 FROM far;"
    "CREATE VIEW sorted AS SELECT * FROM far ORDER BY a;"
    "CREATE VIEW collated AS SELECT a COLLATE NOCASE AS a FROM far;"
    "CREATE VIEW dice AS SELECT id, random() % 6 AS r FROM near";

static bool describe(void *db, struct plain_check *check, const struct plain_table *table)
{
	char *name = sql_token_name(&table->name);
	char *query = sqlite3_mprintf("SELECT s.type, s.sql, c.name FROM sqlite_schema s, pragma_table_info(s.name) c "
				      "WHERE s.name = %Q",
				      name);
	struct sql_cursor q = sql_open(db, query);
	const bool is_far = strcmp(name, "far") == 0, is_odd = strcmp(name, "odd") == 0;

	while (sql_next(&q)) {
		const char *column = sql_text(&q, 2);

		if (strcmp(sql_text(&q, 0), "view") == 0) {
			plain_add_view(check, sql_text(&q, 1));
			break;
		}
		plain_add_column(check, column,
				 (is_far ? PLAIN_DISTANT : 0) | (strcmp(column, "n") == 0 ? PLAIN_COLLATED : 0) |
				     (is_far && strcmp(column, "id") == 0 ? PLAIN_ROWID : 0) |
				     (is_far && strcmp(column, "a") == 0 ? PLAIN_TEXTUAL : 0) |
				     (strcmp(column, "b") == 0 ? PLAIN_NUMERIC : 0) |
				     (strcmp(column, "j") == 0 ? PLAIN_JSON : 0) |
				     (strcmp(column, "x") == 0 ? PLAIN_OPAQUE : 0));
	}
	UNIT_EQ(sql_close(&q), SQLITE_OK);
	sqlite3_free(query);
	sqlite3_free(name);
	return !is_odd;
}

/* Expects the obstacle, or "" for a plain statement, and then " lookup" for a random lookup, or " lost". */
static void expect(const char *sql, const char *expected)
{
	struct plain_schema schema = {
	    .describe = describe, .classify = sql_function_classify, .collation_traits = plain_collation_traits};
	struct plain_verdict v;
	sqlite3_stmt *stmt = NULL;
	char *got, *wanted;
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, schema_sql, NULL, NULL, NULL), SQLITE_OK);
	sqlite3_prepare_v2(db, sql, -1, &stmt, NULL);
	UNIT_STR_EQ(sqlite3_errmsg(db), "not an error");
	sqlite3_finalize(stmt);
	schema.arg = db;
	v = plain_check((struct sql_lexer){sql, sql + strlen(sql)}, &schema);
	got = sqlite3_mprintf("%s: %.*s%s", sql, v.is_plain ? 0 : (int)(v.obstacle.end - v.obstacle.start),
			      v.obstacle.start,
			      v.has_random_lookup ? " lookup"
			      : v.loses_collation ? " lost"
						  : "");
	wanted = sqlite3_mprintf("%s: %s", sql, expected);
	UNIT_STR_EQ(got, wanted);
	UNIT_EQ(v.is_plain, *expected == '\0');
	sqlite3_free(got);
	sqlite3_free(wanted);
	sqlite3_close(db);
}

UNIT_TEST(ordinary_reads_are_plain)
{
	expect("SELECT 1;", "");
	expect("SELECT * FROM far WHERE (a, id) >= (?, -1) ORDER BY a, id LIMIT 9", "");
	expect("SELECT DISTINCT f.a, count(*) total FROM far f LEFT OUTER JOIN near ON near.id = f.left GROUP BY 1 "
	       "HAVING sum(b) FILTER (WHERE b > 0) > ?1 ORDER BY total DESC NULLS LAST, 1 LIMIT :n OFFSET 2",
	       "");
	expect("SELECT * FROM far WHERE a NOT LIKE 'a%' ESCAPE '\\' AND NOT id BETWEEN 1 AND -2 OR a IS NOT NULL", "");
	expect("SELECT CASE a WHEN 'a' THEN x'00' ELSE CAST(id AS VARCHAR(3)) END, a ->> '$.b', 'x' FROM far", "");
	expect("SELECT * FROM far JOIN near USING (id) CROSS JOIN (near m JOIN near o ON m.b = o.b)", "");
	expect("SELECT * FROM near WHERE EXISTS (SELECT 1 FROM far WHERE id = b) AND a NOT IN (SELECT a FROM far)", "");
	expect("WITH c(k) AS (VALUES (1), (2)), d AS (SELECT k + 1 AS k FROM c) SELECT far.* FROM d, far", "");
	expect("SELECT id FROM far UNION ALL SELECT rowid FROM near WHERE a < date('now')", "");
	expect("SELECT * FROM simple s JOIN renamed ON two = s.id WHERE name = 'a' ORDER BY random() LIMIT 1", "");
}

UNIT_TEST(the_obstacle_is_named)
{
	expect("SELECT true FROM far WHERE id = true", "");
	expect("SELECT x AS [false] FROM far WHERE false", "false");
	expect("SELECT * FROM far ORDER BY a COLLATE NOCASE;", "");
	expect("SELECT a FROM far ORDER BY lower(a) COLLATE \"rtrim\" DESC, 1 COLLATE BINARY LIMIT 5", "");
	expect("SELECT * FROM far ORDER BY a COLLATE NOCASE = 'a'", "COLLATE");
	expect("SELECT * FROM far ORDER BY a LIMIT 5 COLLATE NOCASE", "COLLATE");
	expect("SELECT * FROM far ORDER BY (SELECT 1 UNION SELECT 2) COLLATE NOCASE", "UNION");
	expect("SELECT * FROM (SELECT * FROM far ORDER BY a COLLATE NOCASE)", "COLLATE");
	expect("SELECT group_concat(a ORDER BY a COLLATE NOCASE) FROM far", "COLLATE");
	expect("SELECT * FROM far WHERE (id, a) IN (SELECT id, a FROM near)", ",");
	expect("SELECT * FROM far, near WHERE (far.a, far.id) > (?, b)", ",");
	expect("SELECT * FROM far WHERE (n, id) > (?, ?)", ">");
	expect("SELECT sum(id) OVER w FROM far WINDOW w AS (ORDER BY a)", "OVER");
	expect("SELECT * FROM far RIGHT JOIN near USING (id)", "RIGHT");
	expect("SELECT a FROM far UNION SELECT a FROM near", "UNION");
	expect("SELECT a FROM far UNION ALL SELECT a FROM near ORDER BY 1", "UNION");
	expect("SELECT * FROM (SELECT a FROM far UNION ALL SELECT a FROM near)", "UNION");
	expect("SELECT * FROM (SELECT id + 1 FROM far)", "id");
	expect("SELECT * FROM (SELECT id + 1 k FROM far)", "k");
	expect("SELECT total, (SELECT max(b) b FROM near) FROM (SELECT a, count(*) total FROM far GROUP BY a)", "");
	expect("SELECT * FROM far WHERE id = last_insert_rowid()", "last_insert_rowid");
	expect("SELECT * FROM far WHERE random() % 2", "random");
	expect("SELECT random() AS r FROM far WHERE r > 0", "r");
	expect("WITH c(k) AS (SELECT 1 UNION ALL SELECT k FROM c) SELECT * FROM c", "UNION");
	expect("SELECT * FROM far, odd", "odd");
	expect("SELECT * FROM far, collated", "collated");
}

UNIT_TEST(a_column_keeps_its_traits_under_other_names)
{
	expect("SELECT x, lower(x), x || n FROM far WHERE x IS NULL AND x LIKE 'a' AND n = 'a' ORDER BY n", "");
	expect("SELECT * FROM far WHERE n > 'a'", ">");
	expect("SELECT * FROM far WHERE id = 1 OR (n = 'a' AND id = 2)", "OR");
	expect("SELECT max(+n) FROM far", "max");
	expect("SELECT * FROM simple WHERE \"NAME\" IN ('a', 'b')", "IN");
	expect("SELECT * FROM renamed WHERE one = 1", "=");
	expect("SELECT x AS y FROM far ORDER BY y", "y");
	expect("SELECT x FROM far GROUP BY 1", "1");
	expect("SELECT DISTINCT * FROM far", "DISTINCT");
	expect("SELECT * FROM near WHERE a IN (SELECT CAST(n AS TEXT) FROM far)", "IN");
	expect("SELECT * FROM near JOIN near m ON x = m.a JOIN far", "=");
	expect("SELECT 1 FROM far f, near WHERE f.a = b AND f.a BETWEEN near.a AND date(b) AND near.a < b", "");
	expect("SELECT 1 FROM far f, near WHERE (SELECT b) >= (f.a)", ">=");
	expect("SELECT * FROM far NATURAL JOIN simple", "NATURAL");
	expect("WITH far AS (SELECT a AS x FROM near) SELECT * FROM far WHERE x = 1", "");
	expect("WITH c AS (SELECT * FROM near), near AS (SELECT x AS a FROM far) SELECT * FROM c WHERE a = 1", "=");
}

UNIT_TEST(a_sorted_source_is_plain_if_no_lookup_can_lose_its_order)
{
	expect("SELECT count(*) FROM (SELECT id FROM far ORDER BY a LIMIT 5)", "");
	expect("SELECT * FROM (SELECT id FROM far ORDER BY a LIMIT 5) p JOIN near USING (id)", "");
	expect("SELECT * FROM near JOIN sorted USING (id) ORDER BY b", "");
	expect("SELECT (SELECT json_group_array(a) FROM (SELECT * FROM far WHERE id = b ORDER BY a)) FROM near", "");
	expect("SELECT * FROM near JOIN sorted USING (id)", "sorted");
	expect("SELECT (SELECT a FROM (SELECT * FROM far ORDER BY a LIMIT 5) WHERE id = b) FROM near", "(");
	expect("SELECT * FROM sorted GROUP BY n ORDER BY id", "sorted");
	expect("SELECT group_concat(id) FROM (SELECT * FROM sorted) WHERE id IN (2, 1)", "(");
	expect("UPDATE near SET b = 1 FROM sorted WHERE sorted.id = b", "sorted");
}

UNIT_TEST(a_write_may_do_anything_with_the_changed_row)
{
	expect("INSERT INTO far(a) VALUES (random()), (changes() COLLATE NOCASE) ON CONFLICT (id) DO UPDATE "
	       "SET a = max(x, 1) WHERE x > 0 RETURNING *, x > 1 AS y",
	       "");
	expect("INSERT INTO far(a) SELECT hex(randomblob(4)) FROM near", "");
	expect("INSERT INTO far DEFAULT VALUES", "");
	expect("CREATE TABLE copy AS SELECT a FROM far", "");
	expect("UPDATE far SET (a, n) = (random(), 1) WHERE (id, x) > (1, 2) AND id IN (SELECT b FROM near)", "");
	expect("UPDATE far AS f SET a = random() FROM near WHERE f.id = b", "");
	expect("UPDATE far AS f SET a = 1 FROM near WHERE f.x = b", "=");
	expect("DELETE FROM far WHERE a COLLATE NOCASE IN (SELECT a FROM near)", "COLLATE");
	expect("DELETE FROM far WHERE random() % 2", "random");
	expect("UPDATE near SET a = (SELECT a FROM far ORDER BY random())", "random");
}

UNIT_TEST(a_random_lookup_is_found_in_any_statement)
{
	expect("SELECT * FROM far WHERE id = abs(random()) % 5", "random lookup");
	expect("SELECT * FROM near RIGHT JOIN far ON likely(far.rowid IN (random(), 1))", "RIGHT lookup");
	expect("SELECT * FROM dice JOIN simple ON r = simple.id", "dice lookup");
	expect("SELECT * FROM far, near WHERE far.id = (SELECT id FROM near m WHERE m.a = near.a ORDER BY random())",
	       "random lookup");
	expect("DELETE FROM far WHERE id BETWEEN 1 AND random()", "random lookup");
	expect("SELECT * FROM far, near WHERE near.id = random()", "random");
	expect("SELECT * FROM far WHERE id = (SELECT id FROM near ORDER BY random())", "random");
	expect("SELECT * FROM far WHERE CASE WHEN id > random() THEN 1 END", "random");
	expect("WITH k AS MATERIALIZED (SELECT random() AS r FROM near) SELECT * FROM k JOIN far ON id = r", "random");
}

UNIT_TEST(a_json_column_is_not_nested)
{
	expect("SELECT json_array(coalesce(j, 0)) FROM doc", "json_array");
	expect("SELECT json_quote(k) FROM (SELECT iif(id, j, 0) AS k FROM (SELECT * FROM doc))", "json_quote");
	expect("SELECT j, json_array(id, json(j), json_extract(j, '$.a')) FROM doc WHERE j > ''", "");
}

UNIT_TEST(an_aggregate_needs_no_name_unless_that_is_used)
{
	expect("SELECT * FROM (SELECT count(*), 1 + sum(id) FROM far)", "");
	expect("SELECT [count(*)] FROM (SELECT count(*) FROM far)", "count");
	expect("SELECT * FROM (SELECT max(id) FROM far) NATURAL JOIN near", "max");
}

UNIT_TEST(an_update_with_from_has_no_aggregate)
{
	expect("UPDATE far SET a = sum(b) FROM near WHERE b = far.id", "sum");
	expect("UPDATE far SET a = s FROM (SELECT b, sum(id) AS s FROM near GROUP BY b) WHERE b = id", "");
}

UNIT_TEST(a_distant_rowid_must_not_displace_a_collation)
{
	expect("SELECT id FROM far UNION SELECT n FROM far", "UNION lost");
	expect("SELECT * FROM (SELECT +id AS k FROM far EXCEPT SELECT a COLLATE RTRIM FROM near)", "EXCEPT lost");
	expect("SELECT id FROM far UNION ALL SELECT n FROM far UNION ALL SELECT 1 ORDER BY 1", "UNION lost");
	expect("SELECT max(id, n, a) FROM far", "max lost");
	expect("SELECT CAST(id AS TEXT) < n FROM far", "< lost");
	expect("SELECT id COLLATE NOCASE FROM far UNION SELECT n FROM far", "COLLATE");
	expect("SELECT n, a FROM far UNION SELECT id, id FROM far", "UNION");
	expect("SELECT id FROM simple UNION SELECT n FROM far", "UNION");
	expect("SELECT id FROM far WHERE id = n UNION ALL SELECT n FROM far", "");
}

UNIT_TEST(a_statement_that_expands_without_bound_is_not_plain)
{
	const struct plain_schema schema = {.classify = sql_function_classify};
	struct buf sql = {0};

	buf_puts(&sql, "WITH c0 AS (SELECT 1 AS k)");
	for (int i = 1; i < 40; i++)
		buf_printf(&sql, ", c%d AS (SELECT a.k FROM c%d a, c%d b)", i, i - 1, i - 1);
	buf_puts(&sql, " SELECT * FROM c39");
	CU_ASSERT(!plain_check((struct sql_lexer){(char *)sql.data, (char *)sql.data + sql.len}, &schema).is_plain);
	buf_clear(&sql);
	buf_puts(&sql, "SELECT ");
	for (int i = 0; i < 100000; i++)
		buf_puts(&sql, "NOT (");
	CU_ASSERT(!plain_check((struct sql_lexer){(char *)sql.data, (char *)sql.data + sql.len}, &schema).is_plain);
	buf_fini(&sql);
}
