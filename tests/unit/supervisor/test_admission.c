/* test_admission.c - what supervisors of several hosts decide without a network: signatures, addresses, settings. */
#include <stdio.h>
#include <string.h>

#include "common/config/config_hosts.h"
#include "supervisor/net/addresses.h"
#include "supervisor/net/admission.h"
#include "supervisor/net/host_message.h"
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
	theirs.http.workers = 5;
	own.http.workers = 9;
	own.lease_ms = 900;
	settings = config_for_joining(&theirs);
	agreed = config_agreed(&theirs);
	config_compare_agreed(&own, agreed, text, sizeof(text));
	CU_ASSERT_STRING_EQUAL(text, "lease_ms is 500 there and 900 here");
	UNIT_OK(config_take_over(&own, settings, &em), &em);
	CU_ASSERT(own.http_port == 8080 && own.commit_timeout_ms == 7 && own.http.workers == 9);
	config_compare_agreed(&own, agreed, text, sizeof(text));
	CU_ASSERT_STRING_EQUAL(text, "");
	json_add_int(settings, "of_a_later_version", 1);
	CU_ASSERT_EQUAL(config_take_over(&own, settings, &em), DB_INVALID);
	json_free(settings);
	json_free(agreed);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"only an unchanged message with the key is read", only_an_unchanged_message_with_the_key_is_read},
	    {"addresses are read for their host", addresses_are_read_for_their_host},
	    {"only a host without a voter is welcomed", only_a_host_without_a_voter_is_welcomed},
	    {"the advice leaves no host with half of the voters", the_advice_leaves_no_host_with_half_of_the_voters},
	    {"settings are taken over and compared", settings_are_taken_over_and_compared},
	    {NULL, NULL},
	};

	return unit_run("admission", tests);
}
