/*
 * test_remote_sql.c - what is sent for scans of other nodes' tables: SELECTs that SQLite takes and that mean what was
 * asked, and the parts of an INSERT from other nodes.
 */
#include "federation/scan/scan_sql.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json/json.h"
#include "federation/reads/key_query.h"
#include "tests/unit/unit.h"

static struct remote_column columns[] = {
    {.name = "id",
     .type = "integer",
     .affinity = REMOTE_NUMERIC,
     .collation = "BINARY",
     .indexed = true,
     .unique = true},
    {.name = "na\"me", .type = "text", .affinity = REMOTE_TEXT, .collation = "NOCASE"},
    {.name = "x", .type = "", .affinity = REMOTE_BLOB, .collation = "BINARY"},
};
static char source[] = "main.\"t\"";
static struct remote_schema schema = {
    .source = source, .from = source, .columns = columns, .column_count = 3, .rowid_name = "rowid", .rowid_column = 0};

static struct query_value integer(int64_t i)
{
	return (struct query_value){.type = QUERY_INTEGER, .integer = i};
}

static struct query_value text(const char *s)
{
	return (struct query_value){.type = QUERY_TEXT, .data = {s, strlen(s)}};
}

static sqlite3 *open_db(void)
{
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	CU_ASSERT_EQUAL_FATAL(
	    sqlite3_exec(db,
			 "CREATE TABLE t(id INTEGER PRIMARY KEY, \"na\"\"me\" TEXT COLLATE NOCASE, x);"
			 "INSERT INTO t VALUES (1, 'Anna', 1), (2, 'bob', 'two'), (3, 'ANNA', x'03'), (4, NULL, NULL)",
			 NULL, NULL, NULL),
	    SQLITE_OK);
	return db;
}

/* Runs the statement as another node would, and puts all values, rows apart by ';'. */
static void run(sqlite3 *db, const struct buf *statements, char *out, size_t size)
{
	char *json = NULL;
	struct json *array;
	const struct json *s, *params, *p;
	sqlite3_stmt *stmt;
	size_t at = 0;
	int c, i = 0;

	CU_ASSERT_FATAL(!statements->failed);
	CU_ASSERT_FATAL(asprintf(&json, "[%.*s]", (int)statements->len, (const char *)statements->data) > 0);
	array = json_parse(json, strlen(json), NULL);
	CU_ASSERT_PTR_NOT_NULL_FATAL(array);
	CU_ASSERT_EQUAL(json_count(array), 1);
	s = json_first(array);
	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db, json_get_string(s, "sql"), -1, &stmt, NULL), SQLITE_OK);
	params = json_get(s, "params");
	CU_ASSERT_EQUAL(sqlite3_bind_parameter_count(stmt), (int)json_count(params));
	for (p = json_first(params); p != NULL; p = json_next(p)) {
		i++;
		if (json_type_of(p) == JSON_INTEGER)
			sqlite3_bind_int64(stmt, i, json_as_int(p));
		else if (json_type_of(p) == JSON_STRING)
			sqlite3_bind_text(stmt, i, json_as_string(p), -1, SQLITE_TRANSIENT);
		else if (json_type_of(p) == JSON_OBJECT)
			sqlite3_bind_blob(stmt, i, "\xff", 1, SQLITE_STATIC); /* the test's only blob */
	}
	out[0] = '\0';
	while (sqlite3_step(stmt) == SQLITE_ROW) {
		for (c = 0; c < sqlite3_column_count(stmt); c++) {
			const char *value = (const char *)sqlite3_column_text(stmt, c);

			at += (size_t)snprintf(out + at, size - at, "%s%s", c > 0 ? "," : "", value ? value : "NULL");
		}
		at += (size_t)snprintf(out + at, size - at, ";");
	}
	CU_ASSERT_EQUAL(sqlite3_finalize(stmt), SQLITE_OK);
	json_free(array);
	free(json);
}

static void assert_scan(const struct remote_shape *shape, const struct remote_argument *arguments, uint64_t limit,
			const char *expected)
{
	sqlite3 *db = open_db();
	struct buf statements = {0};
	char got[500];

	remote_sql_put_scan(&statements, shape, arguments, limit);
	run(db, &statements, got, sizeof(got));
	CU_ASSERT_STRING_EQUAL(got, expected);
	buf_fini(&statements);
	sqlite3_close(db);
}

static void test_scans(void)
{
	int ids[] = {0}, rowid_name[] = {REMOTE_ROWID, 1}, nothing[] = {-2};
	struct remote_condition c[2] = {{.column = 0, .op = SQLITE_INDEX_CONSTRAINT_GE}};
	struct remote_order order[] = {{1, false}, {0, true}};
	struct remote_argument a[2] = {{.value = integer(2)}};
	struct query_value list[20];
	struct remote_shape s = {.schema = &schema, .columns = ids, .column_count = 1, .conditions = c, .limit = -1};
	size_t i;

	assert_scan(&s, a, UINT64_MAX, "1;2;3;4;");
	s.condition_count = 1;
	assert_scan(&s, a, UINT64_MAX, "2;3;4;");
	a[0].skip = true;
	assert_scan(&s, a, 2, "1;2;");
	c[0] = (struct remote_condition){.column = 1, .op = SQLITE_INDEX_CONSTRAINT_EQ};
	a[0] = (struct remote_argument){.value = text("anna")};
	assert_scan(&s, a, UINT64_MAX, "1;3;");
	c[0].collation = "BINARY";
	assert_scan(&s, a, UINT64_MAX, "");
	c[0] = (struct remote_condition){.column = 1, .op = SQLITE_INDEX_CONSTRAINT_ISNULL};
	assert_scan(&s, a, UINT64_MAX, "4;");
	c[0] = (struct remote_condition){.column = 1, .op = SQLITE_INDEX_CONSTRAINT_LIKE};
	a[0].value = text("%B");
	assert_scan(&s, a, UINT64_MAX, "2;");
	a[0].value = text("\xff"); /* no UTF-8: goes as a blob, is compared as a text */
	c[0].op = SQLITE_INDEX_CONSTRAINT_LT;
	assert_scan(&s, a, UINT64_MAX, "1;2;3;");
	c[0] = (struct remote_condition){.column = 0, .op = SQLITE_INDEX_CONSTRAINT_EQ, .is_in = true};
	for (i = 0; i < 20; i++)
		list[i] = integer((int64_t)i * 3);
	a[0] = (struct remote_argument){.list = list, .list_len = 2};
	assert_scan(&s, a, UINT64_MAX, "3;");
	a[0].list_len = 20; /* as a JSON array */
	assert_scan(&s, a, UINT64_MAX, "3;");
	s.condition_count = 0;
	s.columns = rowid_name;
	s.column_count = 2;
	s.orders = order;
	s.order_count = 2;
	assert_scan(&s, a, UINT64_MAX, "4,NULL;3,ANNA;1,Anna;2,bob;");
	s.columns = nothing;
	s.column_count = 1;
	s.order_count = 0;
	assert_scan(&s, a, 2, "NULL;NULL;");
}

static void assert_keys(const struct remote_shape *shape, const struct query_value *keys, size_t count,
			const char *expected)
{
	sqlite3 *db = open_db();
	struct buf statements = {0};
	char got[500];

	remote_sql_put_keys(&statements, shape, keys, count);
	run(db, &statements, got, sizeof(got));
	CU_ASSERT_STRING_EQUAL(got, expected);
	buf_fini(&statements);
	sqlite3_close(db);
}

static void test_many_keys_in_one_request(void)
{
	int ids[] = {0, 1};
	struct remote_condition c[2] = {{.column = 0, .op = SQLITE_INDEX_CONSTRAINT_EQ},
					{.column = 2, .op = SQLITE_INDEX_CONSTRAINT_ISNOTNULL}};
	struct remote_order by_id = {0, false};
	struct query_value values[3][2] = {{integer(3)}, {integer(7)}, {integer(1)}};
	const struct query_value *keys = (const struct query_value *)values;
	struct remote_shape s = {
	    .schema = &schema, .columns = ids, .column_count = 2, .conditions = c, .condition_count = 2, .limit = -1};

	assert_keys(&s, keys, 3, "0,3,ANNA;2,1,Anna;"); /* a JSON array */
	values[1][0] = (struct query_value){.type = QUERY_REAL, .real = 2.0};
	assert_keys(&s, keys, 1, "0,3,ANNA;");
	s.orders = &by_id; /* Without an index, the order of the join depends on the version of SQLite. */
	s.order_count = 1;
	c[0] = (struct remote_condition){.column = 1, .op = SQLITE_INDEX_CONSTRAINT_EQ};
	values[0][0] = text("ANNA");
	values[1][0] = text("\xff");
	values[2][0] = text("BOB");
	assert_keys(&s, keys, 3, "0,1,Anna;2,2,bob;0,3,ANNA;"); /* VALUES, for the odd text */
	c[1] = (struct remote_condition){.column = 0, .op = SQLITE_INDEX_CONSTRAINT_LE};
	values[0][1] = integer(2);
	values[1][1] = values[2][1] = integer(9);
	assert_keys(&s, keys, 3, "0,1,Anna;2,2,bob;");
	c[1] = (struct remote_condition){.column = 0, .op = SQLITE_INDEX_CONSTRAINT_EQ, .is_in = true}; /* left out */
	assert_keys(&s, keys, 3, "0,1,Anna;2,2,bob;0,3,ANNA;");
}

static void test_numbers_are_compared_with_texts_here_only(void)
{
	struct remote_shape s = {.schema = &schema};
	struct remote_condition c = {.column = 1, .op = SQLITE_INDEX_CONSTRAINT_EQ};
	struct query_value number = integer(5), word = text("5"), null = {.type = QUERY_NULL};

	CU_ASSERT(!remote_condition_may_push(&s, &c, &number));
	CU_ASSERT(remote_condition_may_push(&s, &c, &word));
	CU_ASSERT(remote_condition_may_push(&s, &c, &null));
	c.column = 2;
	CU_ASSERT(!remote_condition_may_push(&s, &c, &number));
	c.column = 0;
	CU_ASSERT(remote_condition_may_push(&s, &c, &number) && remote_condition_may_push(&s, &c, &word));
	c.column = REMOTE_ROWID;
	CU_ASSERT(remote_condition_may_push(&s, &c, &word));
	CU_ASSERT(remote_condition_needs_value(&c));
	c.op = SQLITE_INDEX_CONSTRAINT_IS;
	CU_ASSERT(!remote_condition_needs_value(&c));
}

static void test_key_queries(void)
{
	static const char *const cases[][2] = {
	    {"SELECT a FROM r", "SELECT a FROM r"},
	    {"REPLACE INTO l(a) SELECT a FROM r RETURNING a", " SELECT a FROM r "},
	    {"INSERT INTO l VALUES ((SELECT 1 FROM r)) ON CONFLICT DO NOTHING", " VALUES ((SELECT 1 FROM r)) "},
	    {"WITH p AS (SELECT 1) INSERT INTO l WITH q AS (SELECT 2) SELECT * FROM p, q",
	     " WITH p AS (SELECT 1) SELECT * FROM ( WITH q AS (SELECT 2) SELECT * FROM p, q )"},
	    {"CREATE TEMP TABLE c AS SELECT a FROM r", "  SELECT a FROM r "},
	    {"DELETE FROM temp.l WHERE a IN r -- why", "SELECT 1 FROM temp. l AS l WHERE a IN r "},
	    {"UPDATE OR ROLLBACK l AS x SET a = ?1, (b, c) = (r.b, 2) FROM r WHERE r.a = x.a",
	     "SELECT 1, ( ?1 ) IS (NULL), ( (r.b, 2) ) IS (NULL,NULL) FROM  l AS x , r WHERE r.a = x.a "},
	    {"DROP TABLE l", ""},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct sql_lexer got, expected = {cases[i][1], strchr(cases[i][1], '\0')};
		struct buf out = {0};
		struct sql_token t;

		buf_puts(&out, " ");
		remote_key_query_put(&out, cases[i][0], strlen(cases[i][0]));
		got = (struct sql_lexer){(const char *)out.data, (const char *)out.data + out.len};
		while (sql_token_next(&expected, &t)) {
			const struct sql_token other = sql_token_take(&got);

			CU_ASSERT(sql_token_same_name(&t, &other));
		}
		CU_ASSERT_FALSE(sql_token_next(&got, &t));
		buf_fini(&out);
	}
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"scans", test_scans},
	    {"many keys in one request", test_many_keys_in_one_request},
	    {"numbers are compared with texts here only", test_numbers_are_compared_with_texts_here_only},
	    {"key queries", test_key_queries},
	    {NULL, NULL},
	};

	return unit_run("remote_sql", tests);
}
