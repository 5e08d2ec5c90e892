/* test_http_rfc.c - what RFC 9110 and 9112 ask of a server, request by request; packed bodies. */
#include <zlib.h>

#include "tests/unit/common/http/http_fixture.h"

#define GET(rest)     "GET /get HTTP/1.1\r\nHost: x\r\n" rest "\r\n"
#define POST(rest)    "POST /echo HTTP/1.1\r\nHost: x\r\n" rest
#define CHUNKED(rest) POST("Transfer-Encoding: chunked\r\n\r\n" rest)
#define HELLO         "5\r\nhello\r\n0\r\n\r\n"

struct row {
	const char *section; /* of RFC 9112, or of 9110 where it says so */
	const char *request;
	int status;
	const char *in_answer; /* in head or body */
};

/* The connection goes on, and what follows is read as a request of its own. */
static const struct row taken[] = {
    {"2.2: an empty line before a request", "\r\n\r\n" GET(""), 200, "GET /get"},
    {"2.2: LF alone ends a line of the head", "GET /get HTTP/1.1\nHost: x\n\n", 200, "GET /get"},
    {"2.3: a newer minor version", "GET /get HTTP/1.7\r\nHost: x\r\n\r\n", 200, "GET /get"},
    {"3.2.2: absolute form", "GET http://x/get HTTP/1.1\r\nHost: x\r\n\r\n", 200, "GET /get"},
    {"3.2.2: absolute form, other host, port, query", "GET HTTPS://[::1]:80/get?a HTTP/1.1\r\nHost: x\r\n\r\n", 200,
     "GET /get"},
    {"3.2.2: absolute form without a path", "GET http://x HTTP/1.1\r\nHost: x\r\n\r\n", 404, "no such path: \\\"/\\\""},
    {"3.2.2: absolute form with a body", "POST http://x/echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello",
     200, "hello"},
    {"3.2.4: asterisk form", "OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n", 405, "Allow: GET, HEAD, POST\r\n"},
    {"3.2: an empty Host", "GET /get HTTP/1.1\r\nHost:\r\n\r\n", 200, "GET /get"},
    {"3.2: Host with a port", "GET /get HTTP/1.1\r\nHost: a-b_c.example:8080\r\n\r\n", 200, "GET /get"},
    {"5.1: white space around a value", GET("X-Request-Id:\t \ttabbed \t \r\n"), 200, "X-Request-Id: tabbed\r\n"},
    {"5.1: no white space before a value", GET("X-Request-Id:bare\r\n"), 200, "X-Request-Id: bare\r\n"},
    {"6.3: no length, no body", POST("Connection: keep-alive\r\n\r\n"), 200, ""},
    {"6.3: no length, no body", POST("\r\n"), 200, ""},
    {"7.1: chunks", CHUNKED("2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n"), 200, "hello"},
    {"7.1: zeros before a size", CHUNKED("00005\r\nhello\r\n000\r\n\r\n"), 200, "hello"},
    {"7.1.1: chunk extensions", CHUNKED("5;a=b;c=\"d;e\"\r\nhello\r\n0 ; x\r\n\r\n"), 200, "hello"},
    {"7.1.2: trailers are no headers", CHUNKED("5\r\nhello\r\n0\r\nX-Request-Id: t\r\nContent-Length: 9\r\n\r\n"), 200,
     "hello"},
    {"7: a coding's name in any case", POST("transfer-encoding: , Chunked\r\n\r\n" HELLO), 200, "hello"},
    {"9.3: options of a connection", GET("Connection: TE, Keep-Alive\r\n"), 200, "GET /get"},
    {"9110 9.1: an unknown method", "BREW /get HTTP/1.1\r\nHost: x\r\n\r\n", 405, "Allow: GET, HEAD\r\n"},
    {"9110 9.1: methods are words of their own", "get /echo HTTP/1.1\r\nHost: x\r\n\r\n", 405, "Allow: POST\r\n"},
    {"9110 9.1: an unknown method with a body", "BREW /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\ntea", 405,
     "BREW is not"},
    {"9110 9.1: an unknown path", "BREW /nowhere HTTP/1.1\r\nHost: x\r\n\r\n", 404, "NOT_FOUND"},
    {"9110 9.3.2: HEAD", "HEAD /get HTTP/1.1\r\nHost: x\r\n\r\n", 200, "Content-Length: 9\r\n"},
    {"9110 9.3.2: HEAD of nothing", "HEAD /nowhere HTTP/1.1\r\nHost: x\r\n\r\n", 404, "Content-Length: "},
    {"9110 9.3.2: HEAD where it is no method", "HEAD /echo HTTP/1.1\r\nHost: x\r\n\r\n", 405, "Allow: POST\r\n"},
    {"9110 9.3.5: DELETE with a body", "DELETE /get HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}", 405,
     "Allow: GET, HEAD\r\n"},
    {"9110 9.3.6: CONNECT", "CONNECT x:80 HTTP/1.1\r\nHost: x:80\r\n\r\n", 405, "Content-Length: "},
    {"9110 9.3.8: TRACE", "TRACE /get HTTP/1.1\r\nHost: x\r\n\r\n", 405, "Allow: GET, HEAD\r\n"},
    {"9110 6.6.1: Date", GET(""), 200, "Date: "},
    {"9110 8.4: identity", POST("Content-Encoding: identity\r\nContent-Length: 5\r\n\r\nhello"), 200, "hello"},
};

/* The connection is closed after the answer: nothing behind such a request is looked at. */
static const struct row closes[] = {
    {"9.6: close among others", GET("Connection: TE, close\r\n"), 200, "Connection: close\r\n"},
    {"9.6: close in a line of its own", GET("Connection: keep-alive\r\nConnection: close\r\n"), 200,
     "Connection: close\r\n"},
    {"9.3: HTTP/1.0 ends", "GET /get HTTP/1.0\r\n\r\n", 200, "Date: "},
    {"9110 10.1.1: Expect of HTTP/1.0", "POST /echo HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\nhello",
     200, "hello"},
    {"9110 10.1.1: another expectation", GET("Expect: cake\r\n"), 417, "BAD_REQUEST"},
    {"2.2: white space before the first header", "GET /get HTTP/1.1\r\n Host: x\r\n\r\n", 400, "white space"},
    {"2.2: a bare CR", GET("A: x\ry\r\n"), 400, "control character"},
    {"2.2: a bare CR before the end", GET("A: x\r\r\n"), 400, "control character"},
    {"2.3: another major version", "GET /get HTTP/2.0\r\nHost: x\r\n\r\n", 505, "BAD_REQUEST"},
    {"3: two spaces", "GET  /get HTTP/1.1\r\nHost: x\r\n\r\n", 400, "BAD_REQUEST"},
    {"3: no target", "BREW  HTTP/1.1\r\nHost: x\r\n\r\n", 400, "no target"},
    {"3: no version", "GET /get\r\n\r\n", 400, "BAD_REQUEST"},
    {"3.2: no Host", "GET /get HTTP/1.1\r\n\r\n", 400, "Host is missing"},
    {"3.2: two Hosts", GET("host: x\r\n"), 400, "more than one Host"},
    {"3.2: no host's name", "GET /get HTTP/1.1\r\nHost: a/b\r\n\r\n", 400, "Host is not"},
    {"3.2: no port", "GET /get HTTP/1.1\r\nHost: a:b\r\n\r\n", 400, "Host is not"},
    {"3.2.2: a user in the target", "GET http://a@x/get HTTP/1.1\r\nHost: x\r\n\r\n", 400, "request target"},
    {"3.2.2: another scheme", "GET ftp://x/get HTTP/1.1\r\nHost: x\r\n\r\n", 400, "request target"},
    {"3.2.3: authority form is CONNECT's", "GET x:80 HTTP/1.1\r\nHost: x\r\n\r\n", 400, "request target"},
    {"3.2.3: CONNECT has no other", "CONNECT /get HTTP/1.1\r\nHost: x\r\n\r\n", 400, "host:port"},
    {"3.2.4: asterisk form is OPTIONS'", "GET * HTTP/1.1\r\nHost: x\r\n\r\n", 400, "request target"},
    {"3.2.1: two slashes", "GET //get HTTP/1.1\r\nHost: x\r\n\r\n", 404, "NOT_FOUND"},
    {"5.1: white space before the colon", GET("A : x\r\n"), 400, "name has a character"},
    {"5.1: white space before the colon of a length", POST("Content-Length : 5\r\n\r\nhello"), 400,
     "name has a character"},
    {"5.2: a folded header", GET("A: x\r\n y\r\n"), 400, "white space"},
    {"6.1: a length beside chunks", POST("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n" HELLO), 400,
     "Transfer-Encoding with"},
    {"6.1: chunks beside a length", POST("Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n" HELLO), 400,
     "Transfer-Encoding with"},
    {"6.1: chunks of HTTP/1.0", "POST /echo HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n" HELLO, 400,
     "Transfer-Encoding with"},
    {"6.1: an unknown coding", POST("Transfer-Encoding: gzip, chunked\r\n\r\n" HELLO), 501, "supported Transfer"},
    {"6.1: chunked twice", POST("Transfer-Encoding: chunked, chunked\r\n\r\n" HELLO), 400, "must be the last"},
    {"6.1: chunked twice, in two lines", POST("Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n" HELLO),
     400, "must be the last"},
    {"6.3: chunked is not the last", POST("Transfer-Encoding: chunked, gzip\r\n\r\n" HELLO), 400, "must be the last"},
    {"6.3: no chunks at all", POST("Transfer-Encoding: gzip\r\n\r\n"), 400, "must be chunked"},
    {"6.3: an empty Transfer-Encoding", POST("Transfer-Encoding:\r\nContent-Length: 5\r\n\r\nhello"), 400,
     "Transfer-Encoding with"},
    {"6.3: chunked in disguise", POST("Transfer-Encoding: \"chunked\"\r\n\r\n" HELLO), 400, "must be chunked"},
    {"6.3: two lengths", POST("Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello"), 400,
     "more than one Content-Length"},
    {"6.3: a list of lengths", POST("Content-Length: 5, 5\r\n\r\nhello"), 400, "not a number"},
    {"6.3: a signed length", POST("Content-Length: +5\r\n\r\nhello"), 400, "not a number"},
    {"6.3: an empty length", POST("Content-Length:\r\n\r\n"), 400, "not a number"},
    {"7.1: no size", CHUNKED("zz\r\n"), 400, "hexadecimal"},
    {"7.1: a prefix", CHUNKED("0x5\r\nhello\r\n0\r\n\r\n"), 400, "hexadecimal"},
    {"7.1: a sign", CHUNKED("-1\r\n"), 400, "hexadecimal"},
    {"7.1: no size but an extension", CHUNKED(";a\r\n"), 400, "hexadecimal"},
    {"7.1: a size beyond all numbers", CHUNKED("10000000000000005\r\nhello\r\n0\r\n\r\n"), 413, "TOO_LARGE"},
    {"7.1: LF alone after a size", CHUNKED("5\nhello\r\n0\r\n\r\n"), 400, "CR LF"},
    {"7.1: LF alone in an extension", CHUNKED("5;\nhello\r\n0\r\n\r\n"), 400, "CR LF"},
    {"7.1: LF alone after a chunk", CHUNKED("5\r\nhello\n0\r\n\r\n"), 400, "CR LF"},
    {"7.1: CR alone in an extension", CHUNKED("5;\rX\r\nhello\r\n0\r\n\r\n"), 400, "hexadecimal"},
    {"7.1: a longer chunk", CHUNKED("5\r\nhelloX\r\n0\r\n\r\n"), 400, "longer than its size"},
    {"7.1.2: a trailer that is none", CHUNKED("0\r\nnothing\r\n\r\n"), 400, "Name: value"},
    {"9110 9.3.1: GET with a body", GET("Content-Length: 3\r\n") "abc", 400, "takes no body"},
    {"9110 9.3.2: a refused HEAD has no body", "HEAD /get HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400,
     "Content-Length: "},
    {"9110 15.5.16: an unknown content coding", POST("Content-Encoding: br\r\nContent-Length: 5\r\n\r\nhello"), 415,
     "Accept-Encoding: gzip, deflate\r\n"},
    {"9110 8.4: one coding in another", POST("Content-Encoding: gzip, gzip\r\nContent-Length: 5\r\n\r\nhello"), 415,
     "Accept-Encoding: "},
    {"9110 6.6.1: Date of a refusal", "GARBAGE\r\n\r\n", 400, "Date: "},
};

/* False: the answer is not the one of the row. */
static bool exchange(struct client *c, const struct row *row)
{
	bool head = strncmp(row->request, "HEAD ", 5) == 0;
	bool old = strstr(row->request, " HTTP/1.0\r\n") != NULL; /* the end of the connection ends the answer */
	struct reply r;
	bool good;

	client_say(c, row->request);
	good = client_reply(c, &r, head) && r.status == row->status && (r.whole || old) &&
	       (strstr(r.head, row->in_answer) != NULL || strstr((char *)r.body.data, row->in_answer) != NULL);
	if (!good)
		printf("\n  %s: got %d\n%s\n%s", row->section, r.status, r.head,
		       r.body.data != NULL ? (char *)r.body.data : "");
	buf_fini(&r.body);
	return good;
}

static void test_what_the_rfc_allows_is_taken(void)
{
	struct site site;
	struct client c;
	size_t i;

	site_open(&site, (struct http_options){0});
	for (i = 0; i < sizeof(taken) / sizeof(taken[0]); i++) {
		client_open(&c, &site);
		CU_ASSERT(exchange(&c, &taken[i]));
		client_say(&c, POST_ECHO);
		expect(&c, 200, "hello");
		CU_ASSERT_EQUAL(c.in.len, 0);
		client_close(&c);
	}
	site_close(&site);
}

static void test_what_it_forbids_is_refused(void)
{
	struct site site;
	struct client c;
	size_t i;

	site_open(&site, (struct http_options){0});
	for (i = 0; i < sizeof(closes) / sizeof(closes[0]); i++) {
		client_open(&c, &site);
		CU_ASSERT(exchange(&c, &closes[i]));
		client_say(&c, POST_ECHO); /* what is smuggled behind it is not answered */
		expect_end(&c);
		client_close(&c);
	}
	site_close(&site);
}

/* The same answers however the bytes are cut. */
static void test_rare_forms_may_come_byte_by_byte(void)
{
	const char *const requests[] = {
	    "POST http://x/echo HTTP/1.1\r\nHost:\tx\r\nTransfer-Encoding: chunked\r\nConnection: TE, x\r\n\r\n"
	    "2;a\r\nhe\r\n003\r\nllo\r\n0;b\r\nT: t\r\n\r\n",
	    "OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n"};
	struct site site;
	struct client c;
	const char *p;

	site_open(&site, (struct http_options){0});
	client_open(&c, &site);
	for (p = requests[0]; *p != '\0'; p++)
		client_send(&c, p, 1);
	for (p = requests[1]; *p != '\0'; p++)
		client_send(&c, p, 1);
	expect(&c, 200, "hello");
	expect(&c, 405, "OPTIONS");
	client_close(&c);
	site_close(&site);
}

static void test_extensions_and_trailers_have_a_limit(void)
{
	struct buf request = {0};
	struct site site;
	int i;

	site_open(&site, (struct http_options){.header_bytes_max = 2000});
	buf_puts(&request, CHUNKED(""));
	for (i = 0; i < 300; i++)
		buf_puts(&request, "1;abcdefgh\r\nx\r\n");
	buf_put_u8(&request, 0);
	expect_refusal(&site, (char *)request.data, 431, "TOO_LARGE");
	buf_clear(&request);
	buf_puts(&request, CHUNKED("0\r\n"));
	for (i = 0; i < 300; i++)
		buf_puts(&request, "Name: value\r\n");
	buf_put_u8(&request, 0);
	expect_refusal(&site, (char *)request.data, 431, "TOO_LARGE");
	buf_fini(&request);
	site_close(&site);
}

static void test_sizes_of_many_chunks_may_be_padded(void)
{
	struct site site;
	struct client c;

	site_open(&site, (struct http_options){.header_bytes_max = 2000});
	client_open(&c, &site);
	client_say(&c, CHUNKED(""));
	for (int i = 0; i < 400; i++)
		client_say(&c, "0000000a\r\n0123456789\r\n");
	client_say(&c, "00000000\r\n\r\n");
	expect(&c, 200, "01234567890123456789");
	client_close(&c);
	site_close(&site);
}

/* ---- packed bodies */

/* window_bits as for deflateInit2(): more than 15: gzip, below 0: bare. */
static void pack(struct buf *out, const void *bytes, size_t len, int window_bits)
{
	z_stream z = {.next_in = (Bytef *)(uintptr_t)bytes, .avail_in = (uInt)len};

	CU_ASSERT_FATAL(deflateInit2(&z, 9, Z_DEFLATED, window_bits, 8, Z_DEFAULT_STRATEGY) == Z_OK);
	CU_ASSERT_FATAL(buf_reserve(out, deflateBound(&z, len)));
	z.next_out = out->data + out->len;
	z.avail_out = (uInt)(out->cap - out->len);
	CU_ASSERT_EQUAL_FATAL(deflate(&z, Z_FINISH), Z_STREAM_END);
	out->len += z.total_out;
	deflateEnd(&z);
}

static void send_packed(struct client *c, const char *coding, const struct buf *body)
{
	char head[200];

	snprintf(head, sizeof(head), POST("Content-Encoding: %s\r\nContent-Length: %zu\r\n\r\n"), coding, body->len);
	client_say(c, head);
	client_send(c, body->data, body->len);
}

static void test_packed_bodies_are_read(void)
{
	static const struct {
		const char *coding;
		int window_bits;
	} ways[] = {{"gzip", 31}, {"X-GZip", 31}, {"deflate", 15}};
	struct buf packed = {0};
	struct site site;
	struct client c;
	char head[200];
	size_t i;

	site_open(&site, (struct http_options){0});
	client_open(&c, &site);
	for (i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
		buf_clear(&packed);
		pack(&packed, "hello, world", 12, ways[i].window_bits);
		send_packed(&c, ways[i].coding, &packed);
		expect(&c, 200, "hello, world");
	}
	buf_clear(&packed); /* two files, one after the other, in chunks */
	pack(&packed, "hello, ", 7, 31);
	pack(&packed, "world", 5, 31);
	snprintf(head, sizeof(head),
		 POST("Content-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n%c\r\n%zx\r\n"), packed.data[0],
		 packed.len - 1);
	client_say(&c, head);
	client_send(&c, packed.data + 1, packed.len - 1);
	client_say(&c, "\r\n0\r\n\r\n");
	expect(&c, 200, "hello, world");
	client_close(&c);
	buf_fini(&packed);
	site_close(&site);
}

static void test_a_body_has_the_format_that_its_coding_names(void)
{
	static const struct {
		const char *coding;
		int window_bits;
		const char *why;
	} ways[] = {
	    {"deflate", -15, "send gzip"}, {"deflate", 31, "send gzip"}, {"gzip", 15, "Content-Encoding: gzip"}};
	struct site site;

	site_open(&site, (struct http_options){0});
	for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
		struct buf packed = {0};
		struct client c;

		pack(&packed, "hello, world", 12, ways[i].window_bits);
		client_open(&c, &site);
		send_packed(&c, ways[i].coding, &packed);
		expect(&c, 400, ways[i].why);
		client_close(&c);
		buf_fini(&packed);
	}
	site_close(&site);
}

static void expect_bad_pack(const struct site *site, const struct buf *body, int status, const char *why)
{
	struct client c;

	client_open(&c, site);
	send_packed(&c, "gzip", body);
	expect(&c, status, why);
	expect_end(&c);
	client_close(&c);
}

/* 64 MiB of zeros in 64 KiB. */
static void test_packed_body_has_the_limit_of_any(void)
{
	const size_t size = (size_t)64 << 20;
	struct buf packed = {0}, fits = {0};
	void *zeros = calloc(1, size);
	struct site site;
	struct client c;
	struct reply r;

	pack(&packed, zeros, size, 31);
	pack(&fits, zeros, (size_t)1 << 20, 31);
	site_open(&site, (struct http_options){.body_bytes_max = (size_t)1 << 20});
	expect_bad_pack(&site, &packed, 413, "when decompressed");
	client_open(&c, &site);
	send_packed(&c, "gzip", &fits);
	CU_ASSERT(client_reply(&c, &r, false) && r.status == 200 && r.body.len == (size_t)1 << 20);
	buf_fini(&r.body);
	client_close(&c);
	fits.len -= 9;
	expect_bad_pack(&site, &fits, 400, "ends too early");
	fits.data[0] = 'x';
	expect_bad_pack(&site, &fits, 400, "Content-Encoding");
	site_close(&site);
	buf_fini(&packed);
	buf_fini(&fits);
	free(zeros);
}

/* ---- texts as editors and shells write them */

static void expect_echo(struct client *c, const char *bytes, size_t len, int status, const char *answer)
{
	char head[100];

	snprintf(head, sizeof(head), POST("Content-Length: %zu\r\n\r\n"), len);
	client_say(c, head);
	client_send(c, bytes, len);
	expect(c, status, answer);
}

static void test_marks_and_utf_16_are_read(void)
{
	struct site site;
	struct client c;

	site_open(&site, (struct http_options){0});
	client_open(&c, &site);
	expect_echo(&c, "\xef\xbb\xbf{}", 5, 200, "{}");
	expect_echo(&c, "\xff\xfe{\0}\0", 6, 200, "{}");
	expect_echo(&c, "\xfe\xff\0{\0}", 6, 200, "{}");
	expect_echo(&c, "\xff\xfe\xe4\0\x3d\xd8\x0a\xde\xac\x20", 10, 200, "\xc3\xa4\xf0\x9f\x98\x8a\xe2\x82\xac");
	expect_echo(&c, "\xff\xfe\xac\x20\xac\x20\xac\x20", 8, 200, "\xe2\x82\xac\xe2\x82\xac\xe2\x82\xac");
	expect_echo(&c, "\xff\xfe{\0\x3d\xd8", 6, 400, "UTF-16");
	expect_echo(&c, "\xff\xfe{\0\x0a\xde", 6, 400, "UTF-16");
	expect_echo(&c, "\xff\xfe{\0}", 5, 400, "UTF-16");
	expect_echo(&c, "\xff\xfe\0\xd8{\0", 6, 400, "UTF-16");
	expect_echo(&c, "\xff\xfe\0\0{\0\0\0", 8, 400, "UTF-32");
	client_close(&c);
	site_close(&site);
}

int main(void)
{
	static const struct unit_test tests[] = {
	    {"what the RFC allows is taken", test_what_the_rfc_allows_is_taken},
	    {"what it forbids is refused", test_what_it_forbids_is_refused},
	    {"rare forms may come byte by byte", test_rare_forms_may_come_byte_by_byte},
	    {"extensions and trailers have a limit", test_extensions_and_trailers_have_a_limit},
	    {"sizes of many chunks may be padded", test_sizes_of_many_chunks_may_be_padded},
	    {"packed bodies are read", test_packed_bodies_are_read},
	    {"a body has the format that its coding names", test_a_body_has_the_format_that_its_coding_names},
	    {"packed body has the limit of any", test_packed_body_has_the_limit_of_any},
	    {"marks and UTF-16 are read", test_marks_and_utf_16_are_read},
	    {NULL, NULL},
	};

	return unit_run("http_rfc", tests);
}
