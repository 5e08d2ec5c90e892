/*
 * test_like_and_glob.c - LIKE and GLOB search indexes, match whatever SQLite matches, and can be interrupted; large values and
 * long patterns leave the threads for which others wait.
 */
#include "tests/unit/engine/query/query_fixture.h"

#include "engine/query/conn.h"

#define LONG_PATTERN "'%' || hex(zeroblob(520)) || '1%'"

/* Only the end of the long text resembles LONG_PATTERN, because each such position costs a thousand comparisons. */
static void fixture_fill(struct query_fixture *b)
{
	fixture_init(b);
	fixture_write_ok(b, "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT COLLATE NOCASE, g TEXT);"
			    "CREATE INDEX ta ON t(a); CREATE INDEX tg ON t(g);"
			    "INSERT INTO t(a, g) VALUES('abc', 'abc'),"
			    "('x' || printf('%.*c', 1050000, 'w') || hex(zeroblob(5000)) || '1y', 'x')");
}

static void read_is(struct query_fixture *b, const char *sql, const char *rows)
{
	char *body = fixture_body(sql, "rows");

	CU_ASSERT_EQUAL(fixture_read(b, body), QUERY_ANSWERED);
	CU_ASSERT_PTR_NOT_NULL(memmem(b->out.data, b->out.len, rows, strlen(rows)));
	free(body);
}

static enum query_outcome read_briskly(struct query_fixture *b, const char *sql)
{
	const struct query_read_limits limits = {.ops_max = UINT32_MAX};
	char *body = fixture_body(sql, "rows");
	enum query_outcome outcome = fixture_read_with(b, body, &limits, NULL);

	if (outcome == QUERY_FAILED)
		fprintf(stderr, "%s: %s\n", sql, b->error.message);
	free(body);
	return outcome;
}

/* SQLite's own take half a minute for them. */
static void test_long_needles_are_found_or_not(void)
{
	struct query_fixture b;

	fixture_fill(&b);
	read_is(&b, "SELECT instr(hex(zeroblob(4000000)), hex(zeroblob(2000000)) || '1')", "\"rows\":[[0]]");
	read_is(&b, "SELECT length(replace(hex(zeroblob(4000000)), hex(zeroblob(2000000)) || '1', ''))",
		"\"rows\":[[8000000]]");
	fixture_fini(&b);
}

static void test_prefixes_are_searched_in_indexes(void)
{
	struct query_fixture b;

	fixture_fill(&b);
	read_is(&b, "EXPLAIN QUERY PLAN SELECT id FROM t WHERE a LIKE 'abc%'", "SEARCH t USING COVERING INDEX ta");
	read_is(&b, "EXPLAIN QUERY PLAN SELECT id FROM t WHERE g GLOB 'abc*'", "SEARCH t USING COVERING INDEX tg");
	read_is(&b, "SELECT id FROM t WHERE a LIKE 'AB%'", "\"rows\":[[1]]");
	CU_ASSERT(!query_conn_is_spent(b.reader));
	fixture_fini(&b);
}

static void test_long_patterns_and_texts_match(void)
{
	struct query_fixture b;

	fixture_fill(&b);
	read_is(&b, "SELECT id FROM t WHERE a LIKE '%1Y'", "\"rows\":[[2]]");
	CU_ASSERT(query_conn_is_spent(b.reader));
	read_is(&b, "SELECT id FROM t WHERE a LIKE " LONG_PATTERN, "\"rows\":[[2]]");
	fixture_fini(&b);
	fixture_fill(&b);
	read_is(&b, "SELECT id FROM t WHERE g NOT GLOB '*' || hex(zeroblob(520))", "\"rows\":[[1],[2]]");
	CU_ASSERT(query_conn_is_spent(b.reader));
	fixture_fini(&b);
}

static void test_stored_schemas_have_long_patterns(void)
{
	struct query_fixture b;

	fixture_fill(&b);
	fixture_write_ok(&b, "CREATE VIEW v AS SELECT id FROM t WHERE a LIKE " LONG_PATTERN ";"
			     "CREATE TABLE c(a CHECK(a NOT LIKE '%0000000000000000000000000000000000000000000000000000"
			     "00000000000000000000000000000000000000001'), n DEFAULT 0);"
			     "CREATE TRIGGER r AFTER INSERT ON c WHEN new.a NOT GLOB " LONG_PATTERN
			     " BEGIN UPDATE c SET n = 1; END");
	read_is(&b, "SELECT * FROM v", "\"rows\":[[2]]");
	fixture_write_ok(&b, "INSERT INTO c(a) VALUES('a')");
	CU_ASSERT_EQUAL(fixture_write(&b, "{\"sql\":\"INSERT INTO c(a) VALUES(hex(zeroblob(520)) || '1')\"}"),
			QUERY_CONSTRAINT);
	read_is(&b, "SELECT a, n FROM c", "\"rows\":[[\"a\",1]]");
	fixture_fini(&b);
}

static void test_what_is_large_leaves_the_brisk(void)
{
	struct query_fixture b;

	fixture_fill(&b);
	CU_ASSERT_EQUAL(read_briskly(&b, "SELECT id FROM t WHERE a LIKE 'abc%'"), QUERY_ANSWERED);
	CU_ASSERT_EQUAL(read_briskly(&b, "SELECT length(a) FROM t"), QUERY_OVER_BUDGET);
	CU_ASSERT_EQUAL(read_briskly(&b, "SELECT 'a' LIKE " LONG_PATTERN), QUERY_OVER_BUDGET);
	CU_ASSERT(!query_conn_is_spent(b.reader));
	b.writer->write_pace = QUERY_BRISK;
	CU_ASSERT_NOT_EQUAL(fixture_write(&b, "{\"sql\":\"UPDATE t SET a = a || 'z' WHERE id = 2\"}"), QUERY_OK);
	CU_ASSERT(query_write_outgrew_pace(b.writer));
	CU_ASSERT_EQUAL(fixture_write(&b, "{\"sql\":\"UPDATE t SET nothing = 1\"}"), QUERY_SQL_ERROR);
	CU_ASSERT(!query_write_outgrew_pace(b.writer));
	b.writer->write_pace = QUERY_PROVEN;
	fixture_write_ok(&b, "UPDATE t SET a = a || 'z' WHERE id = 2 AND a LIKE " LONG_PATTERN);
	CU_ASSERT(!query_conn_is_spent(b.writer));
	read_is(&b, "SELECT length(a) FROM t", "\"rows\":[[3],[1060004]]");
	fixture_fini(&b);
}

/* Of tables with CHECK(id GLOB …), and of those with documents, all requests stay. */
static void test_long_patterns_and_longer_values_stay_with_the_brisk(void)
{
	struct query_fixture b;
	int i;

	fixture_fill(&b);
	fixture_write_ok(&b, "CREATE TABLE u(id CHECK(id GLOB '[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]"
			     "[0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]')); CREATE TABLE doc(text)");
	b.writer->write_pace = QUERY_BRISK;
	for (i = 0; i < 3; i++) {
		fixture_write_ok(&b, "INSERT INTO u VALUES('0123abcd-9876')");
		CU_ASSERT_EQUAL(fixture_write(&b, "{\"sql\":\"INSERT INTO u VALUES('0123abcd-987x')\"}"),
				QUERY_CONSTRAINT);
		fixture_write_ok(&b, "INSERT INTO doc VALUES(hex(zeroblob(200000)))");
		CU_ASSERT_EQUAL(read_briskly(&b, "SELECT length(text), text LIKE '%1' FROM doc"), QUERY_ANSWERED);
		CU_ASSERT_EQUAL(read_briskly(&b, "SELECT 'a' LIKE '%' || hex(zeroblob(60))"), QUERY_ANSWERED);
	}
	read_is(&b, "SELECT count(*), (SELECT count(*) FROM doc) FROM u", "[[3,3]]");
	fixture_fini(&b);
}

/* Full text reads its tables by statements of its own. */
static void test_large_documents_leave_the_brisk(void)
{
	static const char *const modules[] = {"fts4", "fts5"};
	static const char *const snippets[] = {"SELECT length(snippet(f)) FROM f WHERE f MATCH 'b'",
					       "SELECT length(snippet(f, 0, '', '', '', 9)) FROM f WHERE f MATCH 'b'"};
	struct query_fixture b;
	char sql[300];
	size_t i;

	for (i = 0; i < sizeof(modules) / sizeof(modules[0]); i++) {
		fixture_init(&b);
		snprintf(
		    sql, sizeof(sql),
		    "CREATE VIRTUAL TABLE f USING %s(x); INSERT INTO f VALUES(hex(zeroblob(900000)) || ' a'),('a b')",
		    modules[i]);
		fixture_write_ok(&b, sql);
		CU_ASSERT_EQUAL(read_briskly(&b, "SELECT length(x) FROM f WHERE f MATCH 'b'"), QUERY_ANSWERED);
		CU_ASSERT_EQUAL(read_briskly(&b, "SELECT length(x) FROM f WHERE f MATCH 'a'"), QUERY_OVER_BUDGET);
		CU_ASSERT_EQUAL(read_briskly(&b, snippets[i]), QUERY_OVER_BUDGET);
		b.writer->write_pace = QUERY_BRISK;
		CU_ASSERT_NOT_EQUAL(fixture_write(&b, "{\"sql\":\"DELETE FROM f\"}"), QUERY_OK);
		CU_ASSERT(query_write_outgrew_pace(b.writer));
		fixture_fini(&b);
	}
}

/* A client's own values may be as large as they are. */
static void test_large_parameters_are_written_at_once(void)
{
	static const char begin[] = "{\"sql\":\"INSERT INTO t(g) VALUES(?)\",\"params\":[\"";
	const size_t len = 3 << 20;
	char *body = malloc(sizeof(begin) + len + 4);
	struct query_fixture b;

	CU_ASSERT_PTR_NOT_NULL_FATAL(body);
	strcpy(body, begin);
	memset(body + sizeof(begin) - 1, 'p', len);
	strcpy(body + sizeof(begin) - 1 + len, "\"]}");
	fixture_fill(&b);
	b.writer->write_pace = QUERY_BRISK;
	CU_ASSERT_EQUAL(fixture_write(&b, body), QUERY_OK);
	fixture_fini(&b);
	free(body);
}

static bool take_all(void *arg, struct buf *out)
{
	buf_put(arg, out->data, out->len);
	buf_clear(out);
	return true;
}

static void test_what_was_begun_is_ended(void)
{
	static const char sql[] =
	    "SELECT hex(zeroblob(5000)) UNION ALL SELECT a LIKE " LONG_PATTERN " FROM t WHERE id = 2";
	struct buf all = {0};
	const struct query_read_limits limits = {0};
	const struct query_sink sink = {take_all, &all, 4096};
	char *body = fixture_body(sql, "rows");
	struct query_fixture b;

	fixture_fill(&b);
	CU_ASSERT_EQUAL(fixture_read_with(&b, body, &limits, &sink), QUERY_ANSWERED);
	CU_ASSERT_PTR_NOT_NULL(memmem(b.out.data, b.out.len, "[1]]", 4));
	fixture_fini(&b);
	buf_fini(&all);
	free(body);
}

/* Lets the guard be asked so many times. */
static bool countdown(void *arg)
{
	int *left = arg;

	return --*left < 0;
}

/* Single operations of SQLite that take the product of two lengths, or more. */
static void test_no_operation_runs_without_end(void)
{
	static const char *const endless[] = {
	    "SELECT hex(zeroblob(400000)) LIKE '%' || hex(zeroblob(20000)) || '1%'",
	    "SELECT hex(zeroblob(400000)) GLOB '*' || hex(zeroblob(20000)) || '1*'",
	    "SELECT hex(zeroblob(4000000)) LIKE '%000000000000000000000000000000000000000000001%'",
	    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT max(length(hex(zeroblob(9000000)) "
	    "|| i)) FROM c",
	    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT length(json_group_array(i)) FROM c",
	    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT length(group_concat(i)) FROM c",
	};
	struct query_fixture b;
	enum query_outcome outcome;
	char sql[400];
	size_t i;
	int left;

	for (i = 0; i < sizeof(endless) / sizeof(endless[0]); i++) {
		char *body = fixture_body(endless[i], "rows");

		fixture_fill(&b);
		left = 20;
		b.reader->guard.yields = countdown;
		b.reader->guard.yields_arg = &left;
		outcome = fixture_read(&b, body);
		if (outcome != QUERY_OVER_BUDGET)
			fprintf(stderr, "%s: %d %s\n", body, outcome, b.error.message);
		CU_ASSERT_EQUAL(outcome, QUERY_OVER_BUDGET);
		left = 20;
		b.writer->guard.yields = countdown;
		b.writer->guard.yields_arg = &left;
		free(body);
		snprintf(sql, sizeof(sql), "INSERT INTO t(g) %s", endless[i]);
		body = fixture_body(sql, "rows");
		CU_ASSERT_EQUAL(fixture_write(&b, body), QUERY_TIMEOUT);
		free(body);
		fixture_fini(&b);
	}
}

/* A SELECT whose common table expressions are copied 2^levels times when it is prepared. */
static char *doubling_body(int levels)
{
	struct buf sql = {0};
	char *body;
	int i;

	buf_puts(&sql, "WITH c0(x) AS (SELECT 1)");
	for (i = 1; i <= levels; i++)
		buf_printf(&sql, ", c%d(x) AS (SELECT x FROM c%d UNION ALL SELECT x FROM c%d)", i, i - 1, i - 1);
	buf_printf(&sql, " SELECT count(*) FROM c%d", levels);
	buf_put_u8(&sql, '\0');
	body = fixture_body((const char *)sql.data, "rows");
	buf_fini(&sql);
	return body;
}

static void test_what_takes_long_to_prepare_is_found_out_elsewhere(void)
{
	const struct query_read_limits late = {.deadline_ms = 1}, none = {0};
	enum query_kind kind = QUERY_KIND_WRITE;
	char *body = doubling_body(12);
	struct query_request *r = fixture_parse(body);
	struct query_fixture b;

	fixture_init(&b);
	CU_ASSERT_EQUAL(query_classify_briefly(b.reader, r, &kind, &b.error), QUERY_OVER_BUDGET);
	CU_ASSERT_EQUAL(query_classify_within(b.reader, r, &late, &kind, &b.error), QUERY_TIMEOUT);
	b.error = (struct query_error){.statement = -1};
	CU_ASSERT_EQUAL(query_classify_within(b.reader, r, &none, &kind, &b.error), QUERY_OK);
	CU_ASSERT_EQUAL(kind, QUERY_KIND_READ);
	query_request_free(r);
	free(body);
	fixture_fini(&b);
}

/* SQLite reads a changed schema whole, whatever it was asked to prepare. */
static void test_large_schema_is_read_at_once(void)
{
	struct query_request *r = fixture_parse("{\"sql\":\"INSERT INTO t7(b) VALUES(1)\"}");
	enum query_kind kind = QUERY_KIND_READ;
	struct query_fixture b;
	struct buf sql = {0};
	int i;

	fixture_init(&b);
	for (i = 0; i < 3000; i++)
		buf_printf(&sql, "CREATE TABLE t%d(a INTEGER PRIMARY KEY, b TEXT UNIQUE, c DEFAULT (1 + 2));", i);
	buf_put_u8(&sql, '\0');
	CU_ASSERT_EQUAL(sqlite3_exec(b.writer_db, (const char *)sql.data, NULL, NULL, NULL), SQLITE_OK);
	CU_ASSERT_EQUAL(query_classify_briefly(b.reader, r, &kind, &b.error), QUERY_ANSWERED);
	CU_ASSERT_EQUAL(kind, QUERY_KIND_WRITE);
	buf_fini(&sql);
	query_request_free(r);
	fixture_fini(&b);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"long needles are found or not", test_long_needles_are_found_or_not},
	    {"prefixes are searched in indexes", test_prefixes_are_searched_in_indexes},
	    {"long patterns and texts match", test_long_patterns_and_texts_match},
	    {"stored schemas have long patterns", test_stored_schemas_have_long_patterns},
	    {"what is large leaves the brisk", test_what_is_large_leaves_the_brisk},
	    {"long patterns and longer values stay with the brisk",
	     test_long_patterns_and_longer_values_stay_with_the_brisk},
	    {"large documents leave the brisk", test_large_documents_leave_the_brisk},
	    {"large parameters are written at once", test_large_parameters_are_written_at_once},
	    {"what was begun is ended", test_what_was_begun_is_ended},
	    {"no operation runs without end", test_no_operation_runs_without_end},
	    {"what takes long to prepare is found out elsewhere",
	     test_what_takes_long_to_prepare_is_found_out_elsewhere},
	    {"large schema is read at once", test_large_schema_is_read_at_once},
	    {NULL, NULL}};

	if (guard_watch_memory() != SQLITE_OK) {
		fprintf(stderr, "SQLite's memory cannot be watched\n");
		return 1;
	}
	return unit_run("like_and_glob", tests);
}
