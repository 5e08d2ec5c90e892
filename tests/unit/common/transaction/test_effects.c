/* test_effects.c - which pipelines may commit. A wrong "no" would execute a write twice after a failover. */
#include "common/transaction/effects.h"
#include "tests/unit/unit.h"

#define RUN(sql)    "{\"type\":\"execute\",\"stmt\":{\"sql\":\"" sql "\"}},"
#define SCRIPT(sql) "{\"type\":\"sequence\",\"sql\":\"" sql "\"},"
#define STORE(sql)  "{\"type\":\"store_sql\",\"sql_id\":1,\"sql\":\"" sql "\"},"
#define RUN_STORED  "{\"type\":\"execute\",\"stmt\":{\"sql_id\":1}},"
#define RUN_IF(type, sql)                                                                                              \
	"{\"type\":\"batch\",\"batch\":{\"steps\":[{\"condition\":{\"type\":\"" type "\"},\"stmt\":{\"sql\":\"" sql    \
	"\"}}]}},"
#define WRITE RUN("DELETE FROM t")

static bool may_commit(struct baton baton, const char *requests)
{
	struct query_error error;
	struct buf body = {0};
	struct pipeline p;
	bool result;

	buf_printf(&body, "{\"requests\":[%s{\"type\":\"close\"}]}", requests);
	UNIT_EQ(pipeline_parse(&p, body.data, body.len, FORM_V3_PIPELINE, &(struct query_request_limits){0}, &error),
		QUERY_OK);
	result = pipeline_may_commit(&p, &baton);
	pipeline_fini(&p);
	buf_fini(&body);
	return result;
}

UNIT_TEST(outside_a_transaction_a_write_commits_unless_begin_surely_precedes_it)
{
	const struct baton b = {0};

	CU_ASSERT(!may_commit(b, RUN("begin immediate transaction;") WRITE RUN("SAVEPOINT x") RUN("RELEASE x")));
	CU_ASSERT(!may_commit(b, SCRIPT("BEGIN; DELETE FROM t; SELECT 'x; COMMIT'")));
	CU_ASSERT(!may_commit(b, RUN("BEGIN READONLY") STORE("SELECT 1") RUN_STORED RUN("COMMIT")));
	CU_ASSERT(!may_commit(b, RUN("PRAGMA foreign_keys = ON") RUN("PRAGMA user_version") RUN("")));
	CU_ASSERT(may_commit(b, RUN("PRAGMA user_version = 1")));
	CU_ASSERT(!may_commit(b, RUN("PRAGMA main.table_info(t)") RUN("PRAGMA [user_version]")));
	CU_ASSERT(may_commit(b, RUN("PRAGMA main.user_version = 1")));
	CU_ASSERT(may_commit(b, RUN("WITH x AS (SELECT 1) DELETE FROM t")));
	CU_ASSERT(may_commit(b, RUN("BEGIN WRONG") WRITE));
	CU_ASSERT(may_commit(b, RUN("BEGIN; SELECT 1") WRITE));
	CU_ASSERT(may_commit(b, RUN_IF("ok", "BEGIN") WRITE));
	CU_ASSERT(may_commit(b, SCRIPT("SELECT wrong; BEGIN") WRITE));
	CU_ASSERT(may_commit(b, SCRIPT("BEGIN; DELETE FROM t; END")));
	CU_ASSERT(may_commit(b, RUN("SAVEPOINT x") RUN("BEGIN") WRITE RUN("RELEASE x")));
	CU_ASSERT(may_commit(b, STORE("DELETE FROM t") RUN_STORED));
	CU_ASSERT(may_commit(baton_parse("of an older release"), WRITE));
}

UNIT_TEST(inside_a_transaction_only_its_end_commits)
{
	struct baton b = {.id = "", .state.lost = LOST_TRANSACTION};

	CU_ASSERT(!may_commit(b, RUN("COMMIT")));
	CU_ASSERT(!may_commit(b, WRITE RUN_STORED RUN("RELEASE x") RUN("ROLLBACK")));
	CU_ASSERT(may_commit(b, RUN_STORED RUN("COMMIT")));
	CU_ASSERT(may_commit(b, RUN("ROLLBACK") WRITE));
	CU_ASSERT(may_commit(b, RUN_IF("is_autocommit", "DELETE FROM t")));
	b.has_written = true;
	CU_ASSERT(may_commit(b, STORE("COMMIT") RUN_STORED));
	b.hides_commit = true;
	CU_ASSERT(may_commit(b, RUN_STORED) && may_commit(b, RUN("RELEASE x")));
}
