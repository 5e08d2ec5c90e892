/* test_split.c - a split SELECT over three databases, one of them empty, gives what it gives on one database. */
#include <stdio.h>
#include <stdlib.h>

#include "engine/probe/parameters.h"
#include "partition/read/split.h"
#include "tests/unit/unit.h"

#define PARTS 3

static const char schema[] =
    "CREATE TABLE cust(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, city TEXT, v, r REAL);"
    "CREATE TABLE ord(cid INTEGER, no INTEGER, item INTEGER, q INTEGER, v ANY, PRIMARY KEY(cid, no)) STRICT;"
    "CREATE TABLE item(id INTEGER PRIMARY KEY, cat TEXT); CREATE TABLE plain(x); CREATE INDEX by_city ON cust(city);"
    "INSERT INTO cust VALUES (1, 'ann', 'Rome', 1, 9e999), (2, 'Bob', 'Oslo', 1.0, 2), (3, 'ANN', 'Rome', '1', -9e999),"
    " (4, 'cy', NULL, NULL, NULL), (5, 'Dee', '7', x'00', 0.5), (6, 'bob', 'Oslo', 9223372036854775807, 4);"
    "INSERT INTO ord VALUES (1, 1, 1, 5, '5'), (1, 2, 2, 1, 5), (2, 1, 1, 9, 'a'), (3, 1, 2, 2, NULL), (6, 1, 1, 3, 1),"
    " (6, 2, 3, 4, 2); INSERT INTO item VALUES (1, 'x'), (2, 'y');" CATALOG_CREATE_SQL
    "INSERT INTO _grizzly_tables(name, kind, key) VALUES ('cust', 'partitioned', 'id'), ('ord', 'partitioned', 'cid'),"
    " ('item', 'copied', NULL);";

static sqlite3 *open_with(const char *sql)
{
	sqlite3 *db;

	UNIT_EQ(sqlite3_open(":memory:", &db), SQLITE_OK);
	UNIT_EQ(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	return db;
}

/* Each parameter has its index as its value. */
static sqlite3_stmt *prepare(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL;

	if (sqlite3_prepare_v2(db, sql, -1, &stmt, NULL) != SQLITE_OK)
		UNIT_STR_EQ(sqlite3_errmsg(db), sql);
	for (int i = 1; i <= sqlite3_bind_parameter_count(stmt); i++)
		sqlite3_bind_int(stmt, i, i);
	return stmt;
}

/* The rows and any error, as text. Finalizes stmt. */
static char *run(sqlite3_stmt *stmt)
{
	sqlite3_str *out = sqlite3_str_new(NULL);
	int rc;

	sqlite3_str_appendall(out, "rows:");
	while ((rc = sqlite3_step(stmt)) == SQLITE_ROW)
		for (int i = 0; i < sqlite3_column_count(stmt); i++) {
			sqlite3_str_appendf(out, "%s%d=", i > 0 ? "," : " ", sqlite3_column_type(stmt, i));
			sqlite3_str_appendf(out, "%s", sqlite3_column_text(stmt, i));
		}
	if (rc != SQLITE_DONE)
		sqlite3_str_appendall(out, sqlite3_errmsg(sqlite3_db_handle(stmt)));
	sqlite3_finalize(stmt);
	return sqlite3_str_finish(out);
}

/* Runs the partial SELECT on the rows whose key has that remainder modulo 2, and returns how many rows it sent. */
static int gather(sqlite3 *router, const struct split *split, int remainder)
{
	char *others = sqlite3_mprintf("%s DELETE FROM cust WHERE id %% 2 <> %d; DELETE FROM ord WHERE cid %% 2 <> %d",
				       schema, remainder, remainder);
	sqlite3 *db = open_with(others);
	sqlite3_stmt *partial = prepare(db, (const char *)split->partial.data), *insert;
	struct buf sql = {0};
	int rows = 0;

	UNIT_EQ((size_t)sqlite3_bind_parameter_count(partial), split->partial_params);
	for (size_t i = 0; i < split->gathered->column_count; i++)
		buf_puts(&sql, i == 0 ? "INSERT INTO x VALUES (?" : ", ?");
	buf_put(&sql, ")", 2);
	insert = prepare(router, (const char *)sql.data);
	for (; sqlite3_step(partial) == SQLITE_ROW; rows++) {
		for (int i = 0; i < sqlite3_column_count(partial); i++)
			UNIT_EQ(sqlite3_bind_value(insert, i + 1, sqlite3_column_value(partial, i)), SQLITE_OK);
		UNIT_EQ(sqlite3_step(insert), SQLITE_DONE);
		sqlite3_reset(insert);
	}
	UNIT_EQ(sqlite3_finalize(partial), SQLITE_OK);
	sqlite3_finalize(insert);
	sqlite3_close(db);
	sqlite3_free(others);
	buf_fini(&sql);
	return rows;
}

/* Returns how many rows the partitions send, or -1 if the SELECT is not split. */
static int compare(const char *sql)
{
	sqlite3 *whole = open_with(schema), *router;
	sqlite3_stmt *stmt = prepare(whole, sql);
	struct catalog *catalog;
	struct buf create = {0}, numbered = {0};
	struct split split;
	char *expected, *got;
	int rows = -1;

	UNIT_EQ(catalog_read(whole, &catalog), SQLITE_OK);
	parameters_number(&numbered, stmt, sql, strlen(sql));
	numbered.len--;
	if (split_select(&split, &(struct select_context){.db = whole, .catalog = catalog}, sql_span(&numbered), "x",
			 SPLIT_SEND_SUBQUERIES) &&
	    split.has_root) {
		parameters_finish(&split.final);
		remote_schema_put_create(&create, split.gathered, split.gathered->column_count);
		router = open_with((const char *)create.data);
		rows = 0;
		for (int i = PARTS; i-- > 0;)
			rows += gather(router, &split, i);
		expected = run(prepare(whole, sql));
		got = run(prepare(router, (const char *)split.final.data));
		if (strcmp(got, expected) != 0)
			printf("\n%s\n%s\n%s\n", sql, split.partial.data, split.final.data);
		UNIT_STR_EQ(got, expected);
		sqlite3_free(expected);
		sqlite3_free(got);
		sqlite3_close(router);
	}
	split_fini(&split);
	catalog_unref(catalog);
	buf_fini(&create);
	buf_fini(&numbered);
	sqlite3_finalize(stmt);
	sqlite3_close(whole);
	return rows;
}

#define SENDS(rows, sql) UNIT_EQ(compare(sql), rows)
#define NOT_SPLIT(sql)   UNIT_EQ(compare(sql), -1)

UNIT_TEST(partitions_send_one_row_for_each_group)
{
	SENDS(3, "SELECT count(*), sum(q), avg(q), total(q), min(q), max(q), count(v) FILTER (WHERE q > 2) FROM ord");
	SENDS(3, "SELECT count(*), sum(q), avg(q), total(q), min(q) FROM ord WHERE q > 100");
	SENDS(2,
	      "SELECT c.city, avg(o.q) a FROM cust c JOIN ord o ON o.cid = c.id GROUP BY 1 ORDER BY a LIMIT 3 -- end");
	SENDS(4, "SELECT no * 2 AS twice, sum(q) s FROM main.ord GROUP BY twice HAVING s > 5 ORDER BY 2 DESC");
	SENDS(5, "SELECT i.cat, count(*) FROM item i, ord WHERE i.id <= item GROUP BY i.cat, item = 3 ORDER BY 1, 2");
	SENDS(4, "SELECT count(DISTINCT name), sum(id) FROM cust");
}

UNIT_TEST(other_columns_come_from_a_real_row)
{
	SENDS(1, "SELECT count(*), name FROM cust WHERE id = 5");
	SENDS(0, "SELECT count(*), name FROM cust WHERE id = 50");
	SENDS(2, "SELECT max(q), cid, no FROM ord");
	SENDS(2, "SELECT max(q), min(q), cid, no FROM ord ORDER BY max(ord.q)");
}

UNIT_TEST(sums_overflow_and_meet_infinities_as_on_one_database)
{
	SENDS(3, "SELECT sum(v) FROM cust WHERE id IN (1, 6)");
	SENDS(3, "SELECT sum(r), total(r), avg(r) FROM cust");
	SENDS(3, "SELECT sum(r), total(r), avg(r) FROM cust WHERE id > 1");
}

UNIT_TEST(gathered_columns_keep_affinity_and_collation)
{
	SENDS(6, "SELECT id, name = 'ANN', city = 7, id = '2', v = 1 FROM cust ORDER BY name, id");
	SENDS(6, "SELECT ord.v = 5, c.v = 1 FROM ord JOIN cust c ON id = cid ORDER BY cid, no");
	SENDS(6, "SELECT DISTINCT hex(name), typeof(v) FROM cust ORDER BY 1");
	SENDS(4, "SELECT DISTINCT city FROM cust ORDER BY 1 LIMIT 1");
}

UNIT_TEST(limits_go_along_where_they_are_right)
{
	SENDS(4, "SELECT * FROM cust ORDER BY id DESC LIMIT 1 OFFSET 1");
	SENDS(4, "SELECT id, -id AS r FROM cust ORDER BY r LIMIT 1, 1");
	SENDS(6, "SELECT id FROM cust ORDER BY (1) LIMIT 9223372036854775807 OFFSET 2");
	SENDS(6, "SELECT id FROM cust ORDER BY 1 LIMIT '-1' OFFSET 2");
	SENDS(2, "SELECT o.*, c.city FROM ord o, cust c WHERE cid = id ORDER BY v, 1 LIMIT 1");
	SENDS(2, "SELECT cid, sum(q) s FROM ord GROUP BY 1 HAVING s < 9 ORDER BY s DESC LIMIT 1");
	SENDS(4, "SELECT no, sum(q) s FROM ord GROUP BY 1 ORDER BY s DESC LIMIT 1");
}

UNIT_TEST(parameters_and_aliases_keep_their_meaning)
{
	SENDS(4, "SELECT ?, :a + id, ?5, ? FROM cust WHERE id > :a ORDER BY id LIMIT @n");
	SENDS(2, "SELECT id * 2 AS twice, x'00', \"text\" FROM cust WHERE twice > 8 ORDER BY 1");
	SENDS(2, "SELECT id FROM cust INDEXED BY by_city WHERE city IS NOT DISTINCT FROM 'Rome' ORDER BY 1");
	SENDS(4, "SELECT id FROM cust WHERE EXISTS (SELECT count(*) FROM ord WHERE cid = id GROUP BY no) ORDER BY 1");
}

UNIT_TEST(the_router_computes_what_has_no_partial_form)
{
	SENDS(6, "SELECT length(group_concat(name)) FROM cust");
	SENDS(6, "SELECT no < unixepoch() AS past, count(*) FROM ord GROUP BY past");
	SENDS(6, "SELECT no < unixepoch('subsecond') AS past, count(*) FROM ord GROUP BY past");
	SENDS(4, "SELECT no, max(q) < unixepoch('now') FROM ord GROUP BY no");
	SENDS(6, "SELECT typeof(random()) FROM cust LIMIT 1");
	SENDS(6, "SELECT no + 1 AS b FROM ord GROUP BY b HAVING sum(\"b\") > 6");
}

UNIT_TEST(joins_by_name_have_each_common_column_once)
{
	SENDS(2, "SELECT * FROM cust JOIN item USING (id) ORDER BY 1");
	SENDS(6, "SELECT *, item.*, id FROM cust NATURAL LEFT JOIN item ORDER BY 1");
}

UNIT_TEST(a_partition_wise_subquery_is_a_table)
{
	SENDS(3, "SELECT count(*) FROM (SELECT main.cust.id FROM cust ORDER BY name LIMIT -1 OFFSET 0)");
	SENDS(3, "SELECT max(n) FROM (SELECT count(DISTINCT item) AS n FROM (SELECT * FROM ord) GROUP BY cid)");
	SENDS(6, "SELECT a = 'ANN', b = 'ANN', c = 7, city = d, e = '1' FROM (SELECT id, city, (name) AS a, "
		 "name || '' AS b, CAST(id + 2 AS TEXT) AS c, id + 2 AS d, CAST(v AS INT) AS e FROM cust) ORDER BY id");
	SENDS(2, "SELECT id, (SELECT count(*) FROM ord WHERE cid = id) FROM cust ORDER BY 2, 1 LIMIT 1");
}

UNIT_TEST(other_subqueries_are_not_sent)
{
	NOT_SPLIT("SELECT * FROM (SELECT id FROM cust ORDER BY name)");
	NOT_SPLIT("SELECT count(*) FROM (SELECT id FROM cust LIMIT -1 OFFSET 1)");
	NOT_SPLIT("SELECT count(*) FROM (SELECT DISTINCT city FROM cust)");
	NOT_SPLIT("SELECT * FROM (SELECT group_concat(id) AS ids FROM cust)");
	NOT_SPLIT("SELECT * FROM item LEFT JOIN (SELECT * FROM ord) ON item = id");
	NOT_SPLIT("SELECT json_array(j) FROM (SELECT json_array(id) AS j FROM cust)");
	NOT_SPLIT("SELECT (SELECT max(r)) FROM cust");
	NOT_SPLIT("SELECT count(*), (SELECT count(*) FROM item) FROM cust WHERE r = 77");
	NOT_SPLIT("SELECT iif(json_valid(city), (SELECT count(json(city) || cat) FROM item), 0) FROM cust");
}

UNIT_TEST(other_forms_are_not_split)
{
	NOT_SPLIT("WITH c AS (SELECT 1) SELECT id FROM cust");
	NOT_SPLIT("SELECT * FROM cust RIGHT JOIN ord ON cid = id");
	NOT_SPLIT("SELECT * FROM item LEFT JOIN ord ON item = id");
	NOT_SPLIT("SELECT id IN plain FROM cust");
	NOT_SPLIT("SELECT * FROM cust, json_each(city)");
	NOT_SPLIT("SELECT * FROM cust, plain");
	NOT_SPLIT("SELECT * FROM item");
	NOT_SPLIT("SELECT rowid FROM cust");
	NOT_SPLIT("SELECT no + 1 AS b FROM ord GROUP BY b HAVING sum(b) > 6");
}
