/* test_schema_watch.c - a node that cannot read the schema says so, and says when it can again. */
#include "node/health/schema_watch.h"

#include <unistd.h>

#include "common/base/clock.h"
#include "tests/unit/common/store/store_fixture.h"

static void run(struct fixture *f, const char *sql)
{
	char *why = NULL;

	if (sqlite3_exec(f->w, sql, NULL, NULL, &why) != SQLITE_OK) {
		fprintf(stderr, "%s: %s\n", sql, why);
		CU_FAIL("SQLite refuses it");
	}
	sqlite3_free(why);
	fixture_commit(f);
}

/* Whether the watch comes to say so; text is the last thing that it said. */
static bool comes_to_be(struct schema_watch *w, bool readable, char text[ERRMSG_TEXT_MAX])
{
	uint64_t end_ms = clock_mono_ms() + 10000;

	while (schema_watch_is_readable(w, text, ERRMSG_TEXT_MAX) != readable && clock_mono_ms() < end_ms)
		usleep(5000);
	return schema_watch_is_readable(w, text, ERRMSG_TEXT_MAX) == readable;
}

static void test_a_schema_that_cannot_be_parsed_is_told(void)
{
	char text[ERRMSG_TEXT_MAX];
	struct schema_watch *w;
	struct errmsg em = {0};
	struct fixture f;

	fixture_new(&f);
	run(&f, "CREATE TABLE t(a); CREATE VIEW v AS SELECT a FROM t; PRAGMA writable_schema=1");
	UNIT_OK(schema_watch_create(&w, f.s, NULL, &em), &em);
	CU_ASSERT_PTR_NOT_NULL_FATAL(w);
	CU_ASSERT(schema_watch_is_readable(w, text, sizeof(text)));
	run(&f, "UPDATE sqlite_schema SET sql='CREATE VIEW v AS SELECT a OF TOMORROW t' WHERE name='v'; PRAGMA "
		"schema_version=100");
	CU_ASSERT(comes_to_be(w, false, text));
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "malformed database schema (v)"));
	run(&f, "UPDATE sqlite_schema SET sql='CREATE VIEW v AS SELECT a FROM t' WHERE name='v'; PRAGMA "
		"schema_version=101");
	CU_ASSERT(comes_to_be(w, true, text));
	CU_ASSERT_STRING_EQUAL(text, "");
	schema_watch_free(w);
	CU_ASSERT(schema_watch_is_readable(NULL, text, sizeof(text)));
	fixture_close(&f);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"a schema that cannot be parsed is told", test_a_schema_that_cannot_be_parsed_is_told},
	    {NULL, NULL},
	};

	return unit_run("schema watch", tests);
}
