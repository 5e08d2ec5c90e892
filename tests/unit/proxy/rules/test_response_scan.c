/* test_response_scan.c - proxy/rules/response_scan.h. tests/fuzz/fuzz_proxy.c divides and resumes responses. */
#include "proxy/rules/response_scan.h"
#include "tests/unit/unit.h"

#define REQUEST                                                                                                        \
	"{\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"BEGIN\"}},{\"type\":\"batch\",\"batch\":{\"steps\":" \
	"[{\"stmt\":{\"sql\":\"DELETE FROM t\"}},{\"stmt\":{\"sql\":\"SELECT 1\"}}]}}]}"
#define RESULT(rows, changes, more, rowid)                                                                             \
	"{\"cols\":[],\"rows\":[" rows "],\"affected_row_count\":" #changes more ",\"last_insert_rowid\":\"" #rowid    \
	"\"}"
#define RESPONSE(result, error, baton)                                                                                 \
	"{\"results\":[{\"type\":\"ok\",\"response\":{\"type\":\"execute\",\"result\":" RESULT(                        \
	    "", 0, "", 0) "}},{\"type\":\"ok\",\"response\":{\"type\":\"batch\",\"result\":{\"step_results\":[" result \
			  ",null],\"step_errors\":[null," error "]}}}],\"baton\":\"" baton "\",\"base_url\":null}\n"
#define ERROR(code, more) "{\"message\":\"m\",\"code\":\"" code "\"" more "}"
#define LOCKED            ERROR("SQLITE_BUSY", ",\"reason\":\"locked\"")
#define MARK              ",\"replay\":false"

struct run {
	struct pipeline pipeline;
	struct response_scan scan;
	struct failure failure;
	struct buf out;
};

static void scan(struct run *r, const char *response, const struct step_hint *expected)
{
	struct query_error error;

	*r = (struct run){.scan = {.pipeline = &r->pipeline, .expected = expected}};
	pipeline_parse(&r->pipeline, REQUEST, strlen(REQUEST), FORM_V3_PIPELINE, &(struct query_request_limits){0},
		       &error);
	response_scan_feed(&r->scan, (struct span){response, response + strlen(response)}, &r->out);
	response_scan_take_failure(&r->scan, &r->failure);
	buf_put_u8(&r->out, '\0');
}

static void finish(struct run *r)
{
	response_scan_fini(&r->scan);
	pipeline_fini(&r->pipeline);
	buf_fini(&r->out);
}

static uint64_t hash_of(const char *response, const struct step_hint *expected)
{
	struct run r;
	uint64_t hash;

	scan(&r, response, expected);
	UNIT_EQ(r.failure.kind, NO_FAILURE);
	hash = response_scan_replay_hash(&r.scan);
	finish(&r);
	return hash;
}

UNIT_TEST(replay_values_go_to_their_steps_and_not_to_the_client)
{
	struct run r;

	scan(&r, RESPONSE(RESULT("[{\"value\":\"\\\",\\\"replay\\\":\"}]", 1, ",\"replay\":\"ab\"", 3), LOCKED, "0f"),
	     NULL);
	UNIT_STR_EQ((const char *)r.out.data,
		    RESPONSE(RESULT("[{\"value\":\"\\\",\\\"replay\\\":\"}]", 1, "", 3), LOCKED, "0f"));
	UNIT_STR_EQ(r.scan.hints[2].value, "ab");
	UNIT_STR_EQ(r.scan.baton, "0f");
	CU_ASSERT(r.scan.hints[3].substitute == SUBSTITUTE_FAILURE && r.scan.has_statement_error && !r.scan.is_aborted);
	finish(&r);
}

UNIT_TEST(the_hash_has_what_a_program_can_learn)
{
	const uint64_t hash =
	    hash_of(RESPONSE(RESULT("[1e999]", 1, ",\"query_duration_ms\":1.5", 3), "null", "0f"), NULL);

	UNIT_EQ(hash_of(RESPONSE(RESULT("[1e999]", 1, ",\"query_duration_ms\":20.5", 3), "null", "aa"), NULL), hash);
	UNIT_NE(hash_of(RESPONSE(RESULT("[-1e999]", 1, "", 3), "null", "0f"), NULL), hash);
	UNIT_NE(hash_of(RESPONSE(RESULT("[1e999]", 2, "", 3), "null", "0f"), NULL), hash);
	UNIT_NE(hash_of(RESPONSE(RESULT("[1e999]", 1, "", 4), "null", "0f"), NULL), hash);
	UNIT_NE(hash_of(RESPONSE(RESULT("[1e999]", 1, "", 3), ERROR("SQLITE_ERROR", ""), "0f"), NULL), hash);
}

UNIT_TEST(the_substitute_for_a_failed_nowait_has_its_hash)
{
	static const struct step_hint hints[5] = {[3] = {.substitute = SUBSTITUTE_FAILURE}};
	const uint64_t hash = hash_of(RESPONSE("null", LOCKED, ""), NULL);

	UNIT_EQ(hash_of(RESPONSE("null", ERROR("SQLITE_ERROR", ""), ""), hints), hash);
	UNIT_NE(hash_of(RESPONSE("null", ERROR("SQLITE_ERROR", ""), ""), NULL), hash);
}

UNIT_TEST(the_substitute_for_a_marked_read_has_its_hash_but_cannot_resume_it)
{
	static const char marked[] = RESPONSE(RESULT("[7]", 0, MARK, 3), ERROR("SQLITE_TOOBIG", MARK), "");
	struct run r, other;
	uint64_t hash;

	scan(&r, marked, NULL);
	hash = response_scan_replay_hash(&r.scan);
	UNIT_STR_EQ((const char *)r.out.data, RESPONSE(RESULT("[7]", 0, "", 3), ERROR("SQLITE_TOOBIG", ""), ""));
	UNIT_EQ(hash_of(RESPONSE(RESULT("[1]", 0, "", 3), ERROR("SQLITE_ERROR", ""), ""), r.scan.hints), hash);
	UNIT_NE(hash_of(RESPONSE(RESULT("[1]", 0, "", 3), "null", ""), r.scan.hints), hash);
	UNIT_NE(hash_of(RESPONSE("null", ERROR("SQLITE_ERROR", ""), ""), r.scan.hints), hash);
	scan(&other, RESPONSE(RESULT("[8]", 0, MARK, 3), ERROR("SQLITE_TOOBIG", MARK), ""), NULL);
	UNIT_NE(response_scan_mark(&other.scan).hash, response_scan_mark(&r.scan).hash);
	finish(&other);
	finish(&r);
}

UNIT_TEST(a_failure_of_the_request_is_told_from_that_of_a_statement)
{
	struct run r;

	scan(&r, RESPONSE("null", ERROR("NO_QUORUM", ",\"outcome\":\"unknown\""), ""), NULL);
	CU_ASSERT(r.failure.kind == FAILURE_REPORTED && r.failure.error.code == QUERY_NO_QUORUM);
	CU_ASSERT(r.failure.error.outcome_unknown && !r.scan.has_statement_error);
	finish(&r);
	scan(&r, "{\"results\":[],\"baton\":null", NULL);
	UNIT_EQ(r.failure.kind, FAILURE_TRUNCATED);
	finish(&r);
	scan(&r, "<html>", NULL);
	UNIT_EQ(r.failure.kind, FAILURE_TRUNCATED);
	finish(&r);
}
