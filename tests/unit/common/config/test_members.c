/* test_members.c - who belongs to the cluster: the value, its bytes and quorums, the statements and addresses that name
 * it. */
#include "common/config/members.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/api/admin_sql.h"
#include "common/config/seats.h"
#include "supervisor/net/addresses.h"
#include "tests/unit/unit.h"

static struct cluster_config config_of(unsigned replicas)
{
	struct cluster_config c;

	config_init(&c);
	c.replicas = replicas;
	c.http_port = 8080;
	return c;
}

static struct members members_of(unsigned replicas)
{
	struct cluster_config c = config_of(replicas);
	struct members m;

	members_init(&m, &c);
	return m;
}

static void set(struct members *m, unsigned n, enum members_state state)
{
	m->entries[n] =
	    (struct members_entry){state, 0, (uint16_t)(8081 + n), (uint16_t)(8181 + n), (uint16_t)(8281 + n), 0, ""};
	m->version++;
}

/* ---- the value */

static void the_configuration_is_where_members_begin(void)
{
	struct members m = members_of(2);

	CU_ASSERT_EQUAL(m.version, 0);
	CU_ASSERT_EQUAL(members_count(&m), 3);
	CU_ASSERT_EQUAL(members_voters(&m), 3);
	CU_ASSERT_EQUAL(members_pending(&m), MEMBERS_NOBODY);
	CU_ASSERT(m.entries[2].http_port == 8083 && m.entries[2].replication_port == 8183 &&
		  m.entries[2].ack_port == 8283);
	CU_ASSERT(members_valid(&m));
}

/* Encodes and decodes m, and returns the byte with the count. */
static unsigned round_trip(const struct members *m)
{
	struct members back;
	struct buf b = {0};
	struct rd r;
	unsigned count;

	members_put(&b, m);
	rd_init(&r, b.data, b.len);
	members_get(&r, &back);
	CU_ASSERT(!r.bad && members_equal(m, &back));
	count = b.data[8];
	buf_fini(&b);
	return count;
}

UNIT_TEST(form_2_is_written_only_when_needed)
{
	struct members m = members_of(2), named;

	m.version = 1;
	named = m;
	m.entries[1].generation = 2;
	CU_ASSERT_EQUAL(members_number(&m, 1), 64);
	CU_ASSERT_EQUAL(members_seat(64), 1);
	CU_ASSERT_EQUAL(round_trip(&m), 3 + 64);
	members_set_host(&named, "fe80::abc", 8080);
	CU_ASSERT_EQUAL(round_trip(&named), 3 + 128);
	named.awaited = 3;
	CU_ASSERT_EQUAL(round_trip(&named), 3 + 192);
	named.awaited = 0;
	strcpy(named.entries[2].host, "cafe");
	CU_ASSERT_EQUAL(round_trip(&named), 3 + 192);
	strcpy(named.entries[2].host, "../db");
	CU_ASSERT_FALSE(members_valid(&named));
}

static void between_two_sets_both_count(void)
{
	struct members m = members_of(2);
	struct members_quorum q[2];

	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 1);
	CU_ASSERT(q[0].nodes == 7 && q[0].acks == 2);
	set(&m, 3, MEMBERS_LEARNING);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 1);
	CU_ASSERT(q[0].nodes == 7 && members_pending(&m) == 3 && members_count(&m) == 4);
	set(&m, 3, MEMBERS_JOINING);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 2);
	CU_ASSERT(q[0].nodes == 7 && q[0].acks == 2 && q[1].nodes == 15 && q[1].acks == 3);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_ALL, q), 2);
	CU_ASSERT(q[0].acks == 3 && q[1].acks == 4);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_ASYNC, q), 2);
	CU_ASSERT(q[0].acks == 1 && q[1].acks == 1);
	set(&m, 3, MEMBERS_VOTER);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 1);
	set(&m, 0, MEMBERS_LEAVING);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 2);
	CU_ASSERT(q[0].nodes == 15 && q[0].acks == 3 && q[1].nodes == 14 && q[1].acks == 2);
	set(&m, 0, MEMBERS_REMOVED);
	set(&m, 4, MEMBERS_READONLY);
	CU_ASSERT_EQUAL(members_quorums(&m, DURABILITY_QUORUM, q), 1);
	CU_ASSERT(q[0].nodes == 14 && members_count(&m) == 4 && members_voters(&m) == 3);
}

static bool survives(const struct members *m)
{
	struct members got;
	struct buf b = {0};
	struct rd r;
	bool ok;

	members_put(&b, m);
	CU_ASSERT_FATAL(!b.failed && b.len <= MEMBERS_BYTES_MAX);
	rd_init(&r, b.data, b.len);
	members_get(&r, &got);
	ok = !r.bad && r.left == 0 && memcmp(&got, m, sizeof(got)) == 0;
	buf_fini(&b);
	return ok;
}

static void bytes_come_back_and_nonsense_does_not(void)
{
	struct members m = members_of(2);
	unsigned n;

	CU_ASSERT(survives(&m));
	set(&m, 1, MEMBERS_REMOVED);
	set(&m, 30, MEMBERS_JOINING);
	CU_ASSERT(survives(&m));
	set(&m, 5, MEMBERS_LEARNING);
	CU_ASSERT_FALSE(survives(&m)); /* two changes at once */
	m = members_of(1);
	set(&m, 0, MEMBERS_READONLY);
	set(&m, 1, MEMBERS_JOINING);
	CU_ASSERT_FALSE(survives(&m)); /* nobody in the old set */
	m = members_of(1);
	m.version = 3;
	m.entries[1].ack_port = 0;
	CU_ASSERT_FALSE(survives(&m));
	m = members_of(1);
	m.entries[4].http_port = 1; /* of nobody */
	CU_ASSERT_FALSE(survives(&m));
	m = members_of(1);
	m.entries[1].state = (enum members_state)9;
	CU_ASSERT_FALSE(survives(&m));
	memset(&m, 0, sizeof(m));
	CU_ASSERT(survives(&m)); /* unknown */
	m.version = 1;
	CU_ASSERT_FALSE(survives(&m)); /* nobody at all */
	m = members_of(30);
	m.version = UINT64_MAX;
	for (n = 0; n < 30; n++)
		m.entries[n].state = n % 2 ? MEMBERS_VOTER : MEMBERS_REMOVED;
	CU_ASSERT(survives(&m));
}

static void cut_bytes_are_bad(void)
{
	struct members m = members_of(3), got;
	struct buf b = {0};
	struct rd r;
	size_t len;

	members_put(&b, &m);
	for (len = 0; len < b.len; len++) {
		rd_init(&r, b.data, len);
		members_get(&r, &got);
		CU_ASSERT(r.bad && members_count(&got) == 0);
	}
	b.data[8] = MEMBERS_MAX + 1;
	rd_init(&r, b.data, b.len);
	members_get(&r, &got);
	CU_ASSERT(r.bad);
	buf_fini(&b);
}

static void states_have_names(void)
{
	enum members_state state;
	int i;

	for (i = MEMBERS_NONE; i <= MEMBERS_REMOVED; i++)
		CU_ASSERT(members_state_parse(members_state_name((enum members_state)i), &state) && (int)state == i);
	CU_ASSERT_FALSE(members_state_parse("unknown", &state));
	CU_ASSERT_STRING_EQUAL(members_state_name((enum members_state)99), "unknown");
}

/* ---- statements */

static enum query_code parse(const char *body, struct admin_statement *out, struct query_error *error)
{
	const struct query_request_limits limits = {0, 0};
	struct query_request *request = NULL;
	enum query_code code;

	CU_ASSERT_EQUAL_FATAL(query_request_parse(&request, body, strlen(body), &limits, error), QUERY_OK);
	code = admin_sql_parse(request, out, error);
	query_request_free(request);
	return code;
}

static void check_sql(const char *sql, enum admin_kind kind, const char *address, bool readonly)
{
	struct admin_statement s;
	struct query_error error;
	char body[256];

	snprintf(body, sizeof(body), "{\"sql\":\"%s\"}", sql);
	CU_ASSERT_EQUAL(parse(body, &s, &error), QUERY_OK);
	CU_ASSERT_EQUAL(s.kind, kind);
	CU_ASSERT_STRING_EQUAL(s.address, address);
	CU_ASSERT_EQUAL(s.readonly, readonly);
}

static void the_clusters_own_statements_are_told_from_sql(void)
{
	check_sql("ADD REPLICA 127.0.0.1:8084", ADMIN_ADD_REPLICA, "127.0.0.1:8084", false);
	check_sql(" add\\n\\treplica [::1]:8084;", ADMIN_ADD_REPLICA, "[::1]:8084", false);
	check_sql("Add Replica 'h:1' ReadOnly ; ;", ADMIN_ADD_REPLICA, "h:1", true);
	check_sql("/* now */ ADD REPLICA \\\"h:1\\\" NONVOTING -- done", ADMIN_ADD_REPLICA, "h:1", true);
	check_sql("remove replica node2", ADMIN_REMOVE_REPLICA, "node2", false);
	check_sql("; show replicas ;", ADMIN_SHOW_REPLICAS, "", false);
	check_sql("start /* the */ feed;", ADMIN_START_FEED, "", false);
	check_sql("STOP FEED", ADMIN_STOP_FEED, "", false);
	check_sql("SHOW FEED", ADMIN_SHOW_FEED, "", false);
	check_sql("ADD PARTITION a-b.c:1,[::1]:65535 , 'h:2';", ADMIN_ADD_PARTITION, "", false);
	check_sql("alter partition 2 address h:1", ADMIN_ALTER_PARTITION, "", false);
	check_sql("REMOVE PARTITION 12", ADMIN_REMOVE_PARTITION, "", false);
	check_sql("abandon partition 3 confirm;", ADMIN_ABANDON_PARTITION, "", false);
	check_sql("REBALANCE PARTITIONS", ADMIN_REBALANCE_PARTITIONS, "", false);
	check_sql("rebalance partitions check;", ADMIN_REBALANCE_PARTITIONS, "", false);
	check_sql("ALTER TABLE partition PARTITION BY (a)", ADMIN_NONE, "", false);
	check_sql("START TRANSACTION", ADMIN_NONE, "", false);
	check_sql("SELECT 1", ADMIN_NONE, "", false);
	check_sql("ADD COLUMN x", ADMIN_NONE, "", false);
	check_sql("SHOW", ADMIN_NONE, "", false);
	check_sql("SELECT 1; SHOW REPLICAS", ADMIN_NONE, "", false); /* SQLite says what it thinks of it */
}

static void each_argument_has_its_own_field(void)
{
	struct admin_statement s;
	struct query_error error;

	UNIT_EQ(parse("{\"sql\":\"REMOVE SINK audit\"}", &s, &error), QUERY_OK);
	UNIT_STR_EQ(s.sink, "audit");
	UNIT_STR_EQ(s.address, "");
	UNIT_EQ(parse("{\"sql\":\"CANCEL QUERY '1f'\"}", &s, &error), QUERY_OK);
	UNIT_STR_EQ(s.query_id, "1f");
	UNIT_STR_EQ(s.address, "");
	UNIT_EQ(parse("{\"sql\":\"REMOVE PARTITION 12\"}", &s, &error), QUERY_OK);
	UNIT_EQ(s.partition, 12);
}

static void wrong_statements_are_refused(void)
{
	static const char *const bodies[] = {
	    "{\"sql\":\"ADD REPLICA\"}",
	    "{\"sql\":\"ADD REPLICA a b\"}",
	    "{\"sql\":\"ADD REPLICA a READONLY x\"}",
	    "{\"sql\":\"ADD REPLICA 'a\"}",
	    "{\"sql\":\"ADD REPLICA ''\"}",
	    "{\"sql\":\"REMOVE REPLICA\"}",
	    "{\"sql\":\"REMOVE REPLICA a READONLY\"}",
	    "{\"sql\":\"SHOW REPLICAS x\"}",
	    "{\"sql\":\"START FEED now\"}",
	    "{\"sql\":\"ADD PARTITION h\"}",
	    "{\"sql\":\"ADD PARTITION h:1,\"}",
	    "{\"sql\":\"ADD PARTITION h:65536\"}",
	    "{\"sql\":\"ADD PARTITION h/x:1\"}",
	    "{\"sql\":\"ADD PARTITION []:1\"}",
	    "{\"sql\":\"ALTER PARTITION 2 h:1\"}",
	    "{\"sql\":\"REMOVE PARTITION 4294967298\"}",
	    "{\"sql\":\"SHOW REPLICAS; SELECT 1\"}",
	    "{\"sql\":\"ADD REPLICA ?\",\"params\":[\"a\"]}",
	    "{\"statements\":[{\"sql\":\"SELECT 1\"},{\"sql\":\"SHOW REPLICAS\"}]}",
	};
	struct admin_statement s;
	struct query_error error;
	char body[512];
	size_t i;

	for (i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		memset(&error, 0, sizeof(error));
		CU_ASSERT_EQUAL(parse(bodies[i], &s, &error), QUERY_BAD_REQUEST);
		CU_ASSERT(strstr(error.message, "alone in") != NULL);
	}
	snprintf(body, sizeof(body), "{\"sql\":\"ADD REPLICA %0272d\"}", 1); /* longer than any address */
	CU_ASSERT_EQUAL(parse(body, &s, &error), QUERY_BAD_REQUEST);
}

/* ---- addresses */

#define AGAINST(members, config) (&(struct addresses){members, config, (config)->bind, NULL})

static void check_new(const char *text, const struct members *m, unsigned number, unsigned port)
{
	struct cluster_config c = config_of(2);
	struct members_entry e = {0};
	struct errmsg em = {0};
	unsigned n = 99;

	UNIT_OK(addresses_new(&n, &e, text, AGAINST(m, &c), &em), &em);
	CU_ASSERT_EQUAL(seats_number(n, e.generation), number);
	CU_ASSERT(e.http_port == port && e.replication_port == port + 100 && e.ack_port == port + 200);
}

static void an_address_names_its_node_or_gets_the_next_number(void)
{
	struct members m = members_of(2);
	char own[256] = "";
	char text[300];

	check_new("127.0.0.1:8084", &m, 4, 8084);
	check_new("127.0.0.1:8184", &m, 4, 8084); /* its replication address */
	check_new("localhost:8111", &m, 31, 8111);
	check_new("[::1]:8086", &m, 6, 8086);
	check_new("127.0.0.1:9000", &m, 4, 9000);
	check_new("127.0.0.1:8082", &m, 2, 8082); /* a member already */
	CU_ASSERT_EQUAL(gethostname(own, sizeof(own) - 1), 0);
	snprintf(text, sizeof(text), "%s:8084", own);
	check_new(text, &m, 4, 8084);
	set(&m, 3, MEMBERS_REMOVED);
	check_new("127.0.0.1:8084", &m, 5, 8084); /* numbers are not used twice */
	set(&m, 29, MEMBERS_VOTER);
	check_new("127.0.0.1:8084", &m, 31, 8084);
	check_new("127.0.0.1:8085", &m, 5, 8085);
}

static void check_refused(const char *text, const struct members *m, const char *why)
{
	struct cluster_config c = config_of(2);
	struct members_entry e = {0};
	struct errmsg em = {0};
	unsigned n;

	CU_ASSERT(addresses_new(&n, &e, text, AGAINST(m, &c), &em) != DB_OK);
	if (strstr(em.text, why) == NULL)
		printf("\"%s\": %s\n", text, em.text);
	CU_ASSERT(strstr(em.text, why) != NULL);
}

static void wrong_addresses_are_refused(void)
{
	struct members m = members_of(2);
	unsigned n;

	check_refused("", &m, "host:port");
	check_refused("host", &m, "host:port");
	check_refused(":8084", &m, "host:port");
	check_refused("127.0.0.1:", &m, "host:port");
	check_refused("127.0.0.1:0", &m, "host:port");
	check_refused("127.0.0.1:65536", &m, "host:port");
	check_refused("127.0.0.1:80x", &m, "host:port");
	check_refused("::1:8084", &m, "brackets");
	check_refused("192.0.2.1:8084", &m, "not an address of this host");
	check_refused("elsewhere.example:8084", &m, "not an address of this host");
	check_refused("127.0.0.1:8080", &m, "endpoint");
	check_refused("127.0.0.1:7982", &m, "node2 has"); /* its replication port would be node2's HTTP port */
	check_refused("127.0.0.1:65400", &m, "no room");
	set(&m, 30, MEMBERS_REMOVED);
	m.entries[30].generation = MEMBERS_GENERATION_MAX;
	check_refused("127.0.0.1:9000", &m, "was used already");
	for (n = 0; n < MEMBERS_MAX; n++)
		set(&m, n, MEMBERS_VOTER);
	check_refused("127.0.0.1:9000", &m, "at most 31 nodes at a time");
}

UNIT_TEST(numbers_go_on_in_the_seats_that_are_free)
{
	struct cluster_config c = config_of(2);
	struct members m = members_of(2);
	struct errmsg em = {0};
	unsigned n;

	set(&m, 30, MEMBERS_REMOVED);
	check_new("127.0.0.1:9000", &m, 35, 9000);
	check_new("127.0.0.1:8085", &m, 5, 8085); /* node5 was never used */
	set(&m, 1, MEMBERS_REMOVED);
	check_new("127.0.0.1:8082", &m, 33, 8082);
	set(&m, 1, MEMBERS_VOTER);
	m.entries[1].generation = 1;
	set(&m, 0, MEMBERS_REMOVED);
	check_new("127.0.0.1:8081", &m, 35, 8081); /* node32 would be below node33 */
	UNIT_OK(addresses_find(&n, "node33", AGAINST(&m, &c), &em), &em);
	UNIT_EQ(n, 1);
	UNIT_EQ(addresses_find(&n, "node2", AGAINST(&m, &c), &em), DB_NOTFOUND);
	UNIT_EQ(addresses_find(&n, "node64", AGAINST(&m, &c), &em), DB_NOTFOUND);
	UNIT_EQ(addresses_find(&n, "node4294967329", AGAINST(&m, &c), &em), DB_NOTFOUND); /* 2^32 + 33 */
}

UNIT_TEST(only_the_exact_id_of_a_node_has_a_number)
{
	static const char *const bad[] = {"", "node", "node0", "node01", "node+1", "node1 ", "Node1", "node1.removed",
					  "node992000032", "node18446744073709551617"};
	size_t i;

	UNIT_EQ(seats_parse_id("node992000031", ""), SEATS_NUMBER_MAX);
	UNIT_EQ(seats_parse_id("node32.salvage", ".salvage"), 32);
	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		UNIT_EQ(seats_parse_id(bad[i], ""), 0);
}

static void members_are_found_by_id_and_by_any_address(void)
{
	struct cluster_config c = config_of(2);
	struct members m = members_of(2);
	struct errmsg em = {0};
	unsigned n;

	UNIT_OK(addresses_find(&n, "node3", AGAINST(&m, &c), &em), &em);
	CU_ASSERT_EQUAL(n, 2);
	UNIT_OK(addresses_find(&n, "NODE1", AGAINST(&m, &c), &em), &em);
	CU_ASSERT_EQUAL(n, 0);
	UNIT_OK(addresses_find(&n, "127.0.0.1:8082", AGAINST(&m, &c), &em), &em);
	CU_ASSERT_EQUAL(n, 1);
	UNIT_OK(addresses_find(&n, "127.0.0.1:8182", AGAINST(&m, &c), &em), &em);
	CU_ASSERT_EQUAL(n, 1);
	UNIT_OK(addresses_find(&n, "127.0.0.1:8282", AGAINST(&m, &c), &em), &em);
	CU_ASSERT_EQUAL(n, 1);
	CU_ASSERT_EQUAL(addresses_find(&n, "127.0.0.1:8084", AGAINST(&m, &c), &em), DB_NOTFOUND);
	CU_ASSERT_EQUAL(addresses_find(&n, "node4", AGAINST(&m, &c), &em), DB_NOTFOUND);
	CU_ASSERT_EQUAL(addresses_find(&n, "node99999", AGAINST(&m, &c), &em), DB_NOTFOUND);
	CU_ASSERT_EQUAL(addresses_find(&n, "node", AGAINST(&m, &c), &em), DB_INVALID);
	set(&m, 1, MEMBERS_REMOVED);
	CU_ASSERT_EQUAL(addresses_find(&n, "node2", AGAINST(&m, &c), &em), DB_NOTFOUND);
	CU_ASSERT_EQUAL(addresses_find(&n, "127.0.0.1:8082", AGAINST(&m, &c), &em), DB_NOTFOUND);
}

static void a_port_that_is_taken_is_noticed(void)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct cluster_config c = config_of(2);
	struct members_entry e;
	struct errmsg em = {0};
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	CU_ASSERT_FATAL(fd >= 0 && bind(fd, (struct sockaddr *)&a, sizeof(a)) == 0 && listen(fd, 1) == 0 &&
			getsockname(fd, (struct sockaddr *)&a, &len) == 0);
	e = (struct members_entry){MEMBERS_VOTER, 0, ntohs(a.sin_port), ntohs(a.sin_port), ntohs(a.sin_port), 0, ""};
	CU_ASSERT_EQUAL(addresses_check_free(&e, &c, &em), DB_BUSY);
	CU_ASSERT(strstr(em.text, "in use") != NULL);
	close(fd);
	UNIT_OK(addresses_check_free(&e, &c, &em), &em);
}

static const struct unit_test tests[] = {
    {"the_configuration_is_where_members_begin", the_configuration_is_where_members_begin},
    {"between_two_sets_both_count", between_two_sets_both_count},
    {"bytes_come_back_and_nonsense_does_not", bytes_come_back_and_nonsense_does_not},
    {"cut_bytes_are_bad", cut_bytes_are_bad},
    {"states_have_names", states_have_names},
    {"the_clusters_own_statements_are_told_from_sql", the_clusters_own_statements_are_told_from_sql},
    {"each_argument_has_its_own_field", each_argument_has_its_own_field},
    {"wrong_statements_are_refused", wrong_statements_are_refused},
    {"an_address_names_its_node_or_gets_the_next_number", an_address_names_its_node_or_gets_the_next_number},
    {"wrong_addresses_are_refused", wrong_addresses_are_refused},
    {"members_are_found_by_id_and_by_any_address", members_are_found_by_id_and_by_any_address},
    {"a_port_that_is_taken_is_noticed", a_port_that_is_taken_is_noticed},
    {NULL, NULL},
};

int main(void)
{
	return unit_run("members", tests);
}
