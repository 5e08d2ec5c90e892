/* test_rows_reader.c - another node's answers in JSON, errors and writes: what comes out, however the bytes are cut. */
#include "engine/rows/rows_reader.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/engine/rows/rows_events.h"

#define JSON_TYPE "application/json"

static void test_errors(void)
{
	static const struct {
		const char *text, *expected;
	} errors[] = {
	    {"{\"status\":\"error\",\"code\":\"CONSTRAINT\",\"message\":\"no \\\"such\\\" \\u00e4\",\"statement\":2}\n",
	     "refused CONSTRAINT 2 no \"such\" \xC3\xA4; "},
	    {"{\"status\":\"error\",\"code\":\"NEWER\",\"message\":\"x\",\"more\":[{\"code\":1}]}",
	     "refused INTERNAL -1 x; "},
	    {"{\"message\":7,\"statement\":-1,\"code\":\"TIMEOUT\",\"status\":\"error\"}", "refused TIMEOUT -1 ; "},
	    {"{\"status\":\"error\"}", "refused INTERNAL -1 ; "},
	};
	size_t i;

	for (i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		assert_reads(409, JSON_TYPE, errors[i].text, strlen(errors[i].text), errors[i].expected);
		assert_reads(200, JSON_TYPE, errors[i].text, strlen(errors[i].text), errors[i].expected);
	}
}

static void test_damage(void)
{
	static const struct {
		const char *text, *why;
	} broken[] = {
	    {" ", "the text ends"},
	    {"[]", "not an object"},
	    {"7", "not an object"},
	    {"{}", "neither an error"},
	    {"{\"status\":[\"error\"],\"code\":{\"a\":1},\"message\":[],\"lsn\":[1]}", "neither an error"},
	    {"{\"status\":\"error\"", "the text ends"},
	    {"{\"status\":\"error\"}x", "end of the text"},
	    {"{\"status\":\"error\",\"status\":\"error\"}", "duplicate key"},
	    {"{\"status\":\"error\",\"message\":\"\xFF\"}", "not UTF-8"},
	    {"{\"status\":\"ok\",\"columns\":[\"a\"],\"types\":[\"\"],\"rows\":[[1]],\"row_count\":1,\"lsn\":1}",
	     "neither an error"},
	};
	struct buf out = {0}, large = {0};
	size_t i;

	for (i = 0; i < sizeof(broken) / sizeof(broken[0]); i++)
		assert_broken(JSON_TYPE, broken[i].text, strlen(broken[i].text), broken[i].why);
	for (i = 0; i < 65537; i++)
		buf_put_u8(&large, ' ');
	CU_ASSERT_EQUAL(read_events(&out, 307, JSON_TYPE, "", 0, 1, true), ROWS_BROKEN);
	CU_ASSERT_PTR_NOT_NULL(strstr((char *)out.data, "HTTP 307 without a body"));
	buf_clear(&out);
	CU_ASSERT_EQUAL(read_events(&out, 500, JSON_TYPE, large.data, large.len, 1000, false), ROWS_BROKEN);
	CU_ASSERT_PTR_NOT_NULL(strstr((char *)out.data, "too long"));
	buf_fini(&large);
	buf_fini(&out);
}

/* ---- answers to writes */

/* expected NULL: it is no answer to a write. */
static void assert_written(const char *text, const char *expected, uint64_t rows)
{
	const struct rows_reader_options options = {.writes = true};
	struct query_error error = {.statement = -1};
	struct errmsg em = {0};
	struct rows_reader *r;
	enum rows_event event;
	const char *written;
	size_t i, len;

	UNIT_OK(rows_reader_create(&r, 200, JSON_TYPE, &options, &em), &em);
	for (i = 0; i < strlen(text); i++) {
		CU_ASSERT_EQUAL(rows_reader_feed(r, text + i, 1), DB_OK);
		CU_ASSERT_EQUAL(rows_reader_next(r, &error), ROWS_MORE);
	}
	rows_reader_finish(r);
	event = rows_reader_next(r, &error);
	CU_ASSERT_EQUAL(event, expected != NULL ? ROWS_DONE : ROWS_BROKEN);
	if (event == ROWS_DONE && expected != NULL) {
		written = rows_reader_written(r, &len);
		CU_ASSERT_EQUAL_FATAL(len, strlen(expected));
		CU_ASSERT_EQUAL(memcmp(written, expected, len), 0);
		CU_ASSERT_EQUAL(rows_reader_rows(r), rows);
		CU_ASSERT_EQUAL(rows_reader_lsn(r), 77);
	}
	rows_reader_free(r);
}

static void test_writes(void)
{
#define END ",\"lsn\":77,\"node\":\"n,\\\"lsn\\\":1\",\"time_ms\":1.250}\n"
#define ONE "\"rows_affected\":1,\"last_insert_id\":-4"
#define ROWS                                                                                                           \
	"\"columns\":[\"row_count\"],\"types\":[\"\"],\"rows\":[{\"row_count\":5,\"lsn\":6},{\"row_count\":"           \
	"{\"$blob\":\"AA==\"}}],\"row_count\":2," ONE
	assert_written("{\"status\":\"ok\"," ONE END, ONE, 0);
	assert_written("{\"status\":\"ok\"," ROWS ",\"repeated\":true" END, ROWS ",\"repeated\":true", 2);
	assert_written("{\"status\":\"ok\",\"results\":[{" ROWS "},{" ONE "},{" ROWS "}]" END,
		       "\"results\":[{" ROWS "},{" ONE "},{" ROWS "}]", 4);
	assert_written("{\"status\":\"ok\"" END, NULL, 0);
	assert_written("{\"status\":\"ok\"," ONE "}", NULL, 0);
	assert_written("{\"status\":\"ok\", " ONE ", \"lsn\": 77}", NULL, 0);
	assert_written("{" ONE END, NULL, 0);
	assert_written("{" ONE ",\"status\":\"ok\"" END, NULL, 0);
	assert_written("{\"status\":\"ok\"," ONE ",\"lsn\":77", NULL, 0);
	assert_written("{\"status\":\"ok\",\"results\":[1]" END, NULL, 0);
	assert_written("{\"status\":\"ok\",\"rows\":[[nul]]" END, NULL, 0);
}

static void test_types_and_limits(void)
{
	const struct rows_reader_options options = {.columns_max = 2, .row_bytes_max = 100};
	static const char head[] = "GzRows\0\1C\1\1a\0R\3\x7f", wide[] = "GzRows\0\1C\3\1a\1b\1c";
	struct query_error error = {.statement = -1};
	struct rows_reader *r;
	struct errmsg em = {0};

	CU_ASSERT_EQUAL(rows_reader_create(&r, 502, "text/html", NULL, &em), DB_INVALID);
	CU_ASSERT_PTR_NULL(r);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "HTTP 502"));
	CU_ASSERT_EQUAL(rows_reader_create(&r, 200, NULL, NULL, &em), DB_INVALID);
	CU_ASSERT_EQUAL(rows_reader_create(&r, 200, "application/jsonx", NULL, &em), DB_INVALID);
	UNIT_OK(rows_reader_create(&r, 200, "Application/JSON; charset=utf-8", NULL, &em), &em);
	rows_reader_free(r);
	UNIT_OK(rows_reader_create(&r, 200, TYPED_ROWS_TYPE, &options, &em), &em);
	CU_ASSERT_EQUAL(rows_reader_feed(r, head, sizeof(head) - 1), DB_OK);
	CU_ASSERT_EQUAL(rows_reader_next(r, &error), ROWS_RESULT);
	CU_ASSERT_EQUAL(rows_reader_next(r, &error), ROWS_BROKEN);
	CU_ASSERT_EQUAL(error.code, QUERY_TOO_LARGE);
	rows_reader_free(r);
	UNIT_OK(rows_reader_create(&r, 200, TYPED_ROWS_TYPE, &options, &em), &em);
	CU_ASSERT_EQUAL(rows_reader_feed(r, wide, sizeof(wide) - 1), DB_OK);
	CU_ASSERT_EQUAL(rows_reader_next(r, &error), ROWS_BROKEN);
	CU_ASSERT_PTR_NOT_NULL(strstr(error.message, "too many columns"));
	rows_reader_free(r);
	rows_reader_free(NULL);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"errors", test_errors},
	    {"what is neither an error nor an answer to a write", test_damage},
	    {"answers to writes", test_writes},
	    {"content types and limits", test_types_and_limits},
	    {NULL, NULL},
	};

	return unit_run("rows_reader", tests);
}
