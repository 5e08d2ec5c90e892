/* response.c - see response.h. After its status line, a response is framed like a request, so frame.h checks it. */
#include "common/http/response.h"

#include <strings.h>
#include <sys/param.h>

#include "common/base/integer.h"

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

enum response_part http_response_take(struct http_response *r, const char *bytes, size_t len, size_t *used)
{
	static const char type[] = "Content-Type:";
	const bool in_head = r->frame.state == FRAME_HEAD;
	const char *end;

	if ((*used = r->ends_at_close ? len : http_frame_skip(&r->frame, len)) > 0)
		return RESPONSE_BODY;
	if (r->frame.state == FRAME_COMPLETE && !r->ends_at_close)
		return RESPONSE_DONE;
	if ((end = memchr(bytes, '\n', MIN(len, RESPONSE_HEAD_BYTES_MAX))) == NULL)
		return len < RESPONSE_HEAD_BYTES_MAX ? RESPONSE_MORE : RESPONSE_BAD;
	*used = (size_t)(end - bytes) + 1;
	if (r->status == 0)
		return take_status(r, bytes, *used);
	if (in_head && *used > strlen(type) && strncasecmp(bytes, type, strlen(type)) == 0)
		take_content_type(r, bytes + strlen(type), end);
	http_frame_feed(&r->frame, bytes, *used);
	if (r->frame.state == FRAME_BAD)
		return RESPONSE_BAD;
	return in_head && r->frame.state != FRAME_HEAD ? end_head(r) : RESPONSE_LINE;
}
