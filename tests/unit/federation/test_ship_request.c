/* test_ship_request.c - requests sent whole to another node: parsed again they say the same, but for the references. */
#include "federation/plan/ship_request.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/unit.h"

static void assert_ships(const char *body, const char *expected)
{
	const struct query_request_limits limits = {0};
	struct query_error error = {.statement = -1};
	struct federated_request *fr;
	struct query_request *r, *again;
	struct buf out = {0};

	CU_ASSERT_EQUAL_FATAL(query_request_parse(&r, body, strlen(body), &limits, &error), QUERY_OK);
	CU_ASSERT_EQUAL_FATAL(federated_request_scan(&fr, r, NULL, &error), QUERY_OK);
	CU_ASSERT_PTR_NOT_NULL_FATAL(fr);
	ship_request_put(&out, fr, r->format, r->integer_texts, 1234);
	CU_ASSERT_EQUAL(query_request_parse(&again, out.data, out.len, &limits, &error), QUERY_OK);
	buf_put_u8(&out, '\0');
	CU_ASSERT_STRING_EQUAL((char *)out.data, expected);
	if (strcmp((char *)out.data, expected) != 0)
		fprintf(stderr, "%s\n", (char *)out.data);
	buf_fini(&out);
	query_request_free(again);
	federated_request_free(fr);
	query_request_free(r);
}

static void test_requests_to_ship(void)
{
	assert_ships("{\"sql\":\"SELECT * FROM h:1@t\",\"token\":\"secret\"}",
		     "{\"sql\":\"SELECT * FROM main.\\\"t\\\"\",\"consistency\":\"linearizable\",\"format\":\"rows\","
		     "\"timeout_ms\":1234}");
	assert_ships(
	    "{\"sql\":\"SELECT ?,?,?,?,?,? FROM h:1@t\",\"params\":[1,-9223372036854775808,1.0,null,\"a\\\"\\u0000b\","
	    "{\"$blob\":\"AP8=\"}],\"format\":\"ndjson\",\"consistency\":\"session\",\"min_lsn\":5,"
	    "\"timeout_ms\":9,\"request_id\":\"r\\\"1\"}",
	    "{\"sql\":\"SELECT ?,?,?,?,?,? FROM main.\\\"t\\\"\",\"params\":[1,-9223372036854775808,1.0,null,"
	    "\"a\\\"\\u0000b\",{\"$blob\":\"AP8=\"}],\"consistency\":\"session\",\"format\":\"ndjson\","
	    "\"timeout_ms\":1234,\"min_lsn\":5,\"request_id\":\"r\\\"1\"}");
	assert_ships(
	    "{\"statements\":[{\"sql\":\"DELETE FROM h:1@t WHERE a=:a\",\"params\":{\"a\":{\"$real\":\"-inf\"}}},"
	    "{\"sql\":\"SELECT "
	    "1\"}],\"consistency\":\"stale\",\"max_lag_ms\":7,\"format\":\"objects\",\"integers\":\"text\"}",
	    "{\"statements\":[{\"sql\":\"DELETE FROM main.\\\"t\\\" WHERE "
	    "a=:a\",\"params\":{\"a\":{\"$real\":\"-inf\"}}},"
	    "{\"sql\":\"SELECT "
	    "1\"}],\"consistency\":\"stale\",\"format\":\"objects\",\"integers\":\"text\",\"timeout_ms\":1234,"
	    "\"max_lag_ms\":7}");
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"requests to ship", test_requests_to_ship},
	    {NULL, NULL},
	};

	return unit_run("ship_request", tests);
}
