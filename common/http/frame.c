/*
 * frame.c - see frame.h. One function per state; lines are looked at in place when they arrive whole, which they nearly
 * always do, and gathered in f->line otherwise.
 *
 * A request whose end two parsers see in different places can carry another one past one of them (request smuggling).
 * So where RFC 9112 leaves a choice, such requests are refused: folded headers, several lengths, a length beside
 * chunks, chunks that do not end with CR LF, a body with methods that have none.
 */
#include "common/http/frame.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "common/base/hex.h"
#include "common/base/words.h"

#define FRAME_SKIPPED_MAX 64u
#define TLS_HANDSHAKE     0x16 /* the first byte of a TLS connection: its next line end might never come */

void http_frame_init(struct http_frame *f, size_t head_bytes_max, size_t body_bytes_max)
{
	*f = (struct http_frame){.head_bytes_max = head_bytes_max, .body_bytes_max = body_bytes_max};
}

void http_frame_fini(struct http_frame *f)
{
	buf_fini(&f->line);
}

void http_frame_reset(struct http_frame *f)
{
	if (f->long_line_bytes > 0)
		buf_fini(&f->line);
	/* The error's text, the bulk of the struct, is only ever read in FRAME_BAD, which nothing follows. */
	memset(f, 0, offsetof(struct http_frame, error));
	buf_clear(&f->line);
}

static bool refuse(struct http_frame *f, enum query_code code, const char *why)
{
	f->state = FRAME_BAD;
	query_error_set(&f->error, code, "%s", why);
	return false;
}

static bool refuse_as(struct http_frame *f, int status, enum query_code code, const char *why)
{
	f->status = status;
	return refuse(f, code, why);
}

bool http_frame_out_of_memory(struct http_frame *f)
{
	return refuse(f, QUERY_INTERNAL, "out of memory");
}

/* Whether the body may have so many bytes more. */
static bool check_size(struct http_frame *f, uint64_t more)
{
	if (more <= (f->is_upload ? f->uploads->bytes_max : f->body_bytes_max) - f->body_bytes)
		return true;
	return refuse(f, QUERY_TOO_LARGE, f->is_upload ? HTTP_UPLOAD_TOO_LARGE : "the request's body is too large");
}

/* ---- words and lists */

enum char_class { TOKEN_CHAR = 1, HOST_CHAR = 2 };

#define BOTH (TOKEN_CHAR | HOST_CHAR)

/* tchar of RFC 9110 5.6.2; what a host's name may have by RFC 3986 3.2.2. */
static const uint8_t char_classes[256] = {
    ['0' ... '9'] = BOTH, ['A' ... 'Z'] = BOTH, ['a' ... 'z'] = BOTH, ['!'] = BOTH,      ['$'] = BOTH,
    ['%'] = BOTH,         ['&'] = BOTH,         ['\''] = BOTH,        ['*'] = BOTH,      ['+'] = BOTH,
    ['-'] = BOTH,         ['.'] = BOTH,         ['_'] = BOTH,         ['~'] = BOTH,      ['#'] = TOKEN_CHAR,
    ['^'] = TOKEN_CHAR,   ['`'] = TOKEN_CHAR,   ['|'] = TOKEN_CHAR,   ['('] = HOST_CHAR, [')'] = HOST_CHAR,
    [','] = HOST_CHAR,    [';'] = HOST_CHAR,    ['='] = HOST_CHAR};

static bool all_are(const uint8_t *bytes, size_t len, enum char_class class)
{
	size_t i;

	for (i = 0; i < len; i++)
		if ((char_classes[bytes[i]] & class) == 0)
			return false;
	return true;
}

static bool has_control(const uint8_t *bytes, size_t len)
{
	size_t i;

	for (i = 0; i < len; i++)
		if ((bytes[i] < 0x20 && bytes[i] != '\t') || bytes[i] == 0x7f)
			return true;
	return false;
}

static bool is_space(uint8_t c)
{
	return c == ' ' || c == '\t';
}

/* Takes the next element of a comma-separated list from *at, without white space around it; false: there is none. */
static bool next_in_list(const uint8_t **at, const uint8_t *end, const uint8_t **element, size_t *len)
{
	const uint8_t *p = *at, *last;

	while (p < end && (is_space(*p) || *p == ','))
		p++;
	*element = p;
	while (p < end && *p != ',')
		p++;
	*at = p;
	for (last = p; last > *element && is_space(last[-1]); last--)
		;
	*len = (size_t)(last - *element);
	return *len > 0;
}

/* ---- the request line */

static void take_method(struct http_frame *f, const uint8_t *method, size_t len)
{
	static const struct {
		const char *name;
		enum http_method method;
	} known[] = {{"POST", HTTP_POST},       {"GET", HTTP_GET},     {"HEAD", HTTP_HEAD},
		     {"OPTIONS", HTTP_OPTIONS}, {"TRACE", HTTP_TRACE}, {"CONNECT", HTTP_CONNECT}};
	size_t i, shown = len < FRAME_METHOD_MAX ? len : FRAME_METHOD_MAX;

	for (i = 0; i < sizeof(known) / sizeof(known[0]) && f->method == HTTP_OTHER; i++)
		if (word_is(method, len, known[i].name))
			f->method = known[i].method;
	memcpy(f->method_name, method, shown);
	f->method_name[shown] = '\0';
	f->rewrite = f->method != HTTP_POST && f->method != HTTP_GET && f->method != HTTP_HEAD;
}

/* uri-host [ ":" port ], which may be empty: RFC 9110 7.2. */
static bool is_host(const uint8_t *host, size_t len)
{
	const uint8_t *end = host + len, *port = host, *p;

	if (len > 0 && host[0] == '[') {
		port = memchr(host, ']', len);
		if (port == NULL || port == host + 1)
			return false;
		for (p = host + 1; p < port; p++)
			if (*p != ':' && (char_classes[*p] & HOST_CHAR) == 0)
				return false;
		port++;
	} else {
		while (port < end && (char_classes[*port] & HOST_CHAR) != 0)
			port++;
	}
	if (port == end)
		return true;
	if (*port++ != ':')
		return false;
	while (port < end && *port >= '0' && *port <= '9')
		port++;
	return port == end;
}

/* How long the "http://host:port" of an absolute target is; 0: it is none. */
static size_t authority_end(const uint8_t *target, size_t len)
{
	size_t begin = len > 7 && strncasecmp((const char *)target, "http://", 7) == 0    ? 7
		       : len > 8 && strncasecmp((const char *)target, "https://", 8) == 0 ? 8
											  : 0;
	size_t end = begin;

	while (begin > 0 && end < len && target[end] != '/' && target[end] != '?')
		end++;
	return end > begin && target[begin] != ':' && is_host(target + begin, end - begin) ? end : 0;
}

const uint8_t *http_target_path(const uint8_t *target, size_t *len)
{
	size_t cut;

	if (target[0] == '/')
		return target;
	cut = authority_end(target, *len);
	if (cut == 0) {
		*len = 1;
		return (const uint8_t *)"*";
	}
	*len -= cut;
	return target + cut;
}

static bool is_upload(const struct http_frame *f, const uint8_t *path, size_t len)
{
	const char *const *begin = f->method == HTTP_POST && f->uploads != NULL ? f->uploads->paths : NULL;

	for (; begin != NULL && *begin != NULL; begin++)
		if (len > 1 && path[1] == (*begin)[1] && len >= strlen(*begin) && word_is(path, strlen(*begin), *begin))
			return true;
	return false;
}

/* The four forms of RFC 9112 3.2. */
static bool check_target(struct http_frame *f, const uint8_t *target, size_t len)
{
	const uint8_t *path = target;

	if (f->method == HTTP_CONNECT)
		return (memchr(target, ':', len) != NULL && is_host(target, len)) ||
		       refuse(f, QUERY_BAD_REQUEST, "the target of CONNECT must be host:port");
	if (f->method == HTTP_OPTIONS && word_is(target, len, "*"))
		return true;
	if (len > 0 && target[0] != '/') {
		f->rewrite = true;
		path = target + authority_end(target, len);
		if (path == target)
			return refuse(f, QUERY_BAD_REQUEST, "the request target must be a path or an http URL");
		len -= (size_t)(path - target);
	}
	f->is_upload = is_upload(f, path, len);
	f->has_large_path =
	    f->uploads != NULL && f->uploads->large_path != NULL && word_is(path, len, f->uploads->large_path);
	if (len > 1 && path[0] == '/' && path[1] == '/') /* evhttp would take it for a host */
		return refuse(f, QUERY_NOT_FOUND, "no such path: it begins with two slashes");
	return len > 0 || path > target || refuse(f, QUERY_BAD_REQUEST, "the request line has no target");
}

static bool check_version(struct http_frame *f, const uint8_t *version, size_t len)
{
	if (len != 8 || memcmp(version, "HTTP/", 5) != 0 || version[5] < '0' || version[5] > '9' || version[6] != '.' ||
	    version[7] < '0' || version[7] > '9')
		return refuse(f, QUERY_BAD_REQUEST, "the request line does not end with HTTP/1.1");
	if (version[5] != '1')
		return refuse_as(f, 505, QUERY_BAD_REQUEST, "only HTTP/1.0 and HTTP/1.1 are supported");
	f->version_1_0 = version[7] == '0';
	return true;
}

/* "METHOD target HTTP/1.x", single spaces, no control characters. */
static bool check_request_line(struct http_frame *f, const uint8_t *line, size_t len)
{
	const uint8_t *space = memchr(line, ' ', len);
	const uint8_t *target = space != NULL ? space + 1 : line;
	const uint8_t *version = memchr(target, ' ', len - (size_t)(target - line));

	if (version == NULL || space == line || !all_are(line, (size_t)(space - line), TOKEN_CHAR))
		return refuse(f, QUERY_BAD_REQUEST, "the request line is not valid HTTP");
	if (has_control(line, len) || memchr(line, '\t', len) != NULL)
		return refuse(f, QUERY_BAD_REQUEST, "the request line has a control character");
	version++;
	if (!check_version(f, version, len - (size_t)(version - line)))
		return false;
	take_method(f, line, (size_t)(space - line));
	f->rewrite = f->rewrite || version[7] > '1'; /* what is newer is answered as 1.1 */
	return check_target(f, target, (size_t)(version - 1 - target));
}

/* ---- headers */

static bool take_content_length(struct http_frame *f, const uint8_t *value, size_t len)
{
	uint64_t n = 0;
	size_t i;

	if (f->has_length)
		return refuse(f, QUERY_BAD_REQUEST, "more than one Content-Length");
	for (i = 0; i < len && value[i] >= '0' && value[i] <= '9'; i++) {
		if (n > UINT64_MAX / 10 - 10)
			return refuse(f, QUERY_TOO_LARGE, "the request's body is too large");
		n = n * 10 + (value[i] - '0');
	}
	f->has_length = true;
	f->content_length = n;
	return (len > 0 && i == len) || refuse(f, QUERY_BAD_REQUEST, "Content-Length is not a number");
}

static bool take_transfer_encoding(struct http_frame *f, const uint8_t *value, size_t len)
{
	const uint8_t *end = value + len, *coding;

	f->has_transfer = true;
	while (next_in_list(&value, end, &coding, &len)) {
		if (f->chunked)
			return refuse(f, QUERY_BAD_REQUEST,
				      "chunked must be the last Transfer-Encoding and may occur only once");
		if (word_is_any_case(coding, len, "chunked"))
			f->chunked = true;
		else
			f->has_unknown_transfer = true;
	}
	return true;
}

static bool take_content_encoding(struct http_frame *f, const uint8_t *value, size_t len)
{
	const uint8_t *end = value + len, *coding;

	while (next_in_list(&value, end, &coding, &len)) {
		if (word_is_any_case(coding, len, "identity"))
			continue;
		if (f->coding != FRAME_PLAIN)
			f->coding = FRAME_UNKNOWN_CODING; /* one within the other */
		else if (word_is_any_case(coding, len, "gzip") || word_is_any_case(coding, len, "x-gzip"))
			f->coding = FRAME_GZIP;
		else
			f->coding = word_is_any_case(coding, len, "deflate") ? FRAME_DEFLATE : FRAME_UNKNOWN_CODING;
	}
	return true;
}

/* evhttp knows the two words, but no lists. */
static bool take_connection(struct http_frame *f, const uint8_t *value, size_t len)
{
	const uint8_t *end = value + len, *option;

	f->rewrite = f->rewrite || f->has_connection ||
		     (!word_is_any_case(value, len, "close") && !word_is_any_case(value, len, "keep-alive"));
	f->has_connection = true;
	while (next_in_list(&value, end, &option, &len)) {
		f->close = f->close || word_is_any_case(option, len, "close");
		f->keep_alive = f->keep_alive || word_is_any_case(option, len, "keep-alive");
	}
	return true;
}

static bool take_expect(struct http_frame *f, const uint8_t *value, size_t len)
{
	if (f->version_1_0)
		return true; /* to be ignored: RFC 9110 10.1.1 */
	if (!word_is_any_case(value, len, "100-continue"))
		return refuse_as(f, 417, QUERY_BAD_REQUEST, "the only supported Expect is 100-continue");
	f->expect_continue = true;
	return true;
}

static bool take_host(struct http_frame *f, const uint8_t *value, size_t len)
{
	if (f->has_host)
		return refuse(f, QUERY_BAD_REQUEST, "more than one Host");
	f->has_host = true;
	return is_host(value, len) || refuse(f, QUERY_BAD_REQUEST, "Host is not the name of a host");
}

static bool take_authorization(struct http_frame *f)
{
	if (f->has_authorization)
		return refuse(f, QUERY_BAD_REQUEST, "more than one Authorization");
	f->has_authorization = true;
	return true;
}

/* The few headers that decide where the request ends, or that evhttp acts on. */
static bool take_known_header(struct http_frame *f, const uint8_t *name, size_t name_len, const uint8_t *value,
			      size_t len)
{
	switch (name_len) {
	case 4:
		return !word_is_any_case(name, name_len, "Host") || take_host(f, value, len);
	case 6:
		return !word_is_any_case(name, name_len, "Expect") || take_expect(f, value, len);
	case 7:
		f->wants_websocket |=
		    word_is_any_case(name, name_len, "Upgrade") && word_is_any_case(value, len, "websocket");
		return true;
	case 10:
		return !word_is_any_case(name, name_len, "Connection") || take_connection(f, value, len);
	case 13:
		return !word_is_any_case(name, name_len, "Authorization") || take_authorization(f);
	case 14:
		return !word_is_any_case(name, name_len, "Content-Length") || take_content_length(f, value, len);
	case 16:
		return !word_is_any_case(name, name_len, "Content-Encoding") || take_content_encoding(f, value, len);
	case 17:
		return !word_is_any_case(name, name_len, "Transfer-Encoding") || take_transfer_encoding(f, value, len);
	default:
		return true;
	}
}

/* A line of the head, or a trailer, which is checked and ignored. */
static bool check_header(struct http_frame *f, const uint8_t *line, size_t len)
{
	const uint8_t *colon = memchr(line, ':', len);
	const uint8_t *value, *end = line + len;

	if (is_space(line[0]))
		return refuse(f, QUERY_BAD_REQUEST, "a header line begins with white space");
	if (colon == NULL || colon == line)
		return refuse(f, QUERY_BAD_REQUEST, "a header line is not \"Name: value\"");
	if (!all_are(line, (size_t)(colon - line), TOKEN_CHAR))
		return refuse(f, QUERY_BAD_REQUEST, "a header's name has a character that names cannot have");
	for (value = colon + 1; value < end && is_space(*value); value++)
		f->rewrite = f->rewrite || *value == '\t'; /* evhttp skips spaces only */
	while (end > value && is_space(end[-1]))
		end--;
	if (has_control(value, (size_t)(end - value)))
		return refuse(f, QUERY_BAD_REQUEST, "a header's value has a control character");
	return f->state == FRAME_TRAILER ||
	       take_known_header(f, line, (size_t)(colon - line), value, (size_t)(end - value));
}

/* Whether the head says clearly what follows it: RFC 9112 3.2, 6.1 and 6.3. */
static bool check_head(struct http_frame *f)
{
	bool body = f->chunked || f->content_length > 0;

	if (!f->has_host && !f->version_1_0)
		return refuse(f, QUERY_BAD_REQUEST, "Host is missing");
	if (f->has_transfer && (f->has_length || f->version_1_0))
		return refuse(f, QUERY_BAD_REQUEST, "Transfer-Encoding with Content-Length or HTTP/1.0");
	if (f->has_transfer && !f->chunked)
		return refuse(f, QUERY_BAD_REQUEST, "the last Transfer-Encoding must be chunked");
	if (f->has_unknown_transfer)
		return refuse_as(f, 501, QUERY_BAD_REQUEST, "the only supported Transfer-Encoding is chunked");
	if (body && (f->method == HTTP_GET || f->method == HTTP_HEAD || f->method == HTTP_TRACE))
		return refuse(f, QUERY_BAD_REQUEST, "this method takes no body");
	if (body && f->coding == FRAME_UNKNOWN_CODING)
		return refuse_as(f, 415, QUERY_BAD_REQUEST,
				 "the body's Content-Encoding is not supported; use gzip, deflate or none");
	f->is_upload |= f->has_large_path && f->method == HTTP_POST && f->content_length > f->body_bytes_max;
	f->has_excess_length = !check_size(f, f->content_length);
	return !f->has_excess_length;
}

static void end_head(struct http_frame *f)
{
	if (!check_head(f))
		return;
	f->left = f->content_length;
	f->state = f->chunked ? FRAME_CHUNK_SIZE : f->left > 0 ? FRAME_BODY : FRAME_COMPLETE;
	/* Without a length evhttp would not know where a request ends that keeps its connection. */
	if (f->chunked || f->coding != FRAME_PLAIN || (f->method == HTTP_POST && !f->has_length && f->has_connection))
		f->rewrite = true;
}

/* ---- chunks */

/* The size, perhaps with an extension (";name=value"), which is ignored: RFC 9112 7.1.1. */
static void chunk_size_line(struct http_frame *f, const uint8_t *line, size_t len)
{
	uint64_t size = 0;
	size_t i, digits;

	for (i = 0; i < len && hex_digit(line[i]) >= 0; i++) {
		size = size >> 58 != 0 ? UINT64_MAX >> 2 : size << 4 | (uint64_t)hex_digit(line[i]);
		f->extra_bytes += size == 0 && i > 0;
	}
	digits = i;
	while (i < len && is_space(line[i]))
		i++;
	if (digits == 0 || (i < len && line[i] != ';') || (i == len && i > digits) || has_control(line + i, len - i)) {
		refuse(f, QUERY_BAD_REQUEST, "a chunk's size is not a hexadecimal number");
		return;
	}
	f->extra_bytes += len - digits;
	if (!check_size(f, size))
		return;
	f->extra_bytes -= MIN(f->extra_bytes, size); /* Some senders pad the size of every chunk. */
	f->body_bytes += size;
	f->left = size;
	f->state = size == 0 ? FRAME_TRAILER : FRAME_CHUNK_DATA;
}

/* ---- lines */

/* A whole line without its end. */
static void take_line(struct http_frame *f, const uint8_t *line, size_t len)
{
	switch (f->state) {
	case FRAME_START:
		f->state = FRAME_HEAD;
		/* fall through */
	case FRAME_HEAD:
		if (len == 0)
			end_head(f);
		else if (f->lines++ == 0)
			check_request_line(f, line, len);
		else
			check_header(f, line, len);
		break;
	case FRAME_CHUNK_SIZE:
		chunk_size_line(f, line, len);
		break;
	case FRAME_CHUNK_END:
		if (len == 0)
			f->state = FRAME_CHUNK_SIZE;
		else
			refuse(f, QUERY_BAD_REQUEST, "a chunk is longer than its size says");
		break;
	default:
		f->extra_bytes += len;
		if (len == 0)
			f->state = FRAME_COMPLETE;
		else
			check_header(f, line, len);
		break;
	}
}

static size_t line_bytes_max(const struct http_frame *f)
{
	size_t used = f->state == FRAME_START || f->state == FRAME_HEAD ? f->head_bytes - f->long_line_bytes : f->extra_bytes;

	return used < f->head_bytes_max ? f->head_bytes_max - used : 0;
}

/* Whether the line in f->line, which goes on with these bytes, is a request line that may be that long. */
static bool is_long_line(const struct http_frame *f, const uint8_t *bytes, size_t len)
{
	char start[FRAME_METHOD_MAX] = "";
	const char *space;
	size_t i;

	if (f->state != FRAME_START || f->long_paths == NULL || f->line.len + len > FRAME_LONG_LINE_MAX + strlen("\r\n"))
		return false;
	for (i = 0; i < sizeof(start) - 1 && i < f->line.len + len; i++)
		start[i] = (char)(i < f->line.len ? f->line.data[i] : bytes[i - f->line.len]);
	space = strchr(start, ' ');
	return space != NULL && strncmp(space + 1, f->long_paths, strlen(f->long_paths)) == 0;
}

/* len bytes with the LF that ends them. A lone LF ends a line of the head, as many take it; of a chunked body it does
 * not. */
static void end_line(struct http_frame *f, const uint8_t *line, size_t len)
{
	bool in_head = f->state == FRAME_START || f->state == FRAME_HEAD;

	if (in_head)
		f->head_bytes += len;
	len--;
	if (len > 0 && line[len - 1] == '\r') {
		len--;
	} else if (!in_head) {
		refuse(f, QUERY_BAD_REQUEST, "a line of the chunked body does not end with CR LF");
		return;
	}
	if (f->state != FRAME_START || len > 0) {
		take_line(f, line, len);
		return;
	}
	f->skipped += f->head_bytes; /* clients of old sent an empty line after a body */
	f->wire_bytes = 0;
	f->head_bytes = 0;
	if (f->skipped > FRAME_SKIPPED_MAX)
		refuse(f, QUERY_BAD_REQUEST, "only empty lines where a request was expected");
}

/* Takes bytes up to the next line end, or all. */
static size_t feed_line(struct http_frame *f, const uint8_t *bytes, size_t len)
{
	const uint8_t *lf = memchr(bytes, '\n', len);
	size_t used = lf == NULL ? len : (size_t)(lf - bytes) + 1;
	bool is_long = used + f->line.len > line_bytes_max(f) / 2 && is_long_line(f, bytes, used);

	if (used + f->line.len > line_bytes_max(f) && !is_long) {
		refuse_as(f, 431, QUERY_TOO_LARGE, "the request's headers, chunk extensions or trailers are too large");
		return 0;
	}
	if (is_long && lf != NULL)
		f->long_line_bytes = used + f->line.len;
	f->wire_bytes += used;
	if (lf != NULL && f->line.len == 0) {
		end_line(f, bytes, used);
		return used;
	}
	buf_put(&f->line, bytes, used);
	if (f->line.failed) {
		http_frame_out_of_memory(f);
		return 0;
	}
	if (lf != NULL) {
		end_line(f, f->line.data, f->line.len);
		buf_clear(&f->line);
	}
	return used;
}

size_t http_frame_skip(struct http_frame *f, size_t len)
{
	size_t n = len < f->left ? len : (size_t)f->left;

	if (f->state != FRAME_BODY && f->state != FRAME_CHUNK_DATA)
		return 0;
	f->wire_bytes += n;
	f->left -= n;
	if (f->left == 0)
		f->state = f->state == FRAME_BODY ? FRAME_COMPLETE : FRAME_CHUNK_END;
	return n;
}

size_t http_frame_feed(struct http_frame *f, const void *bytes, size_t len)
{
	const uint8_t *p = bytes;
	size_t used = 0;
	bool in_head = f->state == FRAME_START || f->state == FRAME_HEAD;

	if (f->state == FRAME_START && f->skipped == 0 && f->line.len == 0 && len > 0 && p[0] == TLS_HANDSHAKE) {
		refuse(f, QUERY_BAD_REQUEST, "this port speaks plain HTTP; the client began with TLS (https)");
		return 0;
	}
	while (used < len && f->state < (in_head ? FRAME_BODY : FRAME_COMPLETE)) {
		if (f->state == FRAME_BODY || f->state == FRAME_CHUNK_DATA)
			used += http_frame_skip(f, len - used);
		else
			used += feed_line(f, p + used, len - used);
	}
	return used;
}

void http_frame_drop_body(struct http_frame *f)
{
	f->state = FRAME_COMPLETE;
	f->wire_bytes = f->head_bytes;
	f->content_length = 0;
	f->chunked = false;
	f->rewrite = true;
}
