/* test_effects.c - which pipelines may commit. A wrong "no" would execute a write twice after a failover. */
#include "engine/transaction/effects.h"
#include "tests/unit/unit.h"

#define RUN(sql)    "{\"type\":\"execute\",\"stmt\":{\"sql\":\"" sql "\"}},"
#define SCRIPT(sql) "{\"type\":\"sequence\",\"sql\":\"" sql "\"},"
#define STORE(sql)  "{\"type\":\"store_sql\",\"sql_id\":1,\"sql\":\"" sql "\"},"
#define RUN_STORED  "{\"type\":\"execute\",\"stmt\":{\"sql_id\":1}},"
#define RUN_IF(type, sql)                                                                                              \
	"{\"type\":\"batch\",\"batch\":{\"steps\":[{\"condition\":{\"type\":\"" type "\"},\"stmt\":{\"sql\":\"" sql    \
	"\"}}]}},"
#define WRITE RUN("DELETE FROM t")

static size_t commit_count(struct baton baton, const char *requests, bool *may_commit)
{
	struct query_error error;
	struct buf body = {0};
	struct pipeline p;
	size_t count;

	buf_printf(&body, "{\"requests\":[%s{\"type\":\"close\"}]}", requests);
	UNIT_EQ(pipeline_parse(&p, body.data, body.len, FORM_V3_PIPELINE, &(struct query_request_limits){0}, &error),
		QUERY_OK);
	*may_commit = pipeline_may_commit(&p, &baton);
	count = pipeline_commit_count(&p, &baton);
	pipeline_fini(&p);
	buf_fini(&body);
	return count;
}

static bool may_commit(struct baton baton, const char *requests)
{
	bool result;

	commit_count(baton, requests, &result);
	return result;
}

UNIT_TEST(an_idempotency_key_needs_at_most_one_commit)
{
	const struct baton none = {0}, open = {.id = "", .state.health = HEALTH_LOST, .has_written = true};
	bool unused;

	UNIT_EQ(commit_count(none, RUN("BEGIN") WRITE WRITE, &unused), 0);
	UNIT_EQ(commit_count(none, RUN("SELECT 1") WRITE RUN("SELECT 1"), &unused), 1);
	UNIT_EQ(commit_count(none, RUN("BEGIN") WRITE RUN_IF("is_autocommit", "DELETE FROM t") RUN("END"), &unused), 1);
	UNIT_EQ(commit_count(open, WRITE RUN("COMMIT") RUN("ROLLBACK"), &unused), 1);
	UNIT_EQ(commit_count(open, RUN("COMMIT") WRITE, &unused), 2);
	UNIT_EQ(commit_count(none, WRITE WRITE WRITE, &unused), 2);
	UNIT_EQ(commit_count(none, SCRIPT("DELETE FROM t; DELETE FROM t"), &unused), 2);
	UNIT_EQ(commit_count(none, STORE("DELETE FROM t") RUN_STORED RUN_STORED, &unused), 2);
	UNIT_EQ(commit_count(none, RUN("VACUUM"), &unused), 2);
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
	struct baton b = {.id = "", .state.health = HEALTH_LOST};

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
