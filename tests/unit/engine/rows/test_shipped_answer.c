/*
 * test_shipped_answer.c - another node's answer on its way to our client: the same bytes as if it had been asked
 * directly.
 *
 * Each request is read by query_read() twice, as JSON and as typed rows; the typed rows, fed in pieces of every size,
 * must become the JSON.
 */
#include "engine/rows/shipped_answer.h"

#include "tests/unit/engine/query/query_fixture.h"

/* A request, and both answers of the node that has the tables. */
struct asked {
	struct query_request *request;
	size_t statements;
	struct buf json;  /* up to its LSN */
	struct buf typed; /* whole */
};

static void read_as(struct query_fixture *b, struct query_request *r, bool typed, struct buf *out)
{
	const struct query_read_limits limits = {0};

	r->typed = typed;
	CU_ASSERT_EQUAL(query_read(b->reader, r, &limits, NULL, clock_mono_us(), out, &b->error), QUERY_ANSWERED);
}

static void ask(struct asked *a, struct query_fixture *b, const char *sql, size_t statements, enum query_format format)
{
	char *body = fixture_body(sql, "rows");
	char *end;

	*a = (struct asked){.request = fixture_parse(body), .statements = statements};
	free(body);
	read_as(b, a->request, true, &a->typed);
	a->request->format = format;
	read_as(b, a->request, false, &a->json);
	if (format == QUERY_NDJSON)
		return;
	buf_put_u8(&a->json, '\0');
	end = strstr((char *)a->json.data, ",\"lsn\":42,");
	CU_ASSERT_PTR_NOT_NULL_FATAL(end);
	a->json.len = (size_t)(end - (char *)a->json.data);
}

static void asked_fini(struct asked *a)
{
	query_request_free(a->request);
	buf_fini(&a->json);
	buf_fini(&a->typed);
}

/* Feeds len bytes in pieces of step, and takes out what is there after each piece when it streams. */
static void feed(struct shipped_answer *answer, const struct buf *bytes, size_t len, size_t step, struct buf *sent)
{
	size_t at, piece;

	for (at = 0; at < len; at += piece) {
		piece = step < len - at ? step : len - at;
		shipped_answer_feed(answer, bytes->data + at, piece);
		while (shipped_answer_read(answer, 10) && sent != NULL) {
			buf_put(sent, answer->out.data, answer->out.len);
			shipped_answer_sent(answer);
		}
		while (shipped_answer_read(answer, SIZE_MAX))
			;
	}
}

static void assert_same(struct query_fixture *b, const char *sql, size_t statements, enum query_format format)
{
	struct asked a;
	size_t step;

	ask(&a, b, sql, statements, format);
	for (step = 1; step <= a.typed.len; step += 1 + step / 8) {
		struct shipped_answer answer;

		shipped_answer_init(&answer, a.request, statements, false);
		shipped_answer_begin(&answer, 200, TYPED_ROWS_TYPE);
		feed(&answer, &a.typed, a.typed.len, step, NULL);
		CU_ASSERT_EQUAL(answer.end, ROWS_MORE);
		rows_reader_finish(answer.reader);
		CU_ASSERT_TRUE(shipped_answer_read(&answer, SIZE_MAX));
		CU_ASSERT_EQUAL(answer.end, ROWS_DONE);
		CU_ASSERT_EQUAL_FATAL(answer.out.len, a.json.len);
		CU_ASSERT_TRUE(a.json.len == 0 || memcmp(answer.out.data, a.json.data, a.json.len) == 0);
		shipped_answer_fini(&answer);
	}
	asked_fini(&a);
}

static void fill(struct query_fixture *b)
{
	fixture_init(b);
	fixture_write_ok(
	    b, "CREATE TABLE t(id INTEGER PRIMARY KEY, name VARCHAR(20), amount REAL, x BLOB, \"a \"\"b\"\"\")");
	fixture_write_ok(
	    b, "INSERT INTO t VALUES (1,'a\xC3\xA9',1.5,x'006263',NULL),(-9223372036854775808,'',-9e999,x'',0),"
	       "(9223372036854775807,char(0)||'\"b\\'||char(10),0.1,'t',128),(5,CAST(x'41ff42e282' AS TEXT),1e300,"
	       "zeroblob(70),printf('%.80c','x'))");
}

static void test_reads_are_answered_as_if_asked_directly(void)
{
	static const char *const texts[] = {
	    "SELECT * FROM t",
	    "SELECT id, id, 1 AS \"id:1\", name AS id FROM t",
	    "SELECT * FROM t WHERE 0",
	    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 300) SELECT i, i / 7.0 FROM n",
	};
	struct query_fixture b;
	size_t i;

	fill(&b);
	for (i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		assert_same(&b, texts[i], 1, QUERY_ROWS);
		assert_same(&b, texts[i], 1, QUERY_OBJECTS);
		assert_same(&b, texts[i], 1, QUERY_NDJSON);
	}
	assert_same(&b, "SELECT * FROM t; SELECT 1 WHERE 0; SELECT 2 AS b", 3, QUERY_ROWS);
	assert_same(&b, "SELECT * FROM t; SELECT 1 WHERE 0; SELECT 2 AS b", 3, QUERY_OBJECTS);
	fixture_fini(&b);
}

static void test_each_statement_has_a_result(void)
{
	struct query_fixture b;
	struct asked a;
	size_t statements;

	fixture_init(&b);
	ask(&a, &b, "SELECT 1; SELECT 2", 2, QUERY_ROWS);
	for (statements = 1; statements <= 3; statements++) {
		struct shipped_answer answer;

		shipped_answer_init(&answer, a.request, statements, false);
		shipped_answer_begin(&answer, 200, TYPED_ROWS_TYPE);
		feed(&answer, &a.typed, a.typed.len, 100, NULL);
		rows_reader_finish(answer.reader);
		shipped_answer_read(&answer, SIZE_MAX);
		CU_ASSERT_EQUAL(answer.end, statements == 2 ? ROWS_DONE : ROWS_BROKEN);
		shipped_answer_fini(&answer);
	}
	asked_fini(&a);
	fixture_fini(&b);
}

/* ---- streams */

static void assert_error_without_count(sqlite3 *db, const struct buf *text)
{
	sqlite3_stmt *stmt;

	CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(db,
						 "SELECT json_extract(?1, '$.code') = 'TIMEOUT' AND "
						 "json_extract(?1, '$.row_count') IS NULL",
						 -1, &stmt, NULL),
			      SQLITE_OK);
	sqlite3_bind_text(stmt, 1, (char *)text->data, (int)text->len, SQLITE_STATIC);
	CU_ASSERT_EQUAL(sqlite3_step(stmt), SQLITE_ROW);
	CU_ASSERT_EQUAL(sqlite3_column_int(stmt, 0), 1);
	sqlite3_finalize(stmt);
}

/* Wherever the typed rows are cut behind the first row, the stream can be closed with an error. */
static void assert_breaks_off(struct query_fixture *b, const char *sql, size_t statements, enum query_format format)
{
	struct query_error error;
	struct asked a;
	sqlite3 *db;
	size_t cut;

	CU_ASSERT_EQUAL_FATAL(sqlite3_open(":memory:", &db), SQLITE_OK);
	query_error_set(&error, QUERY_TIMEOUT, "late");
	ask(&a, b, sql, statements, format);
	for (cut = 30; cut < a.typed.len; cut++) {
		struct shipped_answer answer;
		struct buf sent = {0};

		shipped_answer_init(&answer, a.request, statements, false);
		shipped_answer_put_status_last(&answer);
		shipped_answer_begin(&answer, 200, TYPED_ROWS_TYPE);
		feed(&answer, &a.typed, cut, 7, &sent);
		shipped_answer_break_off(&answer, &error);
		buf_put(&sent, answer.out.data, answer.out.len);
		assert_error_without_count(db, &sent);
		shipped_answer_fini(&answer);
		buf_fini(&sent);
	}
	sqlite3_close(db);
	asked_fini(&a);
}

static void test_streams_may_break_off_anywhere(void)
{
	struct query_fixture b;

	fixture_init(&b);
	assert_breaks_off(&b, "SELECT 1 AS a, 'x' AS b UNION ALL SELECT 2, 'y'", 1, QUERY_ROWS);
	assert_breaks_off(&b, "SELECT 1 AS a, 'x' AS b UNION ALL SELECT 2, 'y'", 1, QUERY_OBJECTS);
	assert_breaks_off(&b, "SELECT 1 AS a; SELECT 2 WHERE 0; VALUES (3, 4), (5, 6)", 3, QUERY_ROWS);
	fixture_fini(&b);
}

/* ---- writes */

static void test_writes_are_passed_on(void)
{
	static const char text[] =
	    "{\"status\":\"ok\",\"columns\":[\"a\"],\"types\":[\"\"],\"rows\":[{\"a\":1}],\"row_count\":1,"
	    "\"rows_affected\":1,\"last_insert_id\":1,\"lsn\":7,\"node\":\"n\",\"time_ms\":1.0}\n";
	struct query_request *r = fixture_parse("{\"sql\":\"DELETE FROM t RETURNING a\",\"format\":\"objects\"}");
	const struct buf bytes = {.data = (uint8_t *)text, .len = sizeof(text) - 1};
	size_t results = (size_t)(strstr(text, ",\"lsn\"") - text);
	struct shipped_answer answer;

	shipped_answer_init(&answer, r, 1, true);
	shipped_answer_begin(&answer, 200, "application/json");
	feed(&answer, &bytes, bytes.len, 9, NULL);
	rows_reader_finish(answer.reader);
	CU_ASSERT_TRUE(shipped_answer_read(&answer, SIZE_MAX));
	CU_ASSERT_EQUAL(answer.end, ROWS_DONE);
	CU_ASSERT_EQUAL_FATAL(answer.out.len, results);
	CU_ASSERT_EQUAL(memcmp(answer.out.data, text, results), 0);
	shipped_answer_fini(&answer);
	shipped_answer_init(&answer, r, 1, true);
	shipped_answer_begin(&answer, 502, "text/html");
	CU_ASSERT_EQUAL(answer.end, ROWS_BROKEN);
	CU_ASSERT_PTR_NOT_NULL(strstr(answer.error.message, "not a Grizzly node"));
	shipped_answer_fini(&answer);
	query_request_free(r);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"reads are answered as if asked directly", test_reads_are_answered_as_if_asked_directly},
	    {"each statement has a result", test_each_statement_has_a_result},
	    {"streams may break off anywhere", test_streams_may_break_off_anywhere},
	    {"writes are passed on", test_writes_are_passed_on},
	    {NULL, NULL},
	};

	return unit_run("shipped_answer", tests);
}
