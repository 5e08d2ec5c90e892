/* test_http_clients.c - clients that end their sending side early, and pages of other origins. */
#include "tests/unit/common/http/http_fixture.h"

/* ---- half-closed connections */

/* An answer to HTTP/1.0 ends with the connection. */
static void expect_late(struct client *c)
{
	struct reply r;

	CU_ASSERT(client_reply(c, &r, false) && r.status == 200);
	CU_ASSERT_STRING_EQUAL((char *)r.body.data, "late");
	buf_fini(&r.body);
}

static void open_and_end(struct client *c, const struct site *site, const char *request)
{
	client_open(c, site);
	client_say(c, request);
	shutdown(c->fd, SHUT_WR);
}

static void test_client_that_says_no_more_is_answered(void)
{
	static const char *const requests[] = {GET_LATER, POST_LATER, "GET /later HTTP/1.0\r\n\r\n",
					       GET_LATER GET_LATER
					       "GET /later HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"};
	struct site site;
	struct client c;
	unsigned i, j, kept = 0;

	site_open(&site, (struct http_options){0});
	for (i = 0; i < 4; i++) {
		open_and_end(&c, &site, requests[i]);
		for (j = 0; j < (i == 3 ? 3 : 1); j++) {
			wait_kept(&site, ++kept);
			/* Long enough for it to be asked whether it is there, and shorter. */
			poll(NULL, 0, i == 1 ? 20 : 900);
			answer(&site, kept - 1);
			expect_late(&c);
		}
		expect_end(&c);
		client_close(&c);
	}
	CU_ASSERT_EQUAL(site.gone_replies, 0);
	AWAIT(counters_of(&site).connections_open == 0);
	site_close(&site);
}

static void test_pipelined_requests_before_the_end_are_answered(void)
{
	struct buf requests = {0};
	struct site site;
	struct client c;
	int i;

	site_open(&site, (struct http_options){0});
	for (i = 0; i < 50; i++)
		buf_puts(&requests, POST_ECHO);
	buf_put_u8(&requests, 0);
	open_and_end(&c, &site, (char *)requests.data);
	for (i = 0; i < 50; i++)
		expect(&c, 200, "hello");
	expect_end(&c);
	client_close(&c);
	buf_fini(&requests);
	site_close(&site);
}

/* More than the socket's buffers hold, so that it is written bit by bit. */
static void test_long_answers_are_sent_whole(void)
{
	const size_t size = (size_t)12 << 20;
	static const char *const streams[] = {"GET /stream HTTP/1.1\r\nHost: x\r\n\r\n", "GET /stream HTTP/1.0\r\n\r\n",
					      "GET /loop HTTP/1.1\r\nHost: x\r\n\r\n"};
	char *bytes = calloc(1, size), head[100];
	struct site site;
	struct client c;
	struct reply r;
	unsigned i;

	site_open(&site, (struct http_options){0});
	client_open(&c, &site);
	snprintf(head, sizeof(head), "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n", size);
	client_say(&c, head);
	client_send(&c, bytes, size);
	shutdown(c.fd, SHUT_WR);
	poll(NULL, 0, 50);
	CU_ASSERT(client_reply(&c, &r, false) && r.whole && r.body.len == size);
	buf_fini(&r.body);
	client_close(&c);
	site_set_loop(&site, 100000, 100, true, false);
	for (i = 0; i < 3; i++) {
		open_and_end(&c, &site, streams[i]);
		poll(NULL, 0, 50);
		CU_ASSERT(client_reply(&c, &r, false) && r.body.len == 10000000);
		buf_fini(&r.body);
		expect_end(&c);
		client_close(&c);
	}
	free(bytes);
	site_close(&site);
}

/* A stream that rests is asked for with zeros before its next chunk's size. */
static void test_resting_stream_finds_out_who_listens(void)
{
	struct site site;
	struct client c;

	site_open(&site, (struct http_options){0});
	site_set_loop(&site, 100, 1, true, true);
	open_and_end(&c, &site, "GET /loop HTTP/1.1\r\nHost: x\r\n\r\n");
	do { /* until the next size begins */
		CU_ASSERT_FATAL(client_read(&c));
	} while (memmem(c.in.data, c.in.len, "\r\n0", 3) == NULL);
	CU_ASSERT_EQUAL(site.streams_ended, 0);
	client_close(&c); /* now it has gone */
	wait_streams_ended(&site, 1);
	CU_ASSERT_EQUAL(site.stream_result, DB_CLOSED);
	site_close(&site);
}

static void test_client_that_has_gone_is_noticed(void)
{
	uint64_t started_ms;
	struct site site;
	struct client c;
	unsigned i;

	site_open(&site, (struct http_options){0});
	for (i = 0; i < 2; i++) {
		client_open(&c, &site);
		client_say(&c, GET_LATER);
		wait_kept(&site, i + 1);
		if (i == 1) { /* at first it listens */
			shutdown(c.fd, SHUT_WR);
			CU_ASSERT(client_read(&c) && c.in.data[0] == 'H');
		}
		started_ms = clock_mono_ms();
		client_close(&c);
		AWAIT(atomic_load(http_request_gone(site.kept[i])));
		CU_ASSERT(clock_mono_ms() - started_ms < 3000);
		answer(&site, i);
		AWAIT(counters_of(&site).requests_in_flight == 0);
	}
	CU_ASSERT_EQUAL(counters_of(&site).connections_open, 0);
	site_close(&site);
}

/* ---- pages of other origins */

static void expect_headers(struct client *c, const char *request, int status, const char *wanted, const char *unwanted)
{
	struct reply r;

	client_say(c, request);
	CU_ASSERT(client_reply(c, &r, false));
	CU_ASSERT_EQUAL(r.status, status);
	if (strstr(r.head, wanted) == NULL || (unwanted != NULL && strstr(r.head, unwanted) != NULL)) {
		printf("\n%s\ngot\n%s", request, r.head);
		CU_FAIL("other headers were expected");
	}
	buf_fini(&r.body);
}

#define ORIGIN    "Origin: https://app.example.org\r\n"
#define PREFLIGHT "Access-Control-Request-Method: POST\r\nAccess-Control-Request-Headers: authorization\r\n\r\n"
#define ALLOWED   "Access-Control-Allow-Origin: https://app.example.org\r\n"

static void test_allowed_origins_are_told_so(void)
{
	struct config_cors cors = {.count = 1, .origins = {"https://app.example.org"}};
	struct site site;
	struct client c;

	site_open(&site, (struct http_options){.cors = &cors});
	client_open(&c, &site);
	expect_headers(&c, "OPTIONS /echo HTTP/1.1\r\nHost: x\r\n" ORIGIN PREFLIGHT, 204, ALLOWED, "Content-Length");
	expect_headers(&c, "OPTIONS /echo HTTP/1.1\r\nHost: x\r\n" ORIGIN PREFLIGHT, 204,
		       "Access-Control-Allow-Methods: POST, OPTIONS\r\n", "Credentials");
	expect_headers(&c, "OPTIONS /echo HTTP/1.1\r\nHost: x\r\n" ORIGIN PREFLIGHT, 204, "Grizzly-Cancel-On-Close",
		       NULL);
	expect_headers(&c, "OPTIONS /echo HTTP/1.1\r\nHost: x\r\nOrigin: https://evil.example\r\n" PREFLIGHT, 204,
		       "Vary: Origin\r\n", "Access-Control-Allow-Origin");
	expect_headers(&c, "OPTIONS /nowhere HTTP/1.1\r\nHost: x\r\n" ORIGIN PREFLIGHT, 404, ALLOWED, NULL);
	expect_headers(&c, "GET /get HTTP/1.1\r\nHost: x\r\n" ORIGIN "\r\n", 200, ALLOWED, NULL);
	expect_headers(&c, "GET /get HTTP/1.1\r\nHost: x\r\n\r\n", 200, "Vary: Origin\r\n", "Access-Control");
	expect_headers(&c, "GET /secret HTTP/1.1\r\nHost: x\r\n" ORIGIN "\r\n", 401, ALLOWED, NULL);
	expect_headers(&c, "GET /stream HTTP/1.1\r\nHost: x\r\n" ORIGIN "\r\n", 200, ALLOWED, NULL);
	expect_headers(&c, "GET /get HTTP/1.1\r\nHost: x\r\n" ORIGIN "Host: y\r\n\r\n", 400, ALLOWED, NULL);
	client_close(&c);

	cors = (struct config_cors){.any = true};
	CU_ASSERT_EQUAL(http_server_set_cors(site.server, &cors), DB_OK);
	client_open(&c, &site);
	expect_headers(&c, "GET /get HTTP/1.1\r\nHost: x\r\nOrigin: null\r\n\r\n", 200,
		       "Access-Control-Allow-Origin: *\r\n", "Credentials");
	cors = (struct config_cors){0};
	CU_ASSERT_EQUAL(http_server_set_cors(site.server, &cors), DB_OK);
	expect_headers(&c, "GET /get HTTP/1.1\r\nHost: x\r\n" ORIGIN "\r\n", 200, "", "Access-Control");
	expect_headers(&c, "OPTIONS /get HTTP/1.1\r\nHost: x\r\n" ORIGIN PREFLIGHT, 405, "Allow: GET, HEAD\r\n",
		       "Access-Control");
	client_close(&c);
	site_close(&site);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"client that says no more is answered", test_client_that_says_no_more_is_answered},
	    {"pipelined requests before the end are answered", test_pipelined_requests_before_the_end_are_answered},
	    {"long answers are sent whole", test_long_answers_are_sent_whole},
	    {"resting stream finds out who listens", test_resting_stream_finds_out_who_listens},
	    {"client that has gone is noticed", test_client_that_has_gone_is_noticed},
	    {"allowed origins are told so", test_allowed_origins_are_told_so},
	    {NULL, NULL},
	};

	return unit_run("http_clients", tests);
}
