/* test_ports.c - the probes of other hosts' ports, and when a port counts as unreachable. */
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/thread.h"
#include "common/wire/endpoint.h"
#include "common/wire/pipeline_in.h"
#include "supervisor/net/port_health.h"
#include "tests/unit/unit.h"

#define ADDRESS "10.0.0.2:8282"

static void end_probe(struct port_health *h, const char *failure, uint64_t now_ms)
{
	struct port_probe p = {.is_ignored = strcmp(failure, "no response") == 0};

	snprintf(p.failure, sizeof(p.failure), "%s", failure);
	port_health_end_probe(h, &p, now_ms);
}

/* Runs the next probe as soon as it is due. The owner is heard of afterwards. */
static void probe(struct port_health *h, const char *failure)
{
	const uint64_t now_ms = h->due_ms + 1;

	CU_ASSERT_TRUE(port_health_begin_probe(h, now_ms));
	end_probe(h, failure, now_ms);
	UNIT_EQ(h->due_ms - now_ms, failure[0] == '\0' ? PORT_INTERVAL_MS : PORT_RETRY_MS);
	CU_ASSERT_FALSE(port_health_begin_probe(h, now_ms));
	port_health_set_owner(h, ADDRESS, h->pid, now_ms + 1);
}

UNIT_TEST(only_failures_in_a_row_make_a_port_unreachable)
{
	struct port_health h = {0};

	CU_ASSERT_FALSE(port_health_begin_probe(&h, 1));
	port_health_set_owner(&h, ADDRESS, 7, 1);
	for (const char *step = "ffoff"; *step != '\0'; step++) {
		probe(&h, *step == 'f' ? "refused" : "");
		CU_ASSERT_FALSE(port_health_is_unreachable(&h));
	}
	for (int i = 0; i < 2; i++) {
		probe(&h, "refused");
		CU_ASSERT_TRUE(port_health_is_unreachable(&h));
	}
	probe(&h, "");
	CU_ASSERT_FALSE(port_health_is_unreachable(&h));
}

UNIT_TEST(a_handshake_is_rare_unless_the_last_probe_has_failed)
{
	struct port_health h = {0};

	port_health_set_owner(&h, ADDRESS, 7, 1);
	for (unsigned i = 0; i < 30; i++) {
		UNIT_EQ(port_health_needs_handshake(&h), i == 0 || i == 12 || i == 24);
		probe(&h, "");
	}
	probe(&h, "refused");
	CU_ASSERT_TRUE(port_health_needs_handshake(&h));
}

UNIT_TEST(silence_does_not_replace_a_rejection_in_the_message)
{
	struct port_health h = {0};

	port_health_set_owner(&h, ADDRESS, 7, 1);
	probe(&h, "no response");
	probe(&h, "refused");
	probe(&h, "no response");
	UNIT_STR_EQ(h.failure, "refused");
	probe(&h, "");
	probe(&h, "no response");
	UNIT_STR_EQ(h.failure, "no response");
}

UNIT_TEST(a_failure_does_not_count_while_the_owner_is_silent)
{
	struct port_health h = {0};

	port_health_set_owner(&h, ADDRESS, 7, 1);
	probe(&h, "refused");
	probe(&h, "refused");
	CU_ASSERT_TRUE(port_health_begin_probe(&h, 9000));
	end_probe(&h, "refused", 9500);
	port_health_set_owner(&h, ADDRESS, 7, 9400);
	CU_ASSERT_FALSE(port_health_is_unreachable(&h));
	CU_ASSERT_FALSE(port_health_begin_probe(&h, 99000));
}

UNIT_TEST(another_process_or_address_begins_anew)
{
	for (int moves = 0; moves < 2; moves++) {
		struct port_health h = {0};

		port_health_set_owner(&h, ADDRESS, 7, 1);
		probe(&h, "refused");
		probe(&h, "refused");
		CU_ASSERT_TRUE(port_health_begin_probe(&h, 9000));
		port_health_set_owner(&h, moves ? "10.0.0.9:8282" : ADDRESS, moves ? 7 : 8, 9100);
		end_probe(&h, "refused", 9200);
		UNIT_EQ(h.failures + h.failed_ms, 0);
		CU_ASSERT_TRUE(port_health_begin_probe(&h, 9200));
	}
}

/* ---- real sockets */

struct server {
	int fd;
	const void *greeting; /* NULL: it hangs up */
	size_t len;
	ssize_t received;
};

static void serve_one(void *arg)
{
	struct server *s = arg;
	char byte;
	int fd;

	poll(&(struct pollfd){.fd = s->fd, .events = POLLIN}, 1, -1);
	fd = accept(s->fd, NULL, NULL);
	if (s->greeting != NULL && send(fd, s->greeting, s->len, MSG_NOSIGNAL) >= 0)
		s->received = recv(fd, &byte, 1, 0);
	close(fd);
}

static int listen_for(struct port_probe *p)
{
	struct errmsg em = {0};
	struct endpoint at;
	int fd;

	UNIT_OK(endpoint_resolve(&at, "127.0.0.1:0", false, true, &em), &em);
	UNIT_OK(endpoint_listen(&fd, &at, "a test's port", &em), &em);
	snprintf(p->address, sizeof(p->address), "127.0.0.1:%u", endpoint_port(fd));
	return fd;
}

static void check_probe(const void *greeting, size_t len, const char *failure)
{
	struct port_probe p = {0};
	struct server s = {.fd = listen_for(&p), .greeting = greeting, .len = len};
	const atomic_bool stopping = false;
	struct thread thread = {0};
	struct errmsg em = {0};

	UNIT_OK(thread_start(&thread, "server", 0, serve_one, &s, &em), &em);
	port_probe_run(&p, 1, NULL, &stopping);
	thread_join(&thread);
	close(s.fd);
	UNIT_STR_EQ(p.failure, failure);
	CU_ASSERT_TRUE(s.received <= 0);
}

UNIT_TEST(a_probe_sends_nothing_and_judges_the_greeting)
{
	check_probe(pipeline_hello, PIPELINE_HELLO_LEN, "");
	check_probe("", 0, ""); /* a proxy that waits for the client */
	check_probe(NULL, 0, "closed at once");
	check_probe("SSH-2.0\n", 8, "another program responds");
}

UNIT_TEST(each_probe_of_a_batch_has_its_own_result)
{
	struct port_probe probes[2] = {{.is_http = true}, {.is_http = true}};
	const int fds[2] = {listen_for(&probes[0]), listen_for(&probes[1])};
	const atomic_bool stopping = false;

	shutdown(fds[0], SHUT_RD);
	port_probe_run(probes, 2, NULL, &stopping);
	UNIT_STR_EQ(probes[0].failure, "refused");
	UNIT_STR_EQ(probes[1].failure, "");
	close(fds[0]);
	close(fds[1]);
}
