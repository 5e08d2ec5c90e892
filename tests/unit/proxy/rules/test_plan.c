/* test_plan.c - proxy/rules/plan.h. */
#include <stdio.h>

#include "proxy/rules/plan.h"
#include "tests/unit/unit.h"

#define BATON(flags)                                                                                                   \
	"00000000000000000000000000000000000000000000000000" flags "0100000000000000"                                  \
	"0200000000000000"
#define READING BATON("01")
#define WRITING BATON("11")
#define HIDING  BATON("31")

#define RUN(sql)              "{\"type\":\"execute\",\"stmt\":{\"sql\":\"" sql "\"}}"
#define STORE(id, sql)        "{\"type\":\"store_sql\",\"sql_id\":" #id ",\"sql\":\"" sql "\"},"
#define STORED(id)            "{\"type\":\"execute\",\"stmt\":{\"sql_id\":" #id "}}"
#define SCRIPT(sql)           "{\"type\":\"sequence\",\"sql\":\"" sql "\"}"
#define STEP(sql)             "{\"stmt\":{\"sql\":\"" sql "\"}}"
#define STEP_IF(sql, cond)    "{\"stmt\":{\"sql\":\"" sql "\"},\"condition\":" cond "}"
#define PIPELINE(requests)    "{\"requests\":[" requests "]}"
#define CURSOR(steps)         "{\"batch\":{\"steps\":[" steps "]}}"
#define BATCH(steps)          PIPELINE("{\"type\":\"batch\",\"batch\":{\"steps\":[" steps "]}}")
#define AUTOCOMMIT            "{\"type\":\"is_autocommit\"}"
#define NOT(cond)             "{\"type\":\"not\",\"cond\":" cond "}"
#define AFTER(step, op, cond) "{\"type\":\"" op "\",\"conds\":[{\"type\":\"ok\",\"step\":" #step "}," cond "]}"
#define PROBE                 "," STEP_IF("SELECT 1", AUTOCOMMIT)
#define WRITE                 "DELETE FROM t"

enum knowledge { KNOWN, TOO_LARGE, UNKNOWN };

struct example {
	const char *baton;
	enum knowledge knowledge;
	const char *body;
	const char *plan;
};

static void describe(struct buf *out, const struct plan *plan)
{
	static const char *const keys[] = {"no key", "own key", "key", "key for reads"};

	buf_printf(out, "%s%s%s%s%s%s%c", keys[plan->key], plan->may_commit ? ", commits" : "",
		   plan->may_commit && plan->is_bound ? ", bound" : "", plan->may_begin ? ", begins" : "",
		   plan->as_pipeline ? ", converted" : "", plan->wants_values ? ", values" : "", '\0');
}

static void check(const struct example *e)
{
	const enum pipeline_form form = e->body[2] == 'b' ? FORM_CURSOR : FORM_V3_PIPELINE;
	const struct baton baton = baton_parse(e->baton);
	struct journal *j = journal_create("token", e->baton);
	struct journals journals;
	struct query_error error;
	struct buf text = {0};
	struct pipeline p;
	struct plan plan;

	journals_init(&journals);
	j->can_replay = e->knowledge == KNOWN;
	j->knows_stored_sql = j->began_with_begin = e->knowledge != UNKNOWN;
	UNIT_EQ(pipeline_parse(&p, e->body, strlen(e->body), form, &(struct query_request_limits){0}, &error),
		QUERY_OK);
	plan = plan_request(&p, &baton, j, e->knowledge != UNKNOWN, false);
	describe(&text, &plan);
	if (strcmp((const char *)text.data, e->plan) != 0)
		printf("\n%s\n", e->body);
	UNIT_STR_EQ((const char *)text.data, e->plan);
	buf_fini(&text);
	pipeline_fini(&p);
	journal_free(&journals, j);
}

#define CHECK_ALL(examples)                                                                                            \
	for (size_t i = 0; i < sizeof(examples) / sizeof((examples)[0]); i++)                                          \
	check(&(examples)[i])

UNIT_TEST(only_a_request_that_commits_once_gets_a_key)
{
	static const struct example examples[] = {
	    {NULL, KNOWN, PIPELINE(RUN("SELECT 1")), "no key"},
	    {NULL, KNOWN, PIPELINE(RUN(WRITE)), "key, commits"},
	    {NULL, KNOWN, PIPELINE(RUN(WRITE) "," RUN(WRITE)), "no key, commits"},
	    {NULL, KNOWN, PIPELINE(RUN("VACUUM")), "no key, commits"},
	    {NULL, KNOWN, PIPELINE(RUN("BEGIN") "," RUN(WRITE)), "no key, begins, values"},
	    {NULL, KNOWN, PIPELINE(RUN("BEGIN") "," RUN(WRITE) "," RUN("COMMIT")), "key, commits"},
	    {WRITING, KNOWN, PIPELINE(RUN(WRITE)), "no key, values"},
	    {WRITING, KNOWN, PIPELINE(RUN("COMMIT")), "key, commits, bound"},
	    {WRITING, KNOWN, PIPELINE(RUN("ROLLBACK") "," RUN(WRITE)), "key, commits"},
	    {READING, KNOWN, PIPELINE(RUN("COMMIT")), "key for reads, values"},
	};

	CHECK_ALL(examples);
}

UNIT_TEST(a_transaction_that_cannot_be_replayed_is_not_put_at_risk)
{
	static const struct example examples[] = {
	    {WRITING, UNKNOWN, PIPELINE(RUN("COMMIT")), "no key, commits, bound"},
	    {READING, UNKNOWN, PIPELINE(RUN("COMMIT")), "no key"},
	    {WRITING, TOO_LARGE, PIPELINE(RUN("COMMIT")), "key, commits, bound"},
	    {WRITING, TOO_LARGE, PIPELINE(RUN(WRITE " RETURNING *") "," RUN("COMMIT")), "no key, commits, bound"},
	};

	CHECK_ALL(examples);
}

UNIT_TEST(stored_sql_counts_by_its_text)
{
	static const struct example examples[] = {
	    {HIDING, KNOWN, PIPELINE(STORE(1, "RELEASE a") STORE(2, WRITE) STORED(2) "," STORED(1)), "no key, values"},
	    {WRITING, KNOWN, PIPELINE(STORE(1, "COMMIT") STORED(1)), "key, commits, bound"},
	    {HIDING, KNOWN, PIPELINE(STORED(9)), "no key, values"},
	    {HIDING, UNKNOWN, PIPELINE(STORED(9)), "no key, commits"},
	    {NULL, KNOWN, PIPELINE(STORE(1, "SAVEPOINT a") STORED(1) "," RUN(WRITE)), "no key, commits, begins"},
	};

	CHECK_ALL(examples);
}

UNIT_TEST(a_write_after_a_test_for_autocommit_mode_needs_a_guard)
{
	static const struct example examples[] = {
	    {WRITING, KNOWN, BATCH(STEP(WRITE) "," STEP_IF(WRITE, AFTER(0, "and", NOT(AUTOCOMMIT)))), "no key, values"},
	    {WRITING, KNOWN, BATCH(STEP(WRITE) "," STEP_IF(WRITE, AFTER(0, "or", NOT(AUTOCOMMIT)))),
	     "key, commits, bound"},
	    {WRITING, KNOWN, BATCH(STEP(WRITE) "," STEP_IF(WRITE, AUTOCOMMIT)), "key, commits, bound"},
	    {WRITING, KNOWN, BATCH(STEP(WRITE) PROBE "," STEP(WRITE)), "key, commits, bound"},
	};

	CHECK_ALL(examples);
}

UNIT_TEST(a_cursor_becomes_a_pipeline_only_for_its_key)
{
	static const struct example examples[] = {
	    {NULL, KNOWN, CURSOR(STEP("SELECT 1") PROBE), "no key"},
	    {NULL, KNOWN, CURSOR(STEP(WRITE) PROBE), "key, commits, converted"},
	    {NULL, KNOWN, CURSOR(STEP(WRITE) "," STEP("SELECT * FROM huge")), "no key, commits"},
	    {WRITING, KNOWN, CURSOR(STEP(WRITE) PROBE), "no key, values"},
	    {WRITING, KNOWN, CURSOR(STEP("COMMIT") PROBE), "key, commits, bound, converted"},
	    {READING, KNOWN, CURSOR(STEP("SELECT * FROM huge") "," STEP("COMMIT")), "no key, values"},
	};

	CHECK_ALL(examples);
}

static bool may_leave_temporaries(const char *body)
{
	struct journal *j = journal_create("token", NULL);
	struct journals journals;
	struct query_error error;
	struct pipeline p;
	bool result;

	journals_init(&journals);
	UNIT_EQ(pipeline_parse(&p, body, strlen(body), FORM_V3_PIPELINE, &(struct query_request_limits){0}, &error),
		QUERY_OK);
	plan_request(&p, &(struct baton){0}, j, true, false);
	result = j->may_have_temporaries;
	pipeline_fini(&p);
	journal_free(&journals, j);
	return result;
}

UNIT_TEST(temporary_objects_are_recognised_by_their_tokens)
{
	CU_ASSERT(may_leave_temporaries(PIPELINE(RUN("create/**/temp table x(n)"))));
	CU_ASSERT(may_leave_temporaries(PIPELINE(RUN("CREATE TEMPORARY VIEW v AS SELECT 1"))));
	CU_ASSERT(may_leave_temporaries(PIPELINE(RUN("CREATE TABLE[Temp] . x(n)"))));
	CU_ASSERT(may_leave_temporaries(PIPELINE(RUN("CREATE TABLE IF NOT EXISTS'temp'.x(n)"))));
	CU_ASSERT(
	    may_leave_temporaries(PIPELINE("{\"type\":\"sequence\",\"sql\":\"SELECT 1;CREATE TABLE temp.x(n)\"}")));
	CU_ASSERT(!may_leave_temporaries(PIPELINE(RUN("CREATE TABLE x(attempts)"))));
	CU_ASSERT(!may_leave_temporaries(PIPELINE(RUN("CREATE TABLE temp(temp DEFAULT 'temp.x') -- CREATE TEMP"))));
}
