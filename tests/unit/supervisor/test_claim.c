/*
 * test_claim.c - which processes belong to a data directory, why a start is refused, and where "bind" listens.
 */
#include "supervisor/datadir/datadir.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/config/bind.h"
#include "common/config/members.h"
#include "supervisor/net/addresses.h"
#include "supervisor/daemon/endpoint.h"
#include "supervisor/process/procfs.h"
#include "tests/unit/unit.h"

static void test_what_a_holder_says_decides_whether_it_is_waited_for(void)
{
	struct json *serves = json_new_object(), *ends = json_new_object();

	json_add_bool(serves, "stopping", false);
	json_add_bool(ends, "stopping", true);
	CU_ASSERT_EQUAL(datadir_judge_holder(DB_OK, serves), DATADIR_HOLDER_RUNS);
	CU_ASSERT_EQUAL(datadir_judge_holder(DB_OK, ends), DATADIR_HOLDER_PASSES);
	CU_ASSERT_EQUAL(datadir_judge_holder(DB_UNAVAILABLE, NULL), DATADIR_HOLDER_PASSES);
	CU_ASSERT_EQUAL(datadir_judge_holder(DB_TIMEOUT, NULL), DATADIR_HOLDER_HANGS);
	json_free(serves);
	json_free(ends);
}

static void test_who_is_in_the_way_is_named_with_what_helps(void)
{
	struct resident r = {.pid = 7, .program = "nginx", .dir = "/srv", .pids = "7"};
	char text[600];

	resident_explain(&r, 8080, text, sizeof(text));
	CU_ASSERT_STRING_EQUAL(text, "process 7 (nginx) listens there");
	r = (struct resident){.pid = 7, .program = "grizzly-master", .dir = "/d", .pids = "7 8 9", .grizzly = true};
	r.removed = true;
	resident_explain(&r, 0, text, sizeof(text));
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "\"/d\" was removed still runs: end it with kill 7 8 9"));
	r.removed = false;
	r.here = true;
	resident_explain(&r, 8080, text, sizeof(text));
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "of this data directory still listens there: end it with kill 7 8 9"));
	r.here = false;
	snprintf(r.dir, sizeof(r.dir), "/it's here");
	resident_explain(&r, 8080, text, sizeof(text));
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "grizzly-supervisor stop --data-dir '/it'\\''s here'"));
}

static void test_processes_of_one_cluster_are_one_to_end(void)
{
	struct resident sum = {0};
	struct resident a = {.pid = 1, .pids = "1"}, b = {.pid = 2, .pids = "2"};
	struct resident supervisor = {.pid = 3, .pids = "3", .supervisor = true};

	resident_add(&sum, &a);
	resident_add(&sum, &b);
	CU_ASSERT_STRING_EQUAL(sum.pids, "1 2");
	resident_add(&sum, &supervisor);
	resident_add(&sum, &b);
	CU_ASSERT_STRING_EQUAL(sum.pids, "3"); /* it ends the others */
}

static void test_a_process_is_known_by_the_directory_it_works_in(void)
{
	char dir[UNIT_PATH_MAX], before[PATH_MAX];
	struct resident r;

	CU_ASSERT_PTR_NOT_NULL_FATAL(getcwd(before, sizeof(before)));
	CU_ASSERT_FATAL(resident_look(getpid(), &r));
	CU_ASSERT(r.here && !r.removed && !r.grizzly && strcmp(r.dir, before) == 0);
	CU_ASSERT(!resident_is_elsewhere(getpid()));
	CU_ASSERT(!resident_look(0, &r));
	unit_tmpdir(dir);
	CU_ASSERT_FATAL(chdir(dir) == 0 && rmdir(dir) == 0);
	CU_ASSERT(resident_look(getpid(), &r) && r.removed);
	CU_ASSERT_PTR_NOT_NULL(strstr(dir, r.dir)); /* without the kernel's " (deleted)" */
	CU_ASSERT_FATAL(chdir(before) == 0);
}

static void test_a_taken_port_is_seen_before_anything_is_started(void)
{
	struct cluster_config config;
	struct members m = {0};
	struct errmsg em = {0};
	struct sockaddr_in at;
	socklen_t len = sizeof(at);
	unsigned port, n;
	int fd, other;

	config_init(&config);
	UNIT_OK(bind_listen(&fd, "127.0.0.1", 0, 1, &em), &em);
	CU_ASSERT_FATAL(getsockname(fd, (struct sockaddr *)&at, &len) == 0);
	port = ntohs(at.sin_port);
	CU_ASSERT_EQUAL(bind_listen(&other, "127.0.0.1", port, 1, &em), DB_BUSY);
	for (n = 0; n < 3; n++) /* 0: any, which is free */
		m.entries[n] = (struct members_entry){.state = MEMBERS_VOTER};
	UNIT_OK(addresses_check_members(&m, 0, true, &config, &em), &em);
	m.entries[1].ack_port = (uint16_t)port;
	UNIT_OK(addresses_check_members(&m, 2, true, &config, &em), &em);  /* it runs: the port is its own */
	UNIT_OK(addresses_check_members(&m, 0, false, &config, &em), &em); /* two of three can elect */
	CU_ASSERT_EQUAL(addresses_check_members(&m, 0, true, &config, &em), DB_BUSY);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "node2 cannot run"));
	m.entries[2].ack_port = (uint16_t)port;
	CU_ASSERT_EQUAL(addresses_check_members(&m, 0, false, &config, &em), DB_BUSY);
	close(fd);
}

static void test_bind_takes_names_and_addresses(void)
{
	static const char *const wrong[] = {"",     "1.2.3", "1.2.3.4.5", "[1.2.3.4]", "[::1",
					    "::1]", "a b",   "-x",        "a:1",       "http://x"};
	struct addrinfo four = {.ai_family = AF_INET}, six = {.ai_family = AF_INET6, .ai_next = &four};
	char out[CONFIG_HOST_MAX], text[BIND_TEXT_MAX];
	size_t i;

	CU_ASSERT(bind_take(out, sizeof(out), "[::1]") && strcmp(out, "::1") == 0);
	CU_ASSERT(bind_take(out, sizeof(out), "::") && bind_take(out, sizeof(out), "10.0.0.1"));
	CU_ASSERT(bind_take(out, sizeof(out), "db-1.example") && strcmp(out, "db-1.example") == 0);
	for (i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		CU_ASSERT(!bind_take(out, sizeof(out), wrong[i]));
	CU_ASSERT_PTR_EQUAL(bind_choose(&six), &four); /* of both */
	four.ai_family = AF_INET6;
	CU_ASSERT_PTR_EQUAL(bind_choose(&six), &six);
	bind_explain(text, "localhost");
	CU_ASSERT_STRING_EQUAL(text, " (127.0.0.1)");
	bind_explain(text, "::1");
	CU_ASSERT_STRING_EQUAL(text, "");
	CU_ASSERT(bind_is_loopback("localhost") && bind_is_loopback("127.0.0.9") && bind_is_loopback("::1"));
	CU_ASSERT(!bind_is_loopback("0.0.0.0") && !bind_is_loopback("10.0.0.1") && !bind_is_loopback("::"));
}

static void test_a_path_is_found_though_its_end_is_missing(void)
{
	char dir[UNIT_PATH_MAX], path[UNIT_PATH_MAX + 32], expected[PATH_MAX + 8], real[PATH_MAX], out[PATH_MAX];

	unit_tmpdir(dir);
	CU_ASSERT_PTR_NOT_NULL_FATAL(realpath(dir, real));
	snprintf(path, sizeof(path), "%s/./gone//", dir);
	snprintf(expected, sizeof(expected), "%s/gone", real);
	resident_plain_path(out, path);
	CU_ASSERT_STRING_EQUAL(out, expected);
	resident_plain_path(out, "/nobody/has/this");
	CU_ASSERT_STRING_EQUAL(out, "");
}

/* A process without the endpoint's socket, or any other descriptor. */
static pid_t fork_without_socket(void)
{
	int ends[2];
	pid_t pid;
	char byte;

	CU_ASSERT_FATAL(pipe(ends) == 0);
	pid = fork();
	if (pid == 0) {
		close_range(3, ~0u, 0);
		for (;;)
			pause();
	}
	close(ends[1]);
	CU_ASSERT_EQUAL(read(ends[0], &byte, 1), 0); /* it has closed its end */
	close(ends[0]);
	return pid;
}

static void test_nodes_are_not_ended_for_an_address_that_cannot_be_bound(void)
{
	struct process nodes[CONFIG_NODES_MAX];
	struct cluster_config config;
	struct errmsg em = {0};
	pid_t pid = fork_without_socket();
	unsigned n;
	int fd;

	for (n = 0; n < CONFIG_NODES_MAX; n++)
		nodes[n] = PROCESS_NONE;
	UNIT_OK(process_adopt(&nodes[0], pid, 0, &em), &em);
	config_init(&config);
	snprintf(config.bind, sizeof(config.bind), "192.0.2.1"); /* no host has it: RFC 5737 */
	CU_ASSERT_EQUAL(endpoint_open(&fd, &config, &(struct members){0}, nodes, &em), DB_UNAVAILABLE);
	CU_ASSERT_PTR_NOT_NULL(strstr(em.text, "not an address of this host"));
	CU_ASSERT(!process_gone(&nodes[0]));
	process_close(&nodes[0]);
	CU_ASSERT(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
}

/* What run --config GIVEN says to a data directory that has a cluster.json. */
static enum db_err start_with(const char *given, struct errmsg *em)
{
	const struct datadir_options options = {.config_path = "given.json", .config_dir = AT_FDCWD};
	FILE *f = fopen("given.json", "we");
	struct cluster_config c;

	CU_ASSERT_FATAL(f != NULL && fputs(given, f) >= 0 && fclose(f) == 0);
	return datadir_config(&c, &options, em);
}

static void test_a_given_configuration_contradicts_the_one_in_force(void)
{
	static const char *const others[][2] = {
	    {"{\"replicas\": 1, \"bind\": \"::1\"}", "in bind"},
	    {"{\"replicas\": 1, \"query\": {\"slow_threads\": 9}, \"commit_pipeline_depth\": 1}",
	     "in query.slow_threads"},
	    {"{\"cluster\": \"00112233445566778899aabbccddeeff\", \"replicas\": 1}", "another cluster"},
	};
	char dir[UNIT_PATH_MAX], before[PATH_MAX];
	struct errmsg em = {0};
	size_t i;

	unit_tmpdir(dir);
	CU_ASSERT_FATAL(getcwd(before, sizeof(before)) != NULL && chdir(dir) == 0);
	UNIT_OK(start_with("{\"replicas\": 1}", &em), &em);
	UNIT_OK(start_with("{\"replicas\": 1}", &em), &em);
	UNIT_OK(start_with("{\"replicas\": 1, \"logging\": {\"level\": \"debug\"}}", &em), &em);
	/* what the first release did not compare */
	UNIT_OK(start_with("{\"replicas\": 1, \"commit_pipeline_depth\": 1, \"retries\": {\"count_max\": 9}}", &em),
		&em);
	UNIT_OK(start_with("{\"replicas\": 1, \"query\": {\"sql_length_max\": 1048576}}", &em), &em); /* its default */
	for (i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
		CU_ASSERT_EQUAL(start_with(others[i][0], &em), DB_INVALID);
		CU_ASSERT_PTR_NOT_NULL(strstr(em.text, others[i][1]));
	}
	CU_ASSERT_FATAL(chdir(before) == 0);
}

static void test_a_given_configuration_may_begin_with_a_byte_order_mark(void)
{
	char dir[UNIT_PATH_MAX], before[PATH_MAX];
	struct errmsg em = {0};

	unit_tmpdir(dir);
	CU_ASSERT_FATAL(getcwd(before, sizeof(before)) != NULL && chdir(dir) == 0);
	UNIT_OK(start_with("\xef\xbb\xbf{\"replicas\": 1}", &em), &em); /* gets a "cluster" */
	UNIT_OK(start_with("\xef\xbb\xbf{\"replicas\": 1}", &em), &em);
	CU_ASSERT_FATAL(chdir(before) == 0);
}

/* The parser ends a comment at the first star and slash, even if the star is that of its beginning. */
static void test_a_given_configuration_may_begin_with_the_shortest_comment(void)
{
	char dir[UNIT_PATH_MAX], before[PATH_MAX];
	struct errmsg em = {0};

	unit_tmpdir(dir);
	CU_ASSERT_FATAL(getcwd(before, sizeof(before)) != NULL && chdir(dir) == 0);
	UNIT_OK(start_with("/*/ {\"replicas\": 1}", &em), &em);
	CU_ASSERT_FATAL(chdir(before) == 0);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"what a holder says decides whether it is waited for",
	     test_what_a_holder_says_decides_whether_it_is_waited_for},
	    {"who is in the way is named with what helps", test_who_is_in_the_way_is_named_with_what_helps},
	    {"processes of one cluster are one to end", test_processes_of_one_cluster_are_one_to_end},
	    {"a process is known by the directory it works in", test_a_process_is_known_by_the_directory_it_works_in},
	    {"a taken port is seen before anything is started", test_a_taken_port_is_seen_before_anything_is_started},
	    {"bind takes names and addresses", test_bind_takes_names_and_addresses},
	    {"nodes are not ended for an address that cannot be bound",
	     test_nodes_are_not_ended_for_an_address_that_cannot_be_bound},
	    {"a path is found though its end is missing", test_a_path_is_found_though_its_end_is_missing},
	    {"a given configuration contradicts the one in force",
	     test_a_given_configuration_contradicts_the_one_in_force},
	    {"a given configuration may begin with the shortest comment",
	     test_a_given_configuration_may_begin_with_the_shortest_comment},
	    {"a given configuration may begin with a byte-order mark",
	     test_a_given_configuration_may_begin_with_a_byte_order_mark},
	    {NULL, NULL},
	};

	return unit_run("claim", tests);
}
