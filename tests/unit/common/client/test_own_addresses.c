/* test_own_addresses.c - which addresses name the cluster, and which listener then gets its token. */
#include "common/client/own_addresses.h"

#include <string.h>

#include "tests/unit/unit.h"

struct place {
	struct own_listeners own;
	struct cluster_config config;
	struct members members;
	char target[CONFIG_ADDRESS_MAX];
};

static void set_up(struct place *p, const char *bind, const char *ip)
{
	p->own = (struct own_listeners){.node = 2, .http_port = 8082, .has_endpoint = true};
	strcpy(p->own.ip, ip);
	config_init(&p->config);
	strcpy(p->config.bind, bind);
	members_init(&p->members, &p->config);
}

static const char *target(struct place *p, const char *address)
{
	return own_addresses_find(&p->own, &p->config, &p->members, address, p->target) ? p->target : "";
}

UNIT_TEST(a_loopback_name_counts_only_where_the_cluster_listens)
{
	static const char *const cases[][4] = {
	    {"127.0.0.1", "127.0.0.1", "localhost:8080", "127.0.0.1:8080"},
	    {"127.0.0.1", "127.0.0.1", "[::1]:8080", ""},
	    {"127.0.0.1", "127.0.0.1", "localhost:8084", ""},
	    {"127.0.0.1", "127.0.0.1", "localhost:0", ""},
	    {"localhost", "127.0.0.1", "127.0.0.1:8080", "127.0.0.1:8080"},
	    {"::1", "::1", "localhost:8080", "[::1]:8080"},
	    {"::1", "::1", "127.0.0.1:8080", ""},
	    {"0.0.0.0", "0.0.0.0", "[::1]:8080", ""},
	    {"::", "::", "[::1]:8080", "127.0.0.1:8080"},
	    {"127.0.0.2", "127.0.0.2", "localhost:8080", ""},
	    {"10.0.0.1", "10.0.0.1", "localhost:8080", ""},
	};
	struct place p;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		set_up(&p, cases[i][0], cases[i][1]);
		CU_ASSERT_STRING_EQUAL(target(&p, cases[i][2]), cases[i][3]);
	}
}

UNIT_TEST(a_port_that_this_process_does_not_hold_is_not_connected_to)
{
	struct place p;

	set_up(&p, "127.0.0.1", "127.0.0.1");
	p.members.entries[0].state = MEMBERS_REMOVED;
	p.members.entries[3] = (struct members_entry){MEMBERS_LEARNING, .http_port = 9000};
	p.own.has_endpoint = false;
	CU_ASSERT_STRING_EQUAL(target(&p, "127.0.0.1:8081"), "");
	CU_ASSERT_STRING_EQUAL(target(&p, "127.0.0.1:9000"), "127.0.0.1:8082");
	CU_ASSERT_STRING_EQUAL(target(&p, "127.0.0.1:8080"), "127.0.0.1:8082");
}

UNIT_TEST(a_node_on_another_host_is_reached_through_its_endpoint)
{
	struct place p;

	set_up(&p, "::", "::");
	members_set_host(&p.members, "here", 8080);
	strcpy(p.members.entries[2].host, "there");
	CU_ASSERT_STRING_EQUAL(target(&p, "there:8083"), "there:8080");
	CU_ASSERT_STRING_EQUAL(target(&p, "there:8081"), "");
	CU_ASSERT_STRING_EQUAL(target(&p, "here:8081"), "127.0.0.1:8082");
	CU_ASSERT_STRING_EQUAL(target(&p, "localhost:8083"), "");
}
