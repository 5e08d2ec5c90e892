/*
 * transactions.c - load of transactions that span requests: N connections on one thread, each with one request in
 * flight. Prints one JSON line.
 *
 *	transactions HOST:PORT PATH TOKEN-FILE CONNECTIONS DURATION-MS REST-MS IDS SEQUENCE STEP…
 *
 * A STEP is the array "requests" of one Hrana pipeline; the last one commits and closes. In it %r is the transaction's
 * random number in 1..IDS, and %s the next number from SEQUENCE on. The whole program rests REST-MS before each step. A
 * transaction that meets SQLITE_BUSY is rolled back and counted; any other error ends the program with exit code 1.
 */
#include <err.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "tests/bench/hist.h"
#include "tests/bench/http1.h"

#define CONNECTIONS_MAX 64
#define BATON_KEY       "\"baton\":"
#define ROLLBACK_STEP   "[{\"type\":\"close\"}]"

enum argument { ADDRESS = 1, PATH, TOKEN_FILE, CONNECTIONS, DURATION_MS, REST_MS, IDS, SEQUENCE, FIRST_STEP };

struct connection {
	int fd;
	char **step; /* under way; NULL: the rollback */
	uint64_t id, began_us;
	char baton[256]; /* as JSON */
	char in[4096];
	size_t in_len;
};

struct load {
	char **argv;
	char *token;
	uint64_t rest_ms, ids, sequence, end_us;
	uint64_t commits, conflicts;
	struct hist latency;
	struct buf body;
	struct connection connections[CONNECTIONS_MAX];
};

static void put_body(struct load *l, const struct connection *c)
{
	const char *p = c->step != NULL ? *c->step : ROLLBACK_STEP, *mark;

	buf_clear(&l->body);
	buf_printf(&l->body, "{" BATON_KEY "%s,\"requests\":", c->baton);
	for (; (mark = strchr(p, '%')) != NULL && mark[1] != '\0'; p = mark + 2)
		buf_printf(&l->body, "%.*s%" PRIu64, (int)(mark - p), p, mark[1] == 'r' ? c->id : l->sequence++);
	buf_printf(&l->body, "%s}", p);
}

static void send_step(struct load *l, struct connection *c, char **step)
{
	size_t head_len, len;
	char *request;

	if (l->rest_ms > 0)
		usleep((useconds_t)l->rest_ms * 1000);
	c->step = step;
	put_body(l, c);
	request = http1_build_post(l->argv[ADDRESS], l->argv[PATH], l->token, (const char *)l->body.data, l->body.len,
				   &head_len, &len);
	if (request == NULL || send(c->fd, request, len, MSG_NOSIGNAL) != (ssize_t)len)
		err(1, "cannot send a request");
	free(request);
}

/* False: the time is over. */
static bool begin(struct load *l, struct connection *c)
{
	c->began_us = clock_mono_us();
	if (c->began_us >= l->end_us)
		return false;
	c->id = 1 + (uint64_t)random() % l->ids;
	strcpy(c->baton, "null");
	send_step(l, c, l->argv + FIRST_STEP);
	return true;
}

/* This and receive() return false when the connection has ended its last transaction. */
static bool on_answer(struct load *l, struct connection *c, const char *body)
{
	const char *baton = strstr(body, BATON_KEY);
	bool is_busy = strstr(body, "SQLITE_BUSY") != NULL;

	if (baton == NULL || (!is_busy && strstr(body, "\"message\"") != NULL))
		errx(1, "%s", body);
	baton += strlen(BATON_KEY);
	snprintf(c->baton, sizeof(c->baton), "%.*s", (int)strcspn(baton, ",}"), baton);
	l->conflicts += is_busy;
	if (c->step != NULL && c->step[1] != NULL) {
		send_step(l, c, is_busy ? NULL : c->step + 1);
		return true;
	}
	if (c->step != NULL && !is_busy) {
		l->commits++;
		hist_add(&l->latency, clock_mono_us() - c->began_us);
	}
	return begin(l, c);
}

static bool receive(struct load *l, struct connection *c)
{
	ssize_t n = recv(c->fd, c->in + c->in_len, sizeof(c->in) - 1 - c->in_len, 0);
	struct http1_answer answer;
	enum http1_state state = n > 0 ? http1_parse(c->in, c->in_len + (size_t)n, &answer) : HTTP1_BAD;

	if (state == HTTP1_BAD)
		errx(1, "an answer broke off, is too long, or is not HTTP");
	c->in_len += (size_t)n;
	if (state == HTTP1_MORE)
		return true;
	c->in[c->in_len] = '\0';
	c->in_len = 0;
	return on_answer(l, c, c->in + answer.head_len);
}

static void run(struct load *l, size_t count)
{
	struct pollfd fds[CONNECTIONS_MAX];
	size_t i, active = 0;

	for (i = 0; i < count; i++) {
		fds[i] = (struct pollfd){.fd = http1_connect(l->argv[ADDRESS]), .events = POLLIN};
		if (fds[i].fd < 0)
			err(1, "%s", l->argv[ADDRESS]);
		l->connections[i].fd = fds[i].fd;
		active += begin(l, &l->connections[i]);
	}
	while (active > 0) {
		if (poll(fds, count, -1) < 0)
			err(1, "poll");
		for (i = 0; i < count; i++)
			if (fds[i].revents != 0 && !receive(l, &l->connections[i]))
				active--;
	}
}

int main(int argc, char **argv)
{
	size_t count = argc > FIRST_STEP ? strtoul(argv[CONNECTIONS], NULL, 10) : 0;
	uint64_t began_us = clock_mono_us();
	struct load l = {.argv = argv};

	if (count == 0 || count > CONNECTIONS_MAX || (l.ids = strtoull(argv[IDS], NULL, 10)) == 0)
		errx(2, "arguments: HOST:PORT PATH TOKEN-FILE CONNECTIONS DURATION-MS REST-MS IDS SEQUENCE STEP...");
	l.token = http1_read_token(argv[TOKEN_FILE]);
	if (l.token == NULL)
		err(1, "%s", argv[TOKEN_FILE]);
	l.rest_ms = strtoull(argv[REST_MS], NULL, 10);
	l.sequence = strtoull(argv[SEQUENCE], NULL, 10);
	l.end_us = began_us + strtoull(argv[DURATION_MS], NULL, 10) * 1000;
	hist_init(&l.latency);
	run(&l, count);
	printf("{\"rate\":%.1f,\"commits\":%" PRIu64 ",\"conflicts\":%" PRIu64 ",",
	       (double)l.commits * 1e6 / (double)(clock_mono_us() - began_us), l.commits, l.conflicts);
	hist_print_json(&l.latency, "", stdout);
	puts("}");
	buf_fini(&l.body);
	free(l.token);
	return 0;
}
