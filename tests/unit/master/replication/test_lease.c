/* test_lease.c - a node's rules for several hosts: the lease on both sides, promotion, the floor, members. */
#include "master/blockage.h"
#include "master/replication/lease.h"

#include <string.h>

#include "master/replication/member_versions.h"
#include "replica/promise.h"
#include "tests/unit/unit.h"

#define MS(ms) ((uint64_t)(ms)*1000)

/* One letter a node: voter, joining, leaving, read-only, removed. */
static struct members members_of(uint64_t version, const char *states, bool hosts)
{
	static const char letters[] = "vjlrx";
	static const enum members_state meanings[] = {MEMBERS_VOTER, MEMBERS_JOINING, MEMBERS_LEAVING, MEMBERS_READONLY,
						      MEMBERS_REMOVED};
	struct members m = {.version = version};
	size_t n;

	for (n = 0; states[n] != '\0'; n++)
		m.entries[n] =
		    (struct members_entry){meanings[strchr(letters, states[n]) - letters], 0, 1, 2, 3, 0, ""};
	if (hosts)
		members_set_host(&m, "10.0.0.1", 8080);
	return m;
}

/* The first node is master since 1000 ms. */
static struct lease lease_of(const char *states, bool hosts, uint64_t lease_ms, bool trusts_clocks)
{
	const struct members m = members_of(1, states, hosts);
	struct lease l;

	lease_init(&l, 0, lease_ms, trusts_clocks);
	lease_set_members(&l, &m, MS(1000));
	return l;
}

static void lease_counts_from_the_sending_time(void)
{
	struct lease l = lease_of("vvvr", true, 500, true);

	lease_on_echo(&l, 3, MS(1000), 500, MS(1001)); /* no voter */
	lease_on_echo(&l, 2, MS(9000), 500, MS(1001)); /* never sent */
	CU_ASSERT_EQUAL(lease_until_us(&l), 0);
	lease_on_echo(&l, 1, MS(1050), 500, MS(1400));
	lease_on_echo(&l, 1, MS(1000), 500, MS(1401)); /* overtaken */
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(1500));
	CU_ASSERT_EQUAL(lease_left_ms(&l, MS(1401)), 99);
	CU_ASSERT_EQUAL(lease_left_ms(&l, MS(1500)), 0);
}

UNIT_TEST(only_a_master_without_requests_sends_its_clock_less_often)
{
	struct lease l = lease_of("vvv", true, 500, false), trusting = lease_of("vvv", true, 500, true);

	UNIT_EQ(lease_pause_us(&l, MS(5999)), MS(50));
	UNIT_EQ(lease_pause_us(&l, MS(6000)), MS(100));
	UNIT_EQ(lease_pause_us(&trusting, MS(6000)), MS(50));
	lease_on_request(&l, MS(6000));
	UNIT_EQ(lease_pause_us(&l, MS(6001)), MS(50));
}

UNIT_TEST(a_master_relies_on_no_more_than_the_patience_of_each_replica)
{
	struct lease l = lease_of("vvv", true, 5000, true);

	lease_on_echo(&l, 1, MS(10000), 5000, MS(10001));
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(14500));
	lease_on_echo(&l, 1, MS(10100), 500, MS(10101)); /* it has restarted with another lease_ms */
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(10550));
	lease_on_echo(&l, 2, MS(10100), 9000, MS(10101));
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(14600));
}

UNIT_TEST(the_echo_of_a_removed_node_does_not_count_for_its_heir)
{
	struct members m = members_of(2, "vv", true);
	struct lease l = lease_of("vv", true, 500, true);

	lease_on_echo(&l, 1, MS(1050), 500, MS(1051));
	lease_set_members(&l, &m, MS(1060));
	UNIT_EQ(lease_until_us(&l), MS(1500));
	m.entries[1].generation = 1;
	lease_set_members(&l, &m, MS(1070));
	UNIT_EQ(lease_until_us(&l), 0);
}

static void lease_needs_both_sets_of_a_change(void)
{
	struct lease joining = lease_of("vvvj", true, 500, true), leaving = lease_of("vvl", true, 500, true);

	lease_on_echo(&joining, 1, MS(1100), 500, MS(1101));
	CU_ASSERT_EQUAL(lease_until_us(&joining), 0);
	lease_on_echo(&joining, 3, MS(1050), 500, MS(1101));
	CU_ASSERT_EQUAL(lease_until_us(&joining), MS(1500));
	lease_on_echo(&leaving, 2, MS(1100), 500, MS(1101));
	CU_ASSERT_EQUAL(lease_until_us(&leaving), 0);
}

static void one_host_or_one_voter_needs_no_echo(void)
{
	struct lease one_host = lease_of("vvv", false, 500, true), one_voter = lease_of("vr", true, 500, false);

	CU_ASSERT_EQUAL(lease_until_us(&one_host), LEASE_FOREVER);
	CU_ASSERT_EQUAL(lease_until_us(&one_voter), LEASE_FOREVER);
	CU_ASSERT_EQUAL(lease_left_ms(&one_voter, MS(99000)), 500);
}

static void by_default_an_echo_covers_only_the_past(void)
{
	struct lease l = lease_of("vvv", true, 500, false);

	lease_on_echo(&l, 1, MS(1000), 500, MS(1001));
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(1000));
	CU_ASSERT_EQUAL(lease_left_ms(&l, MS(1001)), 449);
	CU_ASSERT_EQUAL(lease_confirmers(&l), 3);
	lease_on_echo(&l, 2, MS(1300), 300, MS(1301));
	CU_ASSERT_EQUAL(lease_until_us(&l), MS(1300));
	CU_ASSERT_EQUAL(lease_trusted_until_us(&l), MS(1570));
	CU_ASSERT_EQUAL(lease_confirmers(&l), 5);
}

static void unanswered_master_binds_nobody_until_answers_return(void)
{
	struct lease l = lease_of("vvv", true, 500, true);

	CU_ASSERT_EQUAL(lease_clock(&l, MS(1499)), MS(1499));
	CU_ASSERT_EQUAL(lease_clock(&l, MS(1500)), 0);
	lease_on_echo(&l, 2, 0, 500, MS(3000));
	CU_ASSERT_EQUAL(lease_until_us(&l), 0);
	CU_ASSERT_EQUAL(lease_clock(&l, MS(3001)), MS(3001));
}

static bool promises(const struct promise *p, uint64_t term, uint64_t released_term, uint64_t now_ms)
{
	const struct wire_ask ask = {.hosts = true, .released_term = released_term};
	struct errmsg em = {0};

	return promise_check_term(p, term, &ask, MS(now_ms), &em) == DB_OK;
}

static void replica_is_bound_by_its_start_and_its_master(void)
{
	struct promise p;

	promise_init(&p, 33, 500, MS(1000));
	CU_ASSERT_FALSE(promises(&p, 66, 0, 1499));
	CU_ASSERT_EQUAL(promise_on_clock(&p, 1, 7, false, MS(1499)), 0);
	CU_ASSERT_EQUAL(promise_on_clock(&p, 33, 0, false, MS(1499)), 0);
	CU_ASSERT_TRUE(promises(&p, 66, 0, 1500));
	CU_ASSERT_EQUAL(promise_on_clock(&p, 33, 7, false, MS(2000)), 7);
	CU_ASSERT_TRUE(promises(&p, 33, 0, 2001));
	promise_set_term(&p, 33);
	CU_ASSERT_FALSE(promises(&p, 66, 32, 2499));
	CU_ASSERT_TRUE(promises(&p, 66, 33, 2001));
	promise_set_term(&p, 66);
	CU_ASSERT_EQUAL(promise_on_clock(&p, 33, 8, false, MS(2002)), 0);
	CU_ASSERT_TRUE(promises(&p, 67, 0, 2003));
	promise_init(&p, 0, 500, MS(3000)); /* a new node, whose first HELLO comes before the first clock */
	promise_set_term(&p, 1);
	CU_ASSERT_FALSE(promises(&p, 2, 0, 3499));
	CU_ASSERT_TRUE(promises(&p, 2, 0, 3500));
}

/* For how long a clock binds a replica that finds the master's host lost. */
static uint64_t firm_ms(uint64_t lease_ms, bool distrusts_clocks, uint64_t round_trip_ms, uint64_t since_start_ms)
{
	struct promise p;

	promise_init(&p, 33, lease_ms, MS(9000 - since_start_ms));
	p.round_trip_us = MS(round_trip_ms);
	promise_on_clock(&p, 33, 7, distrusts_clocks, MS(9000));
	UNIT_EQ(promise_bound_ms(&p, MS(9000)), lease_ms);
	promise_on_host_lost(&p);
	UNIT_EQ(promise_bound_ms(&p, MS(9000)) >= p.firm_us / 1000, true);
	return promise_bound_ms(&p, MS(9000));
}

UNIT_TEST(a_lost_host_frees_a_replica_early_only_if_no_master_relies_on_the_rest)
{
	UNIT_EQ(firm_ms(500, true, 0, 5000), 300);
	UNIT_EQ(firm_ms(500, true, 40, 5000), 380);
	UNIT_EQ(firm_ms(500, true, 200, 5000), 500);
	UNIT_EQ(firm_ms(200, true, 0, 5000), 200);
	UNIT_EQ(firm_ms(1000, true, 0, 5000), 1000);
	UNIT_EQ(firm_ms(500, false, 0, 5000), 500);
	UNIT_EQ(firm_ms(500, true, 0, 50), 450);
}

UNIT_TEST(a_probe_that_begins_late_gets_its_whole_time)
{
	struct promise p;

	promise_init(&p, 33, 500, MS(0));
	promise_on_clock(&p, 33, 7, true, MS(1000));
	UNIT_EQ(promise_probe_us(&p, MS(1150)), MS(150));
	UNIT_EQ(promise_probe_us(&p, MS(1350)), MS(100));
	UNIT_EQ(promise_probe_us(&p, MS(1400)), 0);
	promise_on_clock(&p, 33, 8, false, MS(2000));
	UNIT_EQ(promise_probe_us(&p, MS(2150)), 0);
}

static void term_is_begun_once_by_the_process_that_voted(void)
{
	struct errmsg em = {0};

	CU_ASSERT_EQUAL(promise_check_promotion(66, 66, 33, &em), DB_OK);
	CU_ASSERT_EQUAL(promise_check_promotion(66, 0, 33, &em), DB_INVALID);
	CU_ASSERT_EQUAL(promise_check_promotion(66, 66, 66, &em), DB_INVALID);
}

static void node_below_its_floor_does_not_start(void)
{
	const struct floor floor = {33, 100, 0, 0}, older = {1, 100, 0, 0}, shorter = {33, 99, 0, 0}, empty = {0};
	struct errmsg em = {0};

	CU_ASSERT_EQUAL(promise_check_floor(&floor, &floor, false, &em), DB_OK);
	CU_ASSERT_EQUAL(promise_check_floor(&floor, &older, true, &em), DB_STALE_TERM);
	CU_ASSERT_EQUAL(promise_check_floor(&floor, &shorter, false, &em), DB_STALE_TERM);
	CU_ASSERT_EQUAL(promise_check_floor(&floor, &shorter, true, &em), DB_OK);
	CU_ASSERT_EQUAL(promise_check_floor(&empty, &empty, false, &em), DB_OK);
	CU_ASSERT_EQUAL(promise_check_floor(&empty, &empty, true, &em), DB_STALE_TERM);
}

static enum db_err tell(struct member_versions *v, uint64_t version, const char *states, bool hosts)
{
	const struct members m = members_of(version, states, hosts);
	struct errmsg em = {0};
	bool newer;
	enum db_err err = member_versions_told(v, &m, &newer, &em);

	if (newer)
		member_versions_set(v, &m);
	return err;
}

static void members_change_one_committed_version_at_a_time(void)
{
	const struct members in_log = members_of(5, "vvv", true), older = members_of(4, "vvj", true);
	struct member_versions v;
	struct errmsg em = {0};

	member_versions_init(&v, &in_log);
	CU_ASSERT_EQUAL(member_versions_found(&v, &older, &em), DB_INVALID);
	CU_ASSERT_EQUAL(member_versions_found(&v, &in_log, &em), DB_OK);
	CU_ASSERT_EQUAL(tell(&v, 6, "vvl", true), DB_BUSY);
	member_versions_on_ready(&v);
	CU_ASSERT_EQUAL(tell(&v, 7, "vvl", true), DB_STALE_TERM);
	CU_ASSERT_EQUAL(tell(&v, 6, "vvl", true), DB_OK);
	CU_ASSERT_EQUAL(tell(&v, 6, "vvl", true), DB_OK);
	CU_ASSERT_EQUAL(tell(&v, 6, "vlv", true), DB_STALE_TERM);
	CU_ASSERT_EQUAL(tell(&v, 7, "vvx", true), DB_BUSY);
	CU_ASSERT_EQUAL(tell(&v, 7, "vvv", true), DB_OK); /* undone */
	CU_ASSERT_EQUAL(tell(&v, 99, "vxx", false), DB_STALE_TERM);
	v.recovering = true;
	CU_ASSERT_EQUAL(tell(&v, 99, "vxx", false), DB_OK);
}

static void async_commits_members_by_a_majority(void)
{
	const struct members m = members_of(5, "vvv", true);
	struct members_quorum quorums[2];

	member_versions_quorums(&m, DURABILITY_ASYNC, false, quorums);
	CU_ASSERT_EQUAL(quorums[0].acks, 2);
	member_versions_quorums(&m, DURABILITY_ASYNC, true, quorums);
	CU_ASSERT_EQUAL(quorums[0].acks, 1);
}

static void blocked_master_is_unfit_until_it_commits_or_its_hold_ends(void)
{
	struct wire_node_status master = {.role = WIRE_ROLE_MASTER, .promised_term = 3, .committed_lsn = 9};
	const struct wire_node_status replica = {.role = WIRE_ROLE_REPLICA};
	const uint64_t hold_ms = BLOCKAGE_HOLD_MS_MIN;
	struct blockage b = {0};

	blockage_note(&b, (struct wal_pos){3, 10}, 1);
	CU_ASSERT(blockage_check(&b, &master, 1));
	CU_ASSERT(blockage_check(&b, &replica, hold_ms) && !blockage_check(&b, &replica, hold_ms + 1));
	master.promised_term = 6;
	CU_ASSERT(!blockage_check(&b, &master, hold_ms));
	blockage_note(&b, (struct wal_pos){6, 10}, hold_ms + 1);
	CU_ASSERT(blockage_check(&b, &replica, 3 * hold_ms) && !blockage_check(&b, &replica, 3 * hold_ms + 1));
	master.committed_lsn = 10;
	CU_ASSERT(!blockage_check(&b, &master, 2 * hold_ms) && !blockage_check(&b, &replica, 2 * hold_ms));
}

static const struct unit_test tests[] = {
    {"blocked_master_is_unfit_until_it_commits_or_its_hold_ends",
     blocked_master_is_unfit_until_it_commits_or_its_hold_ends},
    {"lease_counts_from_the_sending_time", lease_counts_from_the_sending_time},
    {"lease_needs_both_sets_of_a_change", lease_needs_both_sets_of_a_change},
    {"one_host_or_one_voter_needs_no_echo", one_host_or_one_voter_needs_no_echo},
    {"by_default_an_echo_covers_only_the_past", by_default_an_echo_covers_only_the_past},
    {"unanswered_master_binds_nobody_until_answers_return", unanswered_master_binds_nobody_until_answers_return},
    {"replica_is_bound_by_its_start_and_its_master", replica_is_bound_by_its_start_and_its_master},
    {"term_is_begun_once_by_the_process_that_voted", term_is_begun_once_by_the_process_that_voted},
    {"node_below_its_floor_does_not_start", node_below_its_floor_does_not_start},
    {"members_change_one_committed_version_at_a_time", members_change_one_committed_version_at_a_time},
    {"async_commits_members_by_a_majority", async_commits_members_by_a_majority},
    {NULL, NULL},
};

int main(void)
{
	return unit_run("lease", tests);
}
