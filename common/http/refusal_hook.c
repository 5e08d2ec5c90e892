/* refusal_hook.c - lets the server's owner rewrite the refusal of a request whose body is not read to its end. */
#include "common/http/internal.h"

#include <stdlib.h>
#include <sys/param.h>

#define SHOWN_BYTES_MAX 8192 /* The hook gets more of the body than it needs, if that has arrived. */

/* Whether the input begins with a valid head, which a body of a known length follows. */
static bool has_head(const struct http_conn *c)
{
	const struct http_frame *f = &c->frame;

	if (c->state != CONN_READING || f->is_upload || f->chunked || f->expect_continue || f->method != HTTP_POST)
		return false;
	return f->state == FRAME_BODY || f->state == FRAME_COMPLETE || f->has_excess_length;
}

static size_t body_offset(const struct http_conn *c)
{
	return c->frame.skipped + c->frame.head_bytes;
}

static size_t prefix_end(const struct http_conn *c)
{
	return body_offset(c) + (size_t)MIN(c->frame.content_length, c->worker->server->options.refusal.prefix_bytes);
}

/* Fills *probe if the hook applies to the request. Returns the text that the caller must then free, or else NULL. */
static char *match(struct http_conn *c, struct evbuffer *input, struct http_request *probe)
{
	const struct http_refusal_hook *hook = &c->worker->server->options.refusal;
	char *line = hook->applies != NULL && has_head(c) ? http_peek_request(c, input, probe) : NULL;

	if (line != NULL && hook->applies(probe))
		return line;
	free(line);
	return NULL;
}

bool http_refusal_awaits_body(struct http_conn *c, struct evbuffer *input)
{
	struct http_request probe;
	char *line = evbuffer_get_length(input) < prefix_end(c) ? match(c, input, &probe) : NULL;
	bool awaits = line != NULL;

	free(line);
	return awaits;
}

const char *http_refusal_rewrite(struct http_conn *c, struct evbuffer *input, const struct query_error *error,
				 struct buf *out)
{
	const size_t start = body_offset(c), arrived = evbuffer_get_length(input);
	const size_t end = MIN(arrived, start + (size_t)MIN(c->frame.content_length, SHOWN_BYTES_MAX));
	struct http_request probe;
	char *line = end >= prefix_end(c) ? match(c, input, &probe) : NULL;
	const uint8_t *bytes = line != NULL ? evbuffer_pullup(input, (ev_ssize_t)end) : NULL;
	const char *content_type = NULL;

	if (bytes != NULL)
		content_type = c->worker->server->options.refusal.put(&probe, bytes + start, end - start, error, out);
	free(line);
	/* cppcheck-suppress returnDanglingLifetime ; the content type is static */
	return content_type;
}
