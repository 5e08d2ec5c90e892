/* test_shared_connections.c - connections that many requests share answer as one of a request's own would, and take the schemas
 * that SQLite takes. */
#include "tests/unit/engine/query/query_fixture.h"

#include "common/feed/reader.h"

static void assert_rows(const char *sql, const struct json *rows, const char *wanted)
{
	struct buf got = {0};

	json_write(&got, rows);
	buf_put_u8(&got, 0);
	CU_ASSERT_FALSE_FATAL(got.failed);
	CU_ASSERT_STRING_EQUAL(got.data, wanted);
	if (strcmp((char *)got.data, wanted) != 0)
		fprintf(stderr, "%s\n got %s\nwant %s\n", sql, (char *)got.data, wanted);
	buf_fini(&got);
}

/* Runs sql as a write, and compares the rows of its last result. */
static void write_gives(struct query_fixture *b, const char *sql, const char *rows)
{
	struct json *answer;
	const struct json *last, *result;

	fixture_write_ok(b, sql);
	answer = fixture_json(b);
	last = answer;
	for (result = json_first(json_get(answer, "results")); result != NULL; result = json_next(result))
		last = result;
	assert_rows(sql, json_get(last, "rows"), rows);
	json_free(answer);
}

static void read_gives(struct query_fixture *b, const char *sql, const char *rows)
{
	char *body = fixture_body(sql, "rows");
	struct json *answer;

	if (fixture_read(b, body) != QUERY_ANSWERED)
		fprintf(stderr, "%s: %s\n", sql, b->error.message);
	free(body);
	CU_ASSERT_FATAL(b->out.len > 0);
	answer = fixture_json(b);
	assert_rows(sql, json_get(answer, "rows"), rows);
	json_free(answer);
}

/* SQL of somebody who is not us, on the fixture's file. */
static void run_elsewhere(struct query_fixture *b, const char *sql)
{
	char *why = NULL;
	sqlite3 *db;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(sqlite3_db_filename(b->writer_db, "main"), &db), SQLITE_OK);
	if (sqlite3_exec(db, sql, NULL, NULL, &why) != SQLITE_OK) {
		fprintf(stderr, "%s: %s\n", sql, why);
		CU_FAIL("SQLite refuses it");
	}
	sqlite3_free(why);
	sqlite3_close(db);
}

#define COUNTERS "SELECT last_insert_rowid(), changes(), total_changes()"

static void test_counters_go_on_within_a_request_and_end_with_it(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE t(id INTEGER PRIMARY KEY, a); CREATE TABLE w(a PRIMARY KEY) WITHOUT ROWID");
	write_gives(&b, "INSERT INTO t VALUES(7,1); INSERT INTO t(a) VALUES(last_insert_rowid()); SELECT * FROM t",
		    "[[7,1],[8,7]]");
	write_gives(&b, "UPDATE t SET a=last_insert_rowid() WHERE id=7; " COUNTERS, "[[0,1,1]]");
	write_gives(
	    &b,
	    "INSERT INTO t VALUES(20,0),(21,0); UPDATE t SET a=last_insert_rowid()+changes() WHERE id=20; " COUNTERS,
	    "[[21,1,3]]");
	read_gives(&b, "SELECT a FROM t WHERE id=20", "[[23]]");
	read_gives(&b, COUNTERS, "[[0,0,0]]");
	write_gives(&b, "INSERT INTO t VALUES(0,0); " COUNTERS, "[[0,1,1]]");
	write_gives(
	    &b, "INSERT INTO t VALUES(30,0); INSERT INTO w VALUES(1); INSERT OR IGNORE INTO t VALUES(30,0); " COUNTERS,
	    "[[30,0,2]]");
	fixture_write_ok(&b, "INSERT INTO t VALUES(40,0)");
	fixture_write_ok(&b, "INSERT INTO w VALUES(2)");
	CU_ASSERT_PTR_NOT_NULL(strstr((char *)b.out.data, "\"rows_affected\":1,\"last_insert_id\":0,"));
	fixture_fini(&b);
}

/* Also those that look while a statement of the request runs, and those of a request with a receipt between them. */
static void test_triggers_and_receipts_see_the_requests_own_counters(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(
	    &b, "CREATE TABLE t(id INTEGER PRIMARY KEY, a); CREATE TABLE seen(l, c, t); CREATE TRIGGER tr BEFORE "
		"INSERT ON t BEGIN INSERT INTO seen " COUNTERS "; INSERT INTO seen " COUNTERS "; END");
	CU_ASSERT_EQUAL(fixture_write(&b, "{\"sql\":\"INSERT INTO seen VALUES(1,2,3),(4,5,6)\",\"request_id\":\"a\"}"),
			QUERY_OK);
	write_gives(&b, "DELETE FROM seen; INSERT INTO t VALUES(5,0); SELECT * FROM seen", "[[0,2,2],[1,1,3]]");
	fixture_write_ok(&b, "DELETE FROM seen");
	write_gives(&b, "INSERT INTO t VALUES(6,0) RETURNING changes()", "[[0]]");
	read_gives(&b, "SELECT * FROM seen", "[[0,0,0],[1,1,1]]");
	fixture_fini(&b);
}

static void test_pragmas_show_the_schema_as_it_is(void)
{
	static const char *const questions[] = {
	    "PRAGMA foreign_key_list(c)",
	    "PRAGMA index_list(c)",
	    "PRAGMA index_info(i)",
	    "PRAGMA index_xinfo(i)",
	    "SELECT * FROM pragma_index_info('i')",
	    "SELECT * FROM pragma_foreign_key_list('c')",
	};
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE TABLE p(id INTEGER PRIMARY KEY)");
	for (i = 0; i < sizeof(questions) / sizeof(questions[0]); i++)
		read_gives(&b, questions[i], "[]");
	fixture_write_ok(&b, "CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(id), x); CREATE INDEX i ON c(x)");
	read_gives(&b, questions[0], "[[0,0,\"p\",\"p\",\"id\",\"NO ACTION\",\"NO ACTION\",\"NONE\"]]");
	read_gives(&b, questions[1], "[[0,\"i\",0,\"c\",0]]");
	read_gives(&b, questions[2], "[[0,2,\"x\"]]");
	read_gives(&b, questions[3], "[[0,2,\"x\",0,\"BINARY\",1],[1,-1,null,0,\"BINARY\",0]]");
	read_gives(&b, questions[4], "[[0,2,\"x\"]]");
	fixture_write_ok(&b, "DROP INDEX i; CREATE INDEX i ON c(p)");
	read_gives(&b, questions[2], "[[0,1,\"p\"]]");
	fixture_write_ok(&b, "DROP TABLE c");
	for (i = 0; i < sizeof(questions) / sizeof(questions[0]); i++)
		read_gives(&b, questions[i], "[]");
	write_gives(&b, "PRAGMA index_list(n); CREATE TABLE n(a UNIQUE); PRAGMA index_list(n)",
		    "[[0,\"sqlite_autoindex_n_1\",1,\"u\",0]]");
	fixture_fini(&b);
}

static int change_schema(void *db)
{
	UNIT_EQ(sqlite3_exec(db, "CREATE VIEW other AS SELECT 1; DROP VIEW other", NULL, NULL, NULL), SQLITE_OK);
	return 0;
}

static void read_fails(struct query_fixture *b, const char *sql, const char *message)
{
	char *body = fixture_body(sql, "rows");

	UNIT_EQ(fixture_read(b, body), QUERY_FAILED);
	UNIT_STR_EQ(b->error.message, message);
	free(body);
}

/* The progress handler commits DDL while the reader loads the schema, so what it has loaded is always outdated. */
static void test_reads_work_while_the_schema_keeps_changing(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE VIRTUAL TABLE f USING fts5(w); INSERT INTO f VALUES ('a'), ('a');"
			     "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1); CREATE TABLE t AS SELECT 'x' AS v");
	sqlite3_progress_handler(b.reader_db, 50, change_schema, b.writer_db);
	UNIT_EQ(feed_reader_first(&(struct feed_reader){.db = b.reader_db}, &(uint64_t){0}, &b.error), QUERY_CONFLICT);
	for (int is_cached = 0; is_cached < 2; is_cached++) {
		read_gives(&b, "SELECT rowid FROM f('a')", "[[1],[2]]");
		read_gives(&b, "SELECT id FROM r", "[]");
		read_gives(&b, "SELECT count(*) FROM t", "[[1]]");
		read_fails(&b, "SELECT missing FROM t", "no such column: missing");
		read_fails(&b, "SELECT missing FROM f", "no such column: missing");
		read_fails(&b, "SELECT json(w) FROM f", "malformed JSON");
	}
	fixture_fini(&b);
}

static void test_schemas_use_json_full_text_and_rtree(void)
{
	struct query_fixture b;

	fixture_init(&b);
	fixture_write_ok(
	    &b, "CREATE TABLE j(b TEXT CHECK(json_valid(b)), k AS (json_extract(b,'$.a')), d DEFAULT (json_array(1)));"
		"CREATE INDEX ji ON j(b->>'a'); CREATE VIEW jv AS SELECT json_object('a',k) AS o FROM j");
	fixture_write_ok(&b, "INSERT INTO j(b) VALUES('{\"a\":3}')");
	read_gives(&b, "SELECT j.*, o FROM j, jv WHERE b->>'a' = 3",
		   "[[\"{\\\"a\\\":3}\",3,\"[1]\",\"{\\\"a\\\":3}\"]]");
	fixture_write_ok(
	    &b, "CREATE TABLE t(id INTEGER PRIMARY KEY, txt); CREATE VIRTUAL TABLE f4 USING fts4(txt);"
		"CREATE VIRTUAL TABLE f5 USING fts5(txt); CREATE VIRTUAL TABLE box USING rtree(id, x0, x1);"
		"CREATE TRIGGER tr AFTER INSERT ON t BEGIN INSERT INTO f4(docid, txt) VALUES(new.id, new.txt);"
		"INSERT INTO f5(rowid, txt) VALUES(new.id, new.txt); INSERT INTO box VALUES(new.id, 1, 2); END;"
		"CREATE VIEW v AS SELECT f4.txt, bm25(f5) < 0, x1 FROM f4, f5, box WHERE f5 MATCH 'honey' AND f5.rowid "
		"= f4.docid AND box.id = f4.docid");
	write_gives(&b, "INSERT INTO t(txt) VALUES('honey'),('wax'); SELECT * FROM v", "[[\"honey\",1,2.0]]");
	read_gives(&b, "SELECT * FROM v", "[[\"honey\",1,2.0]]");
	fixture_write_ok(&b, "ALTER TABLE j RENAME COLUMN d TO e");
	fixture_fini(&b);
}

/* A restored file may name in its schema what clients may not call: the rest of it works. */
static void test_schemas_from_elsewhere_reach_no_function_that_is_not_allowed(void)
{
	static const char *const refused[] = {"INSERT INTO l(a) VALUES(1)", "INSERT INTO x(a) VALUES(1)",
					      "INSERT INTO d(a) VALUES(1)", "INSERT INTO t(a) VALUES(1)"};
	struct query_fixture b;
	size_t i;

	fixture_init(&b);
	run_elsewhere(
	    &b,
	    "CREATE TABLE l(a); CREATE TABLE x(a, b); CREATE TABLE d(a, b); CREATE "
	    "TABLE t(a);"
	    "CREATE TABLE good(a); CREATE VIEW s AS SELECT sql FROM sqlite_stmt; CREATE VIEW dl AS SELECT file FROM "
	    "pragma_database_list; CREATE VIEW st AS SELECT * FROM "
	    "dbstat;"
	    "CREATE TRIGGER tr AFTER INSERT ON t BEGIN SELECT load_extension('no'); END;"
	    "PRAGMA writable_schema=1; UPDATE sqlite_schema SET sql='CREATE TABLE x(a, b AS (load_extension(''no'')) "
	    "STORED)' WHERE name='x'; UPDATE sqlite_schema SET sql='CREATE TABLE d(a, b DEFAULT "
	    "(load_extension(''no'')))' "
	    "WHERE name='d';"
	    "UPDATE sqlite_schema SET sql='CREATE TABLE l(a CHECK(sqlite_log(1,''x'') IS NULL))' WHERE name='l'");
	write_gives(&b, "INSERT INTO good VALUES(1); CREATE TABLE more(a); SELECT * FROM good", "[[1]]");
	for (i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		char *body = fixture_body(refused[i], "rows");

		CU_ASSERT_NOT_EQUAL(fixture_write(&b, body), QUERY_OK);
		CU_ASSERT_PTR_NOT_NULL(strstr(b.error.message, "() is not allowed"));
		if (strstr(b.error.message, "() is not allowed") == NULL)
			fprintf(stderr, "%s: %s\n", refused[i], b.error.message);
		free(body);
	}
	CU_ASSERT_EQUAL(fixture_read(&b, "{\"sql\":\"SELECT * FROM s\"}"), QUERY_FAILED);
	CU_ASSERT_EQUAL(fixture_read(&b, "{\"sql\":\"SELECT * FROM st\"}"), QUERY_FAILED);
	CU_ASSERT_EQUAL(fixture_read(&b, "{\"sql\":\"SELECT * FROM dl\"}"), QUERY_FAILED);
	read_gives(&b, "SELECT * FROM good", "[[1]]");
	fixture_fini(&b);
}

/* Each answer must be JSON, which fixture_json() checks. */
static void test_statements_that_write_answer_in_one_shape(void)
{
	static const char *const statements[] = {
	    "PRAGMA incremental_vacuum(5)",
	    "PRAGMA incremental_vacuum",
	    "PRAGMA optimize",
	    "PRAGMA optimize(-1)",
	    "PRAGMA user_version=3",
	    "PRAGMA application_id(3)",
	    "DELETE FROM big WHERE 0 RETURNING *",
	    "UPDATE big SET a=1 WHERE 0",
	    "INSERT INTO big VALUES(1) RETURNING a AS x, a AS x",
	    "WITH n AS (SELECT 1) INSERT INTO big SELECT * FROM n",
	    "SELECT optimize(f) FROM f",
	    "REINDEX",
	    "ANALYZE",
	    "EXPLAIN DELETE FROM big",
	    "CREATE TABLE IF NOT EXISTS big(a)",
	};
	static const char *const formats[] = {"rows", "objects"};
	struct query_fixture b;
	char script[200];
	size_t i, k;

	fixture_init(&b);
	run_elsewhere(&b, "PRAGMA auto_vacuum=2; VACUUM");
	fixture_write_ok(&b, "CREATE VIRTUAL TABLE f USING fts4(a); INSERT INTO f VALUES('x'); CREATE TABLE big(a);");
	for (i = 0; i < sizeof(statements) / sizeof(statements[0]); i++) {
		for (k = 0; k < 2; k++) {
			char *body = fixture_body(statements[i], formats[k]);

			fixture_write_ok(&b, "INSERT INTO big SELECT zeroblob(90000); DELETE FROM big");
			CU_ASSERT_EQUAL(fixture_write(&b, body), QUERY_OK);
			fixture_check_json(&b);
			free(body);
		}
		snprintf(script, sizeof(script), "SELECT 1; %s; SELECT 2", statements[i]);
		write_gives(&b, script, "[[2]]");
	}
	fixture_write_ok(&b, "INSERT INTO big SELECT zeroblob(90000); DELETE FROM big");
	fixture_write_ok(&b, "PRAGMA incremental_vacuum(5)");
	CU_ASSERT_PTR_NOT_NULL(
	    strstr((char *)b.out.data, "{\"status\":\"ok\",\"rows_affected\":0,\"last_insert_id\":0,"));
	fixture_fini(&b);
}

static void test_a_select_that_writes_goes_to_the_writer(void)
{
	struct query_fixture b;
	enum query_kind kind;

	fixture_init(&b);
	fixture_write_ok(&b, "CREATE VIRTUAL TABLE f USING fts4(a)");
	fixture_write_ok(&b, "INSERT INTO f VALUES('x')");
	fixture_write_ok(&b, "INSERT INTO f VALUES('y')");
	CU_ASSERT_EQUAL(fixture_classify_sql(&b, "SELECT Optimize(f) FROM f LIMIT 1", &kind), QUERY_OK);
	CU_ASSERT_EQUAL(kind, QUERY_KIND_WRITE);
	write_gives(&b, "SELECT Optimize(f) FROM f LIMIT 1", "[[\"Index optimized\"]]");
	fixture_fini(&b);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"counters go on within a request and end with it", test_counters_go_on_within_a_request_and_end_with_it},
	    {"triggers and receipts see the request's own counters",
	     test_triggers_and_receipts_see_the_requests_own_counters},
	    {"PRAGMAs show the schema as it is", test_pragmas_show_the_schema_as_it_is},
	    {"reads work while the schema keeps changing", test_reads_work_while_the_schema_keeps_changing},
	    {"schemas use JSON, full text and R-tree", test_schemas_use_json_full_text_and_rtree},
	    {"schemas from elsewhere reach no function that is not allowed",
	     test_schemas_from_elsewhere_reach_no_function_that_is_not_allowed},
	    {"statements that write answer in one shape", test_statements_that_write_answer_in_one_shape},
	    {"a SELECT that writes goes to the writer", test_a_select_that_writes_goes_to_the_writer},
	    {NULL, NULL},
	};

	return unit_run("shared_connections", tests);
}
