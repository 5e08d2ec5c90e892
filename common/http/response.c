/*
 * response.c - see response.h.
 *
 * frame.h finds the end of the body. Its rules for requests are stricter than RFC 9112 allows for responses, so it is
 * given only the headers that the client acts on, and those unfolded.
 */
#include "common/http/response.h"

#include <sys/param.h>

#include "common/base/integer.h"
#include "common/base/words.h"

#define FIELD_BYTES_MAX 1024 /* of a header that the client acts on */

static enum response_part take_status(struct http_response *r, const char *line, size_t len)
{
	uint64_t status;

	if (len <= strlen("HTTP/1.1 200") || memcmp(line, "HTTP/1.", 7) != 0 || line[8] != ' ' ||
	    integer_take(line + 9, 100, 999, &status) == NULL)
		return RESPONSE_BAD;
	r->status = (int)status;
	http_frame_init(&r->frame, RESPONSE_HEAD_BYTES_MAX, SIZE_MAX);
	r->frame.state = FRAME_HEAD;
	r->frame.lines = 1;
	r->frame.has_host = true;
	r->frame.close = line[7] == '0';
	return RESPONSE_LINE;
}

static void take_content_type(struct http_response *r, const char *value, const char *end)
{
	while (value < end && (uint8_t)value[0] <= ' ')
		value++;
	while (value < end && (uint8_t)end[-1] <= ' ')
		end--;
	*(char *)mempcpy(r->content_type, value, MIN((size_t)(end - value), sizeof(r->content_type) - 1)) = '\0';
}

/* RFC 9112 6.3 says where the body ends. */
static enum response_part end_head(struct http_response *r)
{
	if (r->status < 200) { /* an interim response, as from a proxy */
		*r = (struct http_response){0};
		return RESPONSE_LINE;
	}
	if (r->status == 204 || r->status == 304)
		r->frame.state = FRAME_COMPLETE;
	else
		r->ends_at_close = !r->frame.has_length && !r->frame.chunked;
	return RESPONSE_HEAD;
}

/* Returns the length of the next line with its end, or 0 if it is incomplete. A field goes on over the lines that
 * begin with white space (RFC 9112 5.2), so its end shows only in the byte that follows it. */
static size_t find_line(struct http_response *r, const char *bytes, size_t len, bool is_field)
{
	const char *end;

	while ((end = memchr(bytes + r->scanned, '\n', len - r->scanned)) != NULL) {
		const size_t next = (size_t)(end - bytes) + 1;

		if (is_field && next == len) {
			r->scanned = next - 1;
			return 0;
		}
		if (!is_field || (bytes[next] != ' ' && bytes[next] != '\t')) {
			r->scanned = 0;
			return next;
		}
		r->scanned = next;
	}
	r->scanned = len;
	return 0;
}

/* White space before the colon does not hide a header, so that the frame can refuse it. */
static bool has_name(const char *field, const char *colon, const char *name)
{
	while (colon > field && (uint8_t)colon[-1] <= ' ')
		colon--;
	return word_is_any_case(field, (size_t)(colon - field), name);
}

/* Content-Length may be repeated with the same value. */
static bool feed_header(struct http_frame *f, const char *line, size_t len)
{
	const bool had_length = f->has_length;
	const uint64_t length = f->content_length;

	f->has_length = false;
	http_frame_feed(f, line, len);
	f->has_length |= had_length;
	return f->state != FRAME_BAD && (!had_length || f->content_length == length);
}

static bool take_header(struct http_response *r, const char *field, size_t len)
{
	const char *colon = memchr(field, ':', len);
	char line[FIELD_BYTES_MAX];
	bool is_type;

	if (colon == NULL)
		return false;
	is_type = has_name(field, colon, "Content-Type");
	if (!is_type && !has_name(field, colon, "Content-Length") && !has_name(field, colon, "Transfer-Encoding") &&
	    !has_name(field, colon, "Connection")) {
		r->frame.head_bytes += len;
		return r->frame.head_bytes < RESPONSE_HEAD_BYTES_MAX;
	}
	if (len == 0 || len > sizeof(line))
		return false;
	for (size_t i = 0; i < len; i++)
		line[i] = field[i] == '\r' || field[i] == '\n' ? ' ' : field[i];
	line[len - 1] = '\n';
	if (is_type)
		take_content_type(r, line + (colon - field) + 1, line + len);
	return feed_header(&r->frame, line, len);
}

static bool skip_trailer(struct http_frame *f, size_t len)
{
	f->extra_bytes += len;
	return f->extra_bytes < RESPONSE_HEAD_BYTES_MAX;
}

/* Chunks override a length (RFC 9112 6.3), but the connection is then not used again. */
static void prefer_chunks(struct http_frame *f)
{
	if (f->chunked && f->has_length) {
		f->has_length = false;
		f->content_length = 0;
		f->close = true;
	}
}

enum response_part http_response_take(struct http_response *r, const char *bytes, size_t len, size_t *used)
{
	const bool in_head = r->frame.state == FRAME_HEAD;
	const bool is_field =
	    (in_head || r->frame.state == FRAME_TRAILER) && len > 0 && bytes[0] != '\r' && bytes[0] != '\n';

	if ((*used = r->ends_at_close ? len : http_frame_skip(&r->frame, len)) > 0)
		return RESPONSE_BODY;
	if (r->frame.state == FRAME_COMPLETE && !r->ends_at_close)
		return RESPONSE_DONE;
	if ((*used = find_line(r, bytes, MIN(len, RESPONSE_HEAD_BYTES_MAX), is_field)) == 0)
		return len < RESPONSE_HEAD_BYTES_MAX ? RESPONSE_MORE : RESPONSE_BAD;
	if (r->status == 0)
		return take_status(r, bytes, *used);
	if (is_field && in_head)
		return take_header(r, bytes, *used) ? RESPONSE_LINE : RESPONSE_BAD;
	if (is_field)
		return skip_trailer(&r->frame, *used) ? RESPONSE_LINE : RESPONSE_BAD;
	if (in_head)
		prefer_chunks(&r->frame);
	http_frame_feed(&r->frame, bytes, *used);
	if (r->frame.state == FRAME_BAD)
		return RESPONSE_BAD;
	return in_head ? end_head(r) : RESPONSE_LINE;
}
