/* test_admission.c - what supervisors of several hosts decide without a network: signatures, addresses, settings. */
#include <stdio.h>
#include <string.h>

#include "common/config/config_hosts.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/admission.h"
#include "supervisor/net/host_message.h"
#include "supervisor/net/peer_list.h"
#include "supervisor/net/state_message.h"
#include "supervisor/daemon/status_hosts.h"
#include "tests/unit/unit.h"

/* A voter for each digit d, on host 10.0.0.d. */
static struct members members_on(const char *digits)
{
	struct members m = {.version = 1};
	struct cluster_config c;
	unsigned n;

	config_init(&c);
	for (n = 0; digits[n] != '\0'; n++) {
		m.entries[n] = (struct members_entry){.state = MEMBERS_VOTER, .endpoint_port = 8080};
		members_standard_ports(&m.entries[n], &c, n + 1);
		snprintf(m.entries[n].host, MEMBERS_HOST_MAX, "10.0.0.%c", digits[n]);
	}
	return m;
}

static bool opens(const struct buf *message, size_t len, const char *key, const struct buf *request)
{
	struct json *body = host_message_get((const char *)message->data, len, key,
					     request == NULL ? NULL : (const char *)request->data);
	bool opened = body != NULL;

	json_free(body);
	return opened;
}

static void only_an_unchanged_message_with_the_key_is_read(void)
{
	struct json *body = host_message_new("report");
	struct buf request = {0}, answer = {0};
	size_t i;

	host_message_put(&request, "key", NULL, body);
	host_message_put(&answer, "key", (const char *)request.data, body);
	CU_ASSERT(opens(&request, request.len, "key", NULL) && opens(&answer, answer.len, "key", &request));
	CU_ASSERT_FALSE(opens(&request, request.len, "other", NULL));
	CU_ASSERT_FALSE(opens(&request, request.len, "key", &request)); /* sent back as its own answer */
	CU_ASSERT_FALSE(opens(&answer, answer.len, "key", &answer));    /* the answer to another request */
	for (i = 0; i < request.len; i++) {
		CU_ASSERT_FALSE(opens(&request, i, "key", NULL));
		request.data[i] ^= 1;
		CU_ASSERT_FALSE(opens(&request, request.len, "key", NULL));
		request.data[i] ^= 1;
	}
	json_free(body);
	buf_fini(&request);
	buf_fini(&answer);
}

static void addresses_are_read_for_their_host(void)
{
	struct members m = members_on("122");
	struct cluster_config c;
	const struct addresses a = {&m, &c, "10.0.0.1", NULL};
	struct members_entry e;
	struct errmsg em = {0};
	unsigned n;

	config_init(&c);
	UNIT_OK(addresses_new(&n, &e, "10.0.0.3:9000", &a, &em), &em);
	CU_ASSERT(n == 3 && e.endpoint_port == 9000 && e.http_port == 9004);
	UNIT_OK(addresses_new(&n, &e, "10.0.0.2:8081", &a, &em), &em); /* node1 has this port on another host */
	CU_ASSERT(n == 3 && e.endpoint_port == 8080 && e.http_port == 8081);
	UNIT_OK(addresses_new(&n, &e, "[FD00:0::1]:8080", &a, &em), &em);
	CU_ASSERT_STRING_EQUAL(e.host, "fd00::1");
	CU_ASSERT_EQUAL(addresses_new(&n, &e, "10.0.0.2:8080", &a, &em), DB_INVALID);
	CU_ASSERT_EQUAL(addresses_new(&n, &e, "10.0.0.3:65300", &a, &em), DB_INVALID);
	CU_ASSERT_EQUAL(addresses_new(&n, &e, "127.0.0.2:8080", &a, &em), DB_INVALID);
	CU_ASSERT(addresses_find(&n, "10.0.0.2:8083", &a, &em) == DB_OK && n == 2);
	CU_ASSERT(addresses_find(&n, "10.0.0.1:8080", &a, &em) == DB_OK && n == 0);
	CU_ASSERT_EQUAL(addresses_find(&n, "10.0.0.2:8080", &a, &em), DB_NOTFOUND); /* it has two nodes */
	CU_ASSERT_EQUAL(addresses_find(&n, "10.0.0.3:8081", &a, &em), DB_NOTFOUND);
}

UNIT_TEST(outdated_dns_never_turns_a_name_into_another_named_host)
{
	struct members m = members_on("123");
	struct cluster_config c;
	struct addresses a = {&m, &c, "db-1", "10.0.0.1:8080"};
	struct members_entry e;
	struct errmsg em = {0};
	unsigned n;

	config_init(&c);
	strcpy(c.bind, "10.0.0.1");
	c.has_bind = true;
	config_set_name(&c, "db-1");
	strcpy(m.entries[0].host, "db-1");
	strcpy(m.entries[1].host, "db-2");
	CU_ASSERT(addresses_find(&n, "DB-2:8080", &a, &em) == DB_OK && n == 1);
	UNIT_EQ(addresses_find(&n, "db-4:8080", &a, &em), DB_NOTFOUND);
	UNIT_OK(addresses_new(&n, &e, "DB-4:9000", &a, &em), &em);
	CU_ASSERT(strcmp(e.host, "db-4") == 0 && e.http_port == 9004);
	UNIT_EQ(addresses_new(&n, &e, "../db:8080", &a, &em), DB_INVALID);
	a.resolved = "10.0.0.3:8083"; /* this host has joined without a name */
	CU_ASSERT(addresses_find(&n, "alias:8083", &a, &em) == DB_OK && n == 2);
}

UNIT_TEST(a_name_changes_only_the_default_of_bind)
{
	static const char *const cases[][2] = {
	    {"{\"name\": \"DB\"}", "::"},
	    {"{\"name\": \"db\", \"bind\": \"127.0.0.1\"}", "127.0.0.1"},
	    {"{\"bind\": \"127.0.0.1\", \"name\": \"db\"}", "127.0.0.1"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct cluster_config c;
		struct errmsg em = {0};
		struct json *written;

		config_init(&c);
		UNIT_OK(config_parse(&c, cases[i][0], strlen(cases[i][0]), "test", &em), &em);
		CU_ASSERT(strcmp(c.name, "db") == 0 && strcmp(c.bind, cases[i][1]) == 0);
		written = config_changed(&c);
		UNIT_EQ(json_get(written, "bind") != NULL, i > 0);
		json_free(written);
	}
}

static void only_a_host_without_a_voter_is_welcomed(void)
{
	struct members m = members_on("12"), further = members_on("122");

	CU_ASSERT_FALSE(admission_is_new(&m, "10.0.0.2"));
	m.entries[1].state = MEMBERS_JOINING;
	CU_ASSERT_FALSE(admission_is_new(&m, "10.0.0.2"));
	m.entries[1].state = further.entries[2].state = MEMBERS_LEARNING;
	CU_ASSERT(admission_is_new(&m, "10.0.0.2") && !admission_is_new(&m, "10.0.0.3"));
	CU_ASSERT_FALSE(admission_is_new(&further, "10.0.0.2"));
}

static void the_advice_leaves_no_host_with_half_of_the_voters(void)
{
	static const char *const cases[][2] = {
	    {"123", ""},
	    {"11223", ""},
	    {"1", ": add two more hosts"},
	    {"12", ": add a third host"},
	    {"112", ": add a third host, then REMOVE REPLICA node2"},
	    {"1233", ": REMOVE REPLICA node4"},
	    {"11123", ": REMOVE REPLICA node3, REMOVE REPLICA node2"},
	};
	size_t i;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct members m = members_on(cases[i][0]);
		struct buf text = {0};

		status_hosts_put_risk(&text, &m);
		buf_put(&text, "", 1);
		CU_ASSERT_STRING_EQUAL(strchrnul((const char *)text.data, ':'), cases[i][1]);
		buf_fini(&text);
	}
}

static void settings_are_taken_over_and_compared(void)
{
	struct cluster_config theirs, own;
	struct json *settings, *agreed;
	struct errmsg em = {0};
	char text[100];

	config_init(&theirs);
	own = theirs;
	theirs.http_port = 9000;
	theirs.commit_timeout_ms = 7;
	theirs.http.connections_max = 5;
	own.http.connections_max = 9;
	own.lease_ms = 900;
	settings = config_for_joining(&theirs);
	agreed = config_agreed(&theirs);
	config_compare_agreed(&own, agreed, text, sizeof(text));
	CU_ASSERT_STRING_EQUAL(text, "lease_ms is 500 there and 900 here");
	UNIT_OK(config_take_over(&own, settings, &em), &em);
	CU_ASSERT(own.http_port == 8080 && own.commit_timeout_ms == 7 && own.http.connections_max == 9);
	config_compare_agreed(&own, agreed, text, sizeof(text));
	CU_ASSERT_STRING_EQUAL(text, "");
	json_add_int(settings, "of_a_later_version", 1);
	CU_ASSERT_EQUAL(config_take_over(&own, settings, &em), DB_INVALID);
	json_free(settings);
	json_free(agreed);
}

/* Returns what a joining host writes for query.auto_analyze. */
static const char *joined_flag(const char *of_cluster, const char *of_host)
{
	struct cluster_config theirs, own;
	struct json *settings, *written;
	struct errmsg em = {0};
	const char *text = "unset";

	config_init(&theirs);
	config_init(&own);
	UNIT_OK(config_parse(&theirs, of_cluster, strlen(of_cluster), "theirs", &em), &em);
	UNIT_OK(config_parse(&own, of_host, strlen(of_host), "own", &em), &em);
	settings = config_for_joining(&theirs);
	UNIT_OK(config_take_over(&own, settings, &em), &em);
	written = config_changed(&own);
	if (json_get(json_get(written, "query"), "auto_analyze") != NULL)
		text = json_get_bool(json_get(written, "query"), "auto_analyze") ? "true" : "false";
	json_free(settings);
	json_free(written);
	return text;
}

/* The joining host may have a release with another default, or one that refuses the setting. */
static void a_setting_with_a_new_default_is_passed_on_if_it_is_set(void)
{
	const char *on = "{\"query.auto_analyze\": true}", *off = "{\"query.auto_analyze\": false}";

	UNIT_STR_EQ(joined_flag("{}", "{}"), "unset");
	UNIT_STR_EQ(joined_flag(on, "{}"), "true");
	UNIT_STR_EQ(joined_flag(off, "{}"), "false");
	UNIT_STR_EQ(joined_flag(off, on), "true");
}

static void a_list_of_peers_has_one_spelling(void)
{
	static const char *const bad[] = {"a,",      ",a",      "a b", "a:0",       "a:x",          "a:65500",
					  "0.0.0.0", "[::]:80", "[a]", "1.2.3.4.5", "a:8080,A:9080"};
	struct peer_list list;
	struct errmsg em = {0};
	struct buf text = {0};
	size_t i;

	UNIT_OK(peer_list_parse(&list, "B.example.org,[2001:DB8:0::1]:9000,a,2001:db8::2,localhost", &em), &em);
	UNIT_OK(peer_list_place(&list, "b.example.org", "", 7000, &em), &em);
	UNIT_EQ(list.self, 4);
	peer_list_put(&text, &list);
	CU_ASSERT_STRING_EQUAL(text.data,
			       "127.0.0.1:7000,[2001:db8::1]:9000,[2001:db8::2]:7000,a:7000,b.example.org:7000");
	buf_fini(&text);
	UNIT_OK(peer_list_parse(&list, "192.0.2.1,192.0.2.2:9000", &em), &em);
	UNIT_OK(peer_list_place(&list, "", "192.0.2.2", 9000, &em), &em);
	CU_ASSERT(list.self == 1 && list.hosts[0].endpoint_port == 8080);
	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		UNIT_EQ(peer_list_parse(&list, bad[i], &em), DB_INVALID);
}

/* The decision of the first of three hosts, after the answers have gone through their messages. */
static struct gather_decision decision(struct gather_state own, struct gather_state second, struct gather_state third)
{
	struct gather_state states[3] = {own, second, third};
	unsigned i;

	for (i = 1; i < 3; i++) {
		struct json *answer = state_answer(&states[i], states[i].kind == GATHER_OTHER_LIST ? "other" : "list");

		if (states[i].kind != GATHER_NO_ANSWER)
			states[i] = state_read(answer, "list");
		json_free(answer);
	}
	return gather_decide(states, 3, 0, 0);
}

static void only_the_first_of_empty_hosts_founds(void)
{
	const struct gather_state empty = {.kind = GATHER_EMPTY}, former = {.kind = GATHER_FORMER};
	const struct gather_state all[3] = {empty, empty, empty};

	UNIT_EQ(decision(empty, empty, empty).action, GATHER_FOUND);
	UNIT_EQ(gather_decide(all, 3, 1, 0).action, GATHER_WAIT);
	UNIT_EQ(gather_decide(all, 3, 0, GATHER_FRESH_MS).action, GATHER_WAIT);
	UNIT_EQ(decision(empty, empty, (struct gather_state){0}).action, GATHER_WAIT);
	UNIT_EQ(decision(empty, empty, (struct gather_state){.kind = GATHER_OTHER_LIST}).action, GATHER_WAIT);
	UNIT_EQ(decision(empty, former, empty).action, GATHER_WAIT);
	UNIT_EQ(decision(former, empty, empty).action, GATHER_WAIT);
}

static void an_empty_host_follows_the_best_member(void)
{
	const struct gather_state empty = {.kind = GATHER_EMPTY}, invited = {.kind = GATHER_EMPTY, .invited = true};
	const struct gather_state lost = {.kind = GATHER_MEMBER, .version = 9};
	struct gather_state member = {.kind = GATHER_MEMBER, .serves = true, .version = 8}, young = member;

	young.awaited = true;
	CU_ASSERT(decision(empty, lost, member).action == GATHER_JOIN && decision(empty, lost, member).via == 2);
	UNIT_EQ(decision(empty, young, empty).action, GATHER_JOIN);
	UNIT_EQ(decision(empty, young, lost).action, GATHER_NO_MASTER);
	member.old_node = 4;
	UNIT_EQ(decision(invited, member, empty).action, GATHER_REMOVE);
	member.is_learner = true;
	UNIT_EQ(decision(empty, member, empty).action, GATHER_REMOVE);
	member.name_answers = true;
	UNIT_EQ(decision(empty, member, empty).action, GATHER_NAME_USED);
	UNIT_EQ(decision(invited, member, empty).action, GATHER_JOIN);
}

static enum gather_action action_of(unsigned self, uint64_t yielded_ms, struct gather_state founder)
{
	struct json *answer = state_answer(&founder, NULL);
	struct gather_state states[5] = {state_read(answer, "list")};

	json_free(answer);
	states[self] = (struct gather_state){.kind = GATHER_EMPTY, .yielded_ms = yielded_ms};
	return gather_decide(states, 5, self, 0).action;
}

UNIT_TEST(the_first_hosts_join_in_order_but_wait_for_a_limited_time)
{
	struct gather_state founder = {.kind = GATHER_MEMBER, .serves = true, .awaited = true};

	for (founder.hosts = 1; founder.hosts < 5; founder.hosts++)
		for (unsigned self = 1; self < 5; self++)
			UNIT_EQ(action_of(self, 0, founder), self > founder.hosts ? GATHER_YIELD : GATHER_JOIN);
	founder.hosts = 1;
	UNIT_EQ(action_of(2, GATHER_YIELD_MS, founder), GATHER_JOIN);
	UNIT_EQ(action_of(3, GATHER_YIELD_MS, founder), GATHER_YIELD);
	UNIT_EQ(action_of(3, 2 * GATHER_YIELD_MS, founder), GATHER_JOIN);
}

UNIT_TEST(no_host_yields_outside_a_founding_or_if_it_has_a_node)
{
	const struct gather_state founder = {.kind = GATHER_MEMBER, .serves = true, .awaited = true, .hosts = 1};
	struct gather_state founded = founder, with_our_node = founder;

	founded.awaited = false;
	with_our_node.old_node = 2;
	UNIT_EQ(action_of(4, 0, founded), GATHER_JOIN);
	UNIT_EQ(action_of(4, 0, with_our_node), GATHER_REMOVE);
}

static bool is_out_of_reach(const char *peers, const char *name, const char *bind)
{
	struct peer_list l;

	UNIT_EQ(peer_list_parse(&l, peers, NULL), DB_OK);
	return peer_list_is_out_of_reach(&l, name, bind);
}

UNIT_TEST(only_peers_on_other_machines_cannot_reach_a_loopback_address)
{
	CU_ASSERT(is_out_of_reach("a,b", "", "127.0.0.1") && is_out_of_reach("a,b", "a", "::1"));
	CU_ASSERT(is_out_of_reach("10.0.0.1", "", "localhost"));
	CU_ASSERT_FALSE(is_out_of_reach("a", "a", "127.0.0.1"));
	CU_ASSERT_FALSE(is_out_of_reach("localhost,127.0.0.2", "", "127.0.0.1"));
	CU_ASSERT_FALSE(is_out_of_reach("a,b", "a", "0.0.0.0") || is_out_of_reach("a,b", "", "10.0.0.1"));
}

UNIT_TEST(a_members_state_names_its_cluster)
{
	const struct gather_state member = {.kind = GATHER_MEMBER, .cluster = "0123456789abcdef0123456789abcdef"};
	struct json *answer = state_answer(&member, NULL);
	const struct gather_state got = state_read(answer, "list");

	UNIT_STR_EQ(got.cluster, member.cluster);
	json_free(answer);
}

static void parse(struct cluster_config *c, const char *text)
{
	struct errmsg em = {0};

	config_init(c);
	UNIT_OK(config_parse(c, text, strlen(text), "cluster.json", &em), &em);
}

/* Another release may have another default. The file of a new cluster always has commit_timeout_ms, though. */
UNIT_TEST(a_value_that_equals_the_default_survives_joining)
{
	struct cluster_config theirs, own;
	struct json *settings, *written;
	struct errmsg em = {0};

	parse(&theirs, "{\"http.workers\": 2, \"mcp\": false, \"drain_ms\": 9, \"commit_timeout_ms\": 7}");
	parse(&own, "{\"drain_ms\": 0, \"commit_timeout_ms\": 5000}");
	settings = config_for_joining(&theirs);
	UNIT_OK(config_take_over(&own, settings, &em), &em);
	written = config_changed(&own);
	UNIT_EQ(json_get_int(json_get(written, "http"), "workers"), 2);
	CU_ASSERT(json_get(written, "mcp") != NULL && !own.mcp);
	CU_ASSERT(json_get(written, "drain_ms") != NULL && own.drain_ms == 0);
	UNIT_EQ(own.commit_timeout_ms, 7);
	CU_ASSERT_PTR_NULL(json_get(written, "query"));
	json_free(settings);
	json_free(written);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"only an unchanged message with the key is read", only_an_unchanged_message_with_the_key_is_read},
	    {"addresses are read for their host", addresses_are_read_for_their_host},
	    {"only a host without a voter is welcomed", only_a_host_without_a_voter_is_welcomed},
	    {"the advice leaves no host with half of the voters", the_advice_leaves_no_host_with_half_of_the_voters},
	    {"settings are taken over and compared", settings_are_taken_over_and_compared},
	    {"a setting with a new default is passed on if it is set",
	     a_setting_with_a_new_default_is_passed_on_if_it_is_set},
	    {"a list of peers has one spelling", a_list_of_peers_has_one_spelling},
	    {"only the first of empty hosts founds", only_the_first_of_empty_hosts_founds},
	    {"an empty host follows the best member", an_empty_host_follows_the_best_member},
	    {NULL, NULL},
	};

	return unit_run("admission", tests);
}
