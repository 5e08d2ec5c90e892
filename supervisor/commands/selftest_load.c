/* selftest_load.c - see selftest_load.h. */
#include "supervisor/commands/selftest_load.h"

#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/thread.h"
#include "common/client/http_blocking.h"
#include "common/json/json.h"

#define APPENDERS       2
#define BANKS           2
#define READERS         1
#define CLIENTS         (APPENDERS + BANKS + READERS)
#define ACCOUNTS        16
#define BALANCE         100 /* of an account in the beginning: little enough that some transfers are refused */
#define CALL_TIMEOUT_MS 10000L
#define RETRY_MS        5
#define SETTLE_MS       30000 /* how long a write that was begun is tried after the end */

struct client {
	struct load *load;
	unsigned index; /* appenders, then banks, then readers */
	struct thread thread;
	struct http_blocking http;
	struct buf answer;
	unsigned random;
	atomic_uint_fast64_t acked; /* an appender's or a bank's last acknowledged number */
	uint64_t refused, reads, stale_reads, torn_reads;
	uint64_t longest_wait_ms;
	char complaint[256];
};

struct load {
	char address[32];
	char token[300];
	atomic_bool stopping;
	atomic_uint_fast64_t give_up_ms; /* clock_mono_ms(); 0: not yet */
	struct client clients[CLIENTS];
};

/* ---- HTTP */

/* The HTTP status, the answer in c->answer; 0: there was none. */
static long post(struct client *c, const char *body)
{
	struct http_transfer t = {.address = c->load->address,
				  .path = "/query",
				  .bearer_token = c->load->token,
				  .body = body,
				  .body_len = strlen(body),
				  .timeout_ms = CALL_TIMEOUT_MS,
				  .response = &c->answer,
				  .response_max = SIZE_MAX};

	buf_clear(&c->answer);
	return http_blocking_run(&c->http, &t, NULL) == DB_OK ? t.status : 0;
}

static void complain(struct client *c, long status)
{
	if (c->complaint[0] == '\0')
		snprintf(c->complaint, sizeof(c->complaint), "HTTP %ld: %.200s", status, buf_text_or(&c->answer, ""));
}

/* No answer, too busy, no master or quorum, out of time: asked again with the same request_id. */
static bool is_open(long status)
{
	return status == 0 || status == 429 || status == 502 || status == 503 || status == 504;
}

static bool has_time(const struct load *l)
{
	uint64_t give_up_ms = atomic_load(&l->give_up_ms);

	return give_up_ms == 0 || clock_mono_ms() < give_up_ms;
}

enum settled { SETTLED_DONE, SETTLED_REFUSED, SETTLED_NEVER };

/* Sends a write until it is settled. */
static enum settled settle(struct client *c, const char *body)
{
	uint64_t began_us = clock_mono_us(), took_ms;
	long status = post(c, body);

	while (is_open(status) && has_time(c->load)) {
		poll(NULL, 0, RETRY_MS);
		status = post(c, body);
	}
	if (status == 200) {
		took_ms = (clock_mono_us() - began_us) / 1000;
		c->longest_wait_ms = took_ms > c->longest_wait_ms ? took_ms : c->longest_wait_ms;
		return SETTLED_DONE;
	}
	if (status == 409)
		return SETTLED_REFUSED;
	if (!is_open(status))
		complain(c, status);
	return SETTLED_NEVER;
}

/* ---- the clients */

static void run_appender(struct client *c)
{
	uint64_t n = 1;
	char body[256];

	while (!atomic_load(&c->load->stopping)) {
		snprintf(body, sizeof(body),
			 "{\"sql\":\"INSERT INTO appended VALUES(?,?)\",\"params\":[%u,%" PRIu64
			 "],\"request_id\":\"append-%u-%" PRIu64 "\"}",
			 c->index, n, c->index, n);
		if (settle(c, body) != SETTLED_DONE)
			return;
		atomic_store(&c->acked, n++);
	}
}

/* The third statement proves that the first two were done once; a balance below zero refuses all three. */
static void run_bank(struct client *c)
{
	uint64_t n = 1, tries = 0;
	unsigned from, to, amount;
	enum settled settled;
	char body[640];

	while (!atomic_load(&c->load->stopping)) {
		from = (unsigned)rand_r(&c->random) % ACCOUNTS;
		to = (from + 1 + (unsigned)rand_r(&c->random) % (ACCOUNTS - 1)) % ACCOUNTS;
		amount = 1 + (unsigned)rand_r(&c->random) % (BALANCE / 2);
		snprintf(
		    body, sizeof(body),
		    "{\"statements\":[{\"sql\":\"UPDATE account SET balance=balance-? WHERE id=?\",\"params\":[%u,%u]},"
		    "{\"sql\":\"UPDATE account SET balance=balance+? WHERE id=?\",\"params\":[%u,%u]},"
		    "{\"sql\":\"INSERT INTO transferred VALUES(?,?)\",\"params\":[%u,%" PRIu64
		    "]}],\"request_id\":\"transfer-%u-%" PRIu64 "\"}",
		    amount, from, amount, to, c->index, n, c->index, ++tries);
		settled = settle(c, body);
		if (settled == SETTLED_NEVER)
			return;
		if (settled == SETTLED_DONE)
			atomic_store(&c->acked, n++);
		else
			c->refused++;
	}
}

/* The first row of the answer in c->answer, count integers. */
static bool take_row(struct client *c, int64_t *values, size_t count)
{
	struct json *json = json_parse(c->answer.data, c->answer.len, NULL);
	const struct json *row = json_first(json_get(json, "rows")), *value;
	bool good = json_count(row) == count;

	for (value = json_first(row); good && value != NULL; value = json_next(value)) {
		good = json_type_of(value) == JSON_INTEGER;
		*values++ = json_as_int(value);
	}
	json_free(json);
	return good;
}

/* A read through the endpoint is linearizable: what was acknowledged before it was asked is in it. */
static void run_reader(struct client *c)
{
	static const char body[] = "{\"sql\":\"SELECT (SELECT sum(balance) FROM account), "
				   "(SELECT coalesce(max(n),0) FROM appended WHERE client=0)\"}";
	uint64_t before;
	int64_t row[2];
	long status;

	while (!atomic_load(&c->load->stopping)) {
		before = atomic_load(&c->load->clients[0].acked);
		status = post(c, body);
		if (is_open(status)) {
			poll(NULL, 0, RETRY_MS);
			continue;
		}
		if (status != 200 || !take_row(c, row, 2)) {
			complain(c, status);
			return;
		}
		c->reads++;
		c->torn_reads += row[0] != ACCOUNTS * BALANCE;
		c->stale_reads += row[1] < 0 || (uint64_t)row[1] < before;
		poll(NULL, 0, 1); /* the disks are what is tested */
	}
}

static void run_client(void *arg)
{
	struct client *c = arg;

	if (c->index < APPENDERS)
		run_appender(c);
	else if (c->index < APPENDERS + BANKS)
		run_bank(c);
	else
		run_reader(c);
}

static void load_stop(struct load *l)
{
	unsigned i;

	atomic_store(&l->give_up_ms, clock_mono_ms() + SETTLE_MS);
	atomic_store(&l->stopping, true);
	for (i = 0; i < CLIENTS; i++)
		thread_join(&l->clients[i].thread);
}

/* ---- the tables, and what is in them */

static enum db_err make_tables(struct load *l, struct errmsg *em)
{
	struct client *c = &l->clients[0];
	char body[640];
	long status;

	snprintf(body, sizeof(body),
		 "{\"sql\":\"CREATE TABLE appended(client INTEGER, n INTEGER);"
		 "CREATE TABLE transferred(client INTEGER, n INTEGER);"
		 "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER CHECK(balance>=0));"
		 "WITH RECURSIVE i(x) AS (SELECT 0 UNION ALL SELECT x+1 FROM i WHERE x<%d)"
		 "INSERT INTO account SELECT x,%d FROM i\",\"request_id\":\"tables\"}",
		 ACCOUNTS - 1, BALANCE);
	status = post(c, body);
	if (status == 200)
		return DB_OK;
	complain(c, status);
	return errmsg_set(em, DB_IO, "the tables cannot be made: %s", c->complaint);
}

static enum db_err read_row(struct load *l, const char *what, const char *body, int64_t *row, size_t count,
			    struct errmsg *em)
{
	struct client *c = &l->clients[0];
	long status = post(c, body);

	if (status == 200 && take_row(c, row, count))
		return DB_OK;
	complain(c, status);
	return errmsg_set(em, DB_IO, "the %s cannot be read: %s", what, c->complaint);
}

/* How much of what client c had acknowledged is missing in table, and how much is there more often than once. */
static enum db_err compare(struct load *l, struct client *c, const char *table, struct load_result *out,
			   struct errmsg *em)
{
	uint64_t acked = atomic_load(&c->acked);
	char body[320];
	int64_t row[2] = {0};

	snprintf(body, sizeof(body),
		 "{\"sql\":\"SELECT count(DISTINCT n) FILTER (WHERE n BETWEEN 1 AND %" PRIu64
		 "), count(*)-count(DISTINCT n) "
		 "FROM %s WHERE client=%u\"}",
		 acked, table, c->index);
	if (read_row(l, "tables", body, row, 2, em) != DB_OK)
		return DB_IO;
	out->lost += acked - (uint64_t)row[0];
	out->doubled += (uint64_t)row[1];
	return DB_OK;
}

enum db_err load_check(struct load *l, struct load_result *out, struct errmsg *em)
{
	enum db_err err = DB_OK;
	unsigned i;

	load_stop(l);
	memset(out, 0, sizeof(*out));
	for (i = 0; i < CLIENTS && err == DB_OK; i++) {
		struct client *c = &l->clients[i];

		out->refused += c->refused;
		out->reads += c->reads;
		out->stale_reads += c->stale_reads;
		out->torn_reads += c->torn_reads;
		if (c->longest_wait_ms > out->longest_wait_ms)
			out->longest_wait_ms = c->longest_wait_ms;
		if (out->complaint[0] == '\0')
			memcpy(out->complaint, c->complaint, sizeof(out->complaint));
		if (i < APPENDERS) {
			out->appends += atomic_load(&c->acked);
			err = compare(l, c, "appended", out, em);
		} else if (i < APPENDERS + BANKS) {
			out->transfers += atomic_load(&c->acked);
			err = compare(l, c, "transferred", out, em);
		}
	}
	if (err == DB_OK)
		err =
		    read_row(l, "accounts", "{\"sql\":\"SELECT sum(balance) FROM account\"}", &out->balance_off, 1, em);
	out->balance_off -= ACCOUNTS * BALANCE;
	return err;
}

/* ---- life */

enum db_err load_start(struct load **out, unsigned port, const char *token, struct errmsg *em)
{
	struct load *l = calloc(1, sizeof(*l));
	enum db_err err;
	unsigned i;

	*out = l;
	if (l == NULL)
		return errmsg_set(em, DB_NOMEM, "no memory for the clients");
	snprintf(l->address, sizeof(l->address), "127.0.0.1:%u", port);
	snprintf(l->token, sizeof(l->token), "%s", token);
	for (i = 0; i < CLIENTS; i++) {
		l->clients[i].load = l;
		l->clients[i].index = i;
		l->clients[i].random = i + 1;
	}
	err = make_tables(l, em);
	for (i = 0; err == DB_OK && i < CLIENTS; i++)
		err = thread_start(&l->clients[i].thread, "selftest-client", 0, run_client, &l->clients[i], em);
	return err;
}

void load_free(struct load *l)
{
	unsigned i;

	if (l == NULL)
		return;
	load_stop(l);
	for (i = 0; i < CLIENTS; i++) {
		http_blocking_fini(&l->clients[i].http);
		buf_fini(&l->clients[i].answer);
	}
	free(l);
}
