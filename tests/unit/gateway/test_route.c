/* test_route.c - where requests go: one line for each case, what differs from an ordinary request on a master or
 * replica. */
#include "gateway/route.h"

#include <stdio.h>

#include "common/client/between_nodes.h"
#include "tests/unit/unit.h"

#define MASTER  .is_master = true, .is_ready = true
#define REPLICA .knows_master = true, .lag_known = true

struct route_case {
	const char *name;
	enum route expected;
	struct route_facts facts; /* 0 means: role admin, max_lag_ms not given */
};

static void check(const struct route_case *c)
{
	for (; c->name != NULL; c++) {
		struct route_facts facts = c->facts;
		enum route route;

		if (facts.role == AUTH_NONE)
			facts.role = AUTH_ADMIN;
		if (facts.rank == AUTH_NONE)
			facts.rank = facts.role;
		if (facts.max_lag_ms == 0)
			facts.max_lag_ms = UINT64_MAX;
		route = route_of(&facts);
		if (route != c->expected)
			printf("\n    %s: route %d, not %d ", c->name, (int)route, (int)c->expected);
		CU_ASSERT_EQUAL(route, c->expected);
	}
}

UNIT_TEST(a_master_keeps_the_group_snapshot_if_it_can)
{
#define KEPT_READ .kind = REQUEST_READ, .place = ROWS_IN_SEVERAL, .names_snapshot = true
	static const struct route_case cases[] = {
	    {"on a master", ROUTE_READ_AT_CUT, {MASTER, KEPT_READ}},
	    {"on a replica", ROUTE_MASTER, {REPLICA, KEPT_READ}},
	    {"a stale read", ROUTE_READ_AT_CUT, {REPLICA, KEPT_READ, .consistency = QUERY_STALE}},
	    {"no master is known", ROUTE_READ_AT_CUT, {KEPT_READ}},
	    {NULL},
	};

	check(cases);
}

static void test_on_a_master(void)
{
	static const struct route_case cases[] = {
	    {"statements are prepared first", ROUTE_PREPARE, {MASTER, .kind = REQUEST_SQL}},
	    {"a read is answered at once", ROUTE_READ_HERE, {MASTER, .kind = REQUEST_READ}},
	    {"a read that took long to prepare", ROUTE_READ_SLOWLY, {MASTER, .kind = REQUEST_LONG_READ}},
	    {"a join with other clusters", ROUTE_READ_SLOWLY, {MASTER, .kind = REQUEST_JOIN}},
	    {"a write", ROUTE_WRITE, {MASTER, .kind = REQUEST_WRITE}},
	    {"a write that another node forwarded", ROUTE_WRITE, {MASTER, .kind = REQUEST_WRITE, .is_forwarded = true}},
	    {"a write with rows of other clusters", ROUTE_FILL, {MASTER, .kind = REQUEST_FILL}},
	    {"what became of a write", ROUTE_WRITE_STATE, {MASTER, .kind = REQUEST_WRITE_STATE}},
	    {"a pipeline", ROUTE_STREAM, {MASTER, .kind = REQUEST_STREAM}},
	    {"ADD REPLICA", ROUTE_SUPERVISOR, {MASTER, .kind = REQUEST_CHANGE_REPLICAS}},
	    {"a read waits for its LSN",
	     ROUTE_WAIT_FOR_LSN,
	     {MASTER, .kind = REQUEST_READ, .min_lsn = 8, .visible_lsn = 7}},
	    {"its LSN has come", ROUTE_READ_HERE, {MASTER, .kind = REQUEST_READ, .min_lsn = 8, .visible_lsn = 8}},
	    {"a write waits for no LSN", ROUTE_WRITE, {MASTER, .kind = REQUEST_WRITE, .min_lsn = 8, .visible_lsn = 7}},
	    {NULL}};

	check(cases);
}

static void test_on_a_master_that_does_not_serve_yet(void)
{
	static const struct route_case cases[] = {
	    {"a query", ROUTE_PARK, {.is_master = true, .kind = REQUEST_SQL}},
	    {"a stale read", ROUTE_PARK, {.is_master = true, .kind = REQUEST_SQL, .consistency = QUERY_STALE}},
	    {"what became of a write", ROUTE_PARK, {.is_master = true, .kind = REQUEST_WRITE_STATE}},
	    {"SHOW REPLICAS", ROUTE_SUPERVISOR, {.is_master = true, .kind = REQUEST_SHOW_REPLICAS}},
	    {NULL}};

	check(cases);
}

static void test_on_a_master_without_lease(void)
{
#define CUT_OFF MASTER, .lacks_lease = true, .lag_known = true, .lag_ms = 300
	static const struct route_case cases[] = {
	    {"a write in a cluster that awaits hosts",
	     ROUTE_REFUSE_AWAITED,
	     {MASTER, .awaits_hosts = true, .kind = REQUEST_WRITE}},
	    {"a pipeline there", ROUTE_REFUSE_AWAITED, {MASTER, .awaits_hosts = true, .kind = REQUEST_STREAM}},
	    {"ADD REPLICA there", ROUTE_SUPERVISOR, {MASTER, .awaits_hosts = true, .kind = REQUEST_CHANGE_REPLICAS}},
	    {"a query", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_SQL}},
	    {"a join with other clusters", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_JOIN}},
	    {"what became of a write", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_WRITE_STATE}},
	    {"a load", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_LOAD, .role = AUTH_ADMIN}},
	    {"a pipeline", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_STREAM}},
	    {"a stale query is prepared", ROUTE_PREPARE, {CUT_OFF, .kind = REQUEST_SQL, .consistency = QUERY_STALE}},
	    {"it reads", ROUTE_READ_HERE, {CUT_OFF, .kind = REQUEST_READ, .consistency = QUERY_STALE}},
	    {"it writes", ROUTE_WAIT_FOR_LEASE, {CUT_OFF, .kind = REQUEST_WRITE, .consistency = QUERY_STALE}},
	    {"its table is missing",
	     ROUTE_WAIT_FOR_LEASE,
	     {CUT_OFF, .kind = REQUEST_FAULTY, .consistency = QUERY_STALE}},
	    {"it allows less lag",
	     ROUTE_WAIT_FOR_LEASE,
	     {CUT_OFF, .kind = REQUEST_READ, .consistency = QUERY_STALE, .max_lag_ms = 299}},
	    {"a session read", ROUTE_READ_HERE, {CUT_OFF, .kind = REQUEST_READ, .consistency = QUERY_SESSION}},
	    {NULL}};

	check(cases);
}

static void test_on_a_replica(void)
{
	static const struct route_case cases[] = {
	    {"a linearizable read", ROUTE_MASTER, {REPLICA, .kind = REQUEST_SQL}},
	    {"a session read", ROUTE_PREPARE, {REPLICA, .kind = REQUEST_SQL, .consistency = QUERY_SESSION}},
	    {"the same, prepared", ROUTE_READ_HERE, {REPLICA, .kind = REQUEST_READ, .consistency = QUERY_SESSION}},
	    {"a session read behind its LSN",
	     ROUTE_WAIT_FOR_LSN,
	     {REPLICA, .kind = REQUEST_READ, .consistency = QUERY_SESSION, .min_lsn = 8, .visible_lsn = 7}},
	    {"a session's write", ROUTE_MASTER, {REPLICA, .kind = REQUEST_WRITE, .consistency = QUERY_SESSION}},
	    {"a quoted name may be that of a new table", ROUTE_MASTER, {REPLICA, .kind = REQUEST_QUOTED_READ}},
	    {"a session's read with a quoted name",
	     ROUTE_RESOLVE_NAMES,
	     {REPLICA, .kind = REQUEST_QUOTED_READ, .consistency = QUERY_SESSION}},
	    {"the same, for a later LSN",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_QUOTED_READ, .consistency = QUERY_SESSION, .min_lsn = 8}},
	    {"a session's write with a quoted name",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_QUOTED_WRITE, .consistency = QUERY_SESSION}},
	    {"a session's write with rows of other clusters",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_FILL, .consistency = QUERY_SESSION}},
	    {"what became of a write", ROUTE_MASTER, {REPLICA, .kind = REQUEST_WRITE_STATE}},
	    {"a pipeline", ROUTE_MASTER, {REPLICA, .kind = REQUEST_STREAM}},
	    {"REMOVE REPLICA", ROUTE_MASTER, {REPLICA, .kind = REQUEST_CHANGE_REPLICAS}},
	    {"nobody knows the master", ROUTE_PARK, {.kind = REQUEST_SQL}},
	    {"a node takes this replica for the master",
	     ROUTE_REFUSE_NOT_MASTER,
	     {REPLICA, .kind = REQUEST_SQL, .is_forwarded = true}},
	    {"the same, and nobody knows the master",
	     ROUTE_REFUSE_NOT_MASTER,
	     {.kind = REQUEST_CHANGE_REPLICAS, .is_forwarded = true}},
	    {NULL}};

	check(cases);
}

static void test_stale_reads_by_their_lag(void)
{
	static const struct route_case cases[] = {
	    {"any lag will do", ROUTE_READ_HERE, {.kind = REQUEST_READ, .consistency = QUERY_STALE, .lag_ms = 9000}},
	    {"within the limit",
	     ROUTE_READ_HERE,
	     {REPLICA, .kind = REQUEST_READ, .consistency = QUERY_STALE, .max_lag_ms = 50, .lag_ms = 50}},
	    {"beyond it",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_READ, .consistency = QUERY_STALE, .max_lag_ms = 50, .lag_ms = 51}},
	    {"a limit, and nobody knows the lag",
	     ROUTE_MASTER,
	     {.knows_master = true, .kind = REQUEST_READ, .consistency = QUERY_STALE, .max_lag_ms = 50}},
	    {"a node that is being rebuilt reads nothing",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_READ, .consistency = QUERY_SESSION, .lag_ms = UINT64_MAX}},
	    {NULL}};

	check(cases);
}

static void test_statements_that_cannot_be_prepared(void)
{
	static const struct route_case cases[] = {
	    {"an SQL error on the master",
	     ROUTE_REFUSE_FAULTY,
	     {MASTER, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR}},
	    {"its table may come with the LSN",
	     ROUTE_WAIT_FOR_LSN,
	     {MASTER, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR, .min_lsn = 8, .visible_lsn = 7}},
	    {"the master may know the table",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR, .consistency = QUERY_STALE}},
	    {"not when a node has forwarded it",
	     ROUTE_REFUSE_FAULTY,
	     {REPLICA, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR, .consistency = QUERY_STALE,
	      .is_forwarded = true}},
	    {"the master cannot help a bad request",
	     ROUTE_REFUSE_FAULTY,
	     {REPLICA, .kind = REQUEST_FAULTY, .error = QUERY_BAD_REQUEST, .consistency = QUERY_STALE}},
	    {"it may have been done before",
	     ROUTE_WRITE,
	     {MASTER, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR, .has_request_id = true,
	      .text_role = AUTH_WRITE}},
	    {"the master has its receipt",
	     ROUTE_MASTER,
	     {REPLICA, .kind = REQUEST_FAULTY, .error = QUERY_BAD_REQUEST, .has_request_id = true,
	      .consistency = QUERY_SESSION}},
	    {"a reader is not told of somebody's write",
	     ROUTE_REFUSE_FAULTY,
	     {MASTER, .kind = REQUEST_FAULTY, .error = QUERY_SQL_ERROR, .has_request_id = true, .role = AUTH_READ,
	      .text_role = AUTH_WRITE}},
	    {"nor is a request that is forbidden",
	     ROUTE_REFUSE_FAULTY,
	     {MASTER, .kind = REQUEST_FAULTY, .error = QUERY_FORBIDDEN, .has_request_id = true}},
	    {NULL}};

	check(cases);
}

static void test_tables_of_one_other_cluster(void)
{
	static const struct route_case cases[] = {
	    {"a read, from a replica", ROUTE_OTHER_CLUSTER, {REPLICA, .kind = REQUEST_SHIP_READ, .role = AUTH_READ}},
	    {"a write, without any master", ROUTE_OTHER_CLUSTER, {.kind = REQUEST_SHIP_WRITE, .role = AUTH_WRITE}},
	    {"passed on once less than the limit",
	     ROUTE_OTHER_CLUSTER,
	     {MASTER, .kind = REQUEST_SHIP_READ, .hops = HOPS_MAX - 1}},
	    {"passed on too often", ROUTE_REFUSE_HOPS, {MASTER, .kind = REQUEST_SHIP_READ, .hops = HOPS_MAX}},
	    {"a join that was passed on too often",
	     ROUTE_REFUSE_HOPS,
	     {MASTER, .kind = REQUEST_JOIN, .hops = HOPS_MAX}},
	    {NULL}};

	check(cases);
}

static void test_what_a_token_does_not_allow(void)
{
	static const struct route_case cases[] = {
	    {"SHOW REPLICAS", ROUTE_SUPERVISOR, {MASTER, .kind = REQUEST_SHOW_REPLICAS, .role = AUTH_READ}},
	    {"SHOW FEED", ROUTE_SHOW, {MASTER, .kind = REQUEST_SHOW_FEED, .role = AUTH_READ}},
	    {"STOP FEED", ROUTE_REFUSE_ROLE, {MASTER, .kind = REQUEST_STOP_FEED, .role = AUTH_WRITE}},
	    {"ADD REPLICA", ROUTE_REFUSE_ROLE, {MASTER, .kind = REQUEST_CHANGE_REPLICAS, .role = AUTH_WRITE}},
	    {"ADD REPLICA on a replica",
	     ROUTE_REFUSE_ROLE,
	     {REPLICA, .kind = REQUEST_CHANGE_REPLICAS, .role = AUTH_READ}},
	    {"a load", ROUTE_REFUSE_ROLE, {MASTER, .kind = REQUEST_LOAD, .role = AUTH_WRITE}},
	    {"a write to another cluster", ROUTE_REFUSE_ROLE, {MASTER, .kind = REQUEST_SHIP_WRITE, .role = AUTH_READ}},
	    {"a write with rows of other clusters",
	     ROUTE_REFUSE_ROLE,
	     {MASTER, .kind = REQUEST_FILL, .role = AUTH_READ}},
	    {NULL}};

	check(cases);
}

static void test_in_a_group(void)
{
#define OTHER   .place = ROWS_IN_OTHER_PARTITION
#define SEVERAL .place = ROWS_IN_SEVERAL
	static const struct route_case cases[] = {
	    {"a replica plans every request", ROUTE_PREPARE, {REPLICA, .place = ROWS_UNPLANNED}},
	    {"unless it is being rebuilt", ROUTE_MASTER, {REPLICA, .place = ROWS_UNPLANNED, .lag_ms = UINT64_MAX}},
	    {"its own keys", ROUTE_MASTER, {REPLICA, .kind = REQUEST_READ, .place = ROWS_IN_THIS_PARTITION}},
	    {"other keys need no master here", ROUTE_OTHER_PARTITION, {.kind = REQUEST_WRITE, OTHER}},
	    {"nor a lease", ROUTE_OTHER_PARTITION, {MASTER, .kind = REQUEST_READ, OTHER, .lacks_lease = true}},
	    {"a read of several", ROUTE_READ_AT_CUT, {REPLICA, .kind = REQUEST_READ, SEVERAL}},
	    {"a write to several", ROUTE_GROUP_WRITE, {MASTER, .kind = REQUEST_WRITE, SEVERAL}},
	    {"the same on a replica", ROUTE_MASTER, {REPLICA, .kind = REQUEST_WRITE, SEVERAL}},
	    {"any partition may have a receipt",
	     ROUTE_GROUP_WRITE,
	     {MASTER, .kind = REQUEST_FAULTY, SEVERAL, .error = QUERY_SQL_ERROR, .has_request_id = true}},
	    {"a master waits for the sender's catalog",
	     ROUTE_PARK,
	     {MASTER, .place = ROWS_UNPLANNED, .lacks_catalog = true}},
	    {"a replica asks its master", ROUTE_MASTER, {REPLICA, .place = ROWS_UNPLANNED, .lacks_catalog = true}},
	    {NULL}};

	check(cases);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"on a master", test_on_a_master},
	    {"on a master that does not serve yet", test_on_a_master_that_does_not_serve_yet},
	    {"on a master without lease", test_on_a_master_without_lease},
	    {"on a replica", test_on_a_replica},
	    {"stale reads by their lag", test_stale_reads_by_their_lag},
	    {"statements that cannot be prepared", test_statements_that_cannot_be_prepared},
	    {"tables of one other cluster", test_tables_of_one_other_cluster},
	    {"in a group of partitions", test_in_a_group},
	    {"what a token does not allow", test_what_a_token_does_not_allow},
	    {NULL, NULL},
	};

	return unit_run("route", tests);
}
