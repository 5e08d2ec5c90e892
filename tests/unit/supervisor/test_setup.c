/* test_setup.c - the comparison of the hosts' settings. */
#include <stdlib.h>
#include <string.h>

#include "supervisor/setup/compare.h"
#include "supervisor/setup/files.h"
#include "tests/unit/unit.h"

/* The texts have ' for ". */
static char *requote(const char *text)
{
	char *copy = strdup(text);

	CU_ASSERT_PTR_NOT_NULL_FATAL(copy);
	for (char *p = copy; (p = strchr(p, '\'')) != NULL;)
		*p = '"';
	return copy;
}

static struct json *report_of(const char *settings)
{
	char *text = requote(settings);
	struct cluster_config config;
	struct errmsg em = {0};

	config_init(&config);
	UNIT_OK(config_parse(&config, text, strlen(text), "settings", &em), &em);
	free(text);
	return setup_new_report(&config);
}

/* Takes reports. Expects one finding, or none if code is "". */
static void check_findings(struct json *reports, const char *code, const char *part)
{
	struct json *findings = setup_compare(reports, "a");

	UNIT_EQ(json_count(findings), code[0] != '\0' ? 1 : 0);
	UNIT_STR_EQ(json_get_string_or(json_first(findings), "code", ""), code);
	UNIT_CONTAINS(json_get_string_or(json_first(findings), "message", ""), part);
	json_free(findings);
	json_free(reports);
}

static void check_settings(const char *usual, const char *other, const char *code, const char *part)
{
	struct json *reports = json_new_object();

	json_add(reports, "a", report_of(usual));
	json_add(reports, "b", report_of(other));
	json_add(reports, "c", report_of(usual));
	check_findings(reports, code, part);
}

static void check_reports(const char *reports, const char *code, const char *part)
{
	char *text = requote(reports);
	struct json *parsed = json_parse(text, strlen(text), NULL);

	free(text);
	CU_ASSERT_PTR_NOT_NULL_FATAL(parsed);
	check_findings(parsed, code, part);
}

UNIT_TEST(a_retired_setting_is_not_compared)
{
	struct json *reports = json_new_object(), *old = json_new_object();

	check_settings("{}", "{'query.parallel_long_writes': false, 'salvage_notice': true}", "", "");
	json_add(old, SETUP_VALUES, json_new_object());
	json_add_string(json_get(old, SETUP_VALUES), "query.parallel_long_writes@1", "false"); /* as 0.8.0 does */
	json_add(reports, "a", report_of("{}"));
	json_add(reports, "b", old);
	check_findings(reports, "", "");
}

UNIT_TEST(a_difference_names_the_setting_and_the_hosts)
{
	check_settings("{}", "{'query.turn_ms': 70}", "settings_differ",
		       "query.turn_ms differs between the hosts: 5000 on a, c; 70 on b");
	check_settings("{'archive': {'url': 's3://b/p', 'region': 'r'}}", "{}", "archive_differs", "not set on b");
	check_settings("{'archive.url': 's3://b/p'}", "{'archive.url': 's3://b/q'}", "archive_differs", "b/q\" on b");
	check_settings("{'archive.dir': 'd'}", "{}", "archive_differs", "archive.dir");
	check_settings("{'preferred_hosts': ['g']}", "{'preferred_hosts': ['h']}", "settings_differ", "preferred");
	check_settings("{}", "{'lease_ms': 900}", "host_misconfigured", "lease_ms is 900 there and 500 here");
	check_settings("{}", "{'sql.extensions': ['lib/x.so']}", "host_misconfigured", "[x] there and [] here");
	check_settings("{'remote.nodes': {'h:1': {'token_file': 't'}}}",
		       "{'remote.nodes': {'h:1': {'token_file': 't', 'tls': {}}}}", "settings_differ", "remote.nodes");
	check_settings("{'feed.sinks': [{'name': 's', 'url': 'http://one/'}]}",
		       "{'feed.sinks': [{'name': 's', 'url': 'http://two/'}]}", "settings_differ",
		       "another value on b");
}

UNIT_TEST(paths_secrets_and_spellings_are_not_compared)
{
	check_settings("{'archive': {'url': 's3://b/p', 'key_file': 'k'}}",
		       "{'archive': {'url': 's3://b/p/', 'key_file': 'l'}, 'http.workers': 7}", "", "");
	check_settings("{'archive.dir': 'd'}", "{'archive.dir': 'e'}", "", "");
	check_settings("{'preferred_hosts': ['g', 'h']}", "{'preferred_hosts': ['h', 'g']}", "", "");
	check_settings("{'remote.allow': ['g:1', 'h:1']}", "{'remote.allow': ['H:1', 'g:1']}", "", "");
	check_settings("{'remote.nodes': {'h:1': {'token_file': 't'}}}",
		       "{'remote.nodes': {'h:1': {'token_file': 'u'}}}", "", "");
	check_settings("{'feed.sinks': [{'name': 's', 'url': 'http://u:one@h/one?one'}]}",
		       "{'feed.sinks': [{'url': 'http://v:two@h/two?two', 'name': 's'}]}", "", "");
	check_settings("{'feed.sinks': [{'name': 's', 'command': ['./a', 'one']}]}",
		       "{'feed.sinks': [{'name': 's', 'command': ['./b', 'two']}]}", "", "");
}

UNIT_TEST(every_host_needs_every_first_key)
{
	check_reports("{'a': {'archive_keys': ['1', '2']}, 'b': {'archive_keys': ['1']}}", "", "");
	check_reports("{'a': {'archive_keys': ['2', '1']}, 'b': {'archive_keys': ['1', '2']}}", "", "");
	check_reports("{'a': {'archive_keys': ['2', '1']}, 'b': {'archive_keys': ['1']}}", "archive_differs", "host b");
	check_reports("{'a': {'archive_keys': []}, 'b': {'archive_keys': ['1']}}", "archive_differs", "host a");
}

UNIT_TEST(hosts_that_fail_at_the_same_ports_share_a_finding)
{
	check_reports(
	    "{'a': {'unreachable': {'b': {'ports': 'port 1'}}}, 'c': {'unreachable': {'b': {'ports': 'port 1'}}}}",
	    "port_unreachable", "new connections to host b from a, c fail at port 1");
	check_reports("{'a': {'unreachable': {'b': {'ports': 'port 1'}}, 'trusted': ['1']},"
		      "'b': {'unreachable': {'a': {'ports': 'port 1'}}, 'issuers': ['2']}}",
		      "certificate_untrusted", "host a");
	check_reports("{'a': {'unreachable': ['b']}, 'b': {'unreachable': {'a': 7, 'c': {'ports': 1}}}}", "", "");
}

UNIT_TEST(missing_and_malformed_parts_of_a_report_cause_no_finding)
{
	check_reports("{'a': {'values': {'x': '1'}, 'archive_keys': ['1'], 'issuers': ['1'], 'trusted': ['1']},"
		      "'b': {'values': ['x']}, 'c': 7, 'd': {'values': {'x': null, 'y': '2'}}, 'e': {}}",
		      "", "");
}
