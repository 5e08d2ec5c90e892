/*
 * open_load.c - an open-loop load generator: sends requests at a fixed rate, whether or not earlier ones were answered.
 *
 * A request takes an idle connection or opens a new one. If it has no response after --leave-ms, its connection is
 * closed. A request that finds all --connections busy counts as unsent.
 *
 * Prints one JSON line with the outcomes of the requests that were due in each tenth of a second.
 *
 * Exit: 0 when it ran, whatever was answered; 1 when it could not run; 2 bad usage.
 */
#include <err.h>
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "tests/bench/http1.h"
#include "tests/bench/template.h"

#define SLOT_US        100000
#define PHASES_MAX     8
#define EVENTS_MAX     1024
#define RESPONSE_BYTES 2048 /* a longer response counts as failed */

enum outcome { ANSWERED, REFUSED, LATE, FAILED, UNSENT, OUTCOME_COUNT };

struct phase {
	double rate, seconds;
};

struct options {
	const char *address, *path, *body, *token_file;
	struct phase phases[PHASES_MAX];
	unsigned phase_count, connections_max;
	uint64_t leave_us, ids;
	bool closes; /* each request has its own connection */
};

struct connection {
	TAILQ_ENTRY(connection) listed;
	int fd;
	enum { CONNECTING, WAITING, IDLE } state;
	uint64_t due_us; /* of its request */
	size_t received;
	char response[RESPONSE_BYTES];
};

struct load {
	struct options options;
	struct addrinfo *server;
	struct template *template;
	int epoll_fd;
	TAILQ_HEAD(, connection) busy, idle; /* the oldest request first; the last used first */
	unsigned connection_count;
	uint64_t began_us;
	uint64_t (*slots)[OUTCOME_COUNT];
	size_t slot_count;
};

static void *need(void *allocated)
{
	if (allocated == NULL)
		errx(1, "out of memory");
	return allocated;
}

static void count(struct load *l, uint64_t due_us, enum outcome outcome)
{
	l->slots[(due_us - l->began_us) / SLOT_US][outcome]++;
}

static void watch(const struct load *l, struct connection *c, int operation, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.ptr = c};

	if (epoll_ctl(l->epoll_fd, operation, c->fd, &event) != 0)
		err(1, "epoll_ctl");
}

static void close_idle(struct load *l, struct connection *c)
{
	TAILQ_REMOVE(&l->idle, c, listed);
	l->connection_count--;
	close(c->fd);
	free(c);
}

static void end_request(struct load *l, struct connection *c, enum outcome outcome, bool closes)
{
	count(l, c->due_us, outcome);
	TAILQ_REMOVE(&l->busy, c, listed);
	TAILQ_INSERT_HEAD(&l->idle, c, listed);
	c->state = IDLE;
	if (closes)
		close_idle(l, c);
}

static void send_request(struct load *l, struct connection *c)
{
	size_t len;
	const char *bytes = template_next(l->template, &len);

	c->state = WAITING;
	c->received = 0;
	if (send(c->fd, bytes, len, MSG_NOSIGNAL) != (ssize_t)len)
		end_request(l, c, FAILED, true);
}

static struct connection *open_connection(struct load *l)
{
	struct connection *c = need(calloc(1, sizeof(*c)));

	c->fd = socket(l->server->ai_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
	if (c->fd < 0 || (connect(c->fd, l->server->ai_addr, l->server->ai_addrlen) != 0 && errno != EINPROGRESS))
		err(1, "cannot connect to %s", l->options.address);
	watch(l, c, EPOLL_CTL_ADD, EPOLLOUT);
	l->connection_count++;
	return c;
}

static void begin_request(struct load *l, uint64_t due_us)
{
	struct connection *c = TAILQ_FIRST(&l->idle);

	if (c == NULL && l->connection_count == l->options.connections_max) {
		count(l, due_us, UNSENT);
		return;
	}
	if (c != NULL)
		TAILQ_REMOVE(&l->idle, c, listed);
	else
		c = open_connection(l);
	c->due_us = due_us;
	TAILQ_INSERT_TAIL(&l->busy, c, listed);
	if (c->state == IDLE)
		send_request(l, c);
}

/* Hrana reports a statement's error with status 200. */
static enum outcome outcome_of(const struct load *l, const struct connection *c, int status)
{
	if (clock_mono_us() > c->due_us + l->options.leave_us)
		return LATE;
	if (status == 200 && memmem(c->response, c->received, "\"error\"", 7) == NULL)
		return ANSWERED;
	return memmem(c->response, c->received, "OVERLOADED", 10) != NULL ? REFUSED : FAILED;
}

static void receive(struct load *l, struct connection *c)
{
	const ssize_t n = recv(c->fd, c->response + c->received, sizeof(c->response) - c->received, 0);
	enum http1_state state = HTTP1_BAD;
	struct http1_answer answer = {0};

	if (n > 0) {
		c->received += (size_t)n;
		state = http1_parse(c->response, c->received, &answer);
	}
	if (state == HTTP1_WHOLE)
		end_request(l, c, outcome_of(l, c, answer.status), answer.close || l->options.closes);
	else if (state == HTTP1_BAD)
		end_request(l, c, FAILED, true);
}

static void handle_events(struct load *l)
{
	struct epoll_event events[EVENTS_MAX];
	const int n = epoll_wait(l->epoll_fd, events, EVENTS_MAX, 1);

	if (n < 0 && errno != EINTR)
		err(1, "epoll_wait");
	for (int i = 0; i < n; i++) {
		struct connection *c = events[i].data.ptr;

		if (c->state == CONNECTING) {
			watch(l, c, EPOLL_CTL_MOD, EPOLLIN);
			send_request(l, c);
		} else if (c->state == WAITING) {
			receive(l, c);
		} else {
			close_idle(l, c);
		}
	}
	while (!TAILQ_EMPTY(&l->busy) && clock_mono_us() > TAILQ_FIRST(&l->busy)->due_us + l->options.leave_us)
		end_request(l, TAILQ_FIRST(&l->busy), LATE, true);
}

static void run(struct load *l)
{
	uint64_t now_us = clock_mono_us(), phase_us = now_us;

	l->began_us = now_us;
	for (unsigned i = 0; i < l->options.phase_count; i++) {
		const struct phase *phase = &l->options.phases[i];

		for (uint64_t sent = 0; (double)sent < phase->rate * phase->seconds; sent++) {
			const uint64_t due_us = phase_us + (uint64_t)((double)sent * 1e6 / phase->rate);

			while (now_us < due_us) {
				handle_events(l);
				now_us = clock_mono_us();
			}
			begin_request(l, due_us);
		}
		phase_us += (uint64_t)(phase->seconds * 1e6);
	}
	while (!TAILQ_EMPTY(&l->busy))
		handle_events(l);
	while (!TAILQ_EMPTY(&l->idle))
		close_idle(l, TAILQ_FIRST(&l->idle));
}

static void report(const struct load *l)
{
	static const char *const names[OUTCOME_COUNT] = {"answered", "refused", "late", "failed", "unsent"};

	for (int outcome = 0; outcome < OUTCOME_COUNT; outcome++) {
		printf("%s\"%s\":[", outcome == 0 ? "{" : "],", names[outcome]);
		for (size_t i = 0; i < l->slot_count; i++)
			printf("%s%" PRIu64, i == 0 ? "" : ",", l->slots[i][outcome]);
	}
	puts("]}");
}

static bool add_phase(struct options *o, const char *text)
{
	struct phase phase;

	if (o->phase_count == PHASES_MAX || sscanf(text, "%lf:%lf", &phase.rate, &phase.seconds) != 2)
		return false;
	o->phases[o->phase_count++] = phase;
	return phase.rate > 0 && phase.seconds > 0;
}

static bool parse(struct options *o, int argc, char **argv)
{
	static const struct option table[] = {
	    {"address", required_argument, NULL, 'a'},  {"path", required_argument, NULL, 'p'},
	    {"body", required_argument, NULL, 'b'},     {"token-file", required_argument, NULL, 't'},
	    {"phase", required_argument, NULL, 'r'},    {"connections", required_argument, NULL, 'c'},
	    {"leave-ms", required_argument, NULL, 'l'}, {"ids", required_argument, NULL, 'i'},
	    {"close", no_argument, NULL, 'x'},          {NULL, 0, NULL, 0},
	};
	int c;

	while ((c = getopt_long(argc, argv, "", table, NULL)) != -1) {
		if (c == 'a')
			o->address = optarg;
		else if (c == 'p')
			o->path = optarg;
		else if (c == 'b')
			o->body = optarg;
		else if (c == 't')
			o->token_file = optarg;
		else if (c == 'c')
			o->connections_max = (unsigned)strtoul(optarg, NULL, 10);
		else if (c == 'l')
			o->leave_us = strtoull(optarg, NULL, 10) * 1000;
		else if (c == 'i')
			o->ids = strtoull(optarg, NULL, 10);
		else if (c == 'x')
			o->closes = true;
		else if (c != 'r' || !add_phase(o, optarg))
			return false;
	}
	return o->address != NULL && o->body != NULL && o->token_file != NULL && o->phase_count > 0 && optind == argc;
}

static struct addrinfo *resolve(const char *address)
{
	const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
	struct addrinfo *found;
	char host[64], port[8];

	if (sscanf(address, "%63[^:]:%7s", host, port) != 2 || getaddrinfo(host, port, &hints, &found) != 0)
		errx(2, "\"%s\" is not IP:PORT", address);
	return found;
}

static void raise_file_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		err(1, "getrlimit");
	limit.rlim_cur = limit.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
		err(1, "setrlimit");
}

static void prepare(struct load *l)
{
	const struct options *o = &l->options;
	char *token = http1_read_token(o->token_file);
	double seconds = 0;

	if (token == NULL)
		err(1, "%s", o->token_file);
	l->template = need(template_create(o->address, o->path, token, o->body, o->ids, 1));
	free(token);
	for (unsigned i = 0; i < o->phase_count; i++)
		seconds += o->phases[i].seconds;
	l->slot_count = (size_t)(seconds * 1e6 / SLOT_US) + 1;
	l->slots = need(calloc(l->slot_count, sizeof(*l->slots)));
	l->server = resolve(o->address);
	l->epoll_fd = epoll_create1(0);
	if (l->epoll_fd < 0)
		err(1, "epoll_create1");
	TAILQ_INIT(&l->busy);
	TAILQ_INIT(&l->idle);
}

int main(int argc, char **argv)
{
	struct load l = {.options = {.path = "/query", .connections_max = 4000, .leave_us = 1000000, .ids = 1}};

	if (!parse(&l.options, argc, argv)) {
		fputs("usage: open_load --address IP:PORT --token-file F --body JSON --phase RATE:SECONDS...\n"
		      "                 [--path P] [--leave-ms N] [--connections N] [--close] [--ids N]\n"
		      "In the body %r is a random number in 1..ids, and %s the next of a sequence.\n",
		      stderr);
		return 2;
	}
	raise_file_limit();
	prepare(&l);
	run(&l);
	report(&l);
	close(l.epoll_fd);
	freeaddrinfo(l.server);
	free(l.slots);
	template_free(l.template);
	return 0;
}
