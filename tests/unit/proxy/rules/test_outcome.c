/* test_outcome.c - proxy/rules/outcome.h, with the failures and keys that it works with. */
#include "proxy/rules/master_clock.h"
#include "proxy/rules/outcome.h"
#include "tests/unit/unit.h"

static const struct failure success, broken = {FAILURE_BROKEN, {.code = QUERY_NO_MASTER}};
static const struct failure expired = {FAILURE_REPORTED, {.code = QUERY_STREAM_EXPIRED}};
static const struct failure perhaps_expired = {FAILURE_REPORTED,
					       {.code = QUERY_STREAM_EXPIRED, .outcome_unknown = true}};
static const struct failure gone = {FAILURE_REPORTED, {.code = QUERY_GONE, .outcome_unknown = true}};

static struct outcome write_with(enum key_source key)
{
	return (struct outcome){.plan = {.key = key, .may_commit = true, .is_known = true}};
}

static struct outcome commit_with(enum key_source key)
{
	struct outcome o = write_with(key);

	o.plan.is_in_transaction = o.plan.is_bound = true;
	return o;
}

static enum next_step after(struct outcome *o, const struct failure *f)
{
	return outcome_after_attempt(o, &(struct attempt){.failure = f, .can_replay = true});
}

static enum next_step after_constraint(struct outcome *o)
{
	return outcome_after_attempt(o, &(struct attempt){.failure = &success, .has_statement_error = true});
}

UNIT_TEST(a_write_without_a_key_is_repeated_only_if_it_was_not_executed)
{
	struct outcome o = write_with(KEY_NONE);

	UNIT_EQ(after(&o, &(struct failure){FAILURE_UNSENT, {.code = QUERY_NO_MASTER}}), NEXT_SEND);
	UNIT_EQ(after(&o, &(struct failure){FAILURE_REPORTED, {.code = QUERY_NO_MASTER}}), NEXT_SEND);
	UNIT_EQ(after(&o, &broken), NEXT_RESPOND);
	CU_ASSERT(outcome_error(&o, &broken).outcome_unknown && outcome_error(&o, &broken).code != QUERY_NO_MASTER);
}

UNIT_TEST(a_failed_write_is_revoked_before_its_client_learns_of_it)
{
	struct outcome o = write_with(KEY_OF_PROXY), copy;

	UNIT_EQ(after(&o, &broken), NEXT_SEND);
	UNIT_EQ(after_constraint(&o), NEXT_REVOKE);
	copy = o;
	CU_ASSERT(outcome_after_revocation(&copy, REVOCATION_REVOKED, true) == NEXT_RESPOND && !copy.is_in_doubt);
	copy = o;
	CU_ASSERT(outcome_after_revocation(&copy, REVOCATION_UNKNOWN, true) == NEXT_RESPOND);
	CU_ASSERT(!outcome_is_told_by(&copy, &success) && outcome_error(&copy, &success).outcome_unknown);
	copy = o;
	copy.plan.is_federated = true;
	CU_ASSERT(outcome_after_revocation(&copy, REVOCATION_REVOKED, true) == NEXT_RESPOND && copy.is_in_doubt);
	UNIT_EQ(outcome_after_revocation(&o, REVOCATION_COMMITTED, true), NEXT_SEND);
	CU_ASSERT(after(&o, &success) == NEXT_RESPOND && !o.is_in_doubt);
}

UNIT_TEST(a_clients_key_is_never_revoked)
{
	struct outcome o = write_with(KEY_OF_CLIENT);

	UNIT_EQ(after(&o, &broken), NEXT_SEND);
	CU_ASSERT(after_constraint(&o) == NEXT_RESPOND && o.is_in_doubt);
}

UNIT_TEST(a_missing_record_settles_only_the_commit_of_its_own_stream)
{
	struct outcome o = commit_with(KEY_OF_PROXY);

	UNIT_EQ(after(&o, &broken), NEXT_SEND);
	CU_ASSERT(after(&o, &expired) == NEXT_REPLAY && !o.is_in_doubt);
	UNIT_EQ(outcome_give_up(&o, &expired), NEXT_RESPOND);
	CU_ASSERT(after(&o, &perhaps_expired) == NEXT_REPLAY && o.is_in_doubt);
	o.doubts_older_stream = true;
	CU_ASSERT(after(&o, &expired) == NEXT_REPLAY && o.is_in_doubt);
	UNIT_EQ(outcome_give_up(&o, &expired), NEXT_REVOKE);
}

UNIT_TEST(a_commit_without_a_key_is_not_replayed_after_a_lost_response)
{
	struct outcome o = commit_with(KEY_NONE);

	UNIT_EQ(after(&o, &broken), NEXT_SEND);
	CU_ASSERT(after(&o, &expired) == NEXT_RESPOND && o.is_in_doubt);
}

UNIT_TEST(an_unknown_transactions_commit_is_never_reported_as_undone)
{
	struct outcome o = commit_with(KEY_NONE);

	o.plan.is_known = false;
	CU_ASSERT(after(&o, &expired) == NEXT_RESPOND && !outcome_is_told_by(&o, &expired));
	UNIT_CONTAINS(outcome_error(&o, &expired).message, "may have been committed");
}

UNIT_TEST(only_a_failure_of_the_cluster_leads_to_a_replay)
{
	const struct outcome read = {.plan = {.is_known = true, .is_in_transaction = true}};
	struct failure f = expired;
	struct outcome o = read;

	UNIT_EQ(after(&o, &f), NEXT_REPLAY_IF_MOVED);
	f.error.reason = QUERY_REASON_LOCK_LOST;
	UNIT_EQ(after(&o, &f), NEXT_REPLAY);
	f.error.reason = QUERY_REASON_TOO_LONG;
	UNIT_EQ(after(&o, &f), NEXT_RESPOND);
}

UNIT_TEST(only_a_fresh_key_is_replaced_when_it_is_too_old)
{
	struct outcome o = write_with(KEY_OF_PROXY);

	CU_ASSERT(after(&o, &gone) == NEXT_SEND_NEW_KEY && !o.is_in_doubt);
	UNIT_EQ(outcome_after_attempt(&o, &(struct attempt){.failure = &gone, .key_age_ms = 251}), NEXT_SEND);
	CU_ASSERT(after(&o, &gone) == NEXT_SEND && o.is_in_doubt);
}

UNIT_TEST(a_gateways_error_is_not_taken_for_a_nodes)
{
	static const char timeout[] = "{\"status\":\"error\",\"code\":\"TIMEOUT\",\"message\":\"\"}";
	struct failure f;

	failure_of_status(&f, 504, true, timeout, strlen(timeout));
	CU_ASSERT(f.kind == FAILURE_REPORTED && f.error.code == QUERY_TIMEOUT);
	failure_of_status(&f, 504, false, timeout, strlen(timeout));
	UNIT_EQ(f.kind, FAILURE_BROKEN);
	failure_of_status(&f, 429, false, timeout, strlen(timeout));
	CU_ASSERT(f.kind == FAILURE_FOREIGN && f.error.code == QUERY_OVERLOADED);
	failure_of_status(&f, 503, true, "<html>", 6); /* Gateways such as Envoy send that header too. */
	UNIT_EQ(f.kind, FAILURE_BROKEN);
	failure_of_status(&f, 400, true, "{\"code\":\"BAD_REQUEST\"}", 22);
	UNIT_EQ(f.kind, FAILURE_FOREIGN);
}

UNIT_TEST(a_key_has_the_masters_time_whatever_the_local_clock_says)
{
	static const char response[] =
	    "{\"results\":[{\"response\":{\"result\":{\"rows\":[[{\"value\":\"1108152157184\"}]]}}}]}";
	const struct span text = {response, response + strlen(response)};
	struct master_clock c = {0};
	char key[UUID_SIZE];

	CU_ASSERT(!master_clock_is_current(&c, (struct local_time){0}));
	CU_ASSERT(master_clock_read(&c, text, 1000, (struct local_time){50, 7000}));
	master_clock_make_key(&c, (struct local_time){56, 1}, (const uint8_t *)"\xff\xff\xff\xff......", key);
	UNIT_STR_EQ(key, "01020304-0406-7fff-bfff-2e2e2e2e2e2e");
	CU_ASSERT(master_clock_is_current(&c, (struct local_time){240050, 247000}));
	CU_ASSERT(!master_clock_is_current(&c, (struct local_time){240051, 247001}));
	CU_ASSERT(!master_clock_is_current(&c, (struct local_time){50, 9000}));
	CU_ASSERT(!master_clock_is_current(&c, (struct local_time){50, 5000}));
	CU_ASSERT(master_clock_read(&c, text, 1001, (struct local_time){50, 7000}));
	CU_ASSERT(!master_clock_is_current(&c, (struct local_time){50, 7000}));
}

UNIT_TEST(a_key_keeps_its_bucket)
{
	struct outcome o = commit_with(KEY_OF_PROXY);

	outcome_choose_bucket(&o, 7);
	UNIT_EQ(after(&o, &broken), NEXT_SEND);
	outcome_choose_bucket(&o, 8);
	UNIT_EQ(o.bucket, 7);
	UNIT_EQ(outcome_after_revocation(&o, REVOCATION_COMMITTED, true), NEXT_SEND);
	UNIT_EQ(o.bucket, 7);
	CU_ASSERT(after(&o, &success) == NEXT_RESPOND && !o.is_in_doubt);
}
