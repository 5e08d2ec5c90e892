/*
 * test_config.c - cluster.json: defaults, comments, and what a wrong file is told.
 */
#include "common/config/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/config/config_digest.h"
#include "common/config/config_hosts.h"
#include "common/config/config_key.h"
#include "common/config/config_overrides.h"
#include "common/config/config_show.h"
#include "common/file/textfile.h"
#include "tests/unit/unit.h"

static enum db_err parse(struct cluster_config *c, const char *text, struct errmsg *em)
{
	config_init(c);
	memset(em, 0, sizeof(*em));
	return config_parse(c, text, strlen(text), "cluster.json", em);
}

/* Expects a refusal whose message begins with the file's name and holds part. */
static void expect_refusal(const char *text, const char *part)
{
	struct cluster_config c;
	struct errmsg em;

	CU_ASSERT_EQUAL(parse(&c, text, &em), DB_INVALID);
	CU_ASSERT_EQUAL(strncmp(em.text, "cluster.json:", 13), 0);
	if (strstr(em.text, part) == NULL) {
		fprintf(stderr, "%s: \"%s\" does not say \"%s\"\n", text, em.text, part);
		CU_FAIL("the message does not say what is wrong");
	}
}

/* ---- reading */

UNIT_TEST(a_dotted_key_names_a_nested_setting)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(parse(&c, "{\"logging.level\": \"debug\", \"logging\": {\"slow_query_ms\": 7}}", &em), &em);
	CU_ASSERT(c.logging.level == LOG_LEVEL_DEBUG && c.logging.slow_query_ms == 7);
	expect_refusal("{\"http.workers\": 3, \"http\": {\"workers\": 4}}", "http.workers: set twice");
	expect_refusal("{\"http.worker\": 3}", "\"http.worker\"; did you mean \"workers\"");
	expect_refusal("{\".replicas\": 3}", "unknown key");
	expect_refusal("{\"tls\": {\"http.workers\": 3}}", "unknown key");
}

static void an_empty_object_means_the_defaults(void)
{
	struct cluster_config c, defaults;
	struct errmsg em;

	config_init(&defaults);
	UNIT_OK(parse(&c, "{}", &em), &em);
	CU_ASSERT_EQUAL(memcmp(&c, &defaults, sizeof(c)), 0);
	CU_ASSERT_TRUE(c.replicas == 2 && c.http_port == 8080 && c.durability == DURABILITY_QUORUM);
	CU_ASSERT_TRUE(c.heartbeat.interval_ms == 100 && c.heartbeat.misses == 3 && c.remote.max_connections == 10);
	CU_ASSERT_TRUE(c.heartbeat.probe_ms == 1000 && c.heartbeat.stall_ms == 3000);
	CU_ASSERT_EQUAL(c.store.low_space_bytes, 64u << 20);
	CU_ASSERT_STRING_EQUAL(c.bind, "127.0.0.1");
}

static void every_key_reaches_its_field(void)
{
	static const char text[] =
	    "{\"cluster\": \"000102030405060708090a0b0c0d0e0F\", \"replicas\": 4, \"bind\": \"::1\", \"http_port\": "
	    "9000,"
	    "\"durability\": \"all\", \"commit_timeout_ms\": 1, \"heartbeat\": {\"interval_ms\": 50, \"misses\": 5,"
	    "\"probe_ms\": 60, \"stall_ms\": 700},"
	    "\"http\": {\"workers\": 8, \"body_bytes_max\": 1048576, \"connections_max\": 10,"
	    "\"address_connections_max\": 5, \"requests_bytes_max\": 70000,"
	    "\"request_timeout_ms\": 11, \"idle_timeout_ms\": 12},"
	    "\"query\": {\"timeout_ms\": 13, \"timeout_max_ms\": 14, \"sql_length_max\": 2048, \"statements_max\": 15,"
	    "\"inline_ops\": 1600, \"slow_threads\": 17, \"slow_queue_max\": 18, \"result_rows_max\": 20, "
	    "\"result_bytes_max\": 21, \"write_queue_max\": 19},"
	    "\"store\": {\"segment_size_bytes\": 131072, \"checkpoint_bytes\": 262144,"
	    "\"transaction_bytes_max\": 524288, \"keep_bytes\": 3221225472, \"low_space_bytes\": 0},"
	    "\"remote\": {\"max_connections\": 20, \"nodes\": {\"h:1\": {\"token_file\": \"t\"}}}}";
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(parse(&c, text, &em), &em);
	CU_ASSERT_TRUE(c.cluster_id[0] == 0 && c.cluster_id[15] == 0x0f && c.replicas == 4 && c.http_port == 9000);
	CU_ASSERT_STRING_EQUAL(c.bind, "::1");
	CU_ASSERT_TRUE(c.durability == DURABILITY_ALL && c.commit_timeout_ms == 1);
	CU_ASSERT_TRUE(c.heartbeat.interval_ms == 50 && c.heartbeat.misses == 5);
	CU_ASSERT_TRUE(c.heartbeat.probe_ms == 60 && c.heartbeat.stall_ms == 700 && c.store.low_space_bytes == 0);
	CU_ASSERT_TRUE(c.http.workers == 8 && c.http.body_bytes_max == 1048576 && c.http.connections_max == 10);
	CU_ASSERT_TRUE(c.http.address_connections_max == 5 && c.http.requests_bytes_max == 70000);
	CU_ASSERT_TRUE(c.query.result_rows_max == 20 && c.query.result_bytes_max == 21);
	CU_ASSERT_TRUE(c.http.request_timeout_ms == 11 && c.http.idle_timeout_ms == 12);
	CU_ASSERT_TRUE(c.query.timeout_ms == 13 && c.query.timeout_max_ms == 14 && c.query.sql_length_max == 2048);
	CU_ASSERT_TRUE(c.query.statements_max == 15 && c.query.inline_ops == 1600 && c.query.slow_threads == 17);
	CU_ASSERT_TRUE(c.query.slow_queue_max == 18 && c.query.write_queue_max == 19);
	CU_ASSERT_TRUE(c.store.segment_size_bytes == 131072 && c.store.checkpoint_bytes == 262144);
	CU_ASSERT_TRUE(c.store.transaction_bytes_max == 524288 && c.log.keep_bytes == 3221225472u);
	CU_ASSERT_EQUAL(c.remote.max_connections, 20);
}

static void comments_are_ignored_but_not_inside_strings(void)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(parse(&c,
		      "// first\n{ /* \"replicas\": 9, */ \"replicas\": 1, // last \"\n"
		      "/* two\n * lines // \" */ \"http_port\": /**/ 9000 /* end */ } // done",
		      &em),
		&em);
	CU_ASSERT_TRUE(c.replicas == 1 && c.http_port == 9000);
	UNIT_OK(parse(&c, "{\"remote\": {\"nodes\": {\"h:1\": {\"token_file\": \"/a//b/*c*/\\\" // d\"}}}}", &em), &em);
	expect_refusal("{\"bind\": \"// not a comment\"}", "bind");
}

static void a_syntax_error_is_found_on_its_line(void)
{
	expect_refusal("{\n// comment\n/* two\nlines */\n\"replicas\" 1\n}", "cluster.json:5:");
	expect_refusal("{\"replicas\": 1, \"replicas\": 2}", "duplicate");
	expect_refusal("", "cluster.json:1:");
	expect_refusal("{} {}", "cluster.json:1:");
	expect_refusal("{\"replicas\": 1 /* never closed", "cluster.json:1:");
	expect_refusal("{\"bind\": \"never closed", "cluster.json:1:");
	expect_refusal("[]", "expected an object");
	expect_refusal("{\"bind\": \"\xff\"}", "0xFF");
}

static void a_wrong_value_is_found_on_its_line_and_column(void)
{
	expect_refusal("{\n\t/* c */ \"http\": {\n\t\t\"workers\": 65 // many\n}}",
		       "cluster.json:3:14: http.workers: expected a whole number from 0 to 64");
	expect_refusal("{\n\t\"http\": {\"worker\": 2}}", "cluster.json:2:21: unknown key \"http.worker\"");
	expect_refusal("{\"remote\": {\"allow\": [\"h:1\",\n\"h\"]}}",
		       "cluster.json:2:1: remote.allow: expected host:port");
}

static void files_of_any_editor_are_read(void)
{
	static const char utf16[] = "\xff\xfe{\0\"\0r\0e\0p\0l\0i\0c\0a\0s\0\"\0:\0"
				    "4\0}\0";
	struct cluster_config c;
	struct errmsg em = {0};

	UNIT_OK(parse(&c, "\xef\xbb\xbf// mark\n{\"replicas\": 3}", &em), &em);
	CU_ASSERT_EQUAL(c.replicas, 3);
	UNIT_OK(config_parse(&c, utf16, sizeof(utf16) - 1, "cluster.json", &em), &em);
	CU_ASSERT_EQUAL(c.replicas, 4);
	CU_ASSERT_EQUAL(config_parse(&c, utf16, sizeof(utf16) - 2, "cluster.json", &em), DB_INVALID);
	CU_ASSERT(strncmp(em.text, "cluster.json: ", 14) == 0 && strstr(em.text, "UTF-16") != NULL);
	expect_refusal("{\xef\xbb\xbf}", "U+FEFF");
	expect_refusal("{\"replicas\":\xc2\xa0 3}", "U+00A0");
}

static void types_and_ranges_are_checked(void)
{
	expect_refusal("{\"replicas\": \"2\"}", "replicas: expected a whole number");
	expect_refusal("{\"replicas\": 2.0}", "replicas");
	expect_refusal("{\"replicas\": true}", "replicas");
	expect_refusal("{\"replicas\": -1}", "replicas");
	expect_refusal("{\"replicas\": 31}", "30");
	expect_refusal("{\"http_port\": 0}", "http_port");
	expect_refusal("{\"http_port\": 4294975376}", "http_port"); /* 8080 in its low 32 bits */
	expect_refusal("{\"commit_timeout_ms\": 99999999999999999999}", "cluster.json:1:");
	expect_refusal("{\"heartbeat\": {\"interval_ms\": 0}}", "heartbeat.interval_ms");
	expect_refusal("{\"heartbeat\": {\"stall_ms\": 99}}", "heartbeat.stall_ms");
	expect_refusal("{\"heartbeat\": 100}", "heartbeat: expected an object");
	expect_refusal("{\"heartbeat\": null}", "heartbeat");
	expect_refusal("{\"durability\": \"QUORUM\"}", "durability");
	expect_refusal("{\"durability\": 1}", "durability");
	expect_refusal("{\"cluster\": \"12\"}", "cluster");
	expect_refusal("{\"cluster\": \"00112233445566778899aabbccddeefg\"}", "cluster");
	expect_refusal("{\"query\": {\"timeout_ms\": 2000, \"timeout_max_ms\": 1000}}", "query.timeout_ms");
	expect_refusal("{\"store\": {\"segment_size_bytes\": 1}}", "store.segment_size_bytes");
}

static void tls_settings_go_together(void)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(
	    parse(&c,
		  "{\"tls\": {\"cert_file\": \"c\", \"key_file\": \"k\", \"client_ca_file\": \"a\", "
		  "\"client_certificates\": \"required\"}, \"remote\": {\"nodes\": {\"h:1\": {\"token_file\": \"t\", "
		  "\"tls\": {\"ca_file\": \"r\"}}, \"h:2\": {\"token_file\": \"t\", \"tls\": {}}, "
		  "\"h:3\": {\"token_file\": \"t\"}}}}",
		  &em),
	    &em);
	CU_ASSERT_TRUE(config_has_tls(&c) && c.tls.client_certificates == CLIENT_CERTIFICATES_REQUIRED);
	CU_ASSERT_TRUE(c.remote.nodes[0].tls && strcmp(c.remote.nodes[0].ca_file, "r") == 0);
	CU_ASSERT_TRUE(c.remote.nodes[1].tls && c.remote.nodes[1].ca_file[0] == '\0');
	CU_ASSERT_FALSE(c.remote.nodes[2].tls);
	expect_refusal("{\"tls\": {\"cert_file\": \"c\"}}", "key_file");
	expect_refusal("{\"tls\": {\"ca_file\": \"c\"}}", "without cert_file");
	expect_refusal("{\"tls\": {\"cert_file\": \"c\", \"key_file\": 1}}", "tls.key_file");
	expect_refusal("{\"tls\": {\"cert_file\": \"c\", \"key_file\": \"k\", \"client_certificates\": \"optional\"}}",
		       "client_ca_file");
	expect_refusal("{\"tls\": {\"client_certificates\": \"maybe\"}}", "tls.client_certificates");
	expect_refusal("{\"tls\": {\"certfile\": \"c\"}}", "tls.certfile");
	expect_refusal("{\"insecure\": 1}", "insecure");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"token_file\": \"t\", \"tls\": {\"ca\": \"r\"}}}}}",
		       "remote.nodes: tls: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"token_file\": \"t\", \"tls\": true}}}}",
		       "remote.nodes: tls: expected");
}

static void links_of_one_host_use_files_unless_told_otherwise(void)
{
	static const char text[] = "{\"replication\": {\"local\": \"tcp\"}}";
	struct cluster_config c;
	struct buf shown = {0};
	struct errmsg em = {0};

	config_init(&c);
	CU_ASSERT_EQUAL(c.replication.local, REPLICATION_IPC);
	UNIT_OK(config_parse(&c, text, sizeof(text) - 1, "f", &em), &em);
	CU_ASSERT_EQUAL(c.replication.local, REPLICATION_TCP);
	config_put_json(&shown, &c);
	buf_printf(&shown, "%c", '\0');
	CU_ASSERT_PTR_NOT_NULL(strstr((const char *)shown.data, "\"local\": \"tcp\""));
	buf_fini(&shown);
	expect_refusal("{\"replication\": {\"local\": \"udp\"}}", "replication.local");
	expect_refusal("{\"replication\": {\"local\": 1}}", "replication.local");
	expect_refusal("{\"replication\": {\"remote\": \"tcp\"}}", "replication.remote");
	expect_refusal("{\"replication\": \"tcp\"}", "replication");
}

static void an_open_address_needs_tls_or_insecure(void)
{
	static const char *const closed[] = {"127.0.0.1", "127.9.9.9", "::1", "localhost"};
	static const char *const open[] = {"0.0.0.0", "::", "10.0.0.1", "192.0.2.1", "fe80::1"};
	struct cluster_config c;
	struct errmsg em = {0};
	size_t i;

	config_init(&c);
	for (i = 0; i < sizeof(closed) / sizeof(closed[0]); i++) {
		snprintf(c.bind, sizeof(c.bind), "%s", closed[i]);
		UNIT_OK(config_check_exposure(&c, "f", &em), &em);
	}
	for (i = 0; i < sizeof(open) / sizeof(open[0]); i++) {
		snprintf(c.bind, sizeof(c.bind), "%s", open[i]);
		CU_ASSERT_EQUAL(config_check_exposure(&c, "f", &em), DB_INVALID);
		CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "insecure"));
	}
	c.insecure = true;
	UNIT_OK(config_check_exposure(&c, "f", &em), &em);
	c.insecure = false;
	snprintf(c.tls.cert_file, sizeof(c.tls.cert_file), "c");
	UNIT_OK(config_check_exposure(&c, "f", &em), &em);
}

static void origins_are_checked_for_their_shape(void)
{
	static const char *const wrong[] = {"\"https://a.example/\"",
					    "\"https://a.example/path\"",
					    "\"null\"",
					    "\"a.example\"",
					    "\"https://*.example\"",
					    "\"https://\"",
					    "\"https://a.example:x\"",
					    "\"https://u@a.example\"",
					    "7",
					    "\"https://a.example:99999\""};
	struct cluster_config c;
	struct errmsg em;
	char text[100];
	size_t i;

	UNIT_OK(parse(&c,
		      "{\"http\": {\"cors_origins\": [\"HTTPS://App.example.org:443\", \"http://[::1]:3000\", "
		      "\"capacitor://localhost\"]}}",
		      &em),
		&em);
	CU_ASSERT_EQUAL(c.http.cors.count, 3);
	CU_ASSERT_STRING_EQUAL(config_cors_allowed(&c.http.cors, "https://app.example.org"), "https://app.example.org");
	CU_ASSERT_PTR_NOT_NULL(config_cors_allowed(&c.http.cors, "http://[::1]:3000"));
	CU_ASSERT_PTR_NULL(config_cors_allowed(&c.http.cors, "http://app.example.org"));
	CU_ASSERT_PTR_NULL(config_cors_allowed(&c.http.cors, "null"));
	UNIT_OK(parse(&c, "{\"http\": {\"cors_origins\": \"*\"}}", &em), &em);
	CU_ASSERT_STRING_EQUAL(config_cors_allowed(&c.http.cors, "null"), "*");
	expect_refusal("{\"http\": {\"cors_origins\": \"https://a.example\"}}", "http.cors_origins");
	for (i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		snprintf(text, sizeof(text), "{\"http\": {\"cors_origins\": [%s]}}", wrong[i]);
		expect_refusal(text, "http.cors_origins");
	}
}

static void large_transactions_need_room_in_the_log(void)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(parse(&c, "{\"store\": {\"transaction_bytes_max\": 4294967296}}", &em), &em);
	expect_refusal("{\"store\": {\"transaction_bytes_max\": 4294967297}}", "log.max_bytes");
	UNIT_OK(parse(&c,
		      "{\"store\": {\"transaction_bytes_max\": 68719476736}, \"log\": {\"max_bytes\": 137438953472}}",
		      &em),
		&em);
	CU_ASSERT_EQUAL(c.store.transaction_bytes_max, (uint64_t)64 << 30);
}

static void unknown_keys_are_named_with_their_path(void)
{
	expect_refusal("{\"heartbeat\": {\"intervall_ms\": 100}}", "heartbeat.intervall_ms");
	expect_refusal("{\"heartbeat\": {\"intervall_ms\": 100}}", "did you mean \"interval_ms\"");
	expect_refusal("{\"replica\": 2}", "\"replica\"");
	expect_refusal("{\"interval_ms\": 100}", "did you mean \"heartbeat.interval_ms\"");
	expect_refusal("{\"heartbeats\": {}}", "unknown key \"heartbeats\"");
	expect_refusal("{\"heartbeat\": {\"replicas\": 1}}", "heartbeat.replicas");
	expect_refusal("{\"\": 1}", "\"\"");
}

static void bind_is_an_address_or_a_name(void)
{
	static const char *const good[] = {"0.0.0.0",         "::", "::1", "localhost", "10.0.0.255", "fe80::1",
					   "db-1.example.org"};
	static const char *const bad[] = {"",          "127.0.0",      "127.0.0.1:80", "[127.0.0.1]",
					  "1.2.3.4.5", "fe80::1%eth0", "a b"};
	struct cluster_config c;
	struct errmsg em;
	char text[64];
	size_t i;

	for (i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		snprintf(text, sizeof(text), "{\"bind\": \"%s\"}", good[i]);
		UNIT_OK(parse(&c, text, &em), &em);
		CU_ASSERT_STRING_EQUAL(c.bind, good[i]);
	}
	for (i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		snprintf(text, sizeof(text), "{\"bind\": \"%s\"}", bad[i]);
		expect_refusal(text, "bind");
	}
}

static void all_ports_of_all_nodes_fit(void)
{
	struct cluster_config c;
	struct errmsg em;
	char text[64];

	/* the last ack port is http_port + 200 + 3 */
	snprintf(text, sizeof(text), "{\"replicas\": 2, \"http_port\": %d}", 65535 - 203);
	UNIT_OK(parse(&c, text, &em), &em);
	snprintf(text, sizeof(text), "{\"replicas\": 2, \"http_port\": %d}", 65535 - 202);
	expect_refusal(text, "http_port");
	snprintf(text, sizeof(text), "{\"replicas\": 3, \"http_port\": %d}", 65535 - 203);
	expect_refusal(text, "http_port");
}

static void remote_nodes_are_checked_for_their_shape(void)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(parse(&c, "{\"remote\": {\"nodes\": {}}}", &em), &em);
	UNIT_OK(parse(&c, "{\"remote\": {\"nodes\": {\"[::1]:8080\": {\"token_file\": \"/etc/token\"}}}}", &em), &em);
	expect_refusal("{\"remote\": {\"nodes\": []}}", "remote.nodes");
	expect_refusal("{\"remote\": {\"nodes\": {\"host\": {\"token_file\": \"x\"}}}}", "host:port");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {}}}}", "token_file");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"token_file\": 7}}}}", "token_file");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": \"x\"}}}", "remote.nodes: expected {\"token_file\"");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"token_file\": \"\"}}}}", "a path");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:0\": {\"token_file\": \"x\"}}}}", "host:port");
	expect_refusal("{\"remote\": {\"nodes\": {\"::1:80\": {\"token_file\": \"x\"}}}}", "host:port");
	expect_refusal("{\"remote\": {\"nodes\": {\"h/x:80\": {\"token_file\": \"x\"}}}}", "host:port");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"addresses\": []}}}}", "addresses: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"addresses\": \"a:1\"}}}}", "addresses: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"addresses\": [\"a:1\", \"b\"]}}}}", "addresses: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"addresses\": [\"a:*\"]}}}}", "addresses: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:1\": {\"addresses\": [\"a,b:1\"]}}}}", "addresses: expected");
	expect_refusal("{\"remote\": {\"nodes\": {\"h:*\": {\"addresses\": [\"a:1\"]}}}}", "addresses: the key");
	expect_refusal("{\"remote\": {\"allow\": {}}}", "remote.allow");
	expect_refusal("{\"remote\": {\"allow\": [\"h:1\", \"h\"]}}", "remote.allow: expected host:port");
	UNIT_OK(parse(&c,
		      "{\"remote\": {\"nodes\": {\"*.Example.org:*\": {\"token_file\": \"a\"}, \"10.0.0.*:80\": "
		      "{\"token_file\": \"b\"}}, \"allow\": [\"[::2]:1\", \"H:1\"]}}",
		      &em),
		&em);
	CU_ASSERT_EQUAL(c.remote.node_count, 2);
	CU_ASSERT_STRING_EQUAL(c.remote.nodes[0].address, "*.example.org:*");
	CU_ASSERT_STRING_EQUAL(c.remote.nodes[1].token_file, "b");
	CU_ASSERT_EQUAL(c.remote.allow_count, 2);
	CU_ASSERT_STRING_EQUAL(c.remote.allow[1], "h:1");
}

/* A real file cut anywhere, and with every byte replaced in turn, parses or is refused with a reason. */
static void damaged_files_are_refused_and_nothing_worse(void)
{
	static const char text[] = "{ // c\n\"replicas\": 1, /* x */ \"bind\": \"::1\", \"http\": {\"workers\": 2} }";
	static const char junk[] = {'\0', '"', '\\', '/', '*', '{', '}', ',', '\xff', '9'};
	struct cluster_config c;
	struct errmsg em = {0};
	size_t i, k;
	char *copy;

	for (i = 0; i < sizeof(text); i++) {
		copy = malloc(i == 0 ? 1 : i); /* exact, so that AddressSanitizer sees a read beyond */
		CU_ASSERT_PTR_NOT_NULL_FATAL(copy);
		memcpy(copy, text, i);
		config_init(&c);
		if (config_parse(&c, copy, i, "f", &em) != DB_OK)
			CU_ASSERT_EQUAL(strncmp(em.text, "f:", 2), 0);
		for (k = 0; k < i * sizeof(junk); k++) {
			char saved = copy[k / sizeof(junk)];

			copy[k / sizeof(junk)] = junk[k % sizeof(junk)];
			config_init(&c);
			if (i == sizeof(text) - 1 && config_parse(&c, copy, i, "f", &em) != DB_OK)
				CU_ASSERT_EQUAL(em.err, DB_INVALID);
			copy[k / sizeof(junk)] = saved;
		}
		free(copy);
	}
}

/* node/node.c puts each of these into effect, and names them with supervisor/daemon/supervisor.c. */
static void a_reload_takes_up_what_processes_can_change(void)
{
	const struct config_key *k;
	struct buf names = {0};

	for (k = config_keys; k->name != NULL; k++) {
		if ((k->use & CONFIG_RELOAD) == 0)
			continue;
		buf_puts(&names, config_full_name(k).text);
		buf_puts(&names, " ");
	}
	buf_put_u8(&names, '\0');
	CU_ASSERT_FATAL(!names.failed);
	CU_ASSERT_STRING_EQUAL((char *)names.data,
			       "http.cors_origins remote.nodes logging.level drain_ms preferred_hosts "
			       "roles tls.member_name "
			       "archive.backup_interval_ms "
			       "archive.keep_ms archive.verify feed.keep_bytes feed.keep_s feed.sinks remote.allow "
			       "logging.format logging.slow_query_ms logging.audit ");
	buf_fini(&names);
}

/* ---- addresses and quorum */

static void addresses_follow_the_port_plan(void)
{
	struct cluster_config c;
	struct errmsg em;
	char out[CONFIG_ADDRESS_MAX];

	UNIT_OK(parse(&c, "{\"http_port\": 8000}", &em), &em);
	config_endpoint_address(&c, out);
	CU_ASSERT_STRING_EQUAL(out, "127.0.0.1:8000");
	config_address(&c, config_node_port(&c, 1, CONFIG_HTTP), out);
	CU_ASSERT_STRING_EQUAL(out, "127.0.0.1:8001");
	config_address(&c, config_node_port(&c, 2, CONFIG_REPLICATION), out);
	CU_ASSERT_STRING_EQUAL(out, "127.0.0.1:8102");
	config_address(&c, config_node_port(&c, 3, CONFIG_ACKS), out);
	CU_ASSERT_STRING_EQUAL(out, "127.0.0.1:8203");
	UNIT_OK(parse(&c, "{\"bind\": \"fe80:1111:2222:3333:4444:5555:6666:7777\"}", &em), &em);
	config_address(&c, config_node_port(&c, 1, CONFIG_ACKS), out);
	CU_ASSERT_STRING_EQUAL(out, "[fe80:1111:2222:3333:4444:5555:6666:7777]:8281");
}

static void as_many_nodes_must_have_a_record_as_was_promised(void)
{
	static const struct {
		unsigned replicas, quorum;
	} cases[] = {{0, 1}, {1, 2}, {2, 2}, {3, 3}, {4, 3}, {30, 16}};
	struct cluster_config c;
	size_t i;

	config_init(&c);
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		c.replicas = cases[i].replicas;
		CU_ASSERT_EQUAL(config_node_count(&c), cases[i].replicas + 1);
		c.durability = DURABILITY_QUORUM;
		CU_ASSERT_EQUAL(config_ack_nodes(&c), cases[i].quorum);
		c.durability = DURABILITY_ALL;
		CU_ASSERT_EQUAL(config_ack_nodes(&c), cases[i].replicas + 1);
		c.durability = DURABILITY_ASYNC;
		CU_ASSERT_EQUAL(config_ack_nodes(&c), 1);
	}
}

/* ---- files */

static enum db_err write_new(const struct cluster_config *c, const char *path, struct errmsg *em)
{
	struct buf text = {0};
	enum db_err err;

	config_put_new(&text, c);
	err = textfile_write(path, &text, &(struct textfile_options){.exclusive = true}, em);
	buf_fini(&text);
	return err;
}

static void a_written_file_says_everything_and_reads_back(void)
{
	static const char *const said[] = {"replicas",    "bind",       "durability",
					   "interval_ms", "keep_bytes", "idle_timeout_ms"};
	char path[UNIT_PATH_MAX + 32];
	char text[16384] = "";
	struct cluster_config c, back;
	struct errmsg em = {0};
	struct stat st;
	FILE *f;
	size_t i;

	unit_path(path, "cluster.json");
	config_init(&c);
	for (i = 0; i < sizeof(c.cluster_id); i++)
		c.cluster_id[i] = (uint8_t)(i * 17);
	c.replicas = 5;
	c.http_port = 9090;
	c.durability = DURABILITY_ASYNC;
	c.commit_timeout_ms = 77;
	snprintf(c.bind, sizeof(c.bind), "::1");
	UNIT_OK(write_new(&c, path, &em), &em);
	config_init(&back);
	UNIT_OK(config_load(&back, path, &em), &em);
	c.has_bind = true;
	CU_ASSERT_EQUAL(memcmp(&c, &back, offsetof(struct cluster_config, sources)), 0);
	CU_ASSERT_TRUE(stat(path, &st) == 0 && (st.st_mode & 0777) == 0600);
	f = fopen(path, "r");
	CU_ASSERT_PTR_NOT_NULL_FATAL(f);
	CU_ASSERT_TRUE(fread(text, 1, sizeof(text) - 1, f) > 0);
	fclose(f);
	for (i = 0; i < sizeof(said) / sizeof(said[0]); i++)
		CU_ASSERT_PTR_NOT_NULL(strstr(text, said[i]));
}

/* As an operator may do who wants every setting. */
static void what_a_new_file_has_in_comments_is_legal(void)
{
	static struct cluster_config c, back;
	struct errmsg em = {0};
	struct buf out = {0};
	char *at, *rare, *end;

	config_init(&c);
	config_put_new(&out, &c);
	buf_put_u8(&out, '\0');
	rare = out.failed ? NULL : strstr((char *)out.data, "/* Advanced settings");
	CU_ASSERT_PTR_NOT_NULL_FATAL(rare);
	for (at = (char *)out.data; (at = strstr(at, "\n\t//")) != NULL && at < rare; at++)
		memcpy(at, "\n\t  ", 4);
	UNIT_OK(parse(&back, (char *)out.data, &em), &em);
	c.has_bind = true;
	CU_ASSERT_EQUAL(memcmp(&c, &back, offsetof(struct cluster_config, sources)), 0);
	end = strstr(rare, "\t*/");
	at = strstr(rare, "\n\n");
	CU_ASSERT_FATAL(at != NULL && end != NULL);
	*at = '{';
	*end = '}';
	end[1] = '\0';
	UNIT_OK(parse(&back, at, &em), &em);
	c.has_bind = false;
	CU_ASSERT_EQUAL(memcmp(&c, &back, offsetof(struct cluster_config, sources)), 0);
	buf_fini(&out);
}

static void an_existing_file_is_never_replaced(void)
{
	char path[UNIT_PATH_MAX + 32];
	struct cluster_config c;
	struct errmsg em = {0};

	unit_path(path, "cluster.json");
	unit_write_file(path, "{\"replicas\": 7}", 15);
	config_init(&c);
	CU_ASSERT_EQUAL(write_new(&c, path, &em), DB_EXISTS);
	UNIT_OK(config_load(&c, path, &em), &em);
	CU_ASSERT_EQUAL(c.replicas, 7);
}

static void files_that_cannot_be_read_say_why(void)
{
	char path[UNIT_PATH_MAX + 32];
	struct cluster_config c;
	struct errmsg em = {0};
	char *big = calloc(1, (size_t)4 << 20);

	CU_ASSERT_PTR_NOT_NULL_FATAL(big);
	unit_path(path, "cluster.json");
	config_init(&c);
	CU_ASSERT_EQUAL(config_load(&c, path, &em), DB_NOTFOUND);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, path));
	unit_write_file(path, big, (size_t)4 << 20);
	CU_ASSERT_EQUAL(config_load(&c, path, &em), DB_INVALID);
	unit_write_file(path, "{\n\n oops }", 10);
	CU_ASSERT_EQUAL(config_load(&c, path, &em), DB_INVALID);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "cluster.json:3:"));
	free(big);
}

/* ---- buckets and overrides */

static void bucket_settings_are_checked(void)
{
	static const char *const wrong[] = {"s3://",      "s3:///a",     "s3://B",        "s3://b:1",
					    "s3://b//a",  "s3://b/a//",  "s3://b/a/../c", "s3://b/.",
					    "s3://b/a b", "s3://b/a%20", "s3://b/a?x",    "http://b/a"};
	struct config_bucket_url url;
	struct cluster_config c;
	struct errmsg em;

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		CU_ASSERT_FALSE(config_parse_bucket_url(&url, wrong[i]));
	CU_ASSERT(config_parse_bucket_url(&url, "s3://b.c-1/A_1/.x/") && strcmp(url.bucket, "b.c-1") == 0 &&
		  strcmp(url.prefix, "A_1/.x") == 0);
	CU_ASSERT(config_parse_bucket_url(&url, "s3://b") && url.prefix[0] == '\0');
	UNIT_OK(parse(&c, "{\"archive\": {\"endpoint\": \"https://[::1]\", \"keep_ms\": 0}}", &em), &em);
	expect_refusal("{\"archive\": {\"endpoint\": \"http://a:9000/bucket\"}}", "archive.endpoint");
	expect_refusal("{\"archive\": {\"endpoint\": \"http://user@a\"}}", "archive.endpoint");
	expect_refusal("{\"archive\": {\"endpoint\": \"http://a:0\"}}", "archive.endpoint");
	expect_refusal("{\"archive\": {\"region\": \"a.example/\"}}", "archive.region");
	expect_refusal("{\"archive\": {\"keep_ms\": 999}}", "archive.keep_ms");
	expect_refusal("{\"archive\": {\"url\": \"s3://b\", \"dir\": \"d\"}}", "exclude each other");
}

static void variables_set_every_type_of_setting(void)
{
	static const char *const good[] = {
	    "GRIZZLY_SET_HTTP_PORT=9000",         "GRIZZLY_SET_ARCHIVE_VERIFY=false",
	    "GRIZZLY_SET_DURABILITY=all",         "GRIZZLY_SET_ARCHIVE_DIR=[\"a\\\t",
	    "GRIZZLY_SET_COORDINATOR_USER=12",    "GRIZZLY_SET_HTTP_CORS_ORIGINS=*",
	    "GRIZZLY_SET_SQL_EXTENSIONS=a b , c", "GRIZZLY_SET_REMOTE_ALLOW=[\"[::1]:1\"]",
	    "GRIZZLY_SET_COORDINATOR_ETCD=",      "GRIZZLY_SET_REMOTE_NODES={\"a:1\": {\"token_file\": \"t\"}}"};
	static const char *const wrong[] = {"GRIZZLY_SET_=1", "GRIZZLY_SET_http_port=1", "GRIZZLY_SET_HTTP_PORT=",
					    "GRIZZLY_SET_HTTP_PORT=1, \"mcp\": true", "GRIZZLY_SET_MCP=1",
					    "GRIZZLY_SET_REMOTE_ALLOW=[] x", "GRIZZLY_SET_ARCHIVE_DIR=\xff",
					    "GRIZZLY_SET_CLUSTER=000102030405060708090a0b0c0d0e0f"};
	struct cluster_config c;
	struct errmsg em = {0};

	config_init(&c);
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		UNIT_OK(config_read_variable(&c, good[i], &em), &em);
	CU_ASSERT(c.http_port == 9000 && !c.archive.verify && c.durability == DURABILITY_ALL && c.http.cors.any);
	CU_ASSERT(strcmp(c.archive.dir, "[\"a\\\t") == 0 && strcmp(c.coordinator.user, "12") == 0);
	CU_ASSERT(c.sql.extensions.count == 2 && strcmp(c.sql.extensions.paths[0], "a b") == 0);
	CU_ASSERT(c.remote.allow_count == 1 && c.remote.node_count == 1 && c.coordinator.etcd.count == 0);
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		CU_ASSERT_EQUAL(config_read_variable(&c, wrong[i], &em), DB_INVALID);
		CU_ASSERT_PTR_NOT_NULL(memmem(em.text, strlen(em.text), wrong[i], strcspn(wrong[i], "=")));
	}
}

static void a_host_cannot_join_with_an_override_that_must_agree_and_differs(void)
{
	struct json *defaults = json_new_object();
	struct cluster_config c;
	struct errmsg em = {0};

	config_init(&c);
	UNIT_OK(config_read_variable(&c, "GRIZZLY_SET_LEASE_MS=900", &em), &em);
	CU_ASSERT_EQUAL(config_take_over(&c, defaults, &em), DB_INVALID);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "lease_ms is 500 there and 900 here"));
	json_free(defaults);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"an empty object means the defaults", an_empty_object_means_the_defaults},
	    {"every key reaches its field", every_key_reaches_its_field},
	    {"comments are ignored, but not inside strings", comments_are_ignored_but_not_inside_strings},
	    {"a syntax error is found on its line", a_syntax_error_is_found_on_its_line},
	    {"a wrong value is found on its line and column", a_wrong_value_is_found_on_its_line_and_column},
	    {"files of any editor are read", files_of_any_editor_are_read},
	    {"types and ranges are checked", types_and_ranges_are_checked},
	    {"tls settings go together", tls_settings_go_together},
	    {"links of one host use files unless told otherwise", links_of_one_host_use_files_unless_told_otherwise},
	    {"an open address needs tls or insecure", an_open_address_needs_tls_or_insecure},
	    {"origins are checked for their shape", origins_are_checked_for_their_shape},
	    {"large transactions need room in the log", large_transactions_need_room_in_the_log},
	    {"unknown keys are named with their path", unknown_keys_are_named_with_their_path},
	    {"bind is an address or a name", bind_is_an_address_or_a_name},
	    {"all ports of all nodes fit", all_ports_of_all_nodes_fit},
	    {"remote nodes are checked for their shape", remote_nodes_are_checked_for_their_shape},
	    {"damaged files are refused and nothing worse", damaged_files_are_refused_and_nothing_worse},
	    {"a reload takes up what processes can change", a_reload_takes_up_what_processes_can_change},
	    {"addresses follow the port plan", addresses_follow_the_port_plan},
	    {"as many nodes as promised must have a record", as_many_nodes_must_have_a_record_as_was_promised},
	    {"a written file says everything and reads back", a_written_file_says_everything_and_reads_back},
	    {"what a new file has in comments is legal", what_a_new_file_has_in_comments_is_legal},
	    {"an existing file is never replaced", an_existing_file_is_never_replaced},
	    {"files that cannot be read say why", files_that_cannot_be_read_say_why},
	    {"bucket settings are checked", bucket_settings_are_checked},
	    {"variables set every type of setting", variables_set_every_type_of_setting},
	    {"a host cannot join with an override that must agree and differs",
	     a_host_cannot_join_with_an_override_that_must_agree_and_differs},
	    {NULL, NULL},
	};

	return unit_run("config", tests);
}

#define SINKS(list) "{\"feed\": {\"sinks\": " list "}}"

UNIT_TEST(invalid_sinks_are_refused_with_the_reason)
{
	static const char *const cases[][2] = {
	    {SINKS("{}"), "feed.sinks: expected a list"},
	    {SINKS("[\"crm\"]"), "expected at most 32 objects"},
	    {SINKS("[{\"url\": \"http://h\"}]"), "needs a \"name\""},
	    {SINKS("[{\"name\": \"a'b\"}]"), "name: expected 1 to 63 letters"},
	    {SINKS("[{\"name\": \"a\"}]"), "either \"url\" or \"command\""},
	    {SINKS("[{\"name\": \"a\", \"url\": \"http://h\", \"command\": [\"x\"]}]"), "either \"url\" or"},
	    {SINKS("[{\"name\": \"a\", \"url\": \"ftp://h\"}]"), "url of \"a\": expected http://"},
	    {SINKS("[{\"name\": \"a\", \"url\": \"kafka://h:1\"}]"), "expected kafka://host:port/prefix"},
	    {SINKS("[{\"name\": \"a\", \"url\": \"nng+ipc://a\", \"ack_url\": \"nng+tcp://h\"}]"), "ack_url of"},
	    {SINKS("[{\"name\": \"a\", \"url\": \"http://\"}]"), "has no address"},
	    {SINKS("[{\"name\": \"a\", \"command\": \"x y\"}]"), "command: expected a list of words"},
	    {SINKS("[{\"name\": \"a\", \"command\": [\"x\", 1]}]"), "command: expected"},
	    {SINKS("[{\"name\": \"a\", \"command\": [\"x\"], \"tables\": []}]"), "tables: expected"},
	    {SINKS("[{\"name\": \"a\", \"command\": [\"x\"], \"from\": \"then\"}]"), "from: expected \"oldest\""},
	    {SINKS("[{\"name\": \"a\", \"command\": [\"x\"], \"token\": \"t\"}]"), "unknown key \"token\""},
	    {SINKS("[{\"name\": \"a\", \"command\": [\"x\"], \"token_file\": \"t\"}]"), "begins with \"http\""},
	    {SINKS("[{\"name\": \"a\", \"url\": \"http://h\", \"ack_url\": \"nng+ipc://a\"}]"), "begins with \"nng\""},
	    {SINKS("[{\"name\": \"a\", \"url\": \"http://h\"}, {\"name\": \"a\", \"url\": \"http://i\"}]"),
	     "two sinks"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		expect_refusal(cases[i][0], cases[i][1]);
}

#define KAFKA_SINKS(a, b) SINKS("[{\"name\":\"a\",\"url\":\"kafka://" a "},{\"name\":\"b\",\"url\":\"kafka://" b "}]")

UNIT_TEST(two_sinks_cannot_share_the_topic_of_a_table)
{
	static const struct {
		const char *text;
		enum db_err result;
	} cases[] = {
	    {KAFKA_SINKS("h:1/db\"", "h:1/db\""), DB_INVALID},
	    {KAFKA_SINKS("h,g:1/db\"", "i:1,H:9092/db\",\"tables\":[\"t\"]"), DB_INVALID},
	    {KAFKA_SINKS("h:1/db\",\"tables\":[\"s\",\"t\"]", "h:1/db\",\"tables\":[\"u\",\"T\"]"), DB_INVALID},
	    {KAFKA_SINKS("h:1/db\",\"tables\":[\"t\"]", "h:1/db\",\"tables\":[\"u\"]"), DB_OK},
	    {KAFKA_SINKS("h:1/db\"", "h:1/db2\""), DB_OK},
	    {KAFKA_SINKS("h:1/db\"", "h:11/db\""), DB_OK},
	};
	struct cluster_config c;
	struct errmsg em;

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		UNIT_OK(parse(&c, cases[i].text, &em), &em);
		UNIT_EQ(config_check_sinks(&c, &em), cases[i].result);
	}
}

UNIT_TEST(a_webhook_is_shown_without_its_password_path_and_query)
{
	struct cluster_config c;
	struct errmsg em;

	UNIT_OK(
	    parse(&c, SINKS("[{\"name\": \"a\", \"url\": \"https://u:p@w@h/a@b?k=\\\"s\", \"from\": \"now\"}]"), &em),
	    &em);
	config_hide_secrets(&c);
	CU_ASSERT_STRING_EQUAL(c.feed.sinks,
			       "[{\"name\":\"a\",\"url\":\"https://*****@h/*********\",\"from\":\"now\"}]");
}
